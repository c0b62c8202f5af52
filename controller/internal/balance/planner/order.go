package planner

// This file orders the replicas of the partitions that change. The order matters because the first replica is the
// preferred leader, and the others follow it in elections. The earlier steps fill slots without regard to it.

import "slices"

// orderReplicas orders the replicas of each changed partition. Those that stay keep their places, and the new
// ones take the places that are left. A new first replica is one that may lead, if there is one.
func (s *state) orderReplicas() {
	var buffer []int32
	for p := range s.numPartitions() {
		if !s.changed(p) {
			continue
		}

		replicas := s.plannedReplicas(p)
		buffer = s.appendInOriginalOrder(buffer[:0], p)
		copy(replicas, buffer)
		for i := len(buffer); i < len(replicas); i++ {
			replicas[i] = none
		}

		hasNewFirst := replicas[0] != s.originalReplicas(p)[0]
		firstThatMayLead := slices.IndexFunc(replicas, s.mayLead)
		if hasNewFirst && firstThatMayLead > 0 {
			s.prefer(p, replicas[firstThatMayLead])
		}
	}
}

// appendInOriginalOrder appends the planned replicas of a partition to a list, in the order of its original slots.
// A slot that was empty, or whose broker leaves, gets the next new replica. If none is left, it is skipped.
func (s *state) appendInOriginalOrder(list []int32, p int32) []int32 {
	planned := s.plannedReplicas(p)
	isNew := func(b int32) bool { return b != none && s.mustCopy(p, b) }

	unsearched := planned
	for _, b := range s.originalReplicas(p) {
		if b != none && slices.Contains(planned, b) {
			list = append(list, b)
			continue
		}
		if i := slices.IndexFunc(unsearched, isNew); i >= 0 {
			list = append(list, unsearched[i])
			unsearched = unsearched[i+1:]
		}
	}
	return list
}

// mayLead reports whether the broker, which may be none, may be made a preferred leader.
func (s *state) mayLead(b int32) bool {
	return b != none && s.brokers[b].receives && !s.brokers[b].Demote
}

// prefer makes one of the replicas of a partition the first. The others keep their order.
func (s *state) prefer(p, b int32) {
	replicas := s.plannedReplicas(p)
	before := replicas[:slices.Index(replicas, b)]
	copy(replicas[1:], before)
	replicas[0] = b
}
