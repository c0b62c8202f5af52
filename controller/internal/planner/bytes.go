package planner

import (
	"math"
	"slices"
)

const (
	// The search aims at a band around the mean bytes of a rack, but is content within a margin beyond
	// it, and so within 10 %. A plan that is made midway then needs no further swap to hit the very edge.
	bandWidth, bandMargin = 0.095, 0.004
	// minImprovement is how much closer to the band some broker must come, if replicas are to move for their
	// bytes alone. Partitions that grow and shrink by a few percent then move nothing.
	minImprovement = 0.05

	maxTries           = 1_000_000 // for each price, in all racks together
	maxSweeps          = 200       // for each price
	maxPartnerDistance = 2048      // how far in the list of slots a partner may be; memory nearby is much faster
)

// prices are how many bytes may be copied to bring a broker one byte closer to the band. They rise, so
// that the swaps that gain most for what they copy come first.
var prices = []float64{0.55, 0.8, 1.05, 1.3, 2, 4, 20, 100}

// evenBytes swaps replicas, which keeps the counts even: within each rack, and between racks as far as
// partitions may change theirs. It reports whether it has swapped any.
//
// Most swaps cost no further move: they send a planned replica home, and move another in its place.
func (s *state) evenBytes() (swapped bool) {
	const rounds = 3
	w := swapper{state: s}
	for round := 1; ; round++ {
		w.acrossRacks = false
		for r, rack := range s.racks {
			inRack := func(slot int32) bool { return s.brokers[s.planned[slot]].rack == int32(r) }
			swapped = w.even(rack.receivers, inRack) || swapped
		}
		if w.acrossRacks = true; round == rounds || len(s.racks) == 1 || !w.even(s.receivers, s.mayChangeRack) {
			return swapped
		}
		swapped = true
	}
}

// even evens out some brokers with some of their slots.
func (w *swapper) even(brokers []int32, among func(slot int32) bool) (swapped bool) {
	if len(brokers) < 2 {
		return false
	}
	w.mean, w.swapped, w.noRoomFor = 0, false, none
	replicas := 0
	for _, b := range brokers {
		w.mean += float64(w.brokers[b].bytes) / float64(len(brokers))
		replicas += int(w.totals[b])
	}
	slots, origin, moving := w.slots[:0], w.origin[:0], false
	for slot, b := range w.planned {
		if b != none && w.brokers[b].receives && w.movable(int32(slot)) && among(int32(slot)) {
			slots, origin = append(slots, int32(slot)), append(origin, b)
			moving = moving || w.isNewReplica(int32(slot))
		}
	}
	if w.slots, w.origin = slots, origin; w.mean == 0 || len(slots) < 2 {
		return false
	}
	prices := prices
	if w.tolerance = bandWidth * w.mean; !w.cluster.Even { // the same bytes are copied anyway, so aim at the mean
		w.tolerance, prices = 0, prices[len(prices)-1:]
	}
	w.moveOverhead = w.mean * float64(len(brokers)) / float64(replicas) / 16
	before := w.excesses(brokers)
	if !moving && slices.Max(before) < minImprovement*w.mean {
		return false
	}
	for _, w.price = range prices {
		w.search(slots, maxTries*len(brokers)/len(w.receivers))
		if slices.Max(w.excesses(brokers)) <= bandMargin*w.mean {
			break
		}
	}
	after := w.excesses(brokers)
	if w.noRoomFor != none && slices.Max(after) >= minImprovement*w.mean {
		w.noRoomForBytes = w.noRoomFor
	}
	for i := range after {
		moving = moving || before[i]-after[i] >= minImprovement*w.mean
	}
	if !moving {
		for i, slot := range slots {
			w.move(slot, origin[i])
		}
	}
	return moving && w.swapped
}

// swapper searches one rack, or across all. All its amounts are bytes.
type swapper struct {
	*state
	mean, tolerance float64
	moveOverhead    float64 // what a move costs besides its bytes
	price           float64
	acrossRacks     bool
	swapped         bool
	noRoomFor       int32 // a partition whose swap has failed for room alone, or none

	slots, origin []int32 // buffers
}

// excess returns how far a broker with these bytes is outside the band.
func (w *swapper) excess(bytes int64) float64 {
	return max(math.Abs(float64(bytes)-w.mean)-w.tolerance, 0)
}

func (w *swapper) excesses(brokers []int32) []float64 {
	all := make([]float64, len(brokers))
	for i, b := range brokers {
		all[i] = w.excess(w.brokers[b].bytes)
	}
	return all
}

// penalty grows faster than the excess, so that the worst broker is helped even at the cost of another.
func (w *swapper) penalty(bytes int64) float64 {
	e := w.excess(bytes)
	return w.price * e * (1 + e/w.mean/16)
}

// search tries random partners for the slots that are planned or on a broker outside the band: one of
// the same topic, and one of any. The slots are sorted, so those of a topic are neighbours.
func (w *swapper) search(slots []int32, tries int) {
	for sweep := 0; sweep < maxSweeps && tries > 0; sweep++ {
		tries -= len(slots) / 8
		first, end := 0, 0 // of the topic
		for i, slot := range slots {
			if !w.isNewReplica(slot) && w.excess(w.brokers[w.planned[slot]].bytes) == 0 {
				continue
			}
			from, to := max(i-maxPartnerDistance, 0), min(i+maxPartnerDistance, len(slots))
			if i >= end {
				low, high := w.slotsOfTopic(w.partitions[w.partitionOf[slot]].topic)
				for first = i; first > 0 && slots[first-1] >= low; {
					first--
				}
				for end = i; end < len(slots) && slots[end] < high; {
					end++
				}
			}
			w.trySwap(slot, slots[w.randomBetween(max(first, from), min(end, to))])
			w.trySwap(slot, slots[w.randomBetween(from, to)])
			tries -= 2
		}
	}
}

func (w *swapper) randomBetween(from, to int) int { return from + w.rand.IntN(to-from) }

// trySwap swaps the brokers of two slots if that is worth its price and keeps the topics even.
func (w *swapper) trySwap(x, y int32) {
	a, b, p, q := w.planned[x], w.planned[y], w.partitionOf[x], w.partitionOf[y]
	if a == b || w.acrossRacks && w.brokers[a].rack == w.brokers[b].rack {
		return
	}
	onA, onB, shift := w.brokers[a].bytes, w.brokers[b].bytes, w.partitions[p].bytes-w.partitions[q].bytes
	gain := w.penalty(onA) + w.penalty(onB) - w.penalty(onA-shift) - w.penalty(onB+shift)
	if gain-w.copyCost(p, a, b)-w.copyCost(q, b, a) < 0.5 || !w.keepsSpread(x, b) || !w.keepsSpread(y, a) {
		return
	}
	switch t, u := w.partitions[p].topic, w.partitions[q].topic; {
	case t != u && (w.replicasOfTopic(t, a) <= w.replicasOfTopic(t, b) || w.replicasOfTopic(u, b) <= w.replicasOfTopic(u, a)):
	case !w.fits(p, b, shift):
		w.noRoomFor = p
	case !w.fits(q, a, -shift):
		w.noRoomFor = q
	default:
		w.move(x, b)
		w.move(y, a)
		w.swapped = true
	}
}

// fits reports whether a broker can get a partition in a swap that changes its bytes by an amount.
func (w *swapper) fits(p, b int32, change int64) bool {
	x := &w.brokers[b]
	return x.Room >= 0 && w.hasRoom(p, b) || x.bytes+change < x.originalBytes
}

// copyCost returns how much more is copied if the partition is on one broker instead of another.
func (w *swapper) copyCost(p, from, to int32) float64 {
	return float64(oneIf(w.mustCopy(p, to))-oneIf(w.mustCopy(p, from))) * (float64(w.partitions[p].bytes) + w.moveOverhead)
}
