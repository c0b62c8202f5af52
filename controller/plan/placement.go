package plan

import (
	"cmp"
	"math/rand/v2"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/image"
)

// place chooses the replicas of new partitions, the leader first.
//
// It keeps the rules of Apache's striped placement. The most important one comes first:
//   - A leader is never fenced.
//   - The replicas of a partition use as many racks as possible.
//   - Fenced brokers get replicas only if no other broker can take them.
//   - Leaders and replicas are spread evenly over the brokers, from a random start.
//
// Apache balances leaders by rack. This placement balances them by broker, so that every broker
// leads as many partitions, in racks and topics of any size.
//
// Brokers that are shutting down get nothing. Neither do those with only cordoned directories
// (KIP-1066). After a shutdown, a registration keeps its shutdown flag until the broker registers
// again. So a broker that is also fenced counts as fenced only. Otherwise a restart would block the
// creation of topics.
func (v *View) place(partitions, replicas int) ([][]int32, *Refusal) {
	p := newPlacer(v.Image, v.Rand)
	switch {
	case v.Image.NumBrokers() == 0:
		return nil, refuse(kerr.InvalidReplicationFactor, "No broker is registered; start one first.")
	case len(p.leaders) == 0:
		return nil, refuse(kerr.InvalidReplicationFactor,
			"All brokers are fenced, shutting down or have only cordoned log directories; start another broker.")
	case replicas > len(p.brokers):
		return nil, refuse(kerr.InvalidReplicationFactor,
			"The replication factor is %d, but only %s can take new replicas; lower it or start more brokers.",
			replicas, amount(len(p.brokers), "broker"))
	}
	out := make([][]int32, partitions)
	for i := range out {
		out[i] = p.next(replicas)
	}
	return out, nil
}

// placer places the partitions of one topic.
type placer struct {
	rand    *rand.Rand
	brokers []*placeable
	leaders []*placeable // the unfenced brokers, in the order in which they lead
	turn    int          // index in leaders of the next partition's leader
	inRack  []int        // replicas of the current partition by rack
	size    []int        // unfenced brokers by rack
	uneven  bool         // these sizes differ
	ring    []int        // the racks in a random order
	drawn   []int        // replicas that the current partition should have by rack, if they are uneven
}

// placeable is a broker that can take replicas.
type placeable struct {
	id       int32
	rack     int // number of the rack; brokers without a rack share one
	fenced   bool
	replicas int     // placed so far
	turn     int     // index in leaders; meaningless for a fenced broker
	angle    float64 // place on the circle of shuffle, from 0 to 1
	chosen   bool    // has a replica of the current partition
}

func newPlacer(i *image.Image, rand *rand.Rand) *placer {
	p := &placer{rand: rand}
	racks := map[string]int{}
	for b := range i.Brokers() {
		if b.InControlledShutdown && !b.Fenced || allCordoned(b) {
			continue
		}
		rack := ""
		if b.Rack != nil {
			rack = "r" + *b.Rack // the prefix tells a rack with an empty name from no rack
		}
		if _, ok := racks[rack]; !ok {
			racks[rack] = len(racks)
		}
		one := &placeable{id: b.ID, rack: racks[rack], fenced: b.Fenced}
		p.brokers = append(p.brokers, one)
		if !one.fenced {
			p.leaders = append(p.leaders, one)
		}
	}
	p.inRack, p.size, p.drawn = make([]int, len(racks)), make([]int, len(racks)), make([]int, len(racks))
	for _, b := range p.leaders {
		p.size[b.rack]++
	}
	p.uneven = slices.ContainsFunc(p.size, func(n int) bool { return n != p.size[0] })
	p.shuffle()
	return p
}

// shuffle draws a new order of leaders. Each rack's brokers are spaced evenly around a circle, so
// racks alternate as far as their sizes allow. Every broker is equally likely to be the first.
//
// A new order after each round keeps the counts even. It also gives each broker different partners
// in each round, so that many brokers share the work of a failed one.
func (p *placer) shuffle() {
	p.rand.Shuffle(len(p.brokers), func(i, j int) { p.brokers[i], p.brokers[j] = p.brokers[j], p.brokers[i] })
	p.ring = p.rand.Perm(len(p.inRack))
	next := make([]float64, len(p.ring)) // angle of each rack's next broker, in units of its spacing
	for rack, place := range p.ring {
		next[rack] = (float64(place) + 0.5) / float64(len(p.ring))
	}
	for _, b := range p.brokers {
		if !b.fenced {
			b.angle = next[b.rack] / float64(p.size[b.rack])
			next[b.rack]++
		}
	}
	slices.SortFunc(p.leaders, func(a, b *placeable) int { return cmp.Compare(a.angle, b.angle) })
	if p.uneven { // the circle begins with the largest rack
		first := p.rand.IntN(len(p.leaders))
		p.leaders = slices.Concat(p.leaders[first:], p.leaders[:first])
	}
	for i, b := range p.leaders {
		b.turn = i
	}
	p.turn = 0
}

// drawRacks draws the racks that the replicas of a partition should use, each with a chance in
// proportion to its size. The racks are arcs of a circle, and the replicas are evenly spaced points
// on it, the first one in the leader's rack.
func (p *placer) drawRacks(leader *placeable, replicas int) {
	clear(p.drawn)
	i := slices.Index(p.ring, leader.rack)
	at := p.rand.Float64() * float64(p.size[leader.rack]) // from the start of the arc of ring[i]
	for range replicas {
		for at >= float64(p.size[p.ring[i]]) {
			at -= float64(p.size[p.ring[i]])
			i = (i + 1) % len(p.ring)
		}
		p.drawn[p.ring[i]]++
		at += float64(len(p.leaders)) / float64(replicas)
	}
}

// next chooses the replicas of one partition.
func (p *placer) next(replicas int) []int32 {
	if p.turn == len(p.leaders) {
		p.shuffle()
	}
	if p.uneven {
		p.drawRacks(p.leaders[p.turn], replicas)
	}
	out := make([]int32, 0, replicas)
	for b := p.leaders[p.turn]; ; b = p.follower() {
		out = append(out, b.id)
		b.replicas++
		b.chosen = true
		p.inRack[b.rack]++
		if len(out) == replicas {
			break
		}
	}
	for _, b := range p.brokers {
		b.chosen = false
	}
	clear(p.inRack)
	p.turn++
	return out
}

// follower returns the best broker for the next replica of the current partition.
func (p *placer) follower() *placeable {
	var best *placeable
	for _, b := range p.brokers {
		if !b.chosen && (best == nil || p.better(b, best)) {
			best = b
		}
	}
	return best
}

// better reports whether a should get the next replica rather than b. Among equals it is the broker
// that led most recently. The others will lead soon and then have one replica more anyway.
func (p *placer) better(a, b *placeable) bool {
	switch {
	case p.inRack[a.rack] != p.inRack[b.rack]:
		return p.inRack[a.rack] < p.inRack[b.rack]
	case a.fenced != b.fenced:
		return b.fenced
	case a.replicas != b.replicas:
		return a.replicas < b.replicas
	case p.lacks(a.rack) != p.lacks(b.rack):
		return p.lacks(a.rack)
	}
	return p.sinceTurn(a) < p.sinceTurn(b)
}

// lacks reports whether the rack has fewer replicas of the current partition than it has drawn.
func (p *placer) lacks(rack int) bool { return p.inRack[rack] < p.drawn[rack] }

// sinceTurn returns the number of partitions since the broker led.
func (p *placer) sinceTurn(b *placeable) int {
	n := len(p.leaders)
	return ((p.turn-b.turn)%n + n) % n
}

// allCordoned reports whether the broker has directories and all of them are cordoned.
func allCordoned(b *image.Broker) bool {
	for _, dir := range b.LogDirs {
		if !slices.Contains(b.CordonedLogDirs, dir) {
			return false
		}
	}
	return len(b.LogDirs) > 0
}
