package policycheck

// This file tries each replica of a broker on each other broker. It accepts only a move that is safe beyond doubt, so a
// policy may do more than the search finds, but not less.

import (
	"fmt"
	"slices"
)

// slack is the percentage points by which a disk changes while retention saws at its logs. The controller sees a disk at
// other times than the checks do, so those leave this much room for doubt around the disk limit.
const slack = 3

// safeMove describes a move that takes a replica off a broker, which is dead or has a full disk. It returns "" if there
// is none.
func (k *Checker) safeMove(c *Cluster, source *Broker) string {
	for _, p := range c.Partitions {
		if !slices.Contains(p.Replicas, source.ID) {
			continue
		}
		move, moving := k.running[p.Name]
		if moving && move.awaitsEvidence(p) {
			continue
		}

		// A move that runs could be taken back, and be made elsewhere, unless the writes depend on its new replica. A dead
		// replica can be replaced even then, beside that move.
		if moving {
			tookWrites := p.takesWrites()
			p.Replicas = move.from
			p.ISR = without(p.ISR, move.target)

			// A stranded replica goes in the end, so it adds nothing to the spread over the racks.
			for earlier := move.interrupted; earlier != nil && !slices.Contains(p.ISR, earlier.target); earlier = earlier.interrupted {
				p.Replicas = earlier.from
			}
			if tookWrites && !p.takesWrites() && source.serves() {
				continue
			}
		}
		movesForOperator := moving && !move.automatic
		if movesForOperator || !c.mayLeave(&p, source) {
			continue
		}

		for i := range c.Brokers {
			target := &c.Brokers[i]
			size := p.Size
			if moving && target.ID == move.target {
				size = 0 // Its disk has counted this replica already.
			}
			size += target.Disk.Reservable + c.incomingBeside(target.Disk)
			if target.Disk.fits(size, diskLimit-slack) && c.mayTake(&p, source, target) {
				return fmt.Sprintf("%v could move to broker %d", p, target.ID)
			}
		}
	}
	return ""
}

// mayLeave reports whether a partition has a replica on source that can be replaced safely, and is worth it.
func (c *Cluster) mayLeave(p *Partition, source *Broker) bool {
	if !slices.Contains(p.Replicas, source.ID) || p.Exempt {
		return false
	}
	if p.Leader < 0 || !c.broker(p.Leader).serves() {
		return false // There is nothing to copy from.
	}
	if !source.serves() {
		return true // The partition only gains.
	}

	// A relief gives up a good copy. The partition must take writes during the move, and after it.
	if p.MinISRIsHidden || len(without(p.ISR, source.ID))+1 < p.MinISR {
		return false
	}
	if slices.ContainsFunc(p.Replicas, func(id int32) bool { return !c.broker(id).serves() }) {
		return false
	}
	worthMoving := p.Size*100 > source.Disk.Total*slack
	return worthMoving && slices.Contains(p.ISR, source.ID)
}

// mayTake reports whether a broker can replace source in a partition, if it has the room.
func (c *Cluster) mayTake(p *Partition, source, target *Broker) bool {
	if !target.serves() || target.Drained || slices.Contains(p.Replicas, target.ID) {
		return false
	}
	if slices.Contains(target.CannotFetchFrom, p.Leader) {
		return false
	}
	if source.serves() && looksShared(source.Disk, target.Disk) {
		return false
	}
	return !c.spreadsWorse(p.Replicas, append(without(p.Replicas, source.ID), target.ID))
}

// incomingBeside returns what is on its way to the other disks that look like one. No broker tells whether they are the same
// file system, so a move is safe beyond doubt only if that fits too.
func (c *Cluster) incomingBeside(d *Disk) (size int) {
	counted := map[*Disk]bool{d: true}
	for _, b := range c.Brokers {
		if b.serves() && !counted[b.Disk] && looksShared(d, b.Disk) {
			counted[b.Disk] = true
			size += b.Disk.Incoming + b.Disk.Reservable
		}
	}
	return size
}

// looksShared reports whether two disks have about the same free space. A relief moves nothing between those, because it
// cannot tell them from one file system.
func looksShared(a, b *Disk) bool {
	difference := (a.Total - a.Used) - (b.Total - b.Used)
	return max(difference, -difference)*100 <= a.Total*slack
}

// spreadsWorse reports whether a list of replicas is in fewer racks than another, or loses more with a single rack.
func (c *Cluster) spreadsWorse(before, after []int32) bool {
	racksBefore, mostBefore := c.spread(before)
	racksAfter, mostAfter := c.spread(after)
	return racksAfter < racksBefore || mostAfter > mostBefore
}

// spread returns the number of racks that some brokers are in, and the most of them that share one.
func (c *Cluster) spread(brokers []int32) (racks, most int) {
	inRack := map[string]int{}
	for _, id := range brokers {
		rack := c.broker(id).Rack
		inRack[rack]++
		most = max(most, inRack[rack])
	}
	return len(inRack), most
}

// without returns a copy of a list without some brokers.
func without(list []int32, some ...int32) []int32 {
	return slices.DeleteFunc(slices.Clone(list), func(id int32) bool { return slices.Contains(some, id) })
}
