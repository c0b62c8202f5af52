package liveness

// This file slows the heartbeats of brokers that are starting. Such a broker sends the next one 10 ms after each
// response, until it has read its own registration. A thousand of them would take the processors that are to send them
// the log, and so keep each other starting.

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/internal/writer"
)

const (
	// startingSpacing is the least time between two responses to starting brokers. Up to 20 of them hardly wait.
	startingSpacing = 500 * time.Microsecond
	// maxStartingDelay limits the wait of one response, whatever the number of connections is.
	maxStartingDelay = time.Second
)

// AnswerHeartbeat passes the response to a heartbeat that changes nothing to done. That is at once, unless the broker
// is starting and has to wait for its turn.
func (t *Tracker) AnswerHeartbeat(resp *kmsg.BrokerHeartbeatResponse, done func(writer.Outcome)) {
	var delay time.Duration
	isStarting := resp.IsFenced && !resp.IsCaughtUp
	if isStarting && t.timers {
		delay = t.reserveStartingTurn(t.cfg.Clock())
	}

	if delay == 0 {
		done(writer.Outcome{Response: resp})
		return
	}
	time.AfterFunc(delay, func() { done(writer.Outcome{Response: resp}) })
}

// reserveStartingTurn returns the time until the next free turn, and takes that turn.
func (t *Tracker) reserveStartingTurn(now time.Time) time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()

	delay := min(max(t.nextStartingTurn.Sub(now), 0), maxStartingDelay)
	t.nextStartingTurn = now.Add(delay + startingSpacing)
	return delay
}
