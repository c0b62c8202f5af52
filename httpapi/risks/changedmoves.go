package risks

// This file judges reassignments whose target is changed while they run. The former target stays a replica until the new
// reassignment ends, and a cancellation keeps it for good.

import (
	"fmt"
	"slices"
	"strings"

	"yakt/controller/report"
	"yakt/records/text/shell"
)

const (
	// FormerTargetStays says that the target of a replaced reassignment goes on copying.
	FormerTargetStays Code = "FORMER_TARGET_STAYS"
	// CancelDoesNotRestore says that a cancellation leaves other replicas than the partition had before its move, or may do so.
	CancelDoesNotRestore Code = "CANCEL_DOES_NOT_RESTORE"
)

// ofChangedMove names the former targets of a move, and the commands that remove them first.
func ofChangedMove(m report.MoveForecast) []Risk {
	if len(m.FormerTargets) == 0 {
		return nil
	}
	risk := warning(FormerTargetStays, "although the target of %s-%d changes, it stays on %s too, where the copying goes on until "+
		"the new reassignment ends",
		m.Topic, m.Partition, namedBrokers(m.FormerTargets))
	if len(m.Cancellable) > 0 {
		partition := []string{m.Topic, fmt.Sprint(m.Partition)}
		risk.Message += fmt.Sprintf("; to stop the copying on %s, run these instead of this change: `%s`, and then `%s`",
			namedBrokers(m.Cancellable), shell.Command("reassign cancel", partition),
			shell.Command("reassign start", append(partition, joinedIDs(m.Replicas))))
		// A command prints its warnings also after it has applied the change, when a cancellation would keep that target.
		risk.Message += "; once this change is applied, a reassignment back to " + joinedIDs(m.Settled) + " must take the place of the cancellation"
	}
	return []Risk{risk}
}

// ofFormerTarget returns the risks for the disks of a former target. They need no consent, because the change adds no copy to it.
func ofFormerTarget(r report.ReceiverForecast) []Risk {
	found := ofReceiver(r, "")
	for i := range found {
		found[i].NeedsConsent = false
	}
	return found
}

// leftovers warns if a cancellation keeps the target of an earlier reassignment.
func (c Cancellation) leftovers() []Risk {
	kept := without(c.Replicas, c.Adding)
	if c.Original != nil {
		if len(without(kept, c.Original)) == 0 {
			return nil
		}
		restore := shell.Command("reassign start", []string{c.Topic, fmt.Sprint(c.Partition), joinedIDs(c.Original)}, "--yes")
		return []Risk{warning(CancelDoesNotRestore, "%s-%d keeps the replicas %s, but had %s before its target was changed; `%s` restores those",
			c.Topic, c.Partition, joinedIDs(kept), joinedIDs(c.Original), restore)}
	}

	// The metadata lists a former target like an original replica. It shows as one replica too many, or by its lag.
	if len(c.Removing) <= len(c.Adding) && len(without(c.Removing, c.ISR)) == 0 {
		return nil
	}
	return []Risk{warning(CancelDoesNotRestore, "%s-%d keeps the replicas %s; if the target of its reassignment was changed, "+
		"these include the earlier target", c.Topic, c.Partition, joinedIDs(kept))}
}

// without returns the brokers of a list that another list lacks.
func without(ids, others []int32) []int32 {
	return slices.DeleteFunc(slices.Clone(ids), func(id int32) bool { return slices.Contains(others, id) })
}

// joinedIDs returns a list of brokers as the commands read it, such as 101,102.
func joinedIDs(ids []int32) string {
	var texts []string
	for _, id := range ids {
		texts = append(texts, fmt.Sprint(id))
	}
	return strings.Join(texts, ",")
}

// namedBrokers returns a text such as "broker 101" or "brokers 101,102".
func namedBrokers(ids []int32) string {
	if len(ids) == 1 {
		return "broker " + joinedIDs(ids)
	}
	return "brokers " + joinedIDs(ids)
}
