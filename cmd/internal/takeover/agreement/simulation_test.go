package agreement

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
)

// The simulation runs a model of Apache's quorum and the agreement on the same directories. Messages
// get lost, and arrive late, twice and in any order. Nodes crash between any two steps, start
// without their volume, and give their directories back.

// entry is one record. Its voters count from there on, as in KIP-853.
type entry struct {
	epoch  int32
	voters []int32
}

type host struct {
	id int32

	// On disk.
	log   []entry
	epoch int32
	note  Note // Open: not sealed

	// In memory.
	yakt      bool // else Apache runs, if the directory is not sealed
	unmounted bool
	fit       bool
	rehearsed bool
	seen      map[int32]State
	committed int64
}

type world struct {
	*rand.Rand
	rules     rules
	hosts     []*host
	leader    *host // Apache's
	committed []entry
	messages  []State
	clock     int64
	winners   []*host
}

func newWorld(seed uint64, r rules) *world {
	w := &world{Rand: rand.New(rand.NewPCG(seed, 0)), rules: r}
	voters := []int32{0, 1, 2, 3, 4}[:1+w.IntN(5)]
	for id := range int32(len(voters) + w.IntN(2)) {
		w.hosts = append(w.hosts, &host{id: id, log: []entry{{0, voters}}, note: Note{Phase: Open}})
	}
	w.committed = []entry{{0, voters}}
	return w
}

func (h *host) last() entry  { return h.log[len(h.log)-1] }
func (h *host) apache() bool { return !h.yakt && h.note.Phase == Open }

func (h *host) state() State {
	if h.unmounted {
		return State{Log: Log{Node: h.id}, Note: Note{Phase: Done}}
	}
	s := State{Log: Log{Node: h.id, LastEpoch: h.last().epoch, End: int64(len(h.log))}, Note: h.note, Fit: h.fit}
	for _, id := range h.last().voters {
		s.Voters = append(s.Voters, Voter{ID: id})
	}
	return s
}

func (h *host) view() View {
	peers := slices.SortedFunc(maps.Values(h.seen), func(a, b State) int { return cmp.Compare(a.Node, b.Node) })
	return View{Peers: peers, Rehearsed: h.rehearsed, Committed: h.committed}
}

// majority reports whether most voters in the log of h agree.
func (w *world) majority(h *host, agrees func(*host) bool) bool {
	voters := h.last().voters
	yes := slices.DeleteFunc(slices.Clone(voters), func(id int32) bool { return !agrees(w.hosts[id]) })
	return len(yes) > len(voters)/2
}

// apacheStep is an election, a new record, or a fetch.
func (w *world) apacheStep(h *host) {
	l := w.leader
	switch {
	case !h.apache():
	case l == nil || w.IntN(20) == 0:
		epoch := slices.MaxFunc(w.hosts, func(a, b *host) int { return cmp.Compare(a.epoch, b.epoch) }).epoch + 1
		own := h.state()
		if w.majority(h, func(v *host) bool {
			s := v.state()
			if v.apache() && (v == h || w.IntN(4) > 0) {
				v.epoch = epoch
			}
			return v.epoch == epoch && cmp.Or(cmp.Compare(own.LastEpoch, s.LastEpoch), cmp.Compare(own.End, s.End)) >= 0
		}) {
			w.leader, h.epoch, h.log = h, epoch, append(slices.Clone(h.log), entry{epoch, h.last().voters})
		} else if l != nil && l.epoch == epoch {
			w.leader = nil
		}
	case h == l:
		voters := l.last().voters
		other := int32(w.IntN(len(w.hosts)))
		if mayChange := len(w.committed) == len(l.log) && w.IntN(2) == 0; mayChange && !slices.Contains(voters, other) {
			voters = append(slices.Clone(voters), other)
		} else if mayChange && len(voters) > 1 {
			voters = slices.DeleteFunc(slices.Clone(voters), func(id int32) bool { return id == other })
		}
		l.log = append(slices.Clone(l.log), entry{l.epoch, voters})
	case h.epoch <= l.epoch:
		h.epoch, h.log = l.epoch, l.log
	}
	if l = w.leader; l != nil && w.majority(l, func(v *host) bool {
		return len(v.log) == len(l.log) && v.last().epoch == l.epoch
	}) {
		w.committed = l.log
	}
}

// restart ends whatever runs on a host, and starts YAKt or Apache.
func (w *world) restart(h *host, yakt bool) {
	if w.leader == h {
		w.leader = nil
	}
	*h = host{id: h.id, log: h.log, epoch: h.epoch, note: h.note, yakt: yakt, seen: map[int32]State{}}
	if w.clock += 1000; h.note.Phase == Open {
		h.note = Note{Phase: Open, Attempt: w.clock}
	}
}

func (w *world) decide(h *host) {
	if !h.yakt || h.unmounted {
		return
	}
	next := w.rules.next(h.state(), h.view())
	if next.Phase == Won && h.note.Phase != Won {
		w.winners = append(w.winners, h)
	}
	h.note = next
}

func (w *world) step() {
	h := w.hosts[w.IntN(len(w.hosts))]
	switch n := w.IntN(100); {
	case n < 25:
		w.apacheStep(h)
	case n < 28:
		w.restart(h, w.IntN(5) > 0)
		h.unmounted = h.yakt && w.IntN(10) == 0
	case n < 30: // the operator gives the directory back
		if !h.unmounted && h.note.Phase == Sealed && !h.state().Bound(h.view()) {
			h.note.Phase = Open
			w.restart(h, false)
		}
	case !h.yakt:
	case n < 36:
		h.fit, h.rehearsed = w.IntN(10) > 0, w.IntN(2) == 0
	case n < 38:
		h.committed = int64(len(w.committed))
	case n < 40:
		delete(h.seen, int32(w.IntN(len(w.hosts))))
	case n < 55:
		w.messages = append(w.messages, h.state())
	case n < 80 && len(w.messages) > 0:
		m := w.messages[len(w.messages)-1-w.IntN(1+w.IntN(min(len(w.messages), 4<<w.IntN(5))))]
		if m.Node != h.id {
			h.seen[m.Node] = m
		}
	default:
		w.decide(h)
	}
}

// check returns what must never happen.
func (w *world) check() error {
	if len(w.winners) > 1 {
		return fmt.Errorf("two histories: the nodes %d and %d have won", w.winners[0].id, w.winners[1].id)
	}
	for _, h := range w.winners {
		// Two logs with a record of the same offset and epoch are equal up to there.
		if end := len(w.committed); len(h.log) < end || h.log[end-1].epoch != w.committed[end-1].epoch {
			return fmt.Errorf("node %d has won with %v, but Apache has committed %v", h.id, h.log, w.committed)
		}
	}
	return nil
}

// simulate returns the first fault. At the end all hosts run YAKt without faults, so one must win.
func simulate(seed uint64, r rules) (early bool, err error) {
	w := newWorld(seed, r)
	for range w.IntN(1500) {
		if w.step(); w.check() != nil {
			return false, w.check()
		}
	}
	early = len(w.winners) > 0
	for _, h := range w.hosts {
		w.restart(h, true)
		h.fit = true
	}
	for range 10 {
		for _, h := range w.hosts {
			for _, other := range w.hosts {
				if other != h {
					h.seen[other.id] = other.state()
				}
			}
			w.decide(h)
		}
	}
	if len(w.winners) == 0 {
		return early, fmt.Errorf("no node wins; the first one sees %+v", w.hosts[0].view())
	}
	return early, w.check()
}

const seeds = 4000

func TestExactlyOneCompleteLogWins(t *testing.T) {
	amidFaults := 0
	for seed := range uint64(seeds) {
		early, err := simulate(seed, rules{})
		if err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		if early {
			amidFaults++
		}
	}
	if amidFaults < seeds/5 {
		t.Errorf("only %d of %d runs had a winner amid the faults", amidFaults, seeds)
	}
}

func TestSimulationCatchesOneSealedDirectoryLess(t *testing.T) {
	for seed := range uint64(seeds) {
		if _, err := simulate(seed, rules{short: 1}); err != nil {
			t.Logf("seed %d: %v", seed, err)
			return
		}
	}
	t.Error("no run has failed")
}
