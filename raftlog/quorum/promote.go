package quorum

// This file lets the leader make voters of new members, once they have caught up with its log. They must not vote
// sooner: a vote counts at once, so members with empty logs could become the majority.
// See docs/design/raft-quorum.md#the-operator-changes-the-members.

import (
	"slices"
	"time"

	"yakt/records"
)

const (
	// progressPollInterval is how often the leader checks the progress of members that it waits for.
	progressPollInterval = 100 * time.Millisecond
	// maxPromotionLag is how far a member may be behind the leader, in time, to become a voter.
	maxPromotionLag = time.Second
)

// promoteLoop makes voters of non-voters that have caught up, while this node leads. It runs until the log ends.
func (q *Quorum) promoteLoop() {
	var history logEndHistory
	for {
		// Without anybody to promote, this channel stays nil, and only Changed wakes the loop.
		var nextPoll <-chan time.Time
		if q.isLeader() && q.hasNonVoters() {
			history.observe(time.Now(), q.log.LastIndex())
			q.promoteOne(&history)
			nextPoll = time.After(progressPollInterval)
		} else {
			history = logEndHistory{}
		}

		select {
		case <-nextPoll:
		case <-q.changed:
		case <-q.ctx.Done():
			return
		}
	}
}

// hasNonVoters reports whether a committed member has no vote yet.
func (q *Quorum) hasNonVoters() bool {
	members, _ := q.log.Members()
	return slices.ContainsFunc(members, func(m Member) bool { return !m.Voter })
}

// promoteOne makes a voter of the first non-voter that has caught up. During another change of the members it does
// nothing, and the next poll tries again.
func (q *Quorum) promoteOne(history *logEndHistory) {
	if !q.tryLockChanges() {
		return
	}
	defer q.unlockChanges()

	members, version := q.log.Members()
	ready := slices.IndexFunc(members, func(m Member) bool {
		return !m.Voter && q.hasCaughtUp(m.ReplicaKey, history)
	})
	if ready < 0 {
		return
	}

	member := members[ready]
	promotion := Change{Kind: AddVoter, Server: member.ReplicaKey, Address: member.Configured}
	if _, err := q.log.Change(promotion, version); err != nil {
		q.logger.Warn("raftlog: cannot promote a member to voter yet; the leader tries again automatically",
			"node", member.String(), "err", err)
		return
	}
	q.logger.Info("raftlog: member caught up and is now a voter", "node", member.String())
}

// hasCaughtUp reports whether a member has answered lately, and lacks only entries of the last maxPromotionLag.
func (q *Quorum) hasCaughtUp(server records.ReplicaKey, history *logEndHistory) bool {
	progress, ok := q.log.Progress(server)
	if !ok || progress.Match == 0 {
		return false
	}

	answeredLately := time.Since(progress.Answered) <= maxPromotionLag
	return answeredLately && history.isRecent(progress.Match)
}

// A logEndHistory remembers where the leader's log has ended during the last maxPromotionLag. With it, the index that
// a member has reached tells how far the member is behind in time.
type logEndHistory struct {
	// ends has one element for each poll, oldest first.
	ends []logEnd
}

// A logEnd is the index of the last entry of the leader's log at a time.
type logEnd struct {
	at    time.Time
	index uint64
}

// observe adds the present end of the log, and forgets those that are older than maxPromotionLag.
func (h *logEndHistory) observe(now time.Time, index uint64) {
	h.ends = append(h.ends, logEnd{at: now, index: index})
	for len(h.ends) > 1 && now.Sub(h.ends[0].at) > maxPromotionLag {
		h.ends = h.ends[1:]
	}
}

// isRecent reports whether a log that ends at an index has all that the leader's had at the oldest remembered time.
func (h *logEndHistory) isRecent(index uint64) bool {
	return len(h.ends) > 0 && index >= h.ends[0].index
}
