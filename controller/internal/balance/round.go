package balance

import (
	"fmt"
	"maps"
	"slices"

	"yakt/controller/image"
	"yakt/controller/internal/goals"
	"yakt/controller/query"
)

const (
	// A broker sends two moves and receives two at a time. A partition that takes less than a second
	// counts as a fifth, because starting it takes longer than copying it.
	slots, largeMove, smallMove = 10, 5, 1
	// maxChanges limits the changes of one round, because each new leader interrupts producers.
	maxChanges = 200
	// maxMoves limits the moves of the whole cluster, because the writer reads them all in each step.
	maxMoves = 200
)

// status is what a move, a task or an election does in a round. The state of the goals follows from these.
type status int8

const (
	done     status = iota // nothing is left of it
	proceeds               // it copies, makes a step, or waits for something that comes by itself
	unheard                // it waits until a broker has shown that it serves
	blocked                // it waits for an operator, or for a broker's return
)

// outcome is a status with its reason, if people should see one.
type outcome struct {
	status
	reason string
}

func blockedBy(reason string) outcome { return outcome{blocked, reason} }

// round is the work on one step.
type round struct {
	*Cluster
	balancer *Balancer
	state    goals.State
	paused   bool
	sizes    *sizes

	step               goals.Step
	progress           query.Progress
	changed            map[goals.Partition]bool
	handovers          []*handover
	announced          map[goals.Partition]goals.Move // and not started
	sending, receiving map[int32]int                  // slots in use
	restraints         map[int32]string               // see automaticWait
	moves, others      [blocked + 1]int               // by status: stored moves, and tasks and elections
}

func newRound(b *Balancer, c *Cluster, s goals.State) *round {
	after := s
	after.Drain, after.Demote, after.Factors = maps.Clone(s.Drain), maps.Clone(s.Demote), maps.Clone(s.Factors)
	after.Relieve, after.Relieved = maps.Clone(s.Relieve), maps.Clone(s.Relieved)
	after.Return, after.Moves = maps.Clone(s.Return), map[goals.Partition]goals.Move{}
	named := query.NamedPartitions{Count: b.blocked.Count, First: slices.Clone(b.blocked.First)}
	return &round{
		Cluster: c, balancer: b, state: s, paused: s.Paused(c.Image), sizes: b.survey.sizes,
		step: goals.Step{Before: s, After: after}, progress: query.Progress{Blocked: named},
		changed: map[goals.Partition]bool{}, announced: map[goals.Partition]goals.Move{},
		sending: map[int32]int{}, receiving: map[int32]int{},
	}
}

// note counts an outcome, and names a blocked partition.
func (r *round) note(counts *[blocked + 1]int, at goals.Partition, o outcome) {
	counts[o.status]++
	if t, _ := r.partition(at); o.status == blocked && o.reason != "" {
		name(&r.progress.Blocked, t, at.ID, o.reason)
	}
}

func (r *round) change(at goals.Partition, p *image.Partition, kind goals.ChangeKind, replicas []int32) {
	r.changed[at] = true
	change := goals.Change{Partition: at, Epoch: p.PartitionEpoch, Kind: kind, Replicas: replicas}
	r.step.Changes = append(r.step.Changes, change)
}

// full reports whether the round can take no further change.
func (r *round) full() bool { return len(r.step.Changes)+len(r.handovers) >= maxChanges }

// weight returns the slots that the move of some bytes takes.
func weight(s goals.State, sz *sizes, bytes int64) int {
	if sz.complete() && bytes < s.BytesPerSecond() {
		return smallMove
	}
	return largeMove
}

// occupy stores a move that copies, and counts its slots. Without a leader it takes none.
func (r *round) occupy(at goals.Partition, p *image.Partition, m goals.Move) {
	r.step.After.Moves[at] = m
	if r.live(p.Leader) {
		taken := weight(r.state, r.sizes, r.sizes.of(at))
		r.sending[p.Leader] += taken
		r.receiving[m.Add] += taken
	}
}

// set gives a partition a list without new replicas, and the leader that belongs to it, once there is
// evidence for that.
func (r *round) set(at goals.Partition, p *image.Partition, leader int32, replicas []int32) outcome {
	if first := replicas[0]; first != p.Replicas[0] && !p.InISR(first) { // it would lead as soon as it joins
		if len(replicas) == len(p.Replicas) {
			return blockedBy(fmt.Sprintf("Broker %d becomes its preferred leader only once it is in sync.", first))
		}
		replicas = append([]int32{leader}, without(replicas, leader)...)
	}
	h := r.handOver(at, p, leader, replicas)
	if r.unheardOf(h.heirs...) {
		return outcome{status: unheard}
	}
	r.changed[at], r.handovers = true, append(r.handovers, h)
	return outcome{status: proceeds}
}

// writeHandovers adds those to the step for which there is evidence.
func (r *round) writeHandovers() {
	b := r.balancer
	due := r.Now.Sub(b.objected).Abs() >= askAgain
	if due {
		b.checker.check(r.Cluster, r.handovers)
		b.objections = nil
	}
	for _, h := range r.handovers {
		at := h.change.Partition
		if len(h.heirs) == 0 || due && h.objection == "" {
			r.step.Changes = append(r.step.Changes, h.change)
			continue
		}
		if due {
			b.objected = r.Now
			goals.Put(&b.objections, at, h)
		}
		if latest := b.objections[at]; latest != nil {
			r.explain(at, latest)
		}
	}
}

// explain shows why a handover waits. One that has waited for a replica for a minute counts as blocked.
func (r *round) explain(at goals.Partition, h *handover) {
	counts := &r.others
	if m, stored := r.step.After.Moves[at]; stored {
		counts = &r.moves
		r.list(at, m, h.objection)
	}
	switch {
	case h.settles > 0 && r.progress.Reason == "":
		r.progress.Reason = "Some partitions keep their leaders and old replicas for now. " + h.objection
	case h.settles == 0 && r.Now.Sub(h.since) > patience:
		counts[proceeds]--
		r.note(counts, at, blockedBy(h.objection))
	}
}
