package health

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"yakt/controller/image"
	"yakt/controller/query"
)

// checkGoals reports on the balancer. Only the active controller knows how far it is.
func (c *cluster) checkGoals(all *checkList) {
	if c.active.Goals == nil {
		return
	}
	p := c.active.Goals.Visible(c.sight.Topic)
	var goals finding
	var commands []string
	for _, g := range p.Goals {
		goals.add("goal", g.String(), goalMeanings[g.Kind])
		commands = append(commands, g.String())
	}
	if len(commands) > maxNamed {
		commands = append(commands[:maxNamed], fmt.Sprintf("%d more", len(p.Goals)-maxNamed))
	}
	subject := strings.Join(commands, ", ")
	_, done := p.Done()
	switch p.State {
	case query.GoalsPaused:
		severity := Note // an operator may pause for a rolling restart, which waits for the verdict ok
		if query.GoalsContinued(c.img) {
			severity = Warning
		}
		all.add("GOALS_PAUSED", severity, goals, "The balancer is paused: "+subject+".", newRemedy(ResumeGoals, "").withHint(p.Reason))
		return
	case query.GoalsReached:
		all.add("GOALS_REACHED", Note, goals, "The balancer has reached its goals, and keeps them: "+subject+".",
			newRemedy(EndGoals, ""))
		return
	case query.GoalsPlanning, query.GoalsMoving:
		all.add("GOALS_RUNNING", Note, goals,
			fmt.Sprintf("The balancer works on %s: %s.", subject, done), newRemedy(FollowGoals, "").withHint(p.Reason))
	}
	slow := namedPartitions(p.Slow())
	all.add("GOALS_SLOW", Note, slow, "The balancer makes little progress with "+counted(slow.total, "partition")+".",
		newRemedy(FollowGoals, ""))
	if p.RateNeeded > 0 {
		all.add("GOALS_RATE_TOO_LOW", Warning, goals,
			fmt.Sprintf("A move of the balancer cannot catch up at %s/s.", query.BytesText(p.Rate)),
			newRemedy(RaiseRate, "").withHint(fmt.Sprintf("It needs about --rate %dMiB.", p.RateNeeded>>20+1)))
	}
	blocked := namedPartitions(p.Blocked)
	summary := "The balancer cannot move " + counted(blocked.total, "partition") + "."
	if blocked.total == 0 && p.State == query.GoalsBlocked {
		blocked, summary = goals, "The balancer cannot go on with "+subject+"."
	}
	all.add("GOALS_BLOCKED", Warning, blocked, strings.TrimSpace(summary+" "+p.Reason), newRemedy(Unblock, ""))
}

func namedPartitions(list query.NamedPartitions) finding {
	f := finding{total: list.Count}
	for _, p := range list.First[:min(len(list.First), MaxListed)] {
		f.objects = append(f.objects, Object{"partition", fmt.Sprintf("%s-%d", p.Topic, p.Partition), p.Reason})
	}
	return f
}

var goalMeanings = map[query.GoalKind]string{
	query.GoalDrain:     "the broker gives up its replicas, and gets no new ones",
	query.GoalDemote:    "the broker leads only where no other can",
	query.GoalRebalance: "replicas, leaders and bytes become even",
	query.GoalReplicas:  "the topic gets a new replication factor",
	query.GoalRelieve:   "the broker gives up enough replicas to bring its disk below the threshold",
}

// isBalancerMove reports whether the reassignment of a partition is a move of the balancer.
func (c *cluster) isBalancerMove(p *partition) bool {
	return c.active.Goals != nil && slices.ContainsFunc(c.active.Goals.Running, func(m query.RunningMove) bool {
		return m.Partition == p.id && m.Topic == p.topic.Name
	})
}

// cancelHint says how to give up the reassignment of a partition.
func (c *cluster) cancelHint(p *partition) string {
	if c.isBalancerMove(p) {
		return "It is a move of the balancer, which replaces a target that stays away; see `yakt goals`."
	}
	return "To give up the reassignment, run `kafka-reassign-partitions.sh --cancel`."
}

// checkMoves finds the partitions that could do without some brokers now, but not once their move
// has ended. That may happen between the answer and the stop.
func (c *cluster) checkMoves(all *checkList, stopping []int32) {
	if c.active.Goals == nil {
		return
	}
	var f finding
	for _, m := range c.active.Goals.Running {
		t, ok := c.img.TopicByName(m.Topic)
		if !ok {
			continue
		}
		now, ok := t.Partition(m.Partition)
		if !ok || !now.HasReplica(m.To) || c.marginOf(t, &now).Harm(&now, stopping...) != query.Harmless {
			continue
		}
		leaves := func(id int32) bool { return id == m.From }
		after := image.Partition{
			Replicas: slices.DeleteFunc(slices.Clone(now.Replicas), leaves), ISR: slices.DeleteFunc(slices.Concat(now.ISR, now.Adding), leaves),
		}
		if c.marginOf(t, &after).Harm(&after, stopping...) != query.Harmless {
			f.addNode("broker", m.To, "a partition is moving to it")
		}
	}
	all.add("STOP_DURING_MOVE", Warning, f, counted(f.total, "partition")+
		" would lack in-sync replicas once a running move has ended.", newRemedy(PauseGoals, ""))
}

// replicaCounter counts the replicas of each broker. A map alone would double the time of a scan.
type replicaCounter struct {
	recent [256]struct{ broker, n int32 } // by the lowest byte of the id
	older  map[int32]int
}

func (t *replicaCounter) add(broker int32) {
	slot := &t.recent[byte(broker)]
	if slot.broker != broker {
		t.older[slot.broker] += int(slot.n)
		slot.broker, slot.n = broker, 0
	}
	slot.n++
}

func (t *replicaCounter) of(broker int32) int {
	if slot := t.recent[byte(broker)]; slot.broker == broker {
		return t.older[broker] + int(slot.n)
	}
	return t.older[broker]
}

// checkRacks is only a note, because a rolling restart that sets the racks waits for the verdict ok.
func (c *cluster) checkRacks(all *checkList) {
	var f finding
	for _, id := range query.WithoutRack(c.img, query.Drained(c.img)) {
		f.addNode("broker", id, "new topics treat it as a rack of its own, and a rebalance is refused")
	}
	all.add("BROKER_WITHOUT_RACK", Note, f, f.subjectWith("has", "have")+" no rack, although others have one.", f.remedyForAll(SetRack))
}

// minImbalance is the difference in replicas that is worth a note, if it is also a fifth of the
// fuller broker's.
const minImbalance = 10

// checkBalance compares the brokers of each rack, because racks of different sizes force different
// counts. It follows the scan of the partitions, and says nothing while a rebalance would have to wait.
func (c *cluster) checkBalance(all *checkList) {
	if c.active.Goals == nil || c.active.Goals.State != query.GoalsReached {
		return
	}
	racks, held := map[string][]int32{}, &c.held
	for b := range c.img.Brokers() {
		drained := func(g query.Goal) bool { return g.Kind == query.GoalDrain && g.Broker != nil && *g.Broker == b.ID }
		if slices.ContainsFunc(c.active.Goals.Goals, drained) {
			continue
		}
		if c.notKnownToServe(b.ID) {
			return
		}
		rack := *cmp.Or(b.Rack, new(""))
		racks[rack] = append(racks[rack], b.ID)
	}
	var f finding
	for _, rack := range slices.Sorted(maps.Keys(racks)) {
		fullest := slices.MaxFunc(racks[rack], func(a, b int32) int { return held.of(a) - held.of(b) })
		for _, id := range racks[rack] {
			if most, n := held.of(fullest), held.of(id); most-n >= max(minImbalance, most/5) {
				f.addNode("broker", id, fmt.Sprintf("it has %s, and broker %d has %d", counted(n, "replica"), fullest, most))
			}
		}
	}
	all.add("BROKERS_UNEVEN", Note, f, f.subjectWith("has", "have")+" far fewer replicas than others.", newRemedy(Rebalance, ""))
}
