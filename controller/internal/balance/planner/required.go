package planner

// This file is the first step of a plan. It makes the moves that the goals require: it empties drained
// brokers, sets replication factors, and spreads partitions over racks. Later steps only even out the load.
// A slot is the place of one replica of a partition; see the type state.

import "slices"

// outcome says whether a partition has got as far as it should. The zero value means that it has.
type outcome struct {
	// blocked says that the partition has not got that far.
	blocked bool
	// reason says what was in the way. It means nothing unless blocked is set.
	reason Reason
}

func blockedBy(reason Reason) outcome { return outcome{blocked: true, reason: reason} }

// firstBlocked returns the earlier of two outcomes if that is blocked, and otherwise the later one.
func firstBlocked(earlier, later outcome) outcome {
	if earlier.blocked {
		return earlier
	}
	return later
}

// placeRequired takes each partition as far towards its goals as it can go, and returns those that do not arrive.
func (s *state) placeRequired() []Blocked {
	var blocked []Blocked
	for _, change := range s.requiredChanges() {
		p := change.partition
		if s.input(p).Pinned {
			continue // It is not blocked: a later plan takes it on, once its reassignment has ended.
		}

		result := s.place(p)
		if s.leaving(p) != nil {
			s.partitions[p].frozen = true // The later steps could give the replica back to the broker that it has left.
		}
		if result.blocked {
			topic, partition := s.indexesOf(p)
			blocked = append(blocked, Blocked{Topic: topic, Partition: partition, Reason: result.reason})
		}
	}
	return blocked
}

// requiredChanges returns the partitions that miss a goal. Those with the fewest live replicas come first, so
// that they still find a broker if room runs out.
func (s *state) requiredChanges() []rankedChange {
	var changes []rankedChange
	for p := range s.numPartitions() {
		replicas := s.plannedReplicas(p)
		wrongFactor := numReplicas(replicas) != s.targetFactor(p)
		maySpread := s.partitions[p].rebalanced && !s.partitions[p].frozen

		switch {
		case wrongFactor || slices.ContainsFunc(replicas, s.drained) || s.leaving(p) != nil:
			changes = append(changes, rankedChange{partition: p, kind: kindRequired, rank: s.redundancy(p)})
		case maySpread && s.crowdedSlot(p) != none:
			changes = append(changes, rankedChange{partition: p, kind: kindEvening})
		}
	}
	slices.SortFunc(changes, compareUrgency)
	return changes
}

// drained reports whether all replicas must leave the broker, which may be none.
func (s *state) drained(b int32) bool { return b != none && s.brokers[b].Drain }

// leaving returns the ids of the brokers that only this partition must leave.
func (s *state) leaving(p int32) []int32 {
	t, i := s.indexesOf(p)
	return s.cluster.Topics[t].Leaving[i]
}

// mustLeave reports whether a partition must end up without a replica on the broker, which may be none.
func (s *state) mustLeave(p, b int32) bool {
	return s.drained(b) || (b != none && slices.Contains(s.leaving(p), s.brokers[b].ID))
}

// targetFactor returns the number of replicas that the partition should have.
func (s *state) targetFactor(p int32) int {
	if factor := s.cluster.Topics[s.partitions[p].topic].Factor; factor > 0 {
		return factor
	}
	return numReplicas(s.originalReplicas(p))
}

// place takes one partition as far towards its goals as it can go.
func (s *state) place(p int32) outcome {
	if s.partitions[p].frozen {
		return blockedBy(NoSource) // The caller skips pinned partitions, so this one has no replica to copy from.
	}
	s.focusOn(s.partitions[p].topic)

	// No goal may leave a partition on fewer racks than it has today, unless it gets too few replicas for
	// them. Otherwise the failure of one rack could take a partition that would have survived it.
	factor := s.targetFactor(p)
	minRacks := min(s.numRacks(s.originalReplicas(p)), factor)

	s.dropReplicas(p, factor)

	// The balancer grows a partition before it replaces a replica, so a replacement must also keep the racks that this has gained.
	growth := s.addReplicas(p, factor)
	minRacks = max(minRacks, s.numRacks(s.plannedReplicas(p)))
	result := firstBlocked(s.replaceDrained(p, minRacks), growth)

	// A partition has fewer slots than its factor only if the cluster has too few brokers.
	replicas := s.plannedReplicas(p)
	if len(replicas) < factor && !slices.Contains(replicas, none) {
		return blockedBy(NoBroker)
	}

	spread := s.spreadOverRacks(p, minRacks)
	if spread.blocked {
		result = spread
	}

	if s.numRacks(replicas) < minRacks {
		s.restoreOriginal(p)
		return firstBlocked(result, blockedBy(NoRack))
	}
	return result
}

// dropReplicas removes the replicas that a partition has beyond its factor.
func (s *state) dropReplicas(p int32, factor int) {
	anyBroker := func(int32) bool { return true }
	for numReplicas(s.plannedReplicas(p)) > factor {
		s.move(s.leastNeededSlot(p, anyBroker), none)
	}
}

// replaceDrained moves the replicas of a partition off the brokers that it must leave. Dead replicas go first: if there is
// a broker for only one, that move gives the partition a further live copy.
func (s *state) replaceDrained(p int32, minRacks int) outcome {
	var result outcome
	replicas := s.plannedReplicas(p)
	for _, live := range []bool{false, true} {
		for i, b := range replicas {
			if !s.mustLeave(p, b) || s.brokers[b].Live != live {
				continue
			}
			// If dropReplicas has cost a rack, this move need not win it back. spreadOverRacks does that.
			racksToKeep := min(minRacks, s.numRacks(replicas))
			result = firstBlocked(result, s.moveToBestBroker(s.slotOf(p, i), racksToKeep))
		}
	}
	return result
}

// addReplicas fills the empty slots of a partition until it has reached its factor, or has no empty slot left.
func (s *state) addReplicas(p int32, factor int) outcome {
	replicas := s.plannedReplicas(p)
	for numReplicas(replicas) < factor {
		empty := slices.Index(replicas, none)
		if empty < 0 {
			break
		}
		result := s.moveToBestBroker(s.slotOf(p, empty), 0)
		if result.blocked {
			return result
		}
	}
	return outcome{}
}

// spreadOverRacks moves replicas of a partition out of racks that have too many of them. In a rebalance it
// goes on as long as that helps. Otherwise it only wins back the racks that were lost with a dropped replica.
func (s *state) spreadOverRacks(p int32, minRacks int) outcome {
	for s.partitions[p].rebalanced || s.numRacks(s.plannedReplicas(p)) < minRacks {
		slot := s.crowdedSlot(p)
		if slot == none {
			break
		}
		from := s.planned[slot]
		inOldRack := s.replicasInRack(p, s.brokers[from].rack)

		result := s.moveToBestBroker(slot, 0)
		inNewRack := s.replicasInRack(p, s.brokers[s.planned[slot]].rack)
		if result.blocked || inNewRack >= inOldRack {
			// crowdedSlot has seen a broker in a better rack, so only a lack of room can have ruled that out.
			s.move(slot, from)
			return blockedBy(NoRoom)
		}
	}
	return outcome{}
}

// restoreOriginal takes back all moves of a partition.
func (s *state) restoreOriginal(p int32) {
	for i, b := range s.originalReplicas(p) {
		s.move(s.slotOf(p, i), b)
	}
}

// numRacks counts the different racks of the brokers, without the racks that are drained as a whole.
func (s *state) numRacks(brokers []int32) (n int) {
	for i, b := range brokers {
		if b == none {
			continue
		}
		r := s.brokers[b].rack
		inSameRack := func(other int32) bool { return other != none && s.brokers[other].rack == r }
		if s.racks[r].remains && !slices.ContainsFunc(brokers[:i], inSameRack) {
			n++
		}
	}
	return n
}

// vacancy describes a replica for which a broker is sought.
type vacancy struct {
	// partition is the partition of the replica. The replica's slot is empty during the search.
	partition int32
	// oldBroker is the broker that the replica leaves, or none for an additional replica.
	oldBroker int32
	// barred has the ids of the brokers that the partition must leave.
	barred []int32
	// needsNewRack says that only a rack without a replica of the partition will do.
	needsNewRack bool
	// topicCounts has the replicas of the partition's topic on each broker.
	topicCounts []int32
}

// moveToBestBroker moves a slot, which may be empty, to another broker. The partition must end on at least
// minRacks racks, so 0 allows any rack. If no broker can take the slot, it stays as it is.
func (s *state) moveToBestBroker(slot int32, minRacks int) outcome {
	p := s.partitionOf[slot]
	v := vacancy{partition: p, oldBroker: s.planned[slot], barred: s.leaving(p), topicCounts: s.focusOn(s.partitions[p].topic)}

	// The slot is emptied first, so that the search does not count the replica in its old rack.
	s.move(slot, none)
	v.needsNewRack = s.numRacks(s.plannedReplicas(p)) < minRacks

	receiver, whyNoReceiver := s.bestReceiver(v)
	if receiver != none {
		s.move(slot, receiver)
		return outcome{}
	}
	spare, whyNoSpare := s.bestSpare(v)
	if spare != none {
		s.move(slot, spare)
		return outcome{}
	}

	s.move(slot, v.oldBroker)
	return blockedBy(max(whyNoReceiver, whyNoSpare)) // Of several reasons, the plan reports the highest.
}

// bestReceiver returns the emptiest broker in the racks that have the fewest replicas of the partition, among
// the brokers that can fill the vacancy. If there is no such broker, it returns none and the reason.
func (s *state) bestReceiver(v vacancy) (best int32, whyNone Reason) {
	replicas := s.plannedReplicas(v.partition)
	best = none
	whyNone = NoBroker
	inBestRack := int32(len(replicas)) // No rack has more, so the first one is not skipped.

	for r, rack := range s.racks {
		inRack := s.replicasInRack(v.partition, int32(r))
		if inRack > inBestRack {
			continue
		}
		for _, b := range rack.receivers {
			racksTie := best != none && inRack == inBestRack
			if racksTie && !s.emptier(v.topicCounts, b, best) {
				continue
			}
			if b == v.oldBroker || slices.Contains(replicas, b) || slices.Contains(v.barred, s.brokers[b].ID) {
				continue
			}

			switch {
			case v.needsNewRack && inRack > 0:
				whyNone = max(whyNone, NoRack)
			case !s.hasRoom(v.partition, b):
				whyNone = NoRoom
			default:
				best = b
				inBestRack = inRack
			}
		}
	}
	return best, whyNone
}

// bestSpare returns the emptiest spare broker that can fill the vacancy. If there is no such broker, it returns
// none and the reason.
func (s *state) bestSpare(v vacancy) (best int32, whyNone Reason) {
	replicas := s.plannedReplicas(v.partition)
	best = none
	whyNone = NoBroker

	for _, b := range s.spares {
		if b == v.oldBroker || slices.Contains(replicas, b) || slices.Contains(v.barred, s.brokers[b].ID) {
			continue
		}

		switch {
		case v.needsNewRack:
			// A spare has no rack, so it may well stand in the same one as another replica.
			whyNone = max(whyNone, NoRack)
		case !s.hasRoom(v.partition, b):
			whyNone = NoRoom
		case best == none || s.emptier(v.topicCounts, b, best):
			best = b
		}
	}
	return best, whyNone
}

// emptier reports whether broker a holds less than broker b. The replicas of one topic count first, then all
// replicas, and then the bytes.
func (s *state) emptier(topicCounts []int32, a, b int32) bool {
	if topicCounts[a] != topicCounts[b] {
		return topicCounts[a] < topicCounts[b]
	}
	if s.totals[a] != s.totals[b] {
		return s.totals[a] < s.totals[b]
	}
	return s.brokers[a].bytes < s.brokers[b].bytes
}

// dispensability is higher for a replica that its partition misses less. Its elements are compared in order.
type dispensability [5]int32

// dispensabilityOf rates the replica at a position in the planned replicas of a partition.
func (s *state) dispensabilityOf(p int32, position int) dispensability {
	broker := &s.brokers[s.planned[s.slotOf(p, position)]]
	return dispensability{
		oneIf(!broker.Live),                  // To drop a dead replica costs no live copy.
		oneIf(broker.Drain),                  // A drained replica has to leave anyway.
		oneIf(!s.racks[broker.rack].remains), // Such a rack does not count towards the spread.
		s.replicasInRack(p, broker.rack),     // A rack with several replicas stays in use.
		oneIf(position > 0),                  // The preferred leader stays, if all else is equal.
	}
}

// leastNeededSlot returns the slot that the partition misses least, among those whose broker is eligible. Of
// equal ones it takes that on the fullest broker. It returns none if no broker is eligible.
func (s *state) leastNeededSlot(p int32, eligible func(b int32) bool) int32 {
	topicCounts := s.focusOn(s.partitions[p].topic)
	best := int32(none)
	var highest dispensability

	for i, b := range s.plannedReplicas(p) {
		if b == none || !eligible(b) {
			continue
		}
		rating := s.dispensabilityOf(p, i)
		order := slices.Compare(rating[:], highest[:])
		winsTie := order == 0 && s.emptier(topicCounts, s.planned[best], b)
		if order > 0 || winsTie {
			best = s.slotOf(p, i)
			highest = rating
		}
	}
	return best
}

// crowdedSlot returns a slot that should move to another rack, or none. Its own rack has at least two more
// replicas of the partition than a rack with a broker that could receive it. Room is not considered.
func (s *state) crowdedSlot(p int32) int32 {
	replicas := s.plannedReplicas(p)
	if len(s.racks) == 1 || s.numRacks(replicas) == numReplicas(replicas) {
		return none
	}

	lacksReplica := func(b int32) bool { return !slices.Contains(replicas, b) }
	inEmptiestRack := int32(len(replicas))
	for r, rack := range s.racks {
		if slices.ContainsFunc(rack.receivers, lacksReplica) {
			inEmptiestRack = min(inEmptiestRack, s.replicasInRack(p, int32(r)))
		}
	}

	inCrowdedRack := func(b int32) bool {
		return s.brokers[b].receives && s.replicasInRack(p, s.brokers[b].rack) >= inEmptiestRack+unevenGap
	}
	return s.leastNeededSlot(p, inCrowdedRack)
}
