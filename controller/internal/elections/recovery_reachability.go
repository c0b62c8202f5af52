package elections

// This file decides when the replicas of a broker that are not required get no timeout, because this controller has no way to it.
// In an outage, a firewall looks like late DNS, or a port that is about to open. So only the failures in calm times count.

import (
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/transport"
)

const (
	// unreachableAfter is how long a broker must serve, without ever being reached, before it is excused.
	unreachableAfter = time.Minute
	// maxPartialAttempts is the number of attempts in which the timeout of a request grows to maxRequestTimeout.
	maxPartialAttempts = 4
)

// reachability is what one term has seen of the way to a broker.
type reachability struct {
	// isExcused says that elections wait only for the required replicas of the broker.
	isExcused bool
	// wasReached says that the broker has answered in this term, or has explicitly refused.
	wasReached bool

	// epoch is the broker epoch to which the other fields belong.
	epoch int64
	// calmSince is since when the broker has served without a break, and all its partitions have had a leader.
	calmSince time.Time
	// pendingAt is the latest brokerinfo.Reachability.PendingAt.
	pendingAt time.Time
	// progressAt is when the process last made progress in describing its logs, or 0.
	progressAt uptime
	// partialAttempts counts the attempts that it has begun to answer since it last finished describing a log.
	partialAttempts int
}

// observe takes the test of access and the results of all other requests into account. Each round calls it.
func (a *reachability) observe(b *image.Broker, isCalm bool, access transport.Access, reach brokerinfo.Reachability, now time.Time) {
	if a.calmSince.IsZero() || a.epoch != b.Epoch {
		*a = reachability{isExcused: a.isExcused, wasReached: a.wasReached, epoch: b.Epoch, calmSince: now}
	}
	a.wasReached = a.wasReached || reach.Reached || access.IsConfirmed || transport.IsRefusal(access.Err)

	switch {
	case a.wasReached || reach.PendingAt.After(a.pendingAt):
		// The way to the broker may be open. An election that did not wait for it could pass over the best log.
		a.isExcused = false
		a.calmSince, a.pendingAt = now, reach.PendingAt
	case !isCalm:
		a.calmSince = now
	case access.Err != nil && now.Sub(a.calmSince) >= unreachableAfter:
		a.isExcused = true
	}
}

// recordDescription records that the broker has finished describing a log.
func (a *reachability) recordDescription(now uptime) {
	a.progressAt = now
	a.partialAttempts = 0
}

// recordPartialResponse records a response after which a log needs more requests. A slow broker is not silent, and a timeout
// in the middle of its answers could cost the only copy. Later attempts do not count, or a broker that always fails the
// same request would keep its partitions offline for ever.
func (a *reachability) recordPartialResponse(beginsAttempt bool, now uptime) {
	if beginsAttempt {
		a.partialAttempts++
	}
	if a.partialAttempts <= maxPartialAttempts {
		a.progressAt = now
	}
}
