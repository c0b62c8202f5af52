package planner

// This file finds what the direct moves of counts.go miss: chains of moves that even out the counts further,
// and chains that reach the same counts with fewer moves. It treats the placement as a minimum-cost flow, and
// improves it by cancelling negative cycles, which the Bellman-Ford algorithm finds.
// A slot is the place of one replica of a partition; see the type state.

import "slices"

// The weights of the costs are so far apart that even topics count most, then even totals, and last the
// number of replicas to copy, each of which costs 1.
const (
	// topicWeight multiplies the replicas that a broker has of one topic.
	topicWeight = 1 << 32
	// totalWeight multiplies the replicas that a broker has of all topics.
	totalWeight = 1 << 12
)

const (
	// maxExactSize is the largest product of partitions and brokers for which the search runs at all. In a
	// larger cluster, direct moves have so much choice that they miss little.
	maxExactSize = 2_000_000
	// maxExactPartitions is the same limit for a cluster with few brokers, where the search would take most of a plan's time.
	maxExactPartitions = 50_000
	// maxExactWork is the number of visited nodes and edges after which the search gives up.
	maxExactWork = 50_000_000
	// slotsPerEdge is how many slots can be scanned in about the time that one edge takes.
	slotsPerEdge = 8
)

// sinkNode is the node of the network at which all replicas end.
const sinkNode = 0

// network is the placement as a flow. Each replica flows through these nodes:
//
//	partition → rack node → pair node → broker node → sink
//
// A rack node stands for one partition in one rack, and a pair node for one topic on one broker. Each further
// replica of a pair or a broker costs more than the one before, so the cheapest flow is the most even one.
//
// An edge is a change that the flow allows: one more replica in the direction of the arrows, or one less against
// it. A cycle of edges is thus a chain of moves, and the flow is the cheapest when no cycle has a negative cost.
// Edges are not stored. The visit functions derive them from the placement.
//
// The nodes are numbered in this order: the sink, the broker nodes, the pair nodes, and then for each partition
// its rack nodes and its own node.
type network struct {
	*state

	// firstPair is the number of the first pair node.
	firstPair int32
	// firstRackNode is the number of the first rack node of the first partition.
	firstRackNode int32

	// distance has, for each node, the cost of the cheapest known path to it. A path may begin anywhere.
	distance []int64
	// parent has, for each node, the node before it on that path, or none.
	parent []int32
	// dirty says for each node that its edges must be visited again.
	dirty []bool
	// reachedFrom is a buffer of cancelCycles. It has, for each node, the number of the walk that has passed it, or 0.
	reachedFrom []int32
	// work counts the nodes and edges that have been visited.
	work int
}

// makeExact makes the counts as even as they can be, with the fewest moves. It does nothing in a huge
// cluster, and stops early if the work exceeds its limit or a chain of moves is impossible.
func (s *state) makeExact() {
	size := max(len(s.partitions), len(s.topics))
	if size > maxExactPartitions || size*len(s.brokers) > maxExactSize {
		return
	}

	finished := newNetwork(s).minimizeCost()
	if !finished {
		s.evenCounts() // The chains that were made may have opened the way for a direct move.
	}
}

func newNetwork(s *state) *network {
	// Each kind of node begins at the number that one more node of the kind before would have.
	g := &network{state: s}
	g.firstPair = brokerNode(int32(len(s.brokers)))
	g.firstRackNode = g.pairNode(s.numTopics(), 0)
	numNodes := int(g.rackNode(s.numPartitions(), 0))

	g.distance = make([]int64, numNodes)
	g.parent = slices.Repeat([]int32{none}, numNodes)
	g.dirty = slices.Repeat([]bool{true}, numNodes)
	g.reachedFrom = make([]int32, numNodes)
	return g
}

// minimizeCost cancels negative cycles until none is left. It returns false if it has given up before that.
func (g *network) minimizeCost() (finished bool) {
	for slices.Contains(g.dirty, true) {
		for node, dirty := range g.dirty {
			if dirty {
				g.dirty[node] = false
				g.visit(int32(node))
			}
		}

		g.work += len(g.dirty)
		if g.work > maxExactWork {
			return false
		}
		if !g.cancelCycles() {
			return false
		}
	}
	return true
}

// brokerNode returns the node of a broker.
func brokerNode(b int32) int32 { return sinkNode + 1 + b }

// pairNode returns the node of a topic on a broker.
func (g *network) pairNode(t, b int32) int32 { return g.firstPair + t*int32(len(g.brokers)) + b }

// rackNode returns the node of a partition in a rack.
func (g *network) rackNode(p, r int32) int32 { return g.firstRackNode + p*int32(len(g.racks)+1) + r }

// partitionNode returns the partition's own node, which is numbered as if it were one more rack.
func (g *network) partitionNode(p int32) int32 { return g.rackNode(p, int32(len(g.racks))) }

// splitPairNode is the inverse of pairNode.
func (g *network) splitPairNode(node int32) (t, b int32) {
	numBrokers := int32(len(g.brokers))
	return (node - g.firstPair) / numBrokers, (node - g.firstPair) % numBrokers
}

// splitRackNode is the inverse of rackNode. For a partition's own node, r is the number of racks.
func (g *network) splitRackNode(node int32) (p, r int32) {
	nodesPerPartition := int32(len(g.racks) + 1)
	return (node - g.firstRackNode) / nodesPerPartition, (node - g.firstRackNode) % nodesPerPartition
}

// belongsToPartition reports whether a node is a rack node or a partition's own node.
func (g *network) belongsToPartition(node int32) bool { return node >= g.firstRackNode }

// visit relaxes the edges that leave a node.
func (g *network) visit(node int32) {
	switch {
	case node == sinkNode:
		g.visitSink()
	case node < g.firstPair:
		g.visitBroker(node)
	case node < g.firstRackNode:
		g.visitPair(node)
	default:
		g.visitPartition(node)
	}
}

// visitSink relaxes the edges on which a broker's total falls by one.
func (g *network) visitSink() {
	for _, b := range g.receivers {
		g.relax(sinkNode, brokerNode(b), -totalWeight*int64(g.totals[b]-1))
	}
}

// visitBroker relaxes the edges of a broker that has a replica to spare. Either its total rises by one, or it
// loses a replica of some topic.
func (g *network) visitBroker(node int32) {
	b := node - brokerNode(0)
	g.relax(node, sinkNode, totalWeight*int64(g.totals[b]))

	for t := range g.numTopics() {
		if count := g.replicasOfTopic(t, b); count > 0 {
			g.relax(node, g.pairNode(t, b), -topicWeight*int64(count-1))
		}
	}
}

// visitPair relaxes the edges of a broker that has a replica of one topic to spare. Either its count of that
// topic rises by one, or it gives a partition of the topic away.
func (g *network) visitPair(node int32) {
	t, b := g.splitPairNode(node)
	g.relax(node, brokerNode(b), topicWeight*int64(g.replicasOfTopic(t, b)))

	first, end := g.slotsOfTopic(t)
	g.work += int(end-first) / slotsPerEdge
	for slot := first; slot < end; slot++ {
		if g.planned[slot] == b && g.movable(slot) {
			savedCopies := int64(oneIf(g.isNewReplica(slot)))
			g.relax(node, g.rackNode(g.partitionOf[slot], g.brokers[b].rack), -savedCopies)
		}
	}
}

// visitPartition relaxes the edges of a replica that has left its broker. From a rack node it goes to another
// broker of that rack, or to the partition's own node, and from there into another rack.
//
// A replica may only leave one of the partition's fullest racks, for one with fewer replicas. So no chain leaves
// a partition more exposed to the failure of a rack.
func (g *network) visitPartition(node int32) {
	p, r := g.splitRackNode(node)
	inFullestRack := g.replicasInFullestRack(p)
	if inFullestRack == 0 {
		return
	}

	if node == g.partitionNode(p) {
		for other := range int32(len(g.racks)) {
			if g.replicasInRack(p, other) < inFullestRack {
				g.relax(node, g.rackNode(p, other), 0)
			}
		}
		return
	}

	if g.replicasInRack(p, r) == inFullestRack {
		g.relax(node, g.partitionNode(p), 0)
	}
	replicas := g.plannedReplicas(p)
	for _, b := range g.racks[r].receivers {
		if !slices.Contains(replicas, b) && g.hasRoomToEven(p, b) {
			copies := int64(oneIf(g.mustCopy(p, b)))
			g.relax(node, g.pairNode(g.partitions[p].topic, b), copies)
		}
	}
}

// replicasInFullestRack returns the most replicas that a partition has in one rack, among the racks in which one
// of them may move. It returns 0 if none may move.
func (g *network) replicasInFullestRack(p int32) (most int32) {
	for i, b := range g.plannedReplicas(p) {
		if g.movable(g.slotOf(p, i)) {
			most = max(most, g.replicasInRack(p, g.brokers[b].rack))
		}
	}
	return most
}

// relax takes an edge into the path to its end, if that makes the path cheaper.
func (g *network) relax(from, to int32, cost int64) {
	g.work++
	if distance := g.distance[from] + cost; distance < g.distance[to] {
		g.distance[to] = distance
		g.parent[to] = from
		g.dirty[to] = true
	}
}

// cancelCycles makes the moves of each cycle among the parents. In Bellman-Ford, each such cycle has a negative
// cost. It returns false at the first cycle whose moves are impossible.
func (g *network) cancelCycles() bool {
	reachedFrom := g.reachedFrom
	clear(reachedFrom)
	for start := range int32(len(reachedFrom)) {
		walk := start + 1
		node := start
		for node != none && reachedFrom[node] == 0 {
			reachedFrom[node] = walk
			node = g.parent[node]
		}

		metItself := node != none && reachedFrom[node] == walk
		if metItself && !g.cancelCycle(node) {
			return false
		}
	}
	return true
}

// cancelCycle makes the moves of the cycle through a node, and returns false if they are impossible.
func (g *network) cancelCycle(node int32) bool {
	if !g.moveAllOrNothing(g.movesOfCycle(node)) {
		return false
	}

	// The moves have changed the edges of these nodes, so the search forgets the cycle and visits them again.
	for g.parent[node] != none {
		parent := g.parent[node]
		g.parent[node] = none
		g.dirty[node] = true
		node = parent
	}
	return true
}

// slotMove is the move of a slot between two brokers.
type slotMove struct{ slot, from, to int32 }

// movesOfCycle returns the moves that the cycle through a node stands for. Each move is a part of the cycle that
// leads from a pair node, through nodes of one partition, to another pair node.
func (g *network) movesOfCycle(start int32) []slotMove {
	var moves []slotMove
	node := start
	for {
		parent := g.parent[node]
		if !g.belongsToPartition(node) && g.belongsToPartition(parent) {
			moves = append(moves, g.moveEndingAt(node))
		}

		node = parent
		if node == start {
			return moves
		}
	}
}

// moveEndingAt returns the move by which the path to a pair node brings a replica to that pair's broker.
func (g *network) moveEndingAt(target int32) slotMove {
	source := g.parent[target]
	p, _ := g.splitRackNode(source)
	for g.belongsToPartition(source) {
		source = g.parent[source]
	}

	_, from := g.splitPairNode(source)
	_, to := g.splitPairNode(target)
	position := slices.Index(g.plannedReplicas(p), from)
	return slotMove{slot: g.slotOf(p, position), from: from, to: to}
}

// moveAllOrNothing makes the moves, or none of them if they fail together. The network checks each edge alone, so
// a cycle could otherwise overfill a broker that has room for each of two partitions, but not for both.
func (g *network) moveAllOrNothing(moves []slotMove) bool {
	for i, m := range moves {
		if !g.canMove(m.slot, m.to) {
			for _, made := range moves[:i] {
				g.move(made.slot, made.from)
			}
			return false
		}
		g.move(m.slot, m.to)
	}
	return true
}
