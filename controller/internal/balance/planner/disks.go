package planner

// This file makes a rebalance fit disks that are small or full.

import (
	"cmp"
	"math"
	"slices"
)

// unlimited stands for the room of a disk that is not known. Sums with it do not overflow.
const unlimited = math.MaxInt64 / 4

// findSmallDisks sets the ceilings of the brokers whose disks cannot hold an equal share of the bytes. A rebalance fills
// such a disk only as far as the others, in proportion to its size. Even counts would fill it to its limit beside
// disks that are nearly empty, and the next writes would take it beyond.
func (s *state) findSmallDisks() {
	if !s.cluster.Even || !s.cluster.Sized {
		return
	}

	for _, b := range s.receivers {
		broker := &s.brokers[b]

		// Racks can force different loads, so a broker is compared with those of its rack, if there are any.
		peers := s.racks[broker.rack].receivers
		if len(peers) == 1 {
			peers = s.receivers
		}
		bytes, capacity := s.bytesAndCapacity(peers)
		ownCapacity := float64(max(broker.capacity, 0))

		if ownCapacity < bytes/float64(len(peers)) {
			usage := bytes / max(capacity, bytes)
			broker.ceiling = int64(usage * ownCapacity)
		}
	}
}

// bytesAndCapacity returns what some brokers hold together, and what they can hold.
func (s *state) bytesAndCapacity(brokers []int32) (bytes, capacity float64) {
	for _, b := range brokers {
		bytes += float64(s.brokers[b].bytes)
		capacity += float64(max(s.brokers[b].capacity, 0))
	}
	return bytes, capacity
}

// hasSmallDisk reports whether a broker cannot hold an equal share of the bytes.
func (s *state) hasSmallDisk(b int32) bool { return s.brokers[b].ceiling < unlimited }

// excessOverLimit returns the bytes that a broker has to lose to be within its limit. It is negative if it has room.
func (s *state) excessOverLimit(b int32) int64 { return s.brokers[b].bytes - s.brokers[b].capacity }

// relieveOverfull takes replicas off the overfull brokers, even if that makes the counts uneven. No swap could relieve
// such a broker, since it has no room for the replica that it would get.
func (s *state) relieveOverfull() {
	for _, b := range s.receivers {
		if !s.brokers[b].Overfull || s.excessOverLimit(b) <= 0 {
			continue
		}

		slots := s.movableSlotsBySize(b)
		for s.excessOverLimit(b) > 0 && len(slots) > 0 {
			// This is the smallest replica that is enough, or else the largest.
			i, _ := slices.BinarySearchFunc(slots, s.excessOverLimit(b), func(slot int32, excess int64) int {
				return cmp.Compare(s.bytesOfSlot(slot), excess)
			})
			i = min(i, len(slots)-1)

			if target := s.roomiestTarget(slots[i]); target != none {
				s.move(slots[i], target)
			}
			slots = slices.Delete(slots, i, i+1)
		}
	}
}

func (s *state) bytesOfSlot(slot int32) int64 { return s.partitions[s.partitionOf[slot]].bytes }

// movableSlotsBySize returns the slots of a broker that may move and are not empty, the smallest first.
func (s *state) movableSlotsBySize(b int32) (slots []int32) {
	for i, holder := range s.planned {
		slot := int32(i)
		if holder == b && s.movable(slot) && s.bytesOfSlot(slot) > 0 {
			slots = append(slots, slot)
		}
	}
	slices.SortStableFunc(slots, func(a, b int32) int { return cmp.Compare(s.bytesOfSlot(a), s.bytesOfSlot(b)) })
	return slots
}

// roomiestTarget returns the broker with the most room among those that can take a slot within their limit, or none.
func (s *state) roomiestTarget(slot int32) int32 {
	best := int32(none)
	for _, b := range s.receivers {
		fits := s.hasRoom(s.partitionOf[slot], b) && s.excessOverLimit(b)+s.bytesOfSlot(slot) <= 0
		if !fits || !s.keepsSpread(slot, b) {
			continue
		}
		if best == none || s.excessOverLimit(b) < s.excessOverLimit(best) {
			best = b
		}
	}
	return best
}

// crampedBrokers returns the ids of the brokers whose disks have kept a rebalance from making the cluster even.
func (s *state) crampedBrokers() (ids []int32) {
	if !s.cluster.Even {
		return nil
	}
	for _, b := range s.receivers {
		blocks := b == s.brokerBlockingCounts || b == s.brokerBlockingBytes
		if blocks || s.hasSmallDisk(b) || s.excessOverLimit(b) > 0 {
			ids = append(ids, s.brokers[b].ID)
		}
	}
	return ids
}
