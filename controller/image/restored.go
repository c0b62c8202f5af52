package image

import (
	"time"

	"yakt/records"
)

// skippedEpochs is more epochs than a partition uses up between a backup and the loss of the log.
const skippedEpochs = 1_000_000

// AfterMigration returns the records with which other controllers continue the image.
func (i *Image) AfterMigration(now time.Time) records.Restoration {
	r := records.Restoration{Time: now, Level: i.MetadataVersion()}
	if r.Level != 0 { // otherwise the cluster has never started
		next := i.NextProducerID()
		r.NextProducerID = &next
	}
	return r
}

// AfterLoss is AfterMigration if later records of the log are lost.
//
// The lost records may have given out epochs of partitions. Brokers would take their second use for
// the first one, so a replica could keep wrong messages. The new records skip these epochs.
func (i *Image) AfterLoss(now time.Time) records.Restoration {
	r := i.AfterMigration(now)
	r.Records = i.skipEpochs
	return r
}

func (i *Image) skipEpochs(yield func(records.Record) bool) {
	i.walk(true, func(r records.Record) bool {
		p, ok := r.(*records.Partition)
		if !ok {
			return true
		}
		p.LeaderEpoch += skippedEpochs
		p.PartitionEpoch += skippedEpochs
		return yield(p)
	})
}
