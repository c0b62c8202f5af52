package node

// This file gathers the facts from which the health checks judge a cluster. In a survey, this node sends
// DescribeQuorum to all voters, itself included. Each adds the facts about itself, as in facts.go, and the leader also
// tells who the members are and how far each has come. So the result does not depend on the node that a user asks.

import (
	"cmp"
	"context"
	"crypto/x509"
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
	"yakt/cmd/internal/security"
	"yakt/controller/access"
	"yakt/controller/query"
	"yakt/httpapi"
	"yakt/raftlog"
	"yakt/records"
	"yakt/wire"
)

const (
	// factsTimeout is how long a controller may take to answer before it counts as down.
	factsTimeout = 3 * time.Second
	// catchUpTimeout is how long this node waits for the records that the leader has committed.
	catchUpTimeout = 2 * time.Second

	// noLeader is the id of the leader while none is known.
	noLeader = -1
	// unknownLag is the lag of a member whose position no leader has told.
	unknownLag = -1
)

// surveyCache lets concurrent requests share the work of asking the voters.
type surveyCache struct {
	// running is held during a survey, and guards the other fields.
	running sync.Mutex
	// began is when the last complete survey began.
	began time.Time
	// facts is the result of that survey.
	facts httpapi.Facts
}

// facts returns facts that are not older than the call. It fails only if ctx ends. Only one survey runs at a time,
// however many clients ask.
func (n *Node) facts(ctx context.Context) (httpapi.Facts, error) {
	cache := &n.surveys
	askedAt := time.Now()
	cache.running.Lock()
	defer cache.running.Unlock()

	// Another request may have run a whole survey while this one waited for the lock.
	recentEnough := cache.began.After(askedAt)
	if recentEnough || ctx.Err() != nil {
		return cache.facts, ctx.Err()
	}

	began := time.Now()
	facts := n.survey(ctx)

	// A survey that was cancelled takes healthy voters for silent, so no other request may get its result.
	if ctx.Err() == nil {
		cache.began = began
		cache.facts = facts
	}
	return cache.facts, ctx.Err()
}

// voterReply is what a voter has said in a survey, or why it has said nothing.
type voterReply struct {
	member httpapi.MemberFacts
	// quorum is the voter's description of the quorum. It is nil unless the voter leads.
	quorum *client.Quorum
	// leader is the id of the leader that the voter knows.
	leader int32
}

// voters returns the voters as well as this node knows them. After a start, nothing beyond the snapshot counts as
// committed until there is a leader. If that leaves no voters, those of the newest entry in the log stand in.
func (n *Node) voters() []records.Voter {
	committed := n.log.Voters()
	if len(committed) > 0 {
		return committed
	}
	return n.log.LatestVoters()
}

// survey asks the voters, and lets this node catch up with the leader.
func (n *Node) survey(ctx context.Context) httpapi.Facts {
	addrs := map[int32]string{}
	for _, voter := range n.voters() {
		addrs[voter.ID] = peers.AddrOf(voter)
	}
	replies := map[int32]*voterReply{}
	n.askVoters(ctx, addrs, replies)
	quorum := newestQuorum(replies)

	facts := httpapi.Facts{ClusterID: n.log.ClusterID()}
	facts.OtherClusters, facts.SetAside = n.otherClusters(ctx)
	facts.NodeID = n.controller.NodeID()

	if quorum == nil {
		facts.LeaderID = noLeader
		n.expectOwnVoters(replies)
		for _, reply := range replies {
			facts.Members = append(facts.Members, reply.member)
		}
	} else {
		n.addLeadersView(ctx, &facts, quorum, replies)
	}

	// New connections can fail while the old ones carry every change. So if the survey has missed the leader or a
	// majority, the log is asked whether a leader works with this node all the same.
	ownLeader, _ := n.controller.Leader()
	surveyMissedQuorum := quorum == nil || !majorityAnswered(replies)
	if ownLeader >= 0 && surveyMissedQuorum && n.log.Led(ctx) {
		facts.LeaderID = ownLeader
		facts.Led = true
		facts.Stale = true
	}

	slices.SortStableFunc(facts.Members, func(a, b httpapi.MemberFacts) int { return cmp.Compare(a.ID, b.ID) })
	facts.Time = time.Now().UTC().Truncate(time.Millisecond)
	return facts
}

// newestQuorum returns the leader's description of the quorum, or nil if no voter leads. A former leader may not
// know yet that it was replaced, so the highest epoch counts.
func newestQuorum(replies map[int32]*voterReply) *client.Quorum {
	var newest *client.Quorum
	for _, reply := range replies {
		if reply.quorum == nil {
			continue
		}
		if newest == nil || reply.quorum.Epoch > newest.Epoch {
			newest = reply.quorum
		}
	}
	return newest
}

// majorityAnswered reports whether more than half of the voters that were asked have answered.
func majorityAnswered(replies map[int32]*voterReply) bool {
	answered := 0
	for _, reply := range replies {
		if reply.member.Reachable {
			answered++
		}
	}
	return 2*answered > len(replies)
}

// addLeadersView completes the facts of a survey in which a leader has described the quorum. It may add replies.
func (n *Node) addLeadersView(
	ctx context.Context, facts *httpapi.Facts, quorum *client.Quorum, replies map[int32]*voterReply,
) {
	n.askMissedVoters(ctx, quorum, replies)
	for _, voter := range quorum.Voters() {
		if !voter.Leads {
			replies[voter.ID].expectDirectory(voter.DirectoryID)
		}
	}
	facts.LeaderID = quorum.Leader
	facts.LeaderEnd = records.SnapshotID{EndOffset: quorum.End, Epoch: quorum.Epoch}
	facts.Members = membersOf(quorum, replies)

	// A leader of an earlier release reports no facts at all, or none about the brokers although it is active.
	leaderFacts := replies[quorum.Leader].member.Node
	earlierRelease := leaderFacts == nil || (leaderFacts.Active && leaderFacts.Brokers == nil)
	if earlierRelease {
		facts.Fetches = conditionsByPosition(quorum)
	}

	facts.Stale = !n.catchUp(ctx, quorum.End)
}

// askMissedVoters asks the leader's voters that this node did not know, or has tried in vain at another address.
// Afterwards each voter of the quorum has an entry in replies.
func (n *Node) askMissedVoters(ctx context.Context, quorum *client.Quorum, replies map[int32]*voterReply) {
	addrs := map[int32]string{}
	for _, voter := range quorum.Voters() {
		reply := replies[voter.ID]
		if reply == nil || (!reply.member.Reachable && reply.member.Address != voter.Address()) {
			addrs[voter.ID] = voter.Address()
		}
	}
	n.askVoters(ctx, addrs, replies)
}

// catchUp waits until this node has applied the log up to an offset. It returns false if that takes too long, or
// if the node is no member, and thus gets no records.
func (n *Node) catchUp(ctx context.Context, end int64) bool {
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	return n.log.Member() && n.controller.WaitFor(ctx, end) == nil
}

// membersOf returns the controllers as the leader knows them. This node may have known others.
func membersOf(quorum *client.Quorum, replies map[int32]*voterReply) []httpapi.MemberFacts {
	// DescribeQuorum lists brokers and controllers that do not vote yet alike. The leader's facts tell them apart.
	var learners []int32
	leader := replies[quorum.Leader]
	if leader != nil && leader.member.Node != nil {
		learners = leader.member.Node.Learners
	}

	var all []httpapi.MemberFacts
	for _, listed := range quorum.Members {
		var member httpapi.MemberFacts
		switch {
		case listed.Votes:
			// The leader takes a voter for caught up for some seconds after they have lost each other. So a
			// voter that has reported its facts must also know this leader.
			reply := replies[listed.ID]
			knowsOtherLeader := reply.member.Node != nil && reply.leader != quorum.Leader
			member = reply.member
			member.CaughtUp = listed.CaughtUp() && !knowsOtherLeader && !member.OtherDirectory
			if slices.Contains(learners, listed.ID) { // It replaces a voter's directory, and is listed in its place.
				member.Role = "observer"
			}
		case slices.Contains(learners, listed.ID):
			member.ID = listed.ID
			member.Role = "observer"
			member.Reachable = listed.Lag >= 0 // A learner is not asked. It counts if the leader knows its position.
		default:
			continue
		}

		member.Lag = listed.Lag
		if listed.Leads {
			member.Role = "leader"
		}
		all = append(all, member)
	}
	return all
}

// conditionsByPosition judges the brokers by how far they have fetched the log, which is all that a leader of an
// earlier release tells. It leaves out those whose position is unknown.
func conditionsByPosition(quorum *client.Quorum) map[int32]query.Condition {
	conditions := map[int32]query.Condition{}
	for _, observer := range quorum.Members {
		if observer.Votes || observer.Lag < 0 {
			continue
		}
		if conditions[observer.ID].Serves() { // If an id is listed twice, the better entry counts.
			continue
		}

		if observer.HadWholeLog() {
			conditions[observer.ID] = query.Serving
		} else {
			conditions[observer.ID] = query.Lagging
		}
	}
	return conditions
}

// askVoters asks the voters at some addresses at the same time, and puts an entry for each into replies.
func (n *Node) askVoters(ctx context.Context, addrs map[int32]string, replies map[int32]*voterReply) {
	ctx, cancel := context.WithTimeout(ctx, factsTimeout)
	defer cancel()

	ids := slices.Collect(maps.Keys(addrs))
	results := peers.All(ids, func(id int32) *voterReply { return n.askVoter(ctx, id, addrs[id]) })
	for _, reply := range results {
		replies[reply.member.ID] = reply
	}
}

// askVoter asks one voter. If it gets no facts, the reply has the reason.
func (n *Node) askVoter(ctx context.Context, id int32, addr string) *voterReply {
	reply := new(voterReply)
	reply.member.ID = id
	reply.member.Address = addr
	reply.member.Role = "voter"
	reply.member.Lag = unknownLag

	if err := n.fillReply(ctx, reply); err != nil {
		n.explainSilence(ctx, &reply.member, err)
	}
	return reply
}

// fillReply sends the request to the voter that a reply names, and notes its answer there. It returns the reason if
// that lacks the facts of the voter.
func (n *Node) fillReply(ctx context.Context, reply *voterReply) error {
	member := &reply.member
	view, err := n.askFacts(ctx, member.ID, member.Address)
	if err != nil {
		return err
	}

	// Another node at this address must not count as the voter, or a missing voter would look healthy.
	if view.facts != nil {
		otherCluster := view.facts.ClusterID != n.log.ClusterID()
		if otherCluster || view.facts.ID != member.ID {
			member.OtherCluster = otherCluster
			return fmt.Errorf("node %d of cluster %.40s answers instead", view.facts.ID, view.facts.ClusterID)
		}
	}

	member.Reachable = true
	member.Node = view.facts
	reply.leader = view.Leader
	if view.Leader == member.ID {
		reply.quorum = view.Quorum
	}

	if view.facts != nil {
		return nil
	}
	if view.Refusal != nil {
		return view.Refusal
	}
	return errors.New("it runs an older YAKt")
}

// explainSilence notes why a member has given no facts. err is the error of the request.
func (n *Node) explainSilence(ctx context.Context, member *httpapi.MemberFacts, err error) {
	member.Silence = silenceReason(err)
	var invalid x509.CertificateInvalidError
	member.Expired = errors.As(err, &invalid) && invalid.Reason == x509.Expired
	member.LoginFails = security.AuthenticationFailed(err)

	// A node that starts, or waits for its quorum, answers no Kafka request. Only its /readyz tells it from one
	// that is down.
	mayBeStarting := peers.TimedOut(err) || wire.HungUp(err)
	if !mayBeStarting {
		return
	}
	httpClient := &client.Client{TLS: n.security.TLS}
	whyNotReady := httpClient.WhyNotReady(ctx, member.Address)
	member.Starting = whyNotReady != ""

	reason := strings.TrimPrefix(whyNotReady, member.Address+": ")
	if reason != "" {
		member.Silence = reason
	}
	if member.Starting && n.hasEmptyDirectory(ctx, member.ID, member.Address) {
		member.EmptyDirectory = true
		member.Silence = "it runs, but its data directory is empty"
	}
}

// silenceReason returns the text of an error without the addresses of the connection.
func silenceReason(err error) string {
	var opErr *net.OpError
	for errors.As(err, &opErr) {
		err = opErr.Err
	}

	if peers.TimedOut(err) {
		return fmt.Sprintf("no answer within %v", factsTimeout)
	}
	return err.Error()
}

// viewWithFacts is a controller's view of its quorum, with the facts about itself.
type viewWithFacts struct {
	client.View
	// facts is nil if the controller has not answered, has refused the request, or runs a release without facts.
	facts *httpapi.NodeFacts
}

// askFacts sends DescribeQuorum to a controller, with the tagged field that asks for its facts.
func (n *Node) askFacts(ctx context.Context, id int32, addr string) (viewWithFacts, error) {
	req := client.NewDescribeQuorum()
	req.UnknownTags.Set(factsTag, []byte{1})

	resp, err := n.sendToController(ctx, id, addr, req)
	view, err := client.ViewOf(resp, err)
	facts := client.Field[*httpapi.NodeFacts](view, factsTag)
	if facts != nil {
		facts.TakenForCopy = raftlog.IsCopyVerdict(facts.SetAside)
	}
	return viewWithFacts{View: view, facts: facts}, err
}

// sendToController sends a request to a controller. If that is this node, it needs no connection and no permission.
func (n *Node) sendToController(ctx context.Context, id int32, addr string, req kmsg.Request) (kmsg.Response, error) {
	if id == n.controller.NodeID() {
		finish, _ := n.Begin(ctx, access.Caller{Internal: true}, req)
		return finish()
	}
	return peers.Request(ctx, n.security.Dial, addr, peers.ClientID, req)
}
