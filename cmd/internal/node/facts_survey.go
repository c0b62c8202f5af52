package node

// This file gathers the facts from which the health checks judge a cluster. In a survey, this node asks all voters, itself
// included, and each adds the facts about itself, as in facts.go.

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/connect/peers"
	"yakt/cmd/internal/connect/security"
	"yakt/cmd/internal/observe/survey"
	"yakt/controller/access"
	"yakt/httpapi/health"
	"yakt/raftlog"
	"yakt/records"
	"yakt/wire"
)

// facts returns facts that are not older than the call. It fails only if ctx ends. Only one survey runs at a time,
// however many clients ask.
func (n *Node) facts(ctx context.Context) (health.Facts, error) {
	return n.surveys.Get(ctx, n.survey)
}

// leaderFacts is like facts, but waits only for the leader and a majority. It does not queue behind a full survey.
func (n *Node) leaderFacts(ctx context.Context) (health.Facts, error) {
	nobody := func(client.Member) bool { return false }
	return n.leaderSurveys.Get(ctx, func(ctx context.Context) health.Facts { return n.surveyOf(ctx, nobody, n.askVoter) })
}

// heardFacts is like facts, but hardly waits for a voter that the leader has not heard lately. Such a voter does not serve,
// whatever it would answer.
func (n *Node) heardFacts(ctx context.Context) (health.Facts, error) {
	isHeard := func(voter client.Member) bool { return voter.Lag >= 0 }
	ask := func(askCtx context.Context, reply *survey.Reply) error {
		err := n.askVoter(askCtx, reply)
		if err != nil && errors.Is(askCtx.Err(), context.Canceled) { // The survey has given up, but the voter may be starting.
			n.explainSilence(ctx, &reply.Member, context.DeadlineExceeded)
		}
		return err
	}
	return n.heardSurveys.Get(ctx, func(ctx context.Context) health.Facts { return n.surveyOf(ctx, isHeard, ask) })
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
func (n *Node) survey(ctx context.Context) health.Facts { return n.surveyOf(ctx, nil, n.askVoter) }

// surveyOf is survey with the parameters of survey.TakeFrom.
func (n *Node) surveyOf(ctx context.Context, isNeeded func(client.Member) bool, ask survey.Ask) health.Facts {
	addrs := map[int32]string{}
	for _, voter := range n.voters() {
		addrs[voter.ID] = peers.AddrOf(voter)
	}
	found := survey.TakeFrom(ctx, addrs, ask, isNeeded)
	n.expectDirectories(found)

	facts := found.Facts()
	facts.ClusterID = n.log.ClusterID()
	facts.OtherClusters, facts.SetAside = n.otherClusters(ctx)
	facts.NodeID = n.controller.NodeID()

	if quorum := found.Quorum; quorum != nil {
		facts.LeaderEnd = records.SnapshotID{EndOffset: quorum.End, Epoch: quorum.Epoch}
		facts.Stale = !n.catchUp(ctx, quorum.End)
	}

	// If this node takes over, a clone of a broker that its leader has served must not pass for the witness of a loss.
	ownLeader, _ := n.controller.Leader()
	if leader := found.Replies[ownLeader]; leader != nil && leader.Member.Node != nil && !facts.Stale {
		n.controller.RecordServed(leader.Member.Node.ServedBrokers)
	}

	// New connections can fail while the old ones carry every change. So if the survey has missed the leader or a
	// majority, the log is asked whether a leader works with this node all the same.
	surveyMissedQuorum := found.Quorum == nil || !majorityAnswered(found.Replies)
	if ownLeader >= 0 && surveyMissedQuorum && n.log.Led(ctx) {
		facts.LeaderID = ownLeader
		facts.Led = true
		facts.Stale = true
	}
	return facts
}

// majorityAnswered reports whether more than half of the voters that were asked have answered.
func majorityAnswered(replies map[int32]*survey.Reply) bool {
	answered := 0
	for _, reply := range replies {
		if reply.Member.Reachable {
			answered++
		}
	}
	return 2*answered > len(replies)
}

// catchUp waits until this node has applied the log up to an offset. It returns false if that takes too long, or
// if the node is no member, and thus gets no records.
func (n *Node) catchUp(ctx context.Context, end int64) bool {
	ctx, cancel := context.WithTimeout(ctx, survey.CatchUpTimeout)
	defer cancel()
	return n.log.Member() && n.controller.WaitFor(ctx, end) == nil
}

// askVoter is this node's survey.Ask. If it gets no facts, the reply has the reason.
func (n *Node) askVoter(ctx context.Context, reply *survey.Reply) error {
	err := n.fillReply(ctx, reply)
	if err != nil {
		n.explainSilence(ctx, &reply.Member, err)
	}
	return err
}

// fillReply sends the request to the voter that a reply names, and records its answer there. It returns the reason if
// that lacks the facts of the voter.
func (n *Node) fillReply(ctx context.Context, reply *survey.Reply) error {
	member := &reply.Member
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
	reply.Leader = view.Leader
	if view.Leader == member.ID {
		reply.Quorum = view.Quorum
	}

	if view.facts != nil {
		return nil
	}
	if view.Refusal != nil {
		return view.Refusal
	}
	return errors.New("its response has no facts")
}

// explainSilence records why a member has given no facts. err is the error of the request.
func (n *Node) explainSilence(ctx context.Context, member *health.Member, err error) {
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
		return fmt.Sprintf("no answer within %v", survey.Timeout)
	}
	return err.Error()
}

// viewWithFacts is a controller's view of its quorum, with the facts about itself.
type viewWithFacts struct {
	client.View
	// facts is nil if the controller has not answered, has refused the request, or is Apache's.
	facts *health.Node
}

// askFacts sends DescribeQuorum to a controller, with the tagged field that asks for its facts.
func (n *Node) askFacts(ctx context.Context, id int32, addr string) (viewWithFacts, error) {
	req := client.NewDescribeQuorum()
	req.UnknownTags.Set(factsTag, []byte{1})

	resp, err := n.sendToController(ctx, id, addr, req)
	view, err := client.ViewOf(resp, err)
	facts := client.Field[*health.Node](view, factsTag)
	if facts != nil {
		facts.TakenForCopy = raftlog.IsCloneReason(facts.SetAside)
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
