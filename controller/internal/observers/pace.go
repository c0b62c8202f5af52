package observers

// This file sends the log to many brokers in rounds. If each commit answered each waiting Fetch, a change would cost
// as many responses as there are brokers. Instead, a round releases the log up to its present end, all registered
// brokers get the same bytes, and later records wait for the next round.
//
// The rounds are limited like a token bucket: unused ones are saved up, so the first changes after a quiet time leave
// at once. See docs/design/clients.md#many-brokers-get-changes-in-rounds.

import (
	"context"
	"time"
)

const (
	// fewBrokers is the number of brokers that need no rounds. They are answered in about the time of a commit.
	fewBrokers = 20
	// roundPerBroker is the least time that a round lasts for each broker.
	roundPerBroker = 100 * time.Microsecond
	// roundPerSendTime makes a round last this many times as long as its responses took to send, if that is longer, as
	// on a busy machine. So sending takes a quarter of the time, and the rest is left for changes.
	roundPerSendTime = 4
	// maxRound limits the length of a round.
	maxRound = 400 * time.Millisecond
	// urgentRoundPerSendTime replaces roundPerSendTime while an urgent change waits. When a rack fails, each of hundreds
	// of commits is urgent. With a round for each, sending would leave no time for the next commit.
	urgentRoundPerSendTime = 3
	// maxSavedRounds is the number of rounds that may follow each other at once after a quiet time.
	maxSavedRounds = 4
)

// pace knows how much of the log the brokers may have. The lock of its catchUp protects it.
type pace struct {
	// releasedStart and releasedEnd enclose the records that the latest round has released.
	releasedStart, releasedEnd int64
	// began is when the latest round began.
	began time.Time
	// sendTime is the time from then until the round reached the last Fetch that had waited.
	sendTime time.Duration
	// savedRounds is the number of unused rounds that were left when the latest one had begun.
	savedRounds float64
	// urgentEnd is the offset below which records wait only until the latest round has been sent, and a little longer.
	urgentEnd int64
}

// advance begins a round that releases the log up to end, if that has new records and a round may begin. If none may
// begin yet, it returns the time until one may. round is the present length of a round.
func (p *pace) advance(end int64, round time.Duration, now time.Time) (wait time.Duration) {
	if end <= p.releasedEnd {
		return 0
	}

	available := p.availableRounds(round, now)
	missing := 1 - available
	wait = time.Duration(missing * float64(round))
	if p.hasUrgentRecords() {
		urgentRound := min(urgentRoundPerSendTime*p.sendTime, maxRound)
		wait = min(wait, urgentRound-now.Sub(p.began))
	}
	if wait > 0 {
		return wait
	}

	p.releasedStart = p.releasedEnd
	p.releasedEnd = end
	p.began = now
	p.sendTime = 0
	p.savedRounds = max(available-1, 0) // An urgent round leaves no debt.
	return 0
}

// hasUrgentRecords reports whether an urgent change waits for the next round.
func (p *pace) hasUrgentRecords() bool { return p.releasedEnd < p.urgentEnd }

// availableRounds returns how many rounds could begin now: the saved ones, and one for each length of a round that
// has passed since the latest began.
func (p *pace) availableRounds(round time.Duration, now time.Time) float64 {
	if round <= 0 {
		return maxSavedRounds
	}
	earned := float64(now.Sub(p.began)) / float64(round)
	return min(maxSavedRounds, p.savedRounds+earned)
}

// recordWaitingFetch measures how long the latest round takes to send. It gets each Fetch that has waited, with the end
// of its broker's log.
func (p *pace) recordWaitingFetch(end int64, now time.Time) {
	getsRecords := end < p.releasedEnd
	if getsRecords {
		p.sendTime = now.Sub(p.began)
	}
}

// roundLength returns the length of the present round, or 0 if the brokers need no rounds. The caller holds mu.
func (c *catchUp) roundLength() time.Duration {
	fetching := len(c.brokers) + len(c.fenced)
	if fetching <= fewBrokers {
		return 0
	}

	forBrokers := time.Duration(fetching) * roundPerBroker
	forSending := roundPerSendTime * c.pace.sendTime
	needed := max(forBrokers, forSending)
	return min(needed, maxRound)
}

// turn is what an observer may have now.
type turn struct {
	// end is the offset up to which it may have records.
	end int64
	// wait is the time until the next round. It matters if the observer has those records, and the log has more.
	wait time.Duration
	// hurried is closed if the observer need not wait that long.
	hurried <-chan struct{}
	// roundEnd is the end of the latest round, if the observer needs just that round next. Otherwise it is 0.
	roundEnd int64
}

// nextTurn begins a round if one is due, and returns what a broker may have whose log ends at end. round is the present
// length of a round. The caller sets turn.hurried if the broker may have to wait.
func (p *pace) nextTurn(end, highWatermark int64, round time.Duration, now time.Time) turn {
	t := turn{end: highWatermark}
	t.wait = p.advance(highWatermark, round, now)
	if t.wait > 0 {
		t.end = p.releasedEnd
	}
	if round > 0 && end == p.releasedStart {
		t.roundEnd = p.releasedEnd
	}
	return t
}

// takeTurn returns the next turn of an unfenced broker. The caller holds mu.
func (c *catchUp) takeTurn(p *progress, end, highWatermark int64, round time.Duration, now time.Time) turn {
	t := c.pace.nextTurn(end, highWatermark, round, now)

	// No round delays a broker that lacks a change which it has forwarded, because a client waits for that.
	lacksForwardedChange := end < p.forwardedEnd
	if lacksForwardedChange {
		t.end = highWatermark
	} else if t.wait > 0 {
		t.hurried = p.hurried.next()
	}
	return t
}

// takeFencedTurn is takeTurn for a fenced broker. No response waits for that one, but when all brokers start together,
// they too would cost a response each for each commit.
func (c *catchUp) takeFencedTurn(id int32, end, highWatermark int64, waited bool, now time.Time) turn {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.remove(id)
	c.fenced[id] = true

	t := c.pace.nextTurn(end, highWatermark, c.roundLength(), now)
	if waited {
		c.pace.recordWaitingFetch(end, now)
	}
	if t.wait > 0 {
		t.hurried = c.fencedHurried.next()
	}
	return t
}

// awaitNext returns when the observer may have its next turn, or with the error of ctx.
func (t turn) awaitNext(ctx context.Context) error {
	select {
	case <-time.After(t.wait):
	case <-t.hurried:
	case <-ctx.Done():
	}
	return ctx.Err()
}

// Hurry sends the committed records below end to all brokers as soon as the latest round has been sent. It is for changes of a
// broker, a leader or a reassignment.
func (s *Server) Hurry(end int64) {
	c := s.catchUp
	c.mu.Lock()
	defer c.mu.Unlock()

	c.series.add(end, s.clock())
	alreadyHurried := c.pace.hasUrgentRecords() && c.roundLength() > 0 // With few brokers left, no Fetch waits for a round.
	c.pace.urgentEnd = max(c.pace.urgentEnd, end)
	if alreadyHurried {
		return // The next round comes no sooner. Waking a thousand Fetches at each commit would only delay the writer.
	}

	c.fencedHurried.send()
	for _, p := range c.brokers {
		p.hurried.send()
	}
}
