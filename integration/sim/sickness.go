package sim

// This file models sick brokers, which send heartbeats but keep clients from writing, and the faults that only look like
// that. The scenario Sickness (sickbrokers.go) has them.

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"yakt/controller/image"
)

const (
	// catchUpRecords is what a follower fetches in a round. Producers write one, so a restarted broker needs half as long
	// to catch up as it was away.
	catchUpRecords = 3
	// shrinkInterval is the time between two checks of a leader for followers that lag, as in Apache's brokers.
	shrinkInterval = lagTime / 2
)

// sickness is what is wrong with the process of a broker. A restart cures it.
type sickness struct {
	// diskHung keeps the broker from writing, copying and serving records. It goes on believing that it leads.
	diskHung bool
	// stuck says that a change of the broker's partitions waits for that disk. No later metadata is applied.
	stuck bool
	// threadsBlocked says that the hung disk also keeps the broker from answering controllers and from changing ISRs.
	threadsBlocked bool
	// metadataHung keeps the broker from fetching the metadata log. Its partitions work by the metadata that it has.
	metadataHung bool
	// roundsPerRecord is how long each follower of an overloaded leader needs for one record. It is 0 without overload.
	roundsPerRecord int
}

// ailment is a fault that lasts until the scenario ends it.
type ailment struct {
	name string
	// begin starts the fault, and returns the function that ends it.
	begin func(w *world, victim *broker) (heal func())
	// stalls says that the victim stops applying metadata.
	stalls bool
	// longestOutage is the time in which the policy must restore writes, if nothing else goes wrong.
	longestOutage time.Duration
}

// sicknesses are the faults for which a broker is to be demoted.
var sicknesses = []ailment{
	{name: "a data disk hangs", begin: (*world).hangDisk, stalls: true, longestOutage: 2 * time.Minute},
	{name: "followers cannot reach a leader", begin: (*world).cutFollowersOff, longestOutage: time.Minute},
	{name: "a broker is cut off from all others", begin: (*world).isolateBroker, longestOutage: time.Minute},
}

// lookalikes also stall a broker or make a leader drop its followers, but a demotion is no cure for them.
var lookalikes = []ailment{
	{name: "a metadata log hangs", begin: (*world).hangMetadata},
	{name: "the brokers are split into two groups", begin: (*world).splitBrokers},
	{name: "two followers get no records from anybody", begin: (*world).starveFollowers},
	{name: "a leader is overloaded", begin: (*world).overloadLeader},
	{name: "the followers of a leader are throttled", begin: (*world).throttleFollowers},
}

func (w *world) beginAilment(a ailment, victim *broker) (heal func()) {
	w.count("faults")
	w.count(a.name)
	w.tell("%s (broker %d)", a.name, victim.id)
	end := a.begin(w, victim)
	return func() {
		w.tell("no longer: %s (broker %d)", a.name, victim.id)
		end()
	}
}

func (w *world) hangDisk(b *broker) (heal func()) {
	b.sickness.diskHung = b.serves()
	hangs := true
	w.after(w.upToOneOf(time.Second, lagTime), func() { // Each write takes another handler.
		if hangs {
			b.sickness.threadsBlocked = b.sickness.diskHung
		}
	})
	if w.plot.IntN(2) == 0 { // The broker then gets stuck before its leaders drop it.
		w.sick.topics++
		w.sendCreation(newTopic(topicName(w.sick.topics, len(w.brokers), 3)))
	}
	return func() {
		hangs = false
		b.sickness.diskHung = false
		b.sickness.stuck = false
		b.sickness.threadsBlocked = false
	}
}

func (w *world) hangMetadata(b *broker) (heal func()) {
	b.sickness.metadataHung = b.serves()
	return func() { b.sickness.metadataHung = false }
}

func (w *world) cutFollowersOff(leader *broker) (heal func()) {
	return cutLinks(w.brokersExcept(leader), []*broker{leader})
}

func (w *world) isolateBroker(b *broker) (heal func()) { return w.cutBothWays([]*broker{b}) }

// splitBrokers parts two brokers from the others. Of three brokers, that isolates the third.
func (w *world) splitBrokers(b *broker) (heal func()) { return w.cutBothWays(w.withAnother(b)) }

func (w *world) starveFollowers(b *broker) (heal func()) {
	return cutLinks(w.withAnother(b), w.brokers)
}

func (w *world) overloadLeader(b *broker) (heal func()) {
	b.sickness.roundsPerRecord = 2 + w.plot.IntN(11)
	return func() { b.sickness.roundsPerRecord = 0 }
}

// throttleFollowers leaves a throttle behind that lets nothing through, for the partitions that a broker leads.
func (w *world) throttleFollowers(leader *broker) (heal func()) {
	var topics []string
	for t := range w.oracle.head.Stable().Topics() {
		var entries []string
		for id, p := range t.Partitions() {
			if p.Leader != leader.id {
				continue
			}
			for _, follower := range without(p.Replicas, []int32{leader.id}) {
				entries = append(entries, fmt.Sprint(id, ":", follower))
			}
		}
		if len(entries) > 0 {
			topics = append(topics, t.Name)
			w.throttle("follower", t.Name, strings.Join(entries, ","), 1)
		}
	}
	return func() {
		for _, topic := range topics {
			w.setConfig(image.ConfigTopic, topic, throttledReplicas, "")
		}
	}
}

func (w *world) brokersExcept(some ...*broker) []*broker { return without(w.brokers, some) }

// withAnother returns a broker together with one that it draws.
func (w *world) withAnother(b *broker) []*broker {
	others := w.brokersExcept(b)
	return []*broker{b, others[w.plot.IntN(len(others))]}
}

// cutBothWays stops all replication between a group and the other brokers.
func (w *world) cutBothWays(group []*broker) (heal func()) {
	others := w.brokersExcept(group...)
	healInbound := cutLinks(group, others)
	healOutbound := cutLinks(others, group)
	return func() {
		healInbound()
		healOutbound()
	}
}

// cutLinks keeps some followers from fetching from some leaders. A link that two faults have cut needs both to heal.
func cutLinks(followers, leaders []*broker) (heal func()) {
	for _, f := range followers {
		for _, leader := range leaders {
			f.cannotFetchFrom = append(f.cannotFetchFrom, leader.id)
		}
	}
	return func() {
		for _, f := range followers {
			for _, leader := range leaders {
				i := slices.Index(f.cannotFetchFrom, leader.id)
				f.cannotFetchFrom = slices.Delete(f.cannotFetchFrom, i, i+1)
			}
		}
	}
}

// beginApplying reports whether the broker gets through the changes up to an image. A hung disk stops it at the first
// change of its own partitions.
func (b *broker) beginApplying(img *image.Image) bool {
	s := &b.sickness
	if s.diskHung && !s.stuck {
		img.EachPartition(func(t *image.Topic, id int32, p *image.Partition) bool {
			r := b.storage.replica(partitionKey{t.ID, id})
			s.stuck = p.HasReplica(b.id) && (r == nil || p.PartitionEpoch > r.state.PartitionEpoch)
			return !s.stuck
		})
	}
	isBusy := b.w.now < b.applyingUntil && b.storage.applied != nil
	return !s.stuck && !isBusy
}

// appliedOffset returns the offset of the last record of the metadata log that the broker has applied.
func (b *broker) appliedOffset() int64 {
	if b.w.sick != nil && b.storage.applied != nil {
		return b.storage.applied.EndOffset() - 1
	}
	return b.follower.image.EndOffset() - 1
}

// fetchLimitAmongSick is fetchLimit in the scenario Sickness. A follower's own throttle also applies in the ISR, as soon as
// the follower lags.
func (b *broker) fetchLimitAmongSick(r *replica) int {
	limit := min(catchUpRecords, b.share("follower", r, func(*replica) bool { return true }))
	rounds := b.w.broker(r.state.Leader).sickness.roundsPerRecord
	switch {
	case rounds == 0:
		return limit
	case int(b.w.now/round)%rounds == 0:
		return min(limit, 1)
	}
	return 0
}

// getsRecord reports whether a producer's record reaches the log of a leader in this round.
func (b *broker) getsRecord(r *replica) bool {
	isIdle := b.w.sick != nil && b.w.sick.idle[r.key]
	return !b.w.scripted && !isIdle && !b.sickness.diskHung
}

// overlooksLag reports whether a leader keeps a follower that has not caught up for too long. Like Apache's, it looks only
// from time to time, and keeps one whose log is as long as its own. The other scenarios have neither idle partitions nor
// rules that depend on which followers leave together.
func (b *broker) overlooksLag(r *replica, f progress) bool {
	if b.w.sick == nil {
		return false
	}
	phase := int(b.processID[0])
	looksNow := (int(b.w.now/round)+phase)%int(shrinkInterval/round) == 0
	hasFetched := f.brokerEpoch >= 0
	return !looksNow || hasFetched && f.end == len(r.log)
}
