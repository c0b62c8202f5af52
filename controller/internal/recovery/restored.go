package recovery

// This file has what the rounds add for the partitions that await the logs after a restore
// (docs/design/elections.md#a-restore-trusts-no-isr).

import (
	"slices"

	"yakt/controller/image"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/internal/rules/bestlog"
	"yakt/controller/plan"
	"yakt/controller/report"
	"yakt/records/collections"
)

// restoredElections sums up those that one round has left without a leader.
type restoredElections struct {
	// evidence is for an operator who ends the waits.
	evidence evidenceCopy
	report   report.RestoreWaits
}

// add takes an election that has no winner yet. It ignores those of other partitions.
func (all *restoredElections) add(p bestlog.PendingElection, outcome bestlog.Outcome, evidence bestlog.Evidence) {
	if p.Election.Restored == nil {
		return
	}
	if all.evidence == nil {
		all.evidence = evidenceCopy{}
	}
	all.evidence[p.At] = evidence

	for _, broker := range outcome.Awaited {
		collections.Put(&all.report.Awaited, broker, all.report.Awaited[broker]+1)
	}
	switch {
	case len(outcome.Awaited) > 0:
	case p.Election.MayHaveMoved():
		all.report.MayHaveMoved++
	default:
		all.report.Incomparable++
	}
}

// WithRestoredLogs returns a copy of a view, with what is known about the logs of the partitions that wait after a restore.
func (r *Recovery) WithRestoredLogs(v *plan.View) *plan.View {
	r.mu.Lock()
	defer r.mu.Unlock()
	return withEvidence(v, r.undecided.restored.evidence.of)
}

// recordInPlace remembers that a broker still has its replica by the metadata that the controllers have lost. Once it has discarded
// that metadata, an empty log would look like that of a replica which has moved away. restore may be nil.
func (w *wait) recordInPlace(b *image.Broker, response *brokerinfo.LogAnswer, restore *image.Restore) {
	ranThroughout := restore != nil && b.Epoch < restore.Offset
	if ranThroughout && response.OtherMetadata && !slices.Contains(w.evidence.InPlace, b.ID) {
		w.evidence.InPlace = append(slices.Clip(w.evidence.InPlace), b.ID) // The writer may be reading the old list.
	}
}
