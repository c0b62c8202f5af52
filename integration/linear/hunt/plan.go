//go:build linux

package hunt

import (
	"fmt"
	"slices"
	"time"
)

// target says which controller a fault hits. A round finds it when the fault begins. For a second
// fault, leader and follower choose among the nodes that the first has spared.
type target string

const (
	theLeader target = "the leader"
	aFollower target = "a follower"
	sameNode  target = "the same node"
	// noTarget is for a kind of fault that says itself whom it hits.
	noTarget target = ""
)

// blow is a fault or an operation in a plan.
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
	layout layout
	// blows has one or two elements, and pause is the time between them.
	blows []blow
	pause time.Duration
	// seed is for the choices that depend on the state of the cluster.
	seed uint64
}

func (p plan) String() string {
	if len(p.blows) == 1 {
		return fmt.Sprintf("%v (%v)", p.blows[0], p.layout)
	}
	return fmt.Sprintf("%v, and after %v %v (%v)", p.blows[0], p.pause, p.blows[1], p.layout)
}

// some reports whether a fault of the plan has one of the traits.
func (p plan) some(t trait) bool {
	return slices.ContainsFunc(p.blows, func(b blow) bool { return b.is(t) })
}

// only reports whether each fault of the plan has one of the traits.
func (p plan) only(t trait) bool {
	return !slices.ContainsFunc(p.blows, func(b blow) bool { return !b.is(t) })
}

// combine reports whether a blow may follow another.
func combine(first, second blow) bool {
	same := second.target == sameNode
	firstHasOneNode := first.hitsOneNode() || first.is(atNewNode)
	switch {
	case same && !(firstHasOneNode && second.hitsOneNode()):
		return false
	case same && first.kind == second.kind:
		return false // It would change nothing.
	case same && first.is(halts) && !second.is(copies):
		return false // The same.
	case first.is(atEveryServer):
		return false // No server is left to hit.
	case first.is(atBroker) && second.is(atBroker|atEveryServer):
		return false // Writes need two of the three brokers.
	case second.is(released | upgrades):
		return false // These come first, so that the cases below see them.
	case first.isOperation():
		return mayFollowOperation(first, second)
	case second.isOperation():
		return mayPrecedeOperation(first, second)
	case first.is(copies) && second.is(copies):
		return !same && first.hitsOneNode() && second.hitsOneNode() // Each node has one spare machine.
	case first.is(released):
		// A release keeps its old faults, so it gets none that only it would be blamed for.
		return !second.is(copies|atAll) && (!same || second.is(clean|halts))
	}
	return first.kind != second.kind || first.hitsOneNode()
}

func mayFollowOperation(operation, second blow) bool {
	if operation.is(upgrades) {
		return second.is(clean) // The nodes that are not upgraded yet keep their old faults.
	}
	// An operator does one thing at a time. A volume's snapshot from before an operation may belong to
	// a member or a quorum that no longer exists, and nothing is promised for that.
	return !second.isOperation() && !second.is(copies|rewinds)
}

func mayPrecedeOperation(first, operation blow) bool {
	if first.is(copies | rewinds | released) {
		return false
	}
	if operation.is(rebuilds) {
		return !first.disturbs() // The hunt has to know that the new quorum gets the whole ledger.
	}
	return !operation.is(stepwise) || !first.disturbs()
}
