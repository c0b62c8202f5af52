package health

import (
	"fmt"
	"slices"

	"yakt/controller/events"
	"yakt/controller/image"
)

// AllPartitions asks Explain for a whole topic.
const AllPartitions = -1

// Explain says why a partition of a topic is in its state. The partition must exist.
func Explain(img *image.Image, f Facts, sight Sight, t *image.Topic, partition int32) Why {
	c := newCluster(img, f, sight)
	w := Why{Topic: t.Name, Source: c.Source, Verdict: OK}
	found, _ := c.scan(func(yield func(*image.Topic, int32, *image.Partition) bool) {
		for id, p := range t.PartitionsFrom(max(partition, 0)) {
			if yield(t, id, &p); id == partition {
				return
			}
		}
	})
	if in, ok := t.Partition(partition); ok {
		p := c.judge(t, partition, &in)
		w.Partitions, w.Total = []Partition{c.explain(&p)}, 1
		w.Summary = fmt.Sprintf("Partition %s %s.", p.name(), p.state.predicate(1))
	} else {
		w.Partitions, w.Total = worst(found[:])
		w.Summary = fmt.Sprintf("Topic %s has %s.", t.Name, amount(t.NumPartitions(), "partition"))
		for _, s := range states {
			if g := found.of(s); g.total > 0 {
				w.Summary += " " + g.summary(s)
			}
		}
		if w.Total == 0 {
			w.Summary += " All replicas are in sync."
		}
	}
	c.addChanges(&w)
	if len(w.Partitions) > 0 {
		w.Verdict = w.Partitions[0].Severity
	}
	switch {
	case c.LeaderID < 0:
		w.Summary += " The controllers have no leader, so this may be out of date, and no election can happen."
	case c.Stale:
		w.Summary += fmt.Sprintf(" This may be out of date; ask controller %d, the leader.", c.LeaderID)
	}
	if c.Stale && w.Verdict == OK {
		w.Verdict = Warning
	}
	return w
}

// entered has for some states the changes that lead into them. Later ones would hide the cause.
var entered = map[State]func(events.Partition) bool{
	Offline:         func(p events.Partition) bool { return p.Before.Leader >= 0 && p.After.Leader < 0 },
	BelowMinISR:     shrinks,
	UnderReplicated: shrinks,
	Stuck:           startsMoving,
	Reassigning:     startsMoving,
}

func shrinks(p events.Partition) bool {
	return slices.ContainsFunc(p.Before.ISR, func(id int32) bool { return !slices.Contains(p.After.ISR, id) })
}

func startsMoving(p events.Partition) bool {
	return len(p.After.Adding)+len(p.After.Removing) > 0 &&
		!(slices.Equal(p.Before.Adding, p.After.Adding) && slices.Equal(p.Before.Removing, p.After.Removing))
}

// addChanges adds to each partition the change that has led to its state.
func (c *cluster) addChanges(w *Why) {
	for _, s := range states {
		var ids []int32
		for _, p := range w.Partitions {
			if p.State == s {
				ids = append(ids, p.Partition)
			}
		}
		if ids == nil || c.History == nil {
			continue
		}
		found := c.History.LastChanges(w.Topic, ids, entered[s])
		for i := range w.Partitions {
			p := &w.Partitions[i]
			if e, ok := found.Events[p.Partition]; ok {
				p.LastChange = &Change{Time: e.Time, Offset: e.Offset, Cause: e.Text, Broker: -1}
				if e.Broker != nil {
					p.LastChange.Broker = *e.Broker
				}
			} else if p.State == s {
				w.HistoryBegins = found.Since
			}
		}
	}
}

// explain puts the state of a partition into words.
func (c *cluster) explain(p *partition) Partition {
	e := Partition{
		Topic: p.topic.Name, Partition: p.id, State: p.state, Severity: p.state.severity(),
		Leader: p.Leader, Replicas: p.Replicas, ISR: p.ISR, ELR: p.ELR, WaitsFor: p.waitsFor([]int32{}),
	}
	slices.Sort(e.WaitsFor)
	if p.margin.Known && c.sight.Configs(p.topic.Name) {
		e.MinISR = p.margin.Needed
	}
	inSync := fmt.Sprintf("%d of %s %s in sync",
		len(p.ISR), amount(len(p.Replicas), "replica"), plural(len(p.ISR), "is", "are"))
	missing := c.conditions(p, e.WaitsFor)
	switch p.state {
	case Offline:
		c.explainOffline(p, &e)
	case BelowMinISR:
		e.Reason = fmt.Sprintf("Only %s, so producers with acks=all fail: %s.", inSync, missing)
		e.Remedy = c.remedy(p, e.WaitsFor, "and")
	case UnderReplicated:
		e.Reason, e.Remedy = fmt.Sprintf("Only %s: %s.", inSync, missing), c.remedy(p, e.WaitsFor, "and")
	case Stuck:
		e.Reason, e.Remedy = fmt.Sprintf("The reassignment cannot end: %s.", missing), stuckRemedy
		if !c.blocked(p) {
			e.Reason = fmt.Sprintf("The reassignment has been running for over an hour: %s.", missing)
		}
	case Reassigning:
		e.Reason = fmt.Sprintf("A reassignment is running, and %s.", inSync)
	case Well:
		e.Reason = fmt.Sprintf("Broker %d leads it, and all replicas are in sync.", p.Leader)
		silent := slices.DeleteFunc(slices.Clone(p.ISR), func(id int32) bool { return c.able[id] != nil })
		if len(silent) > 0 {
			e.Reason += " But " + c.conditions(p, silent) + "."
		}
	}
	return e
}

func (c *cluster) explainOffline(p *partition, e *Partition) {
	waits, holders := e.WaitsFor, "an earlier leader had"
	runs := func(id int32) bool { return c.canServe(p, id) }
	e.Remedy = c.remedy(p, waits, "or")
	switch {
	case len(waits) == 0:
		e.Reason = "No replica is known to have all acknowledged records."
		e.Remedy = "Start the replicas, and run an unclean election."
	case slices.ContainsFunc(waits, runs):
		e.Reason = "A replica that may lead is running, and its election is due."
		e.Remedy = "Wait a moment. If nothing changes, check the controllers with `yakt status`."
		return
	case len(p.ISR)+len(p.ELR) == 0:
		e.Reason = fmt.Sprintf("No replica is known to have all acknowledged records. Its last leader may lead "+
			"again, but %s.", c.conditions(p, waits))
	case len(waits) == 1:
		holders = named("broker", waits, "and") + " has"
		e.Reason = fmt.Sprintf("Only %s all acknowledged records, and it %s.", holders, c.condition(p, waits[0]))
	default:
		holders = named("broker", waits, "and") + " have"
		e.Reason = fmt.Sprintf("Only %s all acknowledged records, but %s.", holders, c.conditions(p, waits))
	}
	if last := p.LastKnownELR; len(last) == 1 && !slices.Equal(last, waits) {
		e.Reason += fmt.Sprintf(" Its last leader was broker %d.", last[0])
	}
	i := slices.IndexFunc(p.Replicas, runs)
	if i < 0 {
		e.UncleanElection = "It would not help, because no replica is running."
		return
	}
	e.UncleanElection = fmt.Sprintf("Broker %d would lead, although it is out of sync. "+
		"Acknowledged records that only %s would be lost for good. To accept that, run "+
		"`kafka-leader-election.sh --election-type unclean --topic %s --partition %d`.",
		p.Replicas[i], holders, p.topic.Name, p.id)
}

// condition says what keeps a replica out of the ISR.
func (c *cluster) condition(p *partition, id int32) string {
	switch b, ok := c.img.Broker(id); {
	case !ok:
		return "is not registered"
	case b.Fenced:
		return "is fenced"
	case b.InControlledShutdown:
		return "is shutting down"
	case c.able[id] == nil:
		return "has stopped sending heartbeats"
	case !c.canServe(p, id):
		return "has lost the log directory of its replica"
	}
	return "is running but has not caught up"
}

func (c *cluster) conditions(p *partition, ids []int32) string {
	var all []string
	for _, id := range ids[:min(len(ids), maxNamed)] {
		all = append(all, fmt.Sprintf("broker %d %s", id, c.condition(p, id)))
	}
	return joined(all, "and")
}

// remedy says how to bring back all of some replicas, or one of them.
func (c *cluster) remedy(p *partition, ids []int32, conjunction string) string {
	var down, broken, slow []int32
	for _, id := range ids {
		switch {
		case c.able[id] == nil:
			down = append(down, id)
		case !c.canServe(p, id):
			broken = append(broken, id)
		default:
			slow = append(slow, id)
		}
	}
	var steps []string
	step := func(format string, ids []int32) {
		if len(ids) > 0 {
			steps = append(steps, fmt.Sprintf(format, named("broker", ids, conjunction)))
		}
	}
	step("start %s with the same data", down)
	step("restart %s after you have repaired the disk", broken)
	step("wait for %s to catch up", slow)
	if len(steps) == 0 {
		return ""
	}
	return capitalized(joined(steps, conjunction)) + "."
}
