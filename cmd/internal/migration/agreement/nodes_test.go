package agreement

import (
	"bytes"
	"slices"
	"strconv"
	"time"

	"yakt/records"
)

// peerStatus is the last answer of a controller to a waiting node.
type peerStatus struct {
	runs    Role
	state   State
	quorum  Quorum
	foreign bool // the truth about its Voters
}

func (w *world) kill(h *host) {
	h.process = process{runs: Silent}
	w.now = w.now.Add(time.Second)
}

// startApache reports whether Apache's controller starts.
func (w *world) startApache(h *host) bool {
	if w.kill(h); h.gone || h.sealed || h.apache.dir == "" || h.data.dir != "" && !h.handedBack {
		return false
	}
	w.trace("node %d starts Apache", h.id)
	h.runs, h.apacheRan = Apache, h.handedBack
	return true
}

// startYAKt starts a node with --take-over.
func (w *world) startYAKt(h *host) {
	if w.kill(h); h.gone {
		return
	}
	w.trace("node %d starts YAKt", h.id)
	if h.apacheRan {
		h.removeData()
	}
	if h.data.dir != "" {
		h.runs, h.replay = RoleYAKt, w.IntN(2) == 0 // a snapshot may have its places
		return
	}
	if !h.sealed {
		h.note = takeOverNote{Promise: Promise{Phase: Open, Attempt: w.now.UnixMilli()}}
	}
	if h.apache.log != nil {
		h.note.voters = h.apache.log.voters
	}
	h.runs, h.evidence, h.hadLeft = Waiting, h.note.evidence, h.note.Phase == Done
	if !h.alone {
		h.seen = slices.Repeat([]peerStatus{{runs: Apache}}, len(w.hosts)) // until it knows better
	}
}

func (h *host) removeData() { h.volume = volume{apache: h.apache, sealed: h.sealed, note: h.note} }

// giveBack is `yakt migrate seal --undo`.
func (w *world) giveBack(h *host) {
	if w.kill(h); h.sealed && h.note.KeepsSeal(h.id) == "" {
		w.trace("node %d is unsealed", h.id)
		h.sealed, h.note = false, takeOverNote{}
	}
}

func (h *host) describe() Log {
	l := Log{Node: h.id, Directory: h.apache.dir}
	if log := h.apache.log; log != nil {
		l.LastEpoch, l.End, l.Epoch, l.Voters = log.epoch, log.end, h.apache.epoch, log.voters
	}
	return l
}

// facts returns what a waiting node decides on.
func (h *host) facts() (State, View) {
	v := View{Rehearsed: h.rehearsed, AcceptLoss: h.acceptLoss, OthersNamed: !h.alone}
	for id, s := range h.seen {
		switch {
		case id == int(h.id):
		case s.runs == Waiting:
			v.Peers = append(v.Peers, s.state)
		case s.runs == RoleYAKt:
			v.Quorums = append(v.Quorums, s.quorum)
		case s.runs == Apache:
			v.ApacheNearby = true
		}
	}
	return AsParticipant(State{Log: h.describe(), Promise: h.note.Promise, Fit: !h.unfit, Committed: h.committed}, v), v
}

// status returns the answer of a host to its peers.
func (h *host) status() peerStatus {
	s := peerStatus{runs: h.runs, quorum: Quorum{Address: strconv.Itoa(int(h.id)), Voters: h.note.voters}}
	s.foreign = h.apache.log.isForeign()
	switch {
	case h.runs == Waiting:
		s.state, _ = h.facts()
	case h.runs != RoleYAKt || h.data.log == nil:
	case h.entry != nil:
		s.runs = Silent
	case (h.replay || h.listed != nil) && h.note.place.End > 0:
		s.quorum.Epoch, s.quorum.Places = h.data.epoch, []Place{h.note.place}
	case h.replay:
		s.quorum.Epoch, s.quorum.Replaying = h.data.epoch, true
	default:
		s.quorum.Epoch, s.quorum.Places = h.data.epoch, h.data.log.places
	}
	return s
}

// poll lets a waiting node ask the others. Those out of reach give no answer, or have given an old one.
func (w *world) poll(h *host, reach []*host) {
	for id := range h.seen {
		if slices.Contains(reach, w.hosts[id]) {
			h.seen[id] = w.hosts[id].status()
		} else if w.IntN(2) == 0 {
			h.seen[id] = peerStatus{runs: Silent}
		}
	}
	h.committed = KnownEvidence(h.facts())
}

// show gives evidence to a waiting node. If it names a record exactly, and comes from the quorum that
// the node's log is of, the node must act on it.
func (w *world) show(h *host, e Evidence, exact bool, committed *record) {
	h.committed = h.committed.Merge(e)
	if own := h.apache.log; exact && !own.foreign && !committed.foreign && committed.has(h.shown) &&
		committed.origin == own.origin && committed.epoch-h.apache.epoch < 1000 {
		h.shown = committed
	}
}

// rehearse lets a waiting node ask the first of Apache's leaders that it reaches.
func (w *world) rehearse(h *host, reach []*host) {
	i := slices.IndexFunc(reach, func(l *host) bool { return l.runs == Apache && l.leads && l.commit != nil })
	if h.noRehearsal = ""; i < 0 || h.alone || h.apache.log == nil || h.note.Phase == Done {
		return
	}
	l := reach[i]
	var e Evidence
	e, h.noRehearsal = LeaderEvidence(h.describe(), l.apache.epoch, l.commit.end, l.voters())
	w.show(h, e, h.noRehearsal == "", l.commit)
	unreachable := func(v Voter) bool { return w.hosts[v.ID].runs == Silent }
	h.rehearsed = h.rehearsed || h.noRehearsal == "" && !slices.ContainsFunc(l.voters(), unreachable)
}

// decide is one step of a waiting node.
func (w *world) decide(h *host) {
	own, v := h.facts()
	if through := JoinAddresses(own, v); len(through) > 0 {
		w.trace("node %d leaves, to join through %v", h.id, through)
		for id, s := range h.seen {
			if s.foreign && len(s.quorum.Voters) > 0 && slices.Contains(through, s.quorum.Address) && own.Phase != Done &&
				!h.apache.log.foreign && !h.acceptLoss {
				end(logsNeverMix, "node %d joins the log of a new format", h.id)
			}
			if s.runs != Apache && (s.runs != RoleYAKt || slices.Contains(through, s.quorum.Address)) {
				h.joinsThrough = append(h.joinsThrough, w.hosts[id])
			}
		}
		h.runs, h.sealed, h.note.Phase = RoleYAKt, h.apache.dir != "", Done
		w.news++
		return
	}
	next := NextPromise(own, v)
	if own.Phase != Done {
		h.note.evidence = h.evidence
	}
	if next == own.Promise {
		return
	}
	w.trace("node %d, whose log ends at %d of epoch %d, notes %+v", h.id, own.End, own.LastEpoch, next)
	w.news++
	h.note.Promise, h.sealed = next, true
	for _, p := range append(v.Peers, own) {
		if p.Node == next.Vote.Node {
			h.note.candidate = p.Directory
		}
		own.Epoch = max(own.Epoch, p.Epoch)
	}
	if w.fragile && next.Vote != (Vote{}) && next.Vote.Node != h.id {
		h.cutOff = w.IntN(2) == 0
	}
	if next.Phase == Won {
		w.win(h, own.Epoch)
	}
}

// win continues the log of a node in a new raft log.
func (w *world) win(h *host, highestEpoch int32) {
	old := h.apache.log
	if w.requireEvidence(h, old); old.foreign && !h.alone {
		end(logsNeverMix, "node %d continues the log of a new format", h.id)
	}
	w.now = w.now.Add(time.Second)
	r := old.next(records.Restoration{Time: w.now}.Epoch(highestEpoch))
	h.data = replica{dir: w.newDir(), log: r, epoch: r.epoch}
	h.note.Phase, h.note.place = Done, Place{LastEpoch: old.epoch, End: old.end, Epoch: r.epoch}
	r.places, r.origin = append(slices.Clone(old.places), h.note.place), r
	r.members, r.learners, r.last, r.rollback = []Voter{{ID: h.id, Directory: h.data.dir}}, nil, nil, nil
	h.runs, h.listed = RoleYAKt, old.voters
}

// join lets a node without a data directory ask a leader that one of its peers names.
func (w *world) join(h *host, reach []*host) {
	for _, l := range reach {
		names := func(p *host) bool { return l.talksTo(p) && p.data.log.origin == l.data.log.origin }
		if l.runs == RoleYAKt && slices.ContainsFunc(h.joinsThrough, names) {
			if dir := w.newDir(); w.admit(l, Voter{ID: h.id, Directory: dir}, reach) {
				w.requireEvidence(h, l.data.log)
				h.data = replica{dir, l.data.log, l.data.epoch}
				return
			}
		}
	}
}

// admit adds a member that does not vote yet. It first removes another directory with that node id.
func (w *world) admit(l *host, member Voter, reach []*host) bool {
	if l.id == member.ID || !w.remove(l, member.ID, reach) {
		return false
	}
	w.trace("node %d admits node %d", l.id, member.ID)
	w.news++
	r := w.append(l)
	r.learners = append(without(r.learners, member.ID), member)
	return w.mayChange(l, reach)
}

// remove removes a node from either quorum, and reports whether that is committed.
func (w *world) remove(l *host, id int32, reach []*host) bool {
	if !w.mayChange(l, reach) {
		return false
	}
	if r := w.append(l); l.runs == Apache {
		r.voters = without(r.voters, id)
	} else {
		r.members, r.learners = without(r.members, id), without(r.learners, id)
	}
	return w.mayChange(l, reach)
}

// promote lets YAKt's leader give a vote to a member that has caught up.
func (w *world) promote(l *host, reach []*host) {
	for _, v := range l.data.log.learners {
		if h := w.hosts[v.ID]; w.mayChange(l, reach) && h.data.log == l.data.log && h.data.dir == v.Directory {
			r := w.append(l)
			r.members, r.learners = append(slices.Clone(r.members), v), without(r.learners, v.ID)
			w.news++
			return
		}
	}
}

// awaitVoters lets the winner serve once most of Apache's voters have joined.
func (w *world) awaitVoters(h *host) {
	if h.listed != nil && w.committedIn(h) && w.most(h.listed, func(v Voter, _ *host) bool {
		return len(without(h.data.log.members, v.ID)) < len(h.data.log.members)
	}) {
		h.listed = nil
		w.news++
	}
}

func (w *world) committedIn(h *host) bool {
	return slices.ContainsFunc(w.hosts, func(l *host) bool { return l.leads && l.commit == h.data.log })
}

// origin is what a node tells the leader about its log.
func (h *host) origin() records.Origin {
	p := h.data.log.places[len(h.data.log.places)-1]
	return records.Origin{Offset: p.End, LastEpoch: p.LastEpoch, Epoch: p.Epoch}
}

// proposeRollback is `yakt migrate out --yes`. It only appends the last entry.
func (w *world) proposeRollback(l *host, reach []*host) {
	if l.runs != RoleYAKt || !l.serves() || l.data.log.foreign || len(l.data.log.learners) > 0 {
		return
	}
	if w.append(l); !w.mayChange(l, reach) { // the active controller has written its voters
		return
	}
	w.trace("node %d proposes the last entry", l.id)
	w.now = w.now.Add(time.Second)
	r := w.append(l)
	r.last, r.voters = r, handedBack(r.members)
	r.rollback = w.newRollback(r.prev.end, r.epoch)
}

func (w *world) newRollback(offset int64, epoch int32) *records.Rollback {
	h, err := records.NewRollback(offset, epoch, records.Restoration{Time: w.now}, nil)
	if err != nil {
		panic(err)
	}
	return h
}

func handedBack(members []Voter) (voters []Voter) {
	for _, m := range members {
		voters = append(voters, Voter{ID: m.ID, Directory: handedBackDir(m.Directory)})
	}
	return voters
}

func (w *world) beginRollback(h *host, entry *records.Rollback, voters []Voter) {
	w.trace("node %d begins to hand back", h.id)
	h.entry, h.entryVoters, h.leads = entry, voters, false
	w.news++
}

// askPeer lets a node without a leader look for a rollback that it has missed.
func (w *world) askPeer(h, peer *host) {
	var entry *records.Rollback
	var voters []Voter
	own, last := h.data.log, h.data.log.last
	switch {
	case peer.runs == RoleYAKt && peer.entry != nil:
		entry, voters = peer.entry, peer.entryVoters
	case peer.runs == Apache:
		var stored int32
		if last != nil {
			stored = last.rollback.Epoch
		}
		switch ProveRollback(h.data.epoch, stored, ApachePeer{
			Epoch: peer.apache.epoch, Leads: peer.leads && peer.commit != nil,
			RunsOnHandedBack: func() bool { return peer.among(handedBack(own.members)) },
		}) {
		case OwnEntry:
			entry, voters = last.rollback, last.voters
		case LeadersVoters:
			voters = peer.voters()
		case OwnVoters:
			voters = handedBack(own.members)
		}
	}
	if !slices.Contains(voters, Voter{ID: h.id, Directory: handedBackDir(h.data.dir)}) {
		return
	}
	if entry == nil {
		entry = w.newRollback(0, 0)
		entry.Epoch = peer.apache.epoch
	}
	w.beginRollback(h, entry, voters)
}

// finishRollback writes Apache's directory. One batch stands for the node's own log.
func (w *world) finishRollback(h *host) {
	own, last := h.data.log, h.data.log.last
	var stored *records.Rollback
	if last != nil {
		own, stored = last.prev, last.rollback
	}
	batches, _ := h.entry.Log(func(yield func(records.Batch, error) bool) { yield(nil, nil) }, stored)
	var log *record
	for b := range batches {
		switch {
		case b == nil:
			log = own
		case stored != nil && bytes.Equal(b, stored.Last):
			log = last
		default:
			log = own.next(h.entry.Last.LeaderEpoch())
			log.voters = h.entryVoters
		}
	}
	if log != nil && log.voters[0].Directory == "" { // the node refuses, and advises a new format
		return
	}
	w.trace("node %d hands back; the whole log: %t", h.id, log == last)
	h.apache = replica{dir: handedBackDir(h.data.dir), log: log, epoch: h.entry.Epoch}
	h.sealed, h.note, h.handedBack = false, takeOverNote{}, true
	w.news++
}

// run lets a host do all that it does by itself, with the hosts that it reaches.
func (w *world) run(h *host, reach []*host) {
	if h.cutOff {
		reach = []*host{h}
	}
	switch {
	case h.runs == Silent:
	case h.runs == Waiting:
		if w.IntN(2) == 0 {
			w.fetch(h)
		}
		w.poll(h, reach)
		w.rehearse(h, reach)
		w.decide(h)
	case h.runs == RoleYAKt && h.entry != nil:
		if !h.handedBack {
			w.finishRollback(h)
		}
	case h.runs == RoleYAKt && h.data.log == nil:
		w.join(h, reach)
	case h.leads:
		w.append(h)
		if !w.flush(h, reach) {
			h.leads = h.leads && len(reach) < len(w.hosts) && w.IntN(2) == 0 // it notices that sooner or later
			w.news++
		} else if h.runs == RoleYAKt && h.leads {
			w.awaitVoters(h)
			w.promote(h, reach)
		}
	case !slices.ContainsFunc(reach, func(l *host) bool { return l.leads && h.follows(l) }):
		w.elect(h, reach)
		for _, peer := range reach {
			if h.runs == RoleYAKt && h.entry == nil && !h.leads && h.among(slices.Concat(h.data.log.learners, h.voters())) {
				w.askPeer(h, peer)
			}
		}
	case h.runs == RoleYAKt:
		w.awaitVoters(h)
	}
}

// follows reports whether a host takes the records of a leader.
func (h *host) follows(l *host) bool {
	return l.talksTo(h) && h.replica().epoch <= l.replica().epoch &&
		(l.runs == Apache || h.among(l.data.log.members) || h.among(l.data.log.learners))
}
