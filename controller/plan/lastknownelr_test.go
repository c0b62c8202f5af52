package plan

// The tests of package controller cover whole outages. There a broker is always fenced before it registers again.

import (
	"maps"
	"slices"
	"testing"

	"yakt/controller/image"
	"yakt/controller/internal/bestlog"
	"yakt/controller/internal/lastknown"
	"yakt/records"
)

func TestUncleanRestartOfAnInSyncReplicaIsMarkedInItsFirstStep(t *testing.T) {
	topic := records.UUID{1}
	v := &View{Image: new(image.Image), Settings: &Settings{MinISR: 2, StepRecords: 1}, Inquiry: new(bestlog.Inquiry)}
	v = v.afterRecords([]records.Record{
		&records.FeatureLevel{Name: "eligible.leader.replicas.version", Level: 1},
		&records.RegisterBroker{BrokerID: 1, IncarnationID: records.UUID{1}},
		&records.RegisterBroker{BrokerID: 2, IncarnationID: records.UUID{2}},
		&records.Topic{Name: "orders", TopicID: topic},
		&records.Partition{TopicID: topic, PartitionID: 0, Replicas: []int32{1, 2}, ISR: []int32{1, 2}, Leader: 1},
		&records.Partition{TopicID: topic, PartitionID: 1, Replicas: []int32{1, 2}, ISR: []int32{1, 2}, Leader: 1},
	})

	recs, next := v.removeIncarnation(2, false, image.Place{})
	marked := slices.Sorted(maps.Keys(lastknown.Marked(v.afterRecords(recs).Image)))
	if next == nil || !slices.Equal(marked, []int32{2}) {
		t.Errorf("the step marks %v and continues at %v, expected broker 2 and another step", marked, next)
	}
}
