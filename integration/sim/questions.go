package sim

// This file has the way of a controller's request to a broker and back, in place of the controller's client. As there, a broker
// must first answer ApiVersions. It has a finite pool of request handlers, and a request that waits for a hung disk keeps its
// handler whatever happens to the connection.

import (
	"context"
	"errors"
	"fmt"
	"time"

	"yakt/controller"
	"yakt/controller/transport"
	"yakt/integration/sim/invariant"
)

const (
	// handlers is Kafka's default for num.io.threads.
	handlers = 8
	// maxIdle is Kafka's default for connections.max.idle.ms, after which it closes a connection whose request hangs.
	maxIdle = 10 * time.Minute
	// timeToSuspend is the time from a request that hangs until its repeat is overdue too, and the suspension is stored.
	timeToSuspend = 35 * time.Second
)

// requestKind says whether a hung disk blocks a request.
type requestKind bool

const (
	fromMemory   requestKind = false
	waitsForLogs requestKind = true
)

// load is what slows down all requests to one process of a broker.
type load struct {
	// queueTime is how long each request waits for a handler.
	queueTime time.Duration
	// throttleTime is how long a quota mutes the connection after each response.
	throttleTime time.Duration
	// trail is how long the broker takes to copy a record as a follower.
	trail time.Duration
	// logsLocked says that a write to a hung disk holds the locks of the logs. blockedHandlers counts the controllers' requests
	// that wait for those.
	logsLocked      bool
	lockedSince     time.Duration
	blockedHandlers int
	// blockers has the terms that have blocked handlers, the earliest first.
	blockers []*blocker
}

// blocker has the requests of one active controller that wait for a hung disk.
type blocker struct {
	epoch    int32
	since    time.Duration
	handlers int
}

func (l *load) responseTime() time.Duration { return l.queueTime + l.throttleTime }

// isQuick reports whether nothing slows the process down.
func (l *load) isQuick() bool { return l.responseTime() == 0 && l.trail == 0 && !l.logsLocked }

func (b *broker) throttleMillis() int32 { return int32(b.load.throttleTime.Milliseconds()) }

// These are the errors of the controller's client.
var (
	errNoBroker   = errors.New("connection refused")
	errNoRoute    = errors.New("no such host")
	errLogin      = transport.RefusalError{Err: errors.New("authentication failed")}
	errSilent     = transport.SilentError{Err: fmt.Errorf("it accepts connections, but does not answer: %w", context.DeadlineExceeded), OnEstablished: true}
	errUnanswered = transport.UnansweredError{Err: errors.New("the connection has ended")}
)

// answerVersions returns once the broker has answered ApiVersions.
func (b *broker) answerVersions(ctx context.Context) error {
	if err := b.refuseConnection(ctx); err != nil {
		return err
	}

	w := b.w
	switch {
	case b.powerless || b.frozen || b.lacksRoute() && w.obstacles.silentRoutes:
		w.sleep(ctx, forever)
		w.count("questions timed out")
		return context.DeadlineExceeded
	case b.lacksRoute():
		return errNoRoute
	case b.sickness.threadsBlocked && b.serves():
		w.sleep(ctx, forever)
		return errSilent
	case !b.listens():
		return errNoBroker
	case b.rejectsLogins():
		w.count("logins rejected")
		return errLogin
	}

	incarnation := b.incarnation
	wait := b.load.responseTime()
	if b.load.blockedHandlers >= handlers {
		wait = forever
	}
	if !w.sleep(ctx, wait) {
		w.count("questions timed out")
		return errSilent
	}
	if b.incarnation != incarnation {
		return errNoBroker
	}
	return nil
}

// send returns once a broker has worked on a request for some time, or with the error that its sender gets.
func (w brokerClient) send(ctx context.Context, b *broker, kind requestKind, work time.Duration) error {
	epoch := w.sender.term // The sender may learn of a later one while the request waits.
	if err := b.answerVersions(ctx); err != nil {
		return err
	}
	ctx = controller.SendingToBroker(ctx)

	incarnation := b.incarnation
	isConnected := func() bool { return ctx.Err() == nil && b.incarnation == incarnation && b.listens() }
	if wait := b.load.responseTime() + work; wait > 0 {
		w.count("slow answers")
		w.sleep(ctx, wait)
	}

	if kind == waitsForLogs && b.load.logsLocked && b.incarnation == incarnation {
		b.blockHandler(epoch)
		for closesAt := w.now + maxIdle; b.load.logsLocked && isConnected(); w.sleep(ctx, time.Second) {
			if w.now >= closesAt {
				return errUnanswered
			}
		}
	}
	if !isConnected() {
		return errUnanswered
	}
	return nil
}

// blockHandler records that a request of a controller waits for a hung disk. Those are a request, its repeat, and one more
// for unclean recovery. Only a controller that takes over before the suspension can be stored may begin anew.
func (b *broker) blockHandler(epoch int32) {
	w := b.w
	b.load.blockedHandlers++
	w.count("handlers blocked")

	charged := b.load.blockerFor(epoch, w.now)
	charged.handlers++

	limit := 2
	if w.oracle.head.NumLeaderlessOfBroker(b.id) > 0 {
		limit++
	}
	if charged.handlers > limit {
		violate(invariant.HungDisksBlockFewHandlers, "the controllers block %d handlers of broker %d, expected at most %d",
			charged.handlers, b.id, limit)
	}
}

// blockerFor returns the count for a request of some epoch. That need not be the latest epoch: a controller that wakes from a pause
// sends requests until it learns of its successor.
func (l *load) blockerFor(epoch int32, now time.Duration) *blocker {
	for _, b := range l.blockers {
		if b.epoch == epoch {
			return b
		}
	}
	if n := len(l.blockers); n == 0 || now-l.blockers[n-1].since < timeToSuspend {
		l.blockers = append(l.blockers, &blocker{epoch: epoch, since: now})
	}
	return l.blockers[len(l.blockers)-1]
}
