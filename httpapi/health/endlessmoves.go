package health

// This file finds the stored reassignments that no replica can end by catching up. Today's plans leave none, but metadata from
// before an upgrade can have them.

import (
	"fmt"
	"slices"
	"strings"

	"yakt/records/text/shell"
)

// isEndless reports whether the reassignment of a partition with a leader needs another request in order to end. A shadow takes no
// requests, so it reports none.
func (c *cluster) isEndless(p *partition) bool {
	if !p.Reassigning() || c.facts.Shadow {
		return false
	}

	leaves := func(broker int32) bool { return slices.Contains(p.Removing, broker) }
	awaitsLeavingReplica := slices.ContainsFunc(p.Adding, leaves)
	removesAll := len(p.Removing) == len(p.Replicas)
	if awaitsLeavingReplica || removesAll {
		return true
	}

	// Only a change of the partition completes a reassignment. If it waits for nobody, none is coming.
	keepsLog := func(broker int32) bool { return !leaves(broker) && !c.inMissingDirectory(p, broker) }
	return !slices.ContainsFunc(p.Replicas, p.reassignmentWaitsFor) && slices.ContainsFunc(p.ISR, keepsLog)
}

// addStepToEndReassignment advises to request the target again. A cancellation would be refused if only added replicas are in sync.
func (c *cluster) addStepToEndReassignment(fix *remedy, p *partition) {
	fix.add(RepeatTarget, noNode)
	if !c.visible(p.topic) {
		return
	}

	target := without(p.Replicas, p.Removing...)
	if len(target) == 0 {
		target = p.Replicas
	}
	var ids []string
	for _, broker := range target {
		ids = append(ids, fmt.Sprint(broker))
	}
	args := []string{p.topic.Name, fmt.Sprint(p.id), strings.Join(ids, ",")}
	fix.addCommand(RepeatTarget, shell.Command("reassign start", args, "--yes"))
}
