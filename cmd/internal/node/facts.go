package node

import (
	"cmp"
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/client"
	"yakt/cmd/internal/peers"
	"yakt/controller/access"
	"yakt/controller/query"
	"yakt/httpapi"
	"yakt/records"
	"yakt/wire"
)

// The verdict of /v1/health must not depend on the node that is asked. So that node sends
// DescribeQuorum to all voters, with a tagged field of YAKt's own. Each adds what only it knows,
// and the leader also has the positions of all. This works with --http=off, and an older leader
// still tells the positions.

const (
	factsTag = 0x59414c // follows query.StopRisksTag
	// factsTimeout is how long a controller may take before it counts as down.
	factsTimeout = 3 * time.Second
	// catchUpTimeout is how long this node waits for the records that the leader has committed.
	catchUpTimeout = 2 * time.Second
)

// describeQuorum adds to the controller's response the facts of this node, or the answers for the stop
// of each node.
func (n serving) describeQuorum(
	ctx context.Context, from access.Caller, describe *kmsg.DescribeQuorumRequest,
) (_ func() (kmsg.Response, error), ready bool) {
	finish, ready := n.controller.Begin(ctx, from, describe)
	var facts, stops bool
	describe.UnknownTags.Each(func(tag uint32, _ []byte) {
		facts, stops = facts || tag == factsTag, stops || tag == client.StopsTag
	})
	return func() (kmsg.Response, error) {
		resp, err := finish()
		described, ok := resp.(*kmsg.DescribeQuorumResponse)
		if !ok || described.ErrorCode != 0 { // it is not permitted
			return resp, err
		}
		if facts {
			text, _ := json.Marshal(n.ownFacts()) // plain data
			described.UnknownTags.Set(factsTag, text)
		}
		if stops {
			if f, err := n.facts(ctx); err == nil {
				text, _ := json.Marshal(f.Stops(n.controller.Image()))
				described.UnknownTags.Set(client.StopsTag, text)
			}
		}
		return resp, err
	}, ready && !stops
}

func (n *Node) ownFacts() httpapi.NodeFacts {
	f := httpapi.NodeFacts{
		ID: n.controller.NodeID(), ClusterID: n.log.ClusterID(), NamedVoters: n.settings.NamedVoters(),
		FreeBytes: n.log.Metrics().FreeBytes, DiskFull: n.log.Full(),
		Certificates: n.security.Expiries(), OldControllers: n.oldControllers.Found(),
	}
	f.Panics = n.panics.recent()
	n.addStanding(&f)
	if f.Active = n.controller.Active(); f.Active {
		f.SilentBrokers, f.WaitingBrokers = n.controller.SilentBrokers(), n.controller.WaitingBrokers()
		f.Brokers, f.Goals = n.controller.BrokerAccounts(), n.controller.GoalProgress()
		f.Watch = n.controller.Watched()
		maps.DeleteFunc(f.SilentBrokers, func(_ int32, silent bool) bool { return !silent })
		n.log.Progress(func(id int32, _ records.UUID, voter bool, _ int64, _, _ time.Time) {
			if !voter {
				f.Learners = append(f.Learners, id)
			}
		})
	}
	return f
}

// surveyCache lets requests share the work of asking the voters.
type surveyCache struct {
	running sync.Mutex
	began   time.Time
	facts   httpapi.Facts
}

// facts returns facts that are not older than the call. Only one survey runs at a time, however
// many clients ask.
func (n *Node) facts(ctx context.Context) (httpapi.Facts, error) {
	s, asked := &n.surveys, time.Now()
	s.running.Lock()
	defer s.running.Unlock()
	if s.began.After(asked) || ctx.Err() != nil {
		return s.facts, ctx.Err()
	}
	began := time.Now()
	if facts := n.survey(ctx); ctx.Err() == nil {
		s.began, s.facts = began, facts
	}
	return s.facts, ctx.Err()
}

// voterReply is what a voter has said.
type voterReply struct {
	httpapi.MemberFacts
	quorum *client.Quorum // nil: it does not lead
	leader int32          // that it knows
}

// voters returns the voters as well as this node knows them.
func (n *Node) voters() []records.Voter {
	if committed := n.log.Voters(); len(committed) > 0 {
		return committed
	}
	return n.log.LatestVoters()
}

// survey asks the voters, and lets this node catch up with the leader.
func (n *Node) survey(ctx context.Context) httpapi.Facts {
	addrs := map[int32]string{}
	for _, v := range n.voters() {
		addrs[v.ID] = peers.AddrOf(v)
	}
	replies := map[int32]*voterReply{}
	n.askVoters(ctx, addrs, replies)
	var q *client.Quorum
	for _, r := range replies {
		if r.quorum != nil && (q == nil || r.quorum.Epoch > q.Epoch) {
			q = r.quorum
		}
	}
	f := httpapi.Facts{ClusterID: n.log.ClusterID()}
	f.OtherClusters, f.SetAside = n.otherClusters(ctx)
	f.NodeID, f.LeaderID = n.controller.NodeID(), -1
	if q == nil {
		for _, r := range replies {
			f.Members = append(f.Members, r.MemberFacts)
		}
	} else {
		f.LeaderID, f.Members = q.Leader, n.membersOf(ctx, q, replies)
		if leader := replies[q.Leader].Node; leader == nil || leader.Active && leader.Brokers == nil {
			f.Fetches = fetchesOf(q)
		}
		waiting, cancel := context.WithTimeout(ctx, catchUpTimeout)
		defer cancel()
		f.Stale = !n.log.Member() || n.controller.WaitFor(waiting, q.End) != nil
	}
	// New connections can fail while the old ones carry every change.
	if leader, _ := n.controller.Leader(); leader >= 0 && (q == nil || !mostAnswer(replies)) && n.log.Led(ctx) {
		f.LeaderID, f.Led, f.Stale = leader, true, true
	}
	slices.SortStableFunc(f.Members, func(a, b httpapi.MemberFacts) int { return cmp.Compare(a.ID, b.ID) })
	f.Time = time.Now().UTC().Truncate(time.Millisecond)
	return f
}

func mostAnswer(replies map[int32]*voterReply) bool {
	answering := 0
	for _, r := range replies {
		if r.Reachable {
			answering++
		}
	}
	return 2*answering > len(replies)
}

// fetchesOf judges the brokers by their positions, which is all that an earlier version tells.
func fetchesOf(q *client.Quorum) map[int32]query.Condition {
	all := map[int32]query.Condition{}
	for _, m := range q.Members {
		switch {
		case m.Votes || m.Lag < 0 || all[m.ID].Serves():
		case m.HadWholeLog():
			all[m.ID] = query.Serving
		default:
			all[m.ID] = query.Lagging
		}
	}
	return all
}

// membersOf returns the members as the leader knows them. This node may have known others.
func (n *Node) membersOf(ctx context.Context, q *client.Quorum, replies map[int32]*voterReply) (all []httpapi.MemberFacts) {
	addrs := map[int32]string{}
	for _, v := range q.Voters() {
		if r := replies[v.ID]; r == nil || !r.Reachable && r.Address != v.Address() {
			addrs[v.ID] = v.Address()
		}
	}
	n.askVoters(ctx, addrs, replies)
	var learners []int32
	if leader := replies[q.Leader]; leader != nil && leader.Node != nil {
		learners = leader.Node.Learners
	}
	for _, member := range q.Members {
		var m httpapi.MemberFacts
		switch {
		case member.Votes:
			// The leader takes a voter for caught up for some seconds after they have lost each other.
			r := replies[member.ID]
			m = r.MemberFacts
			m.CaughtUp = member.CaughtUp() && (r.leader == q.Leader || r.Node == nil)
		case slices.Contains(learners, member.ID):
			m.ID, m.Role, m.Reachable = member.ID, "observer", member.Lag >= 0
		default:
			continue
		}
		if m.Lag = member.Lag; member.Leads {
			m.Role = "leader"
		}
		all = append(all, m)
	}
	return all
}

// askVoters asks some voters at once, and adds their replies.
func (n *Node) askVoters(ctx context.Context, addrs map[int32]string, replies map[int32]*voterReply) {
	ctx, cancel := context.WithTimeout(ctx, factsTimeout)
	defer cancel()
	for _, r := range peers.All(slices.Collect(maps.Keys(addrs)), func(id int32) *voterReply {
		r := new(voterReply)
		r.ID, r.Address, r.Role, r.Lag = id, addrs[id], "voter", -1
		err := n.askVoter(ctx, r)
		if err == nil {
			return r
		}
		var invalid x509.CertificateInvalidError
		r.Silence, r.Expired = silenceReason(err), errors.As(err, &invalid) && invalid.Reason == x509.Expired
		if peers.TimedOut(err) || wire.HungUp(err) {
			why := (&client.Client{TLS: n.security.TLS}).WhyNotReady(ctx, r.Address)
			r.Silence, r.Starting = cmp.Or(strings.TrimPrefix(why, r.Address+": "), r.Silence), why != ""
		}
		return r
	}) {
		replies[r.ID] = r
	}
}

// askVoter fills a reply, and returns the reason if it lacks the facts of the node.
func (n *Node) askVoter(ctx context.Context, r *voterReply) error {
	said, err := n.askFacts(ctx, r.ID, r.Address)
	if err != nil {
		return err
	}
	if f := said.facts; f != nil && (f.ID != r.ID || f.ClusterID != n.log.ClusterID()) {
		r.OtherCluster = f.ClusterID != n.log.ClusterID()
		return fmt.Errorf("node %d of cluster %.40s answers instead", f.ID, f.ClusterID)
	}
	r.Reachable, r.Node, r.leader = true, said.facts, said.Leader
	if said.Leader == r.ID {
		r.quorum = said.Quorum
	}
	if said.facts == nil {
		return cmp.Or(said.Refusal, errors.New("it runs an older YAKt"))
	}
	return nil
}

// viewWithFacts is a controller's response to askFacts.
type viewWithFacts struct {
	client.View
	facts *httpapi.NodeFacts // nil: it refuses, or is too old
}

// askFacts sends DescribeQuorum to a controller.
func (n *Node) askFacts(ctx context.Context, id int32, addr string) (viewWithFacts, error) {
	req := client.NewDescribeQuorum()
	req.UnknownTags.Set(factsTag, []byte{1})
	view, err := client.ViewOf(n.request(ctx, id, addr, req))
	return viewWithFacts{view, client.Field[*httpapi.NodeFacts](view, factsTag)}, err
}

// request sends a request to a controller, which may be this one.
func (n *Node) request(ctx context.Context, id int32, addr string, req kmsg.Request) (kmsg.Response, error) {
	if id == n.controller.NodeID() {
		finish, _ := n.Begin(ctx, access.Caller{Internal: true}, req)
		return finish()
	}
	return peers.Request(ctx, n.security.Dial, addr, peers.ClientID, req)
}

// silenceReason returns the text of an error without the addresses of the connection.
func silenceReason(err error) string {
	for failed := new(net.OpError); errors.As(err, &failed); {
		err = failed.Err
	}
	if peers.TimedOut(err) {
		return fmt.Sprintf("no answer within %v", factsTimeout)
	}
	return err.Error()
}
