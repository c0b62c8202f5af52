package writer

import (
	"testing"

	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/controller/internal/rules/minisr"
	"yakt/records"
)

// A broker applies the partitions of a delta before its configs, so it would reject writes in between.
func TestNewReplicaOfAHeldTopicBeginsADeltaOfItsOwn(t *testing.T) {
	topic := records.UUID{7}
	addReplica := func(partition int32) records.Record {
		change := records.NewPartitionChange(topic, partition)
		change.Replicas, change.AddingReplicas, change.Directories = []int32{1, 2}, []int32{2}, make([]records.UUID, 2)
		return change
	}
	newPartition := func(id int32) records.Record {
		return &records.Partition{
			TopicID: topic, PartitionID: id, Replicas: []int32{1}, ISR: []int32{1}, Leader: 1, Directories: make([]records.UUID, 1),
		}
	}
	hold := &records.Config{ResourceType: image.ConfigTopic, ResourceName: "t", Name: configs.MinISR, Value: new("1")}

	f := start(t, nil)
	for i, step := range []struct {
		recs []records.Record
		want string
	}{
		{[]records.Record{&records.Topic{Name: "t", TopicID: topic}, newPartition(0), newPartition(1)}, "[Topic Partition Partition]"},
		{[]records.Record{addReplica(0)}, "[PartitionChange]"},
		{[]records.Record{hold, minisr.MarkHeld(topic, 1)}, "[Config Config]"},
		{[]records.Record{addReplica(1)}, "[BeginTransaction PartitionChange EndTransaction]"},
	} {
		from := f.endOffset()
		if refusal := f.write(step.recs...); refusal != nil {
			t.Fatal(refusal)
		}
		if got := f.written(from); got != step.want {
			t.Errorf("step %d wrote %s, want %s", i, got, step.want)
		}
	}
}
