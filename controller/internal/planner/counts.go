package planner

import "slices"

// evenCounts moves replicas from the fullest brokers to the emptiest, as far as racks allow: first for
// each topic, and then for the totals where that keeps the topics even. Afterwards the brokers of a
// rack differ by at most one in both, unless room or fixed partitions prevent it.
func (s *state) evenCounts() {
	l := leveler{state: s, held: make([][]int32, len(s.brokers)), refused: make([][]bool, len(s.brokers))}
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
	givers  []int32
	held    [][]int32 // by giver: the slots that it may give
	refused [][]bool  // by giver: the brokers to which it can give nothing
}

// level evens out the counts with the slots in the range, and reports whether one has moved. It tries
// the planned replicas first, which cost nothing.
func (l *leveler) level(counts []int32, from, to int32, keepTopics bool) (moved bool) {
	for _, may := range []func(int32) bool{l.planned, l.movable} {
		if !l.collect(counts, from, to, may) {
			break
		}
		for len(l.givers) > 0 {
			fullest := 0
			for i, b := range l.givers {
				if l.emptier(counts, l.givers[fullest], b) {
					fullest = i
				}
			}
			if a := l.givers[fullest]; l.give(counts, a, keepTopics) {
				moved = true
			} else {
				l.held[a] = l.held[a][:0]
				l.givers = slices.Delete(l.givers, fullest, fullest+1)
			}
		}
	}
	return moved
}

// collect finds the brokers that have too much and the slots that they may give. It reports false if
// the counts are even.
func (l *leveler) collect(counts []int32, from, to int32, may func(slot int32) bool) bool {
	least, most := counts[l.takers[0]], int32(0)
	for _, b := range l.takers {
		least, most = min(least, counts[b]), max(most, counts[b])
	}
	if most-least < 2 {
		return false
	}
	for slot := from; slot < to; slot++ {
		if b := l.at[slot]; b != none && counts[b]-least >= 2 && may(slot) {
			if len(l.held[b]) == 0 {
				l.givers = append(l.givers, b)
				l.held[b] = slices.Grow(l.held[b], int(counts[b]))
			}
			l.held[b] = append(l.held[b], slot)
		}
	}
	for _, b := range l.givers {
		held := l.held[b]
		l.rand.Shuffle(len(held), func(i, j int) { held[i], held[j] = held[j], held[i] })
		if l.refused[b] == nil {
			l.refused[b] = make([]bool, len(l.brokers))
		}
		clear(l.refused[b])
	}
	return true
}

// give moves one replica from a to the emptiest broker that can take one and has at least two less.
func (l *leveler) give(counts []int32, a int32, keepTopics bool) bool {
	held, refused := l.held[a], l.refused[a]
	for len(held) > 0 {
		b, limit := int32(none), counts[a]-2
		for _, x := range l.takers {
			if counts[x] <= limit && !refused[x] && (b == none || l.emptier(counts, x, b)) {
				b, limit = x, counts[x]
			}
		}
		if b == none {
			break
		}
		cramped := int32(none)
		for n, i := 0, l.rand.IntN(len(held)); n < len(held); n, i = n+1, i+1 {
			if i == len(held) {
				i = 0
			}
			slot := held[i]
			p := l.partOf[slot]
			if t := l.parts[p].topic; !l.suits(slot, b) || keepTopics && l.count(t, a) <= l.count(t, b) {
				continue
			}
			if !l.hasRoom(p, b) {
				cramped = p
				continue
			}
			l.move(slot, b)
			held[i] = held[len(held)-1]
			l.held[a] = held[:len(held)-1]
			return true
		}
		refused[b] = true
		if cramped != none {
			l.cramped = cramped
		} else if rack := l.brokers[b].rack; rack != l.brokers[a].rack {
			// If nothing suits the emptiest broker of another rack, to search for each of the others is
			// slow and almost always in vain.
			for _, x := range l.racks[rack].takers {
				refused[x] = true
			}
		}
	}
	return false
}
