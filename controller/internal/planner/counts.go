package planner

import (
	"math"
	"slices"
)

// evenCounts moves replicas from the fullest brokers to the emptiest, as far as racks allow: first for
// each topic, and then for the totals where that keeps the topics even. Afterwards the brokers of a
// rack differ by at most one in both, unless room or fixed partitions prevent it.
func (s *state) evenCounts() {
	l := leveler{state: s, offers: make([]offer, len(s.brokers))}
	for moved := len(s.takers) > 1; moved; {
		moved, s.cramped = false, none
		for t := range s.numTopics() {
			from, to := s.slotsOfTopic(t)
			moved = l.level(s.focus(t), from, to, false) || moved
		}
		moved = l.level(s.total, 0, int32(len(s.at)), true) || moved
	}
}

// leveler has the buffers of level.
type leveler struct {
	*state
	givers []int32
	offers []offer // by giver
}

// offer is what a broker may give. It goes through its slots in order, in random steps that are just long
// enough to reach the end. That takes from all topics, and is much faster than to pick at random.
type offer struct {
	slots      []int32 // some may have gone since
	next, step int
	smallest   int64  // bytes of their smallest partition
	roams      bool   // one of them may move to another rack
	refused    []bool // by broker: it can take none of them
}

// level evens out the counts with the slots in the range, and reports whether one has moved. It tries
// the planned replicas first, which cost nothing.
func (l *leveler) level(counts []int32, from, to int32, keepTopics bool) (moved bool) {
	for _, planned := range []bool{true, false} {
		if !planned && !l.cluster.Even || !l.collect(counts, from, to, planned) {
			break
		}
		for len(l.givers) > 0 {
			fullest, most := 0, int64(-1)
			for i, b := range l.givers {
				if n := fullness(counts[b], l.total[b]); n > most {
					fullest, most = i, n
				}
			}
			if a := l.givers[fullest]; l.give(counts, a, keepTopics) {
				moved = true
			} else {
				l.offers[a].slots = l.offers[a].slots[:0]
				l.givers = slices.Delete(l.givers, fullest, fullest+1)
			}
		}
	}
	return moved
}

// fullness orders brokers by a count, and then by all their replicas.
func fullness(count, total int32) int64 { return int64(count)<<32 | int64(total) }

// collect finds the brokers that have too much and the slots that they may give. It reports false if
// the counts are even.
func (l *leveler) collect(counts []int32, from, to int32, planned bool) bool {
	least, most := counts[l.takers[0]], int32(0)
	for _, b := range l.takers {
		least, most = min(least, counts[b]), max(most, counts[b])
	}
	if most-least < 2 {
		return false
	}
	for slot := from; slot < to; slot++ {
		if b := l.at[slot]; b != none && counts[b]-least >= 2 && (!planned || l.planned(slot)) && l.movable(slot) {
			o := &l.offers[b]
			if len(o.slots) == 0 {
				l.givers, o.slots, o.roams = append(l.givers, b), slices.Grow(o.slots, int(counts[b])), false
				o.smallest = math.MaxInt64
			}
			o.smallest = min(o.smallest, l.parts[l.partOf[slot]].bytes)
			o.slots, o.roams = append(o.slots, slot), o.roams || l.roams(slot)
		}
	}
	mean := (to - from) / int32(len(l.takers))
	for _, b := range l.givers {
		o := &l.offers[b]
		o.next, o.step = 0, max(len(o.slots)/int(max(counts[b]-mean, 1)), 1)
		o.refused = slices.Grow(o.refused[:0], len(l.brokers))[:len(l.brokers)]
		clear(o.refused)
	}
	return true
}

// roams reports whether a rack that can take replicas has fewer of the slot's partition than its own.
func (s *state) roams(slot int32) bool {
	p := s.partOf[slot]
	own := s.inRack(p, s.brokers[s.at[slot]].rack)
	for r := range s.racks {
		if len(s.racks[r].takers) > 0 && s.inRack(p, int32(r)) < own {
			return true
		}
	}
	return false
}

// give moves one replica from a to the emptiest broker that can take one and has at least two less.
func (l *leveler) give(counts []int32, a int32, keepTopics bool) bool {
	o, takers, total := &l.offers[a], l.takers, l.total
	if !o.roams {
		takers = l.racks[l.brokers[a].rack].takers
	}
	for {
		need := int64(math.MinInt64)
		if l.cramped != none { // one partition shows that room is short, so full brokers need no further search
			need = max(o.smallest, 1)
		}
		b, least := int32(none), fullness(counts[a]-2, math.MaxInt32)
		for _, x := range takers {
			if n := fullness(counts[x], total[x]); n < least && !o.refused[x] && l.brokers[x].Room >= need {
				b, least = x, n
			}
		}
		if b == none {
			return false
		}
		cramped := int32(none)
		o.next += l.rand.IntN(2*o.step - 1)
		for range o.slots {
			o.next = (o.next + 1) % len(o.slots)
			slot := o.slots[o.next]
			p := l.partOf[slot]
			t := l.parts[p].topic
			switch {
			case l.at[slot] != a || !l.suits(slot, b) || keepTopics && l.count(t, a) <= l.count(t, b):
			case !l.hasRoom(p, b):
				cramped = p
			default:
				l.move(slot, b)
				return true
			}
		}
		o.refused[b] = true
		if cramped != none {
			l.cramped = cramped
		} else if rack := l.brokers[b].rack; rack != l.brokers[a].rack {
			// If nothing suits the emptiest broker of another rack, to search for each of the others is
			// slow and almost always in vain.
			for _, x := range l.racks[rack].takers {
				o.refused[x] = true
			}
		}
	}
}
