package balance

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/goals"
	"yakt/controller/query"
)

// A move adds one replica, and then removes at most one. So neither its end nor its cancellation leaves
// fewer replicas in sync than before. goals.Stage names its stages, and each takes at least one round.

// patience is how long the target of a move may not serve, or lack records. It lets a broker restart.
const patience = time.Minute

// superviseMoves makes the next step of each stored move, or cleans up after it.
func (r *round) superviseMoves() {
	watches, crowded := map[replica]*watch{}, map[int32]bool{}
	for at, m := range r.state.Moves {
		if _, p := r.partition(at); p != nil && m.Stage(p) == goals.Copying {
			watches[replica{at, m.Add}] = r.observe(r.balancer.watches[replica{at, m.Add}], at, p, m)
		}
	}
	r.balancer.watches = watches
	for _, at := range slices.SortedFunc(maps.Keys(r.state.Moves), goals.Partition.Compare) {
		m := r.state.Moves[at]
		t, p := r.partition(at)
		if t == nil {
			continue
		}
		var o outcome
		switch m.Stage(p) {
		case goals.Announced:
			r.announced[at] = m
		case goals.Copying:
			w := watches[replica{at, m.Add}]
			if o = r.copy(t, at, p, m, w, crowded[m.Add]); w.alone && r.live(p.Leader) {
				crowded[m.Add], r.receiving[m.Add] = true, slots
			}
		case goals.Added:
			o = r.finish(t, at, p, m)
		case goals.Ended:
			if m.FinalReplicas == nil && !r.paused && wanted(r.state, t, m) {
				o = r.elect(at, p)
			}
		}
		if o.status != done {
			r.step.After.Moves[at] = m
			r.note(&r.moves, at, o)
		}
	}
}

// hardLimit is the fill at which a move is cancelled: halfway from the limit to a full disk.
func hardLimit(s goals.State) int { return (s.DiskLimit() + 100) / 2 }

// wanted reports whether a goal may still need a move.
func wanted(s goals.State, t *image.Topic, m goals.Move) bool {
	return !s.Drain[m.Add] && (s.Drain[m.Remove] || s.IsAutomatic(m.Remove) ||
		s.Rebalances(t.Name) && m.Remove != goals.None || s.Factors[t.ID] != 0)
}

// list adds a move to the running ones.
func (r *round) list(at goals.Partition, m goals.Move, problem string) {
	t, _ := r.partition(at)
	r.progress.Running = append(r.progress.Running, query.RunningMove{
		Topic: t.Name, Partition: at.ID, From: m.Remove, To: m.Add,
		Bytes: r.sizes.of(at), Copied: r.sizes.copied(at, m.Add), Problem: problem,
	})
}

const leaderless = "Its leader does not serve; the move goes on once it has one."

// copy lets a move go on copying, or cancels it. crowded means that its target needs its whole rate for another.
func (r *round) copy(t *image.Topic, at goals.Partition, p *image.Partition, m goals.Move, w *watch, crowded bool) outcome {
	r.occupy(at, p, m)
	problem := r.diagnose(t, at, p, m, w)
	r.list(at, m, problem)
	room, _ := r.sizes.room(m.Add, hardLimit(r.state))
	fills := room < r.sizes.of(at)-r.sizes.copied(at, m.Add)
	unwanted := !wanted(r.state, t, m) || r.Now.Sub(w.served) > patience || fills || w.alone && crowded
	switch {
	case !r.live(p.Leader): // a cancellation could then elect any replica
		return blockedBy(leaderless)
	case unwanted && r.serves(p.Leader) && !p.Reassigning():
		return r.set(at, p, p.Leader, without(p.Replicas, m.Add))
	case unwanted && r.serves(p.Leader) && !p.InISR(m.Add):
		r.change(at, p, goals.Cancel, nil)
	case problem != "" && !w.last.closing:
		return blockedBy(problem)
	}
	return outcome{status: proceeds}
}

// finish makes the second step of a move, or takes the first one back if no goal wants it any more.
func (r *round) finish(t *image.Topic, at goals.Partition, p *image.Partition, m goals.Move) outcome {
	unwanted, old := !wanted(r.state, t, m), without(p.Replicas, m.Add)
	missing := r.missing(p, m.Remove, m.Add)
	var reason string
	switch {
	case !p.HasReplica(m.Remove) && (unwanted || !p.InISR(m.FinalReplicas[0])): // only the order is left
		return outcome{status: done}
	case r.unheardOf(p.ISR...):
		return outcome{status: unheard}
	case !r.serves(p.Leader):
		reason = leaderless
	case unwanted && p.Leader != m.Add && r.missing(p, m.Add, m.Remove) == goals.None:
		return r.set(at, p, p.Leader, old)
	case missing == goals.None:
		return r.set(at, p, r.successor(r.state, m.FinalReplicas, p), m.FinalReplicas)
	case missing != m.Add && r.state.Drain[missing] && !r.paused: // the new replica replaces that one instead
		return r.set(at, p, p.Leader, without(p.Replicas, missing))
	default:
		reason = waitsToDrop(missing)
	}
	r.list(at, m, reason)
	return blockedBy(reason)
}

// missing returns the replica that has to be in sync before one may go for another, or None. A copy in sync
// stays while any is missing.
func (r *round) missing(p *image.Partition, goes, stays int32) int32 {
	valuable := p.InISR(goes) && r.live(goes)
	for _, id := range p.Replicas {
		if needed := id == stays || valuable && id != goes; needed && !(p.InISR(id) && r.serves(id)) {
			return id
		}
	}
	return goals.None
}

func waitsToDrop(missing int32) string {
	return fmt.Sprintf("It drops a replica only once the one on broker %d is in sync; "+
		"wait for that, or run `yakt drain %[1]d`.", missing)
}

// elect gives a partition the leader that it should have.
func (r *round) elect(at goals.Partition, p *image.Partition) outcome {
	if leader := r.successor(r.state, p.Replicas, p); leader != p.Leader && p.HasLeader() && p.InISR(leader) {
		return r.set(at, p, leader, p.Replicas)
	}
	return outcome{status: done}
}

// moveLeaders takes leaders off demoted brokers, and returns others to their preferred ones. Partitions
// take turns, since some may wait for long. A turn lasts for several checks.
func (r *round) moveLeaders() {
	v := r.balancer.survey
	evens := len(r.balancer.plan.tasks)+len(r.state.Moves) == 0 && r.balancer.plan.waits == ""
	var onTurn []goals.Partition
	defer func() { v.misled = slices.Insert(v.misled, 0, onTurn...) }()
	for range len(v.misled) {
		if r.full() {
			r.others[proceeds]++
			return
		}
		at := v.misled[0]
		v.misled = v.misled[1:]
		t, p := r.partition(at)
		if _, moving := r.step.After.Moves[at]; p == nil || r.changed[at] || moving && !r.state.Demote[p.Leader] ||
			!r.misled(r.state, p, evens && r.state.Rebalances(t.Name)) {
			continue
		}
		r.balancer.worked = true
		if o := r.elect(at, p); o.status != done {
			r.note(&r.others, at, o)
			if h := r.balancer.objections[at]; o.status == proceeds && (h == nil || h.settles == 0 && h.checks < checksInATurn) {
				onTurn = append(onTurn, at)
			} else {
				v.misled = append(v.misled, at)
			}
		}
	}
}
