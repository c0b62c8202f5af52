package planner

// This file moves a replica in the planned placement, and has the rules on which moves are allowed.
// A slot is the place of one replica of a partition; see the type state.

import "slices"

// move puts a slot on a broker, or empties it if the broker is none. It checks no rule.
func (s *state) move(slot, to int32) {
	p := s.partitionOf[slot]
	s.account(p, s.planned[slot], -1)
	s.planned[slot] = to
	s.account(p, to, 1)
}

// account updates the counts, the bytes and the room of a broker that gains a replica of a partition
// (delta is 1) or loses one (delta is -1).
func (s *state) account(p, b, delta int32) {
	if b == none {
		return
	}

	s.totals[b] += delta
	if counts := s.topics[s.partitions[p].topic].counts; counts != nil {
		counts[b] += delta
	}

	bytes := int64(delta) * s.partitions[p].bytes
	s.brokers[b].bytes += bytes

	// A replica that exists today gives no room back. It may leave only after the new ones have arrived,
	// and a disk that relied on its room would fill up.
	if s.mustCopy(p, b) {
		s.brokers[b].Room -= bytes
	}
}

// mustCopy reports whether the broker has to copy the partition in order to hold it.
func (s *state) mustCopy(p, b int32) bool { return !slices.Contains(s.originalReplicas(p), b) }

// isNewReplica reports whether the slot holds a replica that exists only in the plan. To send it to
// another broker costs nothing, because it has to be copied either way.
func (s *state) isNewReplica(slot int32) bool {
	b := s.planned[slot]
	return b != s.original[slot] && b != none && s.mustCopy(s.partitionOf[slot], b)
}

// movable reports whether the slot may move in order to even out the brokers.
func (s *state) movable(slot int32) bool {
	partition := &s.partitions[s.partitionOf[slot]]
	if partition.frozen {
		return false
	}
	if !partition.rebalanced {
		// Nobody has asked to move the existing replicas, but a new one may go wherever it fits best.
		return s.isNewReplica(slot)
	}

	b := s.planned[slot]
	return b != none && s.brokers[b].receives
}

// hasRoom reports whether the partition fits on the broker, or is there today. A full broker takes not
// even an empty partition, since that may grow.
func (s *state) hasRoom(p, b int32) bool {
	needed := max(s.partitions[p].bytes, 1)
	return s.brokers[b].Room >= needed || !s.mustCopy(p, b)
}

// hasRoomToEven reports whether the broker may get the partition in order to even out the load.
func (s *state) hasRoomToEven(p, b int32) bool {
	staysBelowCeiling := s.brokers[b].bytes+s.partitions[p].bytes <= s.brokers[b].ceiling
	return s.hasRoom(p, b) && (staysBelowCeiling || !s.mustCopy(p, b))
}

// keepsSpread reports whether the partition is spread as well as before once the slot has moved to the
// broker. If it were not, the failure of one broker or one rack would take more of its replicas.
func (s *state) keepsSpread(slot, to int32) bool {
	p := s.partitionOf[slot]
	oldRack := s.brokers[s.planned[slot]].rack
	newRack := s.brokers[to].rack

	if oldRack != newRack && s.replicasInRack(p, newRack) >= s.replicasInRack(p, oldRack) {
		return false
	}
	return !slices.Contains(s.plannedReplicas(p), to)
}

// canMove reports whether the slot can move to the broker without harm to its partition or to that broker's disk.
func (s *state) canMove(slot, to int32) bool {
	return s.keepsSpread(slot, to) && s.hasRoomToEven(s.partitionOf[slot], to)
}

// mayChangeRack reports whether the slot could leave its rack and keep its partition as well spread: a rack
// that can receive replicas has fewer of that partition.
func (s *state) mayChangeRack(slot int32) bool {
	p := s.partitionOf[slot]
	inOwnRack := s.replicasInRack(p, s.brokers[s.planned[slot]].rack)
	for r := range s.racks {
		if len(s.racks[r].receivers) > 0 && s.replicasInRack(p, int32(r)) < inOwnRack {
			return true
		}
	}
	return false
}
