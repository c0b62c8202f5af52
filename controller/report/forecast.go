package report

// This file has the types in which the balancer's checks describe reassignments that an operator has planned.

// Forecast is what some reassignments would do if they all started now.
type Forecast struct {
	// Moves has the partitions, in the order of the request.
	Moves []MoveForecast
	// Receivers has the brokers that would copy a replica, sorted by id.
	Receivers []ReceiverForecast
	// FormerTargets has the real brokers that get no new replica, but go on copying for a reassignment that one of these replaces.
	FormerTargets []ReceiverForecast
}

// MoveForecast is what one reassignment would do to its partition.
type MoveForecast struct {
	PartitionOrder
	// Settled has the present replicas, without those that a reassignment or the balancer is adding.
	Settled []int32
	// Factor is the number of replicas that remain after the running reassignment, if there is one.
	Factor int
	// Balanced says that the balancer is moving the partition, or has a goal that may move it again.
	Balanced bool
	// FormerTargets has the brokers that an earlier move has added, and that go on copying until this one ends.
	FormerTargets []int32
	// Cancellable has those of them that a cancellation would remove, if it leaves a replica in sync.
	Cancellable []int32

	// Stalls says that the partition takes writes with acks=all now, but not while a new replica catches up.
	Stalls bool
	// WhyStallUnknown says why its min.insync.replicas is unknown, if that matters.
	WhyStallUnknown string
	// SizeUnknown says that it would be copied to a disk, and no in-sync replica has reported its size.
	SizeUnknown bool

	// OnlyRack is the one of several racks that would contain all its replicas, or "".
	OnlyRack string
	// WorseSpread says that the replicas would be in fewer racks, or less evenly spread over them.
	WorseSpread bool
}

// ReceiverForecast is what the reassignments would do to a broker that copies replicas. A dummy broker has no disk to judge.
type ReceiverForecast struct {
	Broker int32
	// Bytes is what it would have to copy, including the copies that are under way.
	Bytes int64
	// FreeBytes is the free space of its usable log directories together.
	FreeBytes int64
	// Overflows says that the replicas cannot fit, whichever directories the broker chooses.
	Overflows bool
	// OverflowsIfShared says that they cannot fit if the directories that appear to share a file system do so. Those would
	// have only FreeBytesIfShared.
	OverflowsIfShared bool
	FreeBytesIfShared int64
	// ExceedsLimit says that they may fill a directory beyond the balancer's disk limit.
	ExceedsLimit bool
	// WhySpaceUnknown says why the broker's free space is unknown, if it is.
	WhySpaceUnknown string
}
