package recovery

// This file finds the brokers that the controller cannot reach, so that no election waits for them in vain. In an outage,
// a firewall looks like DNS that is late, or a port that is about to open. So only the checks in calm times are evidence.

import (
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/brokerinfo"
	"yakt/controller/query"
)

const (
	// unreachableAfter is how long a broker must serve, while all attempts to reach it fail, before elections do without it.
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

// access is what the requests of this term have shown about the way to one broker.
type access struct {
	// reached says that some process of the broker has answered, or has explicitly refused.
	reached bool
	// unreachable says that elections do not wait for the broker.
	unreachable bool
	// obstacle is what an operator has to mend, or nil. It has no effect on elections.
	obstacle error
	// partial says that the broker answers in spite of the obstacle, which is a missing permission.
	partial bool

	// epoch is the broker epoch to which the other fields belong.
	epoch int64
	// triedSince is the time of the first check since which the broker has served without a break, or zero.
	triedSince time.Time
	// failingSince is when the present run of failures began, or zero.
	failingSince time.Time
	// progressAt is when the process last made progress in describing its logs, or 0.
	progressAt uptime
	// partialAttempts counts the attempts that it has begun to answer since it last finished describing a log.
	partialAttempts int
	// checkedAt is the time of the last check, and pause is the time until the next.
	checkedAt time.Time
	pause     time.Duration
}

// observe takes the state of the broker into account. Each round calls it.
func (a *access) observe(img *image.Image, b *image.Broker, account query.Account, now time.Time) {
	if a.epoch != b.Epoch {
		*a = access{reached: a.reached, unreachable: a.unreachable, obstacle: a.obstacle, partial: a.partial, epoch: b.Epoch}
	}

	// After a power failure, a new controller finds dead brokers unfenced. Their silence says nothing about the way.
	if b.Fenced || !account.SendsHeartbeats() {
		a.failingSince = time.Time{}
	}

	isCalm := account.Condition.Serves() && img.NumLeaderlessOfBroker(b.ID) == 0
	if !isCalm {
		a.triedSince = time.Time{}
	}
	failedThroughout := !a.failingSince.IsZero() && !a.triedSince.IsZero() && now.Sub(a.triedSince) >= unreachableAfter
	if failedThroughout && !a.reached {
		a.unreachable = true
	}
}

// failingFor returns the duration of the present run of failures.
func (a *access) failingFor(now time.Time) time.Duration {
	if a.failingSince.IsZero() {
		return 0
	}
	return now.Sub(a.failingSince)
}

// isCheckDue reports whether the pause since the last request has passed.
func (a *access) isCheckDue(now time.Time) bool { return now.Sub(a.checkedAt).Abs() >= a.pause }

// noteCheck notes that the broker is checked now.
func (a *access) noteCheck(now time.Time) {
	if a.triedSince.IsZero() {
		a.triedSince = now
	}
}

// noteAnswer notes that the broker has answered. It ends a failure, but not a missing permission: only a check sees those.
func (a *access) noteAnswer() {
	a.reached = true
	a.unreachable = false
	a.failingSince = time.Time{}
	if !a.partial {
		a.obstacle = nil
	}
}

// noteDescription notes that the broker has finished describing a log.
func (a *access) noteDescription(now uptime) {
	a.progressAt = now
	a.partialAttempts = 0
}

// notePartialResponse notes a response after which a log needs more requests. A slow broker is not silent, and a timeout
// in the middle of its answers could cost the only copy. Later attempts do not count, or a broker that always fails the
// same request would keep its partitions offline for ever.
func (a *access) notePartialResponse(beginsAttempt bool, now uptime) {
	if beginsAttempt {
		a.partialAttempts++
	}
	if a.partialAttempts <= maxPartialAttempts {
		a.progressAt = now
	}
}

// noteCheckAnswer notes the answer to a check.
func (a *access) noteCheckAnswer(answer brokerinfo.LogAnswer, now time.Time) {
	a.noteAnswer()
	a.obstacle, a.partial = nil, false
	a.checkedAt, a.pause = now, workingCheckInterval
	if answer.Refused {
		a.obstacle, a.partial = answer.Err, true
		a.pause = blockedCheckInterval
	}
}

// noteFailure notes that a check or another request has failed.
func (a *access) noteFailure(err error, now time.Time) {
	// The way to the broker may be open, so elections must go on waiting for it.
	if brokerinfo.IsPending(err) {
		a.unreachable = false
		a.failingSince = time.Time{}
		a.checkedAt, a.pause = now, checkInterval
		return
	}

	refused := brokerinfo.IsRefusal(err)
	if refused {
		a.reached = true
		a.unreachable = false
	}
	if a.failingSince.IsZero() {
		a.failingSince = now
	}

	lasts := a.failingFor(now) >= reportAfter
	if refused || lasts {
		a.obstacle, a.partial = err, false
	}

	a.checkedAt, a.pause = now, checkInterval
	if a.unreachable || (a.reached && lasts) {
		a.pause = blockedCheckInterval
	}
}
