package client

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"yakt/cmd/internal/peers"
	"yakt/controller/image"
	"yakt/controller/query"
	"yakt/httpapi"
)

// StopsTag is YAKt's own tagged field of DescribeQuorum. If a request has it, any controller adds to
// its response what `yakt can-stop` would say about each node, as JSON.
const StopsTag = 0x59414d

// nodeStops is the value of StopsTag, by node id.
type nodeStops = map[int32]httpapi.NodeStop

// stopsTimeout lets a controller wait for another one that is down.
const stopsTimeout = 10 * time.Second

// A Verdict says whether a node is safe to stop.
type Verdict string

// The verdicts.
const (
	Safe      Verdict = "yes"
	Harmful   Verdict = "no"
	Uncertain Verdict = "unknown"
)

// DescribeStops is Describe with the answer for the stop of each member.
func (c *Client) DescribeStops(ctx context.Context) (*Quorum, error) {
	q, err := c.Describe(ctx, query.StopRisksTag, StopsTag)
	if err != nil {
		return nil, err
	}
	answered := map[int32]bool{q.Leader: true}
	if q.stops == nil { // the leader is an earlier YAKt or Apache's; in an upgrade, another voter can tell
		c.askVoters(ctx, q, answered)
	}
	q.JudgeStops(answered)
	return q, nil
}

// askVoters asks the followers for their answers, and notes which of them reply at all.
func (c *Client) askVoters(ctx context.Context, q *Quorum, answered map[int32]bool) {
	ctx, cancel := context.WithTimeout(ctx, min(stopsTimeout, c.Timeout/2))
	defer cancel()
	followers := slices.DeleteFunc(q.Voters(), func(m Member) bool { return m.Leads || m.silent() })
	for i, view := range peers.All(followers, func(m Member) *View {
		if view, err := ViewOf(c.Request(ctx, m.Address(), NewDescribeQuorum(StopsTag))); err == nil {
			return &view
		}
		return nil
	}) {
		answered[followers[i].ID] = view != nil
		if view != nil && q.stops == nil {
			q.stops = Field[nodeStops](*view, StopsTag)
		}
	}
}

// JudgeStops gives each member its answer. If no controller has sent any, the same rule judges the
// voters here, from their positions and from whether they have just answered.
func (q *Quorum) JudgeStops(answered map[int32]bool) {
	stops := q.stops
	if stops == nil {
		var f httpapi.Facts
		f.LeaderID = q.Leader
		for _, v := range q.Voters() {
			var m httpapi.MemberFacts
			m.ID, m.Reachable, m.CaughtUp = v.ID, answered[v.ID], v.CaughtUp()
			f.Members = append(f.Members, m)
		}
		stops = f.Stops(new(image.Image))
	}
	for i := range q.Members {
		m := &q.Members[i]
		stop, judged := stops[m.ID]
		m.Stop, m.StopReason = Verdict(stop.Answer), stop.Why
		switch {
		case !m.Votes && m.Broker == nil && q.Brokers != nil:
			m.Stop, m.StopReason = Safe, "it does not vote and is not a registered broker"
		case !judged, q.stops == nil && m.Broker != nil && m.Stop == Safe:
			m.Stop, m.StopReason = unjudged(m.Broker)
		case stop.Condition != query.Serving && stop.Condition != query.KnowsLostRecords &&
			!strings.Contains(m.State, string(stop.Condition)):
			m.State = strings.TrimPrefix(m.State+","+string(stop.Condition), "ok,")
		}
		m.SafeToStop = m.Stop == Safe
	}
}

// unjudged is the answer for a broker that no controller has judged. It is never yes, because an
// earlier YAKt counts brokers that have crashed or lack metadata.
func unjudged(b *query.StopRisk) (Verdict, string) {
	if b = cmp.Or(b, new(query.StopRisk)); b.Offline+b.BelowMinISR > 0 {
		return Harmful, fmt.Sprintf("without it, %d of its partitions would have too few in-sync replicas",
			b.Offline+b.BelowMinISR)
	}
	return Uncertain, "the leader does not report which brokers serve, because it is Apache's controller or an older " +
		"YAKt; check the ISRs with kafka-topics.sh --describe"
}
