package demotion

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
	"yakt/controller/plan"
	"yakt/controller/report"
	"yakt/records"
	"yakt/records/collections"
)

// beginShutdown marks a broker as stopping, as the first of several steps does. It is still in its ISRs.
func (w *world) beginShutdown(broker int32) {
	w.write(&records.BrokerRegistrationChange{BrokerID: broker, InControlledShutdown: 1})
}

func TestSuccessorIsInSyncAndAbleToLead(t *testing.T) {
	stalled := stored.Demotion{Broker: 1, Cause: stored.Stalled}

	w := newWorld(t, []int32{1, 2, 3})
	w.proposeISR(0, 1, 3)
	w.step(demote(stalled, false))
	w.expectPartition(0, 3, 1, 3)

	w = newWorld(t, []int32{1, 2, 3})
	w.beginShutdown(2)
	w.step(demote(stalled, false))
	w.expectPartition(0, 3, 1, 2, 3)

	w = newWorld(t, []int32{1, 2, 3})
	w.step(func(v *plan.View) plan.Result {
		v.AnyDirectoryFailed = func(broker int32, _ int64) bool { return broker == 2 }
		return plan.DemoteSickBroker(v, stalled, false)
	})
	w.expectPartition(0, 3, 1, 2, 3)
}

func TestHandoverLetsOtherISRsShrink(t *testing.T) {
	for name, change := range map[string]func(*world){
		"the followers may be dead": func(w *world) { w.conditions[2], w.conditions[3] = report.Silent, report.Silent },
		"writes are refused anyway": func(w *world) {
			w.settings.MinISR = 3
			w.write(&records.Partition{TopicID: topicID, Replicas: []int32{1, 2, 3}, ISR: []int32{1, 2}, Leader: 1})
		},
		"the policy is off":                func(w *world) { w.write(goals.DemoteAfter.Record(0)) },
		"the handover is another broker's": func(w *world) { w.write(stored.Demotion{Broker: 4, Cause: stored.Stalled}.Record()) },
	} {
		t.Run(name, func(t *testing.T) {
			w := threeBrokers(t)
			w.write(stored.Demotion{Broker: 1, Cause: stored.Unreachable}.Record())
			change(w)
			w.proposeISR(0, 1)
			w.expectPartition(0, 1, 1)
		})
	}
}

func TestEvidenceOfOnePartitionCountsForTheRestOfTheRequest(t *testing.T) {
	w := newWorld(t, []int32{1, 2, 3}, []int32{2, 3, 1}, []int32{3, 1, 2}, []int32{1, 2})
	w.isolate(1)
	w.run(lagTime)

	proposals := []kmsg.AlterPartitionRequestTopicPartition{{Partition: 0, NewISR: []int32{1}}, {Partition: 3, NewISR: []int32{1}}}
	req := &kmsg.AlterPartitionRequest{Version: 2, BrokerID: 1}
	req.Topics = []kmsg.AlterPartitionRequestTopic{{TopicID: topicID, Partitions: proposals}}
	w.step(func(v *plan.View) plan.Result { return plan.AlterPartition(v, req) })
	w.expectPartition(3, 2, 1, 2)
}

func TestStoppingFollowerIsNoWitness(t *testing.T) {
	w := threeBrokers(t)
	w.isolate(1)
	w.run(lagTime)
	w.beginShutdown(2)
	w.proposeISR(0, 1)
	w.expectDemoted(goals.None)
}

func TestOperatorsDemotionOutlastsThatOfThePolicy(t *testing.T) {
	w := threeBrokers(t)
	w.write(stored.Demotion{Broker: 1, Cause: stored.Stalled, HandedOver: true}.Record())
	w.changeGoals(func(s *goals.State) { collections.Put(&s.Demote, 1, true) })
	w.step(endDemotion(1))
	if s := goals.Read(w.img); !s.IsDemoted(1) || s.Return[1] {
		t.Errorf("the demotions are %v, and the brokers that get their leaders back %v", s.Demote, s.Return)
	}
}
