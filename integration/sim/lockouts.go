package sim

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"yakt/controller/transport"
)

// With Options.Lockouts, the controllers cannot read the logs of random brokers, from the cluster's first start until long after
// the outage of the scenario Elections. guarantee.go accepts no loss for that. Once access returns, each wait must end.

// lockout is what keeps the controllers from reading the logs of a broker.
type lockout int8

const (
	noLockout lockout = iota
	noListener
	wrongPassword
	deniedTopics
	firewall
	// needsClusterAction denies only ListOffsets, as brokers after Kafka 4.4 do. It never ends, and must delay no election.
	needsClusterAction
	numLockouts
)

const (
	// lockoutTime is how long a lockout outlasts the return of the brokers. It is longer than any timeout.
	lockoutTime = 3 * time.Minute
	// longestRetry is how long a controller may need to ask again after a long wait: a request's timeout, and the longest backoff.
	longestRetry = 50 * time.Second
)

var errNoListener = errors.New("it has no listener for which the controller has credentials")

// chooseLockouts draws those of a run, from a random stream of its own.
func (w *world) chooseLockouts() {
	choices := rand.New(rand.NewPCG(w.seed, 0x6c6f636b))
	w.lockouts = map[int32]lockout{}
	w.obstacles.noFetch = false
	w.startupTimeout = 0

	// Fetch does not show the end of a log whose records are all deleted, and the invariants expect an election to know it.
	kinds := int(numLockouts)
	if w.obstacles.shortRetention {
		kinds = int(needsClusterAction)
	}
	const mostBrokers = 4
	for i := range int32(mostBrokers) {
		if choices.IntN(3) > 0 {
			w.lockouts[firstBroker+i] = lockout(choices.IntN(kinds))
		}
	}
}

func (b *broker) lockout() lockout { return b.w.lockouts[b.id] }

// isLockedOut reports whether the controllers can read none of the broker's logs.
func (b *broker) isLockedOut() bool {
	return b.lockout() != noLockout && b.lockout() != needsClusterAction
}

// refuseConnection returns the error that a lockout causes before any request, or nil.
func (b *broker) refuseConnection(ctx context.Context) error {
	switch b.lockout() {
	case noListener:
		return transport.RefusalError{Err: errNoListener}
	case wrongPassword:
		return errLogin
	case firewall:
		b.w.sleep(ctx, forever)
		return context.DeadlineExceeded
	}
	return nil
}

// outlastLockouts lets the brokers return, and gives the controllers access only after all timeouts could have expired.
func (w *world) outlastLockouts() {
	if w.lockouts == nil {
		return
	}
	w.within(longestAbsence+longestLogRecovery, func() string { return w.missingAmong(w.brokers[1:]) })
	if w.within(lockoutTime, w.missingLeader) != "" {
		w.count("outages that outlast a lockout")
	}

	w.tell("the controllers get access to all brokers")
	for _, b := range w.brokers {
		if b.isLockedOut() {
			delete(w.lockouts, b.id)
		}
	}
	w.within(longestRetry, w.missingLeader)
}
