package workplan

// This file makes one pass over all partitions, and notes all that plans and moves need to know about the cluster as
// a whole. Such a pass is slow in a large cluster, so its result is used for several rounds of the balancer.

import (
	"fmt"
	"slices"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
	"yakt/controller/report"
	"yakt/records"
	"yakt/records/collections"
)

const (
	// baseScanInterval and scanIntervalPerPartition make up the time between two scans.
	baseScanInterval         = time.Second
	scanIntervalPerPartition = 50 * time.Microsecond
	// scansPerCollection is the number of scans that may use the same sizes.
	scansPerCollection = 3
	// PreviewSizesAge is the age up to which the preview of a goal uses sizes that were collected before.
	PreviewSizesAge = time.Second
)

// ScanInterval returns the time between two scans. It grows with the cluster, as their cost does.
func ScanInterval(img *image.Image) time.Duration {
	return baseScanInterval + time.Duration(img.NumPartitions())*scanIntervalPerPartition
}

// SizesInterval returns the age up to which scans use the same sizes again.
func SizesInterval(img *image.Image) time.Duration { return scansPerCollection * ScanInterval(img) }

// Scan is what one pass over all partitions has shown, for one set of goals.
type Scan struct {
	// Sizes has the sizes with which the scan was made.
	Sizes *brokerinfo.Sizes
	// Undrained has the brokers that are to be drained, and still have a replica.
	Undrained map[int32]bool
	// Incoming has the bytes that each broker has to get, and lacked when it told its sizes. Its free space does not show
	// them yet. The balancer adds each move that it announces.
	Incoming map[int32]int64
	// localIncoming is the part of Incoming that comes from the broker's own disks.
	localIncoming map[int32]int64
	// Disks has the log directories that are being drained.
	Disks []*DrainedDisk
	// LocalFailures says why some replicas have lately failed to move within their brokers. Package balance sets it.
	LocalFailures map[stored.Replica]string
	// MovedLately says that the old replicas of moves may not have freed their space yet. Package balance sets it.
	MovedLately bool
	// largest is the bytes of the largest partition that a goal may move.
	largest int64

	// WrongLeader has the partitions that a goal gives another leader. The balancer uses it as its queue of elections.
	WrongLeader []image.PartitionKey
	// AwaitsLeaders has the preferred leaders of those partitions.
	AwaitsLeaders map[int32]bool

	// UnderReplicated counts the partitions that have a leader, but lack a live replica in sync.
	UnderReplicated int
	// MissingBroker is the broker of one such replica, as an example for messages.
	MissingBroker int32
	// Unregistered has the brokers that have a replica, but are not registered. Only policies need them, so they are
	// collected only while one is on that moves replicas.
	Unregistered []int32

	// ForeignReassignments counts the running reassignments that are not the balancer's.
	ForeignReassignments int
	// awaitsForeign names the partitions of those reassignments that a drain or a replication factor concerns.
	awaitsForeign report.NamedPartitions
	// BlockedTopics has the topics of awaitsForeign. The balancer adds those in which its plan cannot help a partition.
	BlockedTopics map[records.UUID]bool
	// ForeignThrottles counts the topics whose lists of throttled followers have entries of others. It is counted only
	// while the balancer has moves.
	ForeignThrottles int
}

// Scan looks at all partitions. sizes may be the zero value, but not nil.
func (c *Cluster) Scan(s goals.State, sizes *brokerinfo.Sizes) *Scan {
	v := &Scan{
		Sizes:         sizes,
		Undrained:     map[int32]bool{},
		Incoming:      map[int32]int64{},
		localIncoming: map[int32]int64{},
		Disks:         c.drainedDisks(s, sizes),
		AwaitsLeaders: map[int32]bool{},
		BlockedTopics: map[records.UUID]bool{},
	}
	if len(s.Moves) > 0 {
		v.ForeignThrottles = len(c.TopicsThrottledByOthers(s))
	}
	for at, m := range s.LocalMoves {
		v.AddLocalIncoming(m.Broker, leftToCopyLocally(sizes, at, m))
	}

	isRebalanced := rebalancedTopics(s)
	automatic := s.Policies.Automatic()
	c.Image.EachPartition(func(t *image.Topic, id int32, p *image.Partition) bool {
		at := image.PartitionKey{Topic: t.ID, ID: id}
		move, isOurs := BegunMove(s, at, p)

		onDrainedBroker := v.recordUndrained(s.Drain, p)
		onDrainedDisk := c.recordDrainedDisks(s, v, at, p)
		mustChange := onDrainedBroker || onDrainedDisk || s.Factors[t.ID] != 0
		if mustChange || isRebalanced(t) {
			v.largest = max(v.largest, sizes.SpaceNeeded(at))
		}

		v.recordReplicasBehind(at, p)
		if broker, found := c.MissingCopy(p, move.Add); found && p.HasLeader() {
			v.UnderReplicated++
			v.MissingBroker = broker
		}
		if automatic && len(p.ISR) < len(p.Replicas) {
			v.recordUnregistered(c, p)
		}

		if c.HasWrongLeader(s, p, isRebalanced(t)) {
			v.WrongLeader = append(v.WrongLeader, at)
			v.AwaitsLeaders[p.Preferred()] = true
		}

		if p.Reassigning() && !isOurs {
			v.recordForeignReassignment(t, id, mustChange)
			return true
		}
		// A move that is only announced has no replica yet, but its room must not be given to another.
		if announced, stored := s.Moves[at]; stored && !p.HasReplica(announced.Add) {
			v.Incoming[announced.Add] += sizes.SpaceNeeded(at)
		}
		return true
	})
	return v
}

// AddLocalIncoming notes bytes that one of a broker's directories is about to get from another.
func (v *Scan) AddLocalIncoming(broker int32, bytes int64) {
	v.Incoming[broker] += bytes
	v.localIncoming[broker] += bytes
}

// IncomingFromOthers returns the part of Incoming that a broker copies from other brokers, into directories of its own choice.
func (v *Scan) IncomingFromOthers(broker int32) int64 {
	return v.Incoming[broker] - v.localIncoming[broker]
}

// recordUndrained records the brokers of a partition that are to be drained, and reports whether there are any.
func (v *Scan) recordUndrained(drain map[int32]bool, p *image.Partition) (found bool) {
	for _, broker := range p.Replicas {
		if drain[broker] {
			v.Undrained[broker] = true
			found = true
		}
	}
	return found
}

// recordReplicasBehind adds to Incoming what those replicas of a partition lacked that were not in sync when the sizes
// were collected.
func (v *Scan) recordReplicasBehind(at image.PartitionKey, p *image.Partition) {
	if !v.Sizes.Collected() {
		return
	}
	wereInSync := v.Sizes.ISR(at)
	for _, broker := range p.Replicas {
		if !slices.Contains(wereInSync, broker) {
			v.Incoming[broker] += v.Sizes.LeftToCopy(at, broker)
		}
	}
}

// recordUnregistered adds the brokers of a partition that are not registered to Unregistered, each once.
func (v *Scan) recordUnregistered(c *Cluster, p *image.Partition) {
	for _, broker := range collections.Without(p.Replicas, v.Unregistered...) {
		if _, registered := c.Statuses[broker]; !registered {
			v.Unregistered = append(v.Unregistered, broker)
		}
	}
}

// recordForeignReassignment counts a reassignment of somebody else. The balancer leaves its partition alone, so a goal
// that has to change the partition is blocked.
func (v *Scan) recordForeignReassignment(t *image.Topic, id int32, mustChange bool) {
	v.ForeignReassignments++
	if mustChange {
		v.BlockedTopics[t.ID] = true
		AddNamed(&v.awaitsForeign, t, id, "Another reassignment of the partition is in progress; wait for it, or cancel it.")
	}
}

// NeedsPlan reports whether a goal may need other replicas. A drain that is reached needs none, so
// it causes no work while it waits for the broker to be unregistered.
func (v *Scan) NeedsPlan(s goals.State) bool {
	return s.Rebalance || len(s.Factors)+len(v.Undrained)+len(s.Relieve) > 0 || v.hasDiskWork(s)
}

// OperatorHasWork is NeedsPlan for the goals that no policy has set.
func (v *Scan) OperatorHasWork(s goals.State) bool {
	return s.OperatorHasWork(func(broker int32) bool { return v.Undrained[broker] }) || v.hasDiskWork(s)
}

// GoesBySizes reports whether a plan evens out bytes. The goals must have been previewed with sizes: sizes that arrive
// after a preview by counts would add moves that the operator has not seen.
func (v *Scan) GoesBySizes(s goals.State) bool { return s.Planned.Sized && v.Sizes.Complete() }

// UnderReplicatedNote says that other moves wait until all partitions have their replicas in sync.
func (v *Scan) UnderReplicatedNote() string {
	return fmt.Sprintf("Only moves that restore a missing replica run while partitions are under-replicated (%d now, for example on "+
		"broker %d); wait for that broker, or drain it.", v.UnderReplicated, v.MissingBroker)
}
