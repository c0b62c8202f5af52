package plan

// This file stands in for the last known ELR (elr_lastknown.go) in a cluster without ELR, and in a topic whose minimum is 1.
// There the last member of an ISR has the only claim. If all brokers die together, chance decides which one that is, and it may
// be the one that has lost power. Two marks of package stored let an election find the records on the others:
//   - Left is for a broker that has lately left an ISR. Its replicas are required.
//   - Crashed is for a last member that returns from an unclean shutdown, and stays in the ISR for lack of an ELR. It leads
//     only after a comparison of the logs.

import (
	"slices"

	"yakt/controller/image"
	"yakt/controller/internal/stored"
	"yakt/records"
)

// departures has the brokers that a plan takes out of such an ISR, while others stay in it.
type departures []int32

// addChange adds the brokers of a change whose record is built.
func (left *departures) addChange(c *partitionChange) {
	hasLastKnownELR := c.elrEnabled && c.rules.minISRFor(c.replicas) > 1
	// The last member keeps its claim, and an unclean election gives up the records of the other replicas on purpose.
	if hasLastKnownELR || len(c.isr) == 0 || c.electedUnclean {
		return
	}
	for _, id := range c.old.ISR {
		keepsLog := slices.Contains(c.replicas, id)
		if keepsLog && !slices.Contains(c.isr, id) && !slices.Contains(*left, id) {
			*left = append(*left, id)
		}
	}
}

// appendDepartures appends the records that mark some brokers. They belong to the operation that changes the ISRs, because the
// controllers may go down with the remaining members. Each departure renews the mark, so that its time starts again.
func (v *View) appendDepartures(recs []records.Record, left departures) []records.Record {
	if v.Inquiry == nil {
		return recs // Nobody would read or clear the marks.
	}
	for _, id := range left {
		if b, registered := v.Image.Broker(id); registered && !b.Manual() {
			recs = append(recs, stored.LeftMarks.Of(id).Set(v.NextOffset))
		}
	}
	return recs
}

// appendCrashMark appends the record that marks a broker after an unclean shutdown, if it is the last member of an ISR whose
// partition has other logs.
func (v *View) appendCrashMark(recs []records.Record, broker int32) []records.Record {
	isLastMember := func(p *image.Partition) bool { return len(p.ISR) == 1 && p.ISR[0] == broker && len(p.Replicas) > 1 }
	if v.Inquiry == nil || !v.partitionsOf(broker, isLastMember).moreThan(0) {
		return recs
	}
	return append(recs, stored.CrashedMarks.Of(broker).Set(true))
}

// hasLeftMark reports whether a broker has lately left an ISR.
func (v *View) hasLeftMark(broker int32) bool {
	_, marked := v.leftMarks.get(v.Image, stored.LeftMarks.Read)[broker]
	return marked
}

// mayHaveLostRecords reports whether a broker with a clean claim may have crashed since the partition last had a leader.
func (c *partitionChange) mayHaveLostRecords(broker int32) bool {
	return !c.old.HasLeader() && c.view.crashedMarks.get(c.view.Image, stored.CrashedMarks.Read)[broker]
}

// PruneRecentISR clears the marks that no partition without a leader needs. Of the departures it clears only those that are
// too old for an outage that begins now. Only the controller calls it.
func PruneRecentISR(v *View, expired []stored.Departure) Result {
	var result Result
	for _, id := range slices.Sorted(stored.CrashedMarks.Subjects(v.Image)) {
		if !v.anyLeaderlessOf(id, func(p *image.Partition) bool { return hasAnyClaim(p, id) }) {
			result.Records = append(result.Records, stored.CrashedMarks.Of(id).Delete())
		}
	}

	// A partition in which the broker has the claim waits for it anyway. It must not keep the mark for the broker's other
	// partitions, which may lose their leaders days later.
	for _, d := range stored.Departures(v.Image) {
		needsMark := func(p *image.Partition) bool { return !hasAnyClaim(p, d.Broker) }
		if slices.Contains(expired, d) && !v.anyLeaderlessOf(d.Broker, needsMark) {
			result.Records = append(result.Records, stored.LeftMarks.Of(d.Broker).Delete())
		}
	}
	return result
}

// anyLeaderlessOf reports whether the filter accepts a partition without a leader that has replicas on the broker and on others.
func (v *View) anyLeaderlessOf(broker int32, filter func(*image.Partition) bool) (found bool) {
	v.Image.EachLeaderlessOfBroker(broker, func(_ *image.Topic, _ int32, p *image.Partition) bool {
		found = len(p.Replicas) > 1 && filter(p)
		return !found
	})
	return found
}

// hasAnyClaim reports whether the metadata names the broker as a possible leader of a partition.
func hasAnyClaim(p *image.Partition, broker int32) bool {
	return p.InISR(broker) || slices.Contains(p.ELR, broker) || slices.Contains(p.LastKnownELR, broker)
}
