package health

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"yakt/controller/events"
	"yakt/controller/image"
	"yakt/controller/query"
)

const (
	// stuckAfter is how long the reassignment of one partition may take. Controllers cannot see its
	// progress.
	stuckAfter = time.Hour
	// maxAgeLookups limits the reassignments whose age one answer looks up.
	maxAgeLookups = 1000
)

// AllStates has the states of a partition, the worst first.
var AllStates = [...]State{Offline, BelowMinISR, Stuck, UnderReplicated, Uncertain, Reassigning, Well}

func (s State) severity() Severity {
	switch s {
	case Offline, BelowMinISR:
		return Failure
	case Stuck, UnderReplicated, Uncertain:
		return Warning
	}
	return OK
}

// predicate says of n partitions that they are in this state.
func (s State) predicate(n int) string {
	if s == Offline {
		return plural(n, "has", "have") + " no leader"
	}
	return plural(n, "is ", "are ") + map[State]string{
		BelowMinISR: "below min.insync.replicas", Stuck: "stuck in a reassignment",
		UnderReplicated: "under-replicated", Uncertain: "in sync on a broker that may not serve",
		Reassigning: "being reassigned", Well: "healthy",
	}[s]
}

// partition is a partition with its state. It is valid until the next one is judged.
type partition struct {
	*image.Partition
	topic  *image.Topic
	id     int32
	margin query.Margin
	state  State
}

func (p *partition) name() string { return fmt.Sprintf("%s-%d", p.topic.Name, p.id) }

// classify finds the state of a partition.
func (c *cluster) classify(t *image.Topic, id int32, in *image.Partition) partition {
	p := partition{in, t, id, c.marginOf(t, in), Well}
	switch {
	case !p.HasLeader():
		p.state = Offline
	case len(p.ISR) < p.margin.Needed:
		p.state = BelowMinISR
	case p.Reassigning() && (c.reassignmentIsBlocked(&p) || c.isOverdue(&p)):
		p.state = Stuck
	case len(p.ISR) < len(p.Replicas) &&
		slices.ContainsFunc(p.Replicas, func(id int32) bool { return !p.InISR(id) && !slices.Contains(p.Adding, id) }):
		p.state = UnderReplicated
	case len(p.margin.Serving) < len(p.ISR) || c.hasUnknownBroker && slices.ContainsFunc(p.ISR, c.notKnownToServe):
		p.state = Uncertain
	case p.Reassigning():
		p.state = Reassigning
	}
	return p
}

func (c *cluster) notKnownToServe(broker int32) bool { return !c.brokerConditions[broker].Serves() }

// isOverdue reports whether a reassignment has taken too long. The first call looks up all of them.
func (c *cluster) isOverdue(p *partition) bool {
	if c.isBalancerMove(p) && c.active.Goals.Sized { // the balancer sees its progress, and reports a lack of it
		return false
	}
	if c.overdue == nil && c.History != nil {
		c.overdue = map[events.PartitionID]bool{}
		var moving []events.PartitionID
		c.scope(func(t *image.Topic, id int32, in *image.Partition) bool {
			if in.Reassigning() {
				moving = append(moving, events.PartitionID{Topic: t.Name, Partition: id})
			}
			return len(moving) < maxAgeLookups
		})
		starts := c.History.ReassignmentStarts(moving)
		for _, id := range moving {
			start := starts.Since // at the latest
			if e, ok := starts.Events[id]; ok {
				start = e.Time
			}
			c.overdue[id] = !start.IsZero() && c.Time.Sub(start) > stuckAfter
		}
	}
	return c.overdue[events.PartitionID{Topic: p.topic.Name, Partition: p.id}]
}

// holdsUp reports whether a reassignment cannot end without a replica. One that shrinks the
// partition waits for all replicas that remain.
func (p *partition) holdsUp(id int32) bool {
	return !p.InISR(id) && (slices.Contains(p.Adding, id) ||
		len(p.Adding) < len(p.Removing) && !slices.Contains(p.Removing, id))
}

// reassignmentIsBlocked reports whether a reassignment waits for a replica that cannot catch up.
func (c *cluster) reassignmentIsBlocked(p *partition) bool {
	return slices.ContainsFunc(p.Replicas, func(id int32) bool { return p.holdsUp(id) && !c.canServe(p, id) })
}

// canServe reports whether the broker and the log directory of a replica are online.
func (c *cluster) canServe(p *partition, id int32) bool {
	return c.usableBrokers[id] != nil && !c.inMissingDirectory(p, id)
}

// inMissingDirectory reports whether a replica is in a directory that its registered broker no longer has.
func (c *cluster) inMissingDirectory(p *partition, id int32) bool {
	b, registered := c.img.Broker(id)
	dir, ok := p.Directory(id)
	return registered && !(ok && b.HasOnlineDir(dir))
}

// missing appends the brokers that have to return or catch up. An offline partition needs one of
// them, by the rules of plan's elections.
func (p *partition) missing(ids []int32) []int32 {
	switch {
	case p.state == Offline && len(p.ISR) > 0:
		return append(ids, p.ISR...)
	case p.state == Offline && len(p.ELR) > 0:
		return append(ids, p.ELR...)
	case p.state == Offline && len(p.LastKnownELR) == 1:
		return append(ids, p.LastKnownELR...)
	case p.state == Offline:
		return ids
	}
	for _, id := range p.Replicas {
		if p.state == Stuck && p.holdsUp(id) || p.state != Stuck && !p.InISR(id) {
			ids = append(ids, id)
		}
	}
	return ids
}

// stateGroup collects the partitions of one state.
type stateGroup struct {
	listed   []Partition
	total    int
	waitsFor map[int32]bool
	remedy   remedy
	scratch  []int32
}

// stateGroups has a group for each of AllStates.
type stateGroups [len(AllStates)]stateGroup

func (all *stateGroups) of(s State) *stateGroup { return &all[slices.Index(AllStates[:], s)] }

func (c *cluster) collect(all *stateGroups, p *partition) {
	g := all.of(p.state)
	if g.total++; g.total == 1 {
		g.waitsFor = map[int32]bool{}
	}
	g.scratch = c.waitsFor(p, g.scratch)
	for _, id := range g.scratch {
		g.waitsFor[id] = true
	}
	c.addStepsToHeal(&g.remedy, p, g.scratch)
	if p.state == Stuck && (g.total == 1 || !c.isBalancerMove(p)) {
		g.remedy.hint = c.cancelHint(p)
	}
	for _, id := range p.Replicas {
		if c.onFailedDisk(p, id) {
			c.hasLostReplica[id] = true
		}
	}
	if len(g.listed) < MaxListed && c.visible(p.topic) {
		g.listed = append(g.listed, c.explain(p))
	}
}

// scan judges some partitions.
func (c *cluster) scan(each partitionIterator) (*stateGroups, *nextFailure) {
	found, next := new(stateGroups), &nextFailure{risks: map[int32]*query.StopRisk{}}
	c.scope, c.overdue, c.held = each, nil, replicaCounter{older: map[int32]int{}}
	each(func(t *image.Topic, id int32, in *image.Partition) bool {
		p := c.classify(t, id, in)
		if p.state != Well {
			c.collect(found, &p)
		}
		c.addRisk(next, &p)
		for _, id := range in.Replicas {
			c.held.add(id)
		}
		return true
	})
	return found, next
}

// worst returns the first partitions of some groups, and the number of all.
func worst(all []stateGroup) (listed []Partition, total int) {
	listed = []Partition{}
	for _, g := range all {
		listed = append(listed, g.listed[:min(len(g.listed), MaxListed-len(listed))]...)
		total += g.total
	}
	return listed, total
}

// summary describes the partitions of a state in a sentence.
func (g *stateGroup) summary(s State) string {
	text := counted(g.total, "partition") + " " + s.predicate(g.total)
	if len(g.waitsFor) > 0 {
		text += ", waiting for " + named("broker", slices.Sorted(maps.Keys(g.waitsFor)), "and")
	}
	return text + "."
}

// checkPartitions returns the worst partitions, and the number of all that are in trouble.
func (c *cluster) checkPartitions(all *checkList) (_ []Partition, troubled int) {
	found, next := c.scan(c.img.EachPartition)
	check := func(code string, s State, severity Severity, hint string) {
		g := found.of(s)
		f := finding{total: g.total}
		for _, p := range g.listed {
			f.objects = append(f.objects, Object{"partition", fmt.Sprintf("%s-%d", p.Topic, p.Partition), p.Reason})
		}
		all.add(code, severity, f, g.summary(s), g.remedy.withHint(cmp.Or(hint, g.remedy.hint)))
	}
	check("PARTITIONS_OFFLINE", Offline, Failure, "`yakt why TOPIC` says what an unclean election would risk.")
	check("PARTITIONS_BELOW_MIN_ISR", BelowMinISR, Failure, "Until then, producers with acks=all fail.")
	check("REASSIGNMENT_STUCK", Stuck, Warning, "")
	check("PARTITIONS_UNDER_REPLICATED", UnderReplicated, Warning, "")
	check("REASSIGNMENT_RUNNING", Reassigning, Note, "")
	next.check(all)
	c.checkRacks(all)
	if found.of(Reassigning).total+found.of(Stuck).total == 0 {
		c.checkBalance(all)
	}
	return worst(found[:slices.Index(AllStates[:], Uncertain)]) // the checks of brokers cover the uncertain ones
}

// nextFailure counts what the failure of one more broker would do.
type nextFailure struct {
	risks   map[int32]*query.StopRisk
	missing remedy // brings back the spare replicas; empty if there never were any
}

func (c *cluster) addRisk(n *nextFailure, p *partition) {
	serving := p.margin.Serving
	if len(serving) == 0 || len(serving) > max(p.margin.Needed, 1) || !p.HasLeader() {
		return
	}
	if len(serving) < len(p.Replicas)-len(p.Adding) {
		c.addStepsToHeal(&n.missing, p, p.Replicas)
	}
	harm := p.margin.Harm(p.Partition, serving[0]) // the same for each
	for _, id := range serving {
		risk := n.risks[id]
		if risk == nil {
			risk = new(query.StopRisk)
			n.risks[id] = risk
		}
		risk.Add(harm)
	}
}

func (n *nextFailure) check(all *checkList) {
	var f finding
	for _, id := range slices.Sorted(maps.Keys(n.risks)) {
		f.addNode("broker", id, "without it, "+describeRisk(*n.risks[id]))
	}
	severity, r := Note, newRemedy(AddReplicas, "").withHint("Without that, a cluster is only fit for development.")
	if n.missing.tasks != nil {
		severity, r = Warning, n.missing
	}
	all.add("NEXT_BROKER_FAILURE", severity, f,
		fmt.Sprintf("If %s fails, partitions go offline or refuse writes.", named("broker", f.ids, "or")), r)
}

// describeRisk describes a risk as a part of a sentence.
func describeRisk(r query.StopRisk) string {
	var words []string
	if r.Offline > 0 {
		words = append(words, counted(r.Offline, "partition")+" would have no in-sync replica")
	}
	if r.BelowMinISR > 0 {
		words = append(words, counted(r.BelowMinISR, "partition")+" would be below min.insync.replicas")
	}
	return joined(words, "and")
}

// States returns a function that gives a partition the state that Explain gives it, for one
// goroutine. With the zero Facts it judges by the image alone.
func States(img *image.Image, f Facts) func(*image.Topic, int32, *image.Partition) State {
	c := newCluster(img, f, Sight{})
	return func(t *image.Topic, id int32, p *image.Partition) State { return c.classify(t, id, p).state }
}
