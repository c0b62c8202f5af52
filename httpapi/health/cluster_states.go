package health

// This file decides the state of one partition, and which brokers it waits for. It runs for each partition of the
// cluster, so it allocates nothing for a healthy one.
//
// The ISR of a partition has its in-sync replicas. The ELR has replicas that have left the ISR, but still have all
// acknowledged records, and LastKnownELR has its last leader (KIP-966). A reassignment has replicas that it is Adding
// and others that it is Removing (KIP-455); both are among the Replicas until it ends.

import (
	"slices"
	"time"

	"github.com/dustin/go-humanize/english"

	"yakt/controller/events"
	"yakt/controller/image"
	"yakt/controller/report"
)

const (
	// stuckAfter is how long the reassignment of one partition may take. Only its age can show that it is stuck,
	// because controllers cannot see its progress.
	stuckAfter = time.Hour
	// maxAgeLookups limits the reassignments whose age one answer looks up in the history. The others never count as
	// overdue. Explain spends the whole limit on the partitions that it is asked about.
	maxAgeLookups = 1000
)

// AllStates has the states of a partition, the worst first.
var AllStates = [...]State{Offline, BelowMinISR, Stuck, UnderReplicated, Uncertain, Reassigning, Well}

// rank returns the place of a state in AllStates.
func (s State) rank() int { return slices.Index(AllStates[:], s) }

// severity says how bad it is if a partition is in this state.
func (s State) severity() Severity {
	switch s {
	case Offline, BelowMinISR:
		return Failure
	case Stuck, UnderReplicated, Uncertain:
		return Warning
	}
	return OK
}

// stateWords describes each state but Offline, after "is" or "are".
var stateWords = map[State]string{
	BelowMinISR:     "below min.insync.replicas",
	Stuck:           "stuck in a reassignment",
	UnderReplicated: "under-replicated",
	Uncertain:       "in sync on a broker that may be unhealthy",
	Reassigning:     "being reassigned",
	Well:            "healthy",
}

// predicate ends a sentence about n partitions in this state, as in "have no leader".
func (s State) predicate(n int) string {
	if s == Offline {
		return english.PluralWord(n, "has", "have") + " no leader"
	}
	return english.PluralWord(n, "is ", "are ") + stateWords[s]
}

// partition is a partition of the image with its state. Its memory is reused, so it is only valid until the next
// partition is classified.
type partition struct {
	*image.Partition
	topic *image.Topic
	id    int32
	// margin has the members of the ISR that are on usable brokers, and how many min.insync.replicas demands.
	margin report.Margin
	state  State
	// unelected has the running replicas that Apache's controller could elect for an offline partition, but has not.
	// Only a shadow finds any; see unelectedReplicas.
	unelected []int32
}

func (p *partition) name() string { return partitionName(p.topic.Name, p.id) }

// States returns a function that gives a partition the state that Explain gives it, up to maxAgeLookups and
// findIsolatedLeaders. Only one goroutine may call that function. With the zero Facts it judges by the image alone.
//
// only is the one topic that the caller asks about, or nil. The reassignments of the others then cost nothing.
func States(img *image.Image, f Facts, only *image.Topic) func(*image.Topic, int32, *image.Partition) State {
	c := newCluster(img, f, Sight{})
	if only != nil {
		c.scanned = func(yield func(*image.Topic, int32, *image.Partition) bool) {
			for id, p := range only.Partitions() {
				if !yield(only, id, &p) {
					return
				}
			}
		}
	}
	return func(topic *image.Topic, id int32, stored *image.Partition) State {
		return c.classify(topic, id, stored).state
	}
}

// classify returns a partition with the worst state that applies to it.
func (c *cluster) classify(topic *image.Topic, id int32, stored *image.Partition) partition {
	p := partition{Partition: stored, topic: topic, id: id, margin: c.marginOf(topic, stored), state: Well}
	switch {
	case !p.HasLeader():
		p.state = Offline
		p.unelected = c.unelectedReplicas(&p)
	case len(p.ISR) < p.margin.NeededByLeader:
		p.state = BelowMinISR
	case p.Reassigning() && (c.isEndless(&p) || c.reassignmentIsBlocked(&p) || c.isOverdue(&p)):
		p.state = Stuck
	case len(p.ISR) < len(p.Replicas) && p.hasOutOfSyncReplica():
		p.state = UnderReplicated
	case c.hasDoubtfulISR(&p) || len(c.cutOffFollowers(&p)) > 0:
		p.state = Uncertain
	case p.Reassigning():
		p.state = Reassigning
	}
	return p
}

// hasOutOfSyncReplica reports whether a replica that should be in the ISR is not.
func (p *partition) hasOutOfSyncReplica() bool {
	return slices.ContainsFunc(p.Replicas, func(broker int32) bool { return isOutOfSync(p.Partition, broker) })
}

// isOutOfSync reports whether a replica is missing from the ISR. One that a reassignment adds is not expected there.
func isOutOfSync(p *image.Partition, broker int32) bool {
	return !p.InISR(broker) && !slices.Contains(p.Adding, broker)
}

// hasDoubtfulISR reports whether a member of the ISR is not known to serve. A dead broker stays in its ISRs until it
// is fenced, so a complete ISR alone does not show that a partition is well.
func (c *cluster) hasDoubtfulISR(p *partition) bool {
	if len(p.margin.Serving) < len(p.ISR) {
		return true
	}
	// The margin gives unknown brokers the benefit of the doubt. Usually there are none, which spares the search.
	return c.hasUnknownBroker && slices.ContainsFunc(p.ISR, c.notKnownToServe)
}

// isDoubtful reports whether a member of the ISR may be unable to take over from the leader.
func (c *cluster) isDoubtful(p *partition, broker int32) bool {
	return c.notKnownToServe(broker) || c.inMissingDirectory(p, broker)
}

// reassignmentIsBlocked reports whether a reassignment waits for a replica that cannot catch up.
func (c *cluster) reassignmentIsBlocked(p *partition) bool {
	return slices.ContainsFunc(p.Replicas, func(broker int32) bool {
		return p.reassignmentWaitsFor(broker) && !c.canServe(p, broker)
	})
}

// reassignmentWaitsFor reports whether a reassignment cannot end before a replica has joined the ISR.
func (p *partition) reassignmentWaitsFor(broker int32) bool {
	if p.InISR(broker) || slices.Contains(p.Removing, broker) {
		return false
	}
	if slices.Contains(p.Adding, broker) {
		return true
	}

	// A reassignment that shrinks the partition waits for all replicas that remain.
	return len(p.Adding) < len(p.Removing)
}

// canServe reports whether both the broker and the log directory of a replica are online.
func (c *cluster) canServe(p *partition, broker int32) bool {
	return c.hosts.at(broker).usable && !c.inMissingDirectory(p, broker)
}

// isOverdue reports whether a reassignment has taken too long. Without a history, none has. The first call looks up
// the ages of the scanned reassignments, and caches the result.
func (c *cluster) isOverdue(p *partition) bool {
	// With the brokers' sizes, the balancer sees the progress of its own moves, and reports a lack of it.
	if c.isBalancerMove(p) && c.active.Goals.Sized {
		return false
	}

	if c.overdue == nil && c.facts.History != nil {
		c.overdue = c.lookUpOverdue()
	}
	return c.overdue[events.PartitionID{Topic: p.topic.Name, Partition: p.id}]
}

// lookUpOverdue asks the history which reassignments among the scanned partitions have taken too long.
func (c *cluster) lookUpOverdue() map[events.PartitionID]bool {
	var reassigning []events.PartitionID
	c.scanned(func(topic *image.Topic, id int32, stored *image.Partition) bool {
		if stored.Reassigning() {
			reassigning = append(reassigning, events.PartitionID{Topic: topic.Name, Partition: id})
		}
		return len(reassigning) < maxAgeLookups
	})

	starts := c.facts.History.ReassignmentStarts(reassigning)
	overdue := map[events.PartitionID]bool{}
	for _, id := range reassigning {
		// A reassignment without an event began before the history did. The zero time means that nothing is known.
		start := starts.Since
		if event, ok := starts.Events[id]; ok {
			start = event.Time
		}
		overdue[id] = !start.IsZero() && c.facts.Time.Sub(start) > stuckAfter
	}
	return overdue
}

// waitsFor returns the brokers that have to return or catch up before a partition is well. It overwrites scratch,
// and uses its memory for the result.
func (c *cluster) waitsFor(p *partition, scratch []int32) []int32 {
	brokers := scratch[:0]
	switch p.state {
	case Offline:
		if c.awaitsRestore(p) {
			return append(brokers, c.awaitedAfterRestore(p)...)
		}
		if awaited := c.recoveryOf(p).Awaited; len(awaited) > 0 {
			return append(brokers, awaited...)
		}

		if len(p.unelected) > 0 {
			return brokers // The return of a broker would only elect a replica that may be empty.
		}

		// A replica in a new log directory may be empty. No election relies on it, whatever the ISR says.
		brokers = append(brokers, p.leaderCandidates()...)
		return slices.DeleteFunc(brokers, func(broker int32) bool { return c.isNewReplica(p, broker) })
	case Stuck:
		for _, broker := range p.Replicas {
			if p.reassignmentWaitsFor(broker) {
				brokers = append(brokers, broker)
			}
		}
	case Uncertain:
		// The brokers that cause the doubt are inside the ISR. A replica outside it is one that a reassignment adds.
		for _, broker := range p.Replicas {
			if !p.InISR(broker) || c.isDoubtful(p, broker) {
				brokers = append(brokers, broker)
			}
		}
	default:
		for _, broker := range p.Replicas {
			if !p.InISR(broker) {
				brokers = append(brokers, broker)
			}
		}
	}
	return brokers
}

// leaderCandidates returns the replicas that an offline partition would elect without a request for an unclean
// election. It needs one of them. The rules are those of the elections in package plan.
func (p *partition) leaderCandidates() []int32 {
	switch {
	case len(p.ISR) > 0:
		return p.ISR
	case len(p.ELR) > 0:
		return p.ELR
	case len(p.LastKnownELR) == 1:
		// A single entry is the last leader. Among several, the one with most records is unknown, so none is elected.
		return p.LastKnownELR
	}
	return nil
}
