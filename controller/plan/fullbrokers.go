package plan

// View.place spreads new partitions evenly, and ignores how much room a broker has. This file corrects its result for
// two kinds of brokers: those that would exceed the policy max.partitions.per.broker, and those with a disk that is
// filling up. It refuses nothing. partitionLimits.check does that afterwards, if a broker is still above the limit.

import "slices"

// avoidFullBrokers changes the replicas that place has just returned. It moves those on a broker above its limit, and
// then those on one that is filling up, to better brokers. A replica without a better place stays. limits may be nil.
func (v *View) avoidFullBrokers(placed [][]int32, limits *partitionLimits) {
	if !v.mayUseFullBroker(placed, limits) {
		return
	}

	pool := v.pool
	for i := range pool.brokers {
		broker := &pool.brokers[i]
		broker.room = limits.room(broker.id)
		broker.filling = v.Filling[broker.id]
	}

	// place has added the new replicas to each broker's total, but not to these two counts.
	for _, replicas := range placed {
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
	pool.moveReplicasOff(placed, isFilling, emptiestFirst)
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
// can take it. It asks isFull again for each replica, so a broker that has lost enough keeps the rest.
func (pool *placementPool) moveReplicasOff(
	placed [][]int32, isFull func(*placementBroker) bool, order func(a, b *placementBroker) int,
) {
	var targets []*placementBroker
	for i := range pool.brokers {
		broker := &pool.brokers[i]
		if !broker.fenced && !isFull(broker) && broker.room > 0 {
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
			if target == nil {
				continue
			}

			replicas[i] = target.id
			source.addReplicas(-1)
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
