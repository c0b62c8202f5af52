package planner

import (
	"cmp"
	"slices"
)

// placeRequired empties drained brokers, sets the replication factors and repairs racks. The partitions
// in most danger choose first, because room may run out.
func (s *state) placeRequired() (blocked []Blocked) {
	var steps []step
	for p := range s.numParts() {
		if size(s.now(p)) != s.factor(p) || slices.ContainsFunc(s.now(p), s.drained) {
			steps = append(steps, step{p, required, s.safety(p)})
		} else if s.parts[p].evens && !s.parts[p].fixed && s.crowded(p) != none {
			steps = append(steps, step{p, evening, 0})
		}
	}
	slices.SortStableFunc(steps, func(a, b step) int {
		return cmp.Or(cmp.Compare(a.kind, b.kind), cmp.Compare(a.rank, b.rank))
	})
	for _, step := range steps {
		if s.input(step.part).Pinned {
			continue
		}
		if reason, ok := s.place(step.part); !ok {
			topic, partition := s.name(step.part)
			blocked = append(blocked, Blocked{topic, partition, reason})
		}
	}
	return blocked
}

func (s *state) drained(b int32) bool { return b != none && s.brokers[b].Drain }

// factor returns the number of replicas that the partition should have.
func (s *state) factor(p int32) int {
	return cmp.Or(max(s.cluster.Topics[s.parts[p].topic].Factor, 0), size(s.before(p)))
}

// safety orders partitions by their live replicas, and then by those in sync.
func (s *state) safety(p int32) int64 {
	live := int64(0)
	for _, b := range s.before(p) {
		if b != none && s.brokers[b].Live {
			live++
		}
	}
	return live<<32 | int64(s.input(p).InSync)
}

// place takes a partition as far towards its goals as it can go. If that is not all the way, it says why.
func (s *state) place(p int32) (reason Reason, ok bool) {
	if s.parts[p].fixed {
		return NoSource, false
	}
	s.focus(s.parts[p].topic)
	start, now, factor := s.parts[p].start, s.now(p), s.factor(p)
	racks := min(s.numRacks(s.before(p)), factor)
	for size(now) > factor {
		s.move(s.leastNeeded(p, func(int32) bool { return true }), none)
	}
	ok = true
	fill := func(slot int32, racks int) bool {
		why, done := s.fill(slot, racks)
		if !done && ok {
			reason, ok = why, false
		}
		return done
	}
	for _, live := range []bool{false, true} {
		for i, b := range now {
			if s.drained(b) && s.brokers[b].Live == live {
				fill(start+int32(i), min(racks, s.numRacks(now)))
			}
		}
	}
	for size(now) < factor {
		i := slices.Index(now, none)
		if i < 0 {
			return NoBroker, false
		}
		if !fill(start+int32(i), 0) {
			break
		}
	}
	for s.parts[p].evens || s.numRacks(now) < racks { // the latter after dropping a dead or drained replica
		slot := s.crowded(p)
		if slot == none {
			break
		}
		from := s.at[slot]
		had := s.inRack(p, s.brokers[from].rack)
		if !fill(slot, 0) || s.inRack(p, s.brokers[s.at[slot]].rack) >= had {
			s.move(slot, from)
			reason, ok = NoRoom, false
			break
		}
	}
	if s.numRacks(now) < racks {
		for i, b := range s.before(p) {
			s.move(start+int32(i), b)
		}
		if ok {
			reason, ok = NoRack, false
		}
	}
	return reason, ok
}

// numRacks counts the racks of the brokers, without those that are drained as a whole.
func (s *state) numRacks(brokers []int32) (n int) {
	for i, b := range brokers {
		if b == none || !s.racks[s.brokers[b].rack].stays {
			continue
		}
		if !slices.ContainsFunc(brokers[:i], func(x int32) bool { return x != none && s.brokers[x].rack == s.brokers[b].rack }) {
			n++
		}
	}
	return n
}

// fill moves a slot to the best broker that does not hold its partition: in the rack with the fewest of
// its replicas, and there the emptiest. The partition must end on at least that many racks.
func (s *state) fill(slot int32, racks int) (reason Reason, ok bool) {
	p, from := s.partOf[slot], s.at[slot]
	now, counts := s.now(p), s.focus(s.parts[p].topic)
	s.move(slot, none)
	needsRack := s.numRacks(now) < racks
	best, fewest := int32(none), int32(len(now))
	for r, rack := range s.racks {
		n := s.inRack(p, int32(r))
		if n > fewest {
			continue
		}
		for _, b := range rack.takers {
			switch {
			case best != none && n == fewest && !s.emptier(counts, b, best):
			case b == from || slices.Contains(now, b):
			case needsRack && n > 0:
				reason = max(reason, NoRack)
			case !s.hasRoom(p, b):
				reason = NoRoom
			default:
				best, fewest = b, n
			}
		}
	}
	for _, b := range s.spares {
		switch {
		case b == from || slices.Contains(now, b):
		case needsRack:
			reason = max(reason, NoRack)
		case !s.hasRoom(p, b):
			reason = NoRoom
		case best == none || s.brokers[best].Spare && s.emptier(counts, b, best):
			best = b
		}
	}
	if best == none {
		s.move(slot, from)
		return reason, false
	}
	s.move(slot, best)
	return 0, true
}

// emptier reports whether a holds less than b: by the given counts, then in all, then in bytes.
func (s *state) emptier(counts []int32, a, b int32) bool {
	if counts[a] != counts[b] {
		return counts[a] < counts[b]
	}
	if s.total[a] != s.total[b] {
		return s.total[a] < s.total[b]
	}
	return s.brokers[a].bytes < s.brokers[b].bytes
}

// leastNeeded returns the slot that the partition misses least, among those whose broker may lose it.
func (s *state) leastNeeded(p int32, may func(b int32) bool) int32 {
	now, counts := s.now(p), s.focus(s.parts[p].topic)
	best, highest := none, [5]int32{}
	for i, b := range now {
		if b == none || !may(b) {
			continue
		}
		x := &s.brokers[b]
		key := [5]int32{one(!x.Live), one(x.Drain), one(!s.racks[x.rack].stays), s.inRack(p, x.rack), one(i > 0)}
		if order := slices.Compare(key[:], highest[:]); order > 0 || order == 0 && s.emptier(counts, now[best], b) {
			best, highest = i, key
		}
	}
	if best == none {
		return none
	}
	return s.parts[p].start + int32(best)
}

// crowded returns a slot whose rack has two replicas more than one that could take it, or none.
func (s *state) crowded(p int32) int32 {
	now := s.now(p)
	if len(s.racks) == 1 || s.numRacks(now) == size(now) {
		return none
	}
	fewest := int32(len(now))
	for r, rack := range s.racks {
		if slices.ContainsFunc(rack.takers, func(b int32) bool { return !slices.Contains(now, b) }) {
			fewest = min(fewest, s.inRack(p, int32(r)))
		}
	}
	return s.leastNeeded(p, func(b int32) bool { return s.brokers[b].takes && s.inRack(p, s.brokers[b].rack) >= fewest+2 })
}

func one(b bool) int32 {
	if b {
		return 1
	}
	return 0
}
