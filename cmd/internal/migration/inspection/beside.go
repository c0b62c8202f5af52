package inspection

// This file chooses the operator's next step for a cluster of combined nodes, with or without YAKt's nodes beside them.

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"yakt/cmd/internal/migration/agreement"
	"yakt/cmd/internal/migration/combined"
	"yakt/cmd/internal/migration/takeover"
)

const (
	// lastResortBeside ends the steps that may not lead on.
	lastResortBeside = `If that does not help, see "When the election cannot finish" in docs/migrate/combined-nodes.md.`
	// seeLostVolumes ends the steps after one side has lost its directories.
	seeLostVolumes = `see "When directories are lost" in docs/migrate/combined-nodes.md.`
)

// nextBeside is NextStep for combined nodes, and YAKt's nodes beside them. The most urgent step comes first.
func (r *Report) nextBeside() (step string, complete bool) {
	_, hasHandedBack := r.findYAKtNode(agreement.HandedBack)
	if hasHandedBack && r.Active == takeover.Apache {
		return "The combined nodes lead again. Stop and disable YAKt's nodes. To take over once more instead, " +
			"restart each YAKt node that has rolled back." + r.adviceOnRegistrations(), false
	}
	if leader, ok := r.find(func(c Controller) bool { return c.leadsAnotherLog }); ok {
		return r.nextForAnotherLog(leader), false
	}
	if r.Active == "" {
		return r.nextWithoutLeader(), false
	}

	// Such a broker does not follow either, but neither the network nor a restart would help it.
	if len(r.Lost) > 0 {
		return fmt.Sprintf("The metadata log of the brokers %s is ahead of YAKt's. Do not restart them, and see \"Continue from the copy "+
			"of a broker\" in docs/migrate/combined-nodes.md.", idList(r.Lost)), false
	}
	if step, ok := r.nextForAbsentCombinedNode(); ok {
		return step, false
	}
	if step, ok := r.nextForAbsentYAKtNode(); ok {
		return step, false
	}
	if step, ok := r.nextWhileUnderWay(); ok {
		return step, false
	}

	if r.Active == takeover.RoleYAKt {
		return r.nextAfterTakeOver()
	}
	if withLog, ok := r.findYAKtNode(takeover.RoleYAKt); ok {
		return fmt.Sprintf("The combined nodes lead, and node %d has missed the rollback. Stop it, "+
			"or restore its connection to the combined nodes so that it rolls back too.", withLog.NodeID), false
	}
	return r.nextBeforeTakeOver(), false
}

// adviceOnRegistrations returns further sentences if a rollback has left registrations behind, and otherwise nothing.
func (r *Report) adviceOnRegistrations() string {
	if len(r.leftRegistered) == 0 {
		return ""
	}
	return " " + combined.UnregisterAdvice(r.leftRegistered)
}

// nextForAnotherLog returns the step for a combined node that leads another log than that of YAKt's nodes.
func (r *Report) nextForAnotherLog(leader Controller) string {
	finding := fmt.Sprintf("The combined node at %s leads a log that has diverged from YAKt's. If this lasts, "+
		"that node has lost its directory, or was reformatted. ", leader.Address)

	// While any broker follows YAKt, its directories have the metadata of a cluster that is in use.
	if r.Active == takeover.RoleYAKt && len(r.Followed) > 0 {
		return finding + "Stop each combined node that does not follow YAKt, and " + seeLostVolumes
	}
	return finding + "Start the combined nodes on their original directories, and never on older copies. " +
		"To give up the old metadata and keep the cluster that they have now " +
		"formed, stop YAKt's nodes, move YAKt's directories elsewhere, and start YAKt's nodes again; " + seeLostVolumes
}

// nextWithoutLeader returns the next step while neither side has a leader.
func (r *Report) nextWithoutLeader() string {
	if !r.yaktNodeResponded {
		return "Start the controllers that are down. If YAKt has taken over, only its nodes can lead: start them with the " +
			"same flags and directories as before, and add their addresses to --server."
	}
	if step, ok := r.nextForAbsentYAKtNode(); ok {
		return step
	}

	forAbsent, anyIsAbsent := r.nextForAbsentCombinedNode()
	forLoss, mayHaveLoss := r.nextForLostQuorum()
	underWay, isUnderWay := r.nextWhileUnderWay()
	switch {
	case anyIsAbsent && mayHaveLoss && !isUnderWay:
		// Only a leader can tell a plain broker from a combined node that is down.
		return forAbsent + " If that node is only a broker by now: " + forLoss
	case anyIsAbsent:
		return forAbsent
	case isUnderWay:
		return underWay
	case mayHaveLoss:
		return forLoss
	}

	candidate, anyWaits := r.bestCandidate()
	if !anyWaits {
		return "Wait until the combined nodes have elected a leader. YAKt's nodes have rolled back."
	}
	return fmt.Sprintf("If the combined nodes elect no leader within seconds, run `yakt migrate take-over --server %s --yes`. %s",
		candidate.Address, lastResortBeside)
}

// nextForLostQuorum returns the step if all of YAKt's nodes run, but may have lost too many directories to get a leader.
func (r *Report) nextForLostQuorum() (step string, found bool) {
	if _, anyHasLog := r.findYAKtNode(takeover.RoleYAKt); anyHasLog {
		return "Wait until YAKt's nodes have a leader; their /readyz says why they have none. If a majority of them has lost " +
			"its directories, " + seeLostVolumes, true
	}

	if candidate, anyWaits := r.bestCandidate(); anyWaits && candidate.facts.Epoch == 0 {
		return "None of YAKt's nodes has a log. If YAKt has not taken over, wait until the combined nodes have a leader. " +
			"Otherwise start YAKt's nodes on their original data directories, and never on older copies. " +
			"If the directories are lost, import a broker's metadata log; " + seeLostVolumes, true
	}
	return "", false
}

// nextWhileUnderWay returns the step during a rollback or a take-over, which only needs time.
func (r *Report) nextWhileUnderWay() (step string, found bool) {
	if _, ok := r.findYAKtNode(agreement.HandingBack); ok {
		return "Keep YAKt's nodes running until the combined nodes have a leader; see the lines above.", true
	}
	if c, ok := r.find(func(c Controller) bool { return c.takingOver }); ok {
		return fmt.Sprintf("Wait until node %d has taken over; see its line above. %s", c.NodeID, lastResortBeside), true
	}
	return "", false
}

// nextForAbsentCombinedNode returns the step for a combined node that is down or cut off, if there is one.
func (r *Report) nextForAbsentCombinedNode() (step string, found bool) {
	absent, found := r.find(func(c Controller) bool {
		isCutOff := r.Active != "" && !c.facts.Follows
		return c.Combined && (c.Runs != takeover.Apache || isCutOff)
	})
	switch {
	case !found:
		return "", false
	case absent.NodeID < 0:
		return fmt.Sprintf("Start the combined node at %s, or restore the network to it.", absent.Address), true
	case absent.Runs == takeover.Apache && r.Active == takeover.RoleYAKt:
		return fmt.Sprintf("Node %d runs, but does not fetch from the leader; restore the network to it. If it was reformatted, %s",
			absent.NodeID, seeLostVolumes), true
	}
	return fmt.Sprintf("Start node %d, or restore the network to it.", absent.NodeID), true
}

// nextForAbsentYAKtNode returns the step for a node of YAKt that does not answer, if there is one.
func (r *Report) nextForAbsentYAKtNode() (step string, found bool) {
	down, found := r.findYAKtNode(agreement.Silent)
	if !found {
		return "", false
	}
	return fmt.Sprintf("Start YAKt's node at %s with the same flags and directory as before, or restore the "+
		"network to it.", down.Address), true
}

// nextBeforeTakeOver returns the next step while Apache leads, and no node of YAKt has a log of its own.
func (r *Report) nextBeforeTakeOver() string {
	candidate, anyWaits := r.bestCandidate()
	if !anyWaits {
		return "Nothing, if the cluster stays with Apache's controllers. To migrate, start YAKt's nodes beside the combined nodes, " +
			"as in docs/migrate/combined-nodes.md, and repeat this command with a YAKt node as --server." + r.adviceOnRegistrations()
	}

	if blocked, ok := r.find(func(c Controller) bool { return c.facts.Blocks }); ok {
		return fmt.Sprintf("Node %d is not ready; see its line above.", blocked.NodeID)
	}
	return fmt.Sprintf("Run `yakt migrate take-over --server %s`, and then the same with --yes.", candidate.Address)
}

// bestCandidate returns the waiting node with the newest copy of the log, which has the best chance in the election.
func (r *Report) bestCandidate() (candidate Controller, anyWaits bool) {
	candidate, anyWaits = r.findYAKtNode(takeover.Waiting)
	for _, c := range r.Controllers {
		if c.Runs == takeover.Waiting && c.facts.Epoch > candidate.facts.Epoch {
			candidate = c
		}
	}
	return candidate, anyWaits
}

// nextAfterTakeOver returns the next step while YAKt leads. The migration is complete once all of its nodes vote, all
// brokers follow, and no combined node is left.
func (r *Report) nextAfterTakeOver() (step string, complete bool) {
	var stillCombined []int32
	for _, c := range r.Controllers {
		if c.Combined {
			stillCombined = append(stillCombined, c.NodeID)
		} else if !c.Votes {
			return strings.ReplaceAll(stepTexts[agreement.AwaitVote], "{node}", strconv.Itoa(int(c.NodeID))), false
		}
	}

	step, complete = r.nextForBrokers()
	if !complete || len(stillCombined) == 0 {
		return step, complete
	}
	return fmt.Sprintf("YAKt runs the cluster. These nodes are still combined, so you can still roll back: %s. "+
		"Once you decide to keep YAKt, restart them one at a time with the lines above, and keep their old properties files. "+
		"Before that, give any other broker the new controllers' addresses.", idList(stillCombined)), false
}

// find returns the first controller that meets a condition.
func (r *Report) find(condition func(Controller) bool) (Controller, bool) {
	i := slices.IndexFunc(r.Controllers, condition)
	if i < 0 {
		return Controller{}, false
	}
	return r.Controllers[i], true
}

// findYAKtNode returns the first controller with a role, among those that are no combined nodes.
func (r *Report) findYAKtNode(role takeover.Role) (Controller, bool) {
	return r.find(func(c Controller) bool { return !c.Combined && c.Runs == role })
}
