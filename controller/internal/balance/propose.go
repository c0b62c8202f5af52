package balance

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/controller/internal/goals"
	"yakt/controller/internal/planner"
	"yakt/controller/plan"
	"yakt/controller/query"
)

// Proposal is a change of the goals that has passed its checks.
type Proposal struct {
	Before, After goals.State
	Preview       query.Preview
	Throttled     []string // the topics whose configs the work changes
}

func refuse(e *kerr.Error, format string, a ...any) *plan.Refusal {
	return &plan.Refusal{Err: e, Message: fmt.Sprintf(format, a...)}
}

// Propose checks an operator's change, and plans the work of all goals after it. Only a change that
// adds a goal can be impossible, so an operator can always pause and undo.
func Propose(c Cluster, collector *Collector, change query.GoalChange) (Proposal, *plan.Refusal) {
	before, s := goals.Read(c.Image), goals.Read(c.Image)
	if refusal := c.apply(&s, change); refusal != nil {
		return Proposal{}, refusal
	}
	// An undo or a pause must not wait for brokers that do not answer, nor change what was agreed.
	agrees := len(change.Add) > 0 || change.Pause != nil && !*change.Pause
	v := c.survey(s, collector.get(&c, time.Second, agrees))
	if agrees {
		s.Planned = goals.Work{Sized: v.sizes.complete(), Offset: c.Image.EndOffset()}
	}
	w := c.plan(s, v)
	if agrees {
		v.noOffsets = c.tryOffsets(collector, v, w)
	}
	p := Proposal{Before: before}
	p.Preview, p.Throttled = c.preview(s, v, w, change.ListMoves)
	if !agrees && !change.AcceptStalls && change.DiskLimit == 0 { // these let further partitions move
		p.Throttled = nil
	}
	if before.Rebalance && s.Rebalance && before.Scope != s.Scope {
		p.Preview.Notes = append(p.Preview.Notes, fmt.Sprintf("This replaces the stored `%s`, with its limits.",
			query.Goal{Kind: query.GoalRebalance, Topics: before.Scope.Topics, Except: before.Scope.Except}))
	}
	if refusal := c.checkPossible(s, change.Add, w); refusal != nil {
		return Proposal{}, refusal
	}
	if first := p.Preview.Stalling.First; len(first) > 0 && len(change.Add) > 0 && change.Store && !s.AcceptStalls {
		return Proposal{}, refuse(kerr.PolicyViolation, "Partition %s-%d has fewer replicas than its "+
			"min.insync.replicas, so it takes no writes with acks=all while it moves (%d in all); "+
			"lower that config, or add --accept-stalls.",
			first[0].Topic, first[0].Partition, p.Preview.Stalling.Count)
	}
	if agrees || len(change.Undo) > 0 && (p.Preview.Sized || !s.Planned.Sized) {
		s.Planned.Moves, s.Planned.Bytes = p.Preview.Moves+len(w.blocked), p.Preview.Bytes
	}
	p.After = s
	return p, nil
}

// tryOffsets asks each broker about one log of each topic that the work touches, and returns the first refusal.
func (c *Cluster) tryOffsets(collector *Collector, v *survey, w workPlan) error {
	const most = 1000
	var logs []replica
	tried := map[replica]bool{}
	try := func(at goals.Partition) {
		_, p := c.partition(at)
		for _, id := range p.ISR {
			b, registered := c.Image.Broker(id)
			if key := (replica{goals.Partition{Topic: at.Topic}, id}); registered && !b.Manual() && c.live(id) && !tried[key] {
				tried[key], logs = true, append(logs, replica{at, id})
			}
		}
	}
	for i := 0; i < len(w.tasks) && len(logs) < most; i++ {
		try(w.tasks[i].Partition)
	}
	for i := 0; i < len(v.misled) && len(logs) < most; i++ {
		try(v.misled[i])
	}
	answers := collector.positions(c.Image, c.Now, logEnd, logs)
	for _, log := range logs {
		if answers[log].mute || errors.Is(answers[log].err, context.DeadlineExceeded) {
			return answers[log].err
		}
	}
	return nil
}

// apply changes a state as an operator asks.
func (c *Cluster) apply(s *goals.State, change query.GoalChange) *plan.Refusal {
	for _, g := range change.Undo {
		if refusal := c.set(s, g, false); refusal != nil {
			return refusal
		}
	}
	if len(change.Add) > 0 && change.Store && change.Pause == nil && s.Paused(c.Image) {
		return refuse(kerr.PolicyViolation,
			"The stored goals are paused; look at `yakt goals`, and run `yakt goals --resume` or undo them first.")
	}
	if len(change.Add) > 0 && !s.HasGoal() || change.Pause != nil {
		s.Confirmed = c.Image.Epoch()
	}
	for _, g := range change.Add {
		if refusal := c.set(s, g, true); refusal != nil {
			return refusal
		}
	}
	if change.Pause != nil {
		if *change.Pause {
			s.Confirmed = 0
		}
		s.PolicyConfirmed = s.Confirmed
	}
	switch rate, limit := change.Rate, change.DiskLimit; {
	case rate != 0 && (rate < goals.MinRate || rate > goals.MaxRate):
		return refuse(kerr.InvalidRequest, "A rate of %d bytes a second is out of range; use 1 KiB to 1 TiB.", rate)
	case limit < 0 || limit > 98:
		return refuse(kerr.InvalidRequest, "A disk limit of %d %% is out of range; use 1 to 98.", limit)
	case s.HasGoal() || len(change.Undo) > 0 || !change.Store:
	case s.Policies.Automatic() && rate != 0:
		return refuse(kerr.InvalidRequest, "There is no goal to change; for automatic moves, run `yakt policy set %s=%s`.",
			goals.MoveRate, query.RateText(rate))
	case !s.Policies.Automatic() || change.Pause == nil:
		return refuse(kerr.InvalidRequest, "There is no goal to change; set one with `yakt drain` or `yakt rebalance`.")
	}
	if change.Rate != 0 {
		s.Rate = change.Rate
	}
	if change.DiskLimit != 0 {
		s.MaxFillPercent = change.DiskLimit
	}
	s.AcceptStalls = change.AcceptStalls || s.AcceptStalls && len(change.Add) == 0 // a new goal needs its own consent
	return nil
}

// set adds one goal to a state, or removes it.
func (c *Cluster) set(s *goals.State, g query.Goal, on bool) *plan.Refusal {
	ofBroker := g.Kind == query.GoalDrain || g.Kind == query.GoalDemote
	ofTopic := g.Kind == query.GoalReplicas
	t, exists := c.Image.TopicByName(g.Topic)
	had := s.Rebalance
	switch {
	case !ofBroker && !ofTopic && g.Kind != query.GoalRebalance:
		return refuse(kerr.InvalidRequest, "There is no goal %.40q; use drain, demote, rebalance or replicas.", g.Kind)
	case ofBroker != (g.Broker != nil) || ofTopic != (g.Topic != "") || !ofTopic && g.Replicas != 0,
		(ofBroker || ofTopic) && g.Topics+g.Except != "" || g.Policy != "":
		return refuse(kerr.InvalidRequest, "The goal %s has the wrong fields; drain and demote take a broker, "+
			"replicas takes a topic and a number, and rebalance may take topics and except.", g.Kind)
	case g.Kind == query.GoalDrain && !on && s.Repair[*g.Broker]:
		return refuse(kerr.PolicyViolation, "The policy %s has set this goal, and would set it again. "+
			"Start the broker, stop further moves with `yakt policy hold 2h`, or run `yakt policy set %[1]s=off`.", goals.RepairAfter)
	case ofBroker:
		brokers := &s.Demote
		if g.Kind == query.GoalDrain {
			brokers = &s.Drain
			delete(s.Repair, *g.Broker) // it is the operator's goal from now on
		}
		if had = (*brokers)[*g.Broker]; !on {
			delete(*brokers, *g.Broker)
			if g.Kind == query.GoalDemote {
				goals.Put(&s.Return, *g.Broker, true)
			}
		} else if goals.Put(brokers, *g.Broker, true); !c.knows(*g.Broker, g.Kind) {
			return refuse(kerr.BrokerIDNotRegistered, "Broker %d is not registered; check the id.", *g.Broker)
		}
	case !ofTopic && !on && had && g.Topics+g.Except != "" && s.Scope != goals.Scope{Topics: g.Topics, Except: g.Except}:
		return refuse(kerr.InvalidRequest, "The stored rebalance has other limits; to undo it, leave out --topics and --except.")
	case !ofTopic && !on:
		s.Rebalance, s.Scope = false, goals.Scope{}
	case !ofTopic:
		s.Rebalance, s.Scope = true, goals.Scope{Topics: g.Topics, Except: g.Except}
		return c.checkScope(s.Scope)
	case !exists:
		return refuse(kerr.UnknownTopicOrPartition, "Topic %.300q does not exist; check the name.", g.Topic)
	case !on:
		had = s.Factors[t.ID] != 0
		delete(s.Factors, t.ID)
	case g.Replicas < max(c.minISR(t), 1):
		return refuse(kerr.InvalidReplicationFactor, "Topic %s needs a replication factor of at least %d, "+
			"its min.insync.replicas; ask for more, or lower that config first.", t.Name, max(c.minISR(t), 1))
	case g.Replicas > c.Image.NumBrokers():
		return refuse(kerr.InvalidReplicationFactor, "The cluster has too few brokers for %d replicas; "+
			"add some, or ask for at most %d.", g.Replicas, c.Image.NumBrokers())
	default:
		goals.Put(&s.Factors, t.ID, g.Replicas)
	}
	if !on && !had {
		return refuse(kerr.InvalidRequest, "No such goal is stored; `yakt goals` lists them. "+
			"A rebalance and a new replication factor end once they are reached.")
	}
	return nil
}

// maxScope limits the patterns of a scope, because each survey matches each topic against them.
const maxScope = 100

// checkScope refuses a pattern that matches no topic: a misspelt exception would move what is to stay.
func (c *Cluster) checkScope(scope goals.Scope) *plan.Refusal {
	var patterns []string
	for _, list := range without([]string{scope.Topics, scope.Except}, "") {
		patterns = append(patterns, strings.SplitN(list, ",", maxScope+1)...)
	}
	switch {
	case len(patterns) > maxScope || len(scope.Topics)+len(scope.Except) >= configs.MaxValue:
		return refuse(kerr.InvalidRequest, "A rebalance takes at most %d names or patterns; use * for several topics.", maxScope)
	case patterns != nil && len(c.Outdated) > 0:
		return refuse(kerr.PolicyViolation, "Controller %d has not registered with a release that can limit a rebalance "+
			"to some topics; upgrade it, or run `yakt quorum remove %[1]d` if it is gone.", c.Outdated[0])
	}
	for _, pattern := range patterns {
		if !goals.MatchesAny(c.Image, pattern) {
			return refuse(kerr.UnknownTopicOrPartition,
				"No topic matches %.300q; check the name. In a pattern, * stands for any text and ? for one character.", pattern)
		}
	}
	return nil
}

// knows reports whether a broker is registered. A drain may also name one that only has replicas.
func (c *Cluster) knows(broker int32, kind query.GoalKind) bool {
	_, known := c.Image.Broker(broker)
	if !known && kind == query.GoalDrain {
		c.Image.EachPartition(func(_ *image.Topic, _ int32, p *image.Partition) bool {
			known = p.HasReplica(broker)
			return !known
		})
	}
	return known
}

// checkPossible refuses goals that the brokers cannot reach. A partition without a live copy does
// not count, because it must not keep the others from being repaired.
func (c *Cluster) checkPossible(s goals.State, added []query.Goal, w workPlan) *plan.Refusal {
	rebalances := func(g query.Goal) bool { return g.Kind == query.GoalRebalance }
	if ids := query.WithoutRack(c.Image, s.Drain); ids != nil && slices.ContainsFunc(added, rebalances) {
		return refuse(kerr.PolicyViolation, "%s", racklessNote(ids))
	}
	var list query.NamedPartitions
	for _, b := range w.blocked {
		t, p := c.partition(b.Partition)
		concerns := func(g query.Goal) bool {
			return g.Topic == t.Name || g.Kind == query.GoalDrain && p.HasReplica(*g.Broker)
		}
		if b.reason != planner.NoSource && slices.ContainsFunc(added, concerns) {
			name(&list, t, b.ID, w.explain(b.reason))
		}
	}
	if list.Count == 0 {
		return nil
	}
	first := list.First[0]
	return refuse(kerr.PolicyViolation, "The goal is impossible for partition %s-%d (%d in all). %s",
		first.Topic, first.Partition, list.Count, first.Reason)
}
