package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"yakt/controller/events"
	"yakt/controller/image"
	"yakt/controller/query"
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
		p := c.classify(t, partition, &in)
		w.Partitions, w.Total = []Partition{c.explain(&p)}, 1
		w.Summary = fmt.Sprintf("Partition %s %s.", p.name(), p.state.predicate(1))
	} else {
		w.Partitions, w.Total = worst(found[:])
		w.Summary = fmt.Sprintf("Topic %s has %s.", t.Name, counted(t.NumPartitions(), "partition"))
		for _, s := range AllStates {
			if g := found.of(s); g.total > 0 {
				w.Summary += " " + g.summary(s)
			}
		}
		if w.Total == 0 {
			w.Summary += " All replicas are in sync."
		}
	}
	c.addChanges(&w)
	for _, p := range w.Partitions {
		if w.Verdict != Failure && p.Severity != OK {
			w.Verdict = p.Severity
		}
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

// leadsToState has for some states the changes that lead into them. Later ones would hide the cause.
var leadsToState = map[State]func(events.Partition) bool{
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
	for _, s := range AllStates {
		var ids []int32
		for _, p := range w.Partitions {
			if p.State == s {
				ids = append(ids, p.Partition)
			}
		}
		if ids == nil || c.History == nil {
			continue
		}
		found := c.History.LastChanges(w.Topic, ids, leadsToState[s])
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
		Leader: p.Leader, Replicas: p.Replicas, ISR: p.ISR, ELR: p.ELR, WaitsFor: c.waitsFor(p, []int32{}),
	}
	slices.Sort(e.WaitsFor)
	var r remedy
	c.addStepsToHeal(&r, p, e.WaitsFor)
	if p.margin.Known && c.sight.Configs(p.topic.Name) {
		e.MinISR = p.margin.Needed
	}
	inSync := fmt.Sprintf("%d of %s %s in sync",
		len(p.ISR), counted(len(p.Replicas), "replica"), plural(len(p.ISR), "is", "are"))
	doubtful := slices.DeleteFunc(slices.Clone(p.ISR), func(id int32) bool { return !c.notKnownToServe(id) })
	missing := c.describeReplicas(p, e.WaitsFor)
	switch p.state {
	case Offline:
		c.explainOffline(p, &e)
	case BelowMinISR:
		e.Reason = fmt.Sprintf("Only %s, so producers with acks=all fail: %s.", inSync, missing)
	case UnderReplicated:
		e.Reason = fmt.Sprintf("Only %s: %s.", inSync, missing)
	case Stuck:
		e.Reason, r.hint = fmt.Sprintf("The reassignment cannot end: %s.", missing), c.cancelHint(p)
		if !c.reassignmentIsBlocked(p) {
			e.Reason = fmt.Sprintf("The reassignment has been running for over an hour: %s.", missing)
		}
	case Uncertain, Reassigning, Well:
		e.Reason = fmt.Sprintf("Broker %d leads it, and all replicas are in sync.", p.Leader)
		if p.Reassigning() {
			e.Reason = fmt.Sprintf("A reassignment is running, and %s.", inSync)
		}
	}
	if p.HasLeader() && len(doubtful) > 0 {
		e.Reason += " But " + c.describeReplicas(p, doubtful) + "."
	}
	if c.isCrashedLeader(p.Leader) {
		e.Severity = Failure
	}
	e.Steps, e.Remedy = r.stepsAndText()
	return e
}

func (c *cluster) explainOffline(p *partition, e *Partition) {
	waits, holders := e.WaitsFor, "an earlier leader had"
	runs := func(id int32) bool { return c.canServe(p, id) }
	switch {
	case len(waits) == 0:
		e.Reason = "No replica is known to have all acknowledged records."
	case slices.ContainsFunc(waits, runs):
		e.Reason = "A replica that may lead is running, and its election is due."
		return
	case len(p.ISR)+len(p.ELR) == 0:
		e.Reason = fmt.Sprintf("No replica is known to have all acknowledged records. Its last leader may lead "+
			"again, but %s.", c.describeReplicas(p, waits))
	case len(waits) == 1:
		holders = named("broker", waits, "and") + " has"
		e.Reason = fmt.Sprintf("Only %s all acknowledged records, and it %s.", holders, c.describeReplica(p, waits[0]))
	default:
		holders = named("broker", waits, "and") + " have"
		e.Reason = fmt.Sprintf("Only %s all acknowledged records, but %s. One of them is enough only if it has "+
			"shut down cleanly.", holders, c.describeReplicas(p, waits))
	}
	if last := p.LastKnownELR; len(last) == 1 && !slices.Equal(last, waits) {
		e.Reason += fmt.Sprintf(" Its last leader was broker %d.", last[0])
	}
	e.Reason += c.describeNew(p)

	running := slices.DeleteFunc(slices.Clone(p.Replicas), func(id int32) bool { return !runs(id) })
	flaw := "it is out of sync"
	if len(running) == 0 {
		running = slices.DeleteFunc(slices.Clone(p.Replicas), func(id int32) bool { return c.usableBrokers[id] == nil || !c.isNewReplica(p, id) })
		flaw = "its replica may be empty"
	}
	if len(running) == 0 {
		e.UncleanElection = "It would not help, because no replica is running."
		return
	}
	args := []string{p.topic.Name, fmt.Sprint(p.id)}
	e.UncleanElection = fmt.Sprintf("Broker %s would lead, although %s. "+
		"Acknowledged records that only %s would be lost for good. `%s` shows the logs; to accept the loss, run `%s`.",
		strings.SplitN(named("broker", running, "or"), " ", 2)[1], flaw, holders,
		query.Command("elect", args, "--unclean"), query.Command("elect", args, "--unclean", "--yes"))
}

// describeReplica says what is wrong with a replica.
func (c *cluster) describeReplica(p *partition, id int32) string {
	switch condition, registered := c.brokerConditions[id]; {
	case !registered:
		return "was unregistered"
	case c.onFailedDisk(p, id):
		return "has lost the log directory of its replica"
	case !condition.Serves():
		return brokerMeanings[condition].words
	}
	return fmt.Sprintf("is running but has not caught up with broker %d", p.Leader)
}

func (c *cluster) describeReplicas(p *partition, ids []int32) string {
	var all []string
	for _, id := range ids[:min(len(ids), maxNamed)] {
		all = append(all, fmt.Sprintf("broker %d %s", id, c.describeReplica(p, id)))
	}
	return joined(all, "and")
}

// addStepsToHeal adds to a remedy what a partition needs: the replicas that it waits for, and an ISR that serves.
func (c *cluster) addStepsToHeal(r *remedy, p *partition, waits []int32) {
	if p.state == Offline {
		c.addStepsToElect(r, p, waits)
		return
	}
	for _, id := range p.ISR {
		c.addBrokerStep(r, c.actionForReplica(p, id), id)
	}
	for _, id := range waits {
		if p.InISR(id) {
			continue
		}
		action := c.actionForReplica(p, id)
		// A follower that serves is not at fault if its leader feeds nobody.
		if action == "" && !slices.Contains(p.Adding, id) && !c.notKnownToServe(p.Leader) && !c.hasInSyncFollower(p.Leader) {
			r.add(CheckLeader, "broker", p.Leader)
		}
		if action == "" && p.state == Stuck && c.isOverdue(p) {
			if action = RaiseThrottle; c.isBalancerMove(p) {
				r.add(RaiseRate, "")
				continue
			}
		}
		c.addBrokerStep(r, cmp.Or(action, Wait), id)
	}
}

// addStepsToElect asks for all brokers that may lead, not for one of them. A broker that has crashed is
// no longer eligible once it registers again, and only then does the controller learn that. If all
// have crashed, the last leader is elected.
func (c *cluster) addStepsToElect(r *remedy, p *partition, waits []int32) {
	if i := slices.IndexFunc(waits, func(id int32) bool { return c.canServe(p, id) }); i >= 0 {
		r.add(Wait, "broker", waits[i])
		return
	}
	registered := func(id int32) bool { return c.brokerConditions[id] != "" }
	needed := waits
	switch {
	case !slices.ContainsFunc(waits, registered):
		needed = p.Replicas
		r.add(ElectUnclean, "")
	case len(p.ISR) == 0 && len(p.LastKnownELR) == 1:
		needed = slices.Concat(waits, p.LastKnownELR)
	}
	for _, id := range needed {
		if registered(id) || !slices.ContainsFunc(p.Replicas, registered) {
			c.addBrokerStep(r, c.actionForReplica(p, id), id)
		}
	}
}

// actionForReplica returns what the broker of a replica needs, or nothing if it serves.
func (c *cluster) actionForReplica(p *partition, id int32) Action {
	switch condition, registered := c.brokerConditions[id]; {
	case !registered:
		return Reassign
	case c.onFailedDisk(p, id):
		return RepairDisk
	default:
		return brokerMeanings[condition].action
	}
}

// hasInSyncFollower reports whether a follower is in sync with any partition that a broker leads.
func (c *cluster) hasInSyncFollower(leader int32) bool {
	feeds, known := c.leadersWithFollowers[leader]
	if !known {
		c.img.EachPartitionOfBroker(leader, func(_ *image.Topic, _ int32, p *image.Partition) bool {
			feeds = p.Leader == leader && len(p.ISR) > 1
			return !feeds
		})
		c.leadersWithFollowers[leader] = feeds
	}
	return feeds
}
