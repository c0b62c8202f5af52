package planner

import (
	"math"
	"slices"
)

const (
	// The search aims at a band around the mean bytes of a rack, but is content within a margin beyond
	// it, and so within 10 %. A plan that is made midway then needs no further swap to hit the very edge.
	band, margin = 0.095, 0.004
	// worthwhile is how much closer to the band some broker must come, if replicas are to move for their
	// bytes alone. Partitions that grow and shrink by a few percent then move nothing.
	worthwhile = 0.05

	maxTries  = 1_000_000 // for each price, in all racks together
	maxSweeps = 200       // for each price
	reach     = 2048      // how far in the list of slots a partner may be; memory nearby is much faster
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
		w.across = false
		for r, rack := range s.racks {
			inRack := func(slot int32) bool { return s.brokers[s.at[slot]].rack == int32(r) }
			swapped = w.even(rack.takers, inRack) || swapped
		}
		if w.across = true; round == rounds || len(s.racks) == 1 || !w.even(s.takers, s.roams) {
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
	w.mean, w.swapped, w.refused = 0, false, none
	replicas := 0
	for _, b := range brokers {
		w.mean += float64(w.brokers[b].bytes) / float64(len(brokers))
		replicas += int(w.total[b])
	}
	slots, origin, moving := w.slots[:0], w.origin[:0], false
	for slot, b := range w.at {
		if b != none && w.brokers[b].takes && w.movable(int32(slot)) && among(int32(slot)) {
			slots, origin = append(slots, int32(slot)), append(origin, b)
			moving = moving || w.planned(int32(slot))
		}
	}
	if w.slots, w.origin = slots, origin; w.mean == 0 || len(slots) < 2 {
		return false
	}
	prices := prices
	if w.slack = band * w.mean; !w.cluster.Even { // the same bytes are copied anyway, so aim at the mean
		w.slack, prices = 0, prices[len(prices)-1:]
	}
	w.fee = w.mean * float64(len(brokers)) / float64(replicas) / 16
	before := w.excesses(brokers)
	if !moving && slices.Max(before) < worthwhile*w.mean {
		return false
	}
	for _, w.price = range prices {
		w.search(slots, maxTries*len(brokers)/len(w.takers))
		if slices.Max(w.excesses(brokers)) <= margin*w.mean {
			break
		}
	}
	after := w.excesses(brokers)
	if w.refused != none && slices.Max(after) >= worthwhile*w.mean {
		w.unswapped = w.refused
	}
	for i := range after {
		moving = moving || before[i]-after[i] >= worthwhile*w.mean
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
	mean, slack float64
	fee         float64 // what a move costs besides its bytes
	price       float64
	across      bool
	swapped     bool
	refused     int32 // a partition whose swap has failed for room alone, or none

	slots, origin []int32 // buffers
}

// excess returns how far a broker with these bytes is outside the band.
func (w *swapper) excess(bytes int64) float64 {
	return max(math.Abs(float64(bytes)-w.mean)-w.slack, 0)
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
			if !w.planned(slot) && w.excess(w.brokers[w.at[slot]].bytes) == 0 {
				continue
			}
			from, to := max(i-reach, 0), min(i+reach, len(slots))
			if i >= end {
				low, high := w.slotsOfTopic(w.parts[w.partOf[slot]].topic)
				for first = i; first > 0 && slots[first-1] >= low; {
					first--
				}
				for end = i; end < len(slots) && slots[end] < high; {
					end++
				}
			}
			w.try(slot, slots[w.between(max(first, from), min(end, to))])
			w.try(slot, slots[w.between(from, to)])
			tries -= 2
		}
	}
}

func (w *swapper) between(from, to int) int { return from + w.rand.IntN(to-from) }

// try swaps the brokers of two slots if that is worth its price and keeps the topics even.
func (w *swapper) try(x, y int32) {
	a, b, p, q := w.at[x], w.at[y], w.partOf[x], w.partOf[y]
	if a == b || w.across && w.brokers[a].rack == w.brokers[b].rack {
		return
	}
	onA, onB, shift := w.brokers[a].bytes, w.brokers[b].bytes, w.parts[p].bytes-w.parts[q].bytes
	gain := w.penalty(onA) + w.penalty(onB) - w.penalty(onA-shift) - w.penalty(onB+shift)
	if gain-w.cost(p, a, b)-w.cost(q, b, a) < 0.5 || !w.suits(x, b) || !w.suits(y, a) {
		return
	}
	switch t, u := w.parts[p].topic, w.parts[q].topic; {
	case t != u && (w.count(t, a) <= w.count(t, b) || w.count(u, b) <= w.count(u, a)):
	case !w.fits(p, b, shift):
		w.refused = p
	case !w.fits(q, a, -shift):
		w.refused = q
	default:
		w.move(x, b)
		w.move(y, a)
		w.swapped = true
	}
}

// fits reports whether a broker can get a partition in a swap that changes its bytes by an amount.
func (w *swapper) fits(p, b int32, change int64) bool {
	x := &w.brokers[b]
	return x.Room >= 0 && w.hasRoom(p, b) || x.bytes+change < x.held
}

// cost returns how much more is copied if the partition is on one broker instead of another.
func (w *swapper) cost(p, from, to int32) float64 {
	return float64(one(w.copies(p, to))-one(w.copies(p, from))) * (float64(w.parts[p].bytes) + w.fee)
}
