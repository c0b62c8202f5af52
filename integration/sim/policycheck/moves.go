package policycheck

// This file follows the balancer's moves. One change of a partition adds the new replica. A later one drops either an old
// replica, which ends the move, or the new one, which takes it back. A move is automatic if no operator's goal explains it.

import (
	"slices"
	"time"

	"yakt/integration/sim/invariant"
)

const (
	// The same move may be taken back maxCancellations times within cancellationWindow, unless a new fault explains
	// more. Each time throws a copy away, which takes the space of its target for another minute.
	maxCancellations   = 3
	cancellationWindow = 10 * time.Minute

	// maxReturns is how often a partition may return to a broker without a new fault. One return costs a copy, as when another
	// replica needs the room that the first has left. A second one is a cycle, whose moves need never end.
	maxReturns = 1

	// maxSizesAge is how old the sizes may be on which a move rests.
	maxSizesAge = 15 * time.Second
)

type runningMove struct {
	// from is the list of replicas before the move.
	from      []int32
	target    int32
	automatic bool
	// interrupted is the move that the partition was in when this one began, or nil.
	interrupted *runningMove
}

// awaitsEvidence reports whether the move has its copy, but nothing shows that its end would lose no records.
func (m runningMove) awaitsEvidence(p Partition) bool {
	return p.IsUnsettled && slices.Contains(p.ISR, m.target)
}

type replica struct {
	partition string
	broker    int32
}

// IsMoving reports whether the balancer has added a replica to a partition, and has yet to drop one.
func (k *Checker) IsMoving(partition string) bool {
	_, moving := k.running[partition]
	return moving
}

// CheckChange checks a change that the balancer makes to the replicas of a partition. c is the cluster before it.
func (k *Checker) CheckChange(c *Cluster, before, after Partition) *Violation {
	if added := without(after.Replicas, before.Replicas...); len(added) > 0 {
		move := runningMove{from: before.Replicas, target: added[0], automatic: !before.Asked}
		if earlier, moving := k.running[before.Name]; moving && earlier.automatic {
			move.interrupted = &earlier
		}
		k.running[before.Name] = move
		if before.Asked {
			return nil
		}
		return k.checkStart(c, before, after, c.broker(added[0]))
	}

	move, moving := k.running[before.Name]
	if !moving {
		move = runningMove{from: before.Replicas, target: -1, automatic: true}
	}
	delete(k.running, before.Name)
	if move.interrupted != nil {
		k.running[before.Name] = *move.interrupted
	}
	if before.Asked || !move.automatic {
		return nil
	}
	if moving && !slices.Contains(after.Replicas, move.target) {
		if v := k.checkCancellation(c, before, move.target); v != nil {
			return v
		}
	}
	if move.interrupted != nil {
		return checkWrites(before, after) // The end of the interrupted move shows what both have done to the list.
	}
	return k.checkEnd(c, move.from, before, after)
}

// checkStart checks the change that adds the new replica of an automatic move.
func (k *Checker) checkStart(c *Cluster, before, after Partition, target *Broker) *Violation {
	if before.Exempt {
		return violation(invariant.ExemptTopicsStay, "%v moves to broker %d", before, target.ID)
	}
	if before.takesWrites() && !after.takesWrites() {
		return violation(invariant.PoliciesStopNoWrites, "%v with min.insync.replicas=%d takes no writes while it moves to broker %d",
			before, before.MinISR, target.ID)
	}

	sizesAreCurrent := c.Now-max(c.LastFault, target.Disk.LaggedAt) > maxSizesAge
	if sizesAreCurrent && !target.Disk.fits(before.Size, diskLimit+slack) {
		return violation(invariant.PoliciesFillNoDisk, "%v moves to broker %d with the disk %+v", before, target.ID, *target.Disk)
	}

	// The controller may not know of a death yet.
	down := slices.DeleteFunc(c.absentBrokers(), func(b *Broker) bool { return b.FencedFor <= session })
	if isOutage(down) {
		return violation(invariant.PoliciesWaitForOutages, "%v moves while broker %d is down", before, down[0].ID)
	}

	departures := slices.DeleteFunc(slices.Clone(k.left[replica{before.Name, target.ID}]), func(at time.Duration) bool {
		return at < c.LastFault
	})
	if len(departures) > maxReturns {
		return violation(invariant.NothingSwingsBack, "%v returns to broker %d, which it has left at %v, without a new fault",
			before, target.ID, departures)
	}
	return nil
}

// checkEnd checks that an automatic move has left a partition no worse than it was with the replicas from.
func (k *Checker) checkEnd(c *Cluster, from []int32, before, after Partition) *Violation {
	for _, id := range without(from, after.Replicas...) {
		dropped := replica{before.Name, id}
		k.left[dropped] = append(k.left[dropped], c.Now)
	}

	preferred := from[0]
	switch {
	case c.spreadsWorse(from, after.Replicas):
		return violation(invariant.PoliciesKeepRacks, "%v is spread worse over the racks than with %v", after, from)
	case after.Replicas[0] != preferred && slices.Contains(after.Replicas, preferred):
		return violation(invariant.PoliciesKeepPreferredLeaders, "%v had the replicas %v", after, from)
	}
	return checkWrites(before, after)
}

// checkWrites checks that the drop of a replica stops no writes.
func checkWrites(before, after Partition) *Violation {
	if before.takesWrites() && !after.takesWrites() {
		return violation(invariant.PoliciesStopNoWrites, "%v takes no writes, unlike %v", after, before)
	}
	return nil
}

// checkCancellation records that an automatic move of a partition is taken back. That must be rare, and must not drop a
// replica that has been in sync while the leader has the only other copy.
func (k *Checker) checkCancellation(c *Cluster, p Partition, target int32) *Violation {
	if !p.Reassigning && len(p.ISR) == 1 && p.MinISR > 1 {
		return violation(invariant.SecondCopiesStay, "%v loses its replica on broker %d, which has been in sync", p, target)
	}

	added := replica{p.Name, target}
	since := max(c.Now-cancellationWindow, c.LastFault)
	times := slices.DeleteFunc(k.cancelled[added], func(at time.Duration) bool { return at < since })
	times = append(times, c.Now)
	k.cancelled[added] = times

	if len(times) > maxCancellations {
		return violation(invariant.FailedMovesBackOff, "the move of %v to broker %d was taken back at %v", p, target, times)
	}
	return nil
}
