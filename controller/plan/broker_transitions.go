package plan

// When a broker leaves or returns, many partitions change at once: it leaves their sets of in-sync replicas (ISR), or
// they elect another leader. This file finds those partitions and collects their records.
//
// One operation may write only so many records, so the work can take several steps
// (docs/design/log-and-writer.md#steps-are-pipelined). A function that can stop early returns an *image.Place, which is
// the topic and partition where the next step continues. Nil means that the work is done.

import (
	"cmp"
	"math"
	"slices"

	"yakt/controller/image"
	"yakt/records"
	"yakt/records/collections"
)

// A transition is a change of one broker that the image does not show yet, because its record belongs to the same
// plan. A broker id is NoLeader if it is unused.
type transition struct {
	// leaving is a broker that leads nothing any more and leaves the ISRs.
	leaving int32
	// returning is a broker that may lead, although the image still shows it as fenced.
	returning int32
	// lost is a broker that is leaving and may lack acknowledged records. So it also leaves the eligible leader
	// replicas (ELR, KIP-966).
	lost int32
	// staysActive says that the leaving broker gives up only some partitions, and is neither being fenced nor shutting down.
	staysActive bool
}

// deactivates reports whether the transition takes a broker out of service as a whole.
func (t transition) deactivates(broker int32) bool {
	return !t.staysActive && (broker == t.leaving || broker == t.lost)
}

// noTransition says that all brokers are as the image shows them.
var noTransition = transition{leaving: records.NoLeader, returning: records.NoLeader, lost: records.NoLeader}

// brokerLeaving returns the transition of a broker that gives up its partitions, but keeps its records.
func brokerLeaving(broker int32) transition {
	t := noTransition
	t.leaving = broker
	return t
}

// replicasLeaving returns the transition of a broker that gives up some partitions, and otherwise stays as it is.
func replicasLeaving(broker int32) transition {
	t := brokerLeaving(broker)
	t.staysActive = true
	return t
}

// brokerReturning returns the transition of a broker that is being unfenced.
func brokerReturning(broker int32) transition {
	t := noTransition
	t.returning = broker
	return t
}

// brokerLost returns the transition of a broker that has stopped uncleanly, and so may have lost records.
func brokerLost(broker int32) transition {
	t := noTransition
	t.lost = broker
	return t
}

// A partitionIterator calls yield for some partitions of an image until it returns false, as
// [image.Image.EachPartition] does for all.
type partitionIterator func(yield func(t *image.Topic, partition int32, p *image.Partition) bool)

// moreThan reports whether there are more than limit partitions. It counts no further than that.
func (partitions partitionIterator) moreThan(limit int) bool {
	count := 0
	partitions(func(*image.Topic, int32, *image.Partition) bool {
		count++
		return count <= limit
	})
	return count > limit
}

// partitionsOf iterates over those of the broker's partitions that the filter accepts. Its partitions are those that
// have it as their leader or last known leader, or in their ISR or ELR.
func (v *View) partitionsOf(broker int32, filter func(p *image.Partition) bool) partitionIterator {
	return v.partitionsFrom(image.Place{}, broker, filter)
}

// partitionsFrom is partitionsOf with another start. It goes from that place to the end, and then from the beginning
// to that place, so it misses no partition.
func (v *View) partitionsFrom(from image.Place, broker int32, filter func(p *image.Partition) bool) partitionIterator {
	return func(yield func(*image.Topic, int32, *image.Partition) bool) {
		v.Image.EachPartitionOfBrokerFrom(from, broker, func(t *image.Topic, id int32, p *image.Partition) bool {
			if !filter(p) {
				return true
			}
			return yield(t, id, p)
		})
	}
}

// precedes reports whether a comes before b in the order of an iteration from the beginning.
func precedes(a, b image.Place) bool {
	return a.Topic < b.Topic || (a.Topic == b.Topic && a.Partition < b.Partition)
}

// leaderlessOf iterates over the partitions without a leader that have a replica on the broker.
func (v *View) leaderlessOf(broker int32) partitionIterator {
	return func(yield func(*image.Topic, int32, *image.Partition) bool) {
		v.Image.EachLeaderlessOfBroker(broker, yield)
	}
}

// inSync returns a filter for the partitions with the broker in their ISR.
func inSync(broker int32) func(p *image.Partition) bool {
	return func(p *image.Partition) bool { return p.InISR(broker) }
}

// inSyncOrEligible returns a filter for the partitions with the broker in their ISR or ELR.
func inSyncOrEligible(broker int32) func(p *image.Partition) bool {
	return func(p *image.Partition) bool { return p.InISR(broker) || slices.Contains(p.ELR, broker) }
}

// eachChange yields the wanted state of each partition in a transition, without the leaving or lost broker in its ISR.
// It reuses one partitionChange, so yield must not keep it.
func (v *View) eachChange(
	transition transition, partitions partitionIterator, yield func(*image.Topic, *partitionChange) bool,
) {
	var currentTopic *image.Topic
	var rules topicRules
	c := &partitionChange{view: v, elrEnabled: v.Image.ELREnabled(), level: v.level()}

	partitions(func(t *image.Topic, id int32, p *image.Partition) bool {
		if t != currentTopic {
			currentTopic = t
			rules = v.topicRules(t)
		}

		c.reset(t, id, p, rules)
		c.transition = transition
		if p.InISR(transition.leaving) || p.InISR(transition.lost) {
			c.isr = collections.Without(p.ISR, transition.leaving, transition.lost)
		}
		return yield(t, c)
	})
}

// minRecordsGrowth is the least number of records for which appendTransition makes room at a time.
const minRecordsGrowth = 64

// appendTransition appends the changes of partitions that follow from a transition. A leaving broker is removed from
// the ISRs, and the partitions elect new leaders where necessary.
//
// It stops when recs has limit records. next is then the place of the first remaining partition, and otherwise nil.
// Any iteration over an image with these records finds the remaining partitions again. One that starts at next finds
// them soonest.
//
// The marks of the brokers that leave ISRs or enter a last known ELR follow those records, beyond the limit.
func (v *View) appendTransition(
	recs []records.Record, limit int, transition transition, partitions partitionIterator,
) (_ []records.Record, next *image.Place) {
	var lost lostClaims
	var left departures
	v.eachChange(transition, partitions, func(t *image.Topic, c *partitionChange) bool {
		r := c.buildRecord()
		if r == nil {
			return true
		}
		v.reportLeaving(transition)
		if len(recs) >= limit {
			next = &image.Place{Topic: t.Name, Partition: c.partition}
			return false
		}

		// Double the capacity. Left to itself, append grows a long list by a quarter, and so copies more often.
		if len(recs) == cap(recs) {
			recs = slices.Grow(recs, max(len(recs), minRecordsGrowth))
		}
		recs = append(recs, r)
		lost.addChange(c)
		left.addChange(c)
		return true
	})
	recs = v.appendMarks(recs, lost)
	return v.appendDepartures(recs, left), next
}

// reportLeaving calls OnLeave if a broker leaves in the transition.
func (v *View) reportLeaving(t transition) {
	for _, broker := range [...]int32{t.leaving, t.lost} {
		if broker != records.NoLeader && v.OnLeave != nil {
			v.OnLeave(broker)
		}
	}
}

// stepRecords returns the number of records in one step of a mass change.
func (v *View) stepRecords() int { return cmp.Or(v.Settings.StepRecords, v.StepRecords, maxRecords) }

// inLongSteps returns a copy of the view whose steps are as long as possible. It is for plans in which each further step
// would search all partitions again.
func (v *View) inLongSteps() *View {
	long := *v
	long.StepRecords = maxRecords
	return &long
}

// ElectLeaderless elects leaders for partitions that have none but could have one.
//
// Such partitions remain when an unfenced broker leads more of them than one operation may change.
// They also appear when a topic begins to allow unclean elections. The plan passes over the
// partitions once, in steps.
func ElectLeaderless(v *View) Result { return electLeaderlessFrom(v, image.Place{}) }

// electLeaderlessFrom plans the step of ElectLeaderless that begins at a place.
func electLeaderlessFrom(v *View, from image.Place) Result {
	recs, next := v.appendElectionStep(nil, from)
	if next == nil {
		return Result{Records: recs}
	}
	rest := func(v *View) Result { return electLeaderlessFrom(v, *next) }
	return Result{Records: recs, Rest: rest}
}

// appendElectionsAfter appends elections for the partitions that can have a leader once recs are written.
// [ElectLeaderless] does those that do not fit into the operation.
func (v *View) appendElectionsAfter(recs []records.Record) []records.Record {
	after := v.afterRecords(recs)
	recs, _ = after.appendElectionStep(recs, image.Place{})
	return recs
}

// appendElectionStep appends one step of elections for the partitions without a leader, from a place on. next is the
// place of the next step, or nil after the last partition.
func (v *View) appendElectionStep(recs []records.Record, from image.Place) (_ []records.Record, next *image.Place) {
	leaderless := func(yield func(*image.Topic, int32, *image.Partition) bool) {
		visit := func(t *image.Topic, id int32, p *image.Partition) bool {
			if precedes(image.Place{Topic: t.Name, Partition: id}, from) {
				return false // The earlier steps have tried these partitions.
			}
			return yield(t, id, p)
		}
		// The image counts the partitions without a leader as those of the broker NoLeader.
		v.Image.EachPartitionOfBrokerFrom(from, records.NoLeader, visit)
	}
	return v.appendElections(recs, noTransition, leaderless)
}

// appendElections appends elections for as many of some partitions as fit into a step. next is the place of the first
// one that it has not tried, or nil.
//
// Partitions that stay without a leader count towards the size of the step too, so a step is short even if a million
// of them are offline.
func (v *View) appendElections(
	recs []records.Record, transition transition, partitions partitionIterator,
) (_ []records.Record, next *image.Place) {
	room := v.stepRecords() - len(recs)
	oneStep := func(yield func(*image.Topic, int32, *image.Partition) bool) {
		partitions(func(t *image.Topic, id int32, p *image.Partition) bool {
			if room <= 0 {
				next = &image.Place{Topic: t.Name, Partition: id}
				return false
			}
			room--
			return yield(t, id, p)
		})
	}

	recs, _ = v.appendTransition(recs, math.MaxInt, transition, oneStep) // The iterator limits the step.
	return recs, next
}
