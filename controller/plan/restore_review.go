package plan

// This file reviews the partitions after a loss of metadata (image.Restore,
// docs/design/elections.md#a-restore-trusts-no-isr). A partition keeps its leader only if the brokers show that no
// other can have led. Any other awaits the logs of its replicas (restore_elections.go).

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/image"
	"yakt/controller/internal/rules/minisr"
	"yakt/controller/report"
	"yakt/records"
	"yakt/records/collections"
)

// Continuity says what a broker has shown of the time whose metadata is lost.
type Continuity int8

const (
	// ContinuityUnknown is that of a broker that is down, or has discarded its metadata log. It may have done anything.
	ContinuityUnknown Continuity = iota
	// MetadataAhead says that the broker has lost records, and does not follow the log.
	MetadataAhead
	// MetadataKept says that the broker has its own metadata log, without a lost record. So it has acted on none.
	MetadataKept
	// RanThroughout is MetadataKept for a process that has registered before the loss. It has all records that it has stored.
	RanThroughout
)

// restore returns the stored restore, or nil.
func (v *View) restore() *image.Restore { return v.storedRestore.get(v.Image, (*image.Image).Restore) }

// minLeaderEpoch returns the lowest leader epoch that a new leader may get. It is 0 unless metadata has been lost.
func (v *View) minLeaderEpoch() int32 { return v.Image.Lineage().MinLeaderEpoch }

// continuityOf returns the continuity of a broker. A dummy has none of its own, and never makes a partition wait.
func (v *View) continuityOf(id int32) Continuity {
	b, registered := v.Image.Broker(id)
	switch {
	case v.isDummy(id):
		return MetadataKept
	case !registered || v.Continuity == nil:
		return ContinuityUnknown
	}
	return v.Continuity(b)
}

// ReviewRestore decides for each unreviewed partition whether it keeps its leader, in steps. Only the controller calls it.
func ReviewRestore(v *View, shown []report.ShownLog) Result {
	restore, loss := v.restore(), v.Image.Loss()
	if !restore.AwaitsReview() {
		return Result{}
	}
	r := review{epoch: restore.Epoch, sawLoss: isAnyAhead(loss, shown), keepsLeaders: MayKeepLeaders(loss, shown)}
	return reviewRestoreFrom(v, r, image.Place{})
}

// MayKeepLeaders reports whether the review can leave any partition its leader. If a broker is ahead, the lost records may have
// moved a partition to other brokers. But once brokers follow this log, one that is ahead only counts as away: it must not take
// their partitions offline.
func MayKeepLeaders(loss *image.Loss, shown []report.ShownLog) bool {
	isFollowed := loss != nil && loss.Followed
	return isFollowed || !isAnyAhead(loss, shown)
}

// review is what all steps of ReviewRestore share.
type review struct {
	// epoch is that of the restore under review.
	epoch int32
	// sawLoss says that a broker, registered or not, has records that the log lacks.
	sawLoss bool
	// keepsLeaders says that a partition may keep its leader.
	keepsLeaders bool
}

// reviewRestoreFrom plans the step of ReviewRestore that begins at a place.
func reviewRestoreFrom(v *View, r review, from image.Place) Result {
	restore := v.restore()
	if !restore.AwaitsReview() || restore.Epoch != r.epoch {
		return Result{} // A loss that has begun between the steps needs its own review, also of the earlier partitions.
	}

	var result Result
	var lost lostClaims
	room := max(v.stepRecords()/2, 1) // Each partition may take two records.
	v.Image.EachPartitionFrom(from, func(t *image.Topic, id int32, p *image.Partition) bool {
		here := image.Place{Topic: t.Name, Partition: id}
		if room == 0 {
			result.Rest = func(v *View) Result { return reviewRestoreFrom(v, r, here) }
			return false
		}
		room--
		if !restore.IsUnreviewed(p) {
			return true
		}

		reviewed := *p
		reviewed.LeaderEpoch = restore.Epoch
		reviewed.PartitionEpoch = max(p.PartitionEpoch, restore.Epoch) + 1
		if v.Image.HasOnlyDummies(p.Replicas) {
			reviewed.LeaderEpoch++ // They store no records, so the partition is settled as it is.
			result.Records = append(result.Records, v.Image.PartitionRecord(image.PartitionKey{Topic: t.ID, ID: id}, &reviewed))
			return true
		}

		c := v.newPartitionChange(t, id, &reviewed, v.topicRules(t))
		if r.keepsLeaders && c.noOtherCanHaveLed(t) {
			result.Records = c.appendKeptLeader(result.Records)
			return true
		}

		result.Records = append(result.Records, c.withdrawClaims())
		for _, replica := range c.old.Replicas {
			collections.Put(&lost, replica, true) // The winner may lose its log before another replica has joined its ISR.
		}
		return true
	})

	maps.DeleteFunc(lost, func(id int32, _ bool) bool { return v.isDummy(id) })
	result.Records = v.appendMarks(result.Records, lost)
	if result.Rest == nil {
		done := *restore
		done.Reviewed, done.SawLoss = true, r.sawLoss
		result.Records = append(result.Records, done.Record())
	}
	return result
}

// isDummy reports whether a broker is registered, but has no process.
func (v *View) isDummy(id int32) bool {
	b, registered := v.Image.Broker(id)
	return registered && b.Manual()
}

// noOtherCanHaveLed reports whether the leader of an unreviewed partition has all acknowledged records. A leader that was
// cut off from the controllers has run throughout too, while other replicas have gone on without it.
func (c *partitionChange) noOtherCanHaveLed(t *image.Topic) bool {
	v, p := c.view, c.old
	if v.continuityOf(p.Leader) != RanThroughout || !c.canLead(p.Leader) {
		return false
	}

	away := slices.DeleteFunc(slices.Clone(p.Replicas), func(id int32) bool { return v.continuityOf(id) >= MetadataKept })
	// A fenced broker joins an ISR only through a leader that has seen its return, and so is ahead.
	mayHaveLed := func(id int32) bool {
		return c.rules.unclean || p.InISR(id) || slices.Contains(p.ELR, id) || slices.Contains(v.restore().Unfenced, id)
	}
	return !slices.ContainsFunc(away, mayHaveLed) || len(away) < v.acknowledgingReplicas(t.Name, p)
}

// acknowledgingReplicas returns how many replicas of a partition it takes to acknowledge a record. The files of the brokers
// that are away are unknown, so the lowest value of the others stands for them, or else the controller's own.
func (v *View) acknowledgingReplicas(topic string, p *image.Partition) int {
	resolver := minisr.Resolver{Image: v.Image, Static: v.StaticMinISR}
	var known []int
	for i := range p.Replicas {
		if value := resolver.Partition(topic, p.Replicas[i:i+1]); value.Known {
			known = append(known, value.Needed)
		}
	}
	if known == nil {
		return min(int(v.Settings.MinISR), len(p.Replicas))
	}
	return min(slices.Min(known), len(p.Replicas))
}

// appendKeptLeader appends the records that settle a partition with its leader. The brokers that have left since the restore
// leave its ISR only now: before the review, a smaller ISR would have let a deposed leader acknowledge records.
func (c *partitionChange) appendKeptLeader(recs []records.Record) []records.Record {
	recs = append(recs, c.view.Image.PartitionRecord(c.key(), c.old))
	c.isr = slices.DeleteFunc(slices.Clone(c.isr), func(id int32) bool { return !c.canLead(id) })
	if r := c.buildRecord(); r != nil {
		recs = append(recs, r)
	}
	return recs
}

// withdrawClaims returns the record after which a partition awaits the logs. Its ISR remembers the backup's leader.
func (c *partitionChange) withdrawClaims() *records.Partition {
	p := *c.old
	lastLeaders := c.claimants()
	if p.HasLeader() {
		lastLeaders = []int32{p.Leader}
	}
	p.Leader = records.NoLeader
	p.ISR = orEmpty(lastLeaders[:min(len(lastLeaders), 1)])
	p.ELR, p.LastKnownELR = nil, nil
	return c.view.Image.PartitionRecord(c.key(), &p)
}

// key identifies the partition.
func (c *partitionChange) key() image.PartitionKey {
	return image.PartitionKey{Topic: c.topic, ID: c.partition}
}

// checkReviewed refuses the new process of a broker with replicas until the review is over. It would follow the unreviewed
// leaders, and truncate its logs to theirs. A broker repeats its registration.
func (v *View) checkReviewed(broker int32) *Refusal {
	if replicas, _ := v.Image.NumReplicas(broker); !v.restore().AwaitsReview() || replicas == 0 {
		return nil
	}
	return refuse(kerr.BrokerNotAvailable,
		"After a restore, broker %d can register once all unfenced brokers have shown their metadata logs or are fenced; try again.", broker)
}

// ForgetRestore deletes the stored restore once all partitions are settled. Only the controller calls it.
func ForgetRestore(v *View) Result {
	restore := v.restore()
	if restore == nil || !restore.Reviewed {
		return Result{}
	}

	anyWaits := false
	v.Image.EachLeaderless(func(_ *image.Topic, _ int32, p *image.Partition) bool {
		anyWaits = restore.AwaitsLogs(p)
		return !anyWaits
	})
	if anyWaits {
		return Result{}
	}

	// The elections may have found logs with higher epochs than the restore has expected. Other folders can have those too.
	lineage := v.Image.Lineage()
	lineage.MinLeaderEpoch = v.Image.HighestPartitionEpoch()
	var none *image.Restore
	return Result{Records: []records.Record{lineage.Record(), none.Record()}}
}
