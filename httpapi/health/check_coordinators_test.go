package health

import (
	"testing"
	"time"

	"yakt/controller/events"
	"yakt/controller/image"
	"yakt/records"
)

func TestExpandedOffsetsTopicIsReportedUntilTheBrokersHaveRestarted(t *testing.T) {
	const longAgo = 90 * 24 * time.Hour
	for name, test := range map[string]struct {
		topic string
		// age is the time since the addition, or 0 if there was none.
		age       time.Duration
		restarted bool
		reported  bool
	}{
		"never expanded":                   {topic: image.OffsetsTopic},
		"an ordinary topic":                {topic: "orders", age: time.Hour},
		"long ago, without a restart":      {topic: image.OffsetsTopic, age: longAgo, reported: true},
		"recently, and all have restarted": {topic: image.TransactionsTopic, age: time.Hour, restarted: true, reported: true},
		"long ago, and all have restarted": {topic: image.OffsetsTopic, age: longAgo, restarted: true},
	} {
		w := newWorld(true)
		w.replay(&records.Topic{Name: test.topic, TopicID: records.UUID{8}})
		addition := &events.Event{Time: now.Add(-test.age), Offset: w.img.EndOffset()}
		if test.restarted {
			addition.Offset = 0
		}
		w.AddedPartitions = func(topic *image.Topic) *events.Event {
			if test.age == 0 || topic.Name != test.topic {
				return nil
			}
			return addition
		}

		if got := hasCheck(w.Status(w.img).Checks, "INTERNAL_TOPIC_EXPANDED"); got != test.reported {
			t.Errorf("%s: reported is %v, want %v", name, got, test.reported)
		}
	}
}
