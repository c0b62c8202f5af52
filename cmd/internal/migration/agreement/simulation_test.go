package agreement

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
)

// The simulation runs a model of Apache's quorum, a broker and the agreement on the same directories.
// Messages get lost, and arrive late, twice and in any order. Nodes crash between any two steps, start
// without their volume, and give their directories back. Depending on the run, volumes are also
// replaced by old copies, or formatted with --standalone.
//
// It assumes that only YAKt starts on an old copy, and that the copy is of an unsealed directory.
// Apache's own quorum does not survive such copies, and no protocol survives a forgotten vote.

// mishaps are what may happen to volumes in one run.
type mishaps struct{ copies, formats int }

// entry is one record. Its voters count from there on, as in KIP-853.
type entry struct {
	epoch  int32
	voters []int32
}

type host struct {
	id int32
	disk
	backup   []entry // an earlier log
	restored bool

	// In memory.
	yakt      bool // else Apache runs, if the directory is not sealed
	unmounted bool
	fit       bool
	rehearsed bool
	accepts   bool // --accept-loss
	seen      map[int32]State
}

type disk struct {
	log       []entry
	epoch     int32
	note      Note // Open: not sealed
	committed Evidence
	formatted bool  // with --standalone, so the log is of another history
	lonely    bool  // its settings then name no other controller, so nothing keeps it from winning
	joined    *host // the winner, which may be this host

	told int // how many committed records a leader or the broker has shown here; no rule reads it
}

type world struct {
	*rand.Rand
	rules     rules
	left      mishaps
	harmed    bool
	static    bool
	hosts     []*host
	leader    *host // Apache's
	committed []entry
	messages  []State
	clock     int64
	winners   []*host
}

func newWorld(seed uint64, r rules, m mishaps) *world {
	w := &world{Rand: rand.New(rand.NewPCG(seed, 0)), rules: r, left: m}
	voters := []int32{0, 1, 2, 3, 4}[:1+w.IntN(5)]
	w.committed, w.static = []entry{{0, voters}}, w.IntN(3) == 0
	for id := range int32(len(voters) + w.IntN(2)) {
		w.hosts = append(w.hosts, &host{id: id, disk: disk{log: w.committed, note: Note{Phase: Open}}})
	}
	return w
}

func (h *host) last() entry  { return h.log[len(h.log)-1] }
func (h *host) apache() bool { return !h.yakt && h.note.Phase == Open && !h.formatted }

// has reports whether the log has the first n committed records. Two logs with a record of the same
// offset and epoch are equal up to there.
func (w *world) has(h *host, n int) bool {
	return n == 0 || !h.formatted && len(h.log) >= n && h.log[n-1].epoch == w.committed[n-1].epoch
}

func (w *world) describe(h *host) Log {
	directory := func(id int32) string {
		if h.formatted {
			id += 6
		}
		return "abcdefABCDEF"[id : id+1]
	}
	l := Log{Node: h.id, Directory: directory(h.id), LastEpoch: h.last().epoch, End: int64(len(h.log))}
	for _, id := range h.last().voters {
		v := Voter{ID: id}
		if !w.static || h.formatted {
			v.Directory = directory(id)
		}
		l.Voters = append(l.Voters, v)
	}
	return l
}

func (w *world) state(h *host) State {
	if h.unmounted {
		return State{Log: Log{Node: h.id}, Note: Note{Phase: Done}}
	}
	l := w.describe(h)
	return State{Log: l, Note: h.note, Committed: h.committed, Fit: h.fit && !w.rules.mayNotBeAlone(l, w.view(h))}
}

// view has the settings of a cluster that began with more than one voter, or with a single one.
func (w *world) view(h *host) View {
	peers := slices.SortedFunc(maps.Values(h.seen), func(a, b State) int { return cmp.Compare(a.Node, b.Node) })
	return View{Peers: peers, Rehearsed: h.rehearsed, AcceptLoss: h.accepts, OthersNamed: w.namesOthers() && !h.lonely}
}

func (w *world) namesOthers() bool { return len(w.committed[0].voters) > 1 }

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
	case h.formatted && !h.yakt && h.note.Phase == Open: // it leads a quorum of its own
		h.log = append(slices.Clone(h.log), entry{h.last().epoch + int32(w.IntN(2)), h.last().voters})
	case !h.apache():
	case l == nil || w.IntN(20) == 0:
		epoch := slices.MaxFunc(w.hosts, func(a, b *host) int { return cmp.Compare(a.epoch, b.epoch) }).epoch + 1
		if w.majority(h, func(v *host) bool {
			if v.apache() && (v == h || w.IntN(4) > 0) {
				v.epoch = epoch
			}
			return v.epoch == epoch && cmp.Or(cmp.Compare(h.last().epoch, v.last().epoch), len(h.log)-len(v.log)) >= 0
		}) {
			w.leader, h.epoch, h.log = h, epoch, append(slices.Clone(h.log), entry{epoch, h.last().voters})
		} else if l != nil && l.epoch == epoch {
			w.leader = nil
		}
	case h == l:
		voters := l.last().voters
		other := int32(w.IntN(len(w.hosts)))
		mayChange := !w.static && len(w.committed) == len(l.log) && w.IntN(2) == 0
		if mayChange && !slices.Contains(voters, other) {
			voters = append(slices.Clone(voters), other)
		} else if mayChange && len(voters) > 1 {
			voters = slices.DeleteFunc(slices.Clone(voters), func(id int32) bool { return id == other })
		}
		l.log = append(slices.Clone(l.log), entry{l.epoch, voters})
	case h.epoch <= l.epoch:
		h.epoch, h.log = l.epoch, l.log
	}
	if l = w.leader; l != nil && w.majority(l, func(v *host) bool {
		return !v.formatted && len(v.log) == len(l.log) && v.last().epoch == l.epoch
	}) {
		w.committed = l.log
	}
}

// restart ends whatever runs on a host, and starts YAKt or Apache.
func (w *world) restart(h *host, yakt bool) {
	if w.leader == h {
		w.leader = nil
	}
	*h = host{id: h.id, disk: h.disk, backup: h.backup, restored: h.restored, seen: map[int32]State{}}
	h.yakt = yakt || h.restored
	if w.clock += 1000; h.note.Phase == Open { // an unsealed directory has no note
		h.note, h.committed, h.told = Note{Phase: Open, Attempt: w.clock}, Evidence{}, 0
	}
}

// mishap replaces the volume of an unsealed directory, or takes a copy of it.
func (w *world) mishap(h *host) {
	switch {
	case h.note.Phase != Open || h.formatted:
	case w.left.formats > 0 && w.namesOthers() && w.IntN(2) == 0:
		w.left.formats, w.harmed = w.left.formats-1, true
		h.disk = disk{log: []entry{{1, []int32{h.id}}}, epoch: h.epoch, note: h.note, formatted: true}
		h.lonely = w.IntN(2) == 0
		w.restart(h, false)
	case h.backup == nil:
		h.backup = h.log
	case w.left.copies > 0:
		w.left.copies, w.harmed = w.left.copies-1, true
		h.log, h.restored = h.backup, true
		w.restart(h, true)
	}
}

// show lets Apache's leader or the broker name the high watermark.
func (w *world) show(h *host) {
	h.told = len(w.committed)
	h.committed = h.committed.With(Evidence{Offset: int64(h.told), Epoch: w.committed[h.told-1].epoch})
}

func (w *world) decide(h *host) {
	if !h.yakt || h.unmounted {
		return
	}
	h.committed = w.rules.known(w.state(h), w.view(h))
	next := w.rules.next(w.state(h), w.view(h))
	if next.Phase == Won && h.note.Phase != Won {
		w.winners, h.joined = append(w.winners, h), h
	}
	h.note = next
}

func (w *world) join(h, winner *host) {
	l := w.describe(winner)
	q := Quorum{Voters: l.Voters, Places: []Place{{LastEpoch: l.LastEpoch, End: l.End, Epoch: 10_000_000}}}
	if h.yakt && !h.unmounted && h.joined == nil && w.rules.refuses(w.state(h), w.view(h), q) == NoRefusal {
		if w.leader == h {
			w.leader = nil
		}
		h.joined, h.note.Phase = winner, Done
	}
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
		if !h.unmounted && h.note.Phase == Sealed && !w.rules.bound(w.state(h), w.view(h)) {
			h.note.Phase = Open
			w.restart(h, false)
		}
	case n < 32:
		w.mishap(h)
	case !h.yakt:
	case n < 38:
		h.fit, h.rehearsed = w.IntN(10) > 0, w.IntN(2) == 0
	case n < 40 && h.joined == nil:
		w.show(h)
	case n < 42:
		delete(h.seen, int32(w.IntN(len(w.hosts))))
	case n < 44 && len(w.winners) > 0:
		w.join(h, w.winners[w.IntN(len(w.winners))])
	case n < 57:
		w.messages = append(w.messages, w.state(h))
	case n < 80 && len(w.messages) > 0:
		m := w.messages[len(w.messages)-1-w.IntN(1+w.IntN(min(len(w.messages), 4<<w.IntN(5))))]
		if m.Node != h.id {
			h.seen[m.Node] = m
		}
	default:
		w.decide(h)
	}
}

// serving returns the winners of the real history that a majority has joined.
func (w *world) serving() []*host {
	return slices.DeleteFunc(slices.Clone(w.winners), func(winner *host) bool {
		return winner.formatted || !w.majority(winner, func(v *host) bool { return v.joined == winner })
	})
}

// check returns what must never happen.
func (w *world) check() error {
	if !w.harmed && len(w.winners) > 1 {
		return fmt.Errorf("two histories: the nodes %d and %d have won", w.winners[0].id, w.winners[1].id)
	}
	for _, h := range w.hosts {
		if h.joined != nil && h.joined.formatted && !h.lonely {
			return fmt.Errorf("node %d continues the log of a new format", h.id)
		}
	}
	for _, h := range w.winners {
		if !w.harmed && !w.has(h, len(w.committed)) {
			return fmt.Errorf("node %d has won with %v, but Apache has committed %v", h.id, h.log, w.committed)
		}
	}
	for _, winner := range w.serving() {
		for _, h := range w.hosts {
			if h.joined == winner && !h.accepts && !w.has(winner, h.told) {
				return fmt.Errorf("node %d serves %v, but node %d was shown %v",
					winner.id, winner.log, h.id, w.committed[:h.told])
			}
		}
	}
	return nil
}

// settle runs YAKt on all hosts without faults, and the broker reaches one of them.
func (w *world) settle(acceptLoss bool) error {
	for _, h := range w.hosts {
		w.restart(h, true)
		h.fit, h.accepts = true, acceptLoss && !h.formatted
		if h.joined == nil {
			w.show(h)
		}
	}
	for range 10 {
		for _, h := range w.hosts {
			for _, other := range w.hosts {
				// The advice is to stop a controller whose log shares no voter with this one.
				if other != h && (!acceptLoss || Related(w.describe(h), w.describe(other))) {
					h.seen[other.id] = w.state(other)
				}
			}
			w.decide(h)
			for _, winner := range w.winners {
				if !acceptLoss || !winner.formatted {
					w.join(h, winner)
				}
			}
		}
	}
	return w.check()
}

// simulate returns the first fault. At the end a log must serve if a majority of its voters is left:
// by itself if it is complete and the settings fit its voters, and otherwise with --accept-loss.
func simulate(seed uint64, r rules, m mishaps) (early bool, err error) {
	w := newWorld(seed, r, m)
	for range w.IntN(1500) {
		if w.step(); w.check() != nil {
			return false, w.check()
		}
	}
	early = slices.ContainsFunc(w.winners, func(h *host) bool { return !h.formatted })
	if err := w.settle(false); err != nil || len(w.serving()) > 0 || w.harmed && early {
		return early, err
	}
	// electable reports whether Apache's own rule would let a host lead.
	electable := func(h *host) bool {
		return !h.formatted && w.majority(h, func(v *host) bool {
			return !v.formatted && compare(w.describe(h), w.describe(v)) >= 0
		})
	}
	complete := func(h *host) bool { return electable(h) && w.has(h, len(w.committed)) }
	shrunk := func(h *host) bool { return !h.formatted && len(h.last().voters) == 1 && w.namesOthers() }
	if slices.ContainsFunc(w.hosts, complete) && !slices.ContainsFunc(w.hosts, shrunk) {
		return early, fmt.Errorf("no node serves, although one has all; the first one sees %+v", w.view(w.hosts[0]))
	}
	if err := w.settle(true); err != nil || len(w.serving()) > 0 || w.harmed && !slices.ContainsFunc(w.hosts, electable) {
		return early, err
	}
	return early, fmt.Errorf("no node serves with --accept-loss; the first one sees %+v", w.view(w.hosts[0]))
}

const seeds = 600

var allMishaps = []mishaps{{}, {copies: 1}, {formats: 1}, {copies: 2}, {copies: 1, formats: 1}}

func TestOnlyACompleteLogServes(t *testing.T) {
	for _, m := range allMishaps {
		amidFaults := 0
		for seed := range uint64(seeds) {
			early, err := simulate(seed, rules{}, m)
			if err != nil {
				t.Fatalf("%+v, seed %d: %v", m, seed, err)
			}
			if early {
				amidFaults++
			}
		}
		if amidFaults < seeds/10 {
			t.Errorf("%+v: only %d of %d runs had a winner amid the faults", m, amidFaults, seeds)
		}
	}
}

func TestSimulationCatchesEachDefect(t *testing.T) {
	for _, defect := range []rules{{short: 1}, {noVeto: true}, {joinAny: true}, {trustSingle: true}, {allRelated: true}} {
		var err error
		for seed := uint64(0); err == nil && seed < 5*seeds; seed++ {
			if _, err = simulate(seed, defect, allMishaps[seed%uint64(len(allMishaps))]); err != nil {
				t.Logf("%+v, seed %d: %v", defect, seed, err)
			}
		}
		if err == nil {
			t.Errorf("no run has failed with %+v", defect)
		}
	}
}
