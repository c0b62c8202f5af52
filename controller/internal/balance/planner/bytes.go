package planner

// This file evens out how many bytes the brokers hold. It only swaps replicas between two brokers, which keeps
// the counts as even as the earlier steps have made them. A slot is the place of one replica; see the type state.
//
// The aim is to bring each broker of a group into a band around the group's mean. How far a broker is outside
// that band is its excess. The search tries random pairs of slots, and makes a swap if the excess that it
// removes is worth the bytes that it copies. A rebalance aims at 10 % around the mean.
//
// The prices and weights below only steer the search. No safety depends on their exact values.

import (
	"math"
	"slices"
)

// These are shares of the mean bytes of a group of brokers.
const (
	// bandWidth is how far the band reaches to each side of the mean.
	bandWidth = 0.095
	// bandMargin is the excess with which the search is content. Together with bandWidth it stays within the
	// aim of 10 %. The balancer plans again while the moves of a plan run, and that later plan then needs no
	// further swap just to hit the very edge of the band.
	bandMargin = 0.004
	// minImprovement is how much closer to the band some broker must come, if replicas are to move for their
	// bytes alone. Partitions that grow and shrink by a few percent then move nothing.
	minImprovement = 0.05
)

const (
	// maxCopiedPerShifted is how many bytes a swap may add to the plan's copies for each byte that it shifts. Two
	// replicas of nearly the same size are not worth swapping, however far their brokers are from the band.
	maxCopiedPerShifted = 10
)

// These limit the work of the search.
const (
	// maxRounds is how often each rack is evened out. Between two rounds, replicas are swapped across racks.
	maxRounds = 2
	// maxTries is how many pairs are tried at each price, in all racks together.
	maxTries = 400_000
	// patience is the number of tries that must together gain as much as bandMargin, or the search at that price ends.
	patience = 100_000
	// maxSweeps is how often the search goes through all slots of a group at each price.
	maxSweeps = 200
	// slotsPerTry is how many slots a sweep can pass in about the time of one try.
	slotsPerTry = 8
	// maxPartnerDistance is how far apart the slots of a pair may be in the list. Memory nearby is much faster.
	maxPartnerDistance = 2048
	// maxPartnerScan is how many slots are searched for a partner on a certain broker.
	maxPartnerScan = 32
)

// These weigh what a swap gains against what it costs.
const (
	// overheadShare is what a move costs besides its bytes, as a share of the mean size of a replica.
	// Without it, small partitions would move for next to no gain.
	overheadShare = 1.0 / 16
	// doublePenaltyAt is the excess, as a multiple of the mean, at which each of its bytes would count twice.
	// Real excesses are far smaller, so it only tips a close decision towards the worse of two brokers. See penalty.
	doublePenaltyAt = 16
	// minProfit is the bytes by which the gain of a swap must exceed its cost. It keeps errors of rounding
	// from swapping a pair back and forth.
	minProfit = 0.5
)

// prices are how many bytes may be copied to bring a broker one byte closer to the band. They rise, so
// that the swaps that gain most for what they copy come first. A swap helps two brokers, so none pays below 0.5.
var prices = []float64{0.55, 0.8, 1.05, 1.3, 2, 4, 20, 100}

// evenBytes swaps replicas within each rack, and between racks as far as partitions may change theirs.
// It reports whether it has swapped any.
//
// A swap of two replicas that the plan moves anyway only changes their targets. Any other adds moves; see copyCost.
func (s *state) evenBytes() (swapped bool) {
	w := swapper{state: s, candidates: s.swappableSlots()}
	for round := 1; ; round++ {
		swapped = w.evenEachRack() || swapped
		if round == maxRounds || len(s.racks) == 1 {
			return swapped
		}

		// Swaps across racks change the means of the racks, so each rack needs another round after them.
		swappedAcross := w.evenAcrossRacks()
		if !swappedAcross {
			return swapped
		}
		swapped = true
	}
}

// swapper evens out one group of brokers at a time: the receivers of a rack, or those of all racks.
type swapper struct {
	*state

	// acrossRacks says that the group spans all racks, and that only brokers of different racks swap.
	acrossRacks bool
	// candidates has the slots that may be swapped in some group, in ascending order. So those of a topic are neighbours.
	candidates []int32
	// slots has those of the current group.
	slots []int32
	// brokersAtStart has the broker that each of slots had before the search, so that its swaps can be undone.
	brokersAtStart []int32

	// mean is the bytes that a broker of the group holds on average.
	mean float64
	// bandLow and bandHigh are the fewest and the most bytes that a broker in the band holds.
	bandLow, bandHigh int64
	// moveOverhead is what a move costs besides the size of its partition, in bytes.
	moveOverhead float64
	// price is the element of prices with which the search runs now.
	price float64

	// swapped says that the search has made a swap in this group.
	swapped bool
	// lacksRoom is a broker whose lack of room alone has prevented a swap in this group, or none.
	lacksRoom int32
}

// evenEachRack evens out the brokers of each rack among themselves. It reports whether it has swapped replicas.
func (w *swapper) evenEachRack() (swapped bool) {
	w.acrossRacks = false
	for r, rack := range w.racks {
		inRack := func(slot int32) bool { return w.brokers[w.planned[slot]].rack == int32(r) }
		swapped = w.even(rack.receivers, inRack) || swapped
	}
	return swapped
}

// evenAcrossRacks evens out all brokers, with the replicas that may change their rack. It reports whether it
// has swapped any.
func (w *swapper) evenAcrossRacks() (swapped bool) {
	w.acrossRacks = true
	return w.even(w.receivers, w.mayChangeRack)
}

// even evens out the bytes of a group of brokers, by swaps among the eligible slots. It reports whether it
// has made swaps and kept them.
func (w *swapper) even(group []int32, eligible func(slot int32) bool) (swapped bool) {
	// A small disk cannot reach the mean. If it counted, all others would be above the band, and none would look better
	// than another.
	group = slices.DeleteFunc(slices.Clone(group), w.hasSmallDisk)
	if len(group) < 2 {
		return false
	}
	w.collectSlots(eligible)
	w.mean = w.meanBytes(group)
	if w.mean == 0 || len(w.slots) < 2 {
		return false
	}
	pricesToTry := w.prepareSearch(group)

	// If the plan copies replicas to this group anyway, any gain is welcome. Otherwise the swaps would be the
	// only reason to copy data, and a small gain is not worth that.
	copiesAnyway := slices.ContainsFunc(w.slots, w.isNewReplica)
	significant := minImprovement * w.mean
	excessBefore := w.excesses(group)
	if !copiesAnyway && slices.Max(excessBefore) < significant {
		return false
	}

	w.searchAtRisingPrices(group, pricesToTry)

	excessAfter := w.excesses(group)

	stillUneven := slices.Max(excessAfter) >= significant
	if stillUneven && w.lacksRoom != none {
		w.brokerBlockingBytes = w.lacksRoom
	}
	if !copiesAnyway && largestDrop(excessBefore, excessAfter) < significant {
		w.undoSwaps()
		return false
	}
	return w.swapped
}

// swappableSlots returns the slots that may move, on the brokers that are evened out. No swap adds to them.
func (s *state) swappableSlots() []int32 {
	slots := make([]int32, 0, len(s.planned))
	for i, b := range s.planned {
		if b != none && s.brokers[b].receives && !s.hasSmallDisk(b) && s.movable(int32(i)) {
			slots = append(slots, int32(i))
		}
	}
	return slots
}

// collectSlots lists the eligible candidates that may still move, and notes their brokers.
func (w *swapper) collectSlots(eligible func(slot int32) bool) {
	w.slots = w.slots[:0]
	w.brokersAtStart = w.brokersAtStart[:0]
	for _, slot := range w.candidates {
		if eligible(slot) && w.movable(slot) {
			w.slots = append(w.slots, slot)
			w.brokersAtStart = append(w.brokersAtStart, w.planned[slot])
		}
	}
}

// undoSwaps puts each slot back where collectSlots has found it.
func (w *swapper) undoSwaps() {
	for i, slot := range w.slots {
		w.move(slot, w.brokersAtStart[i])
	}
}

// meanBytes returns the bytes that a broker of the group holds on average.
func (w *swapper) meanBytes(group []int32) (mean float64) {
	for _, b := range group {
		mean += float64(w.brokers[b].bytes) / float64(len(group))
	}
	return mean
}

// prepareSearch sets the band and the cost of a move for a group whose mean is known. It returns the prices
// at which to search.
func (w *swapper) prepareSearch(group []int32) []float64 {
	w.swapped = false
	w.lacksRoom = none

	replicas := 0
	for _, b := range group {
		replicas += int(w.totals[b])
	}
	meanReplicaBytes := w.mean * float64(len(group)) / float64(replicas)
	w.moveOverhead = meanReplicaBytes * overheadShare

	isRebalance := w.cluster.Even
	if !isRebalance {
		// Without a rebalance only new replicas are movable, so the same bytes are copied wherever they go.
		// The search can then aim at the mean itself, at the highest price.
		w.setBand(0)
		return prices[len(prices)-1:]
	}
	w.setBand(bandWidth)
	return prices
}

// setBand lets the band reach a share of the mean to each side.
func (w *swapper) setBand(width float64) {
	w.bandLow = int64(w.mean * (1 - width))
	w.bandHigh = int64(w.mean * (1 + width))
}

// searchAtRisingPrices searches at one price after the other, until all brokers of the group are close enough to the band.
func (w *swapper) searchAtRisingPrices(group []int32, prices []float64) {
	for _, price := range prices {
		w.price = price
		w.search(maxTries * len(group) / len(w.receivers))

		if slices.Max(w.excesses(group)) <= bandMargin*w.mean {
			return
		}
	}
}

// search sweeps until it has used its tries, or until further sweeps gain next to nothing.
func (w *swapper) search(triesLeft int) {
	var recentTries int
	var recentProfit float64
	for sweeps := 0; sweeps < maxSweeps && triesLeft > 0 && recentTries < patience; sweeps++ {
		tries, profit := w.sweep()
		triesLeft -= tries
		recentTries += tries
		recentProfit += profit
		if recentProfit >= w.price*bandMargin*w.mean {
			recentTries, recentProfit = 0, 0
		}
	}
}

// sweep goes through the slots once. For each that is worth it, it tries a swap with two partners: one of the same topic, and
// one of any. It returns its work, counted in tries, and what its swaps have gained beyond their cost.
func (w *swapper) sweep() (tries int, profit float64) {
	slots := w.slots
	tries = len(slots) / slotsPerTry

	var topicFirst, topicEnd int // These are the positions in slots between which the current topic lies.
	for i, slot := range slots {
		if !w.isWorthTrying(slot) {
			continue
		}
		if i >= topicEnd {
			topicFirst, topicEnd = w.topicAround(i)
		}
		nearFirst := max(i-maxPartnerDistance, 0)
		nearEnd := min(i+maxPartnerDistance, len(slots))

		ofSameTopic := w.drawPartner(slot, slots[max(topicFirst, nearFirst):min(topicEnd, nearEnd)])
		profit += w.trySwap(slot, ofSameTopic)
		ofAnyTopic := w.drawPartner(slot, slots[nearFirst:nearEnd])
		profit += w.trySwap(slot, ofAnyTopic)
		tries += 2
	}
	return tries, profit
}

// isWorthTrying reports whether a slot is on a broker outside the band, or has a new replica whose bytes would be worth saving.
func (w *swapper) isWorthTrying(slot int32) bool {
	if w.excess(w.brokers[w.planned[slot]].bytes) > 0 {
		return true
	}
	return w.isNewReplica(slot) && float64(w.bytesOfSlot(slot)) >= w.moveOverhead
}

// topicAround returns the range of positions in slots that have the same topic as the given position.
func (w *swapper) topicAround(position int) (first, end int) {
	p := w.partitionOf[w.slots[position]]
	firstSlot, endSlot := w.slotsOfTopic(w.partitions[p].topic)

	first = position
	for first > 0 && w.slots[first-1] >= firstSlot {
		first--
	}
	end = position
	for end < len(w.slots) && w.slots[end] < endSlot {
		end++
	}
	return first, end
}

// drawPartner returns one of some slots at random. For a slot that has moved, three of four draws prefer one on the broker that it
// has left: only that swap saves its copy, and chance alone would rarely find it.
func (w *swapper) drawPartner(slot int32, among []int32) int32 {
	drawn := w.rand.IntN(len(among))
	source := w.original[slot]
	mayReturn := source != none && w.brokers[source].receives && w.mayTrade(source, w.planned[slot])
	if mayReturn && w.rand.IntN(4) > 0 {
		for _, partner := range among[drawn:min(drawn+maxPartnerScan, len(among))] {
			if w.planned[partner] == source {
				return partner
			}
		}
	}
	return among[drawn]
}

// mayTrade reports whether two brokers may swap replicas in the current group.
func (w *swapper) mayTrade(a, b int32) bool {
	racksDiffer := w.brokers[a].rack != w.brokers[b].rack
	return a != b && racksDiffer == w.acrossRacks
}

// trySwap exchanges the brokers of two slots, if that is worth its price and spoils nothing that the earlier
// steps have reached. It returns what it has gained beyond its cost.
func (w *swapper) trySwap(slotA, slotB int32) (profit float64) {
	brokerA := w.planned[slotA]
	brokerB := w.planned[slotB]
	if !w.mayTrade(brokerA, brokerB) {
		return 0
	}

	partitionA := w.partitionOf[slotA]
	partitionB := w.partitionOf[slotB]
	bytesToB := w.partitions[partitionA].bytes - w.partitions[partitionB].bytes
	onA := w.brokers[brokerA].bytes
	onB := w.brokers[brokerB].bytes
	gain := w.penalty(onA) + w.penalty(onB) - w.penalty(onA-bytesToB) - w.penalty(onB+bytesToB)
	cost := w.copyCost(partitionA, brokerA, brokerB) + w.copyCost(partitionB, brokerB, brokerA)
	if gain-cost < minProfit || cost > maxCopiedPerShifted*math.Abs(float64(bytesToB)) {
		return 0
	}

	// This also refuses a broker that has a replica of the partition already.
	if !w.keepsSpread(slotA, brokerB) || !w.keepsSpread(slotB, brokerA) {
		return 0
	}
	if !w.swapKeepsTopicsEven(slotA, slotB) {
		return 0
	}
	if !w.hasRoomInSwap(partitionA, brokerB, bytesToB) {
		w.lacksRoom = brokerB
		return 0
	}
	if !w.hasRoomInSwap(partitionB, brokerA, -bytesToB) {
		w.lacksRoom = brokerA
		return 0
	}

	w.move(slotA, brokerB)
	w.move(slotB, brokerA)
	w.swapped = true
	return gain - cost
}

// swapKeepsTopicsEven reports whether the topics of two slots are as even as before once those are swapped.
func (w *swapper) swapKeepsTopicsEven(slotA, slotB int32) bool {
	topicA := w.partitions[w.partitionOf[slotA]].topic
	topicB := w.partitions[w.partitionOf[slotB]].topic
	if topicA == topicB {
		return true
	}

	brokerA := w.planned[slotA]
	brokerB := w.planned[slotB]
	return w.keepsTopicEven(topicA, brokerA, brokerB) && w.keepsTopicEven(topicB, brokerB, brokerA)
}

// hasRoomInSwap reports whether a broker can get a partition in a swap that adds netBytes to what it holds.
// The whole partition has to fit, because it may arrive long before the other one has left and freed its space.
func (w *swapper) hasRoomInSwap(p, b int32, netBytes int64) bool {
	// hasRoom alone would let a broker beyond its limit take back what the plan has moved off it.
	endsBeyondLimit := w.brokers[b].bytes+netBytes > w.brokers[b].capacity
	if netBytes > 0 && endsBeyondLimit {
		return false
	}
	return w.hasRoom(p, b)
}

// excess returns how far a broker with these bytes is outside the band, above or below.
func (w *swapper) excess(bytes int64) float64 {
	return float64(max(w.bandLow-bytes, bytes-w.bandHigh, 0))
}

// excesses returns the excess of each broker of the group.
func (w *swapper) excesses(group []int32) []float64 {
	all := make([]float64, len(group))
	for i, b := range group {
		all[i] = w.excess(w.brokers[b].bytes)
	}
	return all
}

// largestDrop returns the most by which any broker's excess has fallen, or 0 if none has.
func largestDrop(before, after []float64) (drop float64) {
	for i := range before {
		drop = max(drop, before[i]-after[i])
	}
	return drop
}

// penalty returns how many bytes are worth copying to bring a broker with these bytes into the band. It grows
// slightly faster than the excess, so that of two brokers the worse one is helped first.
func (w *swapper) penalty(bytes int64) float64 {
	excess := w.excess(bytes)
	return w.price * excess * (1 + excess/w.mean/doublePenaltyAt)
}

// copyCost returns how many more bytes the plan copies if a replica moves between two brokers. It is negative
// if the replica returns to a broker that has it today.
func (w *swapper) copyCost(p, from, to int32) float64 {
	moreCopies := oneIf(w.mustCopy(p, to)) - oneIf(w.mustCopy(p, from))
	return float64(moreCopies) * (float64(w.partitions[p].bytes) + w.moveOverhead)
}
