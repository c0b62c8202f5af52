package plan

// View.place spreads new partitions evenly, and ignores how much room a broker has. This file corrects its result for
// two kinds of brokers: those that would exceed the policy max.partitions.per.broker, and those with a disk that is
// filling up. It refuses nothing. partitionLimits.check does that afterwards, if a broker is still above the limit.

import (
	"cmp"
	"math"
	"slices"
)

// avoidFullBrokers changes the replicas that place has just returned. It moves those on a broker above its limit, and
// then those beyond the share of one that is filling up, to better brokers. A replica without a better place stays. limits
// may be nil.
func (v *View) avoidFullBrokers(placed [][]int32, limits *partitionLimits) {
	if !v.mayUseFullBroker(placed, limits) {
		return
	}

	pool := v.pool
	for i := range pool.brokers {
		broker := &pool.brokers[i]
		broker.room = limits.room(broker.id)
		broker.filling = v.Filling[broker.id]
		broker.freePercent = v.freePercentOf(broker.id)
	}

	// place has added the new replicas to each broker's total, but not to these two counts. The leaders are counted again
	// at the end.
	for _, replicas := range placed {
		pool.broker(replicas[0]).totalLeaders--
		for _, id := range replicas {
			broker := pool.broker(id)
			broker.room--
			broker.topicReplicas++
		}
	}

	isAboveLimit := func(b *placementBroker) bool { return b.room < 0 }
	mostRoomFirst := func(a, b *placementBroker) int { return b.room - a.room }
	pool.moveReplicasOff(placed, isAboveLimit, mostRoomFirst)

	isFilling := func(b *placementBroker) bool { return b.filling }
	pool.moveReplicasOff(placed, isFilling, mostFreeSpaceFirst)

	pool.chooseLeadersAgain(placed)
}

// freePercentOf returns how much of a broker's fullest disk is free. Without a figure, it assumes a full disk for a broker
// that is filling up, and a half full one for any other.
func (v *View) freePercentOf(broker int32) float64 {
	percent, known := v.FreePercent[broker]
	if !known && !v.Filling[broker] {
		return 50
	}
	return float64(percent)
}

// mostFreeSpaceFirst orders brokers so that they get the replicas of a topic in proportion to their free space.
func mostFreeSpaceFirst(a, b *placementBroker) int {
	return cmp.Compare(a.replicasPerFreeSpace(), b.replicasPerFreeSpace())
}

// replicasPerFreeSpace returns the broker's replicas of the current topic for each percent that is free of its disk.
func (b *placementBroker) replicasPerFreeSpace() float64 {
	if b.freePercent <= 0 {
		return math.Inf(1)
	}

	// A random fraction of a replica makes the proportion hold for many small topics too. Without it, each topic with one
	// partition would go to the same broker.
	fraction := float64(b.tiebreak) / math.MaxUint32
	return (float64(b.topicReplicas) + fraction) / b.freePercent
}

// chooseLeadersAgain evens out the leaders of partitions whose replicas have been moved, and adds them to the totals.
// Otherwise the brokers with room would lead all partitions that they have taken over.
func (pool *placementPool) chooseLeadersAgain(placed [][]int32) {
	partitions := make([][]*placementBroker, len(placed))
	for i, ids := range placed {
		partitions[i] = make([]*placementBroker, len(ids))
		for j, id := range ids {
			partitions[i][j] = pool.broker(id)
		}
		partitions[i][0].newLeaders++
	}

	// Each handover narrows a gap between two brokers, so this ends.
	for changed := true; changed; {
		changed = false
		for _, replicas := range partitions {
			changed = handLeadToLeastBusy(replicas) || changed
		}
	}

	for i, replicas := range partitions {
		evenOutLeaders(replicas)
		for j, broker := range replicas {
			placed[i][j] = broker.id
		}
	}
	for i := range pool.brokers {
		broker := &pool.brokers[i]
		broker.totalLeaders += broker.newLeaders
		broker.newLeaders = 0
	}
}

// handLeadToLeastBusy gives the lead of a partition to the replica that leads the fewest of the new partitions, if that
// makes them more even. It reports whether the leader has changed.
func handLeadToLeastBusy(replicas []*placementBroker) (changed bool) {
	for i, follower := range replicas {
		leader := replicas[0]
		if !follower.fenced && follower.newLeaders+1 < leader.newLeaders {
			leader.newLeaders--
			follower.newLeaders++
			replicas[0], replicas[i] = replicas[i], replicas[0]
			changed = true
		}
	}
	return changed
}

// mayUseFullBroker reports whether some of the placed replicas may be on a broker that is short of room. It counts no
// replicas, but assumes the worst: that such a broker has got one of each partition.
func (v *View) mayUseFullBroker(placed [][]int32, limits *partitionLimits) bool {
	if len(v.Filling) == 0 && limits == nil {
		return false
	}

	for _, replicas := range placed {
		for _, id := range replicas {
			if v.Filling[id] || limits.exceeds(id, len(placed)) {
				return true
			}
		}
	}
	return false
}

// moveReplicasOff takes replicas off the brokers that are full, and gives each to the first broker in an order that
// can take it, unless the full broker comes before that one. It asks isFull again for each replica, so a broker that
// has lost enough keeps the rest.
func (pool *placementPool) moveReplicasOff(
	placed [][]int32, isFull func(*placementBroker) bool, order func(a, b *placementBroker) int,
) {
	var targets []*placementBroker
	for i := range pool.brokers {
		broker := &pool.brokers[i]
		if !broker.fenced && broker.room > 0 {
			targets = append(targets, broker)
		}
	}

	replicasInRack := make([]int, len(pool.unfencedByRack))
	for _, replicas := range placed {
		for i, id := range replicas {
			source := pool.broker(id)
			if !isFull(source) {
				continue
			}

			pool.countByRack(replicas, replicasInRack)
			target := bestReplicaTarget(targets, order, source, replicas, replicasInRack)

			// The source competes for the replica as if it had not got it.
			source.addReplicas(-1)
			if target == nil || order(source, target) <= 0 {
				target = source
			}
			replicas[i] = target.id
			target.addReplicas(1)
		}
	}
}

// countByRack overwrites counts with the number of a partition's replicas in each rack.
func (pool *placementPool) countByRack(replicas []int32, counts []int) {
	clear(counts)
	for _, id := range replicas {
		counts[pool.broker(id).rack]++
	}
}

// bestReplicaTarget returns the first of the targets in an order that can take over the source's replica of a partition,
// or nil if none can. replicas are the partition's brokers, and replicasInRack counts them by rack.
func bestReplicaTarget(
	targets []*placementBroker, order func(a, b *placementBroker) int,
	source *placementBroker, replicas []int32, replicasInRack []int,
) *placementBroker {
	var best *placementBroker
	for _, target := range targets {
		if target.room <= 0 {
			continue
		}

		// The partition must stay as well spread over the racks, so that the loss of one rack costs it no more replicas.
		keepsRackSpread := target.rack == source.rack || replicasInRack[target.rack] < replicasInRack[source.rack]
		if !keepsRackSpread {
			continue
		}

		bestSoFar := best == nil || order(target, best) < 0
		if bestSoFar && !slices.Contains(replicas, target.id) {
			best = target
		}
	}
	return best
}

// addReplicas counts replicas of the current topic that the broker gains, or loses if n is negative.
func (b *placementBroker) addReplicas(n int32) {
	b.totalReplicas += n
	b.topicReplicas += n
	b.room -= int(n)
}
