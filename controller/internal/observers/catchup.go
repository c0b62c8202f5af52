package observers

// This file lets clients read their own writes. They read metadata from brokers, so the response to a change waits
// until the brokers have fetched it. It waits only for the awaited brokers, which are those that keep up
// (progress.go), and for the forwarder, the broker that has passed the client's request on. Nothing shows when a
// broker has applied a record, so a fixed pause follows.
//
// A broker with much other work before it, as when a rack has failed, would not have the change after that pause
// either. The response does not wait for such a broker.
//
// The wait holds no lock and no part of the writer, and ends after a fixed time whatever happens. So it cannot block
// the Fetch that it waits for. See docs/design/clients.md#a-change-waits-for-the-brokers.

import (
	"context"
	"time"
)

const (
	// maxBrokersWait is how long a response waits for the awaited brokers, apart from the time that rounds take.
	maxBrokersWait = 50 * time.Millisecond
	// maxForwarderWait is how long it waits for the forwarder. The wait for the others is a part of that.
	maxForwarderWait = 250 * time.Millisecond
	// applyTime is the pause after the brokers have fetched a change. A broker publishes a change within a millisecond
	// if it is idle. But the same thread then creates the logs of new partitions, and the client's next change would
	// queue behind that.
	applyTime = 10 * time.Millisecond
	// maxBacklog is the number of records before a change from which a broker that lacks them is too far behind. It is the
	// shortest step of a mass change, and more than a broker applies within applyTime.
	maxBacklog = 1000
	// seriesGap is the time without an urgent commit that ends a series of them.
	seriesGap = time.Second
)

// urgentSeries describes the latest commits with changes of brokers or leaders that have closely followed each other.
type urgentSeries struct {
	// begin is the end offset of the first commit.
	begin int64
	// latest is the time of the last commit.
	latest time.Time
}

// add records an urgent commit that ends at an offset.
func (s *urgentSeries) add(end int64, now time.Time) {
	if now.Sub(s.latest).Abs() >= seriesGap { // The clock may have gone back.
		s.begin = end
	}
	s.latest = now
}

// Change is the place of a change in the log: from the offset Begin to just before End.
type Change struct{ Begin, End int64 }

// containsEnd reports whether the record before an end offset belongs to the change.
func (c Change) containsEnd(end int64) bool { return c.Begin < end && end <= c.End }

// reachOf returns the offset from which a broker is in reach of a change, so that its response waits. The records of the change
// itself do not count, so a large change in a calm cluster waits like any other. The caller holds mu.
func (c *catchUp) reachOf(change Change) int64 {
	offset := change.Begin - maxBacklog + 1

	// The failure of many small brokers is a long series of small commits. A broker then never lacks many records, but it
	// is still applying the earlier ones, and each round is slow (pace.go).
	isMassChange := c.pace.urgentEnd-c.series.begin >= maxBacklog
	if isMassChange && !change.containsEnd(c.pace.urgentEnd) {
		offset = max(offset, c.pace.urgentEnd)
	}
	return offset
}

// AwaitBrokers waits until the brokers that keep up have fetched a committed change,
// and a moment longer. It allows more time for the broker that forwarded the request; that id is
// -1 if none did.
func (s *Server) AwaitBrokers(ctx context.Context, change Change, forwarder int32) {
	if change.End <= 0 {
		return
	}

	c := s.catchUp
	began := time.Now()
	round := c.hurryForwarder(change.End, forwarder)

	// Under load the brokers get the log in rounds (pace.go). It may take one until the next round begins, and another
	// until that reaches the last broker.
	c.waitForAwaited(ctx, change, maxBrokersWait+2*round)
	c.waitForForwarder(ctx, change.End, forwarder, maxForwarderWait-time.Since(began))
	c.waitForApply(ctx, change, forwarder)
}

// hurryForwarder lets the broker that has forwarded a change fetch it at once. It returns the time that
// a round of all brokers takes.
func (c *catchUp) hurryForwarder(end int64, forwarder int32) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()

	p := c.brokers[forwarder]
	if p != nil {
		p.forwardedEnd = max(p.forwardedEnd, end)
		p.hurried.send()
	}
	return c.roundLength()
}

// waitForAwaited waits until all awaited brokers in reach have fetched a change, or until the timeout.
func (c *catchUp) waitForAwaited(ctx context.Context, change Change, timeout time.Duration) {
	c.waitUntil(ctx, timeout, func(timedOut bool) *signal {
		if timedOut {
			c.dropLateBrokers(change)
		}
		lowestEnd, found := c.lowestEndInReach(change)
		if !found || lowestEnd >= change.End {
			return nil
		}
		return &c.offsetLeft
	})
}

// lowestEndInReach returns how far all awaited brokers in reach of a change have fetched. It returns false if there is
// no such broker. The caller holds mu.
func (c *catchUp) lowestEndInReach(change Change) (lowestEnd int64, found bool) {
	reach := c.reachOf(change)
	for end := range c.awaitedAt {
		if end >= reach && (!found || end < lowestEnd) {
			lowestEnd = end
			found = true
		}
	}
	return lowestEnd, found
}

// dropLateBrokers stops awaiting the brokers that have not fetched a change in time, so that they do not delay
// the next response too. The caller holds mu.
func (c *catchUp) dropLateBrokers(change Change) {
	reach := c.reachOf(change)
	for _, p := range c.brokers {
		if p.awaited && p.end >= reach && p.end < change.End {
			p.misses++
			c.update(p, p.end, false)
		}
	}
}

// waitForForwarder waits until the forwarder has fetched the records below end, or until the timeout. It does not
// wait for one whose last change took it longer than a response may wait.
func (c *catchUp) waitForForwarder(ctx context.Context, end int64, forwarder int32, timeout time.Duration) {
	c.waitUntil(ctx, timeout, func(timedOut bool) *signal {
		p := c.brokers[forwarder]
		if p == nil || p.end >= end {
			return nil
		}
		if p.lag >= maxForwarderWait {
			return nil
		}

		if timedOut {
			p.lag = maxForwarderWait // The next response will not wait for it.
		}
		return &p.moved
	})
}

// waitForApply gives the brokers time to apply what they have fetched. One pause serves all changes
// that were fetched before it, so the requests in a connection's pipeline do not add theirs up.
func (c *catchUp) waitForApply(ctx context.Context, change Change, forwarder int32) {
	fetchedEnd, needed := c.needsApplyDelay(change, forwarder)
	if !needed {
		return
	}

	select {
	case <-time.After(applyTime):
		c.mu.Lock()
		defer c.mu.Unlock()
		c.appliedEnd = max(c.appliedEnd, fetchedEnd)
	case <-ctx.Done():
	}
}

// needsApplyDelay reports whether some brokers have fetched a change, but may not have applied it.
// fetchedEnd is how far all awaited brokers in reach have fetched, or 0 if there is none.
func (c *catchUp) needsApplyDelay(change Change, forwarder int32) (fetchedEnd int64, needed bool) {
	c.mu.Lock()
	defer c.mu.Unlock()

	fetchedEnd, _ = c.lowestEndInReach(change)
	awaitedAreApplying := fetchedEnd >= change.End && c.appliedEnd < change.End

	// appliedEnd says nothing about a forwarder that is not among the awaited brokers.
	p := c.brokers[forwarder]
	forwarderIsApplying := p != nil && !p.awaited && p.end >= change.End

	return fetchedEnd, awaitedAreApplying || forwarderIsApplying
}

// A waitCheck runs under mu. It returns the signal after which to check again, or nil if the wait is over.
// timedOut is true for the last call of a wait that has run out.
type waitCheck func(timedOut bool) *signal

// waitUntil calls check, and again after each signal that it returns. It ends when check returns nil, when ctx ends,
// or with a last call after the timeout.
func (c *catchUp) waitUntil(ctx context.Context, timeout time.Duration, check waitCheck) {
	var timer <-chan time.Time // It starts only if there is something to wait for.
	timedOut := false
	for {
		changed := c.runCheck(check, timedOut)
		if changed == nil {
			return
		}

		if timer == nil {
			timer = time.After(timeout)
		}
		select {
		case <-changed:
		case <-timer:
			timedOut = true
		case <-ctx.Done():
			return
		}
	}
}

// runCheck calls check under mu. It returns the channel to wait for, or nil if the wait is over.
func (c *catchUp) runCheck(check waitCheck, timedOut bool) <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()

	change := check(timedOut)
	if change == nil || timedOut {
		return nil
	}
	return change.next()
}
