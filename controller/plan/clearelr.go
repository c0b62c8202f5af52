package plan

// This file has what a change of min.insync.replicas does to the eligible leader replicas (ELR, KIP-966).

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/records"
)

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

// keepOfflineClaims appends the records that undo the ClearELR records in recs for the partitions without a leader.
//
// Nobody acknowledges records in such a partition, so its ELR and its last known leader hold under any minimum. Without
// them it would stay offline after all its brokers have returned. All records belong to one operation, because nothing
// could tell the claims after a failover in between.
func (v *View) keepOfflineClaims(recs []records.Record) ([]records.Record, *Refusal) {
	cleared := map[string]bool{}
	for _, rec := range recs {
		if r, ok := rec.(*records.ClearELR); ok {
			cleared[r.TopicName] = true
		}
	}
	if len(cleared) == 0 {
		return recs, nil
	}

	const allTopics = ""
	limit := v.atomicLimit()
	v.Image.EachLeaderless(func(t *image.Topic, id int32, p *image.Partition) bool {
		hasClaims := len(p.ELR) > 0 || len(p.LastKnownELR) > 0
		if hasClaims && (cleared[t.Name] || cleared[allTopics]) {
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
