package health

// This file decides what an operator has to do for one partition. The aim is to name the node that is at fault, and
// all nodes that are needed, so that the partition is well once each step is done.
//
// The ISR of a partition has its in-sync replicas. The ELR has replicas that have left the ISR, but still have all
// acknowledged records, and LastKnownELR has its last leader (KIP-966).

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"yakt/controller/image"
	"yakt/records/text/shell"
)

// addStepsToHeal adds to a remedy what a partition needs: an ISR whose brokers serve, and the awaited replicas.
func (c *cluster) addStepsToHeal(fix *remedy, p *partition, awaited []int32) {
	if p.state == Offline {
		c.addStepsToElect(fix, p, awaited)
		return
	}

	if c.isEndless(p) {
		c.addStepToEndReassignment(fix, p)
	}
	if fault := c.faultOfLeader(p); fault != noLeaderFault {
		c.addStepsToReplaceLeader(fix, p, fault)
	}
	if len(c.cutOffFollowers(p)) > 0 {
		fix.add(CheckLeader, kindBroker, p.Leader)
	}
	if c.hasDoubtfulISR(p) {
		for _, broker := range p.ISR {
			c.addBrokerStep(fix, c.actionForReplica(p, broker), broker)
		}
	}
	for _, broker := range awaited {
		if !p.InISR(broker) {
			c.addStepsToCatchUp(fix, p, broker)
		}
	}
}

// addStepsToCatchUp adds to a remedy what a follower needs in order to join the ISR.
func (c *cluster) addStepsToCatchUp(fix *remedy, p *partition, follower int32) {
	action := c.actionForReplica(p, follower)
	if action != noAction {
		c.addBrokerStep(fix, action, follower)
		return
	}

	// The follower serves. If its leader seems to serve too, but no follower at all is in sync with that leader, the
	// fault is likely there. A replica that a reassignment adds is expected to be behind, so it shows nothing.
	isBeingAdded := slices.Contains(p.Adding, follower)
	if !isBeingAdded && c.hosts.at(p.Leader).serves && !c.hasInSyncFollower(p.Leader) {
		fix.add(CheckLeader, kindBroker, p.Leader)
	}

	// The follower only needs time, unless a throttle holds it back, or a reassignment has had too much time already.
	// A replica that is being added is throttled on purpose. So is the balancer's, even after it has been in the ISR.
	isThrottledOnPurpose := isBeingAdded || c.isBalancerTarget(p, follower)
	tooSlow := p.state == Stuck && c.isOverdue(p)
	switch {
	case tooSlow && c.isBalancerMove(p):
		fix.add(RaiseRate, noNode)
	case (tooSlow || !isThrottledOnPurpose) && c.throttlesOf(p, follower) != nil:
		c.addThrottleSteps(fix, p, follower)
	case tooSlow:
		c.addBrokerStep(fix, RaiseThrottle, follower)
	default:
		c.addBrokerStep(fix, Wait, follower)
	}
}

// addStepsToElect adds to a remedy what an offline partition needs in order to get a leader. candidates has the
// replicas that it would elect.
//
// The remedy asks for all of them, and not for just one. A broker that has crashed is no longer eligible once it
// registers again, and only then does the controller learn of the crash. So the partition could stay offline after
// the start of a single candidate.
func (c *cluster) addStepsToElect(fix *remedy, p *partition, candidates []int32) {
	if c.awaitsRestore(p) {
		c.addStepsAfterRestore(fix, p)
		return
	}
	if recovery := c.recoveryOf(p); len(recovery.Awaited) > 0 {
		c.addStepsToRecover(fix, p, recovery)
		return
	}

	if len(p.unelected) > 0 {
		fix.add(CopyReplicas, kindBroker, without(p.Replicas, p.unelected...)...)
		fix.add(ReturnDisk, kindBroker, p.unelected...)
		fix.add(ElectUnclean, noNode)
		return
	}

	// If a candidate runs already, its election is due.
	for _, broker := range candidates {
		if c.canServe(p, broker) {
			fix.add(Wait, kindBroker, broker)
			return
		}
	}

	needed := candidates
	switch {
	case !slices.ContainsFunc(candidates, c.isRegistered):
		// No candidate can return. That leaves an unclean election, which should have all replicas to choose from.
		needed = p.Replicas
		fix.add(ElectUnclean, noNode)

		// A broker with a new disk may still have its old one, as after a mount that failed. The election would give up
		// the records on it for good.
		fix.add(ReturnDisk, kindBroker, c.newReplicas(p)...)
	case len(p.ISR) == 0 && len(p.LastKnownELR) == 1:
		// If all candidates turn out to have crashed, the last leader is elected.
		needed = with(candidates, p.LastKnownELR[0])
	}

	// An unregistered broker only gets a step if no replica is on a registered one.
	for _, broker := range needed {
		if c.isRegistered(broker) || !slices.ContainsFunc(p.Replicas, c.isRegistered) {
			c.addBrokerStep(fix, c.actionForReplica(p, broker), broker)
		}
	}
}

// addStepsToFree adds to a remedy the steps after which some brokers can stop without harm to a partition.
func (c *cluster) addStepsToFree(fix *remedy, p *partition, stopping []int32) {
	remaining := without(p.Replicas, stopping...)
	needed := p.replicasNeeded()
	switch {
	case p.state == Offline:
		c.addStepsToHeal(fix, p, c.waitsFor(p, nil))
	case len(remaining) >= needed:
		// The other replicas are enough, once they are in sync.
		c.addStepsToHeal(fix, p, remaining)
		hasFailedDir := func(id int32) bool { return c.active.Brokers[id].FailedDirs > 0 }
		for _, broker := range remaining {
			if p.MayBeOnFailedDisk(broker, hasFailedDir) {
				c.addBrokerStep(fix, RepairDisk, broker)
			}
		}
	case len(p.Replicas) > needed:
		// The partition can spare a replica, but not that many.
		fix.add(StopFewer, noNode)
	default:
		c.addStepsToSpareReplica(fix, p)
	}
}

// actionForReplica returns what the broker of a replica needs. That is noAction if the broker serves, and the
// replica's disk has not failed.
func (c *cluster) actionForReplica(p *partition, broker int32) Action {
	switch {
	case !c.isRegistered(broker):
		return Reassign
	case c.onFailedDisk(p, broker):
		return RepairDisk
	}
	return c.hosts.at(broker).action
}

// hasInSyncFollower reports whether any partition that a broker leads has a follower in its ISR. It caches the answer.
//
// In a large outage, a search for each leader would cost more than the scan. So during scanAll this goes by the partitions
// so far, and clearLeaders corrects the remedies afterwards.
func (c *cluster) hasInSyncFollower(leader int32) bool {
	if c.scansAll {
		return c.hosts.at(leader).hasFollower
	}
	if cached, ok := c.leadersWithFollowers[leader]; ok {
		return cached
	}

	hasFollower := false
	c.img.EachPartitionOfBroker(leader, func(_ *image.Topic, _ int32, p *image.Partition) bool {
		hasFollower = p.Leader == leader && len(p.ISR) > 1
		return !hasFollower // The search ends with the first one.
	})
	c.leadersWithFollowers[leader] = hasFollower
	return hasFollower
}

// clearLeaders removes from a remedy the suspicion of each leader that has turned out to have a follower.
func (c *cluster) clearLeaders(fix *remedy) {
	maps.DeleteFunc(fix.tasks, func(t task, _ bool) bool {
		return t.action == CheckLeader && c.hasInSyncFollower(t.id) && len(c.droppedByLeader[t.id]) == 0
	})
}

// filter returns a new list with the brokers that meet a condition.
func filter(brokers []int32, keep func(broker int32) bool) []int32 {
	return slices.DeleteFunc(slices.Clone(brokers), func(broker int32) bool { return !keep(broker) })
}

// with returns a list that also has a broker. It is the same list if that has the broker already.
func with(brokers []int32, broker int32) []int32 {
	if slices.Contains(brokers, broker) {
		return brokers
	}
	return append(slices.Clip(brokers), broker)
}

// without returns a new list that lacks some brokers.
func without(brokers []int32, excluded ...int32) []int32 {
	return filter(brokers, func(broker int32) bool { return !slices.Contains(excluded, broker) })
}

// The next part finds the stored reassignments that no replica can end by catching up. Today's plans leave none, but metadata from
// before an upgrade can have them.

// isEndless reports whether the reassignment of a partition with a leader needs another request in order to end. A shadow takes no
// requests, so it reports none.
func (c *cluster) isEndless(p *partition) bool {
	if !p.Reassigning() || c.facts.Shadow {
		return false
	}

	leaves := func(broker int32) bool { return slices.Contains(p.Removing, broker) }
	awaitsLeavingReplica := slices.ContainsFunc(p.Adding, leaves)
	removesAll := len(p.Removing) == len(p.Replicas)
	if awaitsLeavingReplica || removesAll {
		return true
	}

	// Only a change of the partition completes a reassignment. If it waits for nobody, none is coming.
	keepsLog := func(broker int32) bool { return !leaves(broker) && !c.inMissingDirectory(p, broker) }
	return !slices.ContainsFunc(p.Replicas, p.reassignmentWaitsFor) && slices.ContainsFunc(p.ISR, keepsLog)
}

// addStepToEndReassignment advises to request the target again. A cancellation would be refused if only added replicas are in sync.
func (c *cluster) addStepToEndReassignment(fix *remedy, p *partition) {
	fix.add(RepeatTarget, noNode)
	if !c.visible(p.topic) {
		return
	}

	target := without(p.Replicas, p.Removing...)
	if len(target) == 0 {
		target = p.Replicas
	}
	var ids []string
	for _, broker := range target {
		ids = append(ids, fmt.Sprint(broker))
	}
	args := []string{p.topic.Name, fmt.Sprint(p.id), strings.Join(ids, ",")}
	fix.addCommand(RepeatTarget, shell.Command("reassign start", args, "--yes"))
}
