package brokergate

// This file limits the handlers that the controller's requests can block. A lane holds one request until the broker has
// answered it. Neither a timeout nor the end of its connection frees the lane, because neither frees the handler.

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/internal/brokers/scheduler"
)

// laneID names one of the lanes to a broker.
type laneID int

const (
	// routineLane is for all requests that can touch a disk or a log.
	routineLane laneID = iota
	// reservedLane is for unclean recovery. Its request is never repeated.
	reservedLane
	// configsLane is for DescribeConfigs, which a broker answers from memory even while a disk hangs.
	configsLane
	numLanes
)

// repeatingLanes are the lanes whose overdue request is repeated once, in case only its connection is at fault.
var repeatingLanes = []laneID{routineLane, configsLane}

// request sends one request to a broker, and returns the response.
type request func(context.Context) (any, error)

// lane has the request that may occupy a handler. The zero value is free.
type lane struct {
	// request is kept for the repeat. The answer to any other request would not show that the first handler is free: a broker
	// with a hung disk still describes its other disks and logs.
	request request
	// attempts has the first attempt, and then the repeat if there is one.
	attempts []*attempt
	// isForPing says that the lane is none of a process's, and only carries one ping.
	isForPing bool
}

// attempt is one call of a request.
type attempt struct {
	// sent is closed when the request goes out on a connection at which the broker has just answered.
	sent chan struct{}
	// overdue is closed when the broker has left it unanswered for too long, or its connection has ended first.
	overdue chan struct{}
	// ended is closed when the call has returned resp and err.
	ended chan struct{}
	resp  any
	err   error
	// settled is closed with the first of those two. Nobody waits for the attempt any longer.
	settled chan struct{}

	// since is when the request was sent, or else when the call began.
	since time.Time
	// progressAt is when bytes last moved, or else when the call began. longestWait is the longest time between two such moments.
	progressAt  time.Time
	longestWait time.Duration
	// lifetime is the context of a request that has been sent, and abandon ends it.
	lifetime context.Context
	abandon  context.CancelFunc
	// timer stops the timer that makes the attempt overdue. It is nil until that has begun.
	timer func() bool
}

func newAttempt(ctx context.Context, now time.Time) *attempt {
	a := &attempt{
		sent:       make(chan struct{}),
		overdue:    make(chan struct{}),
		ended:      make(chan struct{}),
		settled:    make(chan struct{}),
		since:      now,
		progressAt: now,
	}
	a.lifetime, a.abandon = context.WithCancel(context.WithoutCancel(ctx))
	return a
}

func (a *attempt) settle() {
	if !scheduler.IsClosed(a.settled) {
		close(a.settled)
	}
}

// throttle returns the time for which the response says that a quota delays the controller, or 0.
func (a *attempt) throttle() time.Duration {
	resp, mayThrottle := a.resp.(kmsg.ThrottleResponse)
	if a.err != nil || !mayThrottle {
		return 0
	}
	millis, _ := resp.Throttle()
	return time.Duration(millis) * time.Millisecond
}

// recordProgress measures the broker's response time. The whole call would also count the size of the response, and each round
// trip of a new connection.
func (a *attempt) recordProgress(now time.Time) {
	a.longestWait = max(a.longestWait, now.Sub(a.progressAt))
	a.progressAt = now
}

func (a *attempt) stopTimer() {
	if a.timer != nil {
		a.timer()
	}
}

func (l *lane) isFree() bool { return len(l.attempts) == 0 }

// isSent reports whether the broker has received the lane's request.
func (l *lane) isSent() bool { return !l.isFree() && scheduler.IsClosed(l.attempts[0].sent) }

// isStuck reports whether the lane's request is overdue.
func (l *lane) isStuck() bool { return !l.isFree() && scheduler.IsClosed(l.attempts[0].overdue) }

// needsRepeat reports whether the request is overdue, and has not been repeated.
func (l *lane) needsRepeat() bool { return l.isStuck() && len(l.attempts) == 1 }

// isExhausted reports whether the repeat is overdue too.
func (l *lane) isExhausted() bool {
	return len(l.attempts) == 2 && scheduler.IsClosed(l.attempts[1].overdue)
}

// awaitsLateAnswer reports whether an overdue request still has its connection, so that the end of the hang would show.
func (l *lane) awaitsLateAnswer() bool {
	return slices.ContainsFunc(l.attempts, func(a *attempt) bool { return scheduler.IsClosed(a.overdue) && !scheduler.IsClosed(a.ended) })
}

// remove drops an attempt that occupies no handler.
func (l *lane) remove(a *attempt) {
	l.attempts = slices.DeleteFunc(l.attempts, func(other *attempt) bool { return other == a })
}

// clear frees the lane, and closes the connections of its attempts.
func (l *lane) clear() {
	for _, a := range l.attempts {
		a.abandon()
	}
	*l = lane{}
}
