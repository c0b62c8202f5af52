// Package goals combines the balancer's keys of package stored into one state: what operators have asked for, their policies,
// and which moves and throttles are the balancer's own.
//
//	goals.go     the state, and what follows from it
//	encoding.go  reads the state from its keys, and writes it as records
//	step.go      what the balancer asks the writer to do; throttle.go has Kafka's configs for throttles
//	scope.go     the patterns that select topics
//	policy.go    the policies, protections and exemptions
//	disks.go     the goals for single log directories
//	growth.go    the replication factors that nobody has chosen
//	cordons.go   the advice for brokers that are cordoned
//	units.go     times, rates and percentages as people write them
package goals

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/stored"
	"yakt/records"
	"yakt/records/collections"
	"yakt/records/text/printed"
)

const (
	// Feature is in the registration of each controller that knows goals.
	Feature = "yakt.balance"
	// Level is the version of Feature in this release. Level 2 knows scoped rebalances, returns and moves in two steps, level 3
	// policies, level 4 exemptions, level 5 demote.after and max.shutdown.delay, level 6 goals for disks, and level 7 owners.
	Level = 7
	// OwnersLevel is the first level that knows the owners of objects.
	OwnersLevel = 7
	// PoliciesLevel is the first level that knows all policies. Raise it with a new one.
	PoliciesLevel = 5
	// None stands for no broker.
	None = -1
)

const (
	// defaultRate is the bytes a second that each broker may receive, unless a goal or a policy has a rate.
	defaultRate = 50 << 20
	// defaultDiskLimit is the percentage of a log directory that moves may fill, unless a goal or a policy sets another.
	defaultDiskLimit = 80
	// ReliefMargin is the number of percentage points below its threshold to which a relief brings a disk.
	ReliefMargin = 5
)

// State is all that the balancer stores. The zero value means that nothing is stored.
type State struct {
	// Drain has the brokers that are to end up without replicas.
	Drain map[int32]bool
	// Demote has the brokers that are to lead only where no other broker can.
	Demote map[int32]bool
	// Rebalance says that replicas, leaders and bytes are to be evened out.
	Rebalance bool
	// Scope limits the rebalance to some topics.
	Scope stored.Scope
	// Factors has the replication factor that each of some topics is to get.
	Factors map[records.UUID]int
	// Return has the brokers whose demotion was undone. They stay in it until they have their leaders back.
	Return map[int32]bool
	// DiskDrains has the log directories that are to end up without replicas.
	DiskDrains map[stored.Disk]stored.DiskDrain
	// Placements has the path of the directory that each of some replicas is to be in, from the log_dirs of reassignments.
	Placements map[stored.Replica]string

	// Repair has those brokers of Drain whose goal a policy has set, because they are dead.
	Repair map[int32]bool
	// Relieve has the running relief of a broker's full disk. Only a policy sets such a goal.
	Relieve map[int32]stored.Relief
	// Relieved has the reliefs that have ended. Each stays until its disk is clearly below the threshold.
	Relieved map[int32]stored.Relief

	// Sick has the broker that the policy demote.after has demoted. Records does not write it; Demotion.Record does.
	Sick map[int32]bool

	// Policies has the cluster's policies. Records does not write them; Policy.Record does.
	Policies Policies
	// Exemptions has the names and patterns of the topics that no policy may move, in order. Records does not write them;
	// Exempt does.
	Exemptions []string
	// PolicyConfirmed is to the policies that move replicas what Confirmed is to the goals.
	PolicyConfirmed int32

	// Rate is the bytes a second that the operator lets each broker receive. With 0, see BytesPerSecond.
	Rate int64
	// MaxFillPercent is how full the operator lets moves make a log directory. With 0, see DiskLimit.
	MaxFillPercent int
	// AcceptStalls says that partitions may move although they take no writes with acks=all meanwhile.
	AcceptStalls bool
	// Confirmed is the leader epoch in which an operator last asked for the goals. With 0 they are paused.
	Confirmed int32
	// Planned is the work that the latest preview showed, plus the part of unfinished earlier work that was done by then.
	Planned stored.Work

	// Moves has the moves that the balancer has announced or started, and not yet cleaned up after.
	Moves map[image.PartitionKey]stored.Move
	// Throttle is the rate that the balancer has set for those moves.
	Throttle stored.Throttle
	// LocalMoves and LocalThrottle are the same for the moves within a broker.
	LocalMoves    map[image.PartitionKey]stored.LocalMove
	LocalThrottle stored.Throttle
	// Cordons has the drained directories that the balancer has cordoned.
	Cordons map[stored.Disk]stored.Cordon
}

// HasGoal reports whether an operator or a policy has asked for anything.
func (s State) HasGoal() bool {
	return s.Rebalance || len(s.Drain)+len(s.Demote)+len(s.Factors)+len(s.Relieve)+len(s.DiskDrains)+len(s.Placements) > 0
}

// SameGoals reports whether two states differ at most in their moves, throttles and cordons.
func (s State) SameGoals(o State) bool {
	if s.Policies != o.Policies || !slices.Equal(s.Exemptions, o.Exemptions) {
		return false
	}
	return maps.Equal(s.withoutMoves().encode(), o.withoutMoves().encode())
}

// withoutMoves returns a copy of the state that has no moves, throttles or cordons.
func (s State) withoutMoves() State { return s.WithMovesOf(State{}) }

// WithMovesOf returns a copy of the state that has the moves, throttles and cordons of another.
func (s State) WithMovesOf(other State) State {
	s.Moves, s.Throttle = other.Moves, other.Throttle
	s.LocalMoves, s.LocalThrottle = other.LocalMoves, other.LocalThrottle
	s.Cordons = other.Cordons
	return s
}

// NumMoves counts the moves between brokers and the local ones.
func (s State) NumMoves() int { return len(s.Moves) + len(s.LocalMoves) }

// Rebalances reports whether a rebalance is stored, and covers a topic.
func (s State) Rebalances(topic string) bool { return s.Rebalance && InScope(s.Scope, topic) }

// BytesPerSecond returns what each broker may receive: the rate of the goals, or else that of the policy move.rate,
// or else the default.
func (s State) BytesPerSecond() int64 { return cmp.Or(s.Rate, s.Policies[MoveRate], defaultRate) }

// DiskLimit returns the percentage of a log directory that the moves of an operator's goal may fill. Unless the
// operator has set it, it is PolicyLimit, so that no move causes a relief.
func (s State) DiskLimit() int {
	if s.MaxFillPercent != 0 {
		return s.MaxFillPercent
	}
	return s.PolicyLimit()
}

// PolicyLimit returns the percentage of a log directory that the moves of a policy may fill. It stays below the
// threshold for a relief. No goal of an operator changes it.
func (s State) PolicyLimit() int {
	limit := defaultDiskLimit
	if threshold := s.Policies[RelieveAbove]; threshold != 0 {
		limit = min(limit, int(threshold)-ReliefMargin)
	}
	return limit
}

// DiskLimitOf returns the percentage of a log directory that a move may fill.
func (s State) DiskLimitOf(m stored.Move) int {
	if m.Automatic {
		return s.PolicyLimit()
	}
	return s.DiskLimit()
}

// HasLimits reports whether an operator has set a rate or a disk limit for the goals, or has accepted stalls.
func (s State) HasLimits() bool { return s.Rate != 0 || s.MaxFillPercent != 0 || s.AcceptStalls }

// HasMove reports whether any move matches, including those that are interrupted.
func (s State) HasMove(matches func(stored.Move) bool) bool {
	for _, latest := range s.Moves {
		for m := &latest; m != nil; m = m.Interrupted {
			if matches(*m) {
				return true
			}
		}
	}
	return false
}

// Throttling reports whether moves or throttles remain.
func (s State) Throttling() bool {
	return s.NumMoves() > 0 || s.Throttle != stored.Throttle{} || s.LocalThrottle != stored.Throttle{}
}

// Continued reports whether a restore, a recovery or a migration has happened since the goals were
// confirmed. The cluster may then be another one than the operator had in mind.
func (s State) Continued(img *image.Image) bool {
	return s.Confirmed != 0 && img.ReplacedAfter(s.Confirmed)
}

// Paused reports whether the goals wait until an operator resumes them.
func (s State) Paused(img *image.Image) bool {
	return s.HasGoal() && (s.Confirmed == 0 || s.Continued(img))
}

// PoliciesPaused reports whether the moves of policies wait until an operator resumes them.
func (s State) PoliciesPaused(img *image.Image) bool {
	if !s.Policies.Automatic() {
		return false
	}
	confirmed := s.PolicyConfirmed != 0 && !img.ReplacedAfter(s.PolicyConfirmed)
	return !confirmed || s.Paused(img)
}

// WhyPoliciesWait says why the policies may start nothing now, if they are paused or held off. Otherwise it returns "".
func (s State) WhyPoliciesWait(img *image.Image, now time.Time) string {
	if s.PoliciesPaused(img) {
		return "Automatic moves are paused, for example by an operator, a restore or a migration; run `yakt goals --resume`."
	}
	if left := s.Policies.HoldLeft(now); left > 0 {
		return fmt.Sprintf("A maintenance window blocks automatic moves for another %s; to end it, run `yakt policy hold off`.",
			printed.Roughly(int64(left/time.Second)))
	}
	return ""
}

// OperatorDrains reports whether an operator has drained a broker. Only such a drain is a reason to refuse a request for
// new replicas: nobody has asked for a repair, and nobody can undo one.
func (s State) OperatorDrains(broker int32) bool { return s.Drain[broker] && !s.Repair[broker] }

// PolicyMovesOff reports whether a repair or a relief takes replicas off a broker.
func (s State) PolicyMovesOff(broker int32) bool {
	if s.Repair[broker] {
		return true
	}
	_, relieves := s.Relieve[broker]
	return relieves && !s.Drain[broker]
}

// OperatorHasWork reports whether a goal that no policy has set may still give replicas to some broker. A drain does so
// only while its own broker has some.
func (s State) OperatorHasWork(hasReplicas func(broker int32) bool) bool {
	for broker := range s.Drain {
		if s.OperatorDrains(broker) && hasReplicas(broker) {
			return true
		}
	}
	return s.Rebalance || len(s.Factors) > 0
}

// IsDemoted reports whether an operator or the policy has demoted a broker.
func (s State) IsDemoted(broker int32) bool { return s.Demote[broker] || s.Sick[broker] }

// IsExempt reports whether no policy may move the partitions of a topic.
func (s State) IsExempt(topic string) bool {
	return slices.ContainsFunc(s.Exemptions, func(pattern string) bool { return Matches(pattern, topic) })
}

// EndRelief removes the relief of a broker from the goals, and keeps it in Relieved. A later relief can then check
// whether this one has freed its space.
func (s *State) EndRelief(broker int32) {
	collections.Put(&s.Relieved, broker, s.Relieve[broker])
	delete(s.Relieve, broker)
}
