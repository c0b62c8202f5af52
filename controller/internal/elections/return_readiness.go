package elections

// This file decides when a broker has settled enough to get its leaders back. One that is still catching up needs its disks
// and its network for that, and one that has only just done so may fail again.

import "time"

const (
	// brokerSettleTime is how long a broker must be healthy and in sync. Producers' latency is back to normal in half that time.
	brokerSettleTime = 10 * time.Second
	// stragglerFactor lengthens that time while some replicas stay out of sync. They must not hold back the others for ever.
	stragglerFactor = 3
	// backlogFactor takes its place while the broker itself is behind. Large logs join their ISRs minutes apart.
	backlogFactor = 30
	// stragglerDivisor lets a tenth of a broker's replicas count as stragglers. With more, the broker itself is behind.
	stragglerDivisor = 10
)

// readiness follows how a healthy broker catches up. The zero value has seen nothing, and has not settled.
type readiness struct {
	// behind counts the replicas that are out of sync, and maxStragglers is how many of those are only a few.
	behind, maxStragglers int
	// fewestBehind is the lowest count since the broker last fell behind, and progressAt is when it was reached. A replica
	// that keeps leaving and joining its ISR changes neither.
	fewestBehind int
	progressAt   time.Time
	// inSyncSince is when behind last became 0.
	inSyncSince time.Time
}

// observe records how many of the broker's replicas are out of sync.
func (r *readiness) observe(behind, replicas int, now time.Time) {
	isFirst := r.progressAt.IsZero()
	if behind == 0 && (isFirst || r.behind > 0) {
		r.inSyncSince = now
	}
	r.behind = behind
	r.maxStragglers = max(1, replicas/stragglerDivisor)

	fellBehind := behind > r.fewestBehind+r.maxStragglers
	if isFirst || fellBehind || behind < r.fewestBehind {
		r.fewestBehind = behind
		r.progressAt = now
	}
}

// hasSettled reports whether the broker has stayed in sync, or further waiting does not seem to get it there.
func (r *readiness) hasSettled(settleTime time.Duration, now time.Time) bool {
	switch {
	case r.progressAt.IsZero():
		return false
	case r.behind == 0:
		return hasPassed(settleTime, r.inSyncSince, now)
	case r.hasCaughtUp():
		return hasPassed(stragglerFactor*settleTime, r.progressAt, now)
	}
	return hasPassed(backlogFactor*settleTime, r.progressAt, now)
}

// hasCaughtUp reports whether at most a few replicas are out of sync.
func (r *readiness) hasCaughtUp() bool { return r.behind <= r.maxStragglers }
