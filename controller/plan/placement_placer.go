package plan

// This file spreads the new partitions of one topic over a pool of brokers, by the rules that View.place lists.
//
// The placement is greedy. Each replica goes to the best of the candidates, and of several equally good ones to the
// first. So the order of the candidates decides who gets more if the replicas do not divide evenly. The partitions are
// placed in rounds, in which each unfenced candidate leads one, and each round orders the candidates anew.

import (
	"math/rand/v2"
	"slices"

	"yakt/controller/image"
)

// topicPlacer places the new partitions of one topic.
type topicPlacer struct {
	rand *rand.Rand
	// factor is the number of replicas of each partition.
	factor int
	// partitionsLeft counts the partitions that are still to be placed.
	partitionsLeft int

	// candidates are the brokers that the topic may use, of all racks. The earlier of two equal ones is chosen.
	candidates []*placementBroker
	// unfencedCandidates counts those of them that can lead. It is also the number of partitions in a full round.
	unfencedCandidates int
	// racks has the same brokers in one list for each rack, at first with the emptiest broker in front. A round may
	// reorder these lists, so an index here is not the number of a rack.
	racks [][]*placementBroker
	// equalRacks says that all racks have the same number of unfenced brokers.
	equalRacks bool

	// replicasInRack counts the replicas of the current partition, by the number of their rack.
	replicasInRack []int
	// owedToRack has the replicas that each rack must still get if the topic is to be even, by the number of the rack.
	// With equal racks, none is owed any.
	owedToRack []int
}

// newTopicPlacer prepares the placement of some partitions. The topic is nil if it is new. The pool must have an
// unfenced broker, and enough brokers for the replication factor.
func newTopicPlacer(pool *placementPool, topic *image.Topic, partitions, factor int, random *rand.Rand) *topicPlacer {
	numRacks := len(pool.unfencedByRack)
	p := &topicPlacer{
		rand:           random,
		factor:         factor,
		partitionsLeft: partitions,
		racks:          make([][]*placementBroker, numRacks),
		equalRacks:     slices.Min(pool.unfencedByRack) == slices.Max(pool.unfencedByRack),
		replicasInRack: make([]int, numRacks),
		owedToRack:     make([]int, numRacks),
	}

	p.selectCandidates(pool, topic)
	if !p.equalRacks {
		p.setRackShares(pool.unfencedByRack)
	}
	return p
}

// selectCandidates takes only as many of the emptiest brokers of each rack as the topic can use, so that a
// small topic costs little in a large cluster.
func (p *topicPlacer) selectCandidates(pool *placementPool, topic *image.Topic) {
	var topicReplicas map[int32]int32
	if topic != nil {
		topicReplicas = map[int32]int32{}
		for _, partition := range topic.Partitions() {
			for _, id := range partition.Replicas {
				topicReplicas[id]++
			}
		}
	}

	// A rack gets a second replica of a partition only after each other rack has got one.
	otherRacks := len(p.racks) - 1
	mostPerPartition := max(1, p.factor-otherRacks)
	mostPerRack := p.partitionsLeft * mostPerPartition

	for i := range pool.brokers {
		broker := &pool.brokers[i]
		broker.topicReplicas = topicReplicas[broker.id]
		broker.tiebreak = p.rand.Uint32()

		rack := p.racks[broker.rack]
		if len(rack) == mostPerRack {
			fullest := rack[mostPerRack-1]
			if emptiestFirst(broker, fullest) >= 0 {
				continue
			}
		}
		p.racks[broker.rack] = insertEmptiestFirst(rack, broker, mostPerRack)
	}

	p.candidates = slices.Concat(p.racks...)
	for _, unfenced := range pool.unfencedByRack {
		p.unfencedCandidates += min(unfenced, mostPerRack)
	}
}

// insertEmptiestFirst inserts a broker into a sorted list. If the list has its greatest length already, its last broker
// drops out. The new one must then be emptier than that.
func insertEmptiestFirst(sorted []*placementBroker, broker *placementBroker, maxLength int) []*placementBroker {
	at, _ := slices.BinarySearchFunc(sorted, broker, emptiestFirst)
	if len(sorted) == maxLength {
		sorted = sorted[:maxLength-1]
	}
	return slices.Insert(sorted, at, broker)
}

// setRackShares works out how many replicas each rack must get at least, so that the topic is even: each unfenced
// broker then has the same share of its replicas, or one more.
func (p *topicPlacer) setRackShares(unfencedByRack []int) {
	allUnfenced := 0
	for _, unfenced := range unfencedByRack {
		allUnfenced += unfenced
	}
	allReplicas := p.partitionsLeft * p.factor
	share := allReplicas / allUnfenced

	for rack, unfenced := range unfencedByRack {
		ownShares := unfenced * share
		mostInOtherRacks := (allUnfenced - unfenced) * (share + 1)
		leftByOtherRacks := allReplicas - mostInOtherRacks
		p.owedToRack[rack] = max(ownShares, leftByOtherRacks)
	}
}

// placeAll returns the brokers of each new partition, the leader first.
func (p *topicPlacer) placeAll() [][]*placementBroker {
	placed := make([][]*placementBroker, p.partitionsLeft)
	for i := range placed {
		startsRound := i%p.unfencedCandidates == 0
		if startsRound {
			p.orderForRound()
		}
		placed[i] = p.placePartition()
	}
	return placed
}

// orderForRound orders the candidates for a round, in which each leads one partition. Its partitions take them
// from the front, so the emptiest come first.
func (p *topicPlacer) orderForRound() {
	fullRound := p.partitionsLeft >= p.unfencedCandidates
	if fullRound {
		for _, broker := range p.candidates {
			broker.tiebreak = p.rand.Uint32()
		}
	}

	// With equal racks, a full round gives each broker as many replicas, so its order can be random. A broker
	// then has other partners in each round, so that many share the work of a failed one.
	order := emptiestFirst
	if fullRound && p.equalRacks {
		order = unfencedFirst
	}

	slices.SortFunc(p.candidates, order)
	if p.equalRacks {
		p.alternateRacks(order)
	}
}

// alternateRacks reorders the unfenced candidates of equal racks: first the best broker of each rack, then the second
// best of each, and so on. That keeps the brokers' numbers of replicas within one of each other.
func (p *topicPlacer) alternateRacks(order func(a, b *placementBroker) int) {
	for _, rack := range p.racks {
		slices.SortFunc(rack, order)
	}

	// The replicas that do not divide evenly go to the front of the candidates. Think of the racks as columns: those
	// replicas fill some rows, and end within one more. So the racks are ordered by their brokers in that last row.
	numRacks := len(p.racks)
	extraReplicas := (p.partitionsLeft * p.factor) % p.unfencedCandidates
	lastRow := extraReplicas / numRacks
	slices.SortFunc(p.racks, func(a, b []*placementBroker) int { return order(a[lastRow], b[lastRow]) })

	// The fenced candidates are at the end already, and stay there.
	for i := range p.unfencedCandidates {
		column := i % numRacks
		row := i / numRacks
		p.candidates[i] = p.racks[column][row]
	}
}

// placePartition chooses the replicas of one partition, the leader first, and counts them.
func (p *topicPlacer) placePartition() []*placementBroker {
	replicas := make([]*placementBroker, p.factor)
	for i := range replicas {
		forLeader := i == 0
		broker := p.bestCandidate(forLeader)
		replicas[i] = broker

		broker.inPartition = true
		broker.newReplicas++
		p.replicasInRack[broker.rack]++
		p.owedToRack[broker.rack]--
	}
	replicas[0].newLeaders++
	p.partitionsLeft--

	// The next partition starts without any replica.
	for _, broker := range replicas {
		broker.inPartition = false
		p.replicasInRack[broker.rack] = 0
	}
	return replicas
}

// bestCandidate returns the broker for the next replica of the current partition.
func (p *topicPlacer) bestCandidate(forLeader bool) *placementBroker {
	var best *placementBroker
	for _, broker := range p.candidates {
		if broker.inPartition {
			continue
		}
		if best == nil || p.isBetter(broker, best, forLeader) {
			best = broker
		}
	}
	return best
}

// isBetter reports whether a should get the next replica rather than b. The first criterion in which they differ
// decides. For the leader all racks are still empty, so an unfenced broker always wins.
func (p *topicPlacer) isBetter(a, b *placementBroker, forLeader bool) bool {
	switch {
	case p.replicasInRack[a.rack] != p.replicasInRack[b.rack]:
		return p.replicasInRack[a.rack] < p.replicasInRack[b.rack]
	case a.fenced != b.fenced:
		return !a.fenced
	case forLeader && a.newLeaders != b.newLeaders:
		return a.newLeaders < b.newLeaders
	case a.newReplicas != b.newReplicas:
		return a.newReplicas < b.newReplicas
	}
	return p.needsEveryPartition(a.rack) && !p.needsEveryPartition(b.rack)
}

// needsEveryPartition reports whether a rack must get a replica of each remaining partition to reach its share. That
// happens to a large rack, which cannot catch up later if it is passed over now.
func (p *topicPlacer) needsEveryPartition(rack int32) bool {
	return p.owedToRack[rack] >= p.partitionsLeft
}

// evenOutLeaders gives the lead of a placed partition to the replica that leads least in all, where that keeps the topic
// even. Otherwise an empty broker would lead every small topic until it has its share of the replicas.
func evenOutLeaders(replicas []*placementBroker) {
	for i, follower := range replicas {
		leader := replicas[0]
		keepsTopicEven := follower.newLeaders < leader.newLeaders
		// With a difference of only one, the two brokers would merely trade places.
		narrowsGap := follower.allLeaders()+1 < leader.allLeaders()

		if !follower.fenced && keepsTopicEven && narrowsGap {
			leader.newLeaders--
			follower.newLeaders++
			replicas[0], replicas[i] = replicas[i], replicas[0]
		}
	}
}

// allLeaders returns the number of partitions whose preferred leader the broker is, including the current topic's.
func (b *placementBroker) allLeaders() int32 { return b.totalLeaders + b.newLeaders }

// addToTotals ends the topic. It moves the counts of its new replicas into the totals, which the next topic will see.
func (p *topicPlacer) addToTotals() {
	for _, broker := range p.candidates {
		broker.totalReplicas += broker.newReplicas
		broker.totalLeaders += broker.newLeaders
		broker.newReplicas = 0
		broker.newLeaders = 0
	}
}
