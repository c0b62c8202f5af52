package planner

import (
	"math/bits"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"yakt/integration/harness/tier"
)

// scattered returns a cluster with uneven racks and mixed factors, whose replicas are anywhere.
func scattered(rnd *rand.Rand, numBrokers, partitions int) Cluster {
	racks, names := make([]byte, numBrokers), []string{"-", "ab", "abc", "aabc", "abcde"}[rnd.IntN(5)]
	for i := range racks {
		racks[i] = names[rnd.IntN(len(names))]
	}
	c := Cluster{Brokers: brokers(string(racks)), Even: true}
	used, factor := 2+rnd.IntN(numBrokers-1), 0
	for i := range partitions {
		if i == 0 || rnd.IntN(3) == 0 {
			c.Topics = append(c.Topics, Topic{})
		}
		t := &c.Topics[len(c.Topics)-1]
		if len(t.Partitions) == 0 || rnd.IntN(8) == 0 {
			factor = 1 + rnd.IntN(min(used, 4))
		}
		p := Partition{InSync: int32(factor)}
		for _, b := range rnd.Perm(used)[:factor] {
			p.Replicas = append(p.Replicas, int32(b+1))
		}
		t.Partitions = append(t.Partitions, p)
	}
	return c
}

// score is lower for the better placement. It has the sums of the squares of the counts for each
// partition and rack, each topic and broker, and each broker; and last the moves.
type score [4]int

// search tries every placement of a small cluster. Sets of brokers are bits.
type search struct {
	c             Cluster
	old, topic    []int
	choices       [][]int
	counts, total [8][8]int
}

func setOf(ids []int32) (set int) {
	for _, id := range ids {
		set |= 1 << (id - 1)
	}
	return set
}

func (s *search) crowding(set int) (n int) {
	for i, a := range s.c.Brokers {
		for j, b := range s.c.Brokers {
			if set>>i&(set>>j)&1 == 1 && a.Rack == b.Rack {
				n++
			}
		}
	}
	return n
}

// best returns the lowest score that the partitions from p on can add to sum.
func (s *search) best(p int, sum score) score {
	if p == len(s.old) {
		return sum
	}
	lowest := score{1 << 30}
	for _, set := range s.choices[p] {
		next, counts, total := sum, s.counts[s.topic[p]], s.total[0]
		next[0] += s.crowding(set)
		next[3] += bits.OnesCount(uint(set &^ s.old[p]))
		for b := range s.c.Brokers {
			if set>>b&1 == 1 {
				next[1] += 2*counts[b] + 1
				next[2] += 2*total[b] + 1
				s.counts[s.topic[p]][b]++
				s.total[0][b]++
			}
		}
		if found := s.best(p+1, next); slices.Compare(found[:], lowest[:]) < 0 {
			lowest = found
		}
		s.counts[s.topic[p]], s.total[0] = counts, total
	}
	return lowest
}

// bestLeaders returns the lowest score if each of the last lists gives one leader.
func (s *search) bestLeaders(lists [][]int32, sum score) score {
	if len(lists) == 0 {
		return sum
	}
	lowest, counts, total := score{1 << 30}, &s.counts[s.topic[len(s.topic)-len(lists)]], &s.total[0]
	for _, id := range lists[0] {
		counts[id]++
		total[id]++
		next := score{0, sum[1] + 2*counts[id] - 1, sum[2] + 2*total[id] - 1}
		if found := s.bestLeaders(lists[1:], next); slices.Compare(found[:], lowest[:]) < 0 {
			lowest = found
		}
		counts[id]--
		total[id]--
	}
	return lowest
}

func TestNoPlacementOfASmallClusterIsBetterThanThePlan(t *testing.T) {
	for seed := range uint64(1500) {
		rnd := rand.New(rand.NewPCG(seed, 0))
		n := 3 + rnd.IntN(4)
		c := scattered(rnd, n, 2+rnd.IntN(9-n))
		drained := 0
		if seed%3 > 0 { // a drain, alone or with a rebalance
			c.Brokers[0].Drain, c.Even, drained = true, seed%3 == 1, 1
		}
		r := plan(t, c)
		if len(r.Blocked) > 0 {
			continue
		}
		all, planned := search{c: c}, search{c: c}
		var lists, firsts [][]int32
		var olds []*Partition
		for topic, p := range c.partitions {
			old, least := setOf(p.Replicas), 1<<30
			var sets []int
			for set := range 1 << len(c.Brokers) {
				if bits.OnesCount(uint(set)) != len(p.Replicas) || set&drained != 0 || !c.Even && old&^drained&^set != 0 {
					continue
				}
				if n := all.crowding(set); n < least { // racks count most, and each partition has its own
					least, sets = n, []int{set}
				} else if n == least {
					sets = append(sets, set)
				}
			}
			olds = append(olds, p)
			all.old, all.topic, all.choices = append(all.old, old), append(all.topic, topic), append(all.choices, sets)
		}
		planned.old, planned.topic = all.old, all.topic
		for _, p := range c.after(r.Changes).partitions {
			planned.choices = append(planned.choices, []int{setOf(p.Replicas)})
			old, choices := olds[len(lists)].Replicas, p.Replicas
			if !c.Even && !slices.Contains(old, 1) { // a drain leaves it alone
				choices = old[:1]
			}
			lists, firsts = append(lists, choices), append(firsts, p.Replicas[:1])
		}
		if got, want := planned.best(0, score{}), all.best(0, score{}); got != want {
			t.Fatalf("seed %d: the plan scores %v, and the best placement %v\n%+v\n%+v", seed, got, want, c, r)
		}
		if got, want := all.bestLeaders(firsts, score{}), all.bestLeaders(lists, score{}); got != want {
			t.Fatalf("seed %d: the leaders score %v, and the best ones %v: %v", seed, got, want, lists)
		}
	}
}

func TestRebalanceOfUnevenRacksHasTheFewestMoves(t *testing.T) {
	tier.Gate(t)
	for seed := range uint64(60) {
		rnd := rand.New(rand.NewPCG(seed, 1))
		c := scattered(rnd, 4+rnd.IntN(8), 60)
		r := plan(t, c)
		moves, _ := c.copied(r.Changes)
		if g, fewest := c.after(r.Changes).gaps(), c.fewestMoves(); moves != fewest || g.topic > 1 || g.total > 1 {
			t.Fatalf("seed %d: %d moves leave the gaps %+v; the fewest are %d", seed, moves, g, fewest)
		}
	}
}

// troubled returns a cluster with any goals, and brokers and partitions in any state.
func troubled(seed uint64) Cluster {
	rnd := rand.New(rand.NewPCG(seed, 2))
	c := scattered(rnd, 3+rnd.IntN(7), 1+rnd.IntN(25))
	c.Even, c.Sized = rnd.IntN(2) == 0, rnd.IntN(10) == 0
	for i := range c.Brokers {
		b := &c.Brokers[i]
		b.Live = rnd.IntN(8) > 0
		b.Open, b.Drain, b.Demote = b.Live && rnd.IntN(8) > 0, rnd.IntN(6) == 0, rnd.IntN(8) == 0
		if seed%2 == 1 && rnd.IntN(2) == 0 {
			b.Room = rnd.Int64N(200)
		}
	}
	if rnd.IntN(5) == 0 {
		c.Brokers = c.Brokers[1:] // unregistered
	}
	for i := range c.Topics {
		c.Topics[i].Factor, c.Topics[i].Exempt = max(rnd.IntN(12)-6, 0), seed%3 == 0 && i%2 == 0
	}
	for _, p := range c.partitions {
		live := slices.DeleteFunc(slices.Clone(p.Replicas), func(id int32) bool { return !c.broker(id).Live })
		p.InSync, p.Pinned, p.Bytes = int32(len(live)), rnd.IntN(12) == 0, rnd.Int64N(100)
	}
	return c
}

func TestEachPartitionReachesItsGoalsOrIsBlocked(t *testing.T) {
	tier.Gate(t)
	for seed := range uint64(4000) {
		c := troubled(seed)
		r := plan(t, c)
		if !reflect.DeepEqual(r, Plan(c)) || !reflect.DeepEqual(c, troubled(seed)) {
			t.Fatalf("seed %d: Plan is no pure function", seed)
		}
		end := c.after(r.Changes)
		for i, topic := range end.Topics {
			for j, p := range topic.Partitions {
				short := topic.Factor != 0 && len(p.Replicas) != topic.Factor ||
					slices.ContainsFunc(p.Replicas, func(id int32) bool { return c.broker(id).Drain })
				blocked := slices.ContainsFunc(r.Blocked, func(b Blocked) bool { return int(b.Topic) == i && int(b.Partition) == j })
				// A lack of room can also block the repair of racks.
				if blocked != (short && !p.Pinned) && !(blocked && c.Even && seed%2 == 1) {
					t.Fatalf("seed %d: %+v of a topic with the factor %d; blocked: %v", seed, p, topic.Factor, blocked)
				}
			}
		}
		if again := Plan(end); seed%2 == 0 && len(again.Changes) > 0 {
			t.Fatalf("seed %d: a second run has %+v\n%+v\n%+v", seed, again, c, r)
		}
	}
}

// execute starts the first changes of each plan, and plans again while they run. It returns the end,
// the bytes copied, and the replicas that were moved although they had been moved there.
func execute(t *testing.T, c Cluster, batch int) (end Cluster, bytes int64, twice int) {
	arrived := map[[3]int32]bool{}
	for range 1000 {
		changes, running := plan(t, c).Changes, false
		changes = changes[:min(batch, len(changes))]
		_, copied := c.copied(changes)
		bytes += copied
		for _, change := range changes {
			for _, id := range without(c.at(change).Replicas, change.Replicas) {
				twice += int(oneIf(arrived[[3]int32{change.Topic, change.Partition, id}]))
			}
			for _, id := range without(change.Replicas, c.at(change).Replicas) {
				arrived[[3]int32{change.Topic, change.Partition, id}] = true
			}
		}
		c = c.after(changes)
		for _, p := range c.partitions {
			running, p.Pinned = running || p.Pinned, false
		}
		if len(changes) == 0 && !running {
			return c, bytes, twice
		}
		for _, change := range changes[len(changes)/2:] {
			c.at(change).Pinned = true
		}
	}
	t.Fatal("the plans do not end")
	return
}

func TestPlanningAgainMovesNoReplicaTwice(t *testing.T) {
	for seed := range uint64(100) {
		rnd := rand.New(rand.NewPCG(seed, 3))
		c := scattered(rnd, 5+rnd.IntN(5), 30)
		c.Brokers[0].Drain, c.Even = seed%3 > 0, seed%3 < 2
		for _, p := range c.partitions {
			p.Bytes = 1
		}
		fewest, _ := c.copied(Plan(c).Changes)
		if _, moves, twice := execute(t, c, 3); twice > 0 || int(moves) != fewest {
			t.Fatalf("seed %d: %d moves instead of %d, and %d replicas moved twice", seed, moves, fewest, twice)
		}
	}
}
