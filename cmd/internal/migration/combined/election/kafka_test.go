package election

import (
	"slices"

	"yakt/records"
)

// This file has Apache's side of the model: combined nodes that follow KafkaRaftClient of Kafka 4.3.

// batch is a batch of the log. Two logs have the same one only if they have the same pointer.
type batch struct {
	Position
	control []records.ControlRecord
	apaches bool // the model assumes that Apache's own changes of the voters work
}

// log begins with a batch that all nodes have.
type log []*batch

func (l log) last() Position { return l[len(l)-1].Position }

func (l log) with(epoch int32, size int64, control ...records.ControlRecord) log {
	return append(slices.Clip(l), &batch{Position: Position{epoch, l.last().End + size}, control: control})
}

func (l log) startsWith(other log) bool {
	return len(l) >= len(other) && l[len(other)-1] == other[len(other)-1]
}

// endOf returns the end of the latest epoch that is not above the given one.
func (l log) endOf(epoch int32) Position {
	later := slices.IndexFunc(l, func(b *batch) bool { return b.Epoch > epoch })
	if later < 0 {
		return l.last()
	}
	return l[later-1].Position
}

func (l log) positions() (all []Position) {
	for _, b := range l {
		all = append(all, b.Position)
	}
	return all
}

func (p Position) atLeast(other Position) bool {
	return p.Epoch > other.Epoch || p.Epoch == other.Epoch && p.End >= other.End
}

func votersOf(ids ...int32) *records.KRaftVoters {
	r := new(records.KRaftVoters)
	for _, id := range ids {
		r.Voters = append(r.Voters, records.Voter{ID: id})
	}
	return r
}

const nobody = -1

// machine is what all nodes have in common. Machines on different sides cannot reach each other.
type machine struct {
	id   int32
	up   bool
	side int
}

func (m *machine) reaches(other *machine) bool { return m.up && other.up && m.side == other.side }

// combined is a node that is broker and controller.
type combined struct {
	machine
	log           log
	epoch         int32
	voted, leader int32

	// These end with the process.
	committed int64
	fetched   bool            // from its leader, so it refuses pre-votes
	matched   map[int32]int64 // nil unless it leads
	read      int64
	known     []*batch // those with KRaftVoters that it has read
}

func (n *combined) restart() {
	n.up, n.committed, n.fetched, n.matched, n.read, n.known = true, 0, false, nil, 0, nil
	if n.leader == n.id {
		n.enter(n.epoch+1, nobody)
	}
	n.store(n.log)
}

// store replaces the log, as KRaftControlRecordStateMachine sees it.
func (n *combined) store(l log) {
	n.log = l
	known := n.known
	n.known = nil
	for _, b := range l {
		if b.voters() != nil && (b.End > n.read || b.apaches || slices.Contains(known, b)) {
			n.known = append(n.known, b)
		}
	}
	n.read = max(n.read, l.last().End)
}

func (b *batch) voters() []int32 {
	for _, r := range b.control {
		if v, ok := r.(*records.KRaftVoters); ok {
			return IDs(v.Voters)
		}
	}
	return nil
}

func (w *world) votersKnownTo(n *combined) []int32 {
	if len(n.known) == 0 {
		return w.first
	}
	return n.known[len(n.known)-1].voters()
}

func (n *combined) enter(epoch, leader int32) {
	n.epoch, n.voted, n.leader, n.fetched, n.matched = epoch, nobody, leader, false, nil
}

// hear takes the epoch and the leader of a request or a response.
func (w *world) hear(n *combined, epoch, leader int32) {
	switch {
	case epoch > n.epoch:
		n.enter(epoch, leader)
	case epoch < n.epoch || leader == nobody:
	case n.leader == nobody:
		n.leader = leader
	case n.leader != leader:
		w.fail(nobodyHalts, "node %d hears of the leaders %d and %d in epoch %d", n.id, n.leader, leader, epoch)
	}
}

func (w *world) vote(n *combined, candidate, epoch int32, last Position) bool {
	w.hear(n, epoch, nobody)
	granted := n.epoch == epoch && n.leader == nobody &&
		(n.voted == candidate || n.voted == nobody && last.atLeast(n.log.last()))
	if granted {
		n.voted = candidate
	}
	return granted
}

// stand lets a voter time out. Each request gets lost with this chance.
func (w *world) stand(n *combined, loss float64) {
	voters := w.votersKnownTo(n)
	if !n.up || !slices.Contains(voters, n.id) {
		return
	}
	if n.matched != nil {
		n.enter(n.epoch+1, nobody)
	}
	n.fetched = false
	wins := func(grants func(*combined) bool) bool {
		votes := 1
		for _, other := range w.old {
			if other != n && slices.Contains(voters, other.id) && n.reaches(&other.machine) && w.Float64() >= loss {
				if w.hear(n, other.epoch, other.leader); grants(other) {
					votes++
				}
			}
		}
		return Majority(votes, len(voters))
	}
	epoch := n.epoch
	if !wins(func(o *combined) bool {
		w.hear(o, epoch, nobody)
		return !o.fetched && o.matched == nil && n.log.last().atLeast(o.log.last())
	}) || n.epoch != epoch {
		return
	}
	n.enter(epoch+1, nobody)
	n.voted = n.id
	if wins(func(o *combined) bool { return w.vote(o, n.id, epoch+1, n.log.last()) }) && n.epoch == epoch+1 {
		w.logf("node %d leads epoch %d", n.id, n.epoch)
		n.leader, n.matched = n.id, map[int32]int64{}
		w.write(n, 1, &records.LeaderChange{LeaderID: n.id, Voters: voters})
	}
}

func (w *world) write(n *combined, size int64, control ...records.ControlRecord) {
	if n.up && n.matched != nil {
		l := n.log.with(n.epoch, size, control...)
		l[len(l)-1].apaches = true
		n.store(l)
		w.advance(n)
	}
}

// advance commits what a majority has.
func (w *world) advance(n *combined) {
	n.matched[n.id] = n.log.last().End
	voters := w.votersKnownTo(n)
	for i, b := range slices.Backward(n.log) {
		have := slices.DeleteFunc(slices.Clone(voters), func(id int32) bool { return n.matched[id] < b.End })
		if b.Epoch != n.epoch || b.End <= n.committed {
			return
		}
		if Majority(len(have), len(voters)) {
			n.committed = b.End
			w.commit(n.log[:i+1], n.id)
			return
		}
	}
}

// changeVoters adds or removes a voter of a dynamic quorum.
func (w *world) changeVoters(n, other *combined) {
	voters := w.votersKnownTo(n)
	if len(n.known) == 0 || n == other || n.committed < n.log.last().End {
		return
	}
	if i := slices.Index(voters, other.id); i >= 0 {
		voters = slices.Delete(voters, i, i+1)
	} else {
		voters = append(voters, other.id)
	}
	w.write(n, 1, votersOf(voters...))
}

// response answers a Fetch.
type response struct {
	truncate  *Position
	log       log // nil: no records
	committed int64
}

func answer(l log, committed int64, at log) response {
	if l.startsWith(at) {
		return response{log: l, committed: committed}
	}
	return response{truncate: new(l.endOf(at.last().Epoch))}
}

// fetch asks the leader, or else another node for the leader. A flaky response is lost or cut short.
func (w *world) fetch(n *combined, flaky bool) {
	if !n.up || n.matched != nil {
		return
	}
	r, ok := w.askLeader(n)
	switch {
	case !ok:
		if other := pick(w, w.old); n.reaches(&other.machine) {
			w.hear(n, other.epoch, other.leader)
		}
	case flaky && w.IntN(4) == 0:
	case r.truncate != nil:
		end := min(r.truncate.End, n.log.endOf(r.truncate.Epoch).End)
		if end < n.committed {
			w.fail(nobodyHalts, "node %d truncates to %d, below its high watermark %d", n.id, end, n.committed)
		}
		w.logf("node %d truncates from %d to %d", n.id, n.log.last().End, end)
		n.fetched = true
		n.store(slices.DeleteFunc(slices.Clone(n.log), func(b *batch) bool { return b.End > end }))
	case r.log != nil:
		if flaky {
			r.log = r.log[:len(n.log)+w.IntN(len(r.log)-len(n.log)+1)]
		}
		n.store(r.log)
		n.fetched, n.committed = true, max(n.committed, min(r.committed, r.log.last().End))
	}
}

func (w *world) askLeader(n *combined) (_ response, ok bool) {
	for _, leader := range w.old {
		if leader.id == n.leader && n.reaches(&leader.machine) && leader.matched != nil && leader.epoch == n.epoch {
			if leader.log.startsWith(n.log) {
				leader.matched[n.id] = n.log.last().End
				w.advance(leader)
			}
			return answer(leader.log, leader.committed, n.log), true
		}
	}
	for _, y := range w.yakt {
		if y.id == n.leader && n.reaches(&y.machine) {
			return w.serve(y, n)
		}
	}
	return response{}, false
}
