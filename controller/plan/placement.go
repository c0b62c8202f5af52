package plan

import (
	"cmp"
	"math/rand/v2"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/image"
	"yakt/controller/internal/goals"
)

// place chooses the replicas of new partitions, the leader first. The topic is nil if it is new.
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
// Brokers that are being drained or shutting down get nothing. Neither do those with only cordoned
// directories (KIP-1066). After a shutdown, a registration keeps its shutdown flag until the broker
// registers again. So a broker that is also fenced counts as fenced only. Otherwise a restart would
// block the creation of topics.
func (v *View) place(topic *image.Topic, partitions, replicas int) ([][]int32, *Refusal) {
	if v.pool == nil || v.pool.offset != v.Image.EndOffset() {
		v.pool = newPool(v.Image)
	}
	switch all := v.pool; {
	case v.Image.NumBrokers() == 0:
		return nil, refuse(kerr.InvalidReplicationFactor, "No broker is registered; start one first.")
	case all.drained > 0 && (slices.Max(all.unfenced) == 0 || replicas > len(all.brokers)):
		return nil, refuse(kerr.InvalidReplicationFactor,
			"The replication factor is %d, but too few brokers can take new replicas during the drain of %s; "+
				"start more brokers or undo the drain.", replicas, amount(all.drained, "broker"))
	case slices.Max(all.unfenced) == 0:
		return nil, refuse(kerr.InvalidReplicationFactor,
			"All brokers are fenced, shutting down or have only cordoned log directories; start another broker.")
	case replicas > len(all.brokers):
		return nil, refuse(kerr.InvalidReplicationFactor,
			"The replication factor is %d, but only %s can take new replicas; lower it or start more brokers.",
			replicas, amount(len(all.brokers), "broker"))
	}
	p := v.pool.placer(topic, partitions, replicas, v.Rand)
	placed := make([][]*placementBroker, partitions)
	for i := range placed {
		if i%p.leaders == 0 {
			p.arrange(replicas)
		}
		placed[i] = p.next(replicas)
	}
	out := make([][]int32, partitions)
	for i, brokers := range placed {
		passLead(brokers)
		out[i] = make([]int32, replicas)
		for j, b := range brokers {
			out[i][j] = b.id
		}
	}
	for _, b := range p.brokers {
		b.total, b.preferred, b.replicas, b.leads = b.total+b.replicas, b.preferred+b.leads, 0, 0
	}
	return out, nil
}

// avoidFullBrokers passes the replicas that place has just put on a broker at its limit, and then those on one that is
// filling up, to better brokers. A replica without a better place stays.
func (v *View) avoidFullBrokers(placed [][]int32, limits *partitionLimits) {
	near := func(id int32) bool { return v.Filling[id] || limits.exceeds(id, len(placed)) }
	if len(v.Filling) == 0 && limits == nil ||
		!slices.ContainsFunc(placed, func(replicas []int32) bool { return slices.ContainsFunc(replicas, near) }) {
		return
	}
	all := v.pool
	for i := range all.brokers {
		b := &all.brokers[i]
		b.room, b.filling = limits.room(b.id), v.Filling[b.id]
	}
	for _, id := range slices.Concat(placed...) {
		all.find(id).room--
		all.find(id).had++
	}
	all.pass(placed, func(b *placementBroker) bool { return b.room < 0 }, func(a, b *placementBroker) int { return b.room - a.room })
	all.pass(placed, func(b *placementBroker) bool { return b.filling }, emptier)
}

func (all *placementPool) find(id int32) *placementBroker {
	i, _ := slices.BinarySearchFunc(all.brokers, id, func(b placementBroker, id int32) int { return cmp.Compare(b.id, id) })
	return &all.brokers[i]
}

// pass takes replicas off bad brokers, and gives each to the first in an order that has room. Each partition
// stays as well spread over the racks.
func (all *placementPool) pass(placed [][]int32, bad func(*placementBroker) bool, order func(a, b *placementBroker) int) {
	var takers []*placementBroker
	for i := range all.brokers {
		if b := &all.brokers[i]; !b.fenced && !bad(b) && b.room > 0 {
			takers = append(takers, b)
		}
	}
	inRack := make([]int, len(all.unfenced))
	for _, replicas := range placed {
		for i, id := range replicas {
			from, best := all.find(id), (*placementBroker)(nil)
			if !bad(from) {
				continue
			}
			clear(inRack)
			for _, other := range replicas {
				inRack[all.find(other).rack]++
			}
			for _, b := range takers {
				if b.room > 0 && (b.rack == from.rack || inRack[b.rack] < inRack[from.rack]) &&
					(best == nil || order(b, best) < 0) && !slices.Contains(replicas, b.id) {
					best = b
				}
			}
			if best != nil {
				replicas[i] = best.id
				from.gain(-1)
				best.gain(1)
			}
		}
	}
}

func (b *placementBroker) gain(n int32) {
	b.total += n
	b.had += n
	b.room -= int(n)
}

// placementPool has the brokers that can take replicas. It lasts for a request, so that each of its topics
// sees what the earlier ones have got.
type placementPool struct {
	offset   int64 // of its image
	brokers  []placementBroker
	unfenced []int // by rack; there is at least one element
	drained  int   // brokers that are missing only because of a drain
}

// placementBroker is a broker that can take replicas.
type placementBroker struct {
	id, rack         int32 // brokers without a rack share one
	total, preferred int32 // its replicas, and those that are the first of their partition
	had              int32 // replicas of the current topic before this request
	replicas, leads  int32 // placed so far for the current topic
	lot              uint32
	room             int // under its limit; only avoid sets this and filling
	filling          bool
	fenced, chosen   bool // chosen: it has a replica of the current partition
}

func newPool(i *image.Image) *placementPool {
	p := &placementPool{offset: i.EndOffset(), brokers: make([]placementBroker, 0, i.NumBrokers()), unfenced: []int{0}}
	drains := goals.OfBrokers(i).Drain
	racks, unnamed := map[string]int32{}, map[string]int32{} // an empty name differs from no rack
	for b := range i.Brokers() {
		if b.InControlledShutdown && !b.Fenced || b.Cordoned() {
			continue
		}
		if drains[b.ID] {
			p.drained++
			continue
		}
		known, name := unnamed, ""
		if b.Rack != nil {
			known, name = racks, *b.Rack
		}
		rack, ok := known[name]
		if !ok {
			rack = int32(len(racks) + len(unnamed))
			known[name], p.unfenced = rack, append(p.unfenced[:rack], 0)
		}
		if !b.Fenced {
			p.unfenced[rack]++
		}
		total, preferred := i.NumReplicas(b.ID)
		p.brokers = append(p.brokers,
			placementBroker{id: b.ID, rack: rack, total: int32(total), preferred: int32(preferred), fenced: b.Fenced})
	}
	return p
}

// emptier orders brokers by their claim to a replica.
func emptier(a, b *placementBroker) int {
	switch {
	case a.fenced != b.fenced:
		return valueOrZero(a.fenced, 2) - 1
	case a.had != b.had:
		return int(a.had - b.had)
	case a.total != b.total:
		return int(a.total - b.total)
	}
	return cmp.Compare(a.lot, b.lot)
}

// placer places the partitions of one topic.
type placer struct {
	rand    *rand.Rand
	racks   [][]*placementBroker // the emptiest broker first
	brokers []*placementBroker   // those of all racks; the earlier of two equal ones is chosen
	leaders int                  // how many of them are unfenced
	equal   bool                 // all racks have as many unfenced brokers
	inRack  []int                // replicas of the current partition by rack
	owed    []int                // replicas that each unequal rack must still get, if the topic is to be even
	left    int                  // partitions to place
}

// placer takes only as many of the emptiest brokers of each rack as the topic can use, so that a
// small topic costs little in a large cluster.
func (all *placementPool) placer(topic *image.Topic, partitions, replicas int, rand *rand.Rand) *placer {
	n := len(all.unfenced)
	p := &placer{rand: rand, racks: make([][]*placementBroker, n), inRack: make([]int, n), owed: make([]int, n), left: partitions}
	p.equal = slices.Min(all.unfenced) == slices.Max(all.unfenced)
	var had map[int32]int32
	if topic != nil {
		had = map[int32]int32{}
		for _, partition := range topic.Partitions() {
			for _, id := range partition.Replicas {
				had[id]++
			}
		}
	}
	most := partitions * max(1, replicas-n+1)
	for i := range all.brokers {
		b := &all.brokers[i]
		b.had, b.lot = had[b.id], rand.Uint32()
		if rack := p.racks[b.rack]; len(rack) < most || emptier(b, rack[most-1]) < 0 {
			at, _ := slices.BinarySearchFunc(rack, b, emptier)
			p.racks[b.rack] = slices.Insert(rack[:min(len(rack), most-1)], at, b)
		}
	}
	p.brokers = slices.Concat(p.racks...)
	unfenced, total := 0, partitions*replicas
	for _, size := range all.unfenced {
		unfenced += size
		p.leaders += min(size, most)
	}
	for rack, size := range all.unfenced {
		if share := total / unfenced; !p.equal {
			p.owed[rack] = max(size*share, total-(unfenced-size)*(share+1))
		}
	}
	return p
}

// arrange orders the brokers for a round, in which each leads one partition. Its partitions take them
// from the front, so the emptiest come first. Equal racks alternate, which keeps the counts within one.
//
// If they do, a full round gives each broker as many replicas, and its order can be random. A broker
// then has other partners in each round, so that many share the work of a failed one.
func (p *placer) arrange(replicas int) {
	order := emptier
	if p.left >= p.leaders {
		for _, b := range p.brokers {
			b.lot = p.rand.Uint32()
		}
		if p.equal {
			order = func(a, b *placementBroker) int {
				return cmp.Or(valueOrZero(a.fenced, 1)-valueOrZero(b.fenced, 1), cmp.Compare(a.lot, b.lot))
			}
		}
	}
	slices.SortFunc(p.brokers, order)
	if !p.equal {
		return
	}
	for i := range p.racks {
		slices.SortFunc(p.racks[i], order)
	}
	last := p.left * replicas % p.leaders / len(p.racks) // the place in each rack at which the round ends
	slices.SortFunc(p.racks, func(a, b []*placementBroker) int { return order(a[last], b[last]) })
	for i := range p.leaders {
		p.brokers[i] = p.racks[i%len(p.racks)][i/len(p.racks)]
	}
}

// next chooses the replicas of one partition.
func (p *placer) next(replicas int) []*placementBroker {
	out := make([]*placementBroker, replicas)
	for i := range out {
		var best *placementBroker
		for _, b := range p.brokers {
			if !b.chosen && (best == nil || p.better(b, best, i == 0)) {
				best = b
			}
		}
		out[i], best.chosen = best, true
		best.replicas++
		p.inRack[best.rack]++
		p.owed[best.rack]--
	}
	p.left--
	out[0].leads++
	for _, b := range out {
		b.chosen, p.inRack[b.rack] = false, 0
	}
	return out
}

// better reports whether a should get the next replica rather than b.
func (p *placer) better(a, b *placementBroker, leader bool) bool {
	switch {
	case p.inRack[a.rack] != p.inRack[b.rack]:
		return p.inRack[a.rack] < p.inRack[b.rack]
	case a.fenced != b.fenced:
		return b.fenced
	case leader && a.leads != b.leads:
		return a.leads < b.leads
	case a.replicas != b.replicas:
		return a.replicas < b.replicas
	}
	return p.owed[a.rack] >= p.left && p.owed[b.rack] < p.left // a large rack cannot catch up later
}

// passLead gives the lead to the replica that leads least in all, where that keeps the topic even.
// Otherwise an empty broker would lead every small topic until it has its share of the replicas.
func passLead(brokers []*placementBroker) {
	for i, b := range brokers {
		if leader := brokers[0]; !b.fenced && b.leads < leader.leads && b.preferred+b.leads+1 < leader.preferred+leader.leads {
			leader.leads--
			b.leads++
			brokers[0], brokers[i] = b, leader
		}
	}
}
