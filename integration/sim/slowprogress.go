package sim

// This file has the invariants of the scenario Slowness. They check the promise of
// docs/reference/balancer.md#the-return-of-leaders, with the times of package elections.

import (
	"fmt"
	"slices"
	"time"

	"yakt/controller/image"
	"yakt/integration/sim/invariant"
)

const (
	// longestTimeout is the most that a broker may take for a request.
	longestTimeout = 30 * time.Second
	// quickHandoverTime is the time in which a partition without a slow replica gets its leader, once the timer has fired.
	quickHandoverTime = 15 * time.Second
	// longestCatchUp is how long elections wait for a broker with other replicas that are out of sync.
	longestCatchUp = 5 * time.Minute
)

// slowProgress is the state of the invariants.
type slowProgress struct {
	// term is that of the active controller, whose timer has run since activeSince.
	term        int32
	activeSince time.Duration
	due         map[partitionKey]*dueElection
}

// dueElection is a preferred leader election that Apache's controller would hold.
type dueElection struct {
	// firesAt is when its timer fires.
	firesAt time.Duration
	// wasBehind says that the preferred leader has had other replicas out of sync meanwhile.
	wasBehind bool
}

func (b *broker) isTooSlow() bool { return b.load.logsLocked || b.load.responseTime() > longestTimeout }

func (w *world) areQuick(brokers ...int32) bool {
	return !slices.ContainsFunc(brokers, func(id int32) bool { return !w.broker(id).load.isQuick() })
}

// handoverTime returns the time within which a broker gives up or takes a leader, whether or not it is slow.
func (b *broker) handoverTime() time.Duration { return max(2*time.Minute, 12*b.load.responseTime()) }

// watchElections checks once a second that no election is overdue.
func (w *world) watchElections() {
	w.after(time.Second, w.watchElections)
	s := w.slow
	n := w.workingController()
	if n == nil {
		clear(s.due)
		return
	}
	if n.term != s.term {
		s.term, s.activeSince = n.term, w.now
		if len(w.elections) > 0 {
			s.activeSince = w.elections[len(w.elections)-1].at
		}
	}

	img := w.oracle.head.Stable()
	isBehind := map[int32]bool{}
	img.EachPartition(func(_ *image.Topic, _ int32, p *image.Partition) bool {
		for _, id := range without(p.Replicas, p.ISR) {
			isBehind[id] = true
		}
		return true
	})
	img.EachPartition(func(t *image.Topic, id int32, p *image.Partition) bool {
		key := partitionKey{t.ID, id}
		if !w.expectsElection(p) {
			delete(s.due, key)
			return true
		}
		if s.due[key] == nil {
			s.due[key] = &dueElection{firesAt: s.nextFiring(w.now)}
		}
		s.due[key].wasBehind = s.due[key].wasBehind || isBehind[p.Preferred()]
		w.checkDueElection(key, p, s.due[key])
		return true
	})
}

// nextFiring returns when the active controller's timer fires next.
func (s *slowProgress) nextFiring(now time.Duration) time.Duration {
	return now + electionInterval - (now-s.activeSince)%electionInterval
}

// expectsElection reports whether Apache's timer would elect the preferred leader, and the controller has no excuse.
func (w *world) expectsElection(p *image.Partition) bool {
	if !p.HasLeader() || p.Leader == p.Preferred() || !p.InISR(p.Preferred()) || w.stats["goals set"] > 0 {
		return false
	}
	leader, successor := w.broker(p.Leader), w.broker(p.Preferred())
	return leader.serves() && successor.serves() && !leader.isTooSlow() && !successor.isTooSlow() && successor.load.trail == 0
}

func (w *world) checkDueElection(key partitionKey, p *image.Partition, due *dueElection) {
	broken := invariant.DueElectionsHappen
	limit := max(w.broker(p.Leader).handoverTime(), w.broker(p.Preferred()).handoverTime())
	if w.areQuick(p.Leader, p.Preferred()) {
		broken, limit = invariant.HandoversAreIndependent, quickHandoverTime
	}
	if due.wasBehind {
		limit += longestCatchUp
	}
	if w.now > due.firesAt+limit {
		violate(broken, "%s lacks its preferred leader %v after the timer has fired at %v; the controller reports %+v",
			w.describePartition(key), limit, due.firesAt, w.leader().ctl.LeaderReturns())
	}
}

// excusedLag returns by how much more than usual a successor may lag, because the answers about its partition were late. It also
// checks that an automatic election has not done without a fresh comparison where it must not.
func (c *changeCheck) excusedLag() time.Duration {
	w := c.o.w
	leader, successor := w.broker(c.before.Leader), w.broker(c.record.Leader)
	if leader.load.logsLocked && w.now-leader.load.lockedSince > lastMoments {
		c.fail(invariant.HungLeadersKeepTheirPartitions, fmt.Sprintf("no election, since a disk of broker %d hangs", leader.id))
	}

	isEarly := c.api == "BalanceLeaders" && w.now < w.slow.activeSince+electionInterval
	if isEarly || w.areQuick(leader.id, successor.id) {
		return 0
	}
	w.count("handovers with a slow broker")
	// A successor may take as long as the leader's answer has. Its own answer takes two round trips, and the leader's answer may be
	// some seconds old when they begin.
	return 2*leader.load.responseTime() + 2*successor.load.responseTime() + 2*lastMoments
}
