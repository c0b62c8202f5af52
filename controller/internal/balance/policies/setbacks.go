package policies

// This file remembers what has failed, so that the policies try again later, and elsewhere. Without that, a move would be
// cancelled and started again without end, and each attempt would leave a partial copy on its target for another minute.

import (
	"maps"
	"slices"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/balance/workplan"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
	"yakt/records/collections"
)

const (
	// firstBackoff is how long a partition is kept off a broker to which its move has failed. Each further failure doubles
	// that, up to maxBackoff.
	firstBackoff = 2 * time.Minute
	maxBackoff   = 16 * time.Minute
	// setbackLifetime is how long a failed move is remembered.
	setbackLifetime = time.Hour

	// futileBackoffFactor is by how much each further futile relief of a broker prolongs the back-off from its targets, which
	// begins at firstBackoff. One such relief proves little, because other files that grow look the same. Several in a row
	// do, and the back-off has no limit, so the copying between brokers that share a file system dies down.
	futileBackoffFactor = 8
)

// Setbacks has the recent failures. The zero value has none.
type Setbacks struct {
	// failedMoves has the latest failure to give a broker a replica.
	failedMoves map[brokerinfo.Replica]failedMove
	// futileReliefs has, by its broker, each relief that has not freed its space.
	futileReliefs map[int32]futileRelief
	// givenUp has the brokers that have been dead for repair.after, and have yet to show that they are back. In a crash loop,
	// each start would otherwise draw replicas, and the next crash would cancel their moves or cost their partitions a copy.
	givenUp map[int32]bool
}

// failedMove is a move that was given up although its goal still needs it.
type failedMove struct {
	at      time.Time
	backoff time.Duration
	// cause is the text for operators.
	cause string
}

// futileRelief is a relief whose moves have freed too little space.
type futileRelief struct {
	// noticedAt is when that was first seen.
	noticedAt time.Time
	// space is its stored.Relief.Space, which tells it from a later relief.
	space int64
	// targets has the brokers that have got its replicas, or those of futile reliefs before it.
	targets []int32
	// backoff is how long after noticedAt those brokers get no replicas. From then on they are the last choice.
	backoff time.Duration
}

// backsOff reports whether the targets may not get replicas yet. It is false for the zero value.
func (f futileRelief) backsOff(now time.Time) bool { return now.Sub(f.noticedAt).Abs() < f.backoff }

// RecordFailure records that the move of a partition to a target is given up for a cause. It may be told so several times.
func (s *Setbacks) RecordFailure(at image.PartitionKey, target int32, cause string, now time.Time) {
	if s.whyBacksOff(at, target, now) != "" {
		return
	}
	replica := brokerinfo.ReplicaOf(at, target)
	backoff := min(max(2*s.failedMoves[replica].backoff, firstBackoff), maxBackoff)
	collections.Put(&s.failedMoves, replica, failedMove{at: now, backoff: backoff, cause: cause})
}

// whyBacksOff returns the cause for which the move of a partition to a target has failed, or "" if it may be tried.
func (s *Setbacks) whyBacksOff(at image.PartitionKey, target int32, now time.Time) string {
	failure, failed := s.failedMoves[brokerinfo.ReplicaOf(at, target)]
	if !failed || now.Sub(failure.at).Abs() >= failure.backoff {
		return ""
	}
	return failure.cause
}

// IsStranded reports whether a policy's move has failed, but keeps its new replica because that may have the second copy.
func (s *Setbacks) IsStranded(c *workplan.Cluster, at image.PartitionKey, m stored.Move) bool {
	if _, failed := s.failedMoves[brokerinfo.ReplicaOf(at, m.Add)]; !failed || !m.Automatic {
		return false
	}
	t, p := c.Partition(at)
	return c.MayHaveSecondCopy(t, p, m)
}

// FailedTargets returns the brokers to which a move has lately failed.
func (s *Setbacks) FailedTargets() map[int32]bool {
	targets := map[int32]bool{}
	for replica := range s.failedMoves {
		targets[replica.Broker] = true
	}
	return targets
}

// recordFutile records that a relief of a broker has freed too little space, and returns what is remembered of it. It may be
// told so several times.
func (s *Setbacks) recordFutile(broker int32, relief stored.Relief, now time.Time) futileRelief {
	earlier := s.futileReliefs[broker]
	if s.isFutile(broker, relief) {
		return earlier
	}

	targets := slices.Concat(earlier.targets, relief.Targets)
	slices.Sort(targets)
	futile := futileRelief{
		noticedAt: now,
		space:     relief.Space,
		targets:   slices.Compact(targets),
		backoff:   max(futileBackoffFactor*earlier.backoff, firstBackoff),
	}
	collections.Put(&s.futileReliefs, broker, futile)
	return futile
}

// isFutile reports whether recordFutile has been told of a relief.
func (s *Setbacks) isFutile(broker int32, relief stored.Relief) bool {
	known, ok := s.futileReliefs[broker]
	return ok && known.space == relief.Space
}

// expire forgets the failed moves that are old, and the futile reliefs that a state no longer has.
func (s *Setbacks) expire(now time.Time, state goals.State) {
	maps.DeleteFunc(s.failedMoves, func(_ brokerinfo.Replica, failure failedMove) bool {
		return now.Sub(failure.at).Abs() > setbackLifetime
	})
	maps.DeleteFunc(s.futileReliefs, func(broker int32, _ futileRelief) bool {
		_, runs := state.Relieve[broker]
		_, hasEnded := state.Relieved[broker]
		return !runs && !hasEnded
	})
}
