//go:build linux

package hunt

import (
	"fmt"
	"slices"
	"testing"
)

func mustSchedule(t *testing.T, o orders) schedule {
	t.Helper()
	s, err := newSchedule(o, allKinds)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestPassHasEachHalfFaultAndOperationInEachPlace(t *testing.T) {
	for seed := range uint64(20) {
		first := map[blow]bool{}
		twice := map[*kind]bool{}
		second := map[*kind]bool{}
		for _, p := range mustSchedule(t, orders{Seed: seed}).pass(1) {
			if len(p.blows) != 2 {
				t.Fatalf("seed %d: %v is not two faults", seed, p)
			}
			a, b := p.blows[0], p.blows[1]
			first[a] = true
			second[b.kind] = true
			if a.kind == b.kind {
				twice[a.kind] = true
			}
		}

		for _, k := range allKinds {
			if k.is(clean) {
				continue
			}
			for _, target := range k.targets() {
				if !first[blow{k, target}] {
					t.Errorf("seed %d: no round begins with %v", seed, blow{k, target})
				}
			}
			if !k.isOperation() && k.hitsOneNode() && !twice[k] {
				t.Errorf("seed %d: %v never hits two nodes", seed, k)
			}
			if k.isOperation() && !k.is(upgrades) && !second[k] {
				t.Errorf("seed %d: %v never happens during a fault", seed, k)
			}
		}
	}
}

func TestRoundsArePossibleInTheirClusters(t *testing.T) {
	for seed := range uint64(20) {
		for _, p := range mustSchedule(t, orders{Seed: seed}).pass(0) {
			a, b := p.blows[0], p.blows[1]
			if !p.layout.suits(a.kind) || !p.layout.suits(b.kind) {
				t.Errorf("seed %d: %v cannot happen", seed, p)
			}
			hitsRelease := b.target == sameNode && !b.is(clean|halts)
			if p.some(released) && (p.some(copies|atAll) || hitsRelease) {
				t.Errorf("seed %d: only a release would be blamed for %v", seed, p)
			}
		}
	}
}

func TestPassCutsPowerWithoutDNSForEachWayToNameControllers(t *testing.T) {
	for seed := range uint64(20) {
		ways := map[string]bool{}
		for _, p := range mustSchedule(t, orders{Seed: seed}).pass(0) {
			if p.blows[0].name == "dns-down-for-all" && p.blows[1].kind == powerCut {
				ways[fmt.Sprint(p.layout.naming, p.layout.discovery)] = true
			}
		}
		if len(ways) != 8 {
			t.Errorf("seed %d: of names and aliases with four discoveries, only these start without DNS: %v", seed, ways)
		}
	}
}

func TestRoundDependsOnlyOnSeedAndNumber(t *testing.T) {
	round := func(seed uint64, number int) string {
		p := mustSchedule(t, orders{Seed: seed, Faults: "disk,killed"}).round(number)
		return fmt.Sprint(p, p.seed)
	}
	if want := round(7, 100); round(7, 100) != want || round(8, 100) == want || round(7, 101) == want {
		t.Errorf("round 100 of seed 7 is %s, then %s; the next is %s, and that of seed 8 is %s",
			want, round(7, 100), round(7, 101), round(8, 100))
	}
}

func TestApacheRunsAtEachDistance(t *testing.T) {
	for _, d := range []distance{local, zones, regions, continents} {
		layouts := mustSchedule(t, orders{Apache: true, Cluster: string(d)}).layouts
		if len(layouts) != 1 || layouts[0].distance != d {
			t.Errorf("-apache -cluster %s has the clusters %v", d, layouts)
		}
	}
}

func TestFiltersLimitTheRounds(t *testing.T) {
	o := orders{Faults: "disk,broker", Except: "slow", Cluster: "tls,sasl,aliases", NoBrokers: true}
	for _, p := range mustSchedule(t, o).pass(0) {
		if p.layout.security == noSecurity || p.layout.naming != byAlias {
			t.Errorf("%v has another cluster than %s", p, o.Cluster)
		}
		unwanted := func(b blow) bool { return b.name == "slow-disk" || b.is(atBroker) }
		if slices.ContainsFunc(p.blows, unwanted) {
			t.Errorf("%v has a fault that was left out", p)
		}
	}

	for _, o := range []orders{
		{Faults: "disk,dsik"}, {Except: "dsik"}, {Cluster: "tsl"}, {Faults: "proxy", Cluster: "direct"},
		{Cluster: "plain,regions"}, {Apache: true, Cluster: "proxy"},
	} {
		if _, err := newSchedule(o, allKinds); err == nil {
			t.Errorf("%+v is accepted", o)
		}
	}
}
