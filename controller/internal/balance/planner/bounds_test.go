package planner

import (
	"math"
	"slices"
)

// fewestBytes is a lower bound for bringing each broker within 10 % of the mean of its rack: what the
// brokers below that band must receive, or what those above it must send.
func (c Cluster) fewestBytes() (bound float64) {
	bytes := c.bytesByBroker()
	for _, ids := range c.byRack() {
		mean, lack, excess := meanOf(bytes, ids), 0.0, 0.0
		for _, id := range ids {
			lack += max(0.9*mean-bytes[id], 0)
			excess += max(bytes[id]-1.1*mean, 0)
		}
		bound += max(lack, excess)
	}
	return bound
}

// arc costs base for its first unit of flow, and slope more for each further one.
type arc struct {
	from, to, flow, capacity int
	base, slope              int64
}

// fewestMoves returns the moves of the cheapest rebalance by counts, for a cluster of open brokers. It
// places one replica after the other along the shortest path of a minimum-cost flow.
func (c Cluster) fewestMoves() (moves int) {
	var copies []*arc
	var touching [][]*arc
	nodes := map[[3]int]int{}
	node := func(key ...int) int {
		if _, ok := nodes[[3]int(key)]; !ok {
			nodes[[3]int(key)], touching = len(touching), append(touching, nil)
		}
		return nodes[[3]int(key)]
	}
	connect := func(from, to, capacity int, base, slope int64) *arc {
		a := &arc{from, to, 0, capacity, base, slope}
		touching[from], touching[to] = append(touching[from], a), append(touching[to], a)
		return a
	}
	const sink, broker, pair, partition, rack = 0, 1, 2, 3, 4
	end := node(sink, 0, 0)
	for i := range c.Brokers {
		connect(node(broker, i, 0), end, math.MaxInt, 0, 1<<14)
		for t := range c.Topics {
			connect(node(pair, t, i), node(broker, i, 0), math.MaxInt, 0, 1<<32)
		}
	}
	var sources []int
	for t, p := range c.partitions {
		n := len(sources)
		sources = append(sources, slices.Repeat([]int{node(partition, n, 0)}, len(p.Replicas))...)
		for i, b := range c.Brokers {
			r := slices.IndexFunc(c.Brokers, func(x Broker) bool { return x.Rack == b.Rack })
			if r == i {
				connect(node(partition, n, 0), node(rack, n, r), math.MaxInt, 0, 1<<50)
			}
			if a := connect(node(rack, n, r), node(pair, t, i), 1, 0, 0); !slices.Contains(p.Replicas, b.ID) {
				a.base, copies = 1, append(copies, a)
			}
		}
	}
	for _, source := range sources {
		via := shortestPaths(touching, source)
		for v := end; v != source; {
			if a := via[v]; a.to == v {
				a.flow, v = a.flow+1, a.from
			} else {
				a.flow, v = a.flow-1, a.to
			}
		}
	}
	for _, a := range copies {
		moves += a.flow
	}
	return moves
}

func shortestPaths(touching [][]*arc, source int) (via []*arc) {
	distance, queued := slices.Repeat([]int64{math.MaxInt64}, len(touching)), make([]bool, len(touching))
	via, distance[source] = make([]*arc, len(touching)), 0
	for queue := []int{source}; len(queue) > 0; queue = queue[1:] {
		u := queue[0]
		queued[u] = false
		for _, a := range touching[u] {
			v, cost, open := a.to, a.base+a.slope*int64(a.flow), a.flow < a.capacity
			if v == u {
				v, cost, open = a.from, a.slope-cost, a.flow > 0
			}
			if open && distance[u]+cost < distance[v] {
				distance[v], via[v] = distance[u]+cost, a
				if !queued[v] {
					queued[v], queue = true, append(queue, v)
				}
			}
		}
	}
	return via
}
