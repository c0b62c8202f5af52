package health

// This file has the scan: one pass over the partitions that collects all that the checks need to know about them.
// A cluster may have very many partitions, so the scan counts them all, but explains only the first few of each state.

import (
	"maps"
	"slices"

	"yakt/controller/image"
	"yakt/controller/query"
)

// scanResult is what a scan has found.
type scanResult struct {
	// groups has the partitions that are not well, by state.
	groups stateGroups
	// nextFailure says what the failure of one more broker would do.
	nextFailure nextFailure
	// needs says which brokers have to return for the partitions that fail.
	needs brokerNeeds
	// replicas counts the replicas of each broker.
	replicas replicaCounter
}

// scan classifies some partitions. It also notes in the cluster which brokers have a replica on a failed disk.
func (c *cluster) scan(partitions partitionIterator) *scanResult {
	c.scanned = partitions
	c.overdue = nil

	result := &scanResult{
		nextFailure: nextFailure{risks: map[int32]*query.StopRisk{}},
		replicas:    replicaCounter{older: map[int32]int{}},
	}
	partitions(func(topic *image.Topic, id int32, stored *image.Partition) bool {
		p := c.classify(topic, id, stored)
		if p.state != Well {
			c.addToGroup(result.groups.of(p.state), &p)
			c.noteFailedDisks(&p)
		}
		if p.state.severity() == Failure {
			c.addNeeds(&result.needs, &p)
		}

		c.addRisk(&result.nextFailure, &p)
		for _, broker := range stored.Replicas {
			result.replicas.add(broker)
		}
		return true
	})
	return result
}

// noteFailedDisks remembers the brokers on which a replica of a partition is in a failed log directory.
func (c *cluster) noteFailedDisks(p *partition) {
	for _, broker := range p.Replicas {
		serves := slices.Contains(p.margin.Serving, broker) // This is much cheaper than a look at the disk.
		if !serves && c.onFailedDisk(p, broker) {
			c.hasLostReplica[broker] = true
		}
	}
}

// stateGroup collects the partitions that are in one state.
type stateGroup struct {
	// listed explains the first partitions that the caller may see, at most MaxListed.
	listed []Partition
	// total counts all partitions in the state, listed or not.
	total int
	// waitsFor has the brokers that at least one of the partitions waits for.
	waitsFor map[int32]bool
	// remedy has the steps that all of the partitions need together.
	remedy remedy
	// scratch is memory for the brokers that one partition waits for. It spares an allocation for each partition.
	scratch []int32
}

// addToGroup adds a partition to the group of its state.
func (c *cluster) addToGroup(group *stateGroup, p *partition) {
	isFirst := group.total == 0
	if isFirst {
		group.waitsFor = map[int32]bool{}
	}
	group.total++

	awaited := c.waitsFor(p, group.scratch)
	group.scratch = awaited
	for _, broker := range awaited {
		group.waitsFor[broker] = true
	}

	// The group has only one hint. That for an operator's own reassignment wins over that for a move of the balancer.
	c.addStepsToHeal(&group.remedy, p, awaited)
	if p.state == Stuck && (isFirst || !c.isBalancerMove(p)) {
		group.remedy.hint = c.cancelHint(p)
	}

	if len(group.listed) < MaxListed && c.visible(p.topic) {
		group.listed = append(group.listed, c.explain(p))
	}
}

// describeGroup describes a group in a sentence, given its state.
func (c *cluster) describeGroup(g *stateGroup, state State) string {
	text := counted(g.total, "partition") + " " + state.predicate(g.total)
	if len(g.waitsFor) > 0 {
		names, _ := c.nameBrokers(slices.Sorted(maps.Keys(g.waitsFor)))
		text += ", waiting for " + names
	}
	return text + "."
}

// stateGroups has a group for each of AllStates, in the same order: the worst first. That of Well stays empty.
type stateGroups [len(AllStates)]stateGroup

// of returns the group of a state.
func (groups *stateGroups) of(state State) *stateGroup {
	return &groups[slices.Index(AllStates[:], state)]
}

// troubled returns the groups that the status counts as in trouble: those that are worse than Uncertain. The checks
// of brokers cover the uncertain partitions.
func (groups *stateGroups) troubled() []stateGroup {
	return groups[:slices.Index(AllStates[:], Uncertain)]
}

// worstPartitions returns the first MaxListed partitions of some groups, and the number of all their partitions.
func worstPartitions(groups []stateGroup) (listed []Partition, total int) {
	listed = []Partition{}
	for _, group := range groups {
		room := MaxListed - len(listed)
		listed = append(listed, atMost(room, group.listed)...)
		total += group.total
	}
	return listed, total
}

// nextFailure says what the failure of one more broker would do.
type nextFailure struct {
	// risks counts for each broker the partitions that would go offline, or refuse writes, without it.
	risks map[int32]*query.StopRisk
	// remedy brings back the spare replicas of those partitions. It is empty if they never had any.
	remedy remedy
}

// addRisk counts a partition against each of its in-sync brokers, if it can spare none of them.
func (c *cluster) addRisk(next *nextFailure, p *partition) {
	serving := p.margin.Serving
	hasSpare := len(serving) > p.replicasNeeded()
	if hasSpare || len(serving) == 0 || !p.HasLeader() {
		return
	}

	expected := len(p.Replicas) - len(p.Adding)
	if len(serving) < expected {
		c.addStepsToHeal(&next.remedy, p, p.Replicas)
	}

	// The harm is the same whichever of the brokers fails.
	harm := p.margin.Harm(p.Partition, serving[0])
	for _, broker := range serving {
		risk := next.risks[broker]
		if risk == nil {
			risk = new(query.StopRisk)
			next.risks[broker] = risk
		}
		risk.Add(harm)
	}
}

// replicasNeeded returns how many in-sync replicas the partition needs to take records. That is min.insync.replicas,
// but at least the leader.
func (p *partition) replicasNeeded() int { return max(p.margin.Needed, 1) }

// replicaCounter counts the replicas of each broker. A map alone would double the time of a scan, so an array does
// most of the counting.
type replicaCounter struct {
	// recent has a slot for each value of the lowest byte of an id. It counts for the broker that has used it last.
	recent [256]struct{ broker, count int32 }
	// older has what a broker had counted whenever another one took its slot.
	older map[int32]int
}

// add counts one replica of a broker.
func (r *replicaCounter) add(broker int32) {
	slot := &r.recent[byte(broker)]
	if slot.broker != broker {
		r.older[slot.broker] += int(slot.count)
		slot.broker = broker
		slot.count = 0
	}
	slot.count++
}

// of returns the number of a broker's replicas.
func (r *replicaCounter) of(broker int32) int {
	count := r.older[broker]
	slot := r.recent[byte(broker)]
	if slot.broker == broker {
		count += int(slot.count)
	}
	return count
}
