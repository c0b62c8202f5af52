package health

// This file finds a few brokers whose return would let the failing partitions take writes again. If a rack and one more
// broker are down, that one broker is usually enough, and much easier to bring back.

import (
	"cmp"
	"encoding/binary"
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
	// distinct has each need once, by its encoded count and brokers. Many partitions share one.
	distinct map[string]*need
	// helped counts the partitions that have a need, and beyondHelp those for which no return is enough.
	helped, beyondHelp int
	// mayCompareLogs says that an election would go by the replicas' logs if a needed broker has crashed.
	mayCompareLogs bool
}

// usualReplicas is the capacity of lists that are to stay on the stack for most partitions.
const usualReplicas = 8

// addNeeds notes which brokers have to return for a failing partition.
func (c *cluster) addNeeds(needs *brokerNeeds, p *partition) {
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
		electable = c.neededForElection(p, returning)
		waitsForReturn = len(electable) > 0
	}
	if !waitsForReturn || missing > len(returning) {
		needs.beyondHelp++
		return
	}

	needs.helped++
	needs.add(missing, returning)
	needs.add(len(electable), electable)
	if len(p.ISR) == 0 && len(electable) < len(returning) && c.active.Recoveries != nil {
		needs.mayCompareLogs = true
	}
}

// neededForElection returns those of the returning replicas without which an offline partition may get no leader, or
// none if no return gives it one. addStepsToElect says why a single candidate is not enough.
func (c *cluster) neededForElection(p *partition, returning []int32) []int32 {
	awaited := c.waitsFor(p, nil)
	if !slices.ContainsFunc(awaited, func(broker int32) bool { return slices.Contains(returning, broker) }) {
		return nil
	}
	if len(p.ISR) == 0 && len(p.LastKnownELR) == 1 {
		awaited = append(awaited, p.LastKnownELR[0])
	}
	return filter(returning, func(broker int32) bool { return slices.Contains(awaited, broker) })
}

// add notes that a partition needs a number of brokers from a list. It sorts the list.
func (n *brokerNeeds) add(count int, among []int32) {
	if count <= 0 {
		return
	}
	slices.Sort(among)
	key := make([]byte, 0, usualReplicas*binary.MaxVarintLen32)
	key = binary.AppendVarint(key, int64(count))
	for _, broker := range among {
		key = binary.AppendVarint(key, int64(broker))
	}

	if known := n.distinct[string(key)]; known != nil {
		known.partitions++
		return
	}
	if n.distinct == nil {
		n.distinct = map[string]*need{}
	}
	n.distinct[string(key)] = &need{count: count, among: append([]int32{}, among...), partitions: 1}
}

// enough returns brokers that meet all needs, and of which none can be left out. Finding the very smallest such set is
// NP-hard. So it begins with all that are down, and tries to do without each, the least wanted first. Equally wanted ones
// are tried in the given order.
func (n *brokerNeeds) enough(down []int32) []int32 {
	needsOf := map[int32][]*need{}
	wantedBy := map[int32]int{}
	spare := map[*need]int{}
	for _, one := range n.distinct {
		spare[one] = len(one.among) - one.count
		for _, broker := range one.among {
			needsOf[broker] = append(needsOf[broker], one)
			wantedBy[broker] += one.partitions
		}
	}

	var kept []int32
	leastWanted := func(a, b int32) int { return cmp.Compare(wantedBy[a], wantedBy[b]) }
	for _, broker := range slices.SortedStableFunc(slices.Values(down), leastWanted) {
		if slices.ContainsFunc(needsOf[broker], func(one *need) bool { return spare[one] == 0 }) {
			kept = append(kept, broker)
			continue
		}
		for _, one := range needsOf[broker] {
			spare[one]--
		}
	}
	slices.Sort(kept)
	return kept
}
