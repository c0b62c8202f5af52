package planner

import (
	"cmp"
	"slices"
)

// placeRequired empties drained brokers, sets the replication factors and repairs racks. The partitions
// in most danger choose first, because room may run out.
func (s *state) placeRequired() (blocked []Blocked) {
	var steps []rankedChange
	for p := range s.numPartitions() {
		if numReplicas(s.plannedReplicas(p)) != s.targetFactor(p) || slices.ContainsFunc(s.plannedReplicas(p), s.drained) {
			steps = append(steps, rankedChange{p, kindRequired, s.redundancy(p)})
		} else if s.partitions[p].rebalanced && !s.partitions[p].frozen && s.crowdedSlot(p) != none {
			steps = append(steps, rankedChange{p, kindEvening, 0})
		}
	}
	slices.SortStableFunc(steps, func(a, b rankedChange) int {
		return cmp.Or(cmp.Compare(a.kind, b.kind), cmp.Compare(a.rank, b.rank))
	})
	for _, step := range steps {
		if s.input(step.partition).Pinned {
			continue
		}
		if reason, ok := s.place(step.partition); !ok {
			topic, partition := s.indexesOf(step.partition)
			blocked = append(blocked, Blocked{topic, partition, reason})
		}
	}
	return blocked
}

func (s *state) drained(b int32) bool { return b != none && s.brokers[b].Drain }

// targetFactor returns the number of replicas that the partition should have.
func (s *state) targetFactor(p int32) int {
	return cmp.Or(max(s.cluster.Topics[s.partitions[p].topic].Factor, 0), numReplicas(s.originalReplicas(p)))
}

// redundancy orders partitions by their live replicas, and then by those in sync.
func (s *state) redundancy(p int32) int64 {
	live := int64(0)
	for _, b := range s.originalReplicas(p) {
		if b != none && s.brokers[b].Live {
			live++
		}
	}
	return live<<32 | int64(s.input(p).InSync)
}

// place takes a partition as far towards its goals as it can go. If that is not all the way, it says why.
func (s *state) place(p int32) (reason Reason, ok bool) {
	if s.partitions[p].frozen {
		return NoSource, false
	}
	s.focusOn(s.partitions[p].topic)
	start, now, factor := s.partitions[p].firstSlot, s.plannedReplicas(p), s.targetFactor(p)
	racks := min(s.numRacks(s.originalReplicas(p)), factor)
	for numReplicas(now) > factor {
		s.move(s.leastNeededSlot(p, func(int32) bool { return true }), none)
	}
	ok = true
	fill := func(slot int32, racks int) bool {
		why, done := s.moveToBestBroker(slot, racks)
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
	for numReplicas(now) < factor {
		i := slices.Index(now, none)
		if i < 0 {
			return NoBroker, false
		}
		if !fill(start+int32(i), 0) {
			break
		}
	}
	for s.partitions[p].rebalanced || s.numRacks(now) < racks { // the latter after dropping a dead or drained replica
		slot := s.crowdedSlot(p)
		if slot == none {
			break
		}
		from := s.planned[slot]
		had := s.replicasInRack(p, s.brokers[from].rack)
		if !fill(slot, 0) || s.replicasInRack(p, s.brokers[s.planned[slot]].rack) >= had {
			s.move(slot, from)
			reason, ok = NoRoom, false
			break
		}
	}
	if s.numRacks(now) < racks {
		for i, b := range s.originalReplicas(p) {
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
		if b == none || !s.racks[s.brokers[b].rack].remains {
			continue
		}
		if !slices.ContainsFunc(brokers[:i], func(x int32) bool { return x != none && s.brokers[x].rack == s.brokers[b].rack }) {
			n++
		}
	}
	return n
}

// moveToBestBroker moves a slot to the best broker that does not hold its partition: in the rack with the fewest of
// its replicas, and there the emptiest. The partition must end on at least that many racks.
func (s *state) moveToBestBroker(slot int32, racks int) (reason Reason, ok bool) {
	p, from := s.partitionOf[slot], s.planned[slot]
	now, counts := s.plannedReplicas(p), s.focusOn(s.partitions[p].topic)
	s.move(slot, none)
	needsRack := s.numRacks(now) < racks
	best, fewest := int32(none), int32(len(now))
	for r, rack := range s.racks {
		n := s.replicasInRack(p, int32(r))
		if n > fewest {
			continue
		}
		for _, b := range rack.receivers {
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
	if s.totals[a] != s.totals[b] {
		return s.totals[a] < s.totals[b]
	}
	return s.brokers[a].bytes < s.brokers[b].bytes
}

// leastNeededSlot returns the slot that the partition misses least, among those whose broker may lose it.
func (s *state) leastNeededSlot(p int32, may func(b int32) bool) int32 {
	now, counts := s.plannedReplicas(p), s.focusOn(s.partitions[p].topic)
	best, highest := none, [5]int32{}
	for i, b := range now {
		if b == none || !may(b) {
			continue
		}
		x := &s.brokers[b]
		key := [5]int32{oneIf(!x.Live), oneIf(x.Drain), oneIf(!s.racks[x.rack].remains), s.replicasInRack(p, x.rack), oneIf(i > 0)}
		if order := slices.Compare(key[:], highest[:]); order > 0 || order == 0 && s.emptier(counts, now[best], b) {
			best, highest = i, key
		}
	}
	if best == none {
		return none
	}
	return s.partitions[p].firstSlot + int32(best)
}

// crowdedSlot returns a slot whose rack has two replicas more than one that could take it, or none.
func (s *state) crowdedSlot(p int32) int32 {
	now := s.plannedReplicas(p)
	if len(s.racks) == 1 || s.numRacks(now) == numReplicas(now) {
		return none
	}
	fewest := int32(len(now))
	for r, rack := range s.racks {
		if slices.ContainsFunc(rack.receivers, func(b int32) bool { return !slices.Contains(now, b) }) {
			fewest = min(fewest, s.replicasInRack(p, int32(r)))
		}
	}
	return s.leastNeededSlot(p, func(b int32) bool { return s.brokers[b].receives && s.replicasInRack(p, s.brokers[b].rack) >= fewest+2 })
}

func oneIf(b bool) int32 {
	if b {
		return 1
	}
	return 0
}
