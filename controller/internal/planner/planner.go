// Package planner decides which replicas move where, to reach the goals of the balancer.
//
// Plan is a pure function: the same cluster gives the same result. It knows nothing about records,
// throttles or time.
package planner

// Unknown is the Room of a broker whose disks are unchecked.
const Unknown = -1

// Broker is a broker and the goals that name it.
type Broker struct {
	ID   int32
	Rack string // "" means none
	// Open says that the broker may receive replicas and leadership: it serves and is not cordoned. A
	// closed broker keeps what it has, unless it is drained, and takes no part in evening out.
	Open   bool
	Live   bool // its replicas are alive
	Drain  bool
	Demote bool
	// Room is the bytes that the broker may still receive, or Unknown. Replicas that leave give no
	// room back, because they may leave later than the others arrive.
	Room int64
}

// Partition is a partition as it will be when its running reassignment has ended.
type Partition struct {
	// Replicas is only read. It may name brokers that the cluster does not list. They are dead and
	// have no rack.
	Replicas []int32
	InSync   int32 // live replicas in sync; without one, nothing can be copied
	Pinned   bool  // a reassignment runs, so the partition must not change
	Bytes    int64 // 0 without sizes
}

// Topic is a topic and the replication factor that it should get.
type Topic struct {
	Factor     int // 0 keeps the factor of each partition
	Partitions []Partition
}

// Cluster is what the planner knows.
type Cluster struct {
	Brokers []Broker
	Topics  []Topic
	Even    bool // the goal rebalance
	Sized   bool // the partitions have sizes
}

// Change is the final list of replicas of one partition.
type Change struct {
	Topic, Partition int32   // indexes in Cluster.Topics and Topic.Partitions
	Replicas         []int32 // the first is the preferred leader
	Repair           bool    // it replaces a replica that is not live
}

// Reason says why a partition cannot reach a goal.
type Reason int

// The reasons.
const (
	NoBroker Reason = iota // too few brokers are open
	NoRack                 // the partition would lose a rack
	NoRoom                 // the brokers that could take it have no room
	NoSource               // no live replica is in sync
)

// Blocked is a partition that cannot reach a goal.
type Blocked struct {
	Topic, Partition int32
	Reason           Reason
}

// Result is a plan. It has at most one change for each partition, in the order in which they should
// start.
type Result struct {
	Changes []Change
	Blocked []Blocked
}

// Plan returns the changes that reach the goals of the cluster.
func Plan(c Cluster) Result {
	return Result{}
}
