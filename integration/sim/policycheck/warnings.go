package policycheck

// This file demands that no relief stalls in silence. The clocks of progress.go stand still for each documented wait, and such a
// wait can last for ever. This clock accepts no reason: the relief gets on, or an operator is told that it does not.

import (
	"slices"
	"time"

	"yakt/integration/sim/invariant"
)

// maxSilence is how long a disk may stay full without a warning, unless a replica leaves it. It covers the start of a relief, the
// copying of one replica, and the longest wait that the manual allows before a warning, which is three minutes.
const maxSilence = 5 * time.Minute

// stall is what has been seen of a broker since its disk is full.
type stall struct {
	// partitions has the names of those that had a replica on the broker at the last observation.
	partitions []string
	// silence is the time without a warning since a replica last left.
	silence time.Duration
}

// NeedsRelief reports whether relieve.above has to act for the broker, or else to warn.
func (b *Broker) NeedsRelief() bool {
	return b.serves() && !b.Drained && b.Disk.hasReached(RelieveAbove)
}

// observeStall advances the clock of a broker's silent stall.
func (k *Checker) observeStall(c *Cluster, b *Broker, elapsed time.Duration) *Violation {
	if !b.NeedsRelief() {
		delete(k.stalls, b.ID)
		return nil
	}

	s := k.stalls[b.ID]
	partitions := c.partitionsOn(b.ID)
	hasLeft := func(name string) bool { return !slices.Contains(partitions, name) }
	switch {
	case slices.ContainsFunc(s.partitions, hasLeft):
		s.silence = 0
	case !b.Warned:
		// A warning only pauses the clock. One that shows for a moment now and then would alert nobody.
		s.silence += elapsed
	}
	s.partitions = partitions
	k.stalls[b.ID] = s

	if s.silence > maxSilence {
		return violation(invariant.StalledReliefsWarn, "no replica has left broker %d with the disk %+v for %v without a warning",
			b.ID, *b.Disk, maxSilence)
	}
	return nil
}

// partitionsOn returns the names of the partitions that have a replica on a broker.
func (c *Cluster) partitionsOn(broker int32) (names []string) {
	for _, p := range c.Partitions {
		if slices.Contains(p.Replicas, broker) {
			names = append(names, p.Name)
		}
	}
	return names
}
