package health

// This file keeps a remedy from destroying the only copy of some records. A broker that was down while a replica with fewer
// records became the leader truncates its log to the new leader's when it starts.

import (
	"slices"

	"yakt/controller/events"
)

// truncationWarning begins such a remedy. After the steps, it would come too late for an operator who works from the top.
const truncationWarning = "If a broker has been down since an unclean election or a disk replacement, " +
	"copy its log directories before you start it: on startup it deletes any records that the new leader does not have."

// recentLosses returns the events within the lossReportPeriod that may have lost records. Besides unclean elections, those are
// replicas with a new disk, whose election looks like a clean one.
//
// It caches the answer. A second search could run out of time, and the warning would then be missing beside the reported loss.
func (c *cluster) recentLosses() []events.Event {
	if c.losses == nil && c.facts.History != nil {
		since := c.facts.Time.Add(-lossReportPeriod)
		c.losses = append([]events.Event{}, c.facts.History.UncleanElections(since)...)
	}
	return c.losses
}

// warnOfTruncation adds the warning to the remedy of a partition, if the remedy starts a broker and records may have been lost.
// cause is the event that has led to the partition's state, however long ago, or the zero value.
func (c *cluster) warnOfTruncation(p *Partition, cause events.Event) {
	startsBroker := func(step Step) bool {
		return step.Kind == kindBroker && (step.Action == Start || step.Action == FixLogin)
	}
	if !slices.ContainsFunc(p.Steps, startsBroker) {
		return // This spares most answers a search of the history.
	}

	concernsTopic := func(loss events.Event) bool {
		return loss.Topic == p.Topic || loss.Topic == "" // An event without a topic stands for many topics.
	}
	if cause.Type == events.PartitionsUnclean || slices.ContainsFunc(c.recentLosses(), concernsTopic) {
		p.Remedy = truncationWarning + " " + p.Remedy
	}
}

// saveReplicasFirst repeats the steps that save the replicas of offline partitions in each remedy that starts a broker.
// Under Apache's controller, the start of any broker can elect an empty replica; see unelectedReplicas.
func saveReplicasFirst(checks checkList, offline remedy) {
	copyStep, needed := offline.step(CopyReplicas, kindBroker)
	if !needed {
		return
	}
	diskStep, _ := offline.step(ReturnDisk, kindBroker)

	startsBroker := func(t task) bool { return t.action == Start && t.kind == kindBroker }
	for i := range checks {
		if fix := &checks[i].fix; fix.has(startsBroker) {
			fix.add(CopyReplicas, kindBroker, copyStep.IDs...)
			fix.add(ReturnDisk, kindBroker, diskStep.IDs...)
		}
	}
}
