package liveness

// This file decides whether a partition should keep a broker that wants to shut down, until another replica has caught up.
// That needs both of these:
//
//   - Without the broker, the partition has too few in-sync replicas for writes with acks=all, or no leader.
//   - Other replicas run outside the ISR, and their return would prevent that.
//
// A broker that has asked to shut down is never awaited. So no two brokers wait for each other, and when a whole cluster
// shuts down, nothing is left to wait for.

import (
	"slices"
	"time"

	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/records"
)

// prospect says whether the replicas that a broker has outside their ISRs can be expected to catch up.
type prospect int8

const (
	// away means that the broker is down, leaving or stalled.
	away prospect = iota
	// running means that it works, although it is unknown why a replica has fallen behind.
	running
	// restarted means that it works, and is behind because it is starting or was fenced a short time ago.
	restarted
)

// catchUpWait is a reason to delay a shutdown.
type catchUpWait struct {
	partition image.Place
	// awaited is a broker whose replica of that partition is catching up.
	awaited int32
}

// catchUpRule judges the partitions of one image, for one goroutine.
type catchUpRule struct {
	img       *image.Image
	prospects map[int32]prospect
	faults    report.BrokerFaults
	marginOf  func(*image.Topic, *image.Partition) report.Margin
	// isolated has the answers of isIsolated.
	isolated map[int32]bool
}

// newCatchUpRule collects the evidence about all brokers. The brokers in dead count as stopped. With awaitsUnheard, a fenced
// broker counts as starting until this node has been active for long enough to have heard it.
func (t *Tracker) newCatchUpRule(img *image.Image, dead []int32, awaitsUnheard bool, now time.Time) *catchUpRule {
	rule := &catchUpRule{img: img, prospects: map[int32]prospect{}, isolated: map[int32]bool{}}
	statuses := map[int32]report.BrokerStatus{}
	for b := range img.Brokers() {
		status := t.Describe(b, now)
		if slices.Contains(dead, b.ID) {
			status = report.BrokerStatus{Condition: report.Crashed}
		} else if awaitsUnheard && t.mayStartUnheard(b, now) {
			status.Present = true
		}
		statuses[b.ID] = status
		rule.prospects[b.ID] = prospectOf(status)
	}

	staticMinISR := func(broker int32) int { return t.cfg.StaticMinISR(img, broker) }
	rule.faults = report.FaultsOf(statuses, report.BrokerStatus.Impaired, staticMinISR)
	rule.marginOf = rule.faults.Margins(img)
	return rule
}

// mayStartUnheard reports whether a broker may be starting, and has not had the time to find this node since the failover.
func (t *Tracker) mayStartUnheard(b *image.Broker, now time.Time) bool {
	if b.Manual() || b.InControlledShutdown {
		return false
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	return t.latestSessionOf(b) == nil && now.Sub(t.activatedAt) < t.startingTimeout()
}

func prospectOf(status report.BrokerStatus) prospect {
	switch {
	case !status.MayCatchUp():
		return away
	case status.Restarted:
		return restarted
	}
	return running
}

// RecordISRChanges takes the records of a leader's AlterPartition request, and the image before them. A follower that is dropped
// has been in sync, so an earlier restart does not explain why it is behind now, and does not promise that it will catch up.
func (t *Tracker) RecordISRChanges(recs []records.Record, before *image.Image) {
	if maxShutdownDelay(before) == 0 {
		return
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	for _, rec := range recs {
		change, isChange := rec.(*records.PartitionChange)
		if !isChange || change.ISR == nil {
			continue
		}
		_, p := image.PartitionKey{Topic: change.TopicID, ID: change.PartitionID}.Lookup(before)
		for _, id := range p.ISR {
			if !slices.Contains(change.ISR, id) {
				t.forgetRestart(before, id)
			}
		}
	}
}

// forgetRestart lets a broker no longer count as restarted. The caller holds mu.
func (t *Tracker) forgetRestart(img *image.Image, id int32) {
	b, registered := img.Broker(id)
	if !registered {
		return
	}
	if s := t.sessionOf(b.ID, b.Epoch); s != nil {
		s.lastFencedHeartbeat = time.Time{}
	}
}

// findWait returns a reason to delay the shutdown of a broker, if there is one. It searches from a place on.
func (r *catchUpRule) findWait(broker int32, from image.Place) (wait catchUpWait, found bool) {
	r.img.EachPartitionOfBrokerFrom(from, broker, func(t *image.Topic, id int32, p *image.Partition) bool {
		if awaited, waits := r.awaitedBy(t, p, broker); waits {
			wait = catchUpWait{partition: image.Place{Topic: t.Name, Partition: id}, awaited: awaited}
			found = true
		}
		return !found
	})
	return wait, found
}

// neededBrokers returns all brokers for which findWait would find a reason, in one pass over the partitions.
func (r *catchUpRule) neededBrokers() map[int32]bool {
	needed := map[int32]bool{}
	r.img.EachPartition(func(t *image.Topic, _ int32, p *image.Partition) bool {
		for _, broker := range p.ISR {
			if _, waits := r.awaitedBy(t, p, broker); waits {
				needed[broker] = true
			}
		}
		return true
	})
	return needed
}

// awaitedBy returns a replica that should catch up before a broker leaves the partition, if there is one.
func (r *catchUpRule) awaitedBy(t *image.Topic, p *image.Partition, leaving int32) (awaited int32, waits bool) {
	if len(p.ISR) == len(p.Replicas) || !p.HasLeader() {
		return 0, false
	}
	margin := r.marginOf(t, p)
	if !slices.Contains(margin.Serving, leaving) {
		return 0, false
	}

	// isIsolated overwrites margin.Serving, so all that depends on it comes first.
	harm := margin.Harm(p, leaving)
	serving := len(margin.Serving)

	// If writes are refused already, here or in another partition of the broker, a delay prolongs that, unless the replicas do
	// return. They never will if they cannot reach the leader that wants to restart. So only a restart of their own is then a
	// reason to expect them.
	isExpected := func(id int32) bool {
		if r.prospects[id] == running {
			return serving >= margin.NeededByLeader && !r.isIsolated(leaving)
		}
		return r.prospects[id] == restarted
	}

	returning := 0
	for _, id := range p.Replicas {
		if !p.InISR(id) && isExpected(id) && r.hasWorkingDisk(p, id) {
			returning++
			awaited = id
		}
	}

	switch harm {
	case report.GoesOffline, report.MayFallBelowMinISR:
		return awaited, returning > 0
	case report.FallsBelowMinISR:
		remaining := serving - 1
		return awaited, remaining+returning >= margin.Needed
	}
	return 0, false
}

// isIsolated reports whether a broker leads a partition that refuses writes, and has lost at least two running followers there.
// A single one may be slow itself. It caches the answer.
func (r *catchUpRule) isIsolated(leader int32) bool {
	isolated, cached := r.isolated[leader]
	if cached {
		return isolated
	}

	r.img.EachPartitionOfBroker(leader, func(t *image.Topic, _ int32, p *image.Partition) bool {
		if p.Leader != leader || len(p.ISR) > 1 {
			return true
		}
		lost := 0
		for _, id := range p.Replicas {
			if id != leader && r.prospects[id] == running {
				lost++
			}
		}
		isolated = lost >= 2 && r.marginOf(t, p).NeededByLeader > 1
		return !isolated
	})
	r.isolated[leader] = isolated
	return isolated
}

// hasWorkingDisk reports whether the replica of a registered broker is not known or suspected to be on a failed disk.
func (r *catchUpRule) hasWorkingDisk(p *image.Partition, broker int32) bool {
	b, _ := r.img.Broker(broker)
	dir, _ := p.Directory(broker)
	hasFailedDir := func(id int32) bool { return r.faults.FailedDirectory[id] }
	return b.HasOnlineDir(dir) && !p.MayBeOnFailedDisk(broker, hasFailedDir)
}
