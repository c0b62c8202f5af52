//go:build linux

package hunt

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// target says which controller a fault hits. A round finds it when the fault begins. For a second
// fault, leader and follower choose among the nodes that the first has spared.
type target string

const (
	theLeader target = "the leader"
	aFollower target = "a follower"
	sameNode  target = "the same node"
	noTarget  target = "" // the kind of fault says whom it hits
)

// blow is a fault in a plan.
type blow struct {
	*kind
	target target
}

func (b blow) String() string {
	if b.target == noTarget {
		return b.name
	}
	return b.name + " at " + string(b.target)
}

// plan is a round before it runs.
type plan struct {
	number int
	blows  []blow        // one or two
	pause  time.Duration // between them
	seed   uint64        // for the choices that depend on the state of the cluster
}

func (p plan) String() string {
	if len(p.blows) == 1 {
		return p.blows[0].String()
	}
	return fmt.Sprintf("%v, and after %v %v", p.blows[0], p.pause, p.blows[1])
}

// some reports whether a fault of the plan has one of the traits.
func (p plan) some(t trait) bool {
	return slices.ContainsFunc(p.blows, func(b blow) bool { return b.is(t) })
}

// only reports whether each fault of the plan has one of the traits.
func (p plan) only(t trait) bool {
	return !slices.ContainsFunc(p.blows, func(b blow) bool { return !b.is(t) })
}

// schedule deals rounds in passes. In a pass, each kind of fault comes first three times: at the
// leader and at a follower, each with a second fault that is drawn, and at two nodes, as after a
// bad rollout. A round depends on nothing but the schedule and its number.
type schedule struct {
	seed   uint64
	kinds  []*kind
	single bool // rounds have no second fault
}

// newSchedule returns a schedule of the kinds whose names contain one of the texts in filter.
func newSchedule(seed uint64, filter string, single bool) (schedule, error) {
	s := schedule{seed: seed, single: single}
	for text := range strings.SplitSeq(filter, ",") {
		matches := func(k *kind) bool { return strings.Contains(k.name, text) }
		if !slices.ContainsFunc(kinds, matches) {
			return s, fmt.Errorf("no fault has %q in its name; these exist: %v", text, kinds)
		}
		for _, k := range kinds {
			if matches(k) && !slices.Contains(s.kinds, k) {
				s.kinds = append(s.kinds, k)
			}
		}
	}
	return s, nil
}

// length returns the number of rounds in a pass.
func (s schedule) length() int { return len(s.pass(0)) }

// round returns a plan by its number, from 1.
func (s schedule) round(number int) plan {
	p := s.pass((number - 1) / s.length())[(number-1)%s.length()]
	p.number = number
	return p
}

func (s schedule) pass(n int) []plan {
	r := rand.New(rand.NewPCG(s.seed, uint64(n)))
	var plans []plan
	add := func(blows ...blow) {
		pause := time.Duration(r.IntN(50)) * 100 * time.Millisecond
		plans = append(plans, plan{blows: blows, pause: pause, seed: r.Uint64()})
	}
	halfFaults := slices.ContainsFunc(s.kinds, func(k *kind) bool { return !k.is(clean) })
	for _, k := range s.kinds {
		if k.is(clean) && halfFaults && !s.single {
			continue
		}
		for _, t := range k.targets() {
			add(s.withSecond(r, blow{k, t})...)
		}
		if !s.single && k.hitsOneNode() {
			add(blow{k, pick(r, k.targets())}, blow{k, pick(r, k.targets())})
		}
	}
	r.Shuffle(len(plans), func(i, j int) { plans[i], plans[j] = plans[j], plans[i] })
	return plans
}

// withSecond draws a second fault. The few clean faults get about a third of the draws.
func (s schedule) withSecond(r *rand.Rand, first blow) []blow {
	var possible []blow
	for _, k := range s.kinds {
		for _, t := range append(k.targets(), sameNode) {
			if second := (blow{k, t}); combine(first, second) {
				possible = append(possible, second)
				if k.is(clean) {
					possible = append(possible, slices.Repeat([]blow{second}, 4)...)
				}
			}
		}
	}
	if s.single || len(possible) == 0 {
		return []blow{first}
	}
	return []blow{first, pick(r, possible)}
}

// combine reports whether a fault may follow another.
func combine(first, second blow) bool {
	same := second.target == sameNode
	switch {
	case same && (!first.hitsOneNode() || !second.hitsOneNode()):
		return false
	case same && (first.kind == second.kind || first.is(halts) && !second.is(copies)):
		return false // it would change nothing
	case first.is(atBroker) && second.is(atBroker):
		return false // one broker has to keep the records
	case first.is(copies) && second.is(copies):
		return !same && first.hitsOneNode() && second.hitsOneNode() // each node has one spare machine
	case second.is(released):
		return false // it comes first, so that the next case sees it
	case first.is(released):
		// A release keeps its old faults, so it gets none that only it would be blamed for.
		return !second.is(copies|atAll) && (!same || second.is(clean|halts))
	}
	return first.kind != second.kind || first.hitsOneNode()
}

func pick[T any](r *rand.Rand, from []T) T { return from[r.IntN(len(from))] }
