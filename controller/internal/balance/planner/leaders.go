package planner

// This file evens out the preferred leaders. It only reorders replicas, so it copies no data. "Leader" always
// means the preferred leader here, which is the first replica of a partition.
//
// A broker can hand a leadership only to another replica of that partition. So a leadership often has to travel
// along a chain: A hands one partition to B, and B another to C, which leaves B with as many as before.

import (
	"cmp"
	"math"
	"slices"
)

// maxBrokersPerPartition decides which topics get an array of their leaders by broker: those with at least one
// partition for this many brokers. For a smaller topic, the array would take far more memory than the topic.
const maxBrokersPerPartition = 8

// link has the partitions whose leadership one broker can hand to another.
type link struct {
	// from is the broker that leads the partitions, and to is another of their replicas.
	from, to int32
	// partitions is a stack, so its last one is handed over first. Some may have got another leader since
	// they were added.
	partitions []int32
}

// leaderBalancer evens out the leaders of one scope at a time: the partitions of a topic, or all partitions.
type leaderBalancer struct {
	*state

	// leader has the planned leader of each partition. It has none if the first replica may not lead.
	leader []int32
	// ledInTotal has the number of partitions that each broker leads.
	ledInTotal []int32
	// ledByTopic has, for each topic, the number of its partitions that each broker leads. It has nil for a small topic.
	ledByTopic [][]int32

	// ledInScope has the number of partitions of the current scope that each broker leads.
	ledInScope []int32
	// scopeIsAll says that the scope is all partitions, so that no handover may make its own topic less even.
	scopeIsAll bool
	// helpTotals says that the scope is a topic, and that a chain which leaves it as even as before is also
	// taken if it evens out the totals.
	helpTotals bool

	// givers has the brokers that have links in the current scope.
	givers []int32
	// links has, for each broker, the links that begin at it.
	links [][]link
	// linkNumber[from][to] is the position of that link in links[from] plus one, or 0 if there is no such link.
	linkNumber [][]int32

	// reachedBy has, for each broker, the link over which the last search has reached it, or nil.
	reachedBy []*link
	// queue has the brokers that the last search has reached, in that order.
	queue []int32
}

// evenLeaders makes the brokers that may lead the first replica of as equal a number of partitions as
// their replicas allow: in each topic, since its partitions carry about the same traffic, and then in
// total. A partition whose first replica may not lead keeps its order, so that the broker leads again when
// it is back, or no longer demoted.
func (s *state) evenLeaders() {
	l := newLeaderBalancer(s)

	l.evenTopics(false)
	for l.totalsUneven() {
		changed := l.evenTotals()
		if !changed {
			changed = l.evenTopics(true)
		}
		if !changed {
			break
		}
	}

	for p, b := range l.leader {
		if b != none {
			s.prefer(int32(p), b)
		}
	}
}

// newLeaderBalancer returns a balancer in which the first planned replica of each partition leads it.
func newLeaderBalancer(s *state) *leaderBalancer {
	numBrokers := len(s.brokers)
	l := &leaderBalancer{
		state:      s,
		leader:     make([]int32, s.numPartitions()),
		ledInTotal: make([]int32, numBrokers),
		ledByTopic: make([][]int32, s.numTopics()),
		links:      make([][]link, numBrokers),
		linkNumber: make([][]int32, numBrokers),
		reachedBy:  make([]*link, numBrokers),
	}

	for t := range s.numTopics() {
		first, end := s.partitionsOfTopic(t)
		if numBrokers <= maxBrokersPerPartition*int(end-first) {
			l.ledByTopic[t] = make([]int32, numBrokers)
		}
	}

	for p := range s.numPartitions() {
		l.leader[p] = none
		replicas := s.plannedReplicas(p)
		if len(replicas) > 0 && s.mayLead(replicas[0]) {
			l.setLeader(p, replicas[0])
		}
	}
	return l
}

// setLeader makes a broker the leader of a partition. It updates all counts but ledInScope.
func (l *leaderBalancer) setLeader(p, b int32) {
	ledOfTopic := l.ledByTopic[l.partitions[p].topic]

	if old := l.leader[p]; old != none {
		l.ledInTotal[old]--
		if ledOfTopic != nil {
			ledOfTopic[old]--
		}
	}

	l.leader[p] = b
	l.ledInTotal[b]++
	if ledOfTopic != nil {
		ledOfTopic[b]++
	}
}

// ledOfTopic returns how many partitions of a topic a broker leads.
func (l *leaderBalancer) ledOfTopic(t, b int32) int32 {
	if counts := l.ledByTopic[t]; counts != nil {
		return counts[b]
	}
	first, end := l.partitionsOfTopic(t)
	return occurrences(l.leader[first:end], b)
}

// totalsUneven reports whether one broker leads so many more partitions than another that a handover would help.
func (l *leaderBalancer) totalsUneven() bool {
	lowest := int32(math.MaxInt32)
	var highest int32
	for _, b := range l.receivers {
		if l.mayLead(b) {
			lowest = min(lowest, l.ledInTotal[b])
			highest = max(highest, l.ledInTotal[b])
		}
	}
	return highest-lowest >= unevenGap
}

// evenTopics evens out the leaders of each topic. With helpTotals, it also makes handovers that only even out the
// totals. It reports whether any leader has changed.
func (l *leaderBalancer) evenTopics(helpTotals bool) (changed bool) {
	l.ledInScope = make([]int32, len(l.brokers))
	l.scopeIsAll = false
	l.helpTotals = helpTotals

	for t := range l.numTopics() {
		changed = l.evenTopic(t) || changed
	}
	return changed
}

// evenTopic evens out the leaders of one topic, and reports whether any has changed. It finds ledInScope
// all zero, and leaves it so.
func (l *leaderBalancer) evenTopic(t int32) (changed bool) {
	first, end := l.partitionsOfTopic(t)

	var mostLed int32
	for _, b := range l.leader[first:end] {
		if b != none {
			l.ledInScope[b]++
			mostLed = max(mostLed, l.ledInScope[b])
		}
	}

	mayBeUneven := mostLed >= unevenGap
	mayHelpTotals := l.helpTotals && end-first > 1
	if mayBeUneven || mayHelpTotals {
		changed = l.evenRange(first, end)
	}

	// For a small topic this is much faster than to clear the whole array.
	for _, b := range l.leader[first:end] {
		if b != none {
			l.ledInScope[b] = 0
		}
	}
	return changed
}

// evenTotals evens out the leaders of all topics together, by handovers that leave each topic as even as it is.
// It reports whether any leader has changed.
func (l *leaderBalancer) evenTotals() (changed bool) {
	l.ledInScope = slices.Clone(l.ledInTotal)
	l.scopeIsAll = true
	l.helpTotals = false
	return l.evenRange(0, l.numPartitions())
}

// evenRange evens out the current scope, which is the partitions from first to before end. The broker that leads
// most passes on a leadership, again and again, until no broker can. It reports whether any leader has changed.
func (l *leaderBalancer) evenRange(first, end int32) (changed bool) {
	l.buildLinks(first, end)

	givers := slices.Clone(l.givers)
	for len(givers) > 0 {
		giver := slices.MaxFunc(givers, l.compareLoad)
		receiver := l.findChain(giver)
		if receiver == none {
			givers = l.withoutStuck(givers, giver)
			continue
		}

		// A chain may have a link that is used up. That link is empty afterwards, so the next search avoids it.
		if l.trimChain(giver, receiver) {
			l.passLeadership(giver, receiver)
			changed = true
		}
	}

	l.clearLinks()
	return changed
}

// withoutStuck removes a giver for which the last search has found no chain, and others for which none can be found.
func (l *leaderBalancer) withoutStuck(givers []int32, stuck int32) []int32 {
	if l.helpTotals {
		// The totals also decide whether a chain helps, so another giver may still have one.
		return slices.DeleteFunc(givers, func(b int32) bool { return b == stuck })
	}

	// A giver that the search has reached is stuck too: it leads no more partitions than the stuck one, and its chains
	// end at brokers that the search has already tried.
	return slices.DeleteFunc(givers, func(b int32) bool { return l.reachedBy[b] != nil })
}

// buildLinks offers each partition of a range whose leader may change to its other replicas.
//
// The partitions that the plan changes anyway are offered last, and so are taken first. That keeps the plan short.
func (l *leaderBalancer) buildLinks(first, end int32) {
	for _, offerChanging := range []bool{false, true} {
		for p := first; p < end; p++ {
			leader := l.leader[p]
			if leader == none || l.partitions[p].frozen {
				continue
			}
			replicasChange := l.changed(p)
			if !replicasChange && !l.partitions[p].rebalanced {
				continue // No goal covers this partition.
			}

			changesAnyway := replicasChange || leader != l.plannedReplicas(p)[0]
			if changesAnyway == offerChanging {
				l.offer(p)
			}
		}
	}
}

// offer adds a partition to the links from its leader to each of its other replicas that may lead.
func (l *leaderBalancer) offer(p int32) {
	from := l.leader[p]
	if l.linkNumber[from] == nil {
		l.linkNumber[from] = make([]int32, len(l.brokers))
	}

	for _, to := range l.plannedReplicas(p) {
		if to == from || !l.mayLead(to) {
			continue
		}
		if l.linkNumber[from][to] == 0 {
			l.addLink(from, to)
		}
		link := &l.links[from][l.linkNumber[from][to]-1]
		link.partitions = append(link.partitions, p)
	}
}

// addLink adds a link without partitions. It reuses the memory of the links of earlier scopes.
func (l *leaderBalancer) addLink(from, to int32) {
	position := len(l.links[from])
	if position == 0 {
		l.givers = append(l.givers, from)
	}

	l.links[from] = slices.Grow(l.links[from], 1)[:position+1]
	reused := l.links[from][position].partitions[:0]
	l.links[from][position] = link{from: from, to: to, partitions: reused}
	l.linkNumber[from][to] = int32(position + 1)
}

// clearLinks removes the links of the current scope.
func (l *leaderBalancer) clearLinks() {
	for _, from := range l.givers {
		for _, link := range l.links[from] {
			l.linkNumber[from][link.to] = 0
		}
		l.links[from] = l.links[from][:0]
	}
	l.givers = l.givers[:0]
}

// findChain searches the links breadth first for the nearest broker that should get one of the giver's leaderships,
// and returns it, or none. From that broker, reachedBy leads back to the giver.
func (l *leaderBalancer) findChain(giver int32) (receiver int32) {
	for _, b := range l.queue {
		l.reachedBy[b] = nil
	}
	l.reachedBy[giver] = &link{} // This only marks the giver as reached.
	l.queue = append(l.queue[:0], giver)

	receiver = none
	for next := 0; next < len(l.queue) && receiver == none; next++ {
		links := l.links[l.queue[next]]
		for i := range links {
			link := &links[i]
			if l.reachedBy[link.to] != nil || len(link.partitions) == 0 {
				continue
			}
			l.reachedBy[link.to] = link
			l.queue = append(l.queue, link.to)

			if !l.handoverHelps(giver, link.to) {
				continue
			}
			if receiver == none || l.compareLoad(link.to, receiver) < 0 {
				receiver = link.to
			}
		}
	}
	return receiver
}

// handoverHelps reports whether the leaders are more even if one broker leads a partition less, and another one more.
func (l *leaderBalancer) handoverHelps(from, to int32) bool {
	gapInScope := l.ledInScope[from] - l.ledInScope[to]
	if gapInScope >= unevenGap {
		return true
	}
	return l.helpTotals && gapInScope > 0 && l.ledInTotal[from]-l.ledInTotal[to] >= unevenGap
}

// compareLoad orders brokers by the partitions that they lead in the current scope, and then in total.
func (l *leaderBalancer) compareLoad(a, b int32) int {
	return cmp.Compare(sortKey(l.ledInScope[a], l.ledInTotal[a]), sortKey(l.ledInScope[b], l.ledInTotal[b]))
}

// trimChain trims the links of the chain that findChain has found. It reports whether each of them then ends
// with a partition that it can hand over.
func (l *leaderBalancer) trimChain(giver, receiver int32) bool {
	for b := receiver; b != giver; b = l.reachedBy[b].from {
		if !l.trimToUsable(l.reachedBy[b]) {
			return false
		}
	}
	return true
}

// trimToUsable removes partitions from the end of a link until the last one can be handed over. It returns false
// if none is left.
func (l *leaderBalancer) trimToUsable(link *link) bool {
	for len(link.partitions) > 0 {
		last := len(link.partitions) - 1
		if l.canHandOver(link.partitions[last], link) {
			return true
		}
		link.partitions = link.partitions[:last]
	}
	return false
}

// canHandOver reports whether the leadership of a partition may go over a link.
func (l *leaderBalancer) canHandOver(p int32, link *link) bool {
	if l.leader[p] != link.from {
		return false
	}
	if !l.scopeIsAll {
		return true
	}

	// The totals must not be evened out at the cost of a topic.
	t := l.partitions[p].topic
	return l.ledOfTopic(t, link.from) > l.ledOfTopic(t, link.to)
}

// passLeadership hands over the last partition of each link of a trimmed chain. The brokers between its two ends
// lead as many partitions as before.
func (l *leaderBalancer) passLeadership(giver, receiver int32) {
	l.ledInScope[giver]--
	l.ledInScope[receiver]++

	for b := receiver; b != giver; b = l.reachedBy[b].from {
		partitions := l.reachedBy[b].partitions
		p := partitions[len(partitions)-1]
		l.setLeader(p, b)
		l.offer(p) // A later chain may take it on from its new leader.
	}
}
