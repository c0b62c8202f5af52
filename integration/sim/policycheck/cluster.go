// Package policycheck judges the repairs and reliefs of a simulation by their consequences. It demands that they
// do no harm, and also that they happen: a policy that waits for ever would pass each check of safety.
//
// It shares no code with the controller, and does not listen to its reasons. It goes by what the simulator knows to be
// true, and by the promises of docs/reference/policy-rules.md.
//
//	cluster.go   the facts that the simulator passes in
//	search.go    whether a safe move exists
//	progress.go  the holds, and the time within which a policy must otherwise do its work
//	warnings.go  the time within which a relief that stalls must warn
//	moves.go     what each automatic move must keep, and how often it may be taken back
package policycheck

import (
	"fmt"
	"slices"
	"time"

	"yakt/integration/sim/invariant"
)

// The policies of the simulated cluster, and what follows from them.
const (
	// RepairAfter is the policy repair.after.
	RepairAfter = time.Minute
	// RelieveAbove is the policy relieve.above, in percent.
	RelieveAbove = 85
	// diskLimit is the percentage up to which an automatic move may fill a disk.
	diskLimit = 80
	// session is broker.session.timeout.ms. The controller may take that long to notice a death.
	session = 9 * time.Second
)

// Cluster is the truth about a simulated cluster at one time. Times count from the start of the simulation.
type Cluster struct {
	Now time.Duration
	// Term is that of the active controller, or 0 if none works.
	Term int32
	// LastFault is when the latest fault has changed the cluster, or will have done so.
	LastFault  time.Duration
	Brokers    []Broker
	Partitions []Partition
}

// Broker is one broker. Each of its durations is 0 while it is not in that state.
type Broker struct {
	ID   int32
	Rack string
	// Disk is the same pointer for brokers that share a file system.
	Disk *Disk
	// ServingFor is how long it has served without a fault.
	ServingFor time.Duration
	// DownFor is how long it has had no process.
	DownFor time.Duration
	// FencedFor is how long the metadata has had it as fenced.
	FencedFor time.Duration
	// Drained says that an operator has drained it.
	Drained bool
	// UnderRepair says that a policy has done so.
	UnderRepair bool
	// Warned says that the controller warns that its policy is blocked. It may be unset unless the broker NeedsRelief.
	Warned bool
	// CannotFetchFrom has the leaders from which it gets no records.
	CannotFetchFrom []int32
}

func (b *Broker) serves() bool { return b.ServingFor > 0 }

// isGivenUp reports whether the cluster is known to do without the broker.
func (b *Broker) isGivenUp() bool { return b.Drained || b.UnderRepair }

// Disk is a file system. All sizes count records.
type Disk struct {
	Total int
	// Used includes other files, and replicas that are not deleted yet.
	Used int
	// Incoming is what the replicas on it have yet to copy from their leaders.
	Incoming int
	// Reservable is room that a policy may reserve, but need not. One part is what its replicas of offline partitions lack. That
	// fills no disk while the best copy is down, and only a controller that has seen that copy knows the amount.
	// The other is for new records that will replace outdated ones, which a real broker deletes only a minute later.
	Reservable int
	// LaggedAt is when a replica on it was last behind although it was in the ISR. That happens below
	// min.insync.replicas, and the controller cannot tell such a replica from one that is compacted.
	LaggedAt time.Duration
}

func (d *Disk) hasReached(percent int) bool { return d.Used*100 >= d.Total*percent }

// fits reports whether the disk stays within a percentage once it has all that is incoming, and size more.
func (d *Disk) fits(size, percent int) bool { return (d.Used+d.Incoming+size)*100 <= d.Total*percent }

// Partition is one partition.
type Partition struct {
	Name          string
	Replicas, ISR []int32
	// Leader is negative if there is none.
	Leader int32
	// MinISR is the min.insync.replicas that the brokers apply, wherever it is set.
	MinISR int
	// MinISRIsHidden says that it is only in the brokers' files, and that they refuse to tell it.
	MinISRIsHidden bool
	// IsUnsettled says that the brokers refuse to tell their offsets, and that it has changed too lately to trust its ISR.
	IsUnsettled bool
	// Reassigning says that a new replica has not joined the ISR yet.
	Reassigning bool
	// Size is what a new replica has to copy.
	Size int
	// Exempt says that an operator has exempted its topic from automatic moves.
	Exempt bool
	// Asked says that an operator's goal may move it.
	Asked bool
}

// takesWrites reports whether a partition takes writes with acks=all. Brokers lower min.insync.replicas to the number
// of replicas.
func (p *Partition) takesWrites() bool {
	return p.Leader >= 0 && len(p.ISR) >= min(p.MinISR, len(p.Replicas))
}

func (p Partition) String() string {
	return fmt.Sprintf("%s (replicas %v, leader %d, ISR %v, size %d)", p.Name, p.Replicas, p.Leader, p.ISR, p.Size)
}

func (c *Cluster) broker(id int32) *Broker {
	i := slices.IndexFunc(c.Brokers, func(b Broker) bool { return b.ID == id })
	return &c.Brokers[i]
}

func (c *Cluster) hasReplicas(broker int32) bool {
	return slices.ContainsFunc(c.Partitions, func(p Partition) bool { return slices.Contains(p.Replicas, broker) })
}

// Violation is a broken invariant.
type Violation struct {
	Invariant invariant.Invariant
	Message   string
}

func violation(broken invariant.Invariant, format string, args ...any) *Violation {
	return &Violation{Invariant: broken, Message: fmt.Sprintf(format, args...)}
}

// Checker follows one simulation.
type Checker struct {
	// observedAt and term are those of the latest call of Observe.
	observedAt time.Duration
	term       int32
	// termStart is since when that active controller has worked without a break.
	termStart time.Duration
	// owed has the time for which a policy could have worked, for each broker that needs it.
	owed map[need]time.Duration
	// stalls has the brokers that need a relief.
	stalls map[int32]stall
	// absent is the time for which each broker has not served, since it last counted as back.
	absent map[int32]time.Duration

	// running has the balancer's moves, by the name of their partition.
	running map[string]runningMove
	// left has the times at which automatic moves have taken each replica away.
	left map[replica][]time.Duration
	// cancelled has the times at which automatic moves were taken back, by their new replica.
	cancelled map[replica][]time.Duration
}

// New returns the checker for a simulation.
func New() *Checker {
	return &Checker{
		owed:      map[need]time.Duration{},
		stalls:    map[int32]stall{},
		absent:    map[int32]time.Duration{},
		running:   map[string]runningMove{},
		left:      map[replica][]time.Duration{},
		cancelled: map[replica][]time.Duration{},
	}
}
