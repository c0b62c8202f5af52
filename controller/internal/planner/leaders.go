package planner

import "slices"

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

// election evens out the preferred leaders.
type election struct {
	*state
	leader []int32   // by partition; none if it cannot change
	leads  []int32   // by broker
	links  [][]*link // by the broker that gives
	index  map[uint64]*link
	via    []*link // by broker: how the search has reached it
	queue  []int32
}

// evenLeaders makes the brokers that may lead the first replica of as equal a number of partitions as
// their replicas allow. A partition whose first replica may not lead keeps its order, so that the
// broker leads again when it is back, or no longer demoted.
func (s *state) evenLeaders() {
	n := len(s.brokers)
	e := election{
		state: s, leader: slices.Repeat([]int32{none}, int(s.numParts())), leads: make([]int32, n),
		links: make([][]*link, n), index: map[uint64]*link{}, via: make([]*link, n),
	}
	free := make([]int32, 0, s.numParts())
	for p := range s.numParts() {
		switch now := s.now(p); {
		case len(now) == 0 || !s.mayLead(now[0]):
		case s.parts[p].fixed:
			e.leads[now[0]]++
		default:
			free = append(free, p)
		}
	}
	// The random order spreads the new leaders of a broker over the topics. Partitions that change anyway
	// are offered last, and so taken first.
	s.rand.Shuffle(len(free), func(i, j int) { free[i], free[j] = free[j], free[i] })
	for _, changed := range []bool{false, true} {
		for _, p := range free {
			if e.leader[p] == none && (changed || !s.changed(p)) {
				e.elect(p, s.now(p)[0])
			}
		}
	}
	givers := slices.DeleteFunc(slices.Clone(s.takers), func(b int32) bool { return !s.mayLead(b) })
	for len(givers) > 0 {
		a := slices.MaxFunc(givers, func(a, b int32) int { return int(e.leads[a] - e.leads[b]) })
		if !e.relieve(a) { // nor can any broker that the search has reached
			givers = slices.DeleteFunc(givers, func(b int32) bool { return e.via[b] != nil })
		}
	}
	for p, b := range e.leader {
		if b != none {
			s.prefer(int32(p), b)
		}
	}
}

// elect makes the broker the leader of the partition, and offers the partition to its other replicas.
func (e *election) elect(p, leader int32) {
	e.leader[p] = leader
	e.leads[leader]++
	for _, b := range e.now(p) {
		if b == leader || !e.mayLead(b) {
			continue
		}
		key := uint64(leader)<<32 | uint64(b)
		l := e.index[key]
		if l == nil {
			l = &link{from: leader, to: b}
			e.index[key], e.links[leader] = l, append(e.links[leader], l)
		}
		l.parts = append(l.parts, p)
	}
}

// relieve passes one leadership from a to a broker with at least two less, by the shortest chain.
func (e *election) relieve(a int32) bool {
	clear(e.via)
	e.via[a], e.queue = &link{}, append(e.queue[:0], a)
	best := a
	for i := 0; i < len(e.queue) && e.leads[best] > e.leads[a]-2; i++ {
		for _, l := range e.links[e.queue[i]] {
			if e.via[l.to] == nil && e.usable(l) {
				e.via[l.to], e.queue = l, append(e.queue, l.to)
				if e.leads[l.to] < e.leads[best] {
					best = l.to
				}
			}
		}
	}
	if e.leads[best] > e.leads[a]-2 {
		return false
	}
	for b := best; b != a; b = e.via[b].from {
		l := e.via[b]
		e.leads[l.from]--
		e.elect(l.parts[len(l.parts)-1], b)
	}
	return true
}

// usable reports whether the link has a partition to hand over, which is then its last one.
func (e *election) usable(l *link) bool {
	for len(l.parts) > 0 && e.leader[l.parts[len(l.parts)-1]] != l.from {
		l.parts = l.parts[:len(l.parts)-1]
	}
	return len(l.parts) > 0
}
