package policycheck

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"yakt/integration/sim/invariant"
)

// newCluster returns four brokers that have served for an hour, with half-empty disks and one partition on 1 and 2.
// Only brokers 1 and 3 share a rack.
func newCluster() *Cluster {
	c := &Cluster{Now: time.Hour, Term: 1}
	for i, rack := range []string{"a", "b", "a", "c"} {
		disk := &Disk{Total: 1000, Used: 500}
		c.Brokers = append(c.Brokers, Broker{ID: int32(i + 1), Rack: rack, Disk: disk, ServingFor: time.Hour})
	}
	c.Partitions = []Partition{{Name: "orders-0", Replicas: []int32{1, 2}, ISR: []int32{1, 2}, Leader: 1, MinISR: 2, Size: 100}}
	return c
}

func fill(broker int32, used int) func(*Cluster) {
	return func(c *Cluster) { c.broker(broker).Disk.Used = used }
}

// kill lets a broker other than 1 have been dead for a while.
func kill(broker int32) func(*Cluster) {
	return func(c *Cluster) {
		b := c.broker(broker)
		b.ServingFor = 0
		b.DownFor = time.Minute
		b.FencedFor = time.Minute
		for i := range c.Partitions {
			c.Partitions[i].ISR = without(c.Partitions[i].ISR, broker)
		}
	}
}

func addPartitionOn(broker int32) func(*Cluster) {
	return func(c *Cluster) {
		c.Partitions = append(c.Partitions, Partition{Name: "other-0", Replicas: []int32{broker}, Leader: -1})
	}
}

func invariantOf(v *Violation) invariant.Invariant {
	if v == nil {
		return nil
	}
	return v.Invariant
}

// idle shows a checker an hour in which no policy does anything. each may change the cluster in each second.
func idle(c *Cluster, each func(second int)) *Violation {
	k := New()
	for second := range 3600 {
		c.Now += time.Second
		each(second)
		if v := k.Observe(c); v != nil {
			return v
		}
	}
	return nil
}

func TestIdlePoliciesAreFoundUnlessTheyMayWait(t *testing.T) {
	type changes = []func(*Cluster)
	full := fill(1, 900)
	for _, test := range []struct {
		name    string
		changes changes
		broken  invariant.Invariant
	}{
		{"all is well", nil, nil},
		{"a full disk", changes{full}, relief.invariant},
		{"a dead broker", changes{kill(2)}, repair.invariant},
		{"two dead brokers", changes{kill(2), addPartitionOn(3), kill(3)}, nil},
		{"a full disk during an outage", changes{full, addPartitionOn(4), kill(4)}, nil},
		{
			"a full disk during a repair",
			changes{full, addPartitionOn(4), kill(4), func(c *Cluster) { c.broker(4).UnderRepair = true }},
			relief.invariant,
		},
		{"room on one broker", changes{full, fill(3, 750)}, relief.invariant},
		{"room on none", changes{full, fill(3, 750), fill(4, 750)}, nil},
		{"room only in a rack that is taken", changes{kill(2), fill(4, 750)}, nil},
		{
			"room only on a broker that cannot fetch",
			changes{full, fill(3, 750), func(c *Cluster) { c.broker(4).CannotFetchFrom = []int32{1} }},
			nil,
		},
		{"a move would stop writes", changes{full, func(c *Cluster) { c.Partitions[0].MinISR = 3 }}, nil},
		{"an exempt topic", changes{kill(2), func(c *Cluster) { c.Partitions[0].Exempt = true }}, nil},
	} {
		c := newCluster()
		c.broker(1).Warned = true
		for _, change := range test.changes {
			change(c)
		}
		if v := idle(c, func(int) {}); invariantOf(v) != test.broken {
			t.Errorf("%s: the result is %+v, expected %v", test.name, v, test.broken)
		}
	}
}

func TestReliefThatCannotMoveHasToWarn(t *testing.T) {
	const silent = invariant.StalledReliefsWarn
	for _, test := range []struct {
		name   string
		each   func(c *Cluster, second int)
		broken invariant.Invariant
	}{
		{"no warning", func(*Cluster, int) {}, silent},
		{"a warning after three minutes", func(c *Cluster, second int) { c.broker(1).Warned = second > 180 }, nil},
		{"a warning for a moment in each minute", func(c *Cluster, second int) { c.broker(1).Warned = second%60 == 0 }, silent},
		{"a warning for another broker", func(c *Cluster, _ int) { c.broker(2).Warned = true }, silent},
		{"a replica leaves in each minute", func(c *Cluster, second int) { c.Partitions[0].Name = fmt.Sprint("orders-", second/60) }, nil},
		{"an operator drains the broker", func(c *Cluster, _ int) { c.broker(1).Drained = true }, nil},
	} {
		c := newCluster()
		fill(1, 900)(c)
		c.Partitions[0].Exempt = true
		if v := idle(c, func(second int) { test.each(c, second) }); invariantOf(v) != test.broken {
			t.Errorf("%s: the result is %+v, expected %v", test.name, v, test.broken)
		}
	}
}

func TestStuckMoveOwesAnotherAndStaysIfItMayHaveTheSecondCopy(t *testing.T) {
	for _, test := range []struct {
		name        string
		reassigning bool
		minISR      int
		mustStay    bool
	}{
		{"the new replica has never been in sync", true, 2, false},
		{"enough others are in sync", false, 1, false},
		{"it has been in sync, and too few others are", false, 2, true},
	} {
		c := newCluster()
		kill(2)(c)
		p := &c.Partitions[0]
		p.MinISR = test.minISR
		takenBack := *p
		k := New()
		k.running[p.Name] = runningMove{from: p.Replicas, target: 4, automatic: true}
		p.Replicas = []int32{1, 2, 4}
		p.Reassigning = test.reassigning

		if k.safeMove(c, c.broker(2)) == "" {
			t.Errorf("%s: no move is owed", test.name)
		}
		if v := k.CheckChange(c, *p, takenBack); (v != nil) != test.mustStay {
			t.Errorf("%s: taking the move back gives the violation %v, expected one: %v", test.name, v, test.mustStay)
		}
	}
}

func TestMoveIsOwedOnlyIfItFitsBesideTheCopiesToADiskThatLooksTheSame(t *testing.T) {
	for usedBeside, isOwed := range map[int]bool{500: false, 400: true} {
		c := newCluster()
		kill(2)(c)
		*c.broker(1).Disk = Disk{Total: 1000, Used: usedBeside, Incoming: 250}
		*c.broker(3).Disk = Disk{Total: 1000, Used: 900}
		*c.broker(4).Disk = Disk{Total: 1000, Used: 500}

		if move := New().safeMove(c, c.broker(2)); (move != "") != isOwed {
			t.Errorf("beside a disk with %d used, the safe move is %q, expected one: %v", usedBeside, move, isOwed)
		}
	}
}

func TestOnlyServingForLongResetsTheClockOfARepair(t *testing.T) {
	for serves, broken := range map[time.Duration]invariant.Invariant{5 * time.Second: repair.invariant, returnTime: nil} {
		c := newCluster()
		v := idle(c, func(second int) {
			kill(2)(c)
			if second%40 == 0 {
				c.broker(2).DownFor = 0
				c.broker(2).ServingFor = serves
			}
		})
		if invariantOf(v) != broken {
			t.Errorf("a broker serves for %v between its crashes: the result is %+v, expected %v", serves, v, broken)
		}
	}
}

func TestEarlyRepairIsFound(t *testing.T) {
	c := newCluster()
	k := New()
	k.Observe(c)
	kill(2)(c)
	for _, broken := range []invariant.Invariant{invariant.RepairsWaitTheirTime, nil} {
		c.Now += RepairAfter / 2
		k.Observe(c)
		if v := k.CheckRepair(2); invariantOf(v) != broken {
			t.Errorf("at %v the result is %+v, expected %v", c.Now, v, broken)
		}
	}
}

// move lets the balancer give the first partition one list of replicas after another, a minute apart. A new replica is in
// sync by the next change.
func move(c *Cluster, lists [][]int32) *Violation {
	k := New()
	for _, replicas := range lists {
		before := c.Partitions[0]
		after := before
		after.Replicas = replicas
		after.ISR = slices.DeleteFunc(slices.Clone(before.ISR), func(id int32) bool { return !slices.Contains(replicas, id) })
		if v := k.CheckChange(c, before, after); v != nil {
			return v
		}

		after.ISR = replicas
		c.Partitions[0] = after
		c.Now += time.Minute
		for i := range c.Brokers {
			c.Brokers[i].ServingFor += time.Minute
		}
	}
	return nil
}

func TestHarmfulMovesAreFound(t *testing.T) {
	type lists = [][]int32
	none := func(*Cluster) {}
	from1To3 := lists{{1, 2, 3}, {3, 2}}
	thereAndBack := slices.Concat(from1To3, lists{{3, 2, 1}, {1, 2}})
	attempt := lists{{1, 2, 3}, {1, 2}}
	sharedDisk := func(c *Cluster) {
		c.broker(4).Disk = c.broker(3).Disk
		c.broker(4).Disk.Incoming = 250
	}
	for _, test := range []struct {
		change func(*Cluster)
		lists  lists
		broken invariant.Invariant
	}{
		{none, from1To3, nil},
		{none, lists{{1, 2, 3}, {1, 3}}, invariant.PoliciesKeepRacks},
		{func(c *Cluster) { c.Partitions[0].Asked = true }, lists{{1, 2, 3}, {1, 3}}, nil},
		{none, lists{{1, 2, 4}, {4, 1}}, invariant.PoliciesKeepPreferredLeaders},
		{none, lists{{1, 2, 3}, {1, 2, 3, 4}, {1, 4, 3}, {3, 4}}, nil},
		{none, lists{{1, 2, 3}, {1, 2, 3, 4}, {1, 4, 3}, {1, 3}}, invariant.PoliciesKeepRacks},
		{none, lists{{2, 1}}, invariant.PoliciesKeepPreferredLeaders},
		{func(c *Cluster) { c.Partitions[0].MinISR = 3 }, from1To3, invariant.PoliciesStopNoWrites},
		{func(c *Cluster) { c.Partitions[0].Exempt = true }, from1To3, invariant.ExemptTopicsStay},
		{sharedDisk, from1To3, invariant.PoliciesFillNoDisk},
		{func(c *Cluster) { c.broker(3).Disk.Reservable = 250 }, from1To3, nil},
		{kill(2), lists{{1, 2, 4}}, invariant.PoliciesWaitForOutages},
		{none, thereAndBack, nil},
		{none, slices.Repeat(thereAndBack, 2), invariant.NothingSwingsBack},
		{func(c *Cluster) { c.LastFault = c.Now + 3*time.Minute }, slices.Repeat(thereAndBack, 2), nil},
		{none, slices.Repeat(attempt, maxCancellations), nil},
		{none, slices.Repeat(attempt, maxCancellations+1), invariant.FailedMovesBackOff},
	} {
		c := newCluster()
		test.change(c)
		if v := move(c, test.lists); invariantOf(v) != test.broken {
			t.Errorf("%v: the result is %+v, expected %v", test.lists, v, test.broken)
		}
	}
}
