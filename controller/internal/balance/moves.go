package balance

// This file decides the next step of each move that is stored.
//
// A move adds one replica, and then removes at most one. So neither its end nor its cancellation leaves
// fewer replicas in sync than before. stored.Stage names its stages, and each takes at least one round. The first step is
// one of Kafka's reassignments (KIP-455). The second is a handover, which waits until the brokers' log ends show that it
// loses no records.

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/balance/policies"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
	"yakt/records/collections"
)

// targetDownTimeout is how long the target of a move may not serve until the move is cancelled. It lets a broker restart.
const targetDownTimeout = time.Minute

const leaderlessReason = "The partition's leader is unavailable; the move continues once the partition has a healthy leader."

func (r *round) isWanted(p partition, m stored.Move) bool {
	return r.cluster.IsWanted(r.state, p.topic, m)
}

// hardDiskLimit returns the percentage of a disk at which a running move is cancelled. It is halfway from the move's disk
// limit to a full disk.
func (r *round) hardDiskLimit(m stored.Move) int { return (r.state.DiskLimitOf(m) + 100) / 2 }

// superviseMoves makes the next step of each stored move. A move that is over is not stored again, so the writer removes
// its throttle.
func (r *round) superviseMoves() {
	wereCopying := r.balancer.copying
	r.measureMoves()

	// reserved has the brokers that need their whole rate for one move.
	reserved := map[int32]bool{}
	for _, at := range slices.SortedFunc(maps.Keys(r.state.Moves), image.PartitionKey.Compare) {
		m := r.state.Moves[at]
		p, exists := r.lookUp(at)
		if !exists {
			continue
		}

		// A task decides whether an announced move starts. One that has just been cancelled has to wait for its turn again.
		if m.Stage(p.Partition) == stored.Announced && wereCopying[brokerinfo.ReplicaOf(at, m.Add)] == nil {
			r.announced[at] = m
		}

		m = m.InEffect(p.Partition)
		o := outcome{status: done}
		switch m.Stage(p.Partition) {
		case stored.Announced:
			// Only its task stores it again.
		case stored.Copying:
			o = r.superviseCopying(p, m, reserved)
		case stored.Added:
			o = r.superviseAdded(p, m)
		case stored.Ended:
			o = r.apply(p, r.decideEnded(p, m))
		case stored.Replaced:
			// The reassignment of somebody else is left alone.
		}

		if o.status != done {
			r.step.After.Moves[at] = m
			r.count(&r.moveCounts, p, o)
		}
	}
}

// superviseCopying shows how a move copies, and lets it go on or cancels it. If the move needs the whole rate of its
// target, it adds that broker to reserved.
func (r *round) superviseCopying(p partition, m stored.Move, reserved map[int32]bool) outcome {
	progress := r.balancer.copying[brokerinfo.ReplicaOf(p.at, m.Add)]
	found := r.diagnose(p, m, progress)
	if found.needsFullRate {
		progress.needsFullRate = true
	}
	if m.Automatic {
		r.recordStuck(p, m, progress, found.problem)
	}

	doubt := r.whyPaceIsUnknown(m, progress)
	if doubt != "" {
		r.recordHeldUpPolicies(p, m, doubt)
	}

	r.storeAndTakeSlots(p, m)
	r.progress.RateNeeded = max(r.progress.RateNeeded, found.rateNeeded)
	r.showRunning(p, m, cmp.Or(found.problem, doubt))

	reason, endless := r.cluster.WhyNoCatchUp(m.Add)
	r.progress.Reason = cmp.Or(r.progress.Reason, reason)
	if endless && r.isWanted(p, m) {
		r.progress.Endless = reason
	}

	o := r.apply(p, r.decideCopying(p, m, progress, found.problem, reserved[m.Add]))

	if progress.needsFullRate && r.cluster.Live(p.Leader) {
		reserved[m.Add] = true
		r.allSlots.receiving[m.Add] = slotsPerBroker
		if m.Automatic && progress.stuckSince.IsZero() {
			r.automaticSlots.receiving[m.Add] = slotsPerBroker
		}
	}
	return o
}

// decideCopying returns the action for a move whose new replica is not in the ISR. problem says why the move is slow, if
// it is. targetIsReserved says that its target needs its whole rate for another move.
func (r *round) decideCopying(p partition, m stored.Move, progress *moveProgress, problem string, targetIsReserved bool) action {
	// Without a leader, a cancellation could elect any replica.
	if !r.cluster.Live(p.Leader) {
		return block(leaderlessReason)
	}

	// Only an operator may give up what may be the second copy. The end of a policy's goal does not.
	mayHaveSecondCopy := r.cluster.MayHaveSecondCopy(p.topic, p.Partition, m)
	outlastsItsGoal := mayHaveSecondCopy && m.Automatic && !r.state.OperatorDrains(m.Add)
	unwanted := !r.isWanted(p, m) && !outlastsItsGoal

	failure := r.whyMoveFails(p, m, progress, problem, targetIsReserved)
	if failure != "" && !unwanted && mayHaveSecondCopy {
		// This lets a repair copy the partition to another broker meanwhile (interruption.go).
		r.balancer.policies.Setbacks.RecordFailure(p.at, m.Add, failure, r.cluster.Now)
		return block(r.whyReplicaStays(p, m, failure))
	}
	if (unwanted || failure != "") && r.cluster.Serves(p.Leader) {
		if !unwanted {
			r.recordFailure(p, m, failure)
		}

		// If the new replica has joined the ISR and left it again, its reassignment has ended, and cannot be cancelled.
		// A handover then takes the replica off the list.
		if !p.Reassigning() {
			return handOver(p.Leader, collections.Without(p.Replicas, m.Add))
		}
		if !p.InISR(m.Add) {
			return action{kind: actionCancel}
		}
	}

	// A slow move that still comes closer to its leader will end by itself.
	if problem != "" && !progress.lastPace.catchesUp {
		return block(problem)
	}
	return waitAs(proceeding)
}

// whyReplicaStays returns the reason for a failed move that keeps its new replica, and what keeps a repair from trying another broker.
func (r *round) whyReplicaStays(p partition, m stored.Move, failure string) string {
	reason := fmt.Sprintf("%s The replica stays while too few others are in sync, because it may have acknowledged records "+
		"that they lack; to remove it anyway, move all replicas off that broker with `yakt drain %d --yes`.", failure, m.Add)
	if obstacle := r.balancer.automatic.BlockerAt(p.at); obstacle != "" {
		reason += " The repair cannot try another broker. " + obstacle
	}
	return reason
}

// whyMoveFails says why a move that copies is to be taken back, or returns "". If a goal still needs it, a later plan has
// it again.
func (r *round) whyMoveFails(p partition, m stored.Move, progress *moveProgress, problem string, targetIsReserved bool) string {
	room, _ := r.sizes.Room(m.Add, r.hardDiskLimit(m))
	switch {
	case r.cluster.Now.Sub(progress.targetServedAt) > targetDownTimeout:
		return fmt.Sprintf("Broker %d, or the log directory of the new replica there, has failed.", m.Add)
	case room < r.sizes.LeftToCopy(p.at, m.Add):
		return fmt.Sprintf("The new replica would have filled a disk of broker %d beyond %d %%.", m.Add, r.hardDiskLimit(m))
	case progress.needsFullRate && targetIsReserved:
		// Two moves that each need the whole rate of one broker would starve each other.
		return fmt.Sprintf("This move and another one each need the full throttle rate of broker %d, so they cannot run together.", m.Add)
	case m.Automatic:
		return r.whyPolicyGivesUp(p, m, progress, problem)
	case r.isGrowth(p, m) && r.stopsWrites(p, m):
		return stallReason
	}
	return ""
}

// superviseAdded makes the second step of a move, or shows why that waits.
func (r *round) superviseAdded(p partition, m stored.Move) outcome {
	a := r.decideAdded(p, m)
	if a.outcome.status == blocked {
		r.showRunning(p, m, a.outcome.reason)
	}
	return r.apply(p, a)
}

// decideAdded returns the action for a move whose new replica is in the ISR. That is its second step, or the undoing of the
// first if no goal wants the move any more.
func (r *round) decideAdded(p partition, m stored.Move) action {
	unwanted := !r.isWanted(p, m)

	// A move that drops no replica only has the order left to change. It ends without that if nobody wants it, or if
	// the first replica of that order is not in sync.
	onlyOrderIsLeft := !p.HasReplica(m.Remove)
	if onlyOrderIsLeft && (unwanted || !p.InISR(m.FinalReplicas[0])) {
		return action{kind: actionDone}
	}

	if r.cluster.AnyUnheard(p.ISR...) {
		return waitAs(awaitingBroker)
	}
	if !r.cluster.Serves(p.Leader) {
		return block(leaderlessReason)
	}

	// The new replica is taken back only if it does not lead, and the old ones are in sync. Otherwise the move goes on.
	if unwanted && p.Leader != m.Add && r.missingForDrop(p, m, m.Add, m.Remove) == goals.None {
		return handOver(p.Leader, collections.Without(p.Replicas, m.Add), m.Remove)
	}

	finish := handOver(r.leaderAfter(p, m), m.FinalReplicas, m.Add)
	missing := r.missingForDrop(p, m, m.Remove, m.Add)
	switch {
	case missing == goals.None:
		return finish
	case !r.cluster.IsServingCopy(p.Partition, m.Add):
		return block(waitsToDrop(m.Add))
	}

	// If the racks allow it, an abandoned replica is dropped in place of the source. So the partition keeps its good copy.
	abandoned := r.cluster.AbandonedReplica(r.state, p.topic, p.Partition, m)
	toReplace := r.cluster.ReplicaToReplace(r.state, p.topic, p.Partition, m)
	if abandoned != goals.None && toReplace == goals.None && !r.paused {
		return handOver(p.Leader, collections.Without(p.Replicas, abandoned), m.Add)
	}

	// A policy cannot wait for an operator to look at the replica that is not in sync, and an interrupted move has a copy
	// to spare. The end of the move leaves the partition with as many in sync as it would have had without the move, which
	// is enough if it takes writes with those.
	mayGoOn := m.Automatic || r.state.Repair[abandoned] || m.Interrupted != nil
	switch {
	case mayGoOn && policies.KeepsWrites(r.cluster, p.topic, p.Partition, m.FinalReplicas):
		return finish
	case toReplace != goals.None:
		return block(fmt.Sprintf("No replica of the partition is removed until the replica on broker %d has been replaced.", toReplace))
	}
	return block(waitsToDrop(missing))
}

// leaderAfter returns the leader that the end of a move gives a partition. An automatic move has no reason to change it,
// unless it replaces the leader or the preferred one.
func (r *round) leaderAfter(p partition, m stored.Move) int32 {
	keepsLeader := m.Remove != p.Leader && m.FinalReplicas[0] == p.Preferred()
	if keepsLeader && m.Automatic {
		return p.Leader
	}
	return r.cluster.BestLeader(r.state, m.FinalReplicas, p.Partition)
}

// missingForDrop returns a replica that has to be in sync and serving before the replica on dropped may give way to the one
// on replacement, or None. The replacement always has to be. If the partition cannot spare the dropped one, all others have to
// be as well, so that it never gives up a good copy while it lacks another.
func (r *round) missingForDrop(p partition, m stored.Move, dropped, replacement int32) int32 {
	dropsGoodCopy := r.cluster.CannotSpare(p.topic, p.Partition, m, dropped)
	for _, id := range p.Replicas {
		needed := id == replacement || (dropsGoodCopy && id != dropped)
		if needed && !r.cluster.IsServingCopy(p.Partition, id) {
			return id
		}
	}
	return goals.None
}

// waitsToDrop says that a partition keeps its replicas until the one on a broker is in sync.
func waitsToDrop(missing int32) string {
	return fmt.Sprintf("No replica of the partition is removed until the replica on broker %d is in sync; "+
		"wait for that. If the broker will not recover, decommission it with `yakt drain %[1]d --yes`.", missing)
}

// decideEnded returns the action for a move whose partition has its final replicas. The second step of a move elects the
// leader, so only a move without one may still need an election.
func (r *round) decideEnded(p partition, m stored.Move) action {
	if m.FinalReplicas == nil && !r.paused && r.isWanted(p, m) {
		return r.decideLeader(p)
	}
	return action{kind: actionDone}
}
