package planner

import "slices"

// The weights of the costs: even topics count most, then even totals, then the number of moves.
const (
	topicWeight = 1 << 32
	totalWeight = 1 << 12
)

const (
	maxExactSize = 2_000_000  // partitions times brokers
	maxExactWork = 50_000_000 // edges and nodes visited
)

// network is the placement as a flow of replicas, from each partition through its racks and the pairs
// of a topic and a broker to the brokers, and from there to one sink. An edge is a change that the flow
// allows, and a cycle is a chain of moves. Each further replica of a pair or a broker costs more than
// the one before, so the cheapest flow is the most even one. It is reached when no cycle has a negative cost.
//
// The nodes are numbered: the sink, brokers, pairs, and then each partition's racks and the partition itself.
type network struct {
	*state
	firstPair, firstRackNode int32
	distance                 []int64
	parent                   []int32
	dirty                    []bool // its edges must be visited again
	work                     int
}

// makeExact finds what direct moves miss: chains that even out further, and chains that save moves. It
// cancels the negative cycles that the Bellman-Ford algorithm finds. Its work is limited, and it leaves
// out huge clusters, where direct moves have so much choice that they miss little.
func (s *state) makeExact() {
	if max(len(s.partitions), len(s.topics))*len(s.brokers) > maxExactSize {
		return
	}
	g := network{state: s, firstPair: 1 + int32(len(s.brokers))}
	g.firstRackNode = g.pairNode(s.numTopics(), 0)
	n := g.rackNode(s.numPartitions(), 0)
	g.distance, g.parent = make([]int64, n), slices.Repeat([]int32{none}, int(n))
	g.dirty = slices.Repeat([]bool{true}, int(n))
	seen := make([]int32, n)
	for slices.Contains(g.dirty, true) {
		for u := range n {
			if g.dirty[u] {
				g.dirty[u] = false
				g.visit(u)
			}
		}
		if g.work += int(n); g.work > maxExactWork || !g.cancelCycles(seen) {
			s.evenCounts() // an unfinished search may have opened the way for a direct move
			return
		}
	}
}

func (g *network) pairNode(t, b int32) int32 { return g.firstPair + t*int32(len(g.brokers)) + b }
func (g *network) rackNode(p, r int32) int32 { return g.firstRackNode + p*int32(len(g.racks)+1) + r }

func (g *network) splitPairNode(u int32) (t, b int32) {
	return (u - g.firstPair) / int32(len(g.brokers)), (u - g.firstPair) % int32(len(g.brokers))
}

func (g *network) splitRackNode(u int32) (p, r int32) {
	return (u - g.firstRackNode) / int32(len(g.racks)+1), (u - g.firstRackNode) % int32(len(g.racks)+1)
}

// visit follows the edges that leave a node.
func (g *network) visit(u int32) {
	switch {
	case u == 0: // a broker loses a replica
		for _, b := range g.receivers {
			g.relax(u, 1+b, -totalWeight*int64(g.totals[b]-1))
		}
	case u < g.firstPair: // it keeps the one that it has gained, or loses one of a topic
		b := u - 1
		g.relax(u, 0, totalWeight*int64(g.totals[b]))
		for t := range g.numTopics() {
			if n := g.replicasOfTopic(t, b); n > 0 {
				g.relax(u, g.pairNode(t, b), -topicWeight*int64(n-1))
			}
		}
	case u < g.firstRackNode: // it gains one of this topic, or gives a partition of it away
		t, b := g.splitPairNode(u)
		g.relax(u, 1+b, topicWeight*int64(g.replicasOfTopic(t, b)))
		from, to := g.slotsOfTopic(t)
		g.work += int(to-from) / 8
		for slot := from; slot < to; slot++ {
			if g.planned[slot] == b && g.movable(slot) {
				g.relax(u, g.rackNode(g.partitionOf[slot], g.brokers[b].rack), -int64(oneIf(g.isNewReplica(slot))))
			}
		}
	default:
		g.visitPartition(u)
	}
}

// visitPartition follows a replica that has left its broker: to another broker of the rack, or through
// the partition's own node from one of its fullest racks to one with fewer replicas.
func (g *network) visitPartition(u int32) {
	p, r := g.splitRackNode(u)
	own, most := int32(len(g.racks)), int32(0)
	for i, b := range g.plannedReplicas(p) {
		if g.movable(g.partitions[p].firstSlot + int32(i)) {
			most = max(most, g.replicasInRack(p, g.brokers[b].rack))
		}
	}
	switch {
	case most == 0:
	case r == own:
		for r := range own {
			if g.replicasInRack(p, r) < most {
				g.relax(u, g.rackNode(p, r), 0)
			}
		}
	default:
		if g.replicasInRack(p, r) == most {
			g.relax(u, g.rackNode(p, own), 0)
		}
		for _, b := range g.racks[r].receivers {
			if !slices.Contains(g.plannedReplicas(p), b) && g.hasRoom(p, b) {
				g.relax(u, g.pairNode(g.partitions[p].topic, b), int64(oneIf(g.mustCopy(p, b))))
			}
		}
	}
}

func (g *network) relax(u, v int32, cost int64) {
	g.work++
	if d := g.distance[u] + cost; d < g.distance[v] {
		g.distance[v], g.parent[v], g.dirty[v] = d, u, true
	}
}

// cancelCycles makes the moves of each cycle of parents, all of which are negative. It reports false if
// one is impossible.
func (g *network) cancelCycles(seen []int32) bool {
	clear(seen)
	for start := range int32(len(seen)) {
		u := start
		for u != none && seen[u] == 0 {
			seen[u] = start + 1
			u = g.parent[u]
		}
		if u != none && seen[u] == start+1 && !g.cancelCycle(u) {
			return false
		}
	}
	return true
}

// cancelCycle makes the moves of the cycle through u. It makes none if they fail together, as when a broker
// has room for each of two partitions but not for both.
func (g *network) cancelCycle(u int32) bool {
	type move struct{ slot, from, to int32 }
	var moves []move
	for v, first := u, true; first || v != u; v, first = g.parent[v], false {
		if source := g.parent[v]; v < g.firstRackNode && source >= g.firstRackNode {
			p, _ := g.splitRackNode(source)
			for source >= g.firstRackNode {
				source = g.parent[source]
			}
			_, from := g.splitPairNode(source)
			_, to := g.splitPairNode(v)
			moves = append(moves, move{g.partitions[p].firstSlot + int32(slices.Index(g.plannedReplicas(p), from)), from, to})
		}
	}
	for i, m := range moves {
		if !g.canMove(m.slot, m.to) {
			for _, m := range moves[:i] {
				g.move(m.slot, m.from)
			}
			return false
		}
		g.move(m.slot, m.to)
	}
	for g.parent[u] != none {
		next := g.parent[u]
		g.parent[u], g.dirty[u] = none, true
		u = next
	}
	return true
}
