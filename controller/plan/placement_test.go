package plan

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"yakt/controller/image"
	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
	"yakt/integration/harness/tier"
	"yakt/records"
)

// clusterOf returns an image with one broker for each element of racks. "" stands for no rack.
func clusterOf(racks []string, fenced map[int32]bool) *image.Image {
	e := new(image.Image).Edit()
	for i, rack := range racks {
		b := &records.RegisterBroker{BrokerID: int32(i), BrokerEpoch: int64(i), Fenced: fenced[int32(i)]}
		if rack != "" {
			b.Rack = &rack
		}
		e.Replay(b, int64(i))
	}
	return e.Image()
}

// drawRand returns a random source with a drawn seed.
func drawRand(t *rapid.T) *rand.Rand {
	return rand.New(rand.NewPCG(rapid.Uint64().Draw(t, "seed"), 0))
}

// spread returns the difference between the largest and the smallest count.
func spread(counts []int) int { return slices.Max(counts) - slices.Min(counts) }

// checkPlacement checks the rules of placement by a simple and slow method. It returns the numbers
// of leaders and replicas of each broker.
func checkPlacement(
	t *rapid.T, racks []string, fenced map[int32]bool, placed [][]int32, factor int,
) (leaders, replicas []int) {
	leaders = make([]int, len(racks))
	replicas = make([]int, len(racks))
	perRack := map[string]int{}
	for _, rack := range racks {
		perRack[rack]++
	}
	for n, p := range placed {
		if len(p) != factor {
			t.Fatalf("partition %d has replicas %v, want %d of them", n, p, factor)
		}
		if fenced[p[0]] {
			t.Fatalf("the fenced broker %[2]d leads partition %[1]d", n, p[0])
		}
		leaders[p[0]]++
		used := map[string]int{}
		for i, id := range p {
			if slices.Contains(p[:i], id) {
				t.Fatalf("partition %d has replicas %v, with a broker twice", n, p)
			}
			replicas[id]++
			used[racks[id]]++
		}
		// No rack has two replicas more than another rack with a free broker.
		for rack, has := range used {
			for other, size := range perRack {
				if used[other] < size && has > used[other]+1 {
					t.Fatalf("partition %d has replicas %v: rack %q has %d of them, %q only %d",
						n, p, rack, has, other, used[other])
				}
			}
		}
		// No fenced broker replaces an unfenced one of its own rack.
		for _, id := range p {
			for i, rack := range racks {
				other := int32(i)
				if fenced[id] && !fenced[other] && rack == racks[id] && !slices.Contains(p, other) {
					t.Fatalf("partition %d has replicas %v: %d is fenced, %d is not", n, p, id, other)
				}
			}
		}
	}
	return leaders, replicas
}

// withTopic returns the image with a topic whose partitions have these replicas.
func withTopic(i *image.Image, name string, placed [][]int32) *image.Image {
	e, id := i.Edit(), records.UUID{1}
	copy(id[1:], name)
	e.Replay(&records.Topic{Name: name, TopicID: id}, i.EndOffset())
	for n, p := range placed {
		e.Replay(&records.Partition{TopicID: id, PartitionID: int32(n), Replicas: p, ISR: p, Leader: p[0]}, i.EndOffset()+1+int64(n))
	}
	return e.Image()
}

// place calls the placement under test, in a cluster whose brokers hold different numbers of replicas.
func place(t *rapid.T, i *image.Image, rand *rand.Rand, partitions, factor int) [][]int32 {
	var old [][]int32
	for _, id := range rapid.SliceOfN(rapid.Int32Range(0, int32(i.NumBrokers()-1)), 0, 30).Draw(t, "old") {
		old = append(old, []int32{id})
	}
	i = withTopic(i, "old", old)
	placed, r := (&View{Image: i, Rand: rand}).place(nil, partitions, factor)
	if r != nil {
		t.Fatal(r)
	}
	return placed
}

func TestPlacementWithoutRacksIsEven(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		n := rapid.IntRange(1, 12).Draw(t, "brokers")
		factor := rapid.IntRange(1, n).Draw(t, "factor")
		racks := make([]string, n)
		placed := place(t, clusterOf(racks, nil), drawRand(t), rapid.IntRange(1, 40).Draw(t, "partitions"), factor)
		leaders, replicas := checkPlacement(t, racks, nil, placed, factor)
		if spread(leaders) > 1 || spread(replicas) > 1 {
			t.Fatalf("leaders %v, replicas %v in %v", leaders, replicas, placed)
		}
	})
}

func TestPlacementOverEqualRacksIsEven(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		n, size := rapid.IntRange(1, 6).Draw(t, "racks"), rapid.IntRange(1, 5).Draw(t, "size")
		factor := rapid.IntRange(1, n*size).Draw(t, "factor")
		var racks []string
		for i := range n * size {
			racks = append(racks, fmt.Sprint("r", i%n))
		}
		placed := place(t, clusterOf(racks, nil), drawRand(t), rapid.IntRange(1, 40).Draw(t, "partitions"), factor)
		leaders, replicas := checkPlacement(t, racks, nil, placed, factor)
		if spread(leaders) > 1 || spread(replicas) > 1 {
			t.Fatalf("leaders %v, replicas %v in %v", leaders, replicas, placed)
		}
	})
}

func TestPlacementUsesAllRacksAndAvoidsFencedBrokers(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		racks := rapid.SliceOfN(rapid.SampledFrom([]string{"", "a", "b", "c"}), 1, 12).Draw(t, "racks")
		fenced := map[int32]bool{}
		for _, id := range rapid.SliceOfN(rapid.Int32Range(0, 11), 0, 8).Draw(t, "fenced") {
			fenced[id] = true
		}
		delete(fenced, 0)
		factor := rapid.IntRange(1, len(racks)).Draw(t, "factor")
		placed := place(t, clusterOf(racks, fenced), drawRand(t), rapid.IntRange(1, 40).Draw(t, "partitions"), factor)
		leaders, _ := checkPlacement(t, racks, fenced, placed, factor)
		var unfenced []int
		for id, n := range leaders {
			if !fenced[int32(id)] {
				unfenced = append(unfenced, n)
			}
		}
		if spread(unfenced) > 1 {
			t.Fatalf("the brokers lead %v partitions", leaders)
		}
	})
}

func BenchmarkPlace(b *testing.B) {
	for _, n := range []int{3, 100, 1000} {
		var racks []string
		for i := range n {
			racks = append(racks, fmt.Sprint(i%3))
		}
		img, rand := clusterOf(racks, nil), rand.New(rand.NewPCG(1, 2))
		for _, partitions := range []int{1, 10, 1000} {
			b.Run(fmt.Sprintf("brokers=%d/partitions=%d", n, partitions), func(b *testing.B) {
				for b.Loop() {
					if _, r := (&View{Image: img, Rand: rand}).place(nil, partitions, 3); r != nil {
						b.Fatal(r)
					}
				}
			})
		}
	}
}

// TestSmallTopicsSpreadOverUnevenRacks compares the racks by their replicas and leaders for each
// broker. No rack has so many brokers that one replica of every partition is too little for it. The
// first rack of "some without" has no name. Added partitions are placed like a new topic.
func TestSmallTopicsSpreadOverUnevenRacks(t *testing.T) {
	tier.Gate(t)
	for name, test := range map[string]struct {
		sizes                            []int
		topics, partitions, factor, runs int
		leaders                          float64 // allowed ratio; there are fewer than replicas
	}{
		"one broker more":  {[]int{20, 20, 20, 20, 21}, 2000, 1, 3, 8, 1.35},
		"one broker less":  {[]int{7, 7, 7, 6}, 4000, 1, 3, 1, 1.2},
		"all differ":       {[]int{6, 5, 4, 3, 2}, 8000, 1, 3, 1, 1.2},
		"a new rack":       {[]int{5, 5, 5, 1}, 8000, 1, 3, 1, 1.2},
		"two replicas":     {[]int{8, 5, 4}, 4000, 1, 2, 1, 1.2},
		"more than racks":  {[]int{6, 8}, 4000, 1, 3, 1, 1.2},
		"some without":     {[]int{2, 6, 6, 6}, 4000, 1, 3, 1, 1.2},
		"a few partitions": {[]int{6, 5, 4, 3, 2}, 2000, 4, 3, 1, 1.2},
		"many partitions":  {[]int{6, 5, 4, 3, 2}, 40, 50, 3, 1, 1.2},
	} {
		var racks []string
		var rackOf []int
		for rack, size := range test.sizes {
			label := valueOrZero(name != "some without" || rack > 0, fmt.Sprint("r", rack))
			racks = append(racks, slices.Repeat([]string{label}, size)...)
			rackOf = append(rackOf, slices.Repeat([]int{rack}, size)...)
		}
		for seed := range uint64(test.runs) {
			v := &View{Image: clusterOf(racks, nil), Rand: rand.New(rand.NewPCG(seed, 1))}
			replicas, leaders := make([]float64, len(test.sizes)), make([]float64, len(test.sizes))
			for range test.topics {
				placed, _ := v.place(nil, test.partitions, test.factor)
				for _, p := range placed {
					for i, id := range p {
						rack := rackOf[id]
						replicas[rack] += 1 / float64(test.sizes[rack])
						leaders[rack] += valueOrZero(i == 0, 1/float64(test.sizes[rack]))
					}
				}
			}
			ratio := func(counts []float64) float64 { return slices.Max(counts) / slices.Min(counts) }
			if !(ratio(replicas) <= 1.15 && ratio(leaders) <= test.leaders) {
				t.Errorf("%s, seed %d: a broker has %.0f replicas and leads %.0f", name, seed, replicas, leaders)
			}
		}
	}
}

// TestNewBrokerFillsUpButGetsNoWholeTopic adds the last broker to a cluster that has topics, and then
// creates more, one for each request.
func TestNewBrokerFillsUpButGetsNoWholeTopic(t *testing.T) {
	for _, layout := range []string{"------", "abcabc", "abcdef", "aabbcd", "aaabbc"} {
		for _, partitions := range []int{1, 2, 7} {
			racks := strings.Split(layout, "")
			img, rand := clusterOf(racks, nil), rand.New(rand.NewPCG(1, 2))
			for n := range 30 {
				img = withTopic(img, fmt.Sprint("old", n), [][]int32{{int32(n % 5), int32((n + 1) % 5)}})
			}
			for n := range 100 {
				placed, _ := (&View{Image: img, Rand: rand}).place(nil, partitions, 2)
				if has := len(slices.DeleteFunc(slices.Concat(placed...), func(id int32) bool { return id != 5 })); has > (2*partitions+5)/6 {
					t.Fatalf("racks %s: the new broker gets more than its share of %v", layout, placed)
				}
				img = withTopic(img, fmt.Sprint("new", n), placed)
			}
			replicas, leaders := make([]int, 6), make([]int, 6)
			for id := range int32(6) {
				replicas[id], leaders[id] = img.NumReplicas(id)
			}
			if spread(replicas) > 2 || spread(leaders) > 6 {
				t.Errorf("racks %s, %d partitions: the brokers have %v replicas and lead %v", layout, partitions, replicas, leaders)
			}
		}
	}
}

func TestTopicsOfOneRequestAndAddedPartitionsSpread(t *testing.T) {
	img := withTopic(clusterOf(make([]string, 3), nil), "old", slices.Repeat([][]int32{{0, 1}}, 2))
	v, got := &View{Image: img, Rand: rand.New(rand.NewPCG(1, 2))}, make([]int, 3)
	for range 5 {
		placed, _ := v.place(nil, 1, 1)
		got[placed[0][0]]++
	}
	if !slices.Equal(got, []int{1, 1, 3}) {
		t.Errorf("five topics of one request give the brokers %v replicas", got)
	}
	v.Image = withTopic(img, "growing", [][]int32{{2}})
	topic, _ := v.Image.TopicByName("growing")
	if placed, _ := v.place(topic, 1, 1); placed[0][0] == 2 {
		t.Error("the emptiest broker gets the whole of a topic that grows")
	}
}

func TestDrainedBrokerGetsNoNewPartition(t *testing.T) {
	img, yes := clusterOf(make([]string, 3), nil), "true"
	e := img.Edit()
	e.Replay(&records.Config{
		ResourceType: image.ConfigBroker, ResourceName: stored.Resource, Name: "yakt.balance.drain.1", Value: &yes,
	}, img.EndOffset())
	v := &View{Image: e.Image(), Rand: rand.New(rand.NewPCG(1, 2))}
	if placed, r := v.place(nil, 10, 2); r != nil || slices.Contains(slices.Concat(placed...), 1) {
		t.Errorf("the replicas are %v, and the refusal is %v", placed, r)
	}
	if _, r := v.place(nil, 1, 3); r == nil || !strings.Contains(r.Message, "drain of 1 broker") {
		t.Errorf("three replicas on two brokers: %v", r)
	}

	// It would not help to undo the drain while all brokers are down.
	for b := range img.Brokers() {
		e.Replay(fenceRecord(b), img.EndOffset())
	}
	v = &View{Image: e.Image(), Rand: v.Rand}
	if _, r := v.place(nil, 1, 3); r == nil || !strings.Contains(r.Message, "All brokers are fenced") {
		t.Errorf("without a running broker: %v", r)
	}
}

func TestBrokerUnderRepairGetsOnlyTheReplicasThatNeedIt(t *testing.T) {
	const repaired = 1
	viewWithFenced := func(isFenced func(id int32) bool) *View {
		img := clusterOf(make([]string, 3), nil)
		e := img.Edit()
		repair := map[int32]bool{repaired: true}
		e.Replay(goals.State{Drain: repair, Repair: repair}.Records(img)[0], img.EndOffset())
		for b := range img.Brokers() {
			if isFenced(b.ID) {
				e.Replay(fenceRecord(b), img.EndOffset())
			}
		}
		return &View{Image: e.Image(), Rand: rand.New(rand.NewPCG(1, 2))}
	}

	for _, isDead := range []bool{true, false} {
		v := viewWithFenced(func(id int32) bool { return id == repaired && isDead })
		if placed, r := v.place(nil, 10, 2); r != nil || slices.Contains(slices.Concat(placed...), repaired) {
			t.Errorf("dead %t: two replicas go to %v with the refusal %v, expected the other brokers", isDead, placed, r)
		}
		itLeads := func(replicas []int32) bool { return replicas[0] == repaired }
		if placed, r := v.place(nil, 10, 3); r != nil || slices.ContainsFunc(placed, itLeads) {
			t.Errorf("dead %t: three replicas go to %v with the refusal %v, expected other leaders", isDead, placed, r)
		}
		if r := v.checkAssignment(0, []int32{2, repaired}, 2); r != nil {
			t.Errorf("dead %t: an assignment that names it is refused: %v", isDead, r)
		}
	}

	v := viewWithFenced(func(id int32) bool { return id != repaired })
	if placed, r := v.place(nil, 1, 3); r != nil || placed[0][0] != repaired {
		t.Errorf("the replicas go to %v with the refusal %v, expected the only unfenced broker to lead", placed, r)
	}
}
