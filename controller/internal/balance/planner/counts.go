package planner

// This file evens out how many replicas the brokers hold, by moving one replica at a time from a broker
// with many to a broker with few. A slot is the place of one replica of a partition; see the type state.

import (
	"math"
	"slices"
)

// unevenGap is the smallest difference between two counts that a move improves. With a difference of one,
// the two would only trade places.
const unevenGap = 2

// evenCounts moves replicas from the fullest brokers to the emptiest, as far as racks allow: first for
// each topic, and then for the totals where that keeps the topics even. Afterwards the brokers of a
// rack differ by at most one in both, unless a lack of room or frozen partitions prevent it.
func (s *state) evenCounts() {
	if len(s.receivers) < 2 {
		return
	}

	l := leveler{state: s, offers: make([]offer, len(s.brokers))}
	for {
		// Only the last pass, in which nothing moves, shows whether room is what keeps the counts uneven.
		s.brokerBlockingCounts = none

		movedForTopics := l.levelTopics()
		movedForTotals := l.levelTotals()
		if !movedForTopics && !movedForTotals {
			return
		}
	}
}

// leveler evens out one set of counts at a time: those of a topic, or the totals.
type leveler struct {
	*state

	// counts has the number that is being evened out for each broker. Moves keep it up to date.
	counts []int32
	// firstSlot and endSlot are the range of the slots that counts covers. endSlot is outside of it.
	firstSlot, endSlot int32
	// forTotals says that the counts are the totals, so that no move may make its own topic less even.
	forTotals bool

	// givers has the brokers that hold too much and may still have a slot to give away.
	givers []int32
	// offers has an element for each broker. Only those of the givers are in use.
	offers []offer
}

// offer is what one broker may give away.
//
// The search goes through the slots in order, in random steps that are just long enough to reach the end once the
// broker has given its surplus. That takes from all topics, and is much faster than to pick at random.
type offer struct {
	// slots has the slots that could move when the offer was made. Some may have left the broker since.
	slots []int32
	// next is the position in slots after which the search goes on.
	next int
	// stride is how far the search advances in slots for each move, on average.
	stride int
	// smallestBytes is the size of the smallest partition of the slots.
	smallestBytes int64
	// mayChangeRack says that at least one of the slots may move to another rack.
	mayChangeRack bool
	// ruledOut says for each broker that the search has given up on it as a receiver of these slots.
	ruledOut []bool
}

// levelTopics evens out the replicas of each topic. It reports whether it has moved any.
func (l *leveler) levelTopics() (moved bool) {
	l.forTotals = false
	for t := range l.numTopics() {
		l.counts = l.focusOn(t)
		l.firstSlot, l.endSlot = l.slotsOfTopic(t)
		moved = l.level() || moved
	}
	return moved
}

// levelTotals evens out the replicas of all topics together. It reports whether it has moved any.
func (l *leveler) levelTotals() (moved bool) {
	l.forTotals = true
	l.counts = l.totals
	l.firstSlot = 0
	l.endSlot = int32(len(l.planned))
	return l.level()
}

// level evens out the current counts, and reports whether it has moved a replica. It first tries the
// replicas that exist only in the plan, since to redirect those copies nothing more.
func (l *leveler) level() (moved bool) {
	lowest, uneven := l.lowestCount()
	if !uneven {
		return false
	}
	l.collectOffers(lowest, true)
	moved = l.giveAll()

	// Replicas that exist today move only in a rebalance.
	if !l.cluster.Even {
		return moved
	}
	lowest, uneven = l.lowestCount()
	if !uneven {
		return moved
	}
	l.collectOffers(lowest, false)
	return l.giveAll() || moved
}

// lowestCount returns the lowest count of a receiver, and whether another receiver has so much more that a
// move would help.
func (l *leveler) lowestCount() (lowest int32, uneven bool) {
	lowest = math.MaxInt32
	var highest int32
	for _, b := range l.receivers {
		lowest = min(lowest, l.counts[b])
		highest = max(highest, l.counts[b])
	}
	return lowest, highest-lowest >= unevenGap
}

// collectOffers finds the brokers that hold too much, compared with the lowest count, and the slots that they
// may give away. With onlyNew, it leaves out the replicas that exist today.
func (l *leveler) collectOffers(lowest int32, onlyNew bool) {
	counts := l.counts
	for i, b := range l.planned[l.firstSlot:l.endSlot] {
		if b == none || counts[b]-lowest < unevenGap {
			continue
		}
		slot := l.firstSlot + int32(i)
		if onlyNew && !l.isNewReplica(slot) {
			continue
		}
		if l.movable(slot) {
			l.addToOffer(b, slot)
		}
	}

	meanCount := (l.endSlot - l.firstSlot) / int32(len(l.receivers))
	for _, b := range l.givers {
		o := &l.offers[b]
		surplus := max(counts[b]-meanCount, 1)
		o.next = 0
		o.stride = max(len(o.slots)/int(surplus), 1)

		if o.ruledOut == nil {
			o.ruledOut = make([]bool, len(l.brokers))
		}
		clear(o.ruledOut)
	}
}

// addToOffer adds a slot to the offer of its broker. The first slot makes the broker a giver.
func (l *leveler) addToOffer(b, slot int32) {
	o := &l.offers[b]
	if len(o.slots) == 0 {
		l.givers = append(l.givers, b)
		o.slots = slices.Grow(o.slots, int(l.counts[b]))
		o.smallestBytes = math.MaxInt64
		o.mayChangeRack = false
	}

	o.slots = append(o.slots, slot)
	o.smallestBytes = min(o.smallestBytes, l.partitions[l.partitionOf[slot]].bytes)
	o.mayChangeRack = o.mayChangeRack || l.mayChangeRack(slot)
}

// giveAll lets the fullest giver give a replica away, again and again, until no giver can. It reports
// whether any has.
func (l *leveler) giveAll() (moved bool) {
	for len(l.givers) > 0 {
		position := l.fullestGiver()
		giver := l.givers[position]

		if l.giveOne(giver) {
			moved = true
			continue
		}
		l.offers[giver].slots = l.offers[giver].slots[:0]
		l.givers = slices.Delete(l.givers, position, position+1)
	}
	return moved
}

// fullestGiver returns the position in givers of the broker with the highest count. The totals break a tie.
func (l *leveler) fullestGiver() (position int) {
	counts := l.counts
	totals := l.totals
	highest := int64(-1)
	for i, b := range l.givers {
		if fullness := sortKey(counts[b], totals[b]); fullness > highest {
			position = i
			highest = fullness
		}
	}
	return position
}

// giveOne moves one replica from the giver to the emptiest broker that can take one. It returns false if
// no such move makes the counts more even.
func (l *leveler) giveOne(giver int32) bool {
	o := &l.offers[giver]
	for {
		receiver := l.emptiestReceiver(giver)
		if receiver == none {
			return false
		}

		slot, lacksRoom := l.nextSlotFor(giver, receiver)
		if slot != none {
			l.move(slot, receiver)
			return true
		}

		o.ruledOut[receiver] = true
		rack := l.brokers[receiver].rack
		if lacksRoom {
			l.brokerBlockingCounts = receiver
		} else if rack != l.brokers[giver].rack {
			// If nothing suits the emptiest broker of another rack, to search for each of the others is
			// slow and almost always in vain.
			for _, b := range l.racks[rack].receivers {
				o.ruledOut[b] = true
			}
		}
	}
}

// emptiestReceiver returns the broker with the lowest count that is not ruled out for the giver's offer. It
// returns none if each such broker has so much that a move would not help.
func (l *leveler) emptiestReceiver(giver int32) int32 {
	o := &l.offers[giver]
	candidates := l.receivers
	if !o.mayChangeRack {
		candidates = l.racks[l.brokers[giver].rack].receivers
	}

	// A full broker is searched only to find out whether room is what is lacking. One such broker is enough.
	minRoom := int64(math.MinInt64)
	if l.brokerBlockingCounts != none {
		minRoom = max(o.smallestBytes, 1)
	}

	counts := l.counts
	totals := l.totals
	emptiest := int32(none)

	// This start value admits only brokers with at least unevenGap fewer than the giver, whatever their totals are.
	lowest := sortKey(counts[giver]-unevenGap, math.MaxInt32)
	for _, b := range candidates {
		fullness := sortKey(counts[b], totals[b])
		if fullness < lowest && !o.ruledOut[b] && l.brokers[b].Room >= minRoom {
			emptiest = b
			lowest = fullness
		}
	}
	return emptiest
}

// nextSlotFor advances in the giver's offer to a slot that can move to the receiver. If there is no such slot,
// it returns none, and says whether only a lack of room has kept one from moving.
func (l *leveler) nextSlotFor(giver, receiver int32) (slot int32, lacksRoom bool) {
	o := &l.offers[giver]

	// Together with the first step of the loop, this advances by stride on average.
	o.next += l.rand.IntN(2*o.stride - 1)
	for range o.slots {
		o.next = (o.next + 1) % len(o.slots)
		slot = o.slots[o.next]
		if l.planned[slot] != giver || !l.keepsSpread(slot, receiver) {
			continue
		}

		p := l.partitionOf[slot]
		if l.forTotals && !l.keepsTopicEven(l.partitions[p].topic, giver, receiver) {
			continue
		}
		if l.hasRoomToEven(p, receiver) {
			return slot, false
		}
		lacksRoom = true
	}
	return none, lacksRoom
}

// keepsTopicEven reports whether a topic is at least as even as before once one of its replicas has moved
// between two brokers.
func (s *state) keepsTopicEven(t, from, to int32) bool {
	return s.replicasOfTopic(t, from) > s.replicasOfTopic(t, to)
}
