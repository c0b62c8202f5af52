package observers

import (
	"context"
	"math"
	"sync"
	"time"
)

// A response to a change waits until the brokers that keep up have fetched it, so that the client's
// next request finds it on any of them. A broker shows that it has a record by asking for the next.
// Nothing shows when it has applied the record, so a fixed pause follows.
//
// The wait holds no lock and no part of the writer, and ends after a fixed time whatever happens.
// A broker that lets it run out is left out until it has caught up. After the second time in a
// row, it must also have fetched a change promptly. See docs/decisions/0029-read-your-writes.md.
const (
	maxBrokersWait   = 50 * time.Millisecond
	maxForwarderWait = 250 * time.Millisecond
	// promptFetch is half of the wait, because a change can just miss the previous Fetch.
	promptFetch = maxBrokersWait / 2
	// applyTime is the pause. A broker publishes a change within a millisecond if it is idle. But
	// the same thread then creates the logs of new partitions, and the client's next change would
	// queue behind that.
	applyTime = 10 * time.Millisecond
)

// catchUp knows how far the unfenced brokers have fetched.
type catchUp struct {
	mu      sync.Mutex
	epoch   int32 // of this leader
	brokers map[int32]*progress
	ends    map[int64]int // number of awaited brokers at each end offset
	lowest  int64         // of these offsets
	raised  signal        // lowest has risen
	applied int64         // the awaited brokers reached this offset at least applyTime ago
	pace    pace
}

// progress is the position of one broker.
type progress struct {
	end     int64
	moved   signal // end has changed
	awaited bool   // it counts in catchUp.ends
	misses  int    // waits that ran out since its last prompt Fetch

	wanted  int64  // the end of a change that it has forwarded, which waits for no round
	hurried signal // ends its wait for a round

	due   int64         // the end of the records that it was offered and has not reached; 0: none
	since time.Time     // when they were offered
	lag   time.Duration // to reach the previous one
}

// signal wakes all goroutines that wait for it. It costs nothing while none does.
type signal struct{ c chan struct{} }

func (s *signal) next() <-chan struct{} {
	if s.c == nil {
		s.c = make(chan struct{})
	}
	return s.c
}

func (s *signal) send() {
	if s.c != nil {
		close(s.c)
		s.c = nil
	}
}

func newCatchUp() *catchUp {
	return &catchUp{brokers: map[int32]*progress{}, ends: map[int64]int{}, lowest: math.MaxInt64}
}

// noteFetch takes a Fetch of an unfenced broker into account, whose log ends at end. waited is true if
// that Fetch was noted before.
func (c *catchUp) noteFetch(id, epoch int32, end, highWatermark int64, waited bool, now time.Time) turn {
	c.mu.Lock()
	defer c.mu.Unlock()
	if epoch > c.epoch {
		c.epoch = epoch
		for id := range c.brokers {
			c.remove(id)
		}
	}
	p := c.brokers[id]
	if p == nil {
		p = new(progress)
		c.brokers[id] = p
	}
	round := c.roundLength()
	t := turn{wait: c.pace.advance(highWatermark, round, now), end: highWatermark}
	if t.wait > 0 && end >= p.wanted {
		t.end, t.hurried = c.pace.released, p.hurried.next()
	}
	if waited && end < c.pace.released {
		c.pace.sending = now.Sub(c.pace.began)
	}
	reached := p.due > 0 && end >= p.due
	if reached {
		p.due, p.lag = 0, now.Sub(p.since)
		if p.lag <= promptFetch+round {
			p.misses = 0
		}
	}
	if p.due == 0 && end < t.end {
		p.due, p.since = t.end, now
	}
	c.set(p, end, p.awaited || (reached || end >= t.end) && p.misses < 2)
	return t
}

// set changes the position of a broker, and whether responses wait for it. The caller holds mu.
func (c *catchUp) set(p *progress, end int64, awaited bool) {
	if awaited {
		c.ends[end]++
		c.lowest = min(c.lowest, end)
	}
	if p.awaited {
		c.leave(p.end)
	}
	if p.end != end {
		p.moved.send()
	}
	p.end, p.awaited = end, awaited
}

// leave counts one broker less at an offset. The caller holds mu.
func (c *catchUp) leave(end int64) {
	if c.ends[end]--; c.ends[end] > 0 {
		return
	}
	delete(c.ends, end)
	if end != c.lowest {
		return
	}
	c.lowest = math.MaxInt64
	for end := range c.ends {
		c.lowest = min(c.lowest, end)
	}
	c.raised.send()
}

// remove ends all waits for a broker. The caller holds mu.
func (c *catchUp) remove(id int32) {
	if p := c.brokers[id]; p != nil {
		c.set(p, -1, false)
		delete(c.brokers, id)
	}
}

// wait is Server.AwaitBrokers.
func (c *catchUp) wait(ctx context.Context, end int64, forwarder int32) {
	began := time.Now()
	paced := 2 * c.hurryForwarder(end, forwarder) // until the next round begins, and until it reaches the last broker
	c.until(ctx, maxBrokersWait+paced, func(late bool) *signal {
		if late {
			for _, p := range c.brokers {
				if p.awaited && p.end < end {
					p.misses++
					c.set(p, p.end, false)
				}
			}
		}
		if c.lowest >= end {
			return nil
		}
		return &c.raised
	})
	c.until(ctx, maxForwarderWait-time.Since(began), func(late bool) *signal {
		p := c.brokers[forwarder]
		if p == nil || p.end >= end || p.lag >= maxForwarderWait {
			return nil
		}
		if late {
			p.lag = maxForwarderWait
		}
		return &p.moved
	})
	c.letApply(ctx, end, forwarder)
}

// hurryForwarder lets the broker that has forwarded a change fetch it at once. It returns the time that
// a round of all brokers takes.
func (c *catchUp) hurryForwarder(end int64, forwarder int32) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	if p := c.brokers[forwarder]; p != nil {
		p.wanted = max(p.wanted, end)
		p.hurried.send()
	}
	return c.roundLength()
}

// letApply gives the brokers time to apply what they have fetched. One pause serves all changes
// that were fetched before it, so the requests in a connection's pipeline do not add theirs up.
func (c *catchUp) letApply(ctx context.Context, end int64, forwarder int32) {
	c.mu.Lock()
	fetched, p := c.lowest, c.brokers[forwarder]
	if len(c.ends) == 0 {
		fetched = 0
	}
	needed := fetched >= end && c.applied < end || p != nil && p.end >= end && !p.awaited
	c.mu.Unlock()
	if !needed {
		return
	}
	select {
	case <-time.After(applyTime):
		c.mu.Lock()
		defer c.mu.Unlock()
		c.applied = max(c.applied, fetched)
	case <-ctx.Done():
	}
}

// until calls check under mu, and again after each signal that it returns. It ends when check
// returns nil, when ctx ends, or with a last call after the limit.
func (c *catchUp) until(ctx context.Context, limit time.Duration, check func(late bool) *signal) {
	var timeout <-chan time.Time
	for late := false; ; {
		changed := c.nextChange(check, late)
		if changed == nil {
			return
		}
		if timeout == nil {
			timeout = time.After(limit)
		}
		select {
		case <-changed:
		case <-timeout:
			late = true
		case <-ctx.Done():
			return
		}
	}
}

// nextChange calls check under mu. It returns the channel to wait for, or nil if the wait is over.
func (c *catchUp) nextChange(check func(late bool) *signal, late bool) <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := check(late)
	if s == nil || late {
		return nil
	}
	return s.next()
}

// noteProgress takes a Fetch into account whose position is in this log.
func (s *Server) noteProgress(id, epoch int32, end, highWatermark int64, waited bool) turn {
	if b, ok := s.node.Image().Broker(id); ok && !b.Fenced {
		return s.catchUp.noteFetch(id, epoch, end, highWatermark, waited, s.clock())
	} else if ok {
		s.ForgetBroker(id)
	}
	return turn{end: highWatermark}
}

// AwaitBrokers waits until the brokers that keep up have fetched the committed records below end,
// and a moment longer. It has more patience with the broker that forwarded the request; that id is
// -1 if none did.
func (s *Server) AwaitBrokers(ctx context.Context, end int64, forwarder int32) {
	if end > 0 {
		s.catchUp.wait(ctx, end, forwarder)
	}
}

// ForgetBroker ends the waits for a broker that is gone.
func (s *Server) ForgetBroker(id int32) {
	s.catchUp.mu.Lock()
	defer s.catchUp.mu.Unlock()
	s.catchUp.remove(id)
}

// FetchedEnd returns the end of the log of an unfenced broker, or -1 if that is unknown.
func (s *Server) FetchedEnd(id int32) int64 {
	s.catchUp.mu.Lock()
	defer s.catchUp.mu.Unlock()
	if p := s.catchUp.brokers[id]; p != nil {
		return p.end
	}
	return -1
}
