package recovery

// This file has the rule for how long an election waits. Every limit counts from the stored start of the wait, so neither a
// failover nor a crash loop renews it. The only addition is the last call, and those are counted in the metadata too.

import (
	"time"

	"yakt/controller/internal/bestlog"
	"yakt/records"
)

const (
	// lastCall is the time that running brokers get to answer if an election becomes due after their limit. The limit may
	// have passed while the favorite or the controllers were down, so that nobody was asked.
	lastCall = 5 * time.Second
	// maxLastCalls keeps a favorite or a controller that crashes every few seconds from renewing that time for ever.
	maxLastCalls = 3
)

// Limits has the settings that limit the waits.
type Limits struct {
	// Timeout is the limit for a broker that is down. One that runs gets twice as long.
	Timeout time.Duration
	// Startup is the limit for a broker that is recovering its logs, if it is longer than that for a running one.
	Startup time.Duration
	// Session is the brokers' session timeout.
	Session time.Duration
}

// endOf returns the age of a wait at which a stage ends.
func (l Limits) endOf(stage bestlog.Patience) time.Duration {
	switch stage {
	case bestlog.ForAll:
		return l.Timeout
	case bestlog.ForRunning:
		return 2 * l.Timeout
	}
	return max(2*l.Timeout, l.Startup)
}

// stageAt returns the stage of a wait of some age.
func (l Limits) stageAt(age time.Duration) bestlog.Patience {
	stage := bestlog.ForAll
	for stage < bestlog.ForNone && age >= l.endOf(stage) {
		stage++
	}
	return stage
}

// clock keeps the time of one wait.
type clock struct {
	// began is the start of the wait. It is zero until the metadata alone would have elected a leader.
	began time.Time
	// lastCalls counts the last calls of all terms.
	lastCalls int
	// dueSince is since when the election has been due in each round, for the same state of the partition.
	// dueInRound is the latest such round, and called says that this time has had its last call.
	dueSince   time.Time
	dueInRound int
	called     bool
}

// decideInTime decides a contest that has a favorite, at the stage that its wait has reached. If the outcome has no leader,
// deadline says when the wait ends at the latest.
func (r *Recovery) decideInTime(w *wait, p bestlog.Contested, now time.Time) (_ bestlog.Outcome, deadline time.Time) {
	r.noteDue(w, p.State.PartitionEpoch, now)
	decideAt := func(stage bestlog.Patience) bestlog.Outcome {
		w.evidence.Patience = stage
		p.Contest.Patience = stage
		return p.Contest.Decide()
	}

	stage := r.cfg.stageAt(now.Sub(w.began))
	outcome := decideAt(stage)

	endOfLastCall := w.dueSince.Add(min(lastCall, r.cfg.Timeout))
	mayCall := now.Before(endOfLastCall) && (w.called || w.lastCalls < maxLastCalls)
	if outcome.Leader == records.NoLeader || stage <= bestlog.ForRunning || !mayCall {
		return outcome, w.began.Add(r.cfg.endOf(outcome.LastStage))
	}

	outcome = decideAt(bestlog.ForRunning)
	if outcome.Leader == records.NoLeader && !w.called {
		w.called = true
		w.lastCalls++
		r.cohorts.join(w.outage, now)
	}
	return outcome, endOfLastCall
}

// noteDue notes that the metadata alone would elect a leader now. The first time in an outage, that begins the wait.
func (r *Recovery) noteDue(w *wait, partitionEpoch int32, now time.Time) {
	// A time in the future comes from a clock that is or was wrong, and must not prolong the wait.
	if w.began.IsZero() || w.began.After(now) {
		w.began = now
		r.cohorts.join(w.outage, now)
	}

	wasDue := !w.dueSince.IsZero() && w.dueInRound == r.rounds-1 && w.evidence.PartitionEpoch == partitionEpoch
	if !wasDue || w.dueSince.After(now) {
		w.dueSince = now
		w.called = false
	}
	w.dueInRound = r.rounds
	w.evidence.PartitionEpoch = partitionEpoch
}
