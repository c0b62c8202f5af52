package election

import (
	"slices"

	"yakt/records"
)

// This file has YAKt's side of the model. Its nodes carry out the decisions as package combined does.

// node is a node of YAKt.
type node struct {
	machine
	log    log     // its copy of Apache's log, or the log that it gives back
	quorum *quorum // the one that it has joined

	// These end with the process.
	epoch   int32 // in which it stands or leads; 0: none
	voters  []int32
	granted []int32
	term    *Term
}

// quorum is a correct Raft among the nodes that have joined it.
type quorum struct {
	log    log
	epoch  int32
	leader *node
	opened int64 // the end of the RetirementRecords
	serves bool
	ended  int32 // the epoch of its last entry
}

func (y *node) stop() { y.epoch, y.voters, y.granted, y.term = 0, nil, nil, nil }

func (y *node) self() records.Voter { return records.Voter{ID: y.id} }

func (w *world) electorate(l log) *Electorate {
	e := &Electorate{Voters: votersOf(w.first...).Voters}
	for _, b := range l {
		for _, r := range b.control {
			e.Apply(r)
		}
	}
	return e
}

// follow copies the log of a leader of either kind, as an observer does.
func (w *world) follow(y *node) {
	if y.quorum != nil || y.epoch != 0 {
		return
	}
	for _, n := range w.old {
		if n.matched != nil && y.reaches(&n.machine) && n.epoch >= y.log.last().Epoch {
			y.log = n.log
		}
	}
	for _, other := range w.yakt {
		if q := other.quorum; q != nil && q.serves && q.ended == 0 && q.leader == other && y.reaches(&other.machine) {
			y.log = q.log[:max(1, len(q.log)-w.IntN(3))]
		}
	}
}

// command is `migrate take-over` with the one check that it never skips.
func (w *world) command(y *node) {
	waiting := slices.DeleteFunc(slices.Clone(w.yakt), func(o *node) bool { return o.quorum != nil || !y.reaches(&o.machine) })
	if y.quorum != nil || Majority(len(waiting), len(w.yakt)) {
		w.campaign(y)
	}
}

// campaign begins an election, to take over or to give the log back.
func (w *world) campaign(y *node) {
	if y.epoch != 0 || y.quorum != nil && y.quorum.ended == 0 {
		return
	}
	voters, from := IDs(w.electorate(y.log).Voters), y.log.last().Epoch
	if y.quorum != nil {
		from = y.quorum.ended
	}
	var answers []int32
	for _, n := range w.old {
		if slices.Contains(voters, n.id) && y.reaches(&n.machine) {
			answers = append(answers, n.epoch)
		}
	}
	if epoch, err := CandidateEpoch(len(voters), from, answers); err == nil {
		w.logf("node %d stands in epoch %d among %v", y.id, epoch, voters)
		y.epoch, y.voters = epoch, voters
	}
}

// request sends Vote to a voter, or BeginQuorumEpoch once the node has won.
func (w *world) request(y *node, n *combined) {
	switch {
	case y.epoch == 0 || !y.reaches(&n.machine) || !slices.Contains(y.voters, n.id):
	case y.term != nil:
		if w.hear(n, y.epoch, y.id); n.epoch > y.epoch {
			y.stop()
		}
	case w.vote(n, y.id, y.epoch, y.log.last()) && !slices.Contains(y.granted, n.id):
		if y.granted = append(y.granted, n.id); Majority(len(y.granted), len(y.voters)) {
			w.win(y)
		}
	}
	if q := w.serving(); q != nil && n.epoch > q.epoch {
		w.fail(brokersFollow, "node %d has epoch %d, and the serving quorum %d", n.id, n.epoch, q.epoch)
	}
}

func (w *world) win(y *node) {
	w.logf("node %d wins epoch %d at %v", y.id, y.epoch, y.log.last())
	if y.quorum != nil {
		y.term = GiveBack(y.voters, y.log.positions())
		return
	}
	opening := w.electorate(y.log).RetirementRecords(y.self(), y.granted)
	y.log = y.log.with(y.epoch, int64(len(opening)), opening...)
	y.term = Retire(y.voters, y.log.positions())
}

// serve answers the Fetch of an old node.
func (w *world) serve(y *node, n *combined) (_ response, ok bool) {
	if q := y.quorum; q != nil && q.serves && q.ended == 0 {
		if w.hear(n, q.epoch, q.leader.id); q.leader == y && n.epoch == q.epoch {
			if !q.log.startsWith(n.log) && n.read-q.opened > Margin {
				panic(ending{name: endsBeyondMargin})
			}
			return answer(q.log, q.log.last().End, n.log), true
		}
	}
	if y.term == nil || n.epoch != y.epoch || !slices.Contains(y.voters, n.id) {
		return response{}, false
	}
	reply := y.term.Fetch(n.id, n.log.last())
	if reply.Follows {
		return response{log: append(slices.Clip(n.log), y.log[reply.Next+1:]...)}, true
	}
	return response{truncate: reply.Truncate}, true
}

// heartbeat is a request of a broker, which looks for its leader among the voters that it knows.
func (w *world) heartbeat(n *combined) {
	for _, y := range w.yakt {
		if y.id == n.leader && y.term != nil && n.reaches(&y.machine) && slices.Contains(w.votersKnownTo(n), y.id) {
			y.term.BrokerCalled(n.id)
		}
	}
}

// lead takes the next step of a term.
func (w *world) lead(y *node, overdue bool) {
	if !y.up || y.term == nil {
		return
	}
	if overdue {
		y.term.Overdue()
	}
	switch to := y.term.NextConfirmationOffset(); {
	case y.quorum != nil && (overdue || len(y.term.Lacking()) == 0):
		for _, n := range w.old { // EndQuorumEpoch
			n.fetched = n.fetched && !(n.epoch == y.epoch && y.reaches(&n.machine) && slices.Contains(w.votersKnownTo(n), n.id))
		}
		y.stop()
	case to > 0:
		if gap := to - y.term.End(); gap > 0 {
			y.log = y.log.with(y.epoch, gap)
			y.term.Appended(y.log.last())
		}
		y.log = y.log.with(y.epoch, 2, SoleVoterRecords(y.self())...)
		y.term.Appended(y.log.last())
	case y.term.Done():
		w.continueLog(y)
	}
}

func (w *world) continueLog(y *node) {
	w.logf("node %d continues the log at %v", y.id, y.log.last())
	for _, n := range w.old {
		obeys := slices.Contains(w.votersKnownTo(n), y.id) && y.log.startsWith(n.log)
		if !obeys && n.read >= y.term.End() && n.read-y.term.retirementEnd > Margin && w.unheard(y, n) {
			panic(ending{name: endsBeyondMargin})
		}
	}
	epoch := y.epoch + 10_000_000
	first := &records.LeaderChange{LeaderID: y.id, Voters: []int32{y.id}, Continues: new(records.Continuation)}
	y.quorum = &quorum{log: y.log.with(epoch, 1, first), epoch: epoch, leader: y, opened: y.term.retirementEnd}
	w.rounds++
	y.stop()
}

// unheard reports whether a term can know nothing about a node, or has given up waiting for it.
func (w *world) unheard(y *node, n *combined) bool {
	v := y.term.voters[n.id]
	return v == nil || v.offered < y.term.End() || y.term.margins >= maxMargins
}

func (w *world) serving() *quorum {
	for _, y := range w.yakt {
		if q := y.quorum; q != nil && q.serves && q.ended == 0 {
			return q
		}
	}
	return nil
}

// hasMajority reports whether a node reaches a majority of its quorum.
func (w *world) hasMajority(y *node) bool {
	members := slices.DeleteFunc(slices.Clone(w.yakt), func(o *node) bool { return o.quorum != y.quorum || !y.reaches(&o.machine) })
	return y.quorum != nil && y.quorum.ended == 0 && Majority(len(members), len(w.yakt))
}

// run lets a node join a quorum, lead it, commit in it, and announce its leader.
func (w *world) run(y *node, elect bool) {
	for _, other := range w.yakt {
		if q := other.quorum; y.quorum == nil && q != nil && q.ended == 0 && y.reaches(&other.machine) {
			y.stop()
			y.quorum = q
		}
	}
	if !w.hasMajority(y) {
		return
	}
	q := y.quorum
	if !q.serves {
		q.serves, q.log = true, q.log.with(q.epoch, 1, votersOf(w.yaktIDs()...))
	}
	if q.leader != y && (elect || !y.reaches(&q.leader.machine)) {
		q.epoch, q.leader = q.epoch+1, y
		q.log = q.log.with(q.epoch, 1, &records.LeaderChange{LeaderID: y.id, Voters: w.yaktIDs()})
	}
	if q.leader == y {
		q.log = q.log.with(q.epoch, 1)
		w.commit(q.log, y.id)
	}
	for _, n := range w.old {
		if y.reaches(&n.machine) && (n.leader == nobody || slices.Contains(w.yaktIDs(), n.leader)) {
			w.hear(n, q.epoch, q.leader.id)
		}
	}
}

// rollback commits the last entry, if all old nodes follow the leader.
func (w *world) rollback(y *node) {
	q := y.quorum
	if !w.hasMajority(y) || !q.serves || q.leader != y {
		return
	}
	var ids []int32
	for _, n := range w.old {
		if ids = append(ids, n.id); !y.reaches(&n.machine) || n.epoch != q.epoch || n.log.last().Epoch != q.epoch {
			return
		}
	}
	w.logf("node %d hands back at %v", y.id, q.log.last())
	q.ended, q.log = q.epoch+10_000_000, q.log.with(q.epoch, 1, votersOf(ids...))
	w.handedBack++
	for _, other := range w.yakt {
		if other.quorum == q {
			other.log = q.log
		}
	}
}

// retire lets a node that has handed back wait again, once Apache has committed behind its log.
func (w *world) retire(y *node) {
	if y.quorum == nil || y.quorum.ended == 0 {
		return
	}
	for _, n := range w.old {
		_, err := CandidateEpoch(1, y.quorum.ended, []int32{n.epoch})
		leads := n.matched != nil && n.epoch > y.quorum.ended && n.committed > y.log.last().End
		if y.reaches(&n.machine) && (leads || err != nil) {
			y.stop()
			y.quorum, y.log = nil, y.log[:1]
			return
		}
	}
}
