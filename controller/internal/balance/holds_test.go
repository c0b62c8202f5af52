package balance

import (
	"testing"

	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/controller/internal/rules/minisr"
	"yakt/controller/report"
	"yakt/records"
)

// withAutomaticMinISR gives a world the min.insync.replicas of a new cluster.
func (w *world) withAutomaticMinISR() {
	w.write(&records.FeatureLevel{Name: records.FeatureELRVersion, Level: 1})
	w.setConfig(image.ConfigBroker, "", configs.MinISR, new("2"))
	w.write(minisr.MarkAutomatic(2))
}

// finishWithoutStall is finish for a topic whose partitions must take writes with acks=all after each step, by the brokers' rule.
func (w *world) finishWithoutStall(topic string) {
	w.Helper()
	sawCopy := false
	w.until("the goals are reached", func() bool {
		t, _ := w.img.TopicByName(topic)
		for id, p := range t.Partitions() {
			sawCopy = sawCopy || len(p.ISR) < len(p.Replicas)
			needed := minisr.Resolver{Image: w.img}.Partition(topic, p.Replicas).Needed
			if len(p.ISR) < min(needed, len(p.Replicas)) {
				w.Fatalf("partition %d rejects writes under a minimum of %d: %+v", id, needed, p)
			}
		}
		return sawCopy && w.progress().State == report.GoalsReached
	})
	w.finish()

	if own := minisr.OfTopic(w.img, topic); own != 0 || len(minisr.MarkedAsHeld(w.img)) > 0 {
		w.Errorf("the topic is still held, with a minimum of %d", own)
	}
}

func TestDrainOfSingleReplicasNeedsNoConsentUnderTheDefaultMinISR(t *testing.T) {
	w := newWorld(t, brokers(3)...)
	w.withAutomaticMinISR()
	w.topic("orders", 100*mib, striped(12, 1, 3)...)

	w.store(add(drain(1)))
	w.finishWithoutStall("orders")
	w.wantReplicas(0, 6, 6)
}

func TestGrowthFromOneReplicaNeedsNoConsentUnderTheDefaultMinISR(t *testing.T) {
	w := newWorld(t, brokers(3)...)
	w.withAutomaticMinISR()
	w.topic("orders", 100*mib, striped(12, 1, 1)...)

	w.store(add(factor("orders", 3)))
	w.finishWithoutStall("orders")
	w.wantReplicas(12, 12, 12)
}

func TestUndoneDrainEndsItsHold(t *testing.T) {
	w := newWorld(t, brokers(2)...)
	w.withAutomaticMinISR()
	w.topic("orders", 1000*mib, []int32{1})
	w.store(add(drain(1)))
	w.untilMoving(1)
	if own := minisr.OfTopic(w.img, "orders"); own != 1 {
		t.Fatalf("the moving topic has a minimum of %d, want 1", own)
	}

	w.store(undo(drain(1)))
	w.until("the hold ends", func() bool { return minisr.OfTopic(w.img, "orders") == 0 })
	w.wantReplicas(1, 0)
}
