package balance

// This file has what a round can do with one partition. The functions in tasks.go, moves.go and leaders.go decide on an
// action, and apply is what adds it to the step.

import (
	"cmp"
	"fmt"
	"slices"

	"yakt/controller/internal/elections"
	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
	"yakt/records/collections"
)

// action is the decision about one partition in one round.
type action struct {
	kind actionKind
	// outcome is how the partition fares with actionWait.
	outcome outcome
	// sharedReason is a reason for that wait which applies to many partitions, and is shown only once. It may be empty.
	sharedReason string
	// move is the move to announce or to start.
	move stored.Move
	// leader and replicas are what the partition gets with actionHandOver.
	leader   int32
	replicas []int32
	// replacements has those of replicas that take the place of the ones that are dropped.
	replacements []int32
}

type actionKind int8

const (
	// actionDone writes nothing, because nothing is left to do.
	actionDone actionKind = iota
	// actionWait writes nothing for now.
	actionWait

	// actionAnnounce stores a move, so that the writer throttles its new replica.
	actionAnnounce
	// actionStart starts the reassignment of a move that was announced in an earlier round.
	actionStart
	// actionCancel cancels that reassignment.
	actionCancel
	// actionHandOver gives the partition a leader and a list without new replicas, once there is evidence that this
	// loses no records.
	actionHandOver
)

// waitAs returns a wait that needs no explanation.
func waitAs(s status) action { return waitWithAll(s, "") }

// waitWithAll returns a wait whose reason applies to many partitions.
func waitWithAll(s status, reason string) action {
	return action{kind: actionWait, outcome: outcome{status: s}, sharedReason: reason}
}

// block returns a wait for which operators see the partition with a reason.
func block(reason string) action {
	return action{kind: actionWait, outcome: outcome{status: blocked, reason: reason}}
}

func handOver(leader int32, replicas []int32, replacements ...int32) action {
	return action{kind: actionHandOver, leader: leader, replicas: replicas, replacements: replacements}
}

// apply adds an action to the round, and returns how the partition fares.
func (r *round) apply(p partition, a action) outcome {
	switch a.kind {
	case actionDone:
		return outcome{status: done}
	case actionWait:
		r.progress.Reason = cmp.Or(r.progress.Reason, a.sharedReason)
		return a.outcome
	case actionAnnounce:
		r.announce(p, a.move)
	case actionStart:
		r.start(p, a.move)
	case actionCancel:
		r.addChange(p, goals.Cancel, nil)
	case actionHandOver:
		return r.requestHandover(p, a.leader, a.replicas, a.replacements)
	}
	return outcome{status: proceeding}
}

// announce stores a move without starting it. Brokers would copy at full speed if the throttle came no earlier than
// the reassignment. It also reserves the room, so that no other move counts on it.
func (r *round) announce(p partition, m stored.Move) {
	r.storeAndTakeSlots(p, m)
	r.scan.Incoming[m.Add] += r.sizes.SpaceNeeded(p.at)
}

// start begins the reassignment of a move. It only appends the new replica. A reassignment that also removed the old
// one would drop it as soon as the new one joins the ISR, which does not show that the new one has all records.
func (r *round) start(p partition, m stored.Move) {
	r.storeAndTakeSlots(p, m)
	r.addChange(p, goals.Start, append(slices.Clone(p.Replicas), m.Add))
}

// storeAndTakeSlots keeps a move in the stored state, and counts its slots. Without a live leader it copies nothing, so
// it takes none, and does not hold up other moves.
func (r *round) storeAndTakeSlots(p partition, m stored.Move) {
	r.step.After.Moves[p.at] = m
	if !r.cluster.Live(p.Leader) {
		return
	}

	r.allSlots.take(p.Leader, m.Add, r.slotsOf(p))
	if m.Automatic && !r.stuckRoutes[route{from: m.Remove, to: m.Add}] && !r.isStranded(p, m) {
		r.automaticSlots.take(p.Leader, m.Add, r.slotsOf(p))
	}
}

// addChange adds a change to the step that needs no evidence about logs.
func (r *round) addChange(p partition, kind goals.ChangeKind, replicas []int32) {
	r.changed[p.at] = true
	change := goals.Change{PartitionKey: p.at, Epoch: p.PartitionEpoch, Kind: kind, Replicas: replicas}
	r.step.Changes = append(r.step.Changes, change)
}

// requestHandover queues the change to a leader and a list without new replicas. At the end of the round,
// checkHandovers adds it to the step if there is evidence for it.
func (r *round) requestHandover(p partition, leader int32, replicas, replacements []int32) outcome {
	// A replica outside the ISR must not become the preferred leader. Kafka's ElectLeaders request would elect it as
	// soon as it joins, when it may still lack records.
	preferred := replicas[0]
	if preferred != p.Replicas[0] && !p.InISR(preferred) {
		onlyReorders := len(replicas) == len(p.Replicas)
		if onlyReorders {
			reason := fmt.Sprintf("Broker %d becomes the partition's preferred leader only once its replica is in sync.", preferred)
			return outcome{status: blocked, reason: reason}
		}
		// The removal of a replica need not wait for that. The leader takes the first place instead.
		replicas = slices.Concat([]int32{leader}, collections.Without(replicas, leader))
	}

	h := elections.NewHandover(&r.cluster.Cluster, p.at, leader, replicas)
	h.AddReplacements(&r.cluster.Cluster, replacements)
	if r.cluster.AnyUnheard(h.Successors()...) {
		return outcome{status: awaitingBroker}
	}

	// A leader that has stopped working may never tell its log end, or let a follower reach it. So the ISR alone decides, as
	// after a crash. That keeps all records that were written with acks=all.
	if r.cluster.OustsLeader(r.state, p.Partition) && slices.Equal(replicas, p.Replicas) {
		h.WaiveEvidence()
	}
	r.changed[p.at] = true
	r.balancer.handovers.Add(h)
	return outcome{status: proceeding}
}
