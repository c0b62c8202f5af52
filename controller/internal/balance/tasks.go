package balance

import (
	"cmp"
	"fmt"
	"slices"

	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/controller/internal/goals"
	"yakt/controller/query"
)

// longestEntry is the length that a throttled replica may add to a topic's list.
const longestEntry = len(",2147483647:2147483647")

// startTasks makes the next step of each task that can make one, and drops those that are over.
func (r *round) startTasks() {
	b := r.balancer
	for _, t := range b.plan.tasks { // announced moves have their slots already
		if m, ok := r.announced[t.Partition]; ok && r.advance(t, &m).status == proceeds {
			r.others[proceeds]++
		}
	}
	b.plan.tasks = slices.DeleteFunc(b.plan.tasks, func(t task) bool {
		free := func(id int32) bool { return r.receiving[id] < slots && !slices.Contains(t.from, id) }
		copies := slices.ContainsFunc(t.to, func(id int32) bool { return !slices.Contains(t.from, id) })
		switch _, moving := r.step.After.Moves[t.Partition]; {
		case moving:
			return false
		case r.changed[t.Partition] || r.full(),
			copies && (len(r.step.After.Moves)-r.moves[blocked] >= maxMoves || !slices.ContainsFunc(t.to, free)):
			r.others[proceeds]++
			return false
		}
		o := r.advance(t, nil)
		r.note(&r.others, t.Partition, o)
		b.worked = b.worked || o.status == done
		return o.status == done
	})
}

// advance makes the next step of a task if it is safe. It starts a move only if that was announced.
func (r *round) advance(task task, announced *goals.Move) outcome {
	at := task.Partition
	t, p := r.partition(at)
	if t == nil || p.Reassigning() || !task.onTheWay(p.Replicas) || slices.Equal(p.Replicas, task.to) {
		return outcome{status: done}
	}
	m, replicas := r.next(p, task.to)
	if r.unheardOf(m.Add) || r.unheardOf(p.ISR...) {
		return outcome{status: unheard}
	}
	if reason := r.holdsAll(p, m); reason != "" {
		r.progress.Reason = cmp.Or(r.progress.Reason, reason)
		return outcome{status: blocked}
	}
	if reason := r.danger(t, at, p, m, replicas, announced); reason != "" {
		return blockedBy(reason)
	}
	switch takes := weight(r.state, r.sizes, r.sizes.of(at)); {
	case m.Add == goals.None:
		return r.set(at, p, r.successor(r.state, replicas, p), replicas)
	case announced != nil && announced.Add == m.Add && announced.Remove == m.Remove:
		m.Listed = announced.Listed
		r.occupy(at, p, m)
		r.change(at, p, goals.Start, append(slices.Clone(p.Replicas), m.Add))
	case announced == nil && r.sending[p.Leader]+takes <= slots && r.receiving[m.Add]+takes <= slots:
		r.occupy(at, p, m)
		r.balancer.survey.incoming[m.Add] += r.sizes.space(at)
	}
	return outcome{status: proceeds}
}

// next returns the next move towards some replicas, and the list after it. Without anything to add,
// all that remains happens at once. It prefers a move that replaces a replica that is out of sync,
// because any other would wait for that repair, and then one that loses no rack.
func (r *round) next(p *image.Partition, to []int32) (best goals.Move, replicas []int32) {
	best, replicas = goals.Move{Add: goals.None, Remove: goals.None}, to
	removals := without(p.Replicas, to...)
	if len(p.Replicas) < len(to) {
		removals = []int32{goals.None}
	}
	most := -1
	for _, add := range without(to, p.Replicas...) {
		for _, remove := range removals {
			list := append(slices.Clone(p.Replicas), add)
			if i := slices.Index(list, remove); i >= 0 {
				list[i], list = add, list[:len(list)-1]
			}
			merit := min(r.racks(list), r.racks(p.Replicas))
			if !p.InISR(remove) || !r.live(remove) {
				merit += len(list)
			}
			if merit > most {
				best, replicas, most = goals.Move{Add: add, Remove: remove}, list, merit
			}
		}
	}
	if len(replicas) == len(to) && len(without(to, replicas...)) == 0 {
		replicas = to
	}
	if best.Add != goals.None && !slices.Equal(replicas, append(slices.Clone(p.Replicas), best.Add)) {
		best.FinalReplicas = replicas
	}
	return best, replicas
}

// holdsAll returns a reason for a move to wait that applies to all of its kind, or "".
func (r *round) holdsAll(p *image.Partition, m goals.Move) string {
	v := r.balancer.survey
	_, lacks := r.lacks(p, goals.None)
	repairs := lacks && (!p.InISR(m.Remove) || !r.live(m.Remove))
	switch {
	case m.FinalReplicas != nil && len(r.Outdated) > 0:
		return outdatedNote(r.Outdated[0])
	case r.automaticWait(m) != "":
		return r.automaticWait(m)
	case v.lacking > 0 && !repairs && m.Add != goals.None && p.HasLeader():
		return repairsNote(v)
	}
	return ""
}

func outdatedNote(voter int32) string {
	return fmt.Sprintf("Replicas move once controller %d has registered with this release, since an older one would "+
		"misread the moves; upgrade it, or run `yakt quorum remove %[1]d` if it is gone.", voter)
}

func repairsNote(v *survey) string {
	return fmt.Sprintf("Only repairs run while a partition lacks a replica in sync. That applies to %d now, "+
		"for example on broker %d; wait for that broker, or drain it.", v.lacking, v.absent)
}

// danger says why the next step of a partition is not safe, or "" if it is.
func (r *round) danger(
	t *image.Topic, at goals.Partition, p *image.Partition, m goals.Move, replicas []int32, announced *goals.Move,
) string {
	// After an unclean election a leader serves at once, but reports its recovery only when its ISR next changes.
	if !r.serves(p.Leader) {
		return "It has no leader that serves; start the brokers that `" + query.Command("why", []string{t.Name}) + "` names."
	}
	if m.Add == goals.None {
		if len(replicas) == len(p.Replicas) {
			return ""
		}
		for _, id := range replicas {
			if !p.InISR(id) || !r.serves(id) {
				return waitsToDrop(id)
			}
		}
		if len(replicas) < r.minISR(t, replicas...) {
			return "It would have fewer replicas than its min.insync.replicas; lower that first."
		}
		return ""
	}
	need := r.balancer.survey.incoming[m.Add]
	if announced == nil {
		need += r.sizes.space(at)
	}
	list, _ := r.Image.Config(image.ConfigTopic, t.Name, goals.ListConfig)
	limit := r.state.DiskLimit()
	if r.state.IsAutomatic(m.Remove) {
		limit = r.state.PolicyLimit()
	} else if r.balancer.plan.relieved[m.Add] {
		limit = hardLimit(r.state)
	}
	switch room, known := r.sizes.room(m.Add, limit); {
	case !r.serves(m.Add):
		return fmt.Sprintf("Broker %d, which is to get it, does not serve.", m.Add)
	case r.stalls(t, p) && r.state.IsAutomatic(m.Remove):
		return fmt.Sprintf("%s No policy accepts that; to do so, run `yakt drain %d --accept-stalls`.", stallReason, m.Remove)
	case r.stalls(t, p) && !r.state.AcceptStalls:
		return stallReason + " To accept that, run `yakt goals --accept-stalls`."
	case r.state.Planned.Sized && !(known && r.sizes.complete()):
		return noSizes(r.sizes)
	case len(list)+longestEntry >= configs.MaxValue && (announced == nil || !announced.Listed):
		return "The topic's " + goals.ListConfig + " is full; delete the entries that are left over."
	case room < need:
		return fmt.Sprintf("It could fill a disk of broker %d beyond %d %%; free some space, or raise --disk-limit.",
			m.Add, limit)
	}
	return ""
}

const stallReason = "It has fewer replicas than its min.insync.replicas, " +
	"so it takes no writes with acks=all while it moves."
