package planner

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

// brokers returns open brokers with the ids 1, 2 and so on, one for each letter. The letter is the rack.
func brokers(racks string) []Broker {
	var all []Broker
	for i, r := range racks {
		b := Broker{ID: int32(i + 1), Open: true, Live: true, Room: Unknown}
		if r != '-' {
			b.Rack = string(r)
		}
		all = append(all, b)
	}
	return all
}

// topicOf returns a topic whose replicas are all in sync.
func topicOf(lists ...[]int32) Topic {
	var t Topic
	for _, l := range lists {
		t.Partitions = append(t.Partitions, Partition{Replicas: l, InSync: int32(len(l))})
	}
	return t
}

func (c Cluster) broker(id int32) Broker {
	if i := slices.IndexFunc(c.Brokers, func(b Broker) bool { return b.ID == id }); i >= 0 {
		return c.Brokers[i]
	}
	return Broker{ID: id}
}

func (c Cluster) partitions(yield func(topic int, p *Partition) bool) {
	for i, t := range c.Topics {
		for j := range t.Partitions {
			if !yield(i, &t.Partitions[j]) {
				return
			}
		}
	}
}

func (c Cluster) at(change Change) *Partition {
	return &c.Topics[change.Topic].Partitions[change.Partition]
}

// after returns a copy of the cluster in which the changes are done.
func (c Cluster) after(changes []Change) Cluster {
	c.Brokers, c.Topics = slices.Clone(c.Brokers), slices.Clone(c.Topics)
	for i := range c.Topics {
		c.Topics[i].Partitions = slices.Clone(c.Topics[i].Partitions)
	}
	before := c.bytesByBroker()
	for _, change := range changes {
		c.at(change).Replicas = change.Replicas
	}
	after := c.bytesByBroker()
	for i, b := range c.Brokers {
		if b.Room != Unknown {
			c.Brokers[i].Room += int64(before[b.ID] - after[b.ID])
		}
	}
	return c
}

// without returns the brokers of a that are not in b.
func without(a, b []int32) []int32 {
	return slices.DeleteFunc(slices.Clone(a), func(id int32) bool { return slices.Contains(b, id) })
}

// copied returns the new replicas of the changes, and their bytes.
func (c Cluster) copied(changes []Change) (moves int, bytes int64) {
	for _, change := range changes {
		n := len(without(change.Replicas, c.at(change).Replicas))
		moves, bytes = moves+n, bytes+int64(n)*c.at(change).Bytes
	}
	return moves, bytes
}

// byRack returns the brokers that may receive replicas.
func (c Cluster) byRack() map[string][]int32 {
	racks := map[string][]int32{}
	for _, b := range c.Brokers {
		if b.Open && !b.Drain {
			racks[b.Rack] = append(racks[b.Rack], b.ID)
		}
	}
	return racks
}

// gaps are the largest differences between brokers: within a rack, and for leaders among all.
type gaps struct {
	topic, total, leaders int
	bytes                 float64 // from the mean, as a share of it
}

func (c Cluster) gaps() (g gaps) {
	racks := slices.Collect(maps.Values(c.byRack()))
	gap := func(counts map[int32]int, groups ...[]int32) (widest int) {
		for _, ids := range groups {
			least, most := math.MaxInt, 0
			for _, id := range ids {
				least, most = min(least, counts[id]), max(most, counts[id])
			}
			widest = max(widest, most-least)
		}
		return widest
	}
	counts, totals, leads := map[int32]int{}, map[int32]int{}, map[int32]int{}
	for _, t := range c.Topics {
		clear(counts)
		for _, p := range t.Partitions {
			leads[p.Replicas[0]]++
			for _, id := range p.Replicas {
				counts[id]++
				totals[id]++
			}
		}
		g.topic = max(g.topic, gap(counts, racks...))
	}
	g.total, g.leaders = gap(totals, racks...), gap(leads, slices.Concat(racks...))
	for bytes, mean := range c.bytesAndMeans {
		if mean > 0 {
			g.bytes = max(g.bytes, math.Abs(bytes-mean)/mean)
		}
	}
	return g
}

func (c Cluster) bytesByBroker() map[int32]float64 {
	bytes := map[int32]float64{}
	for _, p := range c.partitions {
		for _, id := range p.Replicas {
			bytes[id] += float64(p.Bytes)
		}
	}
	return bytes
}

// bytesAndMeans yields the bytes of each broker, and the mean of its rack.
func (c Cluster) bytesAndMeans(yield func(bytes, mean float64) bool) {
	bytes := c.bytesByBroker()
	for _, ids := range c.byRack() {
		for _, id := range ids {
			if !yield(bytes[id], meanOf(bytes, ids)) {
				return
			}
		}
	}
}

func meanOf(bytes map[int32]float64, ids []int32) (mean float64) {
	for _, id := range ids {
		mean += bytes[id] / float64(len(ids))
	}
	return mean
}

// plan returns the plan, after checking what must hold for every plan.
func plan(t testing.TB, c Cluster) Result {
	t.Helper()
	r := Plan(c)
	received, seen := map[int32]int64{}, map[[2]int32]bool{}
	for i, change := range r.Changes {
		old := c.at(change)
		fail := func(what string) {
			t.Helper()
			t.Fatalf("the change of %+v to %+v %s; the brokers are %+v", *old, change, what, c.Brokers)
		}
		factor := c.Topics[change.Topic].Factor
		added, removed := without(change.Replicas, old.Replicas), without(old.Replicas, change.Replicas)
		first := c.broker(change.Replicas[0])
		mayLead := func(id int32) bool { b := c.broker(id); return b.Open && !b.Drain && !b.Demote }
		switch n := len(change.Replicas); {
		case seen[[2]int32{change.Topic, change.Partition}], slices.Equal(old.Replicas, change.Replicas):
			fail("is needless")
		case (!c.Even || c.Topics[change.Topic].Exempt) && factor == 0 && len(removed) == 0:
			fail("is outside the goals")
		case old.Pinned || old.InSync == 0:
			fail("cannot be made")
		case len(slices.Compact(slices.Sorted(slices.Values(change.Replicas)))) != n:
			fail("names a broker twice")
		case n != len(old.Replicas) && (factor == 0 || n < min(factor, len(old.Replicas)) || n > max(factor, len(old.Replicas))):
			fail("has the wrong factor")
		case c.lastingRacks(change.Replicas) < min(c.lastingRacks(old.Replicas), n):
			fail("loses a rack")
		case first.ID != old.Replicas[0] && !mayLead(first.ID) && slices.ContainsFunc(change.Replicas, mayLead):
			fail("prefers a broker that may not lead")
		case change.Repair != slices.ContainsFunc(removed, func(id int32) bool { return !c.broker(id).Live }):
			fail("is wrongly marked")
		case change.Repair && i > 0 && !r.Changes[i-1].Repair:
			fail("comes too late for a repair")
		}
		seen[[2]int32{change.Topic, change.Partition}] = true
		for _, id := range added {
			received[id] += old.Bytes
			if b := c.broker(id); !b.Open || b.Drain || received[id] > b.Room {
				fail(fmt.Sprintf("overfills broker %d", id))
			}
		}
		for _, id := range removed {
			if b := c.broker(id); !b.Drain && (factor == 0 || factor >= len(old.Replicas)) && (!c.Even || c.Topics[change.Topic].Exempt || !b.Open) {
				fail(fmt.Sprintf("takes from broker %d", id))
			}
		}
	}
	return r
}

// lastingRacks counts the racks of the replicas that are not drained as a whole.
func (c Cluster) lastingRacks(replicas []int32) int {
	racks := map[string]bool{}
	for _, id := range replicas {
		rack := c.broker(id).Rack
		if slices.ContainsFunc(c.Brokers, func(b Broker) bool { return b.Rack == rack && !b.Drain }) {
			racks[rack] = true
		}
	}
	return len(racks)
}

// grown returns a cluster whose topics are striped over its first old brokers, with three replicas.
// Topics differ widely in the size of their partitions, and skew says how much those of one topic do.
func grown(seed uint64, all []Broker, old, topics int, sizes []int, skew float64) Cluster {
	rnd := rand.New(rand.NewPCG(seed, 0))
	c := Cluster{Brokers: all, Even: true, Sized: true, Topics: make([]Topic, topics)}
	for i := range c.Topics {
		n, scale, start := sizes[rnd.IntN(len(sizes))], 1e9*math.Exp(1.4*rnd.NormFloat64()), rnd.IntN(old)
		c.Topics[i].Partitions = make([]Partition, n)
		for j := range n {
			replicas := []int32{all[(start+j)%old].ID}
			for len(replicas) < 3 {
				b := all[rnd.IntN(old)]
				if !slices.ContainsFunc(replicas, func(id int32) bool { return id == b.ID || b.Rack != "" && all[id-1].Rack == b.Rack }) {
					replicas = append(replicas, b.ID)
				}
			}
			c.Topics[i].Partitions[j] = Partition{Replicas: replicas, InSync: 3, Bytes: int64(scale * math.Exp(skew*rnd.NormFloat64()))}
		}
	}
	return c
}

var usualSizes = []int{1, 1, 3, 3, 6, 6, 12, 12, 24, 50}
