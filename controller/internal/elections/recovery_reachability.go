package elections

// This file decides when a broker that the gate cannot reach is reported, and when its replicas that are not required get no timeout.
// In an outage, a firewall looks like late DNS, or a port that is about to open. So only the failures in calm times count for that.

import (
	"cmp"
	"fmt"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/report"
	"yakt/controller/transport"
	"yakt/records"
)

const (
	// unreachableAfter is how long a broker must serve, while all attempts to reach it fail, before it is excused.
	unreachableAfter = time.Minute
	// reportAfter is how long the requests to a broker must fail before an operator is told.
	reportAfter = 10 * time.Second

	// These are the times between two checks of a broker: while the result is open, after a bad one, and after a good one.
	// Each refusal is a line in the broker's log.
	checkInterval        = 2 * time.Second
	blockedCheckInterval = time.Minute
	workingCheckInterval = 5 * time.Minute

	// maxPartialAttempts is the number of attempts in which the timeout of a request grows to maxRequestTimeout.
	maxPartialAttempts = 4
)

// reachability is what this term concludes from the reachability of one broker, and when it checks that again.
type reachability struct {
	// excusedAt is since when elections wait only for the required replicas of the broker, or zero.
	excusedAt time.Time
	// lastErr is the connection or login error that status reports, or nil. It has no effect on elections.
	lastErr error
	// missingPermission is the error of the latest check that the broker has answered, or nil.
	missingPermission error
	// checkedTopic is the topic of the latest check, and expectedPermission is what RecoveryConfig.MayRead has said about it then.
	checkedTopic       records.UUID
	expectedPermission bool
	// wasChecked says that this term has sent a check.
	wasChecked bool
	// wasReached says that the broker has answered any request of this term, and hasAnsweredCheck that one of those was a check.
	wasReached, hasAnsweredCheck bool

	// epoch is the broker epoch to which the other fields belong.
	epoch int64
	// triedSince is the time of the first check since which the broker has served without a break, or zero.
	triedSince time.Time
	// unheardAt is when the broker was last fenced or sent no heartbeats.
	unheardAt time.Time
	// failingFor is how long the requests have kept failing while it has sent heartbeats.
	failingFor time.Duration
	// progressAt is when the process last made progress in describing its logs, or 0.
	progressAt uptime
	// partialAttempts counts the attempts that it has begun to answer since it last finished describing a log.
	partialAttempts int
	// checkedAt is the time of the last check, and pause is the time until the next.
	checkedAt time.Time
	backoff   time.Duration
}

// observe takes the state of the broker and the results of all requests into account. Each round calls it.
func (a *reachability) observe(img *image.Image, b *image.Broker, status report.BrokerStatus, reach brokerinfo.Reachability, now time.Time) {
	if a.epoch != b.Epoch {
		*a = reachability{
			excusedAt: a.excusedAt, lastErr: a.lastErr, missingPermission: a.missingPermission,
			wasChecked: a.wasChecked, hasAnsweredCheck: a.hasAnsweredCheck,
		}
		a.epoch = b.Epoch
	}
	a.wasReached = reach.Reached

	// After a power failure, a new controller finds dead brokers unfenced. Their silence says nothing about the way.
	if b.Fenced || !status.SendsHeartbeats() {
		a.unheardAt = now
	}
	a.failingFor = 0
	if reach.IsFailing() && reach.FailedAt.After(a.unheardAt) {
		a.failingFor = min(now.Sub(reach.FailingSince), now.Sub(a.unheardAt))
	}

	switch {
	case reach.LastErr == nil:
		a.lastErr = nil
	case transport.IsRefusal(reach.LastErr) || (a.failingFor >= reportAfter && reach.FailedAt.Sub(reach.FailingSince) >= reportAfter):
		a.lastErr = fmt.Errorf("cannot fetch the offsets of broker %d: %w", b.ID, reach.LastErr)
	}

	isCalm := status.Condition.Serves() && img.NumLeaderlessOfBroker(b.ID) == 0
	if !isCalm {
		a.triedSince = time.Time{}
	}
	hasBeenCalm := !a.triedSince.IsZero() && now.Sub(a.triedSince) >= unreachableAfter
	switch {
	case hasBeenCalm && reach.HasOnlyFailedSince(a.triedSince):
		a.excusedAt = now
	case reach.Reached || !reach.PendingAt.Before(a.excusedAt):
		a.excusedAt = time.Time{} // The way to the broker may be open, so elections must go on waiting for it.
	}
}

// isExcused reports whether elections do without those logs of the broker that are not required.
func (a *reachability) isExcused() bool { return !a.excusedAt.IsZero() }

// reportedErr returns what an operator has to mend, or nil.
func (a *reachability) reportedErr() error { return cmp.Or(a.lastErr, a.missingPermission) }

// isCheckDue reports whether the pause since the last request has passed.
func (a *reachability) isCheckDue(now time.Time) bool { return now.Sub(a.checkedAt).Abs() >= a.backoff }

// recordCheck records that the broker is checked now.
func (a *reachability) recordCheck(now time.Time) {
	a.wasChecked = true
	if a.triedSince.IsZero() {
		a.triedSince = now
	}
}

// recordDescription records that the broker has finished describing a log.
func (a *reachability) recordDescription(now uptime) {
	a.progressAt = now
	a.partialAttempts = 0
}

// recordPartialResponse records a response after which a log needs more requests. A slow broker is not silent, and a timeout
// in the middle of its answers could cost the only copy. Later attempts do not count, or a broker that always fails the
// same request would keep its partitions offline for ever.
func (a *reachability) recordPartialResponse(beginsAttempt bool, now uptime) {
	if beginsAttempt {
		a.partialAttempts++
	}
	if a.partialAttempts <= maxPartialAttempts {
		a.progressAt = now
	}
}

// recordCheckAnswer records the answer to a check. Only a check sees a missing permission.
func (a *reachability) recordCheckAnswer(answer brokerinfo.LogAnswer, now time.Time) {
	a.hasAnsweredCheck = true
	a.missingPermission = nil
	a.checkedAt, a.backoff = now, workingCheckInterval
	if answer.Refused {
		a.missingPermission = answer.Err
		a.backoff = blockedCheckInterval
	}
}

// recordFailure plans the next check after a check or another request has failed.
func (a *reachability) recordFailure(reach brokerinfo.Reachability, now time.Time) {
	a.checkedAt, a.backoff = now, checkInterval
	isSettled := a.isExcused() || (reach.Reached && a.failingFor >= reportAfter)
	if isSettled && reach.IsFailing() {
		a.backoff = blockedCheckInterval
	}
}
