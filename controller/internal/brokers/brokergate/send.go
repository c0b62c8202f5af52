package brokergate

// This file takes a request from its caller to its end. While the transport connects, a timeout ends the request,
// since no handler is at stake. Once it is sent, only the broker's answer does.

import (
	"context"
	"slices"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/internal/brokers/scheduler"
	"yakt/controller/transport"
	"yakt/wire/minrate"
)

// rejectionTime is the time within which a broker closes the connection if it rejects a request, which then blocks no
// handler. It is below the shortest timeout of any caller.
const rejectionTime = 900 * time.Millisecond

// send waits for one of some lanes, sends a request in it, and waits for the response until ctx ends or it is overdue.
// A later response goes to nobody, because the next caller could not tell how old it is.
func (g *Gate) send(ctx context.Context, b *image.Broker, lanes []laneID, req request) (any, error) {
	p, a, err := g.admit(ctx, b, lanes, req)
	if err != nil {
		return nil, err
	}

	g.tasks.Wait(a.ended, a.sent)
	g.tasks.Wait(a.settled, ctx.Done())
	if !scheduler.IsClosed(a.ended) {
		return nil, errNoAnswerYet
	}

	switch {
	case a.err == nil:
		return a.resp, nil
	case scheduler.IsClosed(a.overdue):
		return nil, errNoAnswerYet
	case !scheduler.IsClosed(a.sent) && (ctx.Err() != nil || brokerinfo.IsTimeout(a.err)):
		return nil, g.connectTimedOut(p, a.err)
	}
	return a.resp, a.err
}

// admit begins a request as soon as one of some lanes is free.
func (g *Gate) admit(ctx context.Context, b *image.Broker, lanes []laneID, req request) (*process, *attempt, error) {
	g.mu.Lock()
	defer g.mu.Unlock()

	for {
		p := g.processOf(b)
		if p == nil {
			return nil, nil, errRestarted
		}

		var busy *lane
		for _, id := range lanes {
			l := &p.lanes[id]
			if g.whyClosed(p, id) != nil {
				continue
			}
			if l.isFree() {
				l.request = req
				return p, g.begin(ctx, p, l), nil
			}
			busy = l
		}
		if busy == nil {
			return nil, nil, g.whyClosed(p, lanes[0])
		}

		p.changed.Wait(ctx, g.tasks, &g.mu)
		if ctx.Err() != nil {
			return nil, nil, g.whyStillBusy(p, busy)
		}
	}
}

// whyClosed returns the reason why it is no use to wait for a lane, or nil. The caller holds mu.
func (g *Gate) whyClosed(p *process, id laneID) error {
	switch {
	case id != configsLane && !g.active:
		return errStandby // Each controller would block handlers of its own.
	case id == routineLane && p.isSuspended():
		return errSuspended
	case p.lanes[id].isStuck():
		return errBusy
	}
	return nil
}

// sendingKey is the key under which the context of an attempt has the function behind Sending.
type sendingKey struct{}

// Sending records that the request of ctx is about to be written, and returns the context for it and its response.
func Sending(ctx context.Context) context.Context {
	if recordSent, passesGate := ctx.Value(sendingKey{}).(func() context.Context); passesGate {
		return recordSent()
	}
	return ctx
}

// begin adds an attempt at a lane's request. The end of ctx stops it only while it connects. The caller holds mu.
func (g *Gate) begin(ctx context.Context, p *process, l *lane) *attempt {
	a := newAttempt(ctx, g.tasks.Now())
	l.attempts = append(l.attempts, a)

	req := l.request
	connecting, cancel := g.connectContext(ctx, p, a)
	connecting = context.WithValue(connecting, sendingKey{}, func() context.Context {
		brokerinfo.RecordSent(ctx)
		return g.recordSent(p, a)
	})
	g.tasks.Go(func() {
		defer cancel()
		stopWatching := context.AfterFunc(g.ctx, a.abandon)
		defer stopWatching()
		a.resp, a.err = req(connecting)
		g.recordEnd(p, l, a)
	})
	return a
}

// connectContext returns the context in which an attempt connects. A new connection needs several round trips, and each gets
// the whole timeout. The caller holds mu.
func (g *Gate) connectContext(ctx context.Context, p *process, a *attempt) (context.Context, context.CancelFunc) {
	timeout := p.reachability.AnswerTimeout()
	if p.contact.silentChecks >= silentChecksForVerdict {
		timeout = brokerinfo.MaxAnswerTimeout // It may be slower than any request has waited for so far.
	}

	limited, cancel := g.tasks.WithTimeout(ctx, timeout)
	return minrate.OnProgress(limited, func(int) {
		minrate.Progress(limited, int(timeout.Seconds())*minrate.BytesPerSecond)
		g.mu.Lock()
		defer g.mu.Unlock()
		a.recordProgress(g.tasks.Now())
	}), cancel
}

// recordSent starts the timer of an attempt, and returns its context from now on.
func (g *Gate) recordSent(p *process, a *attempt) context.Context {
	g.mu.Lock()
	defer g.mu.Unlock()
	if scheduler.IsClosed(a.sent) {
		return a.lifetime
	}
	close(a.sent)
	a.since = g.tasks.Now()
	p.contact.recordAnswer(a.since)
	p.reachability.RecordConnection()
	a.recordProgress(a.since)

	// ApiVersions has just shown how slow the broker is now.
	expected := p.reachability
	expected.RecordResponse(a.longestWait, 0)
	timeout := expected.AnswerTimeout()
	g.restartTimer(p, a, timeout)

	// A large response on a slow link is no hang.
	return minrate.OnProgress(a.lifetime, func(int) {
		g.mu.Lock()
		defer g.mu.Unlock()
		a.recordProgress(g.tasks.Now())
		g.restartTimer(p, a, timeout)
	})
}

// restartTimer makes an attempt overdue after some time without progress. The caller holds mu.
func (g *Gate) restartTimer(p *process, a *attempt, timeout time.Duration) {
	a.stopTimer()
	a.timer = g.tasks.AfterFunc(timeout, func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		p.recordOverdue(a)
	})
}

// recordOverdue records that an attempt may block a handler, unless it is over.
func (p *process) recordOverdue(a *attempt) {
	if a.lifetime.Err() == nil && !scheduler.IsClosed(a.overdue) {
		close(a.overdue)
		a.settle()
		p.changed.Broadcast()
	}
}

// recordEnd frees the lane of an attempt whose call has returned, unless it may have left a handler blocked.
func (g *Gate) recordEnd(p *process, l *lane, a *attempt) {
	g.mu.Lock()
	defer g.mu.Unlock()

	answered := a.err == nil || (scheduler.IsClosed(a.sent) && !transport.IsUnanswered(a.err))
	if answered && a.lifetime.Err() == nil {
		p.recordResponse(l, a, g.tasks.Now())
	}

	switch {
	case !slices.Contains(l.attempts, a):
		// The lane was cleared, and may have another request by now.
	case answered:
		p.suspension.hangEnded = p.suspension.hangEnded || l.isExhausted()
		l.clear()
	case transport.IsUnanswered(a.err) && g.tasks.Now().Sub(a.since) >= rejectionTime:
		p.recordOverdue(a)
	default:
		// The broker has not got the request. That is why a network outage uses up no repeat, and leaves no suspension.
		l.remove(a)
	}

	a.stopTimer()
	a.abandon()
	close(a.ended)
	a.settle()
	p.changed.Broadcast()
}

// recordResponse measures an attempt that the broker has answered.
func (p *process) recordResponse(l *lane, a *attempt, now time.Time) {
	a.recordProgress(now)
	p.reachability.RecordConnection()

	// A quick ping does not show that the requests about logs are quick too.
	if !l.isForPing || a.longestWait > p.reachability.ResponseTime() {
		p.reachability.RecordResponse(a.longestWait, a.throttle())
		p.measuredAt = now
	}
}
