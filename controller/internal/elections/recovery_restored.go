package elections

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
	switch restoreObstacleOf(p.Election, outcome) {
	case emptyLog:
		all.report.MayHaveMoved++
	case unknownEpoch:
		all.report.Incomparable++
	case purgedLog:
		all.report.Purged++
	}
}

// restoreObstacle is what the known logs of a restored partition put in the way of its election.
type restoreObstacle int8

const (
	// noObstacle is that of any other partition, and of one that only waits for brokers.
	noObstacle restoreObstacle = iota
	// emptyLog suggests that the records are on other brokers. It also keeps an operator from doing without an awaited broker.
	emptyLog
	// unknownEpoch is that of the last record of a log.
	unknownEpoch
	// purgedLog has no records, and so no epoch, but ends after a log that has some.
	purgedLog
)

// restoreObstacleOf returns the obstacle of an election without a winner.
func restoreObstacleOf(e *bestlog.Election, outcome bestlog.Outcome) restoreObstacle {
	switch {
	case e.Restored == nil:
		return noObstacle
	case e.MayHaveMoved():
		return emptyLog
	case len(outcome.Awaited) > 0:
		return noObstacle
	case slices.ContainsFunc(e.Replicas, e.NeedsEpochOf):
		return unknownEpoch
	}
	return purgedLog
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
