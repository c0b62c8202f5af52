package planner

import (
	"cmp"
	"math"
	"slices"
)

// arrange orders the replicas of the changed partitions. Those that stay keep their places, and the new
// ones take the places that are left. A new first replica is one that may lead, if there is one.
func (s *state) arrange() {
	var added, list []int32
	for p := range s.numParts() {
		if !s.changed(p) {
			continue
		}
		before, now := s.before(p), s.now(p)
		added, list = added[:0], list[:0]
		for _, b := range now {
			if b != none && s.copies(p, b) {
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

func (s *state) mayLead(b int32) bool { return b != none && s.brokers[b].takes && !s.brokers[b].Demote }

// prefer makes the broker the first replica. The others keep their order.
func (s *state) prefer(p, b int32) {
	now := s.now(p)
	copy(now[1:], now[:slices.Index(now, b)])
	now[0] = b
}

// link has the partitions that one broker can hand to another.
type link struct {
	from, to int32
	parts    []int32 // some may have got another leader since
}

// election evens out the preferred leaders of some partitions at a time: those of one topic, or all.
type election struct {
	*state
	leader []int32   // by partition; none if its first replica may not lead
	totals []int32   // leaders by broker
	large  [][]int32 // the same by topic; a small topic has none

	leads     []int32 // of the present partitions, by broker
	inTotal   bool    // all partitions are present
	forTotals bool    // a chain that leaves the present topic as even also gains if it helps the totals

	givers []int32
	links  [][]link  // by the broker that gives
	index  [][]int32 // by the broker that gives and the one that takes: the place in links, from 1
	via    []*link   // by broker: how the search has reached it
	queue  []int32
}

// evenLeaders makes the brokers that may lead the first replica of as equal a number of partitions as
// their replicas allow: in each topic, since its partitions carry about the same traffic, and then in
// total. A partition whose first replica may not lead keeps its order, so that the broker leads again when
// it is back, or no longer demoted.
func (s *state) evenLeaders() {
	n := len(s.brokers)
	e := election{
		state: s, leader: make([]int32, s.numParts()), totals: make([]int32, n), large: make([][]int32, s.numTopics()),
		links: make([][]link, n), index: make([][]int32, n), via: make([]*link, n),
	}
	for t := range s.numTopics() {
		if 8*int(s.topics[t+1].start-s.topics[t].start) >= n {
			e.large[t] = make([]int32, n)
		}
	}
	for p := range s.numParts() {
		if e.leader[p] = none; len(s.now(p)) > 0 && s.mayLead(s.now(p)[0]) {
			e.lead(p, s.now(p)[0])
		}
	}
	e.evenTopics(false)
	for e.uneven() && (e.evenTotals() || e.evenTopics(true)) {
	}
	for p, b := range e.leader {
		if b != none {
			s.prefer(int32(p), b)
		}
	}
}

// lead makes a broker the leader of a partition.
func (e *election) lead(p, b int32) {
	counts := e.large[e.parts[p].topic]
	if a := e.leader[p]; a != none {
		if e.totals[a]--; counts != nil {
			counts[a]--
		}
	}
	if e.leader[p], e.totals[b] = b, e.totals[b]+1; counts != nil {
		counts[b]++
	}
}

// led returns the partitions of a topic that a broker leads.
func (e *election) led(t, b int32) int32 {
	if counts := e.large[t]; counts != nil {
		return counts[b]
	}
	return occurrences(e.leader[e.topics[t].start:e.topics[t+1].start], b)
}

func (e *election) uneven() bool {
	least, most := int32(math.MaxInt32), int32(0)
	for _, b := range e.takers {
		if e.mayLead(b) {
			least, most = min(least, e.totals[b]), max(most, e.totals[b])
		}
	}
	return most-least >= 2
}

// evenTopics evens out each topic. It reports whether any leader has changed.
func (e *election) evenTopics(forTotals bool) (changed bool) {
	e.leads, e.inTotal, e.forTotals = make([]int32, len(e.brokers)), false, forTotals
	for t := range e.numTopics() {
		from, to, several := e.topics[t].start, e.topics[t+1].start, false
		for _, b := range e.leader[from:to] {
			if b != none {
				e.leads[b]++
				several = several || e.leads[b] > 1
			}
		}
		if several || forTotals && to-from > 1 {
			changed = e.even(from, to) || changed
		}
		for _, b := range e.leader[from:to] {
			if b != none {
				e.leads[b] = 0
			}
		}
	}
	return changed
}

// evenTotals hands over only partitions whose topics stay as even as they are.
func (e *election) evenTotals() (changed bool) {
	e.leads, e.inTotal, e.forTotals = slices.Clone(e.totals), true, false
	return e.even(0, e.numParts())
}

// even passes on the leadership of a range of partitions as long as that gains.
func (e *election) even(from, to int32) (changed bool) {
	for _, anyway := range []bool{false, true} { // those that change anyway are offered last, and so taken first
		for p := from; p < to; p++ {
			moves := e.changed(p)
			if b := e.leader[p]; b != none && !e.parts[p].fixed && (moves || e.parts[p].evens) && (moves || b != e.now(p)[0]) == anyway {
				e.offer(p)
			}
		}
	}
	for givers := slices.Clone(e.givers); len(givers) > 0; {
		a := slices.MaxFunc(givers, e.compare)
		switch found, passed := e.relieve(a); {
		case passed:
			changed = true
		case !found && !e.forTotals: // nor can any broker that the search has reached
			givers = slices.DeleteFunc(givers, func(b int32) bool { return e.via[b] != nil })
		case !found:
			givers = slices.DeleteFunc(givers, func(b int32) bool { return b == a })
		}
	}
	for _, a := range e.givers {
		for _, l := range e.links[a] {
			e.index[a][l.to] = 0
		}
		e.links[a] = e.links[a][:0]
	}
	e.givers = e.givers[:0]
	return changed
}

// gains reports whether it is more even if b gets one of a's leaders.
func (e *election) gains(a, b int32) bool {
	return e.leads[a]-e.leads[b] >= 2 || e.forTotals && e.leads[a] > e.leads[b] && e.totals[a]-e.totals[b] >= 2
}

func (e *election) compare(a, b int32) int {
	return cmp.Compare(fullness(e.leads[a], e.totals[a]), fullness(e.leads[b], e.totals[b]))
}

// offer offers a partition to its other replicas.
func (e *election) offer(p int32) {
	a := e.leader[p]
	if e.index[a] == nil {
		e.index[a] = make([]int32, len(e.brokers))
	}
	for _, b := range e.now(p) {
		if b == a || !e.mayLead(b) {
			continue
		}
		if n := len(e.links[a]); e.index[a][b] == 0 {
			if n == 0 {
				e.givers = append(e.givers, a)
			}
			e.links[a] = slices.Grow(e.links[a], 1)[:n+1]
			e.links[a][n], e.index[a][b] = link{a, b, e.links[a][n].parts[:0]}, int32(n+1)
		}
		l := &e.links[a][e.index[a][b]-1]
		l.parts = append(l.parts, p)
	}
}

// relieve passes one leadership from a to a broker that gains, by the shortest chain. If it has found a chain
// with a link that is used up, it passes nothing, and has to search again.
func (e *election) relieve(a int32) (found, passed bool) {
	for _, b := range e.queue {
		e.via[b] = nil
	}
	e.via[a], e.queue = &link{}, append(e.queue[:0], a)
	best := int32(none)
	for i := 0; i < len(e.queue) && best == none; i++ {
		links := e.links[e.queue[i]]
		for j := range links {
			if l := &links[j]; e.via[l.to] == nil && len(l.parts) > 0 {
				e.via[l.to], e.queue = l, append(e.queue, l.to)
				if e.gains(a, l.to) && (best == none || e.compare(l.to, best) < 0) {
					best = l.to
				}
			}
		}
	}
	if best == none {
		return false, false
	}
	for b := best; b != a; b = e.via[b].from {
		if !e.usable(e.via[b]) {
			return true, false
		}
	}
	e.leads[a]--
	e.leads[best]++
	for b := best; b != a; b = e.via[b].from {
		parts := e.via[b].parts
		e.lead(parts[len(parts)-1], b)
		e.offer(parts[len(parts)-1])
	}
	return true, true
}

// usable reports whether the link has a partition to hand over, which is then its last one.
func (e *election) usable(l *link) bool {
	for ; len(l.parts) > 0; l.parts = l.parts[:len(l.parts)-1] {
		p := l.parts[len(l.parts)-1]
		if t := e.parts[p].topic; e.leader[p] == l.from && (!e.inTotal || e.led(t, l.from) > e.led(t, l.to)) {
			return true
		}
	}
	return false
}
