package elections

// This file keeps the time of each wait. No timer runs while a required replica is down, starting or unread, unless the operator
// has set a limit. The timeout is for the replicas that are not required.
//
// The timers live in memory. A new active controller starts them again, which can prolong a wait, but never cuts one short.

import (
	"time"

	"yakt/controller/internal/rules/bestlog"
	"yakt/records"
)

// maxRoundGap is the most that the time between two rounds counts.
const maxRoundGap = 5 * time.Second

// uptime is the time for which a term has run its rounds. The timers use it instead of the wall clock. Otherwise a jump of that
// clock, or a controller that was frozen or without a majority, would time out brokers that nobody has asked.
type uptime = time.Duration

// advanceClock begins a round.
func (r *Recovery) advanceClock(now time.Time) {
	r.rounds++
	r.uptime += min(max(now.Sub(r.lastRound), 0), maxRoundGap)
	r.lastRound = now
}

// timers has the times of one wait.
type timers struct {
	// timedInRound is the latest round in which the election had a default candidate.
	timedInRound int
	// limitStart is since when it has had one without a break, for the same state of the partition.
	limitStart uptime
	// timeoutStart is since when all required replicas have been available as well, or were not needed.
	timeoutStart uptime
}

// decideInTime decides an election that has a default candidate, at the stage that its wait has reached. If the outcome has no
// leader, left is the time until the wait ends, or 0 if no timer ends it.
func (r *Recovery) decideInTime(w *wait, e *bestlog.Election) (_ bestlog.Outcome, left time.Duration) {
	r.restartTimers(w, e.Epochs)
	outcome := w.decideAt(e, bestlog.Waiting)
	if outcome.Leader != records.NoLeader {
		return outcome, 0
	}
	if outcome.EndsAt > bestlog.TimedOut {
		w.timeoutStart = r.uptime
	}

	var end uptime
	switch {
	case outcome.EndsAt == bestlog.TimedOut:
		end = w.timeoutStart + r.cfg.Timeout
	case outcome.EndsAt == bestlog.LimitReached && r.cfg.Limit > 0:
		end = w.limitStart + max(r.cfg.Limit, r.cfg.Timeout) // The limit also ends the wait for the running brokers.
	default:
		return outcome, 0
	}

	// A broker that is slow or has many logs may need longer than the timeout. It is not silent while it makes progress.
	for _, broker := range outcome.Awaited {
		if a := r.access[broker]; a != nil && a.progressAt > 0 {
			end = max(end, a.progressAt+r.cfg.Timeout)
		}
	}

	if r.uptime < end {
		return outcome, end - r.uptime
	}
	return w.decideAt(e, outcome.EndsAt), 0
}

// restartTimers starts the timers again if the answers so far may be void. A timer that went on could end before the brokers
// have been asked again, and elect a log that nobody has compared. The evidence still has the epochs of the last round.
func (r *Recovery) restartTimers(w *wait, epochs bestlog.Epochs) {
	hadBreak := w.timedInRound == 0 || w.timedInRound != r.rounds-1
	if hadBreak || epochs.Partition != w.evidence.Epochs.Partition {
		w.limitStart = r.uptime
	}
	if hadBreak || epochs != w.evidence.Epochs {
		w.timeoutStart = r.uptime
	}
	w.timedInRound = r.rounds
}

// decideAt decides an election at a stage, and records that stage for the writer, which repeats the decision.
func (w *wait) decideAt(e *bestlog.Election, stage bestlog.WaitStage) bestlog.Outcome {
	w.evidence.Stage = stage
	w.evidence.Epochs = e.Epochs
	e.Stage = stage
	return e.Decide()
}
