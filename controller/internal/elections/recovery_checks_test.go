package elections

import (
	"testing"

	"yakt/controller/image"
	"yakt/records"
)

func TestCheckAvoidsATopicThatTheBrokerDenies(t *testing.T) {
	w := newWatchedBroker()
	w.replay(&records.Topic{Name: "other", TopicID: records.UUID{10}},
		&records.Partition{TopicID: records.UUID{10}, Replicas: []int32{1}, ISR: []int32{1}, Leader: 1})
	denied := map[string]bool{}
	w.cfg.MayRead = func(_ *image.Image, _ *image.Broker, topic *image.Topic) bool { return !denied[topic.Name] }
	img := w.edit.View()
	expect := func(isDue bool, name string) {
		t.Helper()
		topic, _ := w.partitionToCheck(img, w.broker())
		if got := w.needsCheck(img, w.broker(), w.now); got != isDue || topic.Name != name {
			t.Errorf("a check of %s is due: %v; want %s and %v", topic.Name, got, name, isDue)
		}
	}

	// The first check has come before anything was known about the permissions.
	w.access[1].checkedTopic, w.access[1].expectedPermission = records.UUID{9}, true
	w.lackPermission(1)
	expect(false, "calm")
	denied["calm"] = true
	expect(true, "other")

	// All topics are denied, until an operator grants the permission.
	denied["other"] = true
	w.access[1].expectedPermission = false
	expect(false, "calm")
	clear(denied)
	expect(true, "calm")
}
