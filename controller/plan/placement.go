package plan

// This file chooses the brokers for new partitions, which is the job of Kafka's StripedReplicaPlacer. It has the entry
// point, and the pool of the brokers that can take replicas. placement_placer.go spreads one topic over that pool, and
// placement_fullbrokers.go corrects the result for brokers that are short of room.

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/image"
	"yakt/controller/internal/rules/dummies"
	"yakt/controller/internal/stored/goals"
	"yakt/records/text/printed"
)

// place chooses the replicas of new partitions, the leader first. The topic is nil if it is new. factor is the number
// of replicas of each partition.
//
// The most important rule comes first. The first four are those of Apache's striped placement:
//   - A leader is never fenced.
//   - The replicas of a partition use as many racks as possible.
//   - Fenced brokers get replicas only if no other broker can take them.
//   - The new leaders and replicas are spread evenly over the brokers.
//   - What remains goes to the brokers that hold least: of the topic, and then in all.
//
// So an empty broker fills up, but gets at most one replica of a topic more than another. Apache starts
// at random, and balances leaders by rack instead of by broker.
//
// The view's pool counts the result, so that the next topic of the same request sees it. It does so even if a policy or
// the quota then refuses this topic. That only changes which brokers the request's later topics prefer: each of them is
// still spread evenly, and the policies have counts of their own.
func (v *View) place(topic *image.Topic, partitions, factor int) ([][]int32, *Refusal) {
	pool := v.currentPool()
	if v.Image.NumBrokers() == 0 {
		return nil, refuse(kerr.InvalidReplicationFactor, "No broker is registered; start one first.")
	}
	if refused := pool.checkFactor(factor); refused != nil {
		return nil, refused
	}

	placer := newTopicPlacer(pool, topic, partitions, factor, v.Rand)
	placed := placer.placeAll()

	brokerIDs := make([][]int32, partitions)
	for i, replicas := range placed {
		evenOutLeaders(replicas)
		brokerIDs[i] = make([]int32, factor)
		for j, broker := range replicas {
			brokerIDs[i][j] = broker.id
		}
	}
	placer.addToTotals()
	return brokerIDs, nil
}

// currentPool returns the view's pool, after it has built one for the view's image if necessary.
func (v *View) currentPool() *placementPool {
	if v.pool == nil || v.pool.imageOffset != v.Image.EndOffset() {
		v.pool = newPlacementPool(v.Image, forChosenFactor)
	}
	return v.pool
}

// placementPool has the brokers that can take replicas. It lasts for a request, so that each of its topics
// sees what the earlier ones have got.
type placementPool struct {
	// imageOffset is the end offset of the image from which the pool was built. Any other image needs a new pool.
	imageOffset int64
	// brokers is sorted by id.
	brokers []placementBroker
	// unfencedByRack counts the unfenced brokers in the pool, by the number of their rack. It has one element for each
	// rack, and at least one even if the pool is empty.
	unfencedByRack []int
	// anyActive says that some broker is neither fenced nor shutting down, whether it is in the pool or not.
	anyActive bool
	// drained counts the brokers that the pool lacks only because an operator drains them.
	drained int
	// dummies counts the brokers of --dummy-brokers that it lacks because the cluster has a real broker.
	dummies int
	// cordonAdvice names the brokers that it lacks because they are cordoned. It is empty if there are none.
	cordonAdvice string
	// automatic is the pool of the same request for a factor that nobody has chosen. It is nil unless that needs its own.
	automatic *placementPool
}

// placementBroker is a broker that can take replicas, with the counts that decide which ones it gets.
type placementBroker struct {
	id int32
	// rack is the number of its rack in the pool. All brokers without a rack share one number.
	rack int32

	// totalReplicas counts its replicas of all topics, including the topics that this request has placed before.
	totalReplicas int32
	// totalLeaders counts those of totalReplicas that are the first of their partition, and so its preferred leader.
	totalLeaders int32
	// topicReplicas counts the replicas that it had of the current topic before this request. avoidFullBrokers adds the
	// new ones.
	topicReplicas int32
	// newReplicas counts the replicas that it has got so far of the current topic's new partitions.
	newReplicas int32
	// newLeaders counts those of newReplicas that are the first of their partition.
	newLeaders int32
	// tiebreak is a random number that orders brokers which are otherwise equal.
	tiebreak uint32

	// room is the number of replicas that a policy still allows it. It is negative if it has got too many. Only
	// avoidFullBrokers sets it.
	room int
	// filling says that one of its disks is filling up. Only avoidFullBrokers sets it.
	filling bool
	// freePercent is how much of its fullest disk is free. Only avoidFullBrokers sets it.
	freePercent float64

	// fenced says that it is fenced, or counts as that during its shutdown or its repair.
	fenced bool
	// inPartition says that it has a replica of the partition that is being placed.
	inPartition bool
}

// poolKind says which of the brokers that do not run a pool has. They count as fenced.
type poolKind int8

const (
	// forChosenFactor has the fenced brokers, but none that is shutting down, as in Apache Kafka.
	forChosenFactor poolKind = iota
	// forAutomaticFactor has those with replicas, which are expected back. One without any may be gone for good, and a topic
	// that needed it for min.insync.replicas would never take a write.
	forAutomaticFactor
)

// newPlacementPool returns the brokers of an image that can take replicas.
//
// Brokers that an operator drains get nothing. Neither do those with only cordoned directories (KIP-1066).
func newPlacementPool(img *image.Image, kind poolKind) *placementPool {
	pool := &placementPool{
		imageOffset:    img.EndOffset(),
		brokers:        make([]placementBroker, 0, img.NumBrokers()),
		unfencedByRack: []int{0},
		cordonAdvice:   goals.CordonAdvice(img),
	}
	stored := goals.OfBrokers(img)
	racks := rackNumbering{named: map[string]int32{}}
	_, hasReal := dummies.FirstReal(img)

	for broker := range img.Brokers() {
		// Nobody could write to a partition that a dummy leads, and a replica on it would only pretend to be a copy.
		if hasReal && dummies.IsHosted(broker) {
			pool.dummies++
			continue
		}
		pool.anyActive = pool.anyActive || broker.Active()

		// After a shutdown, a registration keeps its shutdown flag until the broker registers again. So a broker that is
		// also fenced counts as fenced only. Otherwise a restart would block the creation of topics.
		shuttingDown := broker.InControlledShutdown && !broker.Fenced
		restarts := kind == forAutomaticFactor && !broker.Manual() // A broker without a process stays in its shutdown.
		if (shuttingDown && !restarts) || broker.Cordoned() {
			continue
		}
		if stored.OperatorDrains(broker.ID) || goals.DrainsAllDirs(img, broker) {
			pool.drained++
			continue
		}

		replicas, preferredLeaders := img.NumReplicas(broker.ID)
		if kind == forAutomaticFactor && !broker.Active() && replicas == 0 {
			continue
		}

		rack := racks.assignNumber(broker.Rack)
		if int(rack) == len(pool.unfencedByRack) {
			pool.unfencedByRack = append(pool.unfencedByRack, 0)
		}
		if broker.Active() {
			pool.unfencedByRack[rack]++
		}

		pool.brokers = append(pool.brokers, placementBroker{
			id:            broker.ID,
			rack:          rack,
			totalReplicas: int32(replicas),
			totalLeaders:  int32(preferredLeaders),
			fenced:        !broker.Active(),
		})
	}
	pool.avoidRepaired(stored.Repair)
	return pool
}

// avoidRepaired lets the brokers under repair count as fenced, since one in a crash loop is unfenced between its crashes.
// They stay in the pool, and one broker is left to lead. So a repair never keeps a topic from being created.
func (pool *placementPool) avoidRepaired(underRepair map[int32]bool) {
	for i := range pool.brokers {
		broker := &pool.brokers[i]
		leadsInstead := func(other placementBroker) bool { return other.id != broker.id && !other.fenced }
		if underRepair[broker.id] && !broker.fenced && slices.ContainsFunc(pool.brokers, leadsInstead) {
			broker.fenced = true
			pool.unfencedByRack[broker.rack]--
		}
	}
}

// rackNumbering numbers racks from 0, in the order in which they first occur. The brokers without a rack count as one
// more rack, which differs from a rack with an empty name.
type rackNumbering struct {
	// named has the number of each rack by its name.
	named map[string]int32
	// unnamed is the number that the brokers without a rack share. It is valid once hasUnnamed is set.
	unnamed    int32
	hasUnnamed bool
	// count is the number of racks so far.
	count int32
}

// assignNumber returns the number of a rack, whose name is nil for a broker without one. A new rack gets the next number.
func (r *rackNumbering) assignNumber(name *string) int32 {
	if name == nil {
		if !r.hasUnnamed {
			r.hasUnnamed = true
			r.unnamed = r.count
			r.count++
		}
		return r.unnamed
	}

	number, known := r.named[*name]
	if !known {
		number = r.count
		r.named[*name] = number
		r.count++
	}
	return number
}

// checkFactor refuses a replication factor for which the pool has too few brokers. Fenced brokers count, but one broker
// must be unfenced to lead.
func (pool *placementPool) checkFactor(factor int) *Refusal {
	noLeader := slices.Max(pool.unfencedByRack) == 0
	tooFewBrokers := factor > len(pool.brokers)

	switch {
	case pool.dummies > 0 && (noLeader || tooFewBrokers):
		return refuse(kerr.InvalidReplicationFactor,
			"The replication factor is %d, but too few real brokers run, and dummy (simulated) brokers get no replicas once a real "+
				"broker is registered; lower the factor or start more brokers.", factor)
	case !pool.anyActive:
		return refuse(kerr.InvalidReplicationFactor,
			"All brokers are fenced or shutting down; start another broker.")
	case pool.cordonAdvice != "" && (noLeader || tooFewBrokers):
		return refuse(kerr.InvalidReplicationFactor,
			"The replication factor is %d, but too few running brokers can take new replicas. %s", factor, pool.cordonAdvice)
	case pool.drained > 0 && (noLeader || tooFewBrokers):
		return refuse(kerr.InvalidReplicationFactor,
			"The replication factor is %d, but too few brokers can take new replicas during the drain of %s; "+
				"start more brokers or undo the drain.", factor, printed.Amount(pool.drained, "broker"))
	case noLeader || tooFewBrokers:
		return refuse(kerr.InvalidReplicationFactor,
			"The replication factor is %d, but only %s can take new replicas; lower it or start more brokers.",
			factor, printed.Amount(len(pool.brokers), "broker"))
	}
	return nil
}

// broker returns the broker with an id, which must be in the pool.
func (pool *placementPool) broker(id int32) *placementBroker {
	byID := func(b placementBroker, id int32) int { return cmp.Compare(b.id, id) }
	i, _ := slices.BinarySearchFunc(pool.brokers, id, byID)
	return &pool.brokers[i]
}

// emptiestFirst orders brokers by their claim to a replica: unfenced ones first, then those with the fewest replicas of
// the current topic, and then those with the fewest in all.
func emptiestFirst(a, b *placementBroker) int {
	switch {
	case a.fenced != b.fenced:
		return unfencedFirst(a, b)
	case a.topicReplicas != b.topicReplicas:
		return int(a.topicReplicas - b.topicReplicas)
	case a.totalReplicas != b.totalReplicas:
		return int(a.totalReplicas - b.totalReplicas)
	}
	return cmp.Compare(a.tiebreak, b.tiebreak)
}

// unfencedFirst puts unfenced brokers before fenced ones, and each kind in the random order of their tiebreak.
func unfencedFirst(a, b *placementBroker) int {
	switch {
	case a.fenced == b.fenced:
		return cmp.Compare(a.tiebreak, b.tiebreak)
	case a.fenced:
		return 1
	}
	return -1
}
