package writer

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/controller/internal/rules/minisr"
	"yakt/controller/plan"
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

// singleReplicas returns a fixture whose topics each have one replica on broker 1, and a request that gives them a second one.
func singleReplicas(t *testing.T, count, stepRecords int) (*fixture, *kmsg.AlterPartitionAssignmentsRequest) {
	f := start(t, func(cfg *Config) {
		cfg.Settings.MinISRUnset = true
		cfg.Settings.StepRecords = stepRecords
	})
	f.register(1, 9091)
	f.register(2, 9092)

	req := &kmsg.AlterPartitionAssignmentsRequest{AllowReplicationFactorChange: true}
	for i := range count {
		topic := &records.Topic{Name: fmt.Sprint("t", i), TopicID: records.UUID{7, byte(i)}}
		f.write(topic, &records.Partition{
			TopicID: topic.TopicID, Replicas: []int32{1}, ISR: []int32{1}, Leader: 1, Directories: make([]records.UUID, 1),
		})
		req.Topics = append(req.Topics, kmsg.AlterPartitionAssignmentsRequestTopic{
			Topic: topic.Name, Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: []int32{1, 2}}},
		})
	}
	return f, req
}

// beginReassignment plans only the first step of a request, which writes the holds.
func (f *fixture) beginReassignment(req *kmsg.AlterPartitionAssignmentsRequest) {
	f.t.Helper()
	f.writer.Submit(&Operation{Ctx: f.t.Context(), Name: "test", Plan: func(v *plan.View) plan.Result {
		return plan.AlterPartitionAssignments(v, req)
	}})
	f.writer.Step()
	if held := len(minisr.MarkedAsHeld(f.writer.Head())); held != len(req.Topics) {
		f.t.Fatalf("the first step holds %d topics, want %d", held, len(req.Topics))
	}
}

// releaseHolds runs the controller's task ahead of all waiting operations, and returns the number of topics that stay held.
func (f *fixture) releaseHolds() int {
	f.writer.Schedule(&Operation{Name: "ReleaseMinISRHolds", Plan: plan.ReleaseMinISRHolds})
	f.settle()
	return len(minisr.MarkedAsHeld(f.writer.Head()))
}

func TestHoldIsNotReleasedBetweenTheStepsOfItsRequest(t *testing.T) {
	f, req := singleReplicas(t, 1, 0)
	from := f.endOffset()
	f.beginReassignment(req)
	f.releaseHolds()

	const want = "[Config Config ClearELR] [BeginTransaction PartitionChange EndTransaction]"
	if got := f.written(from); got != want {
		t.Errorf("the log has %s, want %s", got, want)
	}
}

func TestReservationEndsWithItsRequest(t *testing.T) {
	for name, end := range map[string]func(*fixture){
		"the second step refuses the move": func(f *fixture) {
			unregister := &records.UnregisterBroker{BrokerID: 2}
			f.writer.Schedule(&Operation{Name: "test", Plan: func(v *plan.View) plan.Result {
				b, _ := v.Image.Broker(2)
				unregister.BrokerEpoch = b.Epoch
				return plan.Result{Records: []records.Record{unregister}}
			}})
			f.settle()
		},
		"the term ends": func(f *fixture) {
			f.answerOldest()
			f.writer.StandDown()
			f.settle()
			f.lead(2)
		},
	} {
		t.Run(name, func(t *testing.T) {
			f, req := singleReplicas(t, 1, 0)
			f.beginReassignment(req)
			end(f)
			if held := len(minisr.MarkedAsHeld(f.writer.Head())); held != 1 {
				t.Fatalf("%d topics are held before the release, want 1", held)
			}
			if held := f.releaseHolds(); held != 0 {
				t.Errorf("%d topics stay held, although none moves", held)
			}
		})
	}
}

func TestHoldsAreReleasedInSteps(t *testing.T) {
	f, req := singleReplicas(t, 5, 6)
	f.beginReassignment(req)
	f.settle()
	if held := f.releaseHolds(); held != 5 {
		t.Fatalf("%d topics are held during their moves, want 5", held)
	}

	// The topic whose marker comes last keeps moving. It must not keep the steps from reaching the others.
	for i := range 4 {
		req.Topics[i].Partitions[0].Replicas = nil
	}
	req.Topics = req.Topics[:4]
	f.run(&Operation{Name: "test", Plan: func(v *plan.View) plan.Result { return plan.AlterPartitionAssignments(v, req) }})

	batches := len(f.committed)
	if held := f.releaseHolds(); held != 1 {
		t.Errorf("%d topics stay held, want only the one that moves", held)
	}
	for _, b := range f.committed[batches:] {
		if n := b.EndOffset() - b.BaseOffset(); n > 6 {
			t.Errorf("a step has %d records, want at most 6", n)
		}
	}
}
