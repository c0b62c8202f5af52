package observers

import (
	"context"
	"time"
)

// If each commit answered each waiting Fetch, a change would cost as many responses as there are
// brokers. So under load the unfenced brokers get the log in rounds, and all get the same bytes in a
// round. The first changes after a quiet time leave at once. See docs/decisions/0029-read-your-writes.md.
const (
	// A round lasts roundPerBroker for each broker, or longer if its responses take more than a
	// sendingShare of it, as on a busy machine. The rest of the time is left for changes.
	roundPerBroker = 100 * time.Microsecond
	sendingShare   = 4 // a quarter
	maxRound       = 400 * time.Millisecond
	// fewBrokers are answered in about the time of a commit, and need no rounds.
	fewBrokers = 20
	// savedRounds may follow each other at once after a quiet time.
	savedRounds = 4
)

// pace knows how much of the log the brokers may have.
type pace struct {
	released int64         // the end of the latest round
	began    time.Time     // that round
	sending  time.Duration // from then until it reached the last Fetch that waited
	saved    float64       // rounds that were unused then
	urgent   int64         // records below it do not wait for a round
}

// advance begins a round up to end if it may, and otherwise returns the time until it may.
func (p *pace) advance(end int64, round time.Duration, now time.Time) (wait time.Duration) {
	if end <= p.released {
		return 0
	}
	saved := float64(savedRounds)
	if round > 0 {
		saved = min(saved, p.saved+float64(now.Sub(p.began))/float64(round))
	}
	if wait = time.Duration((1 - saved) * float64(round)); wait > 0 && p.released >= p.urgent {
		return wait
	}
	*p = pace{released: end, began: now, saved: max(saved-1, 0), urgent: p.urgent}
	return 0
}

// roundLength returns the length of the present round. The caller holds mu.
func (c *catchUp) roundLength() time.Duration {
	if len(c.brokers) <= fewBrokers {
		return 0
	}
	return min(max(time.Duration(len(c.brokers))*roundPerBroker, sendingShare*c.pace.sending), maxRound)
}

// turn is what an observer may have now.
type turn struct {
	end     int64           // of the records
	wait    time.Duration   // until the next round, if it has these and the log has more
	hurried <-chan struct{} // closed if it need not wait that long
}

// await returns at the next turn, or with the error of ctx.
func (t turn) await(ctx context.Context) error {
	select {
	case <-time.After(t.wait):
	case <-t.hurried:
	case <-ctx.Done():
	}
	return ctx.Err()
}

// Hurry sends the committed records below end to all brokers without waiting for a round.
func (s *Server) Hurry(end int64) {
	c := s.catchUp
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pace.urgent = max(c.pace.urgent, end)
	for _, p := range c.brokers {
		p.hurried.send()
	}
}
