package health

// This file has the scan: one pass over the partitions that collects all that the checks need to know about them.
// A cluster may have very many partitions, so the scan counts them all, but explains only the first few of each state.

import (
	"slices"

	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/records/text/printed"
)

// scanResult is what a scan has found.
type scanResult struct {
	// groups has the partitions that are not well, by state.
	groups stateGroups
	// outOfSync counts for each broker the replicas that should be in the ISR, and are not.
	outOfSync brokerTable[int]
	// nextFailure says what the failure of one more broker would do.
	nextFailure nextFailure
	// needs says which brokers have to return for the partitions that fail.
	needs brokerNeeds
	// blocked has the partitions that accept no writes because of their leaders, by fault.
	blocked [numLeaderFaults]blockedWrites
	// confined has the partitions whose replicas are all in one rack.
	confined confinedPartitions
	// guarantee has the topics outside the guarantee. Only scanAll fills it.
	guarantee guaranteeCensus
}

// scan classifies some partitions. It also notes in the cluster which brokers have a replica on a failed disk.
func (c *cluster) scan(partitions partitionIterator) *scanResult {
	c.scanned = partitions
	c.overdue = nil

	result := new(scanResult)
	partitions(func(topic *image.Topic, id int32, stored *image.Partition) bool {
		c.addToScan(result, topic, id, stored, 1)
		return true
	})
	c.explainListed(&result.groups)
	return result
}

// addToScan adds a partition that stands for count partitions. Whatever it takes into account, findCohorts must keep apart.
func (c *cluster) addToScan(result *scanResult, topic *image.Topic, id int32, stored *image.Partition, count int) {
	p := c.classify(topic, id, stored)
	if len(p.ISR) > 1 {
		c.hosts.at(p.Leader).hasFollower = true
	}
	if p.state != Well {
		c.addToGroup(result.groups.of(p.state), &p, count)
		c.recordFailedDisks(&p)
		for _, broker := range p.Replicas {
			if isOutOfSync(stored, broker) {
				*result.outOfSync.at(broker) += count
			}
		}
	}
	if p.state.severity() == Failure {
		c.addNeeds(&result.needs, &p, count)
	}
	c.addBlockedWrites(result, &p, count)
	c.addIfConfined(&result.confined, &p, count)
	c.addRisk(&result.nextFailure, &p, count)
}

// recordFailedDisks remembers the brokers on which a replica of a partition is in a failed log directory.
func (c *cluster) recordFailedDisks(p *partition) {
	for _, broker := range p.Replicas {
		serves := slices.Contains(p.margin.Serving, broker) // This is much cheaper than a look at the disk.
		if !serves && c.onFailedDisk(p, broker) {
			if dir, _ := p.Directory(broker); !slices.Contains(c.lostDirs[broker], dir) {
				c.lostDirs[broker] = append(c.lostDirs[broker], dir)
			}
		}
	}
}

// stateGroup collects the partitions that are in one state.
type stateGroup struct {
	// first has the first partitions that the caller may see, at most MaxListed. listed explains them after the scan.
	first  []image.Place
	listed []Partition
	// total counts all partitions in the state, listed or not.
	total int
	// waitsFor has the brokers that at least one of the partitions waits for.
	waitsFor brokerTable[bool]
	// remedy has the steps that all of the partitions need together.
	remedy remedy
	// hintNamesPartition says that the hint of the remedy cancels the reassignment of one of the partitions.
	hintNamesPartition bool
	// scratch is memory for the brokers that one partition waits for. It spares an allocation for each partition.
	scratch []int32
}

// addToGroup adds count partitions like p to the group of their state.
func (c *cluster) addToGroup(group *stateGroup, p *partition, count int) {
	group.total += count

	awaited := c.waitsFor(p, group.scratch)
	group.scratch = awaited
	for _, broker := range awaited {
		*group.waitsFor.at(broker) = true
	}

	// The group has only one hint. That for an operator's own reassignment wins over that for a move of the balancer, and
	// one that names its partition stays.
	c.addStepsToHeal(&group.remedy, p, awaited)
	if p.state == Stuck && !c.isEndless(p) && !group.hintNamesPartition && (group.remedy.hint == "" || !c.isBalancerMove(p)) {
		group.remedy.hint = c.cancelHint(p)
		group.hintNamesPartition = !c.isBalancerMove(p) && c.visible(p.topic)
	}

	switch {
	case p.state != Offline || group.remedy.hint != "":
	case c.awaitsRestore(p):
		group.remedy.hint = "For the partitions that wait after a restore, follow RESTORE_AWAITS_LOGS."
	case c.visible(p.topic):
		group.remedy.hint = c.earlyElectionHint(p)
	}

	if len(group.first) < MaxListed && c.visible(p.topic) {
		group.first = append(group.first, image.Place{Topic: p.topic.Name, Partition: p.id})
	}
}

// explainListed explains the first partitions of each group.
func (c *cluster) explainListed(groups *stateGroups) {
	for i := range groups {
		for _, place := range groups[i].first {
			topic, _ := c.img.TopicByName(place.Topic)
			stored, _ := topic.Partition(place.Partition)
			p := c.classify(topic, place.Partition, &stored)
			groups[i].listed = append(groups[i].listed, c.explain(&p))
		}
	}
}

// describeGroup describes a group in a sentence or two, given its state. Uncertain partitions wait for nobody.
func (c *cluster) describeGroup(g *stateGroup, state State) string {
	text := printed.Amount(g.total, "partition") + " " + state.predicate(g.total)
	if awaited := g.waitsFor.ids(); len(awaited) > 0 && state != Uncertain {
		names, _ := c.nameBrokers(awaited)
		text += ", waiting for " + names
	}
	if step, needed := g.remedy.step(RemoveThrottle, kindBroker); needed {
		text += ". A replication throttle slows down " + nameAll(kindBroker, step.IDs)
	}
	return text + "."
}

// stateGroups has a group for each of AllStates, in the same order: the worst first. That of Well stays empty.
type stateGroups [len(AllStates)]stateGroup

// of returns the group of a state.
func (groups *stateGroups) of(state State) *stateGroup {
	return &groups[state.rank()]
}

// troubled returns the groups that the status counts as in trouble: those that are worse than Uncertain. The checks
// of brokers cover the uncertain partitions.
func (groups *stateGroups) troubled() []stateGroup {
	return groups[:Uncertain.rank()]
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
	risks brokerTable[report.StopRisk]
	// remedy brings back the spare replicas of those partitions. It is empty if they never had any.
	remedy remedy
	// mostReplicas is the highest replication factor among those partitions.
	mostReplicas int
}

// addRisk holds count partitions like p against each of their in-sync brokers, if they can spare none of them.
func (c *cluster) addRisk(next *nextFailure, p *partition, count int) {
	serving := p.margin.Serving
	hasSpare := len(serving) > p.replicasNeeded()
	if hasSpare || len(serving) == 0 || !p.HasLeader() {
		return
	}

	expected := len(p.Replicas) - len(p.Adding)
	next.mostReplicas = max(next.mostReplicas, expected)
	if len(serving) < expected {
		c.addStepsToHeal(&next.remedy, p, p.Replicas)
	}

	// The harm is the same whichever of the brokers fails.
	harm := p.margin.Harm(p.Partition, serving[0])
	for _, broker := range serving {
		risk := next.risks.at(broker)
		if harm == report.GoesOffline {
			risk.Offline += count
		} else {
			risk.BelowMinISR += count
		}
	}
}

// replicasNeeded returns how many in-sync replicas the partition needs to take records. That is min.insync.replicas,
// but at least the leader.
func (p *partition) replicasNeeded() int { return max(p.margin.Needed, 1) }
