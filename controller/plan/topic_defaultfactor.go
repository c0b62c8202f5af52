package plan

// This file chooses the replication factor of a topic whose request names none. If brokers are missing for the safe one, it stores
// that nobody has chosen the lower one, and the balancer adds the other replicas later.

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
	"yakt/records"
)

// SafeReplicationFactor is the default factor if the user has set none, and the cluster has the brokers for it.
const SafeReplicationFactor = goals.SafeFactor

// defaultFactor returns the factor of a topic whose request names none, and the view whose pool places such a topic.
func (v *View) defaultFactor() (factor int, placing *View) {
	if configured := v.Settings.DefaultReplicationFactor; configured > 0 {
		return int(configured), v
	}

	// All topics of a request share one pool if they can, because it counts their replicas.
	pool := v.currentPool()
	if len(pool.brokers) >= SafeReplicationFactor && !slices.ContainsFunc(pool.brokers, placementBroker.isUnused) {
		return SafeReplicationFactor, v
	}
	if pool.automatic == nil {
		pool.automatic = newPlacementPool(v.Image, forAutomaticFactor)
	}
	placing = new(*v)
	placing.pool = pool.automatic
	return placing.pool.automaticFactor(), placing
}

// isUnused reports whether the broker is fenced, and has no replica.
func (b placementBroker) isUnused() bool { return b.fenced && b.totalReplicas == 0 }

// automaticFactor returns the default factor if the user has set none.
func (pool *placementPool) automaticFactor() int {
	return max(min(SafeReplicationFactor, len(pool.brokers)), 1) // Without any broker, the placement refuses the topic.
}

// growsLater reports whether a new topic has got fewer replicas than SafeReplicationFactor only because brokers are missing.
// A topic on dummy brokers does not count, because no replica could copy from them.
func (v *View) growsLater(requested *kmsg.CreateTopicsRequestTopic, factor int) bool {
	isChosen := requested.ReplicationFactor != countUnspecified || len(requested.ReplicaAssignment) > 0 ||
		v.Settings.DefaultReplicationFactor > 0
	if isChosen || factor >= SafeReplicationFactor {
		return false
	}

	_, placing := v.defaultFactor()
	return !slices.ContainsFunc(placing.pool.brokers, func(b placementBroker) bool {
		registered, _ := v.Image.Broker(b.id)
		return registered.Manual()
	})
}

// endGrowth returns the records that hand the replication factor of some topics from the controller to the user, who has
// assigned replicas to them. They also remove the goals that the controller has set for those topics.
func (v *View) endGrowth(topics []string) []records.Record {
	if len(topics) == 0 || !goals.GrowthStored(v.Image) {
		return nil
	}

	state := goals.Read(v.Image)
	ended := goals.GrowthChange{Factors: map[records.UUID]stored.AutoFactor{}}
	for _, name := range topics {
		t, _ := v.Image.TopicByName(name)
		f, isAutomatic := stored.AutoFactors.Of(t.ID).Get(v.Image)
		if !isAutomatic {
			continue
		}
		ended.Factors[t.ID] = stored.AutoFactor{}
		if state.Factors[t.ID] == f.Replicas {
			delete(state.Factors, t.ID)
		}
	}
	if ended.IsEmpty() {
		return nil
	}
	return append(state.Records(v.Image), ended.Records(v.Image)...)
}

// reassignedTopics returns the topics for which a response has accepted a partition.
func reassignedTopics(resp *kmsg.AlterPartitionAssignmentsResponse) (names []string) {
	isAccepted := func(p kmsg.AlterPartitionAssignmentsResponseTopicPartition) bool { return p.ErrorCode == 0 }
	for _, t := range resp.Topics {
		if slices.ContainsFunc(t.Partitions, isAccepted) {
			names = append(names, t.Topic)
		}
	}
	return names
}

// DefaultFactorOutlook says how many replicas new topics will get after a migration. It returns "" if that is one, as before.
// properties are those of the controllers, or nil if they are unknown.
func DefaultFactorOutlook(img *image.Image, properties map[string]string) string {
	const key = "default.replication.factor"
	factor := newPlacementPool(img, forAutomaticFactor).automaticFactor()
	if factor == 1 || properties[key] != "" {
		return ""
	}

	condition := "The controllers do not set " + key + ". So with YAKt,"
	if properties == nil {
		condition = "Unless the controllers set " + key + ", with YAKt"
	}
	return fmt.Sprintf("%s a new topic that names no replication factor gets %d replicas instead of 1, and needs that much more disk "+
		"space. To keep 1, set %s=1 on the controllers.", condition, factor, key)
}
