package balance

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/goals"
	"yakt/controller/query"
)

// A broker deletes an old replica only a minute after a move, and until then its disk is as full as before. So a
// relief is a goal in bytes of replicas, which is fixed at its start, and the disk only decides about the next one.

// Old replicas usually take deletionDelay to free their space. After deletionTime, those of a relief must have.
const deletionDelay, deletionTime = 75 * time.Second, 3 * time.Minute

// considerRelief relieves the fullest disk that can be relieved. One relief runs at a time.
func (w *watching) considerRelief() {
	above := int(w.state.Policies[goals.RelieveAbove])
	for b := range w.Image.Brokers() {
		if n, _ := w.Image.NumReplicas(b.ID); n != w.replicas[b.ID] {
			if n < w.replicas[b.ID] {
				goals.Put(&w.shrank, b.ID, w.Now)
			}
			goals.Put(&w.replicas, b.ID, n)
		}
	}
	full := slices.DeleteFunc(slices.Clone(w.disks), func(d query.Disk) bool {
		return above == 0 || d.Percent < above || w.state.Drain[d.Broker]
	})
	if len(full) == 0 {
		return
	}
	slices.SortStableFunc(full, func(a, b query.Disk) int { return b.Percent - a.Percent })
	restraint := w.restraint(w.state, goals.None, nil)
	surveyed := sync.OnceValue(func() *survey { return w.surveyed(w.state) })
	most := len(w.previews) + 1 + 5_000_000/max(w.Image.NumPartitions(), 1) // each may pass over all partitions
	for _, d := range full {
		intent := query.Intent{Policy: goals.RelieveAbove.String(), Broker: d.Broker}
		_, runs := w.state.Relieve[d.Broker]
		_, again := w.state.Relieved[d.Broker]
		_, previewed := w.previews[subject{d.Broker, d.Path}]
		switch {
		case runs:
		case restraint != "":
			intent.Reason, intent.Held = restraint, true
		case w.state.Rebalance:
			intent.Reason, intent.Held = "It waits for the end of the rebalance.", true
		case w.Now.Sub(w.shrank[d.Broker]).Abs() < deletionDelay:
			intent.Reason = waitsForDeletion
		case len(w.state.Relieve) > 0 || len(w.state.Relieved) > 0 && !again && w.Now.Sub(w.relieved).Abs() < deletionTime:
			intent.Reason = "It waits until the relief of another broker has freed its space." // they may share a disk
		case previewed || len(w.previews) < most:
			intent = w.try(intent, d.Path, func(intent query.Intent) query.Intent { return w.relieve(intent, d.Path, surveyed()) })
		}
		if intent.Reason != "" {
			w.intents = append(w.intents, intent)
		}
	}
}

const waitsForDeletion = "It waits until the broker has deleted the replicas that it no longer has."

// relieve stores the goal that brings a disk below the threshold, or as near to that as others have room.
func (w *watching) relieve(intent query.Intent, path string, v *survey) query.Intent {
	s, broker := w.withGoal(), intent.Broker
	above := int(s.Policies[goals.RelieveAbove])
	d, told := v.sizes.directory(broker, path)
	last, again := s.Relieved[broker]
	relieved, _ := v.sizes.directory(broker, last.Dir)
	intent.Reason, intent.Held = w.restraint(s, goals.None, v), true
	switch {
	case intent.Reason != "" || !told || percent(d.total, d.free) < above:
		return intent
	case !again || relieved.total == 0 || relieved.free+relieved.held >= last.Space:
	case w.Now.Sub(w.relieved).Abs() < deletionTime:
		intent.Reason, intent.Held = waitsForDeletion, false
		return intent
	default:
		intent.Reason = fmt.Sprintf("The last relief has freed no space. The broker may share its file system with others, "+
			"or delete late (log.segment.delete.delay.ms). To try again, run `yakt policy set %s=%s`.",
			goals.RelieveAbove, goals.RelieveAbove.Text(int64(above)))
		return intent
	}
	excess := d.total/100*int64(100-above+goals.ReliefMargin) - d.free
	var replicas []movable
	takers, held := w.takers(s, v, d, nil), d.held
	if takers != nil {
		replicas, held = w.replicasIn(s, v, broker, path)
	}
	tasks, freed := w.shed(s, v, broker, replicas, takers, excess)
	if freed <= d.total/100 {
		intent.Reason = fmt.Sprintf("No other broker can take its replicas and stay below %d %% of a disk of its own, as racks allow; "+
			"add a broker, or free some space.", s.PolicyLimit())
		if held <= d.total/100 {
			intent.Reason = "Other files than its replicas fill the disk; free some space."
		}
		return intent
	}
	w.relieved = w.Now // a small relief ends before the next look
	delete(s.Relieved, broker)
	goals.Put(&s.Relieve, broker, goals.Relief{Dir: path, Keep: held - min(excess, freed), Space: d.free + d.held - freed/2})
	w.agree(s, v, workPlan{tasks: tasks})
	return intent
}

// movable is a replica that a relief may move.
type movable struct {
	goals.Partition
	bytes int64
}

// replicasIn returns the replicas in a log directory that can move now, the largest first. held also counts
// the others, but not those that are on their way out.
func (c *Cluster) replicasIn(s goals.State, v *survey, broker int32, path string) (all []movable, held int64) {
	c.Image.EachPartition(func(t *image.Topic, id int32, p *image.Partition) bool {
		if !p.HasReplica(broker) {
			return true
		}
		at := goals.Partition{Topic: t.ID, ID: id}
		m, moving := begun(s, at, p)
		if log, told := v.sizes.log(at, broker); told && v.sizes.disks[broker][log.dir].path == path &&
			slices.Contains(m.Target(p), broker) {
			held += log.size
			if _, lacks := c.lacks(p, goals.None); log.size > 0 && !moving && !lacks && !p.Reassigning() && !c.stalls(t, p) {
				all = append(all, movable{at, log.size})
			}
		}
		return true
	})
	slices.SortStableFunc(all, func(a, b movable) int { return cmp.Compare(b.bytes, a.bytes) })
	return all, held
}

// taker is a broker that may get the replicas of a relief.
type taker struct {
	id          int32
	room, total int64
}

// takers returns the brokers that stay clearly below the threshold, with the room that other tasks leave them. One
// with as many bytes free as the full disk may share its pool, and a copy would then take the last of that.
func (c *Cluster) takers(s goals.State, v *survey, full directory, others []task) (all []taker) {
	limit, promised := s.PolicyLimit(), map[int32]int64{}
	shares := func(d directory) bool { return max(d.free-full.free, full.free-d.free) <= full.free/20 }
	c.eachCopy(goals.State{}, v.sizes, others, func(_, to int32, bytes int64) { promised[to] += bytes })
	for _, b := range c.brokers(s) {
		var tightest taker // the broker chooses the directory
		for i, d := range v.sizes.dirs[b.ID] {
			if room := d.free - d.total/100*int64(100-limit) - v.incoming[b.ID] - promised[b.ID]; i == 0 || room < tightest.room {
				tightest = taker{b.ID, room, d.total}
			}
		}
		if tightest.room > 0 && b.Open && !b.Drain && !b.Spare && !slices.ContainsFunc(v.sizes.dirs[b.ID], shares) {
			all = append(all, tightest)
		}
	}
	return all
}

// shed returns the tasks that take some bytes off a broker, or as many as fit elsewhere. It passes over a replica
// that is larger than necessary while smaller ones may do. Each goes to the broker that then has most of its disk left.
func (c *Cluster) shed(s goals.State, v *survey, broker int32, replicas []movable, takers []taker, bytes int64) (
	tasks []task, freed int64,
) {
	taken := map[goals.Partition]bool{}
	move := func(r movable) {
		_, p := c.partition(r.Partition)
		inRack := map[string]int{}
		for _, id := range p.Replicas {
			inRack[c.rack(id)]++
		}
		cost := v.sizes.space(r.Partition)
		othersLead := slices.ContainsFunc(p.Replicas, func(id int32) bool { return id != broker && !s.Demote[id] })
		var best *taker
		for i := range takers {
			t := &takers[i]
			if t.room >= cost && (best == nil || float64(t.room-cost)/float64(t.total) > float64(best.room-cost)/float64(best.total)) &&
				!p.HasReplica(t.id) && (othersLead || !s.Demote[t.id]) &&
				(c.rack(t.id) == c.rack(broker) || inRack[c.rack(t.id)] < inRack[c.rack(broker)]) {
				best = t
			}
		}
		if best != nil && !taken[r.Partition] && freed < bytes {
			to := slices.Clone(p.Replicas)
			to[slices.Index(to, broker)] = best.id
			tasks, taken[r.Partition] = append(tasks, task{r.Partition, p.Replicas, to}), true
			best.room, freed = best.room-cost, freed+r.bytes
		}
	}
	var smaller int64
	for _, r := range replicas {
		smaller += r.bytes
	}
	for _, r := range replicas {
		if smaller -= r.bytes; freed+r.bytes <= bytes || freed+smaller < bytes {
			move(r)
		}
	}
	for _, r := range slices.Backward(replicas) { // racks or room have kept some of the smaller ones
		if freed < bytes {
			move(r)
		}
	}
	return tasks, freed
}

// addRelief adds the tasks of the stored reliefs to a plan. A rest of a hundredth of the disk is worth no move.
func (c *Cluster) addRelief(s goals.State, v *survey, w *workPlan) {
	for broker, relief := range s.Relieve { // there is at most one
		d, _ := v.sizes.directory(broker, relief.Dir)
		if !v.sizes.complete() || !c.live(broker) || v.lacking > 0 {
			w.waits = cmp.Or(c.restraint(s, goals.None, v), repairsNote(v))
			continue
		}
		if replicas, held := c.replicasIn(s, v, broker, relief.Dir); held-relief.Keep > d.total/100 {
			planned := map[goals.Partition]bool{}
			for _, t := range w.tasks {
				planned[t.Partition] = true
			}
			replicas = slices.DeleteFunc(replicas, func(r movable) bool { return planned[r.Partition] })
			tasks, _ := c.shed(s, v, broker, replicas, c.takers(s, v, d, w.tasks), held-relief.Keep)
			w.tasks = append(tasks, w.tasks...)
		}
	}
}

// endReliefs ends those that a fresh plan has no task for.
func (r *round) endReliefs() {
	for broker := range r.state.Relieve {
		open := r.balancer.plan.waits != "" ||
			slices.ContainsFunc(r.balancer.plan.tasks, func(t task) bool { return slices.Contains(without(t.from, t.to...), broker) })
		for _, m := range r.state.Moves {
			open = open || m.Remove == broker
		}
		if !open {
			r.step.After.EndRelief(broker)
		}
	}
}
