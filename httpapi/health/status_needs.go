package health

// This file finds a few brokers whose return would let the failing partitions take writes again. If a rack and one more
// broker are down, that one broker is usually enough, and much easier to bring back.

import (
	"cmp"
	"slices"
)

// need says that some partitions take writes again once a number of brokers from a list have returned.
type need struct {
	count int
	among []int32
	// partitions counts the partitions with this need.
	partitions int
}

// brokerNeeds collects the needs of the partitions that are offline or below their minimum. The zero value is empty.
type brokerNeeds struct {
	all []need
	// positions finds a need in all by a hash of its count and brokers, because many partitions share one.
	positions map[uint64]int
	// helped counts the partitions that have a need, and beyondHelp those for which no return is enough.
	helped, beyondHelp int
	// mayCompareLogs says that an election would go by the replicas' logs if a needed broker has crashed.
	mayCompareLogs bool
}

// usualReplicas is the capacity of lists that are to stay on the stack for most partitions.
const usualReplicas = 8

// addNeeds records which brokers have to return for count failing partitions like p.
func (c *cluster) addNeeds(needs *brokerNeeds, p *partition, count int) {
	// A replica that runs catches up by itself once there is a leader.
	missing := p.replicasNeeded()
	returning := make([]int32, 0, usualReplicas)
	for _, broker := range p.Replicas {
		if c.canServe(p, broker) {
			missing--
		} else if c.isDown(broker) && !c.inMissingDirectory(p, broker) {
			returning = append(returning, broker)
		}
	}

	waitsForReturn := missing > 0
	var electable []int32
	if p.state == Offline {
		electable = c.neededForElection(p, returning, make([]int32, 0, usualReplicas))
		waitsForReturn = len(electable) > 0
	}
	if !waitsForReturn || missing > len(returning) {
		needs.beyondHelp += count
		return
	}

	needs.helped += count
	if missing > len(electable) { // Otherwise those that the election needs are enough for the minimum too.
		needs.add(missing, returning, count)
	}
	needs.add(len(electable), electable, count)
	if len(electable) < len(returning) && c.mayCompareLogs(p, electable) {
		needs.mayCompareLogs = true
	}
}

// neededForElection returns those of the returning replicas without which an offline partition may get no leader, or
// none if no return gives it one. addStepsToElect says why a single candidate is not enough.
// The result uses the memory of scratch.
func (c *cluster) neededForElection(p *partition, returning, scratch []int32) []int32 {
	needed := slices.DeleteFunc(c.waitsFor(p, scratch), func(broker int32) bool { return !slices.Contains(returning, broker) })
	if len(needed) > 0 && len(p.ISR) == 0 && len(p.LastKnownELR) == 1 {
		if last := p.LastKnownELR[0]; slices.Contains(returning, last) {
			needed = with(needed, last)
		}
	}
	return needed
}

// add records that some partitions need a number of brokers from a list. It sorts the list.
func (n *brokerNeeds) add(count int, among []int32, partitions int) {
	if count <= 0 {
		return
	}
	// To need all of several brokers is to need each of them, and there are far fewer brokers than lists.
	if count > 1 && count == len(among) {
		for i := range among {
			n.add(1, among[i:i+1], partitions)
		}
		return
	}

	slices.Sort(among)
	const hashFactor = 1_000_003 // A prime. After a collision a need is merely listed twice.
	hash := uint64(count)
	for _, broker := range among {
		hash = hash*hashFactor + uint64(broker)
	}
	if i, found := n.positions[hash]; found && n.all[i].count == count && slices.Equal(n.all[i].among, among) {
		n.all[i].partitions += partitions
		return
	}

	if n.positions == nil {
		n.positions = map[uint64]int{}
	}
	n.positions[hash] = len(n.all)
	n.all = append(n.all, need{count: count, among: append([]int32{}, among...), partitions: partitions})
}

// enough returns brokers that meet all needs, and of which none can be left out. Finding the very smallest such set is
// NP-hard. So it begins with all that are down, and tries to do without each, the least wanted first. Equally wanted ones
// are tried in the given order.
func (n *brokerNeeds) enough(down []int32) []int32 {
	var needsOf brokerTable[[]int]
	var wantedBy brokerTable[int]
	spare := make([]int, len(n.all))
	for i, one := range n.all {
		spare[i] = len(one.among) - one.count
		for _, broker := range one.among {
			positions := needsOf.at(broker)
			*positions = append(*positions, i)
			*wantedBy.at(broker) += one.partitions
		}
	}

	var kept []int32
	leastWanted := func(a, b int32) int { return cmp.Compare(*wantedBy.at(a), *wantedBy.at(b)) }
	for _, broker := range slices.SortedStableFunc(slices.Values(down), leastWanted) {
		positions := *needsOf.at(broker)
		if slices.ContainsFunc(positions, func(i int) bool { return spare[i] == 0 }) {
			kept = append(kept, broker)
			continue
		}
		for _, i := range positions {
			spare[i]--
		}
	}
	slices.Sort(kept)
	return kept
}
