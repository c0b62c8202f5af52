package report

// This file has each question that a feature asks about a BrokerStatus. The answers differ on purpose, because a wrong
// one costs each feature something else. predicates_test.go shows them side by side.

import (
	"slices"
	"time"

	"yakt/controller/image"
	"yakt/records"
)

// The limits of a pause, in which a broker applies no metadata.
const (
	// BriefPause is two of Kafka's default heartbeat intervals. A longer pause is a doubt, but proves no fault.
	BriefPause = 4 * time.Second
	// LongPause is the most that load can explain. Clients give up a request after the same time.
	LongPause = 30 * time.Second
	// pausePerReplica lengthens that, because a broker reports no progress within one batch, which may change all its replicas.
	pausePerReplica = 10 * time.Millisecond
)

// StallThreshold returns the pause from which on a broker with so many replicas is stalled.
func StallThreshold(replicas int) time.Duration {
	return LongPause + time.Duration(replicas)*pausePerReplica
}

// Health checks.

// Serves reports whether there is evidence that the broker serves.
func (c Condition) Serves() bool { return c == Serving }

// Known reports whether there is evidence either way. A condition of a later version is unknown.
func (c Condition) Known() bool {
	switch c {
	case Serving, Fenced, Starting, Stopping, Crashed, Silent, Lagging, Hung, Unresponsive, KnowsLostRecords:
		return true
	}
	return false
}

// Unusable reports whether the broker is known not to serve. Missing evidence does not count, or each failover would page.
func (s BrokerStatus) Unusable() bool { return s.Condition.Known() && !s.Condition.Serves() }

// Lifeless reports whether the broker shows no sign of a process, so that the remedy is to start it.
func (s BrokerStatus) Lifeless() bool {
	return s.Condition == Fenced || s.Condition == Crashed || s.Condition == Silent
}

// LacksMetadata reports whether the broker would not learn of a change in time.
func (s BrokerStatus) LacksMetadata() bool { return s.Condition == Lagging || s.StalledSeconds > 0 }

// Stalled reports whether the broker keeps its session, but has stopped working. It may still serve some of its partitions.
func (s BrokerStatus) Stalled() bool { return s.Hangs() || s.StalledSeconds > 0 }

// Hangs reports whether the broker leaves the requests about its logs unanswered. It may still apply metadata.
func (s BrokerStatus) Hangs() bool { return s.Condition == Hung }

// Stops of other nodes: `yakt can-stop`.

// CountsAsStopped reports whether a stop has to do without the broker. One whose shutdown is delayed still serves, but the
// delay can run out. If a partition needs such a broker, the answer is no.
func (s BrokerStatus) CountsAsStopped() bool { return s.Unusable() || s.ShutdownDelaySeconds > 0 }

// Unconfirmed reports whether the broker may be dead in its ISRs, or lead without learning of a stop. While an active broker
// is like that, the answer is at best unknown.
func (s BrokerStatus) Unconfirmed() bool { return !s.Condition.Serves() }

// CanTakeOver reports whether a stop may rely on the broker. It is for answers that cannot say "unknown".
func (s BrokerStatus) CanTakeOver() bool { return !s.CountsAsStopped() && !s.Unconfirmed() }

// MayMissFailover reports whether a stop of the active controller puts the broker's partitions at risk. A broker finds the
// next controller through its fetches, and is fenced if it does not. A dead one gets a new session, and leads for longer.
func (s BrokerStatus) MayMissFailover() bool { return s.Impaired() || s.Condition == Unheard }

// Elections and unclean recovery.

// Impaired reports whether the broker would be a bad leader, for a reason that the metadata does not show. One that is merely
// unheard is not impaired, or the first broker to find a new active controller would win all elections.
func (s BrokerStatus) Impaired() bool {
	switch s.Condition {
	case Crashed, Disconnected, Silent, Lagging, Hung, Unresponsive, QueriesSuspended, KnowsLostRecords:
		return true
	}
	return false
}

// MayRun reports whether unclean recovery takes the broker for running. A sick broker counts, since its log may be the best.
func (s BrokerStatus) MayRun() bool {
	return s.SendsHeartbeats() || s.Condition == Unheard || s.Condition == Disconnected || s.MayBeStarting
}

// SendsHeartbeats reports whether heartbeats show that the broker runs and will stay. Only then can a failed request to it
// say something about the network.
func (s BrokerStatus) SendsHeartbeats() bool {
	switch s.Condition {
	case Serving, QueryPending, Starting, Lagging, Hung, Unresponsive, QueriesSuspended:
		return true
	}
	return false
}

// IsRecoveringLogs reports whether a broker sends heartbeats and stays fenced. It applies no metadata while it recovers its
// logs, so it may count as lagging.
func IsRecoveringLogs(b *image.Broker, condition Condition) bool {
	return b.Fenced && (condition == Starting || condition == Lagging)
}

// The balancer and its policies. A move needs Condition.Serves.

// Live reports whether nothing speaks against the broker. That is enough for a plan, which would otherwise change with each
// failover.
func (s BrokerStatus) Live() bool {
	return s.Condition.Serves() || s.Condition == Unheard || s.Condition == QueryPending
}

// MayHaveHungDisk reports whether the broker must not be asked to move replicas between its disks, and whether the drain of a disk
// sends them to other brokers instead. A restart or a short lag does not count, since that would copy a whole disk over the network.
func (s BrokerStatus) MayHaveHungDisk() bool { return s.Stalled() || s.BlocksHandovers() }

// Dead reports whether the broker's time counts towards repair.after. Fetches do not stop that, because they may come from a
// process that never manages to register.
func (s BrokerStatus) Dead() bool { return s.Condition == Fenced }

// BlocksHandovers reports whether the broker keeps its leaders even if it is demoted, because its log ends stay unknown.
// That does not apply to one that is also Stalled.
func (s BrokerStatus) BlocksHandovers() bool {
	return s.Condition == QueriesSuspended || s.Condition == Unresponsive
}

// Automatic preferred leader elections. Nothing depends on them, so any doubt is a reason to wait.

// Steady reports whether the broker serves, keeps up with the metadata, and will stay. Only then does it get leaders back.
func (s BrokerStatus) Steady() bool { return s.CanTakeOver() && !s.LooksSick() }

// CanHandOver reports whether the broker would tell its log ends, and learn that it no longer leads. Otherwise it would go on
// acknowledging acks=1 records that its successor never gets.
func (s BrokerStatus) CanHandOver() bool { return !s.LooksSick() && s.Fault == "" }

// The policy demote.after.

// LooksSick reports whether there is any doubt that the broker works. That keeps others from being demoted, whose partitions
// could go to a broker that is worse off. One that asks to stop is not sick.
func (s BrokerStatus) LooksSick() bool {
	works := s.Condition.Serves() || s.Condition == Stopping
	return !works || s.Paused > BriefPause
}

// The policy max.shutdown.delay.

// MayNeedRestart reports whether the broker's own shutdown must not be delayed. A restart may be its cure, and until then it
// keeps clients that it cannot serve.
func (s BrokerStatus) MayNeedRestart() bool { return s.Fault != "" || s.Stalled() || s.FailedDirs > 0 }

// MayCatchUp reports whether the broker is worth delaying another one's shutdown. A shutdown cannot be taken back, so lag, a
// short silence or a closed connection are no reason to give up: all are normal during a start on a busy machine.
func (s BrokerStatus) MayCatchUp() bool {
	hasLastingFault := s.Stalled() || (s.Fault != "" && s.Fault != Lagging && s.Fault != QueriesSuspended)
	return s.Present && !hasLastingFault
}

// HasLocalMoveFixes reports whether a broker runs Kafka 4.2 or later, which has the fixes for KAFKA-19458 and KAFKA-19571. Only such a
// broker moves replicas between its disks without an operator's consent.
func HasLocalMoveFixes(b *image.Broker) bool {
	const level = 29 // 4.2-IV1
	return slices.ContainsFunc(b.Features, func(f records.FeatureRange) bool {
		return f.Name == records.FeatureMetadataVersion && f.Max >= level
	})
}
