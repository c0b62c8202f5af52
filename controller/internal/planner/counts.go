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
	for moved := len(s.receivers) > 1; moved; {
		moved, s.noRoomForCounts = false, none
		for t := range s.numTopics() {
			from, to := s.slotsOfTopic(t)
			moved = l.level(s.focusOn(t), from, to, false) || moved
		}
		moved = l.level(s.totals, 0, int32(len(s.planned)), true) || moved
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
	slots         []int32 // some may have gone since
	next, stride  int
	smallestBytes int64  // bytes of their smallest partition
	mayChangeRack bool   // one of them may move to another rack
	ruledOut      []bool // by broker: it can take none of them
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
				if n := fullness(counts[b], l.totals[b]); n > most {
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
	least, most := counts[l.receivers[0]], int32(0)
	for _, b := range l.receivers {
		least, most = min(least, counts[b]), max(most, counts[b])
	}
	if most-least < 2 {
		return false
	}
	for slot := from; slot < to; slot++ {
		if b := l.planned[slot]; b != none && counts[b]-least >= 2 && (!planned || l.isNewReplica(slot)) && l.movable(slot) {
			o := &l.offers[b]
			if len(o.slots) == 0 {
				l.givers, o.slots, o.mayChangeRack = append(l.givers, b), slices.Grow(o.slots, int(counts[b])), false
				o.smallestBytes = math.MaxInt64
			}
			o.smallestBytes = min(o.smallestBytes, l.partitions[l.partitionOf[slot]].bytes)
			o.slots, o.mayChangeRack = append(o.slots, slot), o.mayChangeRack || l.mayChangeRack(slot)
		}
	}
	mean := (to - from) / int32(len(l.receivers))
	for _, b := range l.givers {
		o := &l.offers[b]
		o.next, o.stride = 0, max(len(o.slots)/int(max(counts[b]-mean, 1)), 1)
		o.ruledOut = slices.Grow(o.ruledOut[:0], len(l.brokers))[:len(l.brokers)]
		clear(o.ruledOut)
	}
	return true
}

// mayChangeRack reports whether a rack that can take replicas has fewer of the slot's partition than its own.
func (s *state) mayChangeRack(slot int32) bool {
	p := s.partitionOf[slot]
	own := s.replicasInRack(p, s.brokers[s.planned[slot]].rack)
	for r := range s.racks {
		if len(s.racks[r].receivers) > 0 && s.replicasInRack(p, int32(r)) < own {
			return true
		}
	}
	return false
}

// give moves one replica from a to the emptiest broker that can take one and has at least two less.
func (l *leveler) give(counts []int32, a int32, keepTopics bool) bool {
	o, takers, total := &l.offers[a], l.receivers, l.totals
	if !o.mayChangeRack {
		takers = l.racks[l.brokers[a].rack].receivers
	}
	for {
		need := int64(math.MinInt64)
		if l.noRoomForCounts != none { // one partition shows that room is short, so full brokers need no further search
			need = max(o.smallestBytes, 1)
		}
		b, least := int32(none), fullness(counts[a]-2, math.MaxInt32)
		for _, x := range takers {
			if n := fullness(counts[x], total[x]); n < least && !o.ruledOut[x] && l.brokers[x].Room >= need {
				b, least = x, n
			}
		}
		if b == none {
			return false
		}
		cramped := int32(none)
		o.next += l.rand.IntN(2*o.stride - 1)
		for range o.slots {
			o.next = (o.next + 1) % len(o.slots)
			slot := o.slots[o.next]
			p := l.partitionOf[slot]
			t := l.partitions[p].topic
			switch {
			case l.planned[slot] != a || !l.keepsSpread(slot, b) || keepTopics && l.replicasOfTopic(t, a) <= l.replicasOfTopic(t, b):
			case !l.hasRoom(p, b):
				cramped = p
			default:
				l.move(slot, b)
				return true
			}
		}
		o.ruledOut[b] = true
		if cramped != none {
			l.noRoomForCounts = cramped
		} else if rack := l.brokers[b].rack; rack != l.brokers[a].rack {
			// If nothing suits the emptiest broker of another rack, to search for each of the others is
			// slow and almost always in vain.
			for _, x := range l.racks[rack].receivers {
				o.ruledOut[x] = true
			}
		}
	}
}
