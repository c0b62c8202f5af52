package balance

// This file decides which moves may start. A task of the plan leads one partition to its new replicas, one move at a
// time. A move is announced in one round, which throttles it, and started in the next. Both times all its conditions
// are checked on the present image, because the plan may be old.

import (
	"fmt"
	"slices"

	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/controller/internal/balance/policies"
	"yakt/controller/internal/balance/workplan"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
	"yakt/records/collections"
	"yakt/records/text/shell"
)

// longestThrottleEntry is the length that a throttled replica may add to a topic's list.
const longestThrottleEntry = len(",2147483647:2147483647")

const stallReason = "The partition has fewer replicas than its min.insync.replicas, so it rejects writes with acks=all while it moves."

// task is a task of the plan, or of a policy.
type task struct {
	workplan.Task
	isAutomatic bool
}

// advanceTasks makes the next step of each task that can make one, and removes those that are over.
func (r *round) advanceTasks() {
	planned := &r.balancer.plan.Tasks
	automatic := &r.balancer.automatic.Tasks

	// The announced moves come first, because they were given their slots in the round before. If both an operator and a
	// policy want one, the operator's consent applies.
	for _, t := range *planned {
		r.startAnnounced(task{Task: t})
	}

	before := r.taskCounts[proceeding]
	for _, t := range *automatic {
		r.startAnnounced(task{Task: t, isAutomatic: true})
	}
	*automatic = slices.DeleteFunc(*automatic, func(t workplan.Task) bool { return r.advanceTask(task{Task: t, isAutomatic: true}) })
	r.automaticProceeding = r.taskCounts[proceeding] - before

	*planned = slices.DeleteFunc(*planned, func(t workplan.Task) bool { return r.advanceTask(task{Task: t}) })
}

// startAnnounced starts the announced move of a task, if it has one that is still its next step and is still safe.
// Otherwise the move is not stored again, and the task is treated as any other.
func (r *round) startAnnounced(task task) {
	m, isAnnounced := r.announced[task.PartitionKey]
	if !isAnnounced || r.changed[task.PartitionKey] || r.waitsForMove(task) {
		return
	}
	p, exists := r.lookUp(task.PartitionKey)
	if !exists {
		return
	}
	o := r.apply(p, r.decideTask(task, p, &m))
	if o.status == proceeding {
		r.taskCounts[proceeding]++
	}
}

// slotsOfKind returns the slots for which the move of a policy, or else of an operator, has to wait.
func (r *round) slotsOfKind(isAutomatic bool) slotCounts {
	if isAutomatic {
		return r.automaticSlots
	}
	return r.allSlots
}

// advanceTask makes the next step of a task if it is its turn, and reports whether the task is over.
func (r *round) advanceTask(task task) (over bool) {
	if r.waitsForMove(task) {
		return false
	}
	if r.waitsForTurn(task) {
		r.taskCounts[proceeding]++
		return false
	}

	o := outcome{status: done}
	p, exists := r.lookUp(task.PartitionKey)
	if exists {
		o = r.apply(p, r.decideTask(task, p, nil))
	}
	r.count(&r.taskCounts, p, o)
	if o.status == blocked && !task.isAutomatic && !r.copyIsBlocked {
		r.copyIsBlocked = len(task.Added()) > 0
	}

	if o.status != done {
		return false
	}
	r.balancer.workedSincePlan = true
	return true
}

// waitsForTurn reports whether the limits of the round leave no place for a task. It is quick, since a plan can have very
// many tasks, and most of them wait.
func (r *round) waitsForTurn(task task) bool {
	if r.changed[task.PartitionKey] || r.isFull() {
		return true
	}

	var copies, hasFreeTarget bool
	for _, id := range task.To {
		if slices.Contains(task.From, id) {
			continue
		}
		copies = true
		if r.slotsOfKind(task.isAutomatic).receiving[id] < slotsPerBroker {
			hasFreeTarget = true
		}
	}
	if !copies {
		return false
	}

	// Blocked moves do not count, so that they hold up no others.
	activeMoves := len(r.step.After.Moves) - r.moveCounts[blocked]
	return activeMoves >= maxMoves || !hasFreeTarget
}

// decideTask returns the next action of a task. announced is the partition's move that was announced in an earlier
// round, or nil. Only such a move is started.
func (r *round) decideTask(task task, p partition, announced *stored.Move) action {
	if running, moving := r.step.After.Moves[p.at]; moving {
		return r.decideInterruption(task, p, running, announced)
	}

	changedByOthers := p.Reassigning() || !task.IsOnTheWay(p.Replicas)
	if changedByOthers || slices.Equal(p.Replicas, task.To) {
		return action{kind: actionDone}
	}

	// An automatic move must not take back a new order of the replicas, and with it the preferred leader. The next scan
	// plans it again.
	if task.isAutomatic && !slices.Equal(p.Replicas, task.From) {
		return action{kind: actionDone}
	}

	m, replicas := r.nextMove(p, task.To)
	m.Automatic = task.isAutomatic
	return r.decideStep(p, m, replicas, announced)
}

// decideStep returns the action for the next move of a task, which leaves its partition with some replicas.
func (r *round) decideStep(p partition, m stored.Move, replicas []int32, announced *stored.Move) action {
	if r.cluster.AnyUnheard(m.Add) || r.cluster.AnyUnheard(p.ISR...) {
		return waitAs(awaitingBroker)
	}
	if r.isGrowth(p, m) {
		if reason := r.whyGrowthWaits(p); reason != "" {
			return waitWithAll(awaitingBroker, reason)
		}
	}
	if m.Automatic {
		if a, waits := r.decidePolicyWait(m.Remove); waits {
			return a
		}
	} else if reason := r.whyAllWait(p, m); reason != "" {
		return waitWithAll(blocked, reason)
	}

	// This does not ask whether the leader has recovered from an unclean election. It serves at once, but reports its
	// recovery only when its ISR next changes.
	if !r.cluster.Serves(p.Leader) {
		command := shell.Command("why", []string{p.topic.Name})
		return block("The partition has no healthy leader; start the brokers that `" + command + "` lists.")
	}

	if m.Add == goals.None {
		return r.decideWithoutCopy(p, replicas)
	}
	return r.decideNewReplica(p, m, announced)
}

// decideWithoutCopy returns the action for a partition that only has to drop replicas or to reorder them.
func (r *round) decideWithoutCopy(p partition, replicas []int32) action {
	drops := len(replicas) != len(p.Replicas)
	if drops {
		if reason := r.whyDropIsUnsafe(p, replicas); reason != "" {
			return block(reason)
		}
	}

	// A plan evens out the leaders for the cluster after its copies. While one is blocked, each new plan may choose other
	// copies as the sizes change, and the leaders would go back and forth without end. That copy has the reason.
	if !drops && r.balancer.copyWasBlocked {
		return waitAs(blocked)
	}

	// No new replica stands in for those that are dropped, so all that stay do.
	return handOver(r.cluster.BestLeader(r.state, replicas, p.Partition), replicas, replicas...)
}

// whyDropIsUnsafe says why a partition must not be reduced to some of its replicas now, or returns "".
func (r *round) whyDropIsUnsafe(p partition, remaining []int32) string {
	// Otherwise a good copy could be dropped for one that is behind, or whose broker has died and is not yet fenced.
	for _, id := range remaining {
		if !r.cluster.IsServingCopy(p.Partition, id) {
			return waitsToDrop(id)
		}
	}
	if len(remaining) < r.cluster.MinISROf(p.topic, remaining...).Needed && !mayFallBelowMinISR(r.cluster.Image, r.state, p.topic) {
		return "The partition would have fewer replicas than its min.insync.replicas; lower that config first."
	}
	return ""
}

// decideNewReplica returns the action for a move that gives a partition a new replica.
func (r *round) decideNewReplica(p partition, m stored.Move, announced *stored.Move) action {
	if reason := r.whyCopyIsUnsafe(p, m, announced); reason != "" {
		return block(reason)
	}

	// A partition that is newer than the sizes counts as empty, so its copy could fill the target's disk.
	if r.sizes.Predates(p.at) {
		return waitAs(proceeding)
	}

	if announced != nil {
		if announced.Add != m.Add || announced.Remove != m.Remove {
			return waitAs(proceeding) // Another replica is throttled than the one that would copy.
		}
		m.Listed = announced.Listed
		return action{kind: actionStart, move: m}
	}

	routeIsStuck := m.Automatic && r.stuckRoutes[route{from: m.Remove, to: m.Add}]
	if routeIsStuck || !r.slotsOfKind(m.Automatic).haveFree(p.Leader, m.Add, r.slotsOf(p)) {
		return waitAs(proceeding)
	}

	// Brokers that only look as if they shared a disk should not slow an operator's goal down, unless a move has failed.
	if m.Automatic || r.failedTargets[m.Add] {
		room, _ := r.sizes.Room(m.Add, r.state.DiskLimitOf(m))
		if room < r.scan.Incoming[m.Add]+r.sizes.SpaceNeeded(p.at)+r.incomingBeside(m.Add) {
			return r.awaitSharedDisk(p, m)
		}
	}
	return action{kind: actionAnnounce, move: m}
}

// awaitSharedDisk returns the action for a move that fits its target only if that shares no disk with the brokers that look
// alike. The end of their copies will show that.
func (r *round) awaitSharedDisk(p partition, m stored.Move) action {
	// A blocked move may never end, such as a stranded one. A wait for it would be endless, and would show no reason.
	moves := max(len(r.state.Moves), len(r.step.After.Moves))
	someProceed, allHaveJustEnded := moves > r.moveCounts[blocked], moves == 0 && r.scan.MovedLately
	if someProceed || allHaveJustEnded {
		return waitAs(proceeding)
	}

	reason := fmt.Sprintf("Broker %d may share its disk with brokers whose replicas are catching up, "+
		"and that disk would have no room for all the new replicas.", m.Add)
	if m.Automatic {
		r.recordFailure(p, m, reason) // The next plan tries another broker.
	}
	return block(reason)
}

// whyCopyIsUnsafe says why a partition must not get the new replica of a move now, or returns "".
func (r *round) whyCopyIsUnsafe(p partition, m stored.Move, announced *stored.Move) string {
	if !r.cluster.Serves(m.Add) {
		return fmt.Sprintf("The target broker %d is unavailable.", m.Add)
	}

	// Only an operator may stop a partition's writes, and the consent for another goal does not extend to a policy.
	if m.Automatic {
		if reason := policies.WhyMoveMayStall(r.cluster, p.topic, p.Partition, m.Remove); reason != "" {
			return reason
		}
	} else if r.cluster.WouldStall(p.topic, p.Partition) && !r.state.AcceptStalls {
		return stallReason + " To accept that, run `yakt goals --accept-stalls`."
	}

	// Whoever has agreed to a preview with sizes relies on it that no disk is filled.
	limit := r.state.DiskLimitOf(m)
	room, roomIsKnown := r.sizes.Room(m.Add, limit)
	hasSizes := roomIsKnown && r.sizes.Complete()
	if r.state.Planned.Sized && !hasSizes {
		return noSizesReason(r.sizes)
	}

	// The writer starts no move whose replica is not in the topic's list.
	isListed := announced != nil && announced.Listed
	if !isListed && r.throttleListIsFull(p.topic) {
		return "The topic's " + goals.ListConfig + " has reached the maximum length of a config; " +
			"delete the entries that are no longer needed."
	}

	// The bytes of an announced move are already among the incoming ones.
	needed := r.scan.Incoming[m.Add]
	if announced == nil {
		needed += r.sizes.SpaceNeeded(p.at)
	}
	if room < needed && m.Automatic {
		return fmt.Sprintf("The new replica could fill a disk of broker %d beyond %d %%; free some space.", m.Add, limit)
	}
	if room < needed {
		return fmt.Sprintf("The new replica could fill a disk of broker %d beyond %d %%; free some space, or raise --disk-limit.",
			m.Add, limit)
	}
	return ""
}

// throttleListIsFull reports whether another entry might make a topic's list of throttled replicas too long for a config.
func (r *round) throttleListIsFull(t *image.Topic) bool {
	list, _ := r.cluster.Image.Config(image.ConfigTopic, t.Name, goals.ListConfig)
	return len(list)+longestThrottleEntry >= configs.MaxValue
}

// noSizesReason says that goals wait because the sizes that their preview had are missing.
func noSizesReason(sizes *brokerinfo.Sizes) string {
	return fmt.Sprintf("The moves wait: they were planned with partition sizes, but %s. "+
		"To continue by replica counts, without disk space checks, run `yakt goals --resume`.", sizes.WhyIncomplete())
}

// whyAllWait returns a reason for an operator's move to wait that applies to all moves of its kind, or "".
func (r *round) whyAllWait(p partition, m stored.Move) string {
	// While any partition lacks a replica in sync, a move may copy only if it gives such a partition that replica.
	copies := m.Add != goals.None && p.HasLeader()
	if r.scan.UnderReplicated > 0 && copies && !r.restoresCopy(p, m) {
		return r.scan.UnderReplicatedNote()
	}
	return ""
}

// restoresCopy reports whether a partition lacks a live replica in sync, and a move takes no such replica from it.
func (r *round) restoresCopy(p partition, m stored.Move) bool {
	_, lacksCopy := r.cluster.MissingCopy(p.Partition, goals.None)
	return lacksCopy && !r.cluster.IsLiveCopy(p.Partition, m.Remove)
}

// nextMove returns the next move of a partition towards the list to, and its replicas after that move. If there is
// nothing to add, the move's Add and Remove are None, and all that remains happens at once.
func (r *round) nextMove(p partition, to []int32) (best stored.Move, replicas []int32) {
	additions := collections.Without(to, p.Replicas...)
	removals := collections.Without(p.Replicas, to...)
	if len(p.Replicas) < len(to) {
		removals = []int32{goals.None} // The partition first grows to its new replication factor.
	}

	best = stored.Move{Add: goals.None, Remove: goals.None}
	replicas = to
	bestScore := -1
	for _, add := range additions {
		for _, remove := range removals {
			move := stored.Move{Add: add, Remove: remove}
			after := move.Apply(p.Replicas)
			score := r.scoreMove(p, remove, after)
			if score > bestScore {
				best = move
				replicas = after
				bestScore = score
			}
		}
	}

	// The last move also gives the list its final order.
	isLast := len(replicas) == len(to) && len(collections.Without(to, replicas...)) == 0
	if isLast {
		replicas = to
	}

	// The reassignment only appends the new replica. Anything else needs a second step.
	if best.Add != goals.None {
		afterReassignment := append(slices.Clone(p.Replicas), best.Add)
		if !slices.Equal(replicas, afterReassignment) {
			best.FinalReplicas = replicas
		}
	}
	return best, replicas
}

// scoreMove ranks a move that takes the replica on remove from a partition, and leaves it with the list after. Best is a
// move that replaces a replica that is out of sync, because any other would wait for that repair. Next best is one that
// loses no rack.
func (r *round) scoreMove(p partition, remove int32, after []int32) int {
	racksKept := min(r.cluster.NumRacks(after), r.cluster.NumRacks(p.Replicas))
	if r.cluster.IsLiveCopy(p.Partition, remove) {
		return racksKept
	}
	return racksKept + len(after) // No list has more racks than replicas.
}
