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
	shuffled int     // how many of them
}

// election evens out the preferred leaders.
type election struct {
	*state
	leader []int32   // by partition; none if it cannot change
	leads  []int32   // by broker
	links  [][]link  // by the broker that gives
	index  [][]int32 // by the broker that gives and the one that takes: the place in links, from 1
	via    []*link   // by broker: how the search has reached it
	queue  []int32
}

// evenLeaders makes the brokers that may lead the first replica of as equal a number of partitions as
// their replicas allow. A partition whose first replica may not lead keeps its order, so that the
// broker leads again when it is back, or no longer demoted.
func (s *state) evenLeaders() {
	n := len(s.brokers)
	e := election{state: s, leads: make([]int32, n), links: make([][]link, n), index: make([][]int32, n), via: make([]*link, n)}
	for p := range s.numParts() {
		if now := s.now(p); len(now) > 0 && s.mayLead(now[0]) {
			e.leads[now[0]]++
		}
	}
	byLeads := func(a, b int32) int { return int(e.leads[a] - e.leads[b]) }
	givers := slices.DeleteFunc(slices.Clone(s.takers), func(b int32) bool { return !s.mayLead(b) })
	if len(givers) == 0 || byLeads(slices.MaxFunc(givers, byLeads), slices.MinFunc(givers, byLeads)) < 2 {
		return
	}
	e.leader = slices.Repeat([]int32{none}, int(s.numParts()))
	for _, changed := range []bool{false, true} { // those that change anyway are offered last, and so taken first
		for p := range s.numParts() {
			if now := s.now(p); len(now) > 0 && s.mayLead(now[0]) && !s.parts[p].fixed && s.changed(p) == changed {
				e.elect(p, now[0])
			}
		}
		e.shuffle()
	}
	for len(givers) > 0 {
		if !e.relieve(slices.MaxFunc(givers, byLeads)) { // nor can any broker that the search has reached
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
	if e.index[leader] == nil {
		e.index[leader] = make([]int32, len(e.brokers))
	}
	for _, b := range e.now(p) {
		if b == leader || !e.mayLead(b) {
			continue
		}
		if e.index[leader][b] == 0 {
			e.links[leader] = append(e.links[leader], link{from: leader, to: b})
			e.index[leader][b] = int32(len(e.links[leader]))
		}
		l := &e.links[leader][e.index[leader][b]-1]
		l.parts = append(l.parts, p)
	}
}

// shuffle mixes the latest offers, so that the new leaders of a broker are spread over the topics.
func (e *election) shuffle() {
	for _, links := range e.links {
		for i := range links {
			parts := links[i].parts[links[i].shuffled:]
			e.rand.Shuffle(len(parts), func(i, j int) { parts[i], parts[j] = parts[j], parts[i] })
			links[i].shuffled = len(links[i].parts)
		}
	}
}

// relieve passes one leadership from a to a broker with at least two less, by the shortest chain. It
// reports false if there is none.
func (e *election) relieve(a int32) bool {
	clear(e.via)
	e.via[a], e.queue = &link{}, append(e.queue[:0], a)
	best := a
	for i := 0; i < len(e.queue) && e.leads[best] > e.leads[a]-2; i++ {
		links := e.links[e.queue[i]]
		for j := range links {
			if l := &links[j]; e.via[l.to] == nil && len(l.parts) > 0 {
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
		if !e.usable(e.via[b]) {
			return true // search again without it
		}
	}
	for b := best; b != a; b = e.via[b].from {
		l := e.via[b]
		e.leads[l.from]--
		e.leads[b]++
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
