package writer

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/image"
	"yakt/records"
)

// TestRecordsThatBrokersCannotReplayAreRefused lets plans return such records. Only their own
// request may fail, and none of their records may stay in the head.
func TestRecordsThatBrokersCannotReplayAreRefused(t *testing.T) {
	orders := records.UUID{1}
	withoutDirectories := records.NewPartitionChange(orders, 0)
	withoutDirectories.Replicas = []int32{1, 2}
	defects := map[string][]records.Record{
		"more replicas without directories": {withoutDirectories},
		"a topic deleted twice":             {&records.RemoveTopic{TopicID: orders}, &records.RemoveTopic{TopicID: orders}},
		"a partition that does not exist":   {records.NewPartitionChange(orders, 1)},
	}

	for name, defective := range defects {
		t.Run(name, func(t *testing.T) {
			f := start(t, nil)
			partition := &records.Partition{
				TopicID: orders, Replicas: []int32{1}, ISR: []int32{1}, Leader: 1, Directories: []records.UUID{{7}},
			}
			if refused := f.write(&records.Topic{Name: "orders", TopicID: orders}, partition); refused != nil {
				t.Fatal(refused)
			}

			stock := &records.Topic{Name: "stock", TopicID: records.UUID{2}}
			refused := f.write(append([]records.Record{stock}, defective...)...)
			if refused == nil || refused.Err != kerr.UnknownServerError {
				t.Fatalf("the answer is %v, want UNKNOWN_SERVER_ERROR", refused)
			}

			if refused := f.write(stock); refused != nil {
				t.Fatalf("the next request fails too: %v", refused)
			}
			checkUntouched(t, f.writer.Image(), orders)
		})
	}
}

// checkUntouched fails the test unless the first partition of a topic exists and has never changed.
func checkUntouched(t *testing.T, i *image.Image, id records.UUID) {
	t.Helper()
	topic, ok := i.Topic(id)
	if !ok {
		t.Fatal("the refused request has deleted the topic")
	}
	if p, _ := topic.Partition(0); p.PartitionEpoch != 0 {
		t.Errorf("the refused request has changed the partition: %+v", p)
	}
}
