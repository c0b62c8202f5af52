// Package workplan works out what a set of goals means for a cluster: which replicas have to move where, which
// partitions cannot move, and what each broker holds afterwards.
//
// Package balance carries such a plan out, and package policies looks at one before it sets a goal. Nothing here asks
// a broker, reads a clock or keeps state.
//
//	cluster.go  what the active controller knows, and the facts about brokers and partitions that follow from it
//	minisr.go   how many replicas a partition needs in sync
//	scan.go   one pass over all partitions; leaders.go says which of them should get another leader
//	plan.go     passes the cluster to package planner, and turns its result into tasks
//	draineddisks.go what is left on the log directories that are being drained; diskplan.go plans the goals for directories
//	localmoves.go the rules for moves between the directories of one broker
//	racks.go    warns of tasks that spread a partition worse over the racks
//	loads.go    what the brokers hold before and after the tasks, and what remains to be copied
//	forecast.go applies the checks of disks, racks and stalls to reassignments that an operator has planned
//	growth.go   whether a topic can get the replicas that it lacks
//	dummies.go  why a move onto a dummy broker does not finish
//	lists.go    small helpers for lists of brokers, names and partitions
package workplan

import (
	"slices"
	"strings"

	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/controller/internal/balance/planner"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
	"yakt/controller/report"
	"yakt/records/collections"
)

// Cluster adds what only the balancer needs to what the active controller knows at one time.
type Cluster struct {
	brokerinfo.Cluster
	// AbsentVoters counts the voters that have not lately had the whole log.
	AbsentVoters int
	// DummiesCatchUp says that the controller runs with --dummy-catch-up.
	DummiesCatchUp bool
	// PrincipalAt returns the controller's principal at a broker, or "" if that is unknown. It may be nil.
	PrincipalAt func(broker int32) string
}

// AnyUnheard reports whether one of some brokers is live, but has yet to show that it serves.
func (c *Cluster) AnyUnheard(brokers ...int32) bool {
	return slices.ContainsFunc(brokers, func(id int32) bool { return c.Live(id) && !c.Serves(id) })
}

// IsLiveCopy reports whether a broker has a replica of a partition that is in sync, and is live.
func (c *Cluster) IsLiveCopy(p *image.Partition, broker int32) bool {
	return p.InISR(broker) && c.Live(broker)
}

// liveCopies returns the number of a partition's replicas that are in sync and live.
func (c *Cluster) liveCopies(p *image.Partition) (n int) {
	for _, id := range p.ISR {
		if c.Live(id) {
			n++
		}
	}
	return n
}

// MissingCopy returns a replica of a partition that should be in sync and live, but is not. New replicas do not
// count: neither those of a reassignment, nor added, which is that of the balancer's move, or None.
func (c *Cluster) MissingCopy(p *image.Partition, added int32) (broker int32, found bool) {
	for _, id := range p.Replicas {
		isNew := id == added || slices.Contains(p.Adding, id)
		if !isNew && !c.IsLiveCopy(p, id) {
			return id, true
		}
	}
	return goals.None, false
}

// Brokers returns the registered brokers and the drained ones as the planner needs them, sorted by id. It leaves their
// Room unset.
func (c *Cluster) Brokers(s goals.State) (all []planner.Broker) {
	someHaveProcess := false
	for b := range c.Image.Brokers() {
		if !b.Manual() {
			someHaveProcess = true
		}
	}
	someLackRack := report.WithoutRack(c.Image, s.Drain) != nil

	for b := range c.Image.Brokers() {
		// A broker that was registered over HTTP copies nothing, so it gets replicas only if all brokers are like that.
		takesReplicas := !b.Manual() || !someHaveProcess
		all = append(all, planner.Broker{
			ID:     b.ID,
			Rack:   c.Rack(b.ID),
			Live:   c.Live(b.ID),
			Drain:  s.Drain[b.ID],
			Demote: s.Demote[b.ID],
			Open:   c.Live(b.ID) && !b.Cordoned() && takesReplicas,
			Spare:  someLackRack && c.Rack(b.ID) == "",
		})
	}
	for id := range s.Drain {
		if _, registered := c.Image.Broker(id); !registered {
			all = append(all, planner.Broker{ID: id, Drain: true})
		}
	}

	slices.SortFunc(all, func(a, b planner.Broker) int { return int(a.ID) - int(b.ID) })
	return all
}

// BegunMove returns the balancer's move of a partition, if the partition has its new replica and the move is not over.
// Otherwise it returns a move that adds and removes nothing.
func BegunMove(s goals.State, at image.PartitionKey, p *image.Partition) (_ stored.Move, ok bool) {
	m, hasMove := s.Moves[at]
	m = m.InEffect(p)
	if hasMove && m.Begun(p) {
		return m, true
	}
	return stored.Move{Add: goals.None, Remove: goals.None}, false
}

// CannotSpare reports whether a moving partition needs a replica until all its others are in sync. It needs a live one in sync.
// It also needs a dead one unless enough others are known to have all acknowledged records, because that replica may have the
// second copy of records which the leader has not flushed.
func (c *Cluster) CannotSpare(t *image.Topic, p *image.Partition, m stored.Move, broker int32) bool {
	otherCopies := len(collections.Without(slices.Concat(p.ISR, p.ELR), broker))
	return c.IsLiveCopy(p, broker) || (p.HasReplica(broker) && otherCopies < c.copiesNeeded(t, p, m))
}

// copiesNeeded returns how many replicas of a moving partition must be in sync for its acknowledged records to be safe.
func (c *Cluster) copiesNeeded(t *image.Topic, p *image.Partition, m stored.Move) int {
	// A file that cannot be read may demand two replicas, whatever the controller's own setting is.
	minimum := c.MinISROf(t, p.Leader)
	if !minimum.Known {
		minimum.Needed = max(minimum.Needed, 2)
	}

	// Brokers lower min.insync.replicas to the number of replicas, so new replicas that stay could be all that blocks writes.
	factor := len(p.Replicas) - len(m.NewReplicas())
	return min(minimum.Needed, max(factor, 2))
}

// AbandonedReplica returns a replica for which the second step of a move would wait in vain, or None. It is not in sync,
// and its broker is being drained. A move that interrupts another has none: it leaves such a replica to that one.
func (c *Cluster) AbandonedReplica(s goals.State, t *image.Topic, p *image.Partition, m stored.Move) int32 {
	waitsForOthers := m.Stage(p) == stored.Added && c.CannotSpare(t, p, m, m.Remove)
	if !waitsForOthers || m.Interrupted != nil {
		return goals.None
	}
	for _, id := range collections.Without(m.FinalReplicas, m.Add) {
		if s.Drain[id] && !c.IsServingCopy(p, id) && !c.AnyUnheard(id) {
			return id
		}
	}
	return goals.None
}

// ReplicaToReplace returns the AbandonedReplica of a move if the new replica cannot stand in for it, because that would
// spread the partition worse over the racks. Otherwise it returns None. Such a replica needs a task although its
// partition moves, or the move and the drain would wait for each other.
func (c *Cluster) ReplicaToReplace(s goals.State, t *image.Topic, p *image.Partition, m stored.Move) int32 {
	abandoned := c.AbandonedReplica(s, t, p, m)
	if abandoned == goals.None || c.KeepsSpread(collections.Without(p.Replicas, m.Add), abandoned, m.Add) {
		return goals.None
	}
	return abandoned
}

// MayHaveSecondCopy reports whether the new replica of a move has left the ISR again, and too few others are in sync. If the
// balancer removed that replica, one loss of power at the leader could cost acknowledged records.
func (c *Cluster) MayHaveSecondCopy(t *image.Topic, p *image.Partition, m stored.Move) bool {
	hasLeftISR := m.Stage(p) == stored.Copying && !p.Reassigning()
	return hasLeftISR && len(p.ISR) < c.copiesNeeded(t, p, m)
}

// IsWanted reports whether a goal may still need a move of a partition of a topic. No policy takes an operator's move over,
// because that need not obey the rules for automatic moves.
func (c *Cluster) IsWanted(s goals.State, t *image.Topic, m stored.Move) bool {
	switch {
	case s.Drain[m.Add]:
		return false
	case s.OperatorDrains(m.Remove):
		return true
	case m.Automatic:
		return s.PolicyMovesOff(m.Remove)
	case s.IsEmptyingDisk(m.Remove):
		// The metadata may name another directory than the one that has the replica. To go by it would cancel what the plan starts.
		return true
	case s.Rebalances(t.Name) && m.Remove != goals.None:
		return true
	default:
		return s.Factors[t.ID] != 0
	}
}

// TopicsThrottledByOthers returns the topics whose list of throttled followers has more entries than the balancer has
// put there. Those replicas share the rate with the moves.
func (c *Cluster) TopicsThrottledByOthers(s goals.State) (topics []string) {
	ourEntries := map[string]int{}
	for at, m := range s.Moves {
		t, _ := c.Partition(at)
		if t != nil && m.Listed {
			ourEntries[t.Name]++
		}
	}

	for topic := range c.Image.ConfigResources(image.ConfigTopic) {
		list, _ := c.Image.Config(image.ConfigTopic, topic, goals.ListConfig)
		if configs.Trim(list) == "" {
			continue
		}
		entries := strings.Count(list, ",") + 1
		if entries > ourEntries[topic] {
			topics = append(topics, topic)
		}
	}
	return topics
}
