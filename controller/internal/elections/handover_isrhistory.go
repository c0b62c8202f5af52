package elections

// This file remembers which ISRs have changed lately. If the brokers do not tell in time where their logs end, that is the
// best evidence that a follower has its leader's records.
//
// After its leader has changed the ISR, a partition is unsettled: a new member may be far behind. The leader removes a
// follower that has not caught up for replica.lag.time.max.ms, and checks that twice in this time. So an ISR that has
// stayed unchanged for one and a half times as long has no such member. The setting is read from this controller's
// file, to which operators must copy the brokers' value.

import (
	"sync"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/records"
	"yakt/records/collections"
)

// maxLagTime limits the replica.lag.time.max.ms from which the settle time is computed.
const maxLagTime = 24 * time.Hour

// ISRHistory has what this active controller has seen happen to partitions. Any goroutine may use it.
type ISRHistory struct {
	// settleTime is how long a partition has to stay unchanged until its ISR can be trusted.
	settleTime time.Duration
	// termStart is when this node became the active controller.
	termStart time.Time

	// mu guards the fields below.
	mu sync.Mutex
	// inherited is the image at termStart, whose partitions have an unknown past. It is nil after the first rotation.
	inherited *image.Image
	// newer and older say when each unsettled partition last changed. After each settleTime, older is dropped and newer
	// takes its place. That forgets the settled partitions without a pass over them.
	newer, older map[image.PartitionKey]time.Time
	// rotatedAt is when that last happened.
	rotatedAt time.Time
}

// NewISRHistory returns the history of a term that begins with an image. lagTime is the brokers' replica.lag.time.max.ms.
func NewISRHistory(img *image.Image, now time.Time, lagTime time.Duration) *ISRHistory {
	return &ISRHistory{
		settleTime: min(lagTime, maxLagTime) * 3 / 2,
		termStart:  now,
		inherited:  img,
		rotatedAt:  now,
	}
}

// SettleTime returns how long a partition has to stay unchanged until its ISR can be trusted.
func (h *ISRHistory) SettleTime() time.Duration { return h.settleTime }

// PrepareObservation returns a function that tells the history the records that follow the image of a cluster. That function
// does not read the image, so the writer can call it after it has replayed the records. fromLeader says that they result
// from an AlterPartition request, with which a partition's leader changes its ISR.
func (h *ISRHistory) PrepareObservation(before brokerinfo.Cluster, recs []records.Record, fromLeader bool) (note func()) {
	healthy := h.healthyEndings(&before, recs)
	now := before.Now
	return func() { h.observe(recs, fromLeader, healthy, now) }
}

// healthyEndings returns the changes among some records for which endsHealthyReassignment is true.
func (h *ISRHistory) healthyEndings(before *brokerinfo.Cluster, recs []records.Record) (healthy map[*records.PartitionChange]bool) {
	for _, record := range recs {
		if change, ok := record.(*records.PartitionChange); ok && h.endsHealthyReassignment(before, change) {
			collections.Put(&healthy, change, true)
		}
	}
	return healthy
}

// observe marks the partitions that some records unsettle. healthy is the result of healthyEndings.
func (h *ISRHistory) observe(recs []records.Record, fromLeader bool, healthy map[*records.PartitionChange]bool, now time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.rotateIfDue(now)

	for _, record := range recs {
		change, ok := record.(*records.PartitionChange)
		if !ok {
			continue
		}

		// Only a leader adds followers to the ISR, so only its change unsettles a partition. But any change of one that
		// is unsettled begins the wait again: it may bring a new leader, which measures the followers' lag afresh.
		at := image.PartitionKey{Topic: change.TopicID, ID: change.PartitionID}
		unsettles := fromLeader && !healthy[change]
		if unsettles || h.timeToSettleLocked(at, now) > 0 {
			collections.Put(&h.newer, at, now)
		}
	}
}

// rotateIfDue forgets the changes that are too old to matter. The caller holds mu.
func (h *ISRHistory) rotateIfDue(now time.Time) {
	if now.Sub(h.rotatedAt) < h.settleTime {
		return
	}
	h.older = h.newer
	h.newer = nil
	h.inherited = nil
	h.rotatedAt = now
}

// endsHealthyReassignment reports whether a change ends a reassignment during which the high watermark could move:
// all old replicas were in sync, and are known to be enough for min.insync.replicas. The new replica has then joined
// at a current high watermark, so a healthy drain need not wait.
func (h *ISRHistory) endsHealthyReassignment(before *brokerinfo.Cluster, change *records.PartitionChange) bool {
	// In a record, nil means "unchanged". A leader's request changes this list only by completing the reassignment.
	endsReassignment := change.AddingReplicas != nil
	if !endsReassignment {
		return false
	}
	t, p := before.Partition(image.PartitionKey{Topic: change.TopicID, ID: change.PartitionID})
	if p == nil {
		return false
	}

	oldReplicas := collections.Without(p.Replicas, p.Adding...)
	allInSync := len(collections.Without(oldReplicas, p.ISR...)) == 0
	minimum := before.MinISROf(t, oldReplicas...)
	return allInSync && minimum.Known && len(oldReplicas) >= minimum.Needed
}

// markUnsettled records that a member of a partition's ISR was seen to be behind.
func (h *ISRHistory) markUnsettled(at image.PartitionKey, now time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	collections.Put(&h.newer, at, now)
}

// timeToSettle returns how much longer a partition has to stay unchanged until its ISR can be trusted.
func (h *ISRHistory) timeToSettle(at image.PartitionKey, now time.Time) time.Duration {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.timeToSettleLocked(at, now)
}

// timeToSettleLocked is timeToSettle for a caller that holds mu.
func (h *ISRHistory) timeToSettleLocked(at image.PartitionKey, now time.Time) time.Duration {
	changed, found := h.lastChange(at)
	if !found {
		return 0
	}
	settled := changed.Add(h.settleTime)
	return max(settled.Sub(now), 0)
}

// lastChange returns when a partition was last unsettled, if that is still remembered. The caller holds mu.
func (h *ISRHistory) lastChange(at image.PartitionKey) (_ time.Time, found bool) {
	if changed, ok := h.newer[at]; ok {
		return changed, true
	}
	if changed, ok := h.older[at]; ok {
		return changed, true
	}
	if h.inherited == nil {
		return time.Time{}, false
	}

	// A partition that has ever changed may have done so just before the failover.
	t, existed := h.inherited.Topic(at.Topic)
	if !existed {
		return time.Time{}, false
	}
	p, _ := t.Partition(at.ID) // A partition that was added since is the zero value, with epoch 0.
	return h.termStart, p.PartitionEpoch > 0
}
