package planner

import (
	"cmp"
	"math"
	"slices"
)

// orderReplicas orders the replicas of the changed partitions. Those that stay keep their places, and the new
// ones take the places that are left. A new first replica is one that may lead, if there is one.
func (s *state) orderReplicas() {
	var added, list []int32
	for p := range s.numPartitions() {
		if !s.changed(p) {
			continue
		}
		before, now := s.originalReplicas(p), s.plannedReplicas(p)
		added, list = added[:0], list[:0]
		for _, b := range now {
			if b != none && s.mustCopy(p, b) {
				added = append(added, b)
			}
		}
		rest := added
		for _, b := range before {
			if b != none && slices.Contains(now, b) {
				list = append(list, b)
			} else if len(rest) > 0 {
				list, rest = append(list, rest[0]), rest[1:]
			}
		}
		for i := copy(now, list); i < len(now); i++ {
			now[i] = none
		}
		if i := slices.IndexFunc(now, s.mayLead); i > 0 && now[0] != before[0] {
			s.prefer(p, now[i])
		}
	}
}

func (s *state) mayLead(b int32) bool {
	return b != none && s.brokers[b].receives && !s.brokers[b].Demote
}

// prefer makes the broker the first replica. The others keep their order.
func (s *state) prefer(p, b int32) {
	now := s.plannedReplicas(p)
	copy(now[1:], now[:slices.Index(now, b)])
	now[0] = b
}

// link has the partitions that one broker can hand to another.
type link struct {
	from, to   int32
	partitions []int32 // some may have got another leader since
}

// leaderBalancer evens out the preferred leaders of some partitions at a time: those of one topic, or all.
type leaderBalancer struct {
	*state
	leader     []int32   // by partition; none if its first replica may not lead
	ledInTotal []int32   // leaders by broker
	ledByTopic [][]int32 // the same by topic; a small topic has none

	ledInScope []int32 // of the present partitions, by broker
	scopeIsAll bool    // all partitions are present
	helpTotals bool    // a chain that leaves the present topic as even also gains if it helps the totals

	givers     []int32
	links      [][]link  // by the broker that gives
	linkNumber [][]int32 // by the broker that gives and the one that takes: the place in links, from 1
	reachedBy  []*link   // by broker: how the search has reached it
	queue      []int32
}

// evenLeaders makes the brokers that may lead the first replica of as equal a number of partitions as
// their replicas allow: in each topic, since its partitions carry about the same traffic, and then in
// total. A partition whose first replica may not lead keeps its order, so that the broker leads again when
// it is back, or no longer demoted.
func (s *state) evenLeaders() {
	n := len(s.brokers)
	e := leaderBalancer{
		state: s, leader: make([]int32, s.numPartitions()), ledInTotal: make([]int32, n), ledByTopic: make([][]int32, s.numTopics()),
		links: make([][]link, n), linkNumber: make([][]int32, n), reachedBy: make([]*link, n),
	}
	for t := range s.numTopics() {
		if 8*int(s.topics[t+1].firstPartition-s.topics[t].firstPartition) >= n {
			e.ledByTopic[t] = make([]int32, n)
		}
	}
	for p := range s.numPartitions() {
		if e.leader[p] = none; len(s.plannedReplicas(p)) > 0 && s.mayLead(s.plannedReplicas(p)[0]) {
			e.setLeader(p, s.plannedReplicas(p)[0])
		}
	}
	e.evenTopics(false)
	for e.totalsUneven() && (e.evenTotals() || e.evenTopics(true)) {
	}
	for p, b := range e.leader {
		if b != none {
			s.prefer(int32(p), b)
		}
	}
}

// setLeader makes a broker the leader of a partition.
func (e *leaderBalancer) setLeader(p, b int32) {
	counts := e.ledByTopic[e.partitions[p].topic]
	if a := e.leader[p]; a != none {
		if e.ledInTotal[a]--; counts != nil {
			counts[a]--
		}
	}
	if e.leader[p], e.ledInTotal[b] = b, e.ledInTotal[b]+1; counts != nil {
		counts[b]++
	}
}

// ledOfTopic returns the partitions of a topic that a broker leads.
func (e *leaderBalancer) ledOfTopic(t, b int32) int32 {
	if counts := e.ledByTopic[t]; counts != nil {
		return counts[b]
	}
	return occurrences(e.leader[e.topics[t].firstPartition:e.topics[t+1].firstPartition], b)
}

func (e *leaderBalancer) totalsUneven() bool {
	least, most := int32(math.MaxInt32), int32(0)
	for _, b := range e.receivers {
		if e.mayLead(b) {
			least, most = min(least, e.ledInTotal[b]), max(most, e.ledInTotal[b])
		}
	}
	return most-least >= 2
}

// evenTopics evens out each topic. It reports whether any leader has changed.
func (e *leaderBalancer) evenTopics(forTotals bool) (changed bool) {
	e.ledInScope, e.scopeIsAll, e.helpTotals = make([]int32, len(e.brokers)), false, forTotals
	for t := range e.numTopics() {
		from, to, several := e.topics[t].firstPartition, e.topics[t+1].firstPartition, false
		for _, b := range e.leader[from:to] {
			if b != none {
				e.ledInScope[b]++
				several = several || e.ledInScope[b] > 1
			}
		}
		if several || forTotals && to-from > 1 {
			changed = e.evenRange(from, to) || changed
		}
		for _, b := range e.leader[from:to] {
			if b != none {
				e.ledInScope[b] = 0
			}
		}
	}
	return changed
}

// evenTotals hands over only partitions whose topics stay as even as they are.
func (e *leaderBalancer) evenTotals() (changed bool) {
	e.ledInScope, e.scopeIsAll, e.helpTotals = slices.Clone(e.ledInTotal), true, false
	return e.evenRange(0, e.numPartitions())
}

// evenRange passes on the leadership of a range of partitions as long as that gains.
func (e *leaderBalancer) evenRange(from, to int32) (changed bool) {
	for _, anyway := range []bool{false, true} { // those that change anyway are offered last, and so taken first
		for p := from; p < to; p++ {
			moves := e.changed(p)
			if b := e.leader[p]; b != none && !e.partitions[p].frozen && (moves || e.partitions[p].rebalanced) && (moves || b != e.plannedReplicas(p)[0]) == anyway {
				e.offer(p)
			}
		}
	}
	for givers := slices.Clone(e.givers); len(givers) > 0; {
		a := slices.MaxFunc(givers, e.compare)
		switch found, passed := e.passLeadership(a); {
		case passed:
			changed = true
		case !found && !e.helpTotals: // nor can any broker that the search has reached
			givers = slices.DeleteFunc(givers, func(b int32) bool { return e.reachedBy[b] != nil })
		case !found:
			givers = slices.DeleteFunc(givers, func(b int32) bool { return b == a })
		}
	}
	for _, a := range e.givers {
		for _, l := range e.links[a] {
			e.linkNumber[a][l.to] = 0
		}
		e.links[a] = e.links[a][:0]
	}
	e.givers = e.givers[:0]
	return changed
}

// gains reports whether it is more even if b gets one of a's leaders.
func (e *leaderBalancer) gains(a, b int32) bool {
	return e.ledInScope[a]-e.ledInScope[b] >= 2 || e.helpTotals && e.ledInScope[a] > e.ledInScope[b] && e.ledInTotal[a]-e.ledInTotal[b] >= 2
}

func (e *leaderBalancer) compare(a, b int32) int {
	return cmp.Compare(fullness(e.ledInScope[a], e.ledInTotal[a]), fullness(e.ledInScope[b], e.ledInTotal[b]))
}

// offer offers a partition to its other replicas.
func (e *leaderBalancer) offer(p int32) {
	a := e.leader[p]
	if e.linkNumber[a] == nil {
		e.linkNumber[a] = make([]int32, len(e.brokers))
	}
	for _, b := range e.plannedReplicas(p) {
		if b == a || !e.mayLead(b) {
			continue
		}
		if n := len(e.links[a]); e.linkNumber[a][b] == 0 {
			if n == 0 {
				e.givers = append(e.givers, a)
			}
			e.links[a] = slices.Grow(e.links[a], 1)[:n+1]
			e.links[a][n], e.linkNumber[a][b] = link{a, b, e.links[a][n].partitions[:0]}, int32(n+1)
		}
		l := &e.links[a][e.linkNumber[a][b]-1]
		l.partitions = append(l.partitions, p)
	}
}

// passLeadership passes one leadership from a to a broker that gains, by the shortest chain. If it has found a chain
// with a link that is used up, it passes nothing, and has to search again.
func (e *leaderBalancer) passLeadership(a int32) (found, passed bool) {
	for _, b := range e.queue {
		e.reachedBy[b] = nil
	}
	e.reachedBy[a], e.queue = &link{}, append(e.queue[:0], a)
	best := int32(none)
	for i := 0; i < len(e.queue) && best == none; i++ {
		links := e.links[e.queue[i]]
		for j := range links {
			if l := &links[j]; e.reachedBy[l.to] == nil && len(l.partitions) > 0 {
				e.reachedBy[l.to], e.queue = l, append(e.queue, l.to)
				if e.gains(a, l.to) && (best == none || e.compare(l.to, best) < 0) {
					best = l.to
				}
			}
		}
	}
	if best == none {
		return false, false
	}
	for b := best; b != a; b = e.reachedBy[b].from {
		if !e.trimToUsable(e.reachedBy[b]) {
			return true, false
		}
	}
	e.ledInScope[a]--
	e.ledInScope[best]++
	for b := best; b != a; b = e.reachedBy[b].from {
		parts := e.reachedBy[b].partitions
		e.setLeader(parts[len(parts)-1], b)
		e.offer(parts[len(parts)-1])
	}
	return true, true
}

// trimToUsable reports whether the link has a partition to hand over, which is then its last one.
func (e *leaderBalancer) trimToUsable(l *link) bool {
	for ; len(l.partitions) > 0; l.partitions = l.partitions[:len(l.partitions)-1] {
		p := l.partitions[len(l.partitions)-1]
		if t := e.partitions[p].topic; e.leader[p] == l.from && (!e.scopeIsAll || e.ledOfTopic(t, l.from) > e.ledOfTopic(t, l.to)) {
			return true
		}
	}
	return false
}
