package image

import (
	"iter"
	"time"

	"yakt/records"
)

// Records iterates over the image as records, without control records. The order is fixed: that of
// a checkpoint, and by name or id within a type. A replay of the records on an empty image returns
// an equal image. The records have only the fields of the image's metadata.version. Callers must
// not modify them, because they share memory with the image.
func (i *Image) Records() iter.Seq[records.Record] {
	return func(yield func(records.Record) bool) { i.walk(false, yield) }
}

// walk calls yield for each record of the image until yield returns false. With reuse, all
// partitions share one record, because there can be millions of them. It is valid only until yield
// returns.
func (i *Image) walk(reuse bool, yield func(records.Record) bool) {
	more := true
	put := func(r records.Record) bool {
		more = more && yield(r)
		return more
	}
	level := i.recordLevel()
	if finalized := i.MetadataVersion(); finalized != 0 {
		put(&records.FeatureLevel{Name: records.FeatureMetadataVersion, Level: int16(finalized)})
	}
	i.features.scan(func(name string, level int16) bool {
		return name == records.FeatureMetadataVersion || put(&records.FeatureLevel{Name: name, Level: level})
	})
	i.brokers.scan(func(_ int32, b *Broker) bool { return put(b.record(level)) })
	if level.HasControllerRegistration() {
		i.controllers.scan(func(_ int32, c *records.RegisterController) bool { return put(c) })
	}
	i.walkTopics(level, reuse, put)
	i.walkConfigs(put)
	i.walkQuotas(put)
	if next := i.producerIDs.next; next > 0 {
		put(&records.ProducerIDs{BrokerID: -1, BrokerEpoch: -1, NextProducerID: next})
	}
	i.acls.byID.scan(func(_ string, a *records.AccessControlEntry) bool { return put(a) })
	if level.HasScram() {
		i.scram.scan(func(_ string, c *ScramCredential) bool { return put(c.record()) })
	}
	if level.HasDelegationTokens() {
		i.tokens.scan(func(_ string, t *records.DelegationToken) bool { return put(t) })
	}
}

func (i *Image) walkTopics(level records.MetadataVersion, reuse bool, put func(records.Record) bool) {
	r := new(records.Partition)
	i.topics.byName.scan(func(name string, t *Topic) bool {
		if !put(&records.Topic{Name: name, TopicID: t.ID}) {
			return false
		}
		var v Partition
		return t.each(func(id int32, p *partition) bool {
			p.expandInto(&v)
			if !reuse {
				r = new(records.Partition)
			}
			v.fillRecord(r, t.ID, id)
			if !level.HasDirectories() {
				r.Directories = noDirs
			}
			if !level.HasELR() {
				r.EligibleLeaderReplicas = nil
				r.LastKnownELR = nil
			}
			return put(r)
		})
	})
}

func (i *Image) walkConfigs(put func(records.Record) bool) {
	i.configs.scan(func(key string, res *resourceConfigs) bool {
		for _, e := range res.entries {
			r := &records.Config{ResourceType: int8(key[0]), ResourceName: res.name, Name: e.name, Value: &e.value}
			if !put(r) {
				return false
			}
		}
		return true
	})
}

func (i *Image) walkQuotas(put func(records.Record) bool) {
	i.quotas.scan(func(_ string, q *Quota) bool {
		for _, v := range q.Values {
			if !put(&records.ClientQuota{Entity: q.Entity, Key: v.Key, Value: v.Value}) {
				return false
			}
		}
		return true
	})
}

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
