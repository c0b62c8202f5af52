package quorum

import (
	"slices"
	"time"

	"yakt/records"
)

// A new member does not vote before it has caught up. A vote counts at once, so members with empty
// logs could become the majority.

const (
	// progressPollInterval is how often the leader checks the progress of non-voters.
	progressPollInterval = 100 * time.Millisecond
	// maxPromotionLag is how far a member may be behind the leader, in time, to become a voter.
	maxPromotionLag = time.Second
)

// promoter makes voters of non-voters that have caught up, while this node leads.
func (q *Quorum) promoter() {
	var seen lag
	for {
		var tick <-chan time.Time
		if _, leads := q.log.Leading(); leads && q.hasNonVoters() {
			seen.note(time.Now(), q.log.LastIndex())
			q.promote(&seen)
			tick = time.After(progressPollInterval)
		} else {
			seen = lag{}
		}
		select {
		case <-tick:
		case <-q.wake:
		case <-q.ctx.Done():
			return
		}
	}
}

func (q *Quorum) hasNonVoters() bool {
	members, _ := q.log.Members()
	return slices.ContainsFunc(members, func(m Member) bool { return !m.Voter })
}

// promote makes the first non-voter that has caught up a voter.
func (q *Quorum) promote(seen *lag) {
	select {
	case q.changing <- struct{}{}:
		defer func() { <-q.changing }()
	default:
		return // at the next tick
	}
	members, version := q.log.Members()
	for _, m := range members {
		if m.Voter || !q.hasCaughtUp(m.ReplicaKey, seen) {
			continue
		}
		_, err := q.log.Change(Change{Kind: AddVoter, Server: m.ReplicaKey, Address: m.Configured}, version)
		if err != nil {
			q.logger.Warn("raftlog: cannot promote a member to voter yet", "node", m.String(), "err", err)
			return
		}
		q.logger.Info("raftlog: member caught up and is now a voter", "node", m.String())
		return
	}
}

// hasCaughtUp reports whether a member has answered lately and lacks only entries of the last
// promotionLag.
func (q *Quorum) hasCaughtUp(server records.ReplicaKey, seen *lag) bool {
	p, ok := q.log.Progress(server)
	return ok && p.Match > 0 && time.Since(p.Answered) <= maxPromotionLag && seen.within(p.Match)
}

// lag remembers where the log ended lately. It turns an index into a delay.
type lag struct {
	ends []logEnd // oldest first
}

type logEnd struct {
	at    time.Time
	index uint64
}

func (g *lag) note(now time.Time, index uint64) {
	g.ends = append(g.ends, logEnd{now, index})
	for len(g.ends) > 1 && now.Sub(g.ends[0].at) > maxPromotionLag {
		g.ends = g.ends[1:]
	}
}

// within reports whether the log ended at index within the last promotionLag.
func (g *lag) within(index uint64) bool { return len(g.ends) > 0 && index >= g.ends[0].index }
