//go:build linux

package hunt

import "testing"

func TestShardsPlayEachRoundOnce(t *testing.T) {
	for _, rounds := range []int{4, 155, 156} {
		played := 0
		for _, text := range []string{"1/4", "2/4", "3/4", "4/4"} {
			var s shard
			if err := s.parse(text); err != nil {
				t.Fatal(err)
			}
			before, last := s.bounds(rounds)
			if before != played || last <= before {
				t.Errorf("shard %s of %d rounds has %d to %d, want it to begin with %d", text, rounds, before+1, last, played+1)
			}
			played = last
		}
		if played != rounds {
			t.Errorf("the shards have %d of %d rounds", played, rounds)
		}
	}
	for _, text := range []string{"0/4", "5/4", "2", "half"} {
		if err := new(shard).parse(text); err == nil {
			t.Errorf("%q is accepted as a shard", text)
		}
	}
}
