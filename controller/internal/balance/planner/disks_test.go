package planner

import (
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"yakt/integration/harness/tier"
)

// sizedTopic returns a topic with some equal partitions.
func sizedTopic(partitions int, bytes int64, replicas ...int32) Topic {
	t := topicOf(slices.Repeat([][]int32{replicas}, partitions)...)
	for i := range t.Partitions {
		t.Partitions[i].Bytes = bytes
	}
	return t
}

// withDisks returns a cluster to rebalance, whose brokers can hold these bytes.
func withDisks(c Cluster, capacities ...int64) Cluster {
	c.Even, c.Sized = true, true
	held := c.bytesByBroker()
	for i, capacity := range capacities {
		b := &c.Brokers[i]
		b.Room = capacity - int64(held[b.ID])
		b.Overfull = b.Room < 0
	}
	return c
}

// runInStages makes the changes of a plan and plans again, as the balancer does. It returns the end and the moves, and
// fails unless the first plan has foreseen all changes.
func runInStages(t *testing.T, c Cluster) (end Cluster, moves int) {
	t.Helper()
	first := Plan(c)
	var made []Change
	for range 100 {
		changes := plan(t, c).Changes
		if len(changes) == 0 {
			break
		}
		copies, _ := c.copied(changes)
		moves += copies
		made = append(made, changes...)
		c = c.after(changes)
	}

	if foreseen := slices.Concat(first.Changes, first.Later); !reflect.DeepEqual(made, foreseen) {
		t.Fatalf("%d changes were made, and %d foreseen:\n%+v\n%+v", len(made), len(foreseen), made, foreseen)
	}
	return c, moves
}

func TestSmallDiskIsRelievedAndNotFilledAgain(t *testing.T) {
	c := withDisks(clusterOf("---", nil, sizedTopic(9, 10, 1), sizedTopic(30, 5, 2, 3)), 80, 800, 800)
	r := plan(t, c)
	end, moves := runInStages(t, c)
	if held := end.bytesByBroker()[1]; held != 30 || moves != 6 || !slices.Equal(r.Cramped, []int32{1}) {
		t.Errorf("the small disk ends with %v after %d moves; the plan was %+v", held, moves, r)
	}
}

func TestNewSmallDiskIsFilledAsFarAsTheOthers(t *testing.T) {
	c := withDisks(clusterOf("---", nil, sizedTopic(110, 10, 1, 2)), 2000, 2000, 400)
	if end, _ := runInStages(t, c); end.bytesByBroker()[3] != 200 {
		t.Errorf("the brokers hold %v, although the cluster is half full", end.bytesByBroker())
	}
}

func TestOverfullDiskIsRelievedAlthoughTheCountsAreEven(t *testing.T) {
	c := withDisks(clusterOf("--", nil, sizedTopic(10, 10, 1), sizedTopic(10, 10, 2)), 60, 1000)
	c.Topics = []Topic{{Partitions: slices.Concat(c.Topics[0].Partitions, c.Topics[1].Partitions)}}
	if end, moves := runInStages(t, c); end.bytesByBroker()[1] != 60 || moves != 4 {
		t.Errorf("the brokers hold %v after %d moves", end.bytesByBroker(), moves)
	}
}

func TestSwapWaitsForTheRoomThatItNeeds(t *testing.T) {
	c := clusterOf("--", nil, Topic{Partitions: slices.Concat(sizedTopic(4, 220, 1).Partitions, sizedTopic(4, 20, 2).Partitions)})
	c = withDisks(c, 800, 800)
	if end, moves := runInStages(t, c); end.bytesByBroker()[1] != 480 || moves != 4 {
		t.Errorf("the brokers hold %v after %d moves", end.bytesByBroker(), moves)
	}

	c = withDisks(c, 800, 100)
	if r := plan(t, c); len(r.Changes)+len(r.Blocked) > 0 || len(r.Cramped) != 2 {
		t.Errorf("without room, the plan is %+v", r)
	}
}

func TestReplicasOfNearlyTheSameSizeAreNotSwapped(t *testing.T) {
	// Broker 3 gets replicas anyway, so any gain would be welcome. But the first partition keeps broker 1 above the band.
	huge := sizedTopic(1, 20_000, 1)
	huge.Exempt = true
	similar := Topic{Partitions: slices.Concat(sizedTopic(3, 2043, 1).Partitions, sizedTopic(3, 2000, 2).Partitions)}
	c := clusterOf("---", nil, huge, similar)
	c.Even, c.Sized = true, true
	if moves, _ := c.copied(plan(t, c).Changes); moves != 2 {
		t.Errorf("%d replicas move, although two make the counts even", moves)
	}
}

// TestRebalanceOfUnequalDisksEndsAsPlanned has disks from far too small to ample.
func TestRebalanceOfUnequalDisksEndsAsPlanned(t *testing.T) {
	tier.Gate(t)
	for seed := range uint64(60) {
		rnd := rand.New(rand.NewPCG(seed, 4))
		c := scattered(rnd, 3+rnd.IntN(4), 20)
		var all int64
		for _, p := range c.partitions {
			p.Bytes = 1 + rnd.Int64N(100)
			all += p.Bytes * int64(len(p.Replicas))
		}
		var capacities []int64
		for range c.Brokers {
			capacities = append(capacities, all/int64(len(c.Brokers))*(3+rnd.Int64N(30))/10)
		}
		c = withDisks(c, capacities...)

		end, _ := runInStages(t, c)
		for i, b := range end.Brokers {
			if b.Room < min(c.Brokers[i].Room, 0) {
				t.Fatalf("seed %d: broker %d is filled beyond its limit", seed, b.ID)
			}
		}
	}
}
