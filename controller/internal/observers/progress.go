package observers

// This file knows how far each unfenced broker has fetched the log. A broker shows that it has a record by asking for
// the next. The response to a change waits until the brokers have fetched it (catchup.go), but only for those that
// keep up. These are called awaited.
//
// A broker that lets such a wait run out has a miss, and is not awaited until it has caught up. After the second miss
// in a row, it must also have fetched a change promptly. So a frozen broker delays responses once, and a slow one
// twice. See docs/design/clients.md#a-change-waits-for-the-brokers.

import (
	"sync"
	"time"
)

const (
	// promptFetch is the time within which a broker has fetched a change promptly. It is half of the time for which a
	// response waits, because a change can just miss the previous Fetch.
	promptFetch = maxBrokersWait / 2
	// maxMisses is the number of misses after which catching up is not enough to be awaited again.
	maxMisses = 2
)

// catchUp knows how far the unfenced brokers have fetched. An end is the offset after the last record of a log.
type catchUp struct {
	// mu protects all fields, and the progress of all brokers.
	mu sync.Mutex
	// epoch is the leader epoch of this node in which the brokers have fetched.
	epoch int32
	// brokers has the progress of each unfenced broker that has fetched in this epoch, by id.
	brokers map[int32]*progress
	// fenced has the brokers that were fenced at their latest Fetch. They count towards the length of a round.
	fenced map[int32]bool
	// fencedHurried ends the wait of their Fetches for a round.
	fencedHurried signal

	// awaitedAt counts the awaited brokers at each end offset.
	awaitedAt map[int64]int
	// offsetLeft wakes the waiting responses when the last awaited broker has left one of these offsets.
	offsetLeft signal
	// appliedEnd is an offset that the awaited brokers reached at least applyTime ago.
	appliedEnd int64
	// series shows whether the brokers are busy with a mass change.
	series urgentSeries

	// pace limits, under load, how much of the log the brokers may have (pace.go).
	pace pace
}

// progress is the position of one broker.
type progress struct {
	// end is the end of the broker's log, from its latest Fetch.
	end int64
	// moved wakes the responses that wait for this broker when end has changed.
	moved signal
	// awaited says that responses wait for this broker. It then counts in catchUp.awaitedAt.
	awaited bool
	// misses counts the waits that ran out since the broker's last prompt Fetch.
	misses int

	// forwardedEnd is the end of the latest change that this broker has forwarded. It gets that without waiting for
	// a round.
	forwardedEnd int64
	// hurried ends the wait of this broker's Fetch for a round.
	hurried signal

	// offeredEnd is the end of records that the broker was offered, and has not reached. It is 0 if there are none.
	offeredEnd int64
	// offeredAt is when they were offered.
	offeredAt time.Time
	// lag is how long the broker took to reach the previous offer.
	lag time.Duration
}

// A signal wakes all goroutines that wait for it. It costs nothing while none does. Its user holds a lock.
type signal struct {
	// waiters is nil while no goroutine waits.
	waiters chan struct{}
}

// next returns a channel that the next call of send closes.
func (s *signal) next() <-chan struct{} {
	if s.waiters == nil {
		s.waiters = make(chan struct{})
	}
	return s.waiters
}

// send wakes the goroutines that wait now.
func (s *signal) send() {
	if s.waiters != nil {
		close(s.waiters)
		s.waiters = nil
	}
}

func newCatchUp() *catchUp {
	return &catchUp{
		brokers:   map[int32]*progress{},
		fenced:    map[int32]bool{},
		awaitedAt: map[int64]int{},
	}
}

// recordProgress records the Fetch of an observer whose log ends at end, and does not differ from this one. It returns how
// much of the log the observer may have now. waited is true if that Fetch was noted before.
func (s *Server) recordProgress(id, epoch int32, end, highWatermark int64, waited bool) turn {
	b, registered := s.node.Image().Broker(id)
	switch {
	case !registered:
		return turn{end: highWatermark} // No response waits for any other observer, and no round delays it.
	case b.Fenced:
		return s.catchUp.takeFencedTurn(id, end, highWatermark, waited, s.clock())
	}
	return s.catchUp.recordFetch(id, epoch, end, highWatermark, waited, s.clock())
}

// recordFetch does the work of recordProgress for an unfenced broker.
func (c *catchUp) recordFetch(id, epoch int32, end, highWatermark int64, waited bool, now time.Time) turn {
	c.mu.Lock()
	defer c.mu.Unlock()

	if epoch > c.epoch {
		c.beginEpoch(epoch)
	}
	p := c.brokers[id]
	if p == nil {
		p = new(progress)
		c.brokers[id] = p
		delete(c.fenced, id)
	}

	round := c.roundLength()
	allowed := c.takeTurn(p, end, highWatermark, round, now)
	if waited {
		c.pace.recordWaitingFetch(end, now)
	}

	reachedOffer := p.settleOffer(end, round, now)
	if p.offeredEnd == 0 && end < allowed.end {
		p.offeredEnd = allowed.end
		p.offeredAt = now
	}

	caughtUp := reachedOffer || end >= allowed.end
	becomesAwaited := caughtUp && p.misses < maxMisses
	c.update(p, end, p.awaited || becomesAwaited)
	return allowed
}

// beginEpoch forgets what the brokers have fetched in earlier leader epochs. The caller holds mu.
func (c *catchUp) beginEpoch(epoch int32) {
	c.epoch = epoch
	clear(c.fenced)
	for id := range c.brokers {
		c.remove(id)
	}
}

// settleOffer reports whether a broker whose log ends at end has reached the records that it was offered. If so, it
// records how long that took.
func (p *progress) settleOffer(end int64, round time.Duration, now time.Time) (reached bool) {
	if p.offeredEnd <= 0 || end < p.offeredEnd {
		return false
	}

	p.offeredEnd = 0
	p.lag = now.Sub(p.offeredAt)
	if p.lag <= promptFetch+round { // A round is the controller's own delay, which must not count against the broker.
		p.misses = 0
	}
	return true
}

// update changes the position of a broker, and whether responses wait for it. The caller holds mu.
func (c *catchUp) update(p *progress, end int64, awaited bool) {
	if awaited {
		c.awaitedAt[end]++
	}
	if p.awaited {
		c.uncount(p.end)
	}
	if p.end != end {
		p.moved.send()
	}
	p.end = end
	p.awaited = awaited
}

// uncount counts one awaited broker less at an end offset. If that was the last one there, it wakes
// the waiting responses. The caller holds mu.
func (c *catchUp) uncount(end int64) {
	c.awaitedAt[end]--
	if c.awaitedAt[end] > 0 {
		return
	}
	delete(c.awaitedAt, end)
	c.offsetLeft.send()
}

// remove forgets a broker, which ends all waits for it. The caller holds mu.
func (c *catchUp) remove(id int32) {
	p := c.brokers[id]
	if p == nil {
		return
	}
	c.update(p, -1, false)
	delete(c.brokers, id)
}

// ForgetBroker ends the waits for a broker that is gone.
func (s *Server) ForgetBroker(id int32) {
	s.catchUp.mu.Lock()
	defer s.catchUp.mu.Unlock()
	s.catchUp.remove(id)
	delete(s.catchUp.fenced, id)
}

// FetchedEnd returns the end of the log of an unfenced broker, or -1 if that is unknown.
func (s *Server) FetchedEnd(id int32) int64 {
	s.catchUp.mu.Lock()
	defer s.catchUp.mu.Unlock()

	p := s.catchUp.brokers[id]
	if p == nil {
		return -1
	}
	return p.end
}
