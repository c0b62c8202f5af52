package sim

import (
	"fmt"
	"slices"
	"time"

	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/integration/sim/policycheck"
	"yakt/records"
)

// This file tells package policycheck the truth about the scenario Policies: once a second, and whenever the balancer
// changes the replicas of a partition.

// policyFacts has what only watching can tell.
type policyFacts struct {
	// These have the last time at which each broker did not work well, had a process, and was not fenced.
	impairedAt, ranAt, unfencedAt map[int32]time.Duration
	// changedAt is when each partition has last changed.
	changedAt map[partitionKey]time.Duration
	// goals has the stored goals, as of the latest call of describeCluster.
	goals []report.Goal
	// asked has the partitions that the present goals of the operator concern, or have concerned.
	asked map[partitionKey]bool
}

func newPolicyFacts() policyFacts {
	return policyFacts{
		impairedAt: map[int32]time.Duration{},
		ranAt:      map[int32]time.Duration{},
		unfencedAt: map[int32]time.Duration{},
		changedAt:  map[partitionKey]time.Duration{},
		asked:      map[partitionKey]bool{},
	}
}

// watchInterval is no multiple of a round. Otherwise the checker might see a disk only at the peaks between which
// retention saws at its logs, and take it for full while the controller sees it below the threshold.
const watchInterval = 1013 * time.Millisecond

// watchPolicies shows the checker the cluster about once a second.
func (w *world) watchPolicies() {
	checker := w.policies.checker
	cluster := w.describeCluster(w.oracle.head.Stable())
	for i := range cluster.Brokers {
		if b := &cluster.Brokers[i]; cluster.Term != 0 && b.NeedsRelief() {
			// A whole status in each second would be slow. missingRest checks that such an intent becomes the warning.
			isHeld := func(intent report.Intent) bool { return intent.Broker == b.ID && intent.Held }
			b.Warned = slices.ContainsFunc(w.leader().ctl.Watched().Intents, isHeld)
		}
	}
	failOn(checker.Observe(cluster))
	if checker.Owed() > 0 {
		w.count("seconds with a safe move")
	}
	w.after(watchInterval, w.watchPolicies)
}

func failOn(v *policycheck.Violation) {
	if v != nil {
		violate(v.Invariant, "%s", v.Message)
	}
}

// checkPolicyRecord checks a record of the balancer that may set the goal of a policy.
func (w *world) checkPolicyRecord(now *image.Image, r records.Record) {
	config, ok := r.(*records.Config)
	if !ok {
		return
	}
	g, _ := report.GoalOf(now, config)
	if g == nil || g.Policy == "" {
		return
	}
	if config.Value == nil {
		w.tell("%s ends its goal for broker %d", g.Policy, *g.Broker)
		return
	}

	w.tell("%s sets a goal for broker %d", g.Policy, *g.Broker)
	w.count("goals of " + g.Policy)
	if g.Kind == report.GoalDrain {
		failOn(w.policies.checker.CheckRepair(*g.Broker))
	}
}

// checkPolicyMove records a change of a partition, and checks it if the balancer changes the replicas.
func (c *changeCheck) checkPolicyMove(now *image.Image) {
	w := c.o.w
	w.policies.facts.changedAt[partitionKey{c.topic.ID, c.record.PartitionID}] = w.now
	if c.api == "Balancer" && !c.followsRepeatedFault() {
		w.policies.lastMove = w.now
	}
	if c.api != "Balancer" || c.record.Replicas == nil {
		return
	}

	cluster := w.describeCluster(now)
	before := w.factsOfPartition(now, c.topic, c.record.PartitionID, &c.before)

	after := before
	after.Replicas = c.replicas
	after.ISR = c.isr
	if c.record.Leader >= 0 {
		after.Leader = c.record.Leader
	}
	w.tell("the balancer gives %v the replicas %v", before, after.Replicas)
	failOn(w.policies.checker.CheckChange(cluster, before, after))
}

// followsRepeatedFault reports whether a change may rightly recur for as long as a fault does. A repair also moves the
// topics that come and go, and a rebalance gives a broker its leaders back each time it returns. A policy retries a
// target that cannot reach the leader, if no other has room; failed-moves-back-off limits how often.
func (c *changeCheck) followsRepeatedFault() bool {
	w := c.o.w
	if w.retentionOf(c.topic.ID) == nearlyEmpty {
		return true
	}
	isCutOff := func(id int32) bool { return slices.Contains(w.broker(id).cannotFetchFrom, c.before.Leader) }
	addedOrDropped := slices.Concat(without(c.replicas, c.before.Replicas), without(c.before.Replicas, c.replicas))
	if slices.ContainsFunc(addedOrDropped, isCutOff) {
		return true
	}
	onlyElects := c.record.Replicas == nil && c.record.Leader >= 0
	return onlyElects && w.now-w.policies.facts.impairedAt[c.record.Leader] < time.Minute
}

// describeCluster returns the truth about the brokers, with the partitions of an image.
func (w *world) describeCluster(img *image.Image) *policycheck.Cluster {
	p := w.policies
	c := &policycheck.Cluster{Now: w.now, LastFault: p.lastFault}
	if n := w.leader(); n != nil && n.ctl.Active() && w.now >= n.pausedUntil {
		c.Term = n.term
	}

	p.facts.goals = report.Goals(img)
	if !slices.ContainsFunc(p.facts.goals, func(g report.Goal) bool { return g.Policy == "" }) {
		clear(p.facts.asked)
	}

	disks := map[*brokerDisk]*policycheck.Disk{}
	for _, b := range w.brokers {
		d := p.disks[b.id]
		if disks[d] == nil {
			disks[d] = &policycheck.Disk{Total: d.total, Used: d.used(), LaggedAt: d.laggedAt}
		}
		c.Brokers = append(c.Brokers, w.factsOfBroker(img, b, disks[d]))
	}

	img.EachPartition(func(t *image.Topic, id int32, partition *image.Partition) bool {
		facts := w.factsOfPartition(img, t, id, partition)
		c.Partitions = append(c.Partitions, facts)
		for _, broker := range partition.Replicas {
			b := w.broker(broker)
			if !b.serves() || partition.InISR(broker) {
				continue
			}
			key := partitionKey{t.ID, id}
			lacks := max(facts.Size-b.sizeOf(key), 0)
			if disk := disks[p.disks[broker]]; partition.HasLeader() {
				disk.Incoming += lacks
				disk.Reservable += max(b.behindBy(key, w.broker(partition.Leader))-lacks, 0)
			} else {
				disk.Reservable += lacks
			}
		}
		return true
	})
	return c
}

// behindBy returns the records that a leader holds after the end of the broker's replica.
func (b *broker) behindBy(key partitionKey, leader *broker) int {
	own, source := b.storage.replica(key), leader.storage.replica(key)
	if own == nil || source == nil {
		return 0
	}
	end := len(source.log)
	return source.heldBetween(min(max(len(own.log), source.start), end), end)
}

// factsOfBroker records the present state of a broker, and says how long it has been in it.
func (w *world) factsOfBroker(img *image.Image, b *broker, disk *policycheck.Disk) policycheck.Broker {
	f := &w.policies.facts
	registered, _ := img.Broker(b.id)
	reachable := b.delay == 0 && w.now >= b.cutUntil
	if !b.serves() || b.stopping || !reachable || !registered.Active() {
		f.impairedAt[b.id] = w.now
	}
	if b.state != brokerDown {
		f.ranAt[b.id] = w.now
	}
	if !registered.Fenced {
		f.unfencedAt[b.id] = w.now
	}

	facts := policycheck.Broker{
		ID:              b.id,
		Rack:            w.rackOf(b.id),
		Disk:            disk,
		ServingFor:      w.now - f.impairedAt[b.id],
		DownFor:         w.now - f.ranAt[b.id],
		FencedFor:       w.now - f.unfencedAt[b.id],
		CannotFetchFrom: b.cannotFetchFrom,
	}
	for _, g := range f.goals {
		if g.Kind == report.GoalDrain && *g.Broker == b.id {
			facts.Drained = g.Policy == ""
			facts.UnderRepair = g.Policy != ""
		}
	}
	return facts
}

func (w *world) factsOfPartition(img *image.Image, t *image.Topic, id int32, p *image.Partition) policycheck.Partition {
	f := &w.policies.facts
	key := partitionKey{t.ID, id}
	for _, g := range f.goals {
		drainsIt := g.Kind == report.GoalDrain && g.Policy == "" && p.HasReplica(*g.Broker)
		if drainsIt || g.Kind == report.GoalRebalance || g.Topic == t.Name {
			f.asked[key] = true
		}
	}

	facts := policycheck.Partition{
		Name:     fmt.Sprint(t.Name, "-", id),
		Replicas: p.Replicas,
		ISR:      p.ISR,
		Leader:   p.Leader,
		MinISR:   w.minISROfBrokers(img, t.Name),
		Exempt:   t.Name == w.policies.exempt,
		Asked:    f.asked[key],
	}
	facts.Reassigning = p.Reassigning()
	facts.MinISRIsHidden = w.moves.shy && !hasMinISR(img, t.Name)
	facts.IsUnsettled = w.moves.shy && w.now-f.changedAt[key] <= lagTime*3/2
	if p.HasLeader() {
		facts.Size = w.broker(p.Leader).sizeOf(key)
		return facts
	}

	// The other replicas of an offline partition need their room once its best copy is back.
	for _, id := range p.Replicas {
		facts.Size = max(facts.Size, w.broker(id).sizeOf(key))
	}
	return facts
}

// sizeOf returns the records that a broker holds of a partition.
func (b *broker) sizeOf(key partitionKey) int {
	if r := b.storage.replica(key); r != nil {
		return r.held()
	}
	return 0
}
