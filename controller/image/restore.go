package image

// This file has the records with which a log continues after its end was lost: after a restore from a backup, a recovery of
// the quorum, or a rebuild from a broker. The lost records may have changed any partition, so its leader, ISR and ELR are in
// doubt until the running controller has evidence (docs/design/elections.md#a-restore-trusts-no-isr). The epochs of a
// partition say how far that has come:
//
//	leader epoch           leader   state
//	below Restore.Epoch    any      unreviewed: it keeps the leader that it had, and does not change
//	Restore.Epoch          none     it awaits the logs of its replicas; its ISR only names the backup's leader
//	Restore.Epoch or more  any      settled
//
// A partition whose partition epoch is below Restore.Epoch is newer than the restore, or has only dummies.

import (
	"encoding/json"
	"time"

	"yakt/records"
)

const (
	// OwnResource is the broker, which does not exist, in whose configs YAKt stores its own state (package ownstate).
	OwnResource = "2147483647"
	// RestoreKey is the config of that broker that holds the Restore, as JSON.
	RestoreKey = "yakt.balance.policy.recovery.restore"

	// skippedEpochs is more epochs than a partition uses up between a backup and the loss of the log.
	skippedEpochs = 1_000_000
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
}

// Restore returns the stored restore, or nil.
func (i *Image) Restore() *Restore {
	value, stored := i.Config(ConfigBroker, OwnResource, RestoreKey)
	if !stored {
		return nil
	}
	r := new(Restore)
	if err := json.Unmarshal([]byte(value), r); err != nil {
		return nil
	}
	return r
}

// Record returns the record that stores r, or that deletes the stored one if r is nil.
func (r *Restore) Record() *records.Config {
	record := &records.Config{ResourceType: ConfigBroker, ResourceName: OwnResource, Name: RestoreKey}
	if r != nil {
		value, _ := json.Marshal(r) // Numbers always encode.
		record.Value = new(string(value))
	}
	return record
}

// IsUnreviewed reports whether the controller has yet to decide if a partition keeps its leader.
func (r *Restore) IsUnreviewed(p *Partition) bool {
	return r != nil && p.PartitionEpoch >= r.Epoch && p.LeaderEpoch < r.Epoch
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
func (i *Image) AfterLoss(now time.Time) records.Restoration {
	r := i.AfterMigration(now)
	restore := i.newRestore(r)
	r.Records = func(yield func(records.Record) bool) {
		anyInDoubt := false
		more := true
		i.walk(reusePartitionRecord, func(record records.Record) bool {
			p, isPartition := record.(*records.Partition)
			if !isPartition {
				return true
			}
			if i.hasOnlyDummies(p.Replicas) {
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
			yield(restore.Record())
		}
	}
	return r
}

// newRestore describes a loss of the records after the image.
func (i *Image) newRestore(r records.Restoration) *Restore {
	var highest int32
	i.EachPartition(func(_ *Topic, _ int32, p *Partition) bool {
		highest = max(highest, p.LeaderEpoch, p.PartitionEpoch)
		return true
	})

	// Like the quorum's epoch, this one rises with the time, so a second restore skips the epochs of the first. It also stays
	// clear of the partitions of dummies.
	restore := &Restore{Epoch: max(r.Epoch(highest), highest+2*skippedEpochs), Offset: i.EndOffset()}
	for b := range i.Brokers() {
		if !b.Fenced {
			restore.Unfenced = append(restore.Unfenced, b.ID)
		}
	}
	return restore
}

// hasOnlyDummies reports whether some replicas are registered, and none of those has a process. They store no records.
func (i *Image) hasOnlyDummies(replicas []int32) bool {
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
