package image

// This file turns an image back into records: all of it, as for a checkpoint, and the few records with which other
// controllers continue its log after a migration. restore.go has those after a loss.

import (
	"iter"
	"time"

	"yakt/controller/image/internal/cow"
	"yakt/records"
)

// Records iterates over the image as records, without control records. The order is fixed: that of
// a checkpoint, and by name or id within a type. A replay of the records on an empty image returns
// an equal image. The records have only the fields of the image's metadata.version. Callers must
// not modify them, because they share memory with the image.
func (i *Image) Records() iter.Seq[records.Record] {
	return func(yield func(records.Record) bool) { i.walk(freshPartitionRecords, yield) }
}

// The values of the parameter reuse of walk.
const (
	// freshPartitionRecords gives each partition a record of its own, which the caller may keep.
	freshPartitionRecords = false
	// reusePartitionRecord lets all partitions share one record, because there can be millions of them. It is valid
	// only until yield returns.
	reusePartitionRecord = true
)

// walk calls yield for each record of the image until yield returns false. It leaves out the types of records that the
// image's metadata.version does not have.
func (i *Image) walk(reuse bool, yield func(records.Record) bool) {
	// Once yield has returned false, put calls it no more. The steps below then end at their first record.
	more := true
	put := func(r records.Record) bool {
		if more {
			more = yield(r)
		}
		return more
	}
	level := i.recordLevel()

	i.walkFeatures(put)
	cow.Scan(&i.brokers, func(_ int32, b *Broker) bool { return put(b.record(level)) })
	if level.HasControllerRegistration() {
		cow.Scan(&i.controllers, func(_ int32, c *records.RegisterController) bool { return put(c) })
	}

	i.walkTopics(level, reuse, put)
	i.walkConfigs(put)
	i.walkQuotas(put)
	if i.producerIDs.next > 0 {
		// One record of no broker stands for all blocks.
		put(&records.ProducerIDs{BrokerID: -1, BrokerEpoch: -1, NextProducerID: i.producerIDs.next})
	}

	cow.Scan(&i.acls.byID, func(_ string, acl *records.AccessControlEntry) bool { return put(acl) })
	if level.HasScram() {
		cow.Scan(&i.scram, func(_ string, c *ScramCredential) bool { return put(c.Record()) })
	}
	if level.HasDelegationTokens() {
		cow.Scan(&i.tokens, func(_ string, t *records.DelegationToken) bool { return put(t) })
	}
}

// walkFeatures puts the record of metadata.version first, and then those of the other features.
func (i *Image) walkFeatures(put func(records.Record) bool) {
	finalized := i.MetadataVersion()
	if finalized != 0 {
		put(&records.FeatureLevel{Name: records.FeatureMetadataVersion, Level: int16(finalized)})
	}

	cow.Scan(&i.features, func(name string, level int16) bool {
		if name == records.FeatureMetadataVersion {
			return true
		}
		return put(&records.FeatureLevel{Name: name, Level: level})
	})
}

// walkTopics puts the record of each topic, followed by those of its partitions with the fields that the level has.
func (i *Image) walkTopics(level records.MetadataVersion, reuse bool, put func(records.Record) bool) {
	record := new(records.Partition)
	i.topics.table.scan(func(name string, t *Topic) bool {
		if !put(&records.Topic{Name: name, TopicID: t.ID}) {
			return false
		}

		var view Partition
		return t.each(func(id int32, p *partition) bool {
			p.expandInto(&view)
			if !reuse {
				record = new(records.Partition)
			}
			view.fillRecord(record, t.ID, id)
			dropNewerFields(record, level)
			return put(record)
		})
	})
}

// dropNewerFields clears the fields of a record that a metadata.version does not have.
func dropNewerFields(r *records.Partition, level records.MetadataVersion) {
	if !level.HasDirectories() {
		r.Directories = noDirs
	}
	if !level.HasELR() {
		r.EligibleLeaderReplicas = nil
		r.LastKnownELR = nil
	}
}

// walkConfigs puts a record for each config, resource by resource.
func (i *Image) walkConfigs(put func(records.Record) bool) {
	cow.Scan(&i.configs, func(key string, resource *resourceConfigs) bool {
		resourceType := int8(key[0]) // See configKey.
		for _, e := range resource.entries {
			r := &records.Config{ResourceType: resourceType, ResourceName: resource.name, Name: e.name, Value: &e.value}
			if !put(r) {
				return false
			}
		}
		return true
	})
}

// walkQuotas puts a record for each quota, entity by entity.
func (i *Image) walkQuotas(put func(records.Record) bool) {
	cow.Scan(&i.quotas, func(_ string, q *Quota) bool {
		for _, v := range q.Values {
			if !put(&records.ClientQuota{Entity: q.Entity, Key: v.Key, Value: v.Value}) {
				return false
			}
		}
		return true
	})
}

// AfterMigration returns the records with which other controllers continue the image.
func (i *Image) AfterMigration(now time.Time) records.Restoration {
	r := records.Restoration{Time: now, Level: i.MetadataVersion()}
	clusterHasStarted := r.Level != 0
	if clusterHasStarted {
		next := i.NextProducerID()
		r.NextProducerID = &next
	}
	return r
}
