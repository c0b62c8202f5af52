package plan

// This file has what a change of min.insync.replicas does to the eligible leader replicas (ELR, KIP-966).

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/controller/internal/stored"
	"yakt/records"
	"yakt/records/collections"
)

// withEffectsOnELR appends to some config records all that a change of min.insync.replicas among them requires.
func (v *View) withEffectsOnELR(configRecs []records.Record) ([]records.Record, *Refusal) {
	recs := append(configRecs, v.clearELR(configRecs)...)
	recs, refused := v.keepOfflineClaims(recs)
	if refused != nil {
		return nil, refused
	}
	recs = v.appendDepartures(recs, v.requiredInOutages(recs))
	return v.appendMarks(recs, v.clearedClaims(recs)), nil
}

// requiredInOutages returns the brokers in the last known ELRs of the offline partitions whose minimum some records change.
// A minimum of 1 has no last known ELR, so it would end the wait for the only copy of records that are acknowledged already.
func (v *View) requiredInOutages(recs []records.Record) (required departures) {
	cleared := topicsClearedBy(recs)
	if len(cleared) == 0 {
		return nil
	}

	for _, id := range slices.Sorted(stored.RestartedMarks.Subjects(v.Image)) {
		v.Image.EachLeaderlessOfBroker(id, func(t *image.Topic, _ int32, p *image.Partition) bool {
			isRequired := cleared.has(t) && !hasAnyClaim(p, id) && v.topicRules(t).needsLastKnownELR(p.Replicas, p.ISR)
			if isRequired {
				required = append(required, id)
			}
			return !isRequired
		})
	}
	return required
}

// clearELR returns the records that must follow some config records if those change min.insync.replicas. They clear
// the eligible leader replicas (KIP-966), whose claim to have all acknowledged records rests on the old value.
func (v *View) clearELR(configRecs []records.Record) []records.Record {
	if !v.Image.ELREnabled() {
		return nil
	}

	var recs []records.Record
	for _, rec := range configRecs {
		config, ok := rec.(*records.Config)
		if !ok || config.Name != configs.MinISR {
			continue
		}

		ofTopic := config.ResourceType == image.ConfigTopic
		ofAllBrokers := config.ResourceType == image.ConfigBroker && config.ResourceName == ""
		if ofTopic || ofAllBrokers {
			// The default of all brokers has an empty name, which in this record means all topics.
			recs = append(recs, &records.ClearELR{TopicName: config.ResourceName})
		}
	}
	return recs
}

// clearedTopics has the names in some ClearELR records. The empty name stands for all topics.
type clearedTopics map[string]bool

func topicsClearedBy(recs []records.Record) clearedTopics {
	cleared := clearedTopics{}
	for _, rec := range recs {
		if r, ok := rec.(*records.ClearELR); ok {
			cleared[r.TopicName] = true
		}
	}
	return cleared
}

func (cleared clearedTopics) has(t *image.Topic) bool { return cleared[t.Name] || cleared[""] }

// clearedClaims returns the brokers that the ClearELR records in recs take out of the ELRs of partitions with a leader. Such
// a request need not even change the effective minimum. If the leader then loses power, they may have the only copy.
func (v *View) clearedClaims(recs []records.Record) (lost lostClaims) {
	cleared := topicsClearedBy(recs)
	if len(cleared) == 0 {
		return nil
	}

	collect := func(_ *image.Topic, _ int32, p *image.Partition) bool {
		if p.HasLeader() {
			for _, id := range p.ELR {
				collections.Put(&lost, id, true)
			}
		}
		return true
	}
	if cleared[""] {
		v.Image.EachPartition(collect)
		return lost
	}

	// A request for one topic must not cost a scan of the whole cluster.
	for name := range cleared {
		v.Image.EachPartitionFrom(image.Place{Topic: name}, func(t *image.Topic, id int32, p *image.Partition) bool {
			return t.Name == name && collect(t, id, p)
		})
	}
	return lost
}

// keepOfflineClaims appends the records that undo the ClearELR records in recs for the partitions without a leader.
//
// Nobody acknowledges records in such a partition, so its ELR and its last known leader hold under any minimum. Without
// them it would stay offline after all its brokers have returned. All records belong to one operation, because nothing
// could tell the claims after a failover in between.
func (v *View) keepOfflineClaims(recs []records.Record) ([]records.Record, *Refusal) {
	cleared := topicsClearedBy(recs)
	if len(cleared) == 0 {
		return recs, nil
	}

	limit := v.atomicLimit()
	v.Image.EachLeaderless(func(t *image.Topic, id int32, p *image.Partition) bool {
		hasClaims := len(p.ELR) > 0 || len(p.LastKnownELR) > 0
		if hasClaims && cleared.has(t) {
			r := records.NewPartitionChange(t.ID, id)
			r.EligibleLeaderReplicas = orEmpty(p.ELR)
			r.LastKnownELR = orEmpty(p.LastKnownELR)
			recs = append(recs, r)
		}
		return len(recs) <= limit
	})

	if len(recs) > limit {
		return nil, refuse(kerr.PolicyViolation,
			"%s cannot change while about %d or more of the affected partitions have no leader; start their brokers first.",
			configs.MinISR, limit)
	}
	return recs, nil
}
