package agreement

import "slices"

// Both quorums are Raft, with one change of voters at a time. Each step is one exchange among the hosts
// that can reach each other at that moment.

// replica returns the directory on which a host takes part in Raft, or nil.
func (h *host) replica() *replica {
	switch {
	case h.runs == Apache:
		return &h.apache
	case h.runs == RoleYAKt && h.data.log != nil && h.entry == nil:
		return &h.data
	}
	return nil
}

// voters returns those in the log of a host that takes part in Raft.
func (h *host) voters() []Voter {
	switch log := h.replica().log; {
	case log == nil:
		return nil
	case h.runs == Apache:
		return log.voters
	default:
		return log.members
	}
}

// names reports whether a voter is a directory of a host. A static quorum knows only node ids.
func (v Voter) names(h *host, r *replica) bool {
	return v.ID == h.id && (v.Directory == "" || v.Directory == r.dir)
}

func (h *host) among(voters []Voter) bool {
	return slices.ContainsFunc(voters, func(v Voter) bool { return v.names(h, h.replica()) })
}

// talksTo reports whether two hosts run the same Raft. A controller that was formatted with
// --standalone keeps to itself.
func (h *host) talksTo(other *host) bool {
	a, b := h.replica(), other.replica()
	return a != nil && b != nil && h.runs == other.runs &&
		(h == other || h.runs == RoleYAKt || !a.log.isForeign() && !b.log.isForeign())
}

// serves reports whether a host is the active controller.
func (h *host) serves() bool { return h.leads && (h.runs == Apache || h.listed == nil) }

// elect lets a host stand for election.
func (w *world) elect(c *host, reach []*host) {
	own := c.replica()
	if own == nil || !c.among(c.voters()) {
		return
	}
	asked := slices.DeleteFunc(slices.Clone(reach), func(h *host) bool { return !c.talksTo(h) || !h.among(c.voters()) })
	epoch := own.epoch + 1
	for _, h := range asked {
		epoch = max(epoch, h.replica().epoch+1)
	}
	wins := w.most(c.voters(), func(_ Voter, h *host) bool {
		return slices.Contains(asked, h) && !h.replica().log.newerThan(own.log)
	})
	if !wins && (w.preVotes || c.runs == RoleYAKt) {
		return
	}
	for _, h := range asked {
		h.replica().epoch, h.leads = epoch, false
	}
	if wins {
		w.trace("node %d (%s) leads in epoch %d", c.id, c.runs, epoch)
		c.leads, c.commit, c.replay = true, nil, false
		w.news++
		if w.append(c); c.serves() && !own.log.foreign {
			w.require(nothingIsLost, c, own.log, w.committed)
		}
	}
}

// append adds a record to the log of a leader, and returns it.
func (w *world) append(l *host) *record {
	own := l.replica()
	r := own.log.next(own.epoch)
	if l.runs == Apache {
		r.last, r.rollback = nil, nil
	} else if l.serves() && r.last == nil {
		r.voters = r.members
	}
	own.log = r
	return r
}

// replicate sends the log of a leader to a host. Any of Apache's controllers may follow as an observer.
func (w *world) replicate(l, h *host) {
	if !l.leads || l == h || !l.talksTo(h) {
		return
	}
	from, to := l.replica(), h.replica()
	switch {
	case l.runs == RoleYAKt && !h.among(from.log.members) && !h.among(from.log.learners):
	case to.epoch > from.epoch:
		l.leads = false
		if !h.among(l.voters()) {
			from.epoch = to.epoch
		}
	case l.runs == RoleYAKt && to.log.origin != from.log.origin:
		end(logsNeverMix, "node %d replicates to node %d, which has another raft log", l.id, h.id)
	default:
		to.log, to.epoch, h.leads, h.replay = from.log, from.epoch, false, false
	}
}

// flush replicates, and reports whether the whole log of the leader is then committed.
func (w *world) flush(l *host, reach []*host) bool {
	for _, h := range reach {
		w.replicate(l, h)
	}
	if !l.leads {
		return false
	}
	own := l.replica()
	if !w.most(l.voters(), func(v Voter, h *host) bool {
		return l.talksTo(h) && v.names(h, h.replica()) && h.replica().log == own.log && h.replica().epoch == own.epoch
	}) {
		return false
	}
	l.commit = own.log
	promised := own.log
	if l.runs == RoleYAKt && own.log.last != nil {
		promised = own.log.last
		defer w.beginRollback(l, promised.rollback, promised.voters)
	}
	if !l.serves() || promised.foreign || w.committed.has(promised) {
		return true
	}
	if w.committed != nil && promised.epoch < w.committed.epoch {
		w.require(oneSideCommits, l, promised, w.committed)
	}
	w.require(nothingIsLost, l, promised, w.committed)
	w.committed, w.rounds = promised, len(promised.places)
	return true
}

// mayChange reports whether a host leads, and may change its voters.
func (w *world) mayChange(l *host, reach []*host) bool {
	return l.leads && w.flush(l, reach) && l.leads
}

// fetch lets the broker ask a host. It follows a leader unless it knows a later epoch. Only Apache's
// controllers send records that are not committed.
func (w *world) fetch(h *host) {
	b := &w.broker
	if h.runs == Waiting && h.apache.log != nil && b.committed != nil {
		w.show(h, BrokerEvidence(h.describe(), b.log.epoch, b.log.end, b.committed.end), b.log == b.committed, b.committed)
	}
	if !h.serves() || h.commit == nil || h.commit.foreign || b.log != nil && b.log.epoch > h.replica().epoch {
		return
	}
	w.require(brokersKeepAll, h, h.replica().log, b.committed)
	if h.commit.has(b.committed) {
		b.log, b.committed = h.commit, h.commit
	}
	if h.runs == Apache {
		b.log = h.apache.log
	}
}
