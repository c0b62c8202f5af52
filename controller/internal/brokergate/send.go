package brokergate

// This file takes a request from its caller to its end. While the transport connects, the caller's timeout ends the request,
// since no handler is at stake. Once it is sent, only the broker's answer does.

import (
	"context"
	"slices"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/signals"
	"yakt/wire/minrate"
)

const (
	// answerTimeout is how long a broker may send nothing before a request is overdue. A request and its repeat together
	// get the 30 seconds after which clients give up.
	answerTimeout = 15 * time.Second
	// rejectionTime is the time within which a broker closes the connection if it rejects a request, which then blocks no
	// handler. It is below the shortest timeout of any caller.
	rejectionTime = 900 * time.Millisecond
)

// send waits for one of some lanes, sends a request in it, and waits for the response until ctx ends. A later response goes to
// nobody, because an election must not rest on an old log end.
func (g *Gate) send(ctx context.Context, b *image.Broker, lanes []laneID, req request) (any, error) {
	p, a, err := g.admit(ctx, b, lanes, req)
	if err != nil {
		return nil, err
	}

	g.tasks.Wait(a.ended, a.sent)
	g.tasks.Wait(a.ended, ctx.Done())
	if !signals.IsClosed(a.ended) {
		return nil, errNoAnswerYet
	}

	switch {
	case a.err == nil:
		return a.resp, nil
	case signals.IsClosed(a.overdue):
		return nil, errNoAnswerYet
	case !signals.IsClosed(a.sent) && (ctx.Err() != nil || isTimeout(a.err)):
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

		g.awaitChange(ctx, p)
		if ctx.Err() != nil {
			return nil, nil, g.whyStillBusy(p, busy)
		}
	}
}

// awaitChange waits until a lane may have become free or stuck, or ctx ends. The caller holds mu, which is released meanwhile.
func (g *Gate) awaitChange(ctx context.Context, p *process) {
	changed := p.changed.Next()
	g.mu.Unlock()
	defer g.mu.Lock()
	g.tasks.Wait(changed, ctx.Done())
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

// Sending notes that the request of ctx is about to be written, and returns the context for it and its response.
func Sending(ctx context.Context) context.Context {
	if noteSent, passesGate := ctx.Value(sendingKey{}).(func() context.Context); passesGate {
		return noteSent()
	}
	return ctx
}

// begin adds an attempt at a lane's request. ctx limits the time to connect. The caller holds mu.
func (g *Gate) begin(ctx context.Context, p *process, l *lane) *attempt {
	a := &attempt{sent: make(chan struct{}), overdue: make(chan struct{}), ended: make(chan struct{}), since: g.tasks.Now()}
	a.lifetime, a.abandon = context.WithCancel(context.WithoutCancel(ctx))
	l.attempts = append(l.attempts, a)

	req := l.request
	ctx = context.WithValue(ctx, sendingKey{}, func() context.Context { return g.noteSent(p, a) })
	g.tasks.Go(func() {
		stopWatching := context.AfterFunc(g.ctx, a.abandon)
		defer stopWatching()
		a.resp, a.err = req(ctx)
		g.noteEnd(p, l, a)
	})
	return a
}

// noteSent starts the answerTimeout of an attempt, and returns its context from now on.
func (g *Gate) noteSent(p *process, a *attempt) context.Context {
	g.mu.Lock()
	defer g.mu.Unlock()
	if signals.IsClosed(a.sent) {
		return a.lifetime
	}
	close(a.sent)
	a.since = g.tasks.Now()
	p.contact.noteAnswer(a.since)

	g.restartTimer(p, a)

	// A large response on a slow link is no hang.
	return minrate.OnProgress(a.lifetime, func(int) {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.restartTimer(p, a)
	})
}

// restartTimer gives the broker another answerTimeout for an attempt. The caller holds mu.
func (g *Gate) restartTimer(p *process, a *attempt) {
	a.stopTimer()
	a.timer = g.tasks.AfterFunc(answerTimeout, func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		p.noteOverdue(a)
	})
}

// noteOverdue notes that an attempt may block a handler, unless it is over.
func (p *process) noteOverdue(a *attempt) {
	if a.lifetime.Err() == nil && !signals.IsClosed(a.overdue) {
		close(a.overdue)
		p.changed.Broadcast()
	}
}

// noteEnd frees the lane of an attempt whose call has returned, unless it may have left a handler blocked.
func (g *Gate) noteEnd(p *process, l *lane, a *attempt) {
	g.mu.Lock()
	defer g.mu.Unlock()

	answered := a.err == nil || (signals.IsClosed(a.sent) && !isUnanswered(a.err))
	switch {
	case !slices.Contains(l.attempts, a):
		// The lane was cleared, and may have another request by now.
	case answered:
		p.mark.hangEnded = p.mark.hangEnded || l.isExhausted()
		l.clear()
	case isUnanswered(a.err) && g.tasks.Now().Sub(a.since) >= rejectionTime:
		p.noteOverdue(a)
	default:
		// The broker has not got the request. That is why a network outage uses up no repeat, and leaves no mark.
		l.remove(a)
	}

	a.stopTimer()
	a.abandon()
	close(a.ended)
	p.changed.Broadcast()
}
