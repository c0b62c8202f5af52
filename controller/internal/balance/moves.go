package balance

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/controller/internal/goals"
	"yakt/controller/query"
)

// A move adds one replica, and removes at most one. So neither its end nor its cancellation leaves
// fewer replicas in sync than before. It passes through three rounds at least:
//
//	announce  the writer stores the move, and throttles its new replica
//	start     the reassignment begins; brokers would otherwise apply it before the throttle
//	clean up  the reassignment has ended in some way, so the move and its throttle go

const (
	// A broker sends two moves and receives two at a time. A partition that takes less than a second
	// counts as a fifth, because starting it takes longer than copying it.
	slots, largeMove, smallMove = 10, 5, 1
	// maxChanges limits the changes of one round, because each new leader interrupts producers.
	maxChanges = 200
	// maxMoves limits the moves of the whole cluster, because the writer reads them all in each step.
	maxMoves = 200
	// patience is how long the target of a move may not serve. It lets a broker restart.
	patience = time.Minute
	// window is the time in which a new replica has to come closer to its leader.
	window = 30 * time.Second
	// longestEntry is the length that a throttled replica may add to a topic's list.
	longestEntry = len(",2147483647:2147483647")
)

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
	announced          map[goals.Partition]goals.Move // and not started
	sending, receiving map[int32]int                  // slots in use
	stuck              int                            // running moves that will not end by themselves
	active             bool                           // a task has made a step, or waits for a slot
	unheard            bool                           // a task waits until a broker has shown that it serves
}

func newRound(b *Balancer, c *Cluster, s goals.State) *round {
	after := s
	after.Drain, after.Demote, after.Factors = maps.Clone(s.Drain), maps.Clone(s.Demote), maps.Clone(s.Factors)
	after.Moves = map[goals.Partition]goals.Move{}
	blocked := query.NamedPartitions{Count: b.blocked.Count, First: slices.Clone(b.blocked.First)}
	return &round{
		Cluster: c, balancer: b, state: s, paused: s.Paused(c.Image), sizes: b.survey.sizes,
		step: goals.Step{Before: s, After: after}, progress: query.Progress{Blocked: blocked},
		changed: map[goals.Partition]bool{}, announced: map[goals.Partition]goals.Move{},
		sending: map[int32]int{}, receiving: map[int32]int{},
	}
}

func (r *round) change(at goals.Partition, p *image.Partition, kind goals.ChangeKind, replicas []int32) {
	r.changed[at] = true
	change := goals.Change{Partition: at, Epoch: p.PartitionEpoch, Kind: kind, Replicas: replicas}
	r.step.Changes = append(r.step.Changes, change)
}

// weight returns the slots that the move of some bytes takes.
func weight(s goals.State, sz *sizes, bytes int64) int {
	if sz.complete() && bytes < s.BytesPerSecond() {
		return smallMove
	}
	return largeMove
}

// keep stores a move, and counts its slots. Without a leader it copies nothing, and takes none.
func (r *round) keep(at goals.Partition, p *image.Partition, m goals.Move) {
	r.step.After.Moves[at] = m
	if r.live(p.Leader) {
		taken := weight(r.state, r.sizes, r.sizes.of(at))
		r.sending[p.Leader] += taken
		r.receiving[m.Add] += taken
	}
}

// watch is what the balancer has seen of a running move.
type watch struct {
	served    time.Time // when its target last did, with the replica's directory online
	at        time.Time // when the present window began, with the next three
	size, gap int64
	rate      int64
	alone     bool  // it was too slow, so its target gets no other move
	needs     int64 // a rate, because it is too slow even so
}

// superviseMoves cleans up after moves that have ended, and cancels those that must not go on.
func (r *round) superviseMoves() {
	watches, slow := map[replica]*watch{}, map[int32]bool{}
	for _, at := range slices.SortedFunc(maps.Keys(r.state.Moves), goals.Partition.Compare) {
		m := r.state.Moves[at]
		t, p := r.partition(at)
		switch {
		case t == nil || p.Reassigning() && !m.Runs(p): // somebody else has taken the partition
			continue
		case !p.Reassigning() && !p.HasReplica(m.Add):
			r.announced[at] = m
			continue
		case !p.Reassigning():
			if !r.paused && wanted(r.state, t, m) {
				r.elect(at, p)
			}
			continue
		}
		r.keep(at, p, m)
		w := r.observe(at, p, m)
		watches[replica{at, m.Add}] = w
		r.progress.Running = append(r.progress.Running, query.RunningMove{
			Topic: t.Name, Partition: at.ID, From: m.Remove, To: m.Add,
			Bytes: r.sizes.of(at), Copied: r.sizes.copied(at, m.Add),
		})
		room, _ := r.sizes.room(m.Add, (r.state.DiskLimit()+100)/2) // halfway from the limit to a full disk
		fills := room < r.sizes.of(at)-r.sizes.copied(at, m.Add)
		unwanted := !wanted(r.state, t, m) || r.Now.Sub(w.served) > patience || fills || w.alone && slow[m.Add]
		switch {
		case !r.live(p.Leader):
			// Without a leader, a cancellation could elect any replica.
			r.stuck++
			name(&r.progress.Blocked, t, at.ID, "Its leader does not serve; the move goes on once it has one.")
			continue
		case unwanted && r.serves(p.Leader) && !p.InISR(m.Add):
			r.change(at, p, goals.Cancel, nil)
		case w.needs > 0:
			r.stuck++
			name(&r.progress.Blocked, t, at.ID, r.tooSlow(m.Add, w.needs))
		}
		if w.alone {
			slow[m.Add], r.receiving[m.Add] = true, slots
		}
	}
	r.balancer.watches = watches
}

// tooSlow says what helps a new replica that needs a higher rate.
func (r *round) tooSlow(broker int32, needs int64) string {
	if _, own := r.Image.Config(image.ConfigBroker, fmt.Sprint(broker), goals.RateConfig); own {
		return fmt.Sprintf("Its replica on broker %d does not catch up, and that broker has its own %s; "+
			"raise or delete that config.", broker, goals.RateConfig)
	}
	r.progress.RateNeeded = max(r.progress.RateNeeded, needs)
	return fmt.Sprintf("Its replica on broker %d does not catch up at this rate; run `yakt goals --rate %dMiB`.",
		broker, needs>>20+1)
}

// wanted reports whether a goal may still need a move.
func wanted(s goals.State, t *image.Topic, m goals.Move) bool {
	return !s.Drain[m.Add] && (s.Drain[m.Remove] || s.Even && m.Remove != goals.None || s.Factors[t.ID] != 0)
}

// observe notes whether the target of a running move serves, and whether it gains on the leader.
func (r *round) observe(at goals.Partition, p *image.Partition, m goals.Move) *watch {
	w := r.balancer.watches[replica{at, m.Add}]
	if w == nil {
		w = &watch{served: r.Now}
	}
	if dir, _ := p.Directory(m.Add); r.serves(m.Add) && r.online(m.Add, dir) {
		w.served = r.Now
	}
	size, rate := r.sizes.of(at), r.state.BytesPerSecond()
	copied, copying := r.sizes.behind[replica{at, m.Add}]
	switch passed := r.sizes.at.Sub(w.at); {
	case !copying || !r.sizes.complete() || !r.live(p.Leader):
		w.at, w.needs = time.Time{}, 0
		return w
	case w.at.IsZero() || rate != w.rate || size-copied < w.gap && passed >= window:
		w.needs = 0
	case passed < window:
		return w
	case w.alone:
		// Retention can hide what is written, and a move reaches only four fifths of its rate.
		w.needs = max((size-w.size)/int64(passed/time.Second), rate) * 3 / 2
	default:
		w.alone = true
	}
	w.at, w.size, w.gap, w.rate = r.sizes.at, size, size-copied, rate
	return w
}

// elect gives a partition the leader that it should have, if there is evidence that it serves.
func (r *round) elect(at goals.Partition, p *image.Partition) {
	if leader := r.successor(r.state, p.Replicas, p); leader != p.Leader && r.serves(leader) && !r.changed[at] {
		r.change(at, p, goals.Elect, nil)
	}
}

// demote takes leaders off demoted brokers.
func (r *round) demote() {
	v := r.balancer.survey
	for ; len(v.demoted) > 0 && len(r.step.Changes) < maxChanges; v.demoted = v.demoted[1:] {
		if _, p := r.partition(v.demoted[0]); p != nil && r.state.Demote[p.Leader] {
			r.balancer.worked = true
			r.elect(v.demoted[0], p)
		}
	}
	r.active = r.active || len(v.demoted) > 0
}

// startTasks makes the next step of each task that can make one, and drops those that are over.
func (r *round) startTasks() {
	b := r.balancer
	for _, t := range b.plan.tasks { // announced moves have their slots already
		if m, ok := r.announced[t.Partition]; ok {
			r.advance(t, &m)
		}
	}
	b.plan.tasks = slices.DeleteFunc(b.plan.tasks, func(t task) bool {
		free := func(id int32) bool { return r.receiving[id] < slots && !slices.Contains(t.from, id) }
		copies := slices.ContainsFunc(t.to, func(id int32) bool { return !slices.Contains(t.from, id) })
		switch _, moving := r.step.After.Moves[t.Partition]; {
		case moving:
			return false
		case r.changed[t.Partition] || len(r.step.Changes) >= maxChanges,
			copies && (len(r.step.After.Moves)-r.stuck >= maxMoves || !slices.ContainsFunc(t.to, free)):
			r.active = true
			return false
		}
		over := r.advance(t, nil)
		b.worked = b.worked || over
		return over
	})
}

// advance makes the next step of a task if it is safe. It starts a move only if that was announced.
func (r *round) advance(task task, announced *goals.Move) (over bool) {
	at := task.Partition
	t, p := r.partition(at)
	if t == nil || p.Reassigning() || !task.onTheWay(p.Replicas) || slices.Equal(p.Replicas, task.to) {
		return true
	}
	m, replicas := r.next(p, task.to)
	if r.heldBack(p, m) {
		return false
	}
	if reason := r.danger(t, at, p, m, replicas, announced); reason != "" {
		if announced == nil {
			name(&r.progress.Blocked, t, at.ID, reason)
		}
		return false
	}
	r.active = true
	switch takes := weight(r.state, r.sizes, r.sizes.of(at)); {
	case m.Add == goals.None:
		r.change(at, p, goals.Assign, replicas)
	case announced != nil && announced.Add == m.Add && announced.Remove == m.Remove:
		r.keep(at, p, *announced)
		r.change(at, p, goals.Assign, replicas)
	case announced == nil && r.sending[p.Leader]+takes <= slots && r.receiving[m.Add]+takes <= slots:
		r.keep(at, p, m)
		r.balancer.survey.incoming[m.Add] += r.sizes.space(at)
	}
	return false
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
	return best, replicas
}

// heldBack reports whether a step waits for repairs, or for the first signs of its brokers.
func (r *round) heldBack(p *image.Partition, m goals.Move) bool {
	for _, id := range append([]int32{m.Add}, p.ISR...) {
		if r.live(id) && !r.serves(id) {
			r.unheard = true
			return true
		}
	}
	v := r.balancer.survey
	_, lacks := r.lacks(p)
	repairs := lacks && (!p.InISR(m.Remove) || !r.live(m.Remove))
	if v.lacking == 0 || repairs || m.Add == goals.None || !p.HasLeader() {
		return false
	}
	if r.progress.Reason == "" {
		r.progress.Reason = repairsNote(v)
	}
	return true
}

func repairsNote(v *survey) string {
	return fmt.Sprintf("Only repairs run while a partition lacks a replica in sync. That applies to %d now, "+
		"for example on broker %d; wait for that broker, or drain it.", v.lacking, v.absent)
}

// danger says why the next step of a partition is not safe, or "" if it is.
func (r *round) danger(
	t *image.Topic, at goals.Partition, p *image.Partition, m goals.Move, replicas []int32, announced *goals.Move,
) string {
	if !r.serves(p.Leader) || p.RecoveryState != image.Recovered {
		return "It has no leader that serves; start the brokers that `yakt why " + t.Name + "` names."
	}
	if m.Add == goals.None {
		if len(replicas) == len(p.Replicas) {
			return ""
		}
		for _, id := range replicas {
			if !p.InISR(id) || !r.serves(id) {
				return fmt.Sprintf("It drops a replica only once the one on broker %d is in sync; "+
					"wait for that, or run `yakt drain %[1]d`.", id)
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
	switch room, known := r.sizes.room(m.Add, r.state.DiskLimit()); {
	case !r.serves(m.Add):
		return fmt.Sprintf("Broker %d, which is to get it, does not serve.", m.Add)
	case r.stalls(t, p) && !r.state.Stalls:
		return stallReason + " To accept that, run `yakt goals --accept-stalls`."
	case r.state.Planned.Sized && !(known && r.sizes.complete()):
		return noSizes(r.sizes)
	case len(list)+longestEntry >= configs.MaxValue && (announced == nil || !announced.Listed):
		return "The topic's " + goals.ListConfig + " is full; delete the entries that are left over."
	case room < need:
		return fmt.Sprintf("It could fill a disk of broker %d beyond %d %%; free some space, or raise --disk-limit.",
			m.Add, r.state.DiskLimit())
	}
	return ""
}

const stallReason = "It has fewer replicas than its min.insync.replicas, " +
	"so it takes no writes with acks=all while it moves."
