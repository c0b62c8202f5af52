package plan

import (
	"math/rand/v2"
	"testing"

	"pgregory.net/rapid"
)

func TestNewPartitionsAvoidFullBrokersInProportion(t *testing.T) {
	// Each broker's leaders and replicas are counted in percent of an equal share.
	type bounds struct{ least, most int }
	for name, test := range map[string]struct {
		racks                      []string
		used                       []int
		topics, partitions, factor int
		// replicas and leaders are those of the last broker.
		replicas, leaders bounds
	}{
		"the last below the threshold":   {nil, []int{86, 86, 86, 86, 86, 84}, 1, 60, 3, bounds{100, 120}, bounds{90, 110}},
		"the same with one replica":      {nil, []int{86, 86, 86, 86, 86, 84}, 1, 60, 1, bounds{100, 120}, bounds{100, 120}},
		"the same with small topics":     {nil, []int{86, 86, 86, 86, 86, 84}, 600, 1, 1, bounds{90, 140}, bounds{90, 140}},
		"an empty one among full ones":   {nil, []int{90, 90, 90, 90, 90, 10}, 1, 60, 3, bounds{180, 200}, bounds{90, 110}},
		"a full one among empty ones":    {nil, []int{10, 10, 10, 10, 10, 97}, 1, 60, 3, bounds{0, 7}, bounds{0, 20}},
		"a full one, and small topics":   {nil, []int{10, 10, 10, 10, 10, 97}, 600, 1, 1, bounds{0, 10}, bounds{0, 10}},
		"a full one with a mate":         {[]string{"a", "b", "c", "a", "b", "c"}, []int{10, 10, 10, 10, 10, 97}, 1, 60, 3, bounds{0, 10}, bounds{0, 30}},
		"a full one that its rack needs": {[]string{"a", "b", "c"}, []int{10, 10, 97}, 1, 60, 3, bounds{100, 100}, bounds{100, 100}},
	} {
		racks := test.racks
		if racks == nil {
			racks = make([]string, len(test.used))
		}
		v := &View{Image: clusterOf(racks, nil), Rand: rand.New(rand.NewPCG(1, 2)), Filling: map[int32]bool{}, FreePercent: map[int32]int{}}
		for id, used := range test.used {
			v.Filling[int32(id)] = used >= 85
			v.FreePercent[int32(id)] = 100 - used
		}

		last := int32(len(racks) - 1)
		var replicas, leaders int
		for range test.topics {
			placed, refusal := v.place(nil, test.partitions, test.factor)
			if refusal != nil {
				t.Fatal(refusal)
			}
			v.avoidFullBrokers(placed, nil)
			for _, ids := range placed {
				for i, id := range ids {
					if id == last {
						replicas++
					}
					if id == last && i == 0 {
						leaders++
					}
				}
			}
		}

		partitions := test.topics * test.partitions
		replicas = 100 * replicas * len(racks) / (partitions * test.factor)
		leaders = 100 * leaders * len(racks) / partitions
		if replicas < test.replicas.least || replicas > test.replicas.most {
			t.Errorf("%s: it has %d %% of an equal share of the replicas, want %v", name, replicas, test.replicas)
		}
		if leaders < test.leaders.least || leaders > test.leaders.most {
			t.Errorf("%s: it has %d %% of an equal share of the leaders, want %v", name, leaders, test.leaders)
		}
	}
}

func TestAvoidingFullBrokersKeepsRacksAndUnfencedLeaders(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		racks := rapid.SliceOfN(rapid.SampledFrom([]string{"a", "b", "c"}), 2, 9).Draw(t, "racks")
		fenced := map[int32]bool{0: rapid.Bool().Draw(t, "fenced")}
		v := &View{Image: clusterOf(racks, fenced), Rand: drawRand(t), Filling: map[int32]bool{}, FreePercent: map[int32]int{}}
		for id := range int32(len(racks)) {
			v.FreePercent[id] = rapid.IntRange(0, 40).Draw(t, "free")
			v.Filling[id] = v.FreePercent[id] <= 15
		}

		factor := rapid.IntRange(1, len(racks)).Draw(t, "factor")
		placed, refusal := v.place(nil, rapid.IntRange(1, 30).Draw(t, "partitions"), factor)
		if refusal != nil {
			t.Fatal(refusal)
		}
		v.avoidFullBrokers(placed, nil)
		checkPlacement(t, racks, fenced, placed, factor)
	})
}
