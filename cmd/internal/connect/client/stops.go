package client

// This file says for each member of the quorum whether it is safe to stop, for `yakt quorum status`. A YAKt
// controller sends those answers itself. Apache's controllers do not, and then the command judges
// what it can: the voters, but never that a broker is safe.

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"yakt/cmd/internal/connect/peers"
	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/httpapi/health"
)

// StopsTag is YAKt's own tagged field of DescribeQuorum. If a request has it, any controller adds to
// its response what `yakt can-stop` would say about each node, as JSON.
const StopsTag = 0x59414d

// nodeStops is the value of StopsTag, by node id.
type nodeStops = map[int32]health.NodeStop

// followerTimeout limits the request that shows whether a follower is reachable.
const followerTimeout = 10 * time.Second

// A StopAnswer says whether a node is safe to stop.
type StopAnswer string

const (
	// Safe means that the node can stop without harm.
	Safe StopAnswer = "yes"
	// Harmful means that the quorum or a partition would suffer.
	Harmful StopAnswer = "no"
	// Uncertain means that the evidence for either answer is missing.
	Uncertain StopAnswer = "unknown"
)

// DescribeStops is like Describe, and also says in each member whether it is safe to stop.
func (c *Client) DescribeStops(ctx context.Context) (*Quorum, error) {
	q, err := c.Describe(ctx, report.StopRisksTag, StopsTag, SnapshotsTag)
	if err != nil {
		return nil, err
	}

	// A leader that sends no answers is Apache's, and this command must then see for itself which voters run.
	reachable := map[int32]bool{q.Leader: true}
	if q.stops == nil {
		c.probeFollowers(ctx, q, reachable)
	}

	q.JudgeStops(reachable)
	return q, nil
}

// probeFollowers records in reachable which followers respond to a request.
func (c *Client) probeFollowers(ctx context.Context, q *Quorum, reachable map[int32]bool) {
	// A follower that hangs may use up at most half of the command's --timeout.
	ctx, cancel := context.WithTimeout(ctx, min(followerTimeout, c.Timeout/2))
	defer cancel()

	followers := slices.DeleteFunc(q.Voters(), func(m Member) bool { return m.Leads || (m.silent() && !m.AgesUnknown) })
	errs := peers.All(followers, func(m Member) error {
		_, err := ViewOf(c.Request(ctx, m.Address(), NewDescribeQuorum()))
		return err
	})
	for i, err := range errs {
		reachable[followers[i].ID] = err == nil
	}
}

// JudgeStops sets Stop, StopReason and SafeToStop in each member, and may add a word to its State. reachable has the
// voters that have just responded to this command. It matters only if no controller has sent its own answers.
func (q *Quorum) JudgeStops(reachable map[int32]bool) {
	stops := q.stops
	judgedLocally := stops == nil
	if judgedLocally {
		stops = q.judgeVotersLocally(reachable)
	}

	for i := range q.Members {
		m := &q.Members[i]
		stop, judged := stops[m.ID]
		m.Stop = StopAnswer(stop.Answer)
		m.StopReason = stop.Why

		// A member is known to be no broker only if the leader has listed the brokers.
		hasNoRole := !m.Votes && m.Broker == nil && q.Brokers != nil
		// The local rule looks only at the quorum. Its yes would ignore the partitions of a voter that is a broker too.
		ignoresPartitions := judgedLocally && m.Broker != nil && m.Stop == Safe

		switch {
		case hasNoRole:
			m.Stop = Safe
			m.StopReason = "it is neither a voter nor a registered broker"
		case !judged || ignoresPartitions:
			m.Stop, m.StopReason = judgeBrokerLocally(m.Broker)
		case judgedLocally && m.AgesUnknown && m.Stop == Safe:
			m.Stop = Uncertain
			m.StopReason = "the leader does not report whether the other voters have caught up; try again"
		default:
			m.addCondition(stop.Condition)
		}
		m.SafeToStop = m.Stop == Safe
	}
}

// judgeVotersLocally applies the rule of `yakt can-stop` to the voters, with the only evidence that a command has:
// their positions, and whether they have just responded. It has no metadata, so it judges no broker.
func (q *Quorum) judgeVotersLocally(reachable map[int32]bool) nodeStops {
	var facts health.Facts
	facts.LeaderID = q.Leader
	for _, voter := range q.Voters() {
		var member health.Member
		member.ID = voter.ID
		member.Reachable = reachable[voter.ID]
		member.CaughtUp = voter.CaughtUp() || voter.AgesUnknown // JudgeStops withholds a yes that rests on the latter.
		facts.Members = append(facts.Members, member)
	}
	return facts.Stops(new(image.Image))
}

// judgeBrokerLocally returns the answer and its reason for a broker that no controller has judged. risk is nil if the
// leader has reported none. The answer is never Safe: a risk of zero proves nothing while it is unknown whether the other
// brokers are healthy.
func judgeBrokerLocally(risk *report.StopRisk) (StopAnswer, string) {
	endangered := 0
	if risk != nil {
		endangered = risk.Offline + risk.BelowMinISR
	}

	if endangered > 0 {
		return Harmful, fmt.Sprintf("without it, %d of its partitions would have too few in-sync replicas", endangered)
	}
	return Uncertain, "the leader does not report which brokers are healthy, as Apache's controller never does; " +
		"check the ISRs with kafka-topics.sh --describe"
}

// addCondition adds to State the reason why a member does not serve, unless State says so already.
func (m *Member) addCondition(condition report.Condition) {
	// State has its own word, "waiting", for a broker that knows lost records.
	if condition == report.Serving || condition == report.KnowsLostRecords {
		return
	}
	if strings.Contains(m.State, string(condition)) {
		return
	}

	if m.State == "ok" {
		m.State = string(condition)
	} else {
		m.State += "," + string(condition)
	}
}
