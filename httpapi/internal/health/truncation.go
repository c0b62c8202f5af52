package health

// This file keeps a remedy from destroying the only copy of some records. A broker that was down while a replica with fewer
// records became the leader truncates its log to the new leader's when it starts.

import (
	"yakt/controller/image"
)

// truncationWarning precedes the step that starts a broker, if remedy.startMayTruncate is set.
const truncationWarning = "If a broker has been down since an unclean election or a disk replacement, " +
	"copy its log directories before you start it: on startup it deletes any records that the new leader does not have."

// startsBroker reports whether a task is the start of a broker.
func startsBroker(t task) bool { return t.action == Start && t.kind == kindBroker }

// protectRecords prepares each check that starts a broker for the records that the start could delete. offline is the
// remedy of the offline partitions.
func (c *cluster) protectRecords(checks checkList, offline remedy) {
	for i := range checks {
		fix := &checks[i].fix
		if !fix.has(startsBroker) {
			continue
		}
		fix.startMayTruncate = len(c.topicsWithLosses()) > 0

		// Under Apache's controller, the start of any broker can elect an empty replica; see unelectedReplicas.
		// The steps that save the other replicas must then come first in each remedy.
		if copyStep, needed := offline.step(CopyReplicas, kindBroker); needed {
			diskStep, _ := offline.step(ReturnDisk, kindBroker)
			fix.add(CopyReplicas, kindBroker, copyStep.IDs...)
			fix.add(ReturnDisk, kindBroker, diskStep.IDs...)
		}
	}
}

// mayHaveLostRecords reports whether a topic is among the topicsWithLosses.
func (c *cluster) mayHaveLostRecords(topic *image.Topic) bool {
	const manyTopics = "" // An event without a topic stands for many topics.
	topics := c.topicsWithLosses()
	return topics[topic.Name] || topics[manyTopics]
}

// topicsWithLosses returns the topics that may have lost records while one of the fenced brokers was down, however long ago
// that was. Besides unclean elections, it counts replicas that have got a new disk, whose election looks like a clean one.
// It caches the answer.
func (c *cluster) topicsWithLosses() map[string]bool {
	if c.lossTopics != nil || c.facts.History == nil {
		return c.lossTopics
	}

	fenced := c.findBrokers(func(b *image.Broker) bool { return b.Fenced }).ids
	fencings := c.facts.History.LastFencings(fenced)
	downSince := c.facts.Time
	for _, id := range fenced {
		// A fencing that the history does not have gives the zero time, so the whole history is searched.
		if fencedAt := fencings.Events[id].Time; fencedAt.Before(downSince) {
			downSince = fencedAt
		}
	}

	// A broker is down for a while before it is fenced, and the elections of a fencing precede its last record.
	c.lossTopics = map[string]bool{}
	for _, loss := range c.facts.History.UncleanElections(downSince.Add(-lossReportPeriod)) {
		c.lossTopics[loss.Topic] = true
	}
	return c.lossTopics
}
