//go:build linux

package hunt

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// schedule deals rounds in passes. A round depends on nothing but the schedule and its number.
//
// In a pass, each kind of fault comes first at the leader and at a follower, each time with a second
// fault that is drawn. A fault also hits two nodes, as after a bad rollout, and an operation also comes
// second. These rounds are spread over clusters of different layouts. In each of those, the power
// is also cut during each outage of the site.
type schedule struct {
	seed    uint64
	kinds   []*kind
	layouts []layout
	// single is set if rounds have no second fault.
	single bool
}

// newSchedule returns a schedule of the kinds and layouts that the orders allow.
func newSchedule(o orders, catalog []*kind) (schedule, error) {
	wanted, err := selectKinds(catalog, o.Faults)
	if err != nil {
		return schedule{}, err
	}
	var unwanted []*kind
	if o.Except != "" {
		unwanted, err = selectKinds(catalog, o.Except)
		if err != nil {
			return schedule{}, err
		}
	}

	s := schedule{seed: o.Seed, single: o.Single}
	s.layouts, err = selectLayouts(o.Cluster)
	if err != nil {
		return schedule{}, err
	}
	if o.Apache {
		s.layouts = slices.DeleteFunc(s.layouts, func(l layout) bool { return !slices.Contains(apacheLayouts, l) })
	}

	for _, k := range wanted {
		hasLayout := slices.ContainsFunc(s.layouts, func(l layout) bool { return l.suits(k) })
		lacksServers := (o.Apache && k.is(yaktOnly)) || (o.NoBrokers && k.is(atBroker|atEveryServer))
		if hasLayout && !lacksServers && !slices.Contains(unwanted, k) {
			s.kinds = append(s.kinds, k)
		}
	}
	if len(s.kinds) == 0 {
		return schedule{}, errors.New("none of the selected faults can happen in the selected clusters")
	}
	return s, nil
}

// selectKinds returns the kinds whose names contain one of the texts in a list.
func selectKinds(catalog []*kind, filter string) ([]*kind, error) {
	var selected []*kind
	for text := range strings.SplitSeq(filter, ",") {
		matches := func(k *kind) bool { return strings.Contains(k.name, text) }
		if !slices.ContainsFunc(catalog, matches) {
			return nil, fmt.Errorf("no fault has %q in its name; these exist: %v", text, catalog)
		}
		for _, k := range catalog {
			if matches(k) && !slices.Contains(selected, k) {
				selected = append(selected, k)
			}
		}
	}
	return selected, nil
}

// round returns a plan by its number, from 1.
func (s schedule) round(number int) plan {
	index := number - 1
	for n := 0; ; n++ {
		plans := s.pass(n)
		if index < len(plans) {
			plans[index].number = number
			return plans[index]
		}
		index -= len(plans)
	}
}

// length returns the number of rounds in the first passes.
func (s schedule) length(passes int) int {
	rounds := 0
	for n := range passes {
		rounds += len(s.pass(n))
	}
	return rounds
}

// pass returns the rounds of a pass. Those of one layout follow each other, so they can share a cluster.
func (s schedule) pass(n int) []plan {
	d := newDealer(s, rand.New(rand.NewPCG(s.seed, uint64(n))))
	hasHalfFaults := slices.ContainsFunc(s.kinds, func(k *kind) bool { return !k.is(clean) })
	for _, k := range s.kinds {
		if !k.is(clean) || !hasHalfFaults || s.single {
			d.dealKind(k)
		}
	}
	if !s.single {
		d.dealPowerCuts()
	}
	return d.ordered()
}

// dealer draws the rounds of one pass.
type dealer struct {
	schedule
	rand *rand.Rand
	// candidates are all allowed layouts, in a drawn order.
	candidates []layout
	// clusters are the layouts of this pass, in the order in which they run.
	clusters []layout
	plans    []plan
}

// newDealer begins with one cluster for each pair of a naming and a discovery, because those two decide
// together which address a controller takes for its own.
func newDealer(s schedule, r *rand.Rand) *dealer {
	d := &dealer{schedule: s, rand: r, candidates: shuffled(r, s.layouts)}
	for _, l := range d.candidates {
		samePair := func(other layout) bool { return other.naming == l.naming && other.discovery == l.discovery }
		if !slices.ContainsFunc(d.clusters, samePair) {
			d.clusters = append(d.clusters, l)
		}
	}
	return d
}

// clusterFor draws a cluster that suits a kind of fault, and adds one if the pass has none.
func (d *dealer) clusterFor(k *kind) layout {
	suits := func(l layout) bool { return l.suits(k) }
	if !slices.ContainsFunc(d.clusters, suits) {
		d.clusters = append(d.clusters, d.candidates[slices.IndexFunc(d.candidates, suits)])
	}
	order := shuffled(d.rand, d.clusters)
	return order[slices.IndexFunc(order, suits)]
}

func (d *dealer) add(l layout, blows ...blow) {
	pause := time.Duration(d.rand.IntN(50)) * 100 * time.Millisecond
	d.plans = append(d.plans, plan{layout: l, blows: blows, pause: pause, seed: d.rand.Uint64()})
}

// dealKind adds the rounds that each kind gets.
func (d *dealer) dealKind(k *kind) {
	for _, t := range k.targets() {
		l := d.clusterFor(k)
		d.add(l, d.withSecond(l, blow{k, t})...)
	}
	if d.single {
		return
	}

	l := d.clusterFor(k)
	again := blow{k, pick(d.rand, k.targets())}
	if k.isOperation() {
		d.add(l, d.withFirst(l, again)...)
	} else if k.hitsOneNode() {
		d.add(l, blow{k, pick(d.rand, k.targets())}, again)
	}
}

// dealPowerCuts lets the controllers of each cluster start while their site is still without a service.
func (d *dealer) dealPowerCuts() {
	if !slices.Contains(d.kinds, powerCut) {
		return
	}
	for _, l := range d.clusters {
		for _, k := range d.kinds {
			if k.is(siteOutage) && l.suits(k) {
				d.add(l, blow{k, noTarget}, blow{powerCut, noTarget})
			}
		}
	}
}

// cleanWeight gives the few clean faults about a third of the draws for a second fault.
const cleanWeight = 5

// withSecond draws a fault to follow a blow.
func (d *dealer) withSecond(l layout, first blow) []blow {
	var possible []blow
	for _, k := range d.kinds {
		weight := 1
		if k.is(clean) {
			weight = cleanWeight
		}
		for _, t := range append(k.targets(), sameNode) {
			second := blow{k, t}
			if l.suits(k) && combine(first, second) {
				possible = append(possible, slices.Repeat([]blow{second}, weight)...)
			}
		}
	}
	if d.single || len(possible) == 0 {
		return []blow{first}
	}
	return []blow{first, pick(d.rand, possible)}
}

// withFirst draws a fault to precede a blow.
func (d *dealer) withFirst(l layout, second blow) []blow {
	var possible []blow
	for _, k := range d.kinds {
		first := blow{k, pick(d.rand, k.targets())}
		if l.suits(k) && combine(first, second) {
			possible = append(possible, first)
		}
	}
	if len(possible) == 0 {
		return d.withSecond(l, second)
	}
	return []blow{pick(d.rand, possible), second}
}

// ordered returns the rounds by cluster. An upgrade comes first, because it needs a new cluster.
func (d *dealer) ordered() []plan {
	plans := shuffled(d.rand, d.plans)
	rank := func(p plan) int {
		place := 2 * slices.Index(d.clusters, p.layout)
		if p.some(upgrades) {
			return place
		}
		return place + 1
	}
	slices.SortStableFunc(plans, func(a, b plan) int { return rank(a) - rank(b) })
	return plans
}

func pick[T any](r *rand.Rand, from []T) T { return from[r.IntN(len(from))] }

func shuffled[T any](r *rand.Rand, all []T) []T {
	all = slices.Clone(all)
	r.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all
}
