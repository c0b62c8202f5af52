package planner

import (
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"yakt/integration/harness/tier"
)

func drain(b *Broker)  { b.Drain = true }
func kill(b *Broker)   { b.Open, b.Live = false, false }
func cordon(b *Broker) { b.Open = false }
func demote(b *Broker) { b.Demote = true }
func spare(b *Broker)  { b.Spare = true }
func full(b *Broker)   { b.Room = 0 }

// states has what happens to each broker, by id.
type states map[int32][]func(*Broker)

func clusterOf(racks string, with states, topics ...Topic) Cluster {
	c := Cluster{Brokers: brokers(racks), Topics: topics}
	for id, all := range with {
		for _, change := range all {
			change(&c.Brokers[id-1])
		}
	}
	return c
}

func TestOnePartition(t *testing.T) {
	for name, test := range map[string]struct {
		racks          string
		with           states
		even, noSource bool
		factor         int
		from, to       []int32
		blocked        []Reason
	}{
		"four replicas in two racks": {
			racks: "aaabb", with: states{2: {cordon}}, even: true, from: []int32{1, 2, 3, 4}, to: []int32{1, 2, 5, 4},
		},
		"a factor of four in two racks": {
			racks: "aaabb", factor: 4, from: []int32{1, 2}, to: []int32{1, 2, 4, 5},
		},
		"three brokers hold three replicas": {
			racks: "---", with: states{3: {drain}}, from: []int32{1, 2, 3}, blocked: []Reason{NoBroker},
		},
		"the only replica is dead": {
			racks: "--", with: states{1: {drain, kill}}, noSource: true, from: []int32{1}, blocked: []Reason{NoSource},
		},
		"the rest of the rack is cordoned": {
			racks: "aabb", with: states{1: {drain}, 2: {cordon}}, from: []int32{1, 3}, blocked: []Reason{NoRack},
		},
		"the rest of the rack is full": {
			racks: "aabb", with: states{1: {drain}, 2: {full}}, from: []int32{1, 3}, blocked: []Reason{NoRoom},
		},
		"a drain keeps the rack that a higher factor gains": {
			racks: "aabcc", with: states{1: {drain}, 2: {full}}, factor: 3, from: []int32{1, 3}, to: []int32{1, 3, 4},
			blocked: []Reason{NoRoom},
		},
		"a whole rack is drained": {
			racks: "aabb", with: states{1: {drain}, 2: {drain}}, from: []int32{3, 1}, to: []int32{3, 4},
		},
		"one broker for two drained ones takes the dead replica": {
			racks: "----", with: states{2: {drain}, 3: {drain, kill}}, from: []int32{1, 2, 3}, to: []int32{1, 2, 4},
			blocked: []Reason{NoBroker},
		},
		"a factor far above the brokers": {
			racks: "--", factor: 1 << 30, from: []int32{1}, to: []int32{1, 2}, blocked: []Reason{NoBroker},
		},
		"a lower factor drops the dead replica": {
			racks: "---", with: states{2: {kill}}, factor: 2, from: []int32{1, 2, 3}, to: []int32{1, 3},
		},
		"a lower factor keeps the first replica and the racks": {
			racks: "aab", factor: 2, from: []int32{1, 2, 3}, to: []int32{1, 3},
		},
		"a lower factor regains the rack of a dead replica": {
			racks: "aabb", with: states{3: {kill}}, factor: 2, from: []int32{1, 2, 3}, to: []int32{1, 4},
		},
		"a lower factor waits for the rack of a dead replica": {
			racks: "aab", with: states{3: {kill}}, factor: 2, from: []int32{1, 2, 3}, blocked: []Reason{NoRack},
		},
		"a broker without a rack comes last": {
			racks: "aab-", with: states{3: {drain}, 4: {spare}}, from: []int32{1, 3}, to: []int32{1, 2},
		},
		"but it takes what no other can": {
			racks: "ab-", with: states{2: {drain}, 3: {spare}}, from: []int32{1, 2}, to: []int32{1, 3},
		},
		"it does not stand for a rack": {
			racks: "abb-", with: states{2: {drain}, 3: {cordon}, 4: {spare}}, from: []int32{1, 2}, blocked: []Reason{NoRack},
		},
		"a demotion alone": {racks: "---", with: states{1: {demote}}, from: []int32{1, 2}},
		"a demoted broker replaces the leader": {
			racks: "---", with: states{1: {drain}, 3: {demote}}, from: []int32{1, 2}, to: []int32{2, 3},
		},
	} {
		c := clusterOf(test.racks, test.with, topicOf(test.from))
		c.Even, c.Topics[0].Factor = test.even, test.factor
		if test.noSource {
			c.Topics[0].Partitions[0].InSync = 0
		}
		var to []int32
		var blocked []Reason
		r := plan(t, c)
		for _, change := range r.Changes {
			to = change.Replicas
		}
		for _, b := range r.Blocked {
			blocked = append(blocked, b.Reason)
		}
		if !slices.Equal(to, test.to) || !slices.Equal(blocked, test.blocked) {
			t.Errorf("%s: %+v, want the replicas %v and the reasons %v", name, r, test.to, test.blocked)
		}
	}
}

func TestEmptyClustersHaveNoChanges(t *testing.T) {
	for _, c := range []Cluster{{}, clusterOf("ab", nil), clusterOf("ab", nil, Topic{}), clusterOf("", nil, topicOf([]int32{1}))} {
		c.Even, c.Sized = true, true
		if r := Plan(c); !reflect.DeepEqual(r, Result{}) {
			t.Errorf("%+v has the plan %+v", c, r)
		}
	}
}

func TestPartitionsInMostDangerGoFirstAndGetTheRoom(t *testing.T) {
	c := clusterOf("-----", states{1: {drain}, 2: {drain, kill}, 3: {full}, 4: {full}},
		topicOf([]int32{1, 3, 4}, []int32{2, 3, 4}, []int32{2, 3}))
	for _, p := range c.partitions {
		p.Bytes = 10
	}
	for room, want := range map[int64][]int32{9: nil, 19: {2}, 20: {2, 1}, 30: {2, 1, 0}} {
		c.Brokers[4].Room = room
		r := plan(t, c)
		var got []int32
		for _, change := range r.Changes {
			if slices.Contains(change.Replicas, 5) {
				got = append(got, change.Partition)
			}
		}
		if !slices.Equal(got, want) || len(r.Blocked) != 3-len(want) || len(r.Blocked) > 0 && r.Blocked[0].Reason != NoRoom {
			t.Errorf("with room for %d bytes: %+v, want moves of %v", room, r, want)
		}
	}
}

func TestRebalanceStopsBeforeADiskFillsAndSaysSo(t *testing.T) {
	c := clusterOf("---", nil, topicOf(slices.Repeat([][]int32{{1}, {2}}, 6)...))
	c.Even, c.Sized = true, true
	for _, p := range c.partitions {
		p.Bytes = 10
	}
	c.Brokers[0].Room, c.Brokers[1].Room = 10, 10
	for _, test := range []struct{ room, moves, cramped int }{{35, 2, 1}, {40, 4, 0}} {
		c.Brokers[2].Room = int64(test.room)
		r := plan(t, c)
		if len(r.Changes) != test.moves || len(r.Cramped) != test.cramped || len(r.Blocked) > 0 {
			t.Errorf("with room for %d bytes: %+v", test.room, r)
		}
	}
}

func TestDemotedBrokerStaysTheFirstReplica(t *testing.T) {
	c := clusterOf("---", states{1: {demote}}, topicOf(slices.Repeat([][]int32{{1, 2, 3}, {2, 1, 3}}, 4)...))
	c.Even = true
	leads := map[int32]int{}
	for _, p := range c.after(plan(t, c).Changes).partitions {
		leads[p.Replicas[0]]++
	}
	if leads[1] != 4 || leads[2] != 2 || leads[3] != 2 {
		t.Errorf("the brokers are the first replica of %v partitions", leads)
	}
}

func TestFactorAloneTouchesOnlyItsTopicAndSpreadsIt(t *testing.T) {
	crowded := slices.Repeat([][]int32{{1}}, 9)
	c := clusterOf("----", nil, topicOf(crowded...), topicOf(crowded...))
	c.Topics[1].Factor = 2
	got := map[int32]int{}
	for _, change := range plan(t, c).Changes {
		if got[change.Replicas[1]]++; change.Topic != 1 || change.Replicas[0] != 1 {
			t.Errorf("%+v", change)
		}
	}
	if got[2] != 3 || got[3] != 3 || got[4] != 3 {
		t.Errorf("the brokers get %v replicas", got)
	}
}

func TestDrainGivesTheLargePartitionToTheBrokerWithFewerBytes(t *testing.T) {
	for _, sizes := range [][]int64{{1, 50, 60, 10}, {50, 1, 60, 10}, {1, 50, 10, 60}, {50, 1, 10, 60}} {
		c := clusterOf("---", states{1: {drain}}, topicOf([]int32{1}, []int32{1}, []int32{2}, []int32{3}))
		c.Sized = true
		for i, bytes := range sizes {
			c.Topics[0].Partitions[i].Bytes = bytes
		}
		if bytes := c.after(plan(t, c).Changes).bytesByBroker(); min(bytes[2], bytes[3]) != 60 {
			t.Errorf("the sizes %v end as %v", sizes, bytes)
		}
	}
}

func TestSkewedClustersMeetTheirBounds(t *testing.T) {
	tier.Gate(t)
	checkBounds(t, grown(1, brokers("-------"), 6, 30, usualSizes, 1.5))
	c := grown(2, brokers("abcabcabcabc"), 9, 30, usualSizes, 1.5)
	checkBounds(t, c)
	c = grown(3, brokers("abcabcabcabc"), 12, 30, usualSizes, 1.5)
	c.Even, c.Brokers[0].Drain = false, true
	checkBounds(t, c)
}

func TestBytesAloneMoveOnlyIfTheyAreClearlyUneven(t *testing.T) {
	for _, test := range []struct {
		sizes []int64
		moves int
	}{{[]int64{57, 56, 44, 43}, 0}, {[]int64{60, 58, 42, 40}, 2}, {[]int64{160, 14, 13, 13}, 0}} {
		c := clusterOf("--", nil, topicOf([]int32{1}, []int32{1}, []int32{2}, []int32{2}))
		c.Even, c.Sized = true, true
		for i, bytes := range test.sizes {
			c.Topics[0].Partitions[i].Bytes = bytes
		}
		if r := plan(t, c); len(r.Changes) != test.moves {
			t.Errorf("the sizes %v: %+v, want %d moves", test.sizes, r, test.moves)
		}
	}
}

func TestLeadersOfABusyTopicStayEven(t *testing.T) {
	c := clusterOf("---", nil, topicOf(slices.Repeat([][]int32{{1, 2, 3}, {2, 3, 1}, {3, 1, 2}}, 8)...))
	c.Even, c.Topics = true, append(c.Topics, slices.Repeat([]Topic{topicOf([]int32{1, 2, 3})}, 18)...)
	r := plan(t, c)
	if busy := func(c Change) bool { return c.Topic == 0 }; slices.ContainsFunc(r.Changes, busy) || len(r.Changes) != 12 {
		t.Errorf("%+v", r)
	}
}

func TestBytesCrossRacksWhereCountsMay(t *testing.T) {
	c := clusterOf("abcd", nil, topicOf(slices.Repeat([][]int32{{1, 2, 3}, {2, 3, 4}, {3, 4, 1}, {4, 1, 2}}, 4)...))
	c.Even, c.Sized = true, true
	for i := range c.Topics[0].Partitions {
		c.Topics[0].Partitions[i].Bytes = 1 + 99*int64(oneIf(i%4 == 0))
	}
	if bytes := c.after(plan(t, c).Changes).bytesByBroker(); bytes[4] < 300 {
		t.Errorf("the brokers hold %v", bytes)
	}
}

// TestReplicasDoNotSwing plans again during a rebalance, and afterwards with other sizes. In the last
// cluster, one partition is too large for any broker to be even.
func TestReplicasDoNotSwing(t *testing.T) {
	tier.Gate(t)
	for seed := range uint64(4) {
		c, rnd := grown(seed, brokers("abcabcabc"), 6, 20, usualSizes, 1), rand.New(rand.NewPCG(seed, 0))
		if seed == 3 {
			c.Topics[0].Partitions[0].Bytes = int64(c.bytesByBroker()[1] * 2)
		}
		end, _, twice := execute(t, c, 40)
		if g := end.gaps(); twice > 0 || g.topic > 1 || g.total > 1 || g.leaders > 1 || g.bytes > 0.1 && seed != 3 {
			t.Errorf("seed %d: %d replicas moved twice, and the gaps are %+v", seed, twice, g)
		}
		for range 3 {
			drifted := end.after(nil)
			for _, p := range drifted.partitions {
				p.Bytes += int64(float64(p.Bytes) * (rnd.Float64() - 0.5) / 10)
			}
			if r := Plan(drifted); len(r.Changes) > 0 {
				t.Errorf("seed %d: sizes that differ by up to 5 %% change %d partitions", seed, len(r.Changes))
			}
		}
	}
}

// TestHugeClusterIsEvenedOutByDirectMoves has too many brokers and partitions for the exact search.
func TestHugeClusterIsEvenedOutByDirectMoves(t *testing.T) {
	tier.Gate(t)
	c := grown(1, brokers(strings.Repeat("abc", 67)[:200]), 150, 1000, usualSizes, 1)
	if n := len(newState(c).partitions) * len(c.Brokers); n < maxExactSize {
		t.Fatalf("the size is only %d", n)
	}
	end := c.after(Plan(c).Changes)
	if g, again := end.gaps(), Plan(end); g.topic > 1 || g.total > 1 || g.leaders > 1 || len(again.Changes) > 0 {
		t.Errorf("the gaps are %+v, and a second run has %d changes", g, len(again.Changes))
	}
}
