package liveness

import (
	"testing"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/writer"
	"yakt/controller/plan"
	"yakt/records"
)

// TestHeartbeatBetweenFencingStepsRestoresLeaders has a broker with five partitions that no other
// broker has. Its session ends, and it sends a heartbeat between two steps of its fencing.
func TestHeartbeatBetweenFencingStepsRestoresLeaders(t *testing.T) {
	e := new(image.Image).Edit()
	topic, directories := records.UUID{15: 200}, []records.UUID{{15: 201}}
	level := int16(records.DefaultMetadataVersion)
	e.Replay(&records.FeatureLevel{Name: records.FeatureMetadataVersion, Level: level}, 0)
	e.Replay(&records.RegisterBroker{BrokerID: 1, BrokerEpoch: 1, LogDirs: directories}, 1)
	e.Replay(&records.Topic{Name: "orders", TopicID: topic}, 2)
	for id := range int32(5) {
		e.Replay(&records.Partition{TopicID: topic, PartitionID: id, Leader: 1,
			Replicas: []int32{1}, ISR: []int32{1}, Directories: directories}, 3)
	}
	led := func() (n int) {
		e.View().EachPartitionOfBroker(1, func(_ *image.Topic, _ int32, p *image.Partition) bool {
			if p.Leader == 1 {
				n++
			}
			return true
		})
		return n
	}
	now, s := time.UnixMilli(0), New(Config{SessionTimeout: time.Second})
	step := func(decide func(*plan.View) plan.Result) plan.Result {
		result := decide(&plan.View{Image: e.View(), Now: now, Sessions: s, Settings: &plan.Settings{StepRecords: 2}})
		for _, r := range result.Records {
			e.Replay(r, e.View().EndOffset())
		}
		return result
	}
	fence := func(v *plan.View) plan.Result { return plan.FenceBroker(v, 1) }
	s.Attach(new(writer.Writer))
	r := step(s.expiryFencing(1, 1).guardedPlan(fence, false))
	r = step(r.Rest)
	if led() != 1 || r.Rest == nil {
		t.Fatalf("the broker leads %d partitions after two steps; another step: %v", led(), r.Rest != nil)
	}
	s.ensureSession(1, 1).lastContact = now
	for r.Rest != nil {
		r = step(r.Rest)
	}
	if led() != 5 {
		t.Errorf("the broker leads %d partitions after its heartbeat", led())
	}
	if r = step(s.expiryFencing(1, 0).guardedPlan(fence, false)); len(r.Records) != 0 {
		t.Error("the end of an earlier session fences the broker")
	}
}
