package contact

// A node quarantines itself as a copy if the other voters reach another process at its address (duplicates.go). It then
// stores that reason, and takes no part in the quorum. This file ends the quarantine, for `yakt quorum readmit`.
// The operator may be mistaken, and a real copy that votes could lose committed changes, so the node asks for evidence.

import (
	"context"
	"errors"
	"fmt"

	"yakt/raftlog/internal/protocol/phrases"
)

// errCalleeQuarantined is the failure of a call to a node that is quarantined.
var errCalleeQuarantined = errors.New(phrases.CalleeQuarantined)

// Readmit ends the quarantine of this node as a clone, for an operator. This node and the voters that reach this very
// process at its address must be a majority, and no member may object. Readmit ends no other quarantine, and does
// nothing without one.
func (m *Monitor) Readmit(ctx context.Context) error {
	if !m.isRunning() {
		return errStarting
	}

	reason := m.node.QuarantineReason()
	if reason == "" {
		return nil
	}
	if !IsCloneReason(reason) {
		return fmt.Errorf("it was not quarantined as a clone, but because %s", reason)
	}

	// A node keeps only its first reason, so a log that differs has not led to another one. If this node took part
	// again, the leader would overwrite that log before the next comparison.
	if len(m.Standing().Differing) > 0 {
		return errors.New("its committed log has diverged from another controller's")
	}
	if err := m.checkIsTheMember(ctx); err != nil {
		return err
	}

	// With the old proofs, a single new one would quarantine this node again.
	others, _ := m.otherMembers()
	for _, member := range others {
		m.forgetDuplicateProofs(member.ID)
	}
	return m.node.EndQuarantine(reason)
}

// checkIsTheMember asks all members who runs at the address of this node, which is quarantined. It returns nil if a
// majority confirms that this process does, and no member objects.
func (m *Monitor) checkIsTheMember(ctx context.Context) error {
	others, majority := m.otherMembers()

	// This request allows a callback, so each member checks this node's address before it answers.
	results := m.callAll(ctx, asPeers(others), request{})

	confirming := 1 // This node counts too.
	for i, result := range results {
		member := others[i]
		if !result.isFrom(member.ID) {
			continue
		}

		resp := result.response
		if resp.Refusal != "" {
			return fmt.Errorf("controller %d refuses it: %s", nodeID(member.ID), resp.Refusal)
		}
		// A copy that has taken the place of its original must not vote without what that one has stored.
		if resp.Acknowledged > m.node.State().LastIndex {
			return errors.New("it is missing entries that a controller with the same ids has acknowledged, " +
				"so its data directory is a clone or an old copy; stop it, and see CONTROLLER_SET_ASIDE in docs/health.md")
		}

		// The member has not refused this process, and its own call has reached a node that is quarantined.
		reachesThisProcess := resp.CallbackErr == phrases.CalleeQuarantined
		if member.Voter && reachesThisProcess {
			confirming++
		}
	}

	if confirming < majority {
		return fmt.Errorf("too few voters reach it at %s; start the other controllers, and try again", m.config.Address)
	}
	return nil
}
