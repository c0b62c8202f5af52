package policycheck

// This file keeps a clock for each broker that is dead or has a full disk. The clock runs while a safe move exists and no
// hold of docs/reference/policy-rules.md applies. The policy has to finish its work before the clock reaches a limit.

import (
	"slices"
	"time"

	"yakt/integration/sim/invariant"
)

const (
	// workTime is what a policy may take to do all that can be done for a broker. It covers copying, handovers without
	// offsets, the deletion of old replicas, and moves that fail and are made elsewhere.
	workTime = 10 * time.Minute
	// returnTime is how long a broker has to serve until it counts as back.
	returnTime = RepairAfter
	// critical is the percentage from which on a relief no longer waits for other moves.
	critical = (RelieveAbove + 100 + 1) / 2
)

// duty is what a policy owes a broker.
type duty struct {
	invariant invariant.Invariant
	limit     time.Duration
}

var (
	repair = duty{invariant: invariant.DeadBrokersAreRepaired, limit: RepairAfter + workTime}
	relief = duty{invariant: invariant.FullDisksAreRelieved, limit: workTime}
)

// need names a clock.
type need struct {
	duty   duty
	broker int32
}

// clockAction is what the time since the last observation does to a clock.
type clockAction int8

const (
	reset clockAction = iota
	pause
	run
)

// Observe advances the clocks to the time of a cluster. The simulator calls it every second.
func (k *Checker) Observe(c *Cluster) *Violation {
	elapsed := c.Now - k.observedAt
	k.observedAt = c.Now

	for _, b := range c.Brokers {
		if !b.serves() {
			k.absent[b.ID] += elapsed
		} else if seenServing := min(b.ServingFor, c.Now-k.termStart); seenServing >= returnTime+session {
			k.absent[b.ID] = 0
		}
	}

	// A new active controller knows nothing of earlier countdowns and failures.
	if c.Term == 0 || c.Term != k.term {
		k.term = c.Term
		k.termStart = c.Now
		clear(k.owed)
		clear(k.stalls)
		return nil
	}

	for i := range c.Brokers {
		b := &c.Brokers[i]
		if v := k.advance(c, b, repair, repairAction(c, b), elapsed); v != nil {
			return v
		}
		if v := k.advance(c, b, relief, k.reliefAction(c, b), elapsed); v != nil {
			return v
		}
		if v := k.observeStall(c, b, elapsed); v != nil {
			return v
		}
	}
	return nil
}

// advance applies an action to one clock. It runs only as long as a safe move exists.
func (k *Checker) advance(c *Cluster, b *Broker, d duty, action clockAction, elapsed time.Duration) *Violation {
	clock := need{duty: d, broker: b.ID}
	if action == pause {
		return nil
	}

	var move string
	if action == run {
		move = k.safeMove(c, b)
	}
	if move == "" {
		delete(k.owed, clock)
		return nil
	}

	k.owed[clock] += elapsed
	if k.owed[clock] > d.limit {
		return violation(d.invariant, "broker %d with the disk %+v has waited for %v without a hold, although %s",
			b.ID, *b.Disk, d.limit, move)
	}
	return nil
}

func repairAction(c *Cluster, b *Broker) clockAction {
	othersAreDown := slices.ContainsFunc(c.absentBrokers(), func(other *Broker) bool { return other != b })
	switch {
	case b.Drained, b.ServingFor >= returnTime, othersAreDown:
		return reset
	case b.DownFor <= session:
		return pause // A process that does not last is no return.
	}
	return run
}

func (k *Checker) reliefAction(c *Cluster, b *Broker) clockAction {
	switch {
	case !b.NeedsRelief(), isOutage(c.absentBrokers()):
		return reset
	case !b.Disk.hasReached(critical) && k.awaitsMoveOff(c, b.Disk):
		return reset
	}
	return run
}

// absentBrokers returns those that have replicas, and do not serve.
func (c *Cluster) absentBrokers() (absent []*Broker) {
	for i := range c.Brokers {
		if b := &c.Brokers[i]; !b.serves() && c.hasReplicas(b.ID) {
			absent = append(absent, b)
		}
	}
	return absent
}

// isOutage reports whether the absence of some brokers holds all automatic moves back. That of one does not, once it has been
// given up.
func isOutage(absent []*Broker) bool {
	return len(absent) > 1 || (len(absent) == 1 && !absent[0].isGivenUp())
}

// awaitsMoveOff reports whether a move that no policy can hasten may be taking a replica off a disk. It belongs to an operator's
// goal, or it waits for evidence. The disk comes to no harm by that until it is critical, and observeStall demands the warning.
func (k *Checker) awaitsMoveOff(c *Cluster, d *Disk) bool {
	isOnDisk := func(id int32) bool { return c.broker(id).Disk == d }
	return slices.ContainsFunc(c.Partitions, func(p Partition) bool {
		move, moving := k.running[p.Name]
		return moving && (!move.automatic || move.awaitsEvidence(p)) && slices.ContainsFunc(move.from, isOnDisk)
	})
}

// Owed returns the longest time on a clock. It is 0 if the policies have nothing to do, or must not do it.
func (k *Checker) Owed() (longest time.Duration) {
	for _, owed := range k.owed {
		longest = max(longest, owed)
	}
	return longest
}

// CheckRepair checks that a broker is due for the repair that a policy begins.
func (k *Checker) CheckRepair(broker int32) *Violation {
	// A broker that is fenced by mistake may serve for a moment longer.
	if absent := k.absent[broker]; absent < RepairAfter-session {
		return violation(invariant.RepairsWaitTheirTime, "broker %d is drained after an absence of only %v", broker, absent)
	}
	return nil
}
