package oracle

// This file has the rules by which a partition ends on the target of its last reassignment.

import (
	"slices"

	"yakt/controller/image"
	"yakt/records/collections"
)

const (
	ruleNewTarget        = "a new target for a running reassignment"
	ruleElectionEndsMove = "an election during a reassignment"
)

// followNewTarget derives the whole result from the earlier state and the new target.
func (p *partitionCase) followNewTarget() {
	if p.requestedReplicas() == nil || !p.old.Reassigning() {
		return
	}
	expected := *p
	expected.want = p.reassigning()
	if sameAssignment(expected.want, p.old) {
		return
	}

	hasDisk := func(id int32) bool { return !LacksDirectory(p.Before, p.old, id) }
	expected.completeIfDue(hasDisk)
	if sameAssignment(expected.want, p.want) {
		return
	}

	expected.deriveELR()
	if p.Before.ELREnabled() {
		expected.dropClaimOfAddedReplica()
	}
	expected.deriveLeader()
	p.want = expected.want

	removesReplica := len(collections.Without(p.old.Replicas, p.want.Replicas...)) > 0
	if removesReplica {
		p.want.LeaderEpoch++
	}
	if removesReplica && p.want.HasLeader() && p.Before.ELREnabled() {
		p.want.LastKnownELR = nil
	}
}

// completeAfterElection: the ISR that an election begins counts for the end of a reassignment.
func (p *partitionCase) completeAfterElection() {
	leader := p.want.Leader
	if leader != p.old.Leader && slices.Equal(p.want.ISR, []int32{leader}) {
		p.completeIfDue(func(id int32) bool { return id == leader })
	}
}

// completeIfDue ends the reassignment in the wanted state, unless it has to wait for a replica.
func (p *partitionCase) completeIfDue(hasLog func(broker int32) bool) {
	state := p.want
	target := collections.Without(state.Replicas, state.Removing...)
	isr := collections.Without(state.ISR, state.Removing...)
	awaited := state.Adding
	if len(state.Adding) < len(state.Removing) {
		awaited = slices.Concat(state.Adding, target)
	}
	keepsCopy := len(state.Removing) == 0 || slices.ContainsFunc(isr, hasLog)
	if !keepsCopy || len(collections.Without(awaited, isr...)) > 0 {
		return
	}

	p.want.Replicas = target
	p.want.ISR = isr
	p.want.ELR = collections.Without(state.ELR, state.Removing...)
	p.want.Adding = nil
	p.want.Removing = nil
	p.want.Directories = nil
	for _, id := range target {
		dir, _ := state.Directory(id)
		p.want.Directories = append(p.want.Directories, dir)
	}
}

// sameAssignment reports whether two states have, add and remove the same replicas.
func sameAssignment(a, b image.Partition) bool {
	return slices.Equal(a.Replicas, b.Replicas) && slices.Equal(a.Adding, b.Adding) && slices.Equal(a.Removing, b.Removing)
}
