package demotion

// This file watches replication from outside. It asks leaders and followers where the logs of some partitions end, and compares
// two rounds. The ISR cannot show that a follower works, since one that gets nothing stays in the ISR of an idle partition.

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/records/collections"
)

// link is the way on which one broker replicates from another, for all their partitions.
type link struct{ follower, leader int32 }

func (l link) compare(o link) int {
	return cmp.Or(cmp.Compare(l.leader, o.leader), cmp.Compare(l.follower, o.follower))
}

// period is the time between two answers. What differs between them has happened within it.
type period struct{ from, to time.Time }

// advance says that a follower's log has certainly grown under a leader after some time.
type advance struct {
	leader int32
	after  time.Time
}

// links is what is known about replication after a round.
type links struct {
	// advancedUnder has, for each leader, the latest time at which a follower's log may have grown under it.
	advancedUnder map[int32]time.Time
	// advancesOf has, for each follower, its latest advance under each leader. The writer reads both for each partition of an
	// AlterPartition request, so it must not have to search the links of all brokers.
	advancesOf map[int32][]advance
	// watched has, for each leader, the period in which an advance of its followers would have been seen.
	watched map[int32]period
	// stuck has the links on which records have waited for longer than stuckAfter while nothing was copied, in order.
	stuck []link
}

// lastAdvanceUnder returns the latest time at which any follower may have copied from a leader. That is at least the
// time at which the watch began. Otherwise any leader would look unreachable just after a failover or the end of a throttle,
// when stuck links between other brokers are not known yet either.
func (ls *links) lastAdvanceUnder(leader int32, now time.Time) time.Time {
	watch, exists := ls.watched[leader]
	if !exists {
		return now
	}

	if last := ls.advancedUnder[leader]; last.After(watch.from) {
		return last
	}
	return watch.from
}

// lastAdvanceElsewhere returns a time after which a follower has certainly copied from any leader but one.
func (ls *links) lastAdvanceElsewhere(follower, except int32) (last time.Time) {
	for _, a := range ls.advancesOf[follower] {
		if a.leader != except && a.after.After(last) {
			last = a.after
		}
	}
	return last
}

// linkWatcher has the memory of the rounds.
type linkWatcher struct {
	collector *brokerinfo.Collector
	// followers has the probes of each broker.
	followers map[int32]*probeSet
	// ends has the log ends that the brokers have reported in the round before, and askedAt is when that began.
	ends    map[logID]int64
	askedAt time.Time

	// advanced has the latest period in which a follower's log has grown under a leader.
	advanced map[link]period
	watched  map[int32]period
	// waitingSince is since when records wait on a link while nothing is copied.
	waitingSince map[link]time.Time
}

// logID names a replica in one leader epoch. A log that has grown between two epochs may have done so under either leader.
type logID struct {
	brokerinfo.Replica
	leaderEpoch int32
}

// poll asks the brokers about the probes, and returns what is known afterwards.
func (w *linkWatcher) poll(img *image.Image, clock func() time.Time) *links {
	if w.collector == nil {
		return new(links)
	}
	askedAt := clock()
	probes := w.chooseProbes(img, askedAt)
	ends := w.askLogEnds(img, askedAt, probes)
	during := period{from: w.askedAt, to: clock()}

	waits := map[link]bool{}
	for _, p := range probes {
		followerEnd, answered := ends[p.logOf(p.follower)]
		earlierEnd, answeredBefore := w.ends[p.logOf(p.follower)]
		if !answered || !answeredBefore {
			continue
		}
		w.recordWatch(p.leader, during.to)

		leaderEnd, leaderAnswered := w.ends[p.logOf(p.leader)]
		switch {
		case followerEnd > earlierEnd:
			collections.Put(&w.advanced, p.link, during)
			p.activeAt = askedAt
		case !leaderAnswered:
			p.activeAt = askedAt // Records may wait, so the probe keeps its place.
		case followerEnd < leaderEnd:
			waits[p.link] = true
			p.activeAt = askedAt
		}
	}

	w.ends = ends
	w.askedAt = askedAt
	w.recordWaits(waits, during)
	return w.summary(during.to)
}

// recordWatch records that two log ends of one of a leader's followers have been compared.
func (w *linkWatcher) recordWatch(leader int32, now time.Time) {
	watch, goesOn := w.watched[leader]
	if !goesOn {
		watch.from = now
	}
	watch.to = now
	collections.Put(&w.watched, leader, watch)
}

// askLogEnds returns the log ends of the probes' followers and leaders, as far as the brokers tell them.
func (w *linkWatcher) askLogEnds(img *image.Image, now time.Time, probes []*probe) map[logID]int64 {
	var replicas []brokerinfo.Replica
	epochs := map[brokerinfo.Replica]int32{}
	for _, p := range probes {
		for _, log := range []logID{p.logOf(p.follower), p.logOf(p.leader)} {
			if _, listed := epochs[log.Replica]; !listed {
				replicas = append(replicas, log.Replica)
				epochs[log.Replica] = log.leaderEpoch
			}
		}
	}

	ends := map[logID]int64{}
	for replica, position := range w.collector.Positions(img, now, brokerinfo.LogEnd, replicas) {
		if position.Err == nil {
			ends[logID{replica, epochs[replica]}] = position.Offset
		}
	}
	return ends
}

// recordWaits takes the links on which a follower lacks records that its leader had a round ago. Such a link still works if the
// follower has advanced in another partition.
func (w *linkWatcher) recordWaits(waits map[link]bool, during period) {
	earlier := w.waitingSince
	w.waitingSince = nil
	for l := range waits {
		if w.advanced[l] == during {
			continue
		}
		since, goesOn := earlier[l]
		if !goesOn {
			since = during.to
		}
		collections.Put(&w.waitingSince, l, since)
	}
}

// summary drops the advances and watches that no longer count, and returns a copy of what is known.
func (w *linkWatcher) summary(now time.Time) *links {
	maps.DeleteFunc(w.advanced, func(_ link, during period) bool { return now.Sub(during.to).Abs() > 2*maxAdvanceAge })
	maps.DeleteFunc(w.watched, func(_ int32, watch period) bool { return now.Sub(watch.to).Abs() > maxAdvanceAge })

	ls := &links{advancedUnder: map[int32]time.Time{}, advancesOf: map[int32][]advance{}, watched: maps.Clone(w.watched)}
	for l, during := range w.advanced {
		ls.advancesOf[l.follower] = append(ls.advancesOf[l.follower], advance{leader: l.leader, after: during.from})
		if during.to.After(ls.advancedUnder[l.leader]) {
			ls.advancedUnder[l.leader] = during.to
		}
	}
	for l, since := range w.waitingSince {
		if now.Sub(since) >= stuckAfter {
			ls.stuck = append(ls.stuck, l)
		}
	}
	slices.SortFunc(ls.stuck, link.compare)
	return ls
}
