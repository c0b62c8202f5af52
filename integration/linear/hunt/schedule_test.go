//go:build linux

package hunt

import (
	"fmt"
	"testing"
)

func TestPassHasEachHalfFaultInEachPlace(t *testing.T) {
	for seed := range uint64(20) {
		s, err := newSchedule(seed, "", false)
		if err != nil {
			t.Fatal(err)
		}
		first, twice := map[blow]bool{}, map[*kind]bool{}
		for _, p := range s.pass(1) {
			if len(p.blows) != 2 {
				t.Fatalf("seed %d: %v is not two faults", seed, p)
			}
			a, b := p.blows[0], p.blows[1]
			first[a], twice[a.kind] = true, twice[a.kind] || a.kind == b.kind
			if p.some(released) && (p.some(copies|atAll) || b.target == sameNode && !b.is(clean|halts)) {
				t.Errorf("seed %d: only a release would be blamed for %v", seed, p)
			}
		}
		for _, k := range kinds {
			for _, target := range k.targets() {
				if !k.is(clean) && (!first[blow{k, target}] || twice[k] != k.hitsOneNode()) {
					t.Errorf("seed %d: a pass lacks %v, or %v at two nodes", seed, blow{k, target}, k)
				}
			}
		}
	}
}

func TestRoundDependsOnlyOnSeedAndNumber(t *testing.T) {
	round := func(seed uint64, number int) string {
		s, err := newSchedule(seed, "disk,killed", false)
		if err != nil {
			t.Fatal(err)
		}
		p := s.round(number)
		return fmt.Sprint(p, p.seed)
	}
	if want := round(7, 100); round(7, 100) != want || round(8, 100) == want || round(7, 101) == want {
		t.Errorf("round 100 of seed 7 is %s, then %s; the next is %s, and that of seed 8 is %s",
			want, round(7, 100), round(7, 101), round(8, 100))
	}
	if _, err := newSchedule(1, "disk,dsik", false); err == nil {
		t.Error("a filter with a typo is accepted")
	}
}
