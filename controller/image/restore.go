package image

// This file has the records with which a log continues after its end was lost: after a restore, a recovery of the quorum,
// or a start on older volumes. The lost records may have changed any partition, so its leader, ISR and ELR are in
// doubt until the running controller has evidence (docs/design/elections.md#a-restore-trusts-no-isr). The epochs of a
// partition say how far that has come:
//
//	leader epoch           leader   state
//	below Restore.Epoch    any      unreviewed: it keeps the leader that it had, and does not change
//	Restore.Epoch          none     it awaits the logs of its replicas; its ISR only names the backup's leader
//	Restore.Epoch or more  any      settled
//
// A partition whose partition epoch is below Restore.Epoch is newer than the restore, or has only dummies. That does not hold
// before the review of an observed loss, for which no command has raised the partition epochs.

import (
	"slices"
	"time"

	"yakt/records"
)

const (
	// OwnResource is the broker, which does not exist, in whose configs YAKt stores its own state (package stored).
	OwnResource = "2147483647"
	// RestoreKey is the config of that broker that holds the Restore, as JSON.
	RestoreKey = "yakt.balance.policy.recovery.restore"

	// skippedEpochs is more epochs than a partition uses up between a backup and the loss of the log.
	skippedEpochs = 1_000_000
	// maxBelievedEpoch is above any epoch that a cluster reaches in 50 years. A higher one would leave no room for elections.
	maxBelievedEpoch = 2_000_000_000
)

// Restore describes the latest loss of records, for as long as a partition is in doubt. A nil Restore doubts nothing.
type Restore struct {
	// Epoch is above every leader epoch and partition epoch that the lost records can have given out.
	Epoch int32 `json:"epoch"`
	// Offset is the end of the recovered log. A broker with a lower epoch has registered before the loss.
	Offset int64 `json:"offset"`
	// Unfenced has the brokers that were unfenced there.
	Unfenced []int32 `json:"unfenced,omitempty"`
	// Reviewed says that no partition is unreviewed any more.
	Reviewed bool `json:"reviewed,omitempty"`
	// SawLoss says that the review has found a broker with records that the log lacks.
	SawLoss bool `json:"sawLoss,omitempty"`
	// Observed says that a broker has revealed the loss to the running controller.
	Observed bool `json:"observed,omitempty"`
	// Repeated says that partitions still awaited the logs after an earlier loss. That a broker has missed nothing since this
	// one then does not show that it has kept its replicas.
	Repeated bool `json:"repeated,omitempty"`
}

// Restore returns the stored restore, or nil. The caller may change it.
func (i *Image) Restore() *Restore {
	if i.losses == nil || i.losses.restore == nil {
		return nil
	}

	restore := *i.losses.restore
	restore.Unfenced = slices.Clone(restore.Unfenced)
	return &restore
}

// Record returns the record that stores r, or that deletes the stored one if r is nil.
func (r *Restore) Record() *records.Config { return ownRecord(RestoreKey, r) }

// AwaitsReview reports whether some partition may be unreviewed.
func (r *Restore) AwaitsReview() bool { return r != nil && !r.Reviewed }

// IsUnreviewed reports whether the controller has yet to decide if a partition keeps its leader.
func (r *Restore) IsUnreviewed(p *Partition) bool {
	if r == nil || p.LeaderEpoch >= r.Epoch {
		return false
	}
	return p.PartitionEpoch >= r.Epoch || (r.Observed && !r.Reviewed)
}

// AwaitsLogs reports whether a partition has no leader because its state may be out of date.
func (r *Restore) AwaitsLogs(p *Partition) bool {
	return r != nil && p.LeaderEpoch == r.Epoch && !p.HasLeader()
}

// Doubts reports whether the leader, the ISR and the ELR of a partition may be out of date.
func (r *Restore) Doubts(p *Partition) bool { return r.IsUnreviewed(p) || r.AwaitsLogs(p) }

// AfterLoss is AfterMigration if later records of the log are lost.
//
// The lost records may have given out epochs of partitions. Brokers would take their second use for the first one, so a replica
// could keep wrong messages. The new records skip these epochs, except for the leader epoch of a partition with real brokers.
// That rises with the review: a deposed leader that got it now could write in it, and its log would then look like the latest.
func (i *Image) AfterLoss(now time.Time) records.Restoration { return i.AfterLossAbove(now, 0) }

// AfterLossAbove is AfterLoss if partitions are known to have reached an epoch in another copy of the log.
func (i *Image) AfterLossAbove(now time.Time, highestEpoch int32) records.Restoration {
	r := i.AfterMigration(now)
	restore := i.NewRestore(now, highestEpoch)
	r.Records = func(yield func(records.Record) bool) {
		anyInDoubt := false
		more := true
		i.walk(reusePartitionRecord, func(record records.Record) bool {
			p, isPartition := record.(*records.Partition)
			if !isPartition {
				return true
			}
			if i.HasOnlyDummies(p.Replicas) {
				p.LeaderEpoch += skippedEpochs
				p.PartitionEpoch += skippedEpochs
			} else {
				p.PartitionEpoch = restore.Epoch
				anyInDoubt = true
			}
			more = yield(p)
			return more
		})
		if more && anyInDoubt {
			more = yield(restore.Record())
		}

		if more && i.mayHaveRealBrokers() {
			lineage := i.Lineage()
			lineage.MinLeaderEpoch = restore.Epoch + 1
			_ = yield(lineage.Record()) && yield(i.NewLoss().Record())
		}
	}
	return r
}

// mayHaveRealBrokers is false for a cluster that has not started, and for one whose brokers are all dummies.
func (i *Image) mayHaveRealBrokers() bool {
	for b := range i.Brokers() {
		if !b.Manual() {
			return true
		}
	}
	return i.MetadataVersion() != 0 && i.NumBrokers() == 0
}

// HighestPartitionEpoch returns the highest leader epoch or partition epoch that a partition has, or a new one would get.
func (i *Image) HighestPartitionEpoch() int32 {
	highest := i.Lineage().MinLeaderEpoch
	i.EachPartition(func(_ *Topic, _ int32, p *Partition) bool {
		highest = max(highest, p.LeaderEpoch, p.PartitionEpoch)
		return true
	})
	return highest
}

// EpochAbove returns an epoch for partitions that is above all those of a lost history in which one has reached highest.
// Like the quorum's epoch, it rises with the time, so a second restore skips the epochs of the first. It also stays
// clear of the partitions of dummies.
func EpochAbove(highest int32, now time.Time) int32 {
	highest = min(highest, maxBelievedEpoch)
	return max(records.Restoration{Time: now}.Epoch(highest), highest+2*skippedEpochs)
}

// NewRestore describes a loss of the records after the image. highestEpoch is that of AfterLossAbove.
func (i *Image) NewRestore(now time.Time, highestEpoch int32) *Restore {
	restore := &Restore{Epoch: EpochAbove(max(i.HighestPartitionEpoch(), highestEpoch), now), Offset: i.EndOffset()}
	if earlier := i.Restore(); earlier != nil {
		restore.Repeated = earlier.Reviewed || earlier.Repeated
	}
	for b := range i.Brokers() {
		if !b.Fenced {
			restore.Unfenced = append(restore.Unfenced, b.ID)
		}
	}
	return restore
}

// HasOnlyDummies reports whether some replicas are registered, and none of those has a process. They store no records.
func (i *Image) HasOnlyDummies(replicas []int32) bool {
	hasDummy := false
	for _, id := range replicas {
		b, registered := i.Broker(id)
		if registered && !b.Manual() {
			return false
		}
		hasDummy = hasDummy || registered
	}
	return hasDummy
}

// PartitionRecord returns the record that replaces a partition with p. Unlike a change, it can skip epochs.
func (i *Image) PartitionRecord(at PartitionKey, p *Partition) *records.Partition {
	r := new(records.Partition)
	p.fillRecord(r, at.Topic, at.ID)
	dropNewerFields(r, i.recordLevel())
	return r
}
