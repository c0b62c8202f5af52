package balance

// This file decides the next step of each move that is stored.
//
// A move adds one replica, and then removes at most one. So neither its end nor its cancellation leaves
// fewer replicas in sync than before. goals.Stage names its stages, and each takes at least one round. The first step is
// one of Kafka's reassignments (KIP-455). The second is a handover, which waits until the brokers' log ends show that it
// loses no records.

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"yakt/controller/internal/brokerinfo"
	"yakt/controller/internal/goals"
	"yakt/controller/internal/workplan"
)

// targetDownTimeout is how long the target of a move may not serve until the move is cancelled. It lets a broker restart.
const targetDownTimeout = time.Minute

const leaderlessReason = "Its leader does not serve; the move goes on once it has one."

// hardDiskLimit returns the percentage of a disk at which a running move is cancelled. It is halfway from the disk limit
// to a full disk.
func hardDiskLimit(s goals.State) int { return (s.DiskLimit() + 100) / 2 }

// superviseMoves makes the next step of each stored move. A move that is over is not stored again, so the writer removes
// its throttle.
func (r *round) superviseMoves() {
	r.measureMoves()

	// reserved has the brokers that need their whole rate for one move.
	reserved := map[int32]bool{}
	for _, at := range slices.SortedFunc(maps.Keys(r.state.Moves), goals.Partition.Compare) {
		m := r.state.Moves[at]
		p, exists := r.lookUp(at)
		if !exists {
			continue
		}

		o := outcome{status: done}
		switch m.Stage(p.Partition) {
		case goals.Announced:
			r.announced[at] = m // Its task decides whether it starts.
		case goals.Copying:
			o = r.superviseCopying(p, m, reserved)
		case goals.Added:
			o = r.superviseAdded(p, m)
		case goals.Ended:
			o = r.apply(p, r.decideEnded(p, m))
		case goals.Replaced:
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
func (r *round) superviseCopying(p partition, m goals.Move, reserved map[int32]bool) outcome {
	r.storeAndTakeSlots(p, m)

	progress := r.balancer.copying[brokerinfo.ReplicaOf(p.at, m.Add)]
	found := r.diagnose(p, m, progress)
	if found.needsFullRate {
		progress.needsFullRate = true
	}
	r.progress.RateNeeded = max(r.progress.RateNeeded, found.rateNeeded)
	r.showRunning(p, m, found.problem)

	o := r.apply(p, r.decideCopying(p, m, progress, found.problem, reserved[m.Add]))

	if progress.needsFullRate && r.cluster.Live(p.Leader) {
		reserved[m.Add] = true
		r.receivingSlots[m.Add] = slotsPerBroker
	}
	return o
}

// decideCopying returns the action for a move whose new replica is not in the ISR. problem says why the move is slow, if
// it is. targetIsReserved says that its target needs its whole rate for another move.
func (r *round) decideCopying(p partition, m goals.Move, progress *moveProgress, problem string, targetIsReserved bool) action {
	// Without a leader, a cancellation could elect any replica.
	if !r.cluster.Live(p.Leader) {
		return block(leaderlessReason)
	}

	if r.shouldCancel(p, m, progress, targetIsReserved) && r.cluster.Serves(p.Leader) {
		// If the new replica has joined the ISR and left it again, its reassignment has ended, and cannot be cancelled.
		// A handover then takes the replica off the list.
		if !p.Reassigning() {
			return handOver(p.Leader, workplan.Without(p.Replicas, m.Add))
		}
		if !p.InISR(m.Add) {
			return action{kind: actionCancel}
		}
	}

	// A slow move that still comes closer to its leader will end by itself.
	if problem != "" && !progress.lastPace.catchesUp {
		return block(problem)
	}
	return action{kind: actionWait}
}

// shouldCancel reports whether a move that copies is to be taken back. If a goal still needs it, a later plan has it again.
func (r *round) shouldCancel(p partition, m goals.Move, progress *moveProgress, targetIsReserved bool) bool {
	unwanted := !workplan.IsWanted(r.state, p.topic, m)
	targetIsDown := r.cluster.Now.Sub(progress.targetServedAt) > targetDownTimeout

	room, _ := r.sizes.Room(m.Add, hardDiskLimit(r.state))
	wouldFillDisk := room < r.sizes.LeftToCopy(p.at, m.Add)

	// Two moves that each need the whole rate of one broker would starve each other.
	competes := progress.needsFullRate && targetIsReserved

	return unwanted || targetIsDown || wouldFillDisk || competes
}

// superviseAdded makes the second step of a move, or shows why that waits.
func (r *round) superviseAdded(p partition, m goals.Move) outcome {
	a := r.decideAdded(p, m)
	if a.kind == actionBlock {
		r.showRunning(p, m, a.reason)
	}
	return r.apply(p, a)
}

// decideAdded returns the action for a move whose new replica is in the ISR. That is its second step, or the undoing of the
// first if no goal wants the move any more.
func (r *round) decideAdded(p partition, m goals.Move) action {
	unwanted := !workplan.IsWanted(r.state, p.topic, m)

	// A move that drops no replica only has the order left to change. It ends without that if nobody wants it, or if
	// the first replica of that order is not in sync.
	onlyOrderIsLeft := !p.HasReplica(m.Remove)
	if onlyOrderIsLeft && (unwanted || !p.InISR(m.FinalReplicas[0])) {
		return action{kind: actionDone}
	}

	if r.cluster.AnyUnheard(p.ISR...) {
		return action{kind: actionAwaitBroker}
	}
	if !r.cluster.Serves(p.Leader) {
		return block(leaderlessReason)
	}

	// The new replica is taken back only if it does not lead, and the old ones are in sync. Otherwise the move goes on.
	if unwanted && p.Leader != m.Add && r.missingForDrop(p, m.Add, m.Remove) == goals.None {
		return handOver(p.Leader, workplan.Without(p.Replicas, m.Add))
	}

	missing := r.missingForDrop(p, m.Remove, m.Add)
	if missing == goals.None {
		return handOver(r.cluster.BestLeader(r.state, m.FinalReplicas, p.Partition), m.FinalReplicas)
	}

	// If the replica that is not in sync is on a broker that is being drained too, it is dropped in place of m.Remove.
	// So the partition keeps its good copy.
	if missing != m.Add && r.state.Drain[missing] && !r.paused {
		return handOver(p.Leader, workplan.Without(p.Replicas, missing))
	}
	return block(waitsToDrop(missing))
}

// missingForDrop returns a replica that has to be in sync and serving before the replica on dropped may give way to the one
// on replacement, or None. The replacement always has to be. If the dropped one is a live copy in sync, all others have to
// be as well, so that a partition never gives up a good copy while it lacks another.
func (r *round) missingForDrop(p partition, dropped, replacement int32) int32 {
	dropsGoodCopy := r.cluster.IsLiveCopy(p.Partition, dropped)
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
	return fmt.Sprintf("It drops a replica only once the one on broker %d is in sync; "+
		"wait for that, or run `yakt drain %[1]d`.", missing)
}

// decideEnded returns the action for a move whose partition has its final replicas. The second step of a move elects the
// leader, so only a move without one may still need an election.
func (r *round) decideEnded(p partition, m goals.Move) action {
	if m.FinalReplicas == nil && !r.paused && workplan.IsWanted(r.state, p.topic, m) {
		return r.decideLeader(p)
	}
	return action{kind: actionDone}
}
