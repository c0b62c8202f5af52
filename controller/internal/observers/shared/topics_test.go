package shared

import (
	"bytes"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
	"pgregory.net/rapid"

	"yakt/controller/image"
	"yakt/controller/query"
	"yakt/records"
)

// topicID returns the id of a topic whose name is one letter.
func topicID(name string) records.UUID { return records.UUID{name[0]} }

// changeAtRandom applies one random change to brokers 0 to 2 or to topics a to c.
func changeAtRandom(t *rapid.T, img *image.Image) *image.Image {
	e, offset := img.Edit(), img.EndOffset()
	broker := rapid.Int32Range(0, 2).Draw(t, "broker")
	name := rapid.SampledFrom([]string{"a", "b", "c"}).Draw(t, "topic")
	partition := rapid.Int32Range(0, 2).Draw(t, "partition")
	topic, exists := img.TopicByName(name)
	switch kind := rapid.IntRange(0, 6).Draw(t, "kind"); {
	case kind == 0:
		e.Replay(&records.RegisterBroker{BrokerID: broker, Fenced: rapid.Bool().Draw(t, "fenced"),
			LogDirs:   []records.UUID{{rapid.Byte().Draw(t, "dir") % 2}},
			EndPoints: []records.Endpoint{{Name: "PLAINTEXT", Host: "b", Port: 9092}}}, offset)
	case !exists:
		e.Replay(&records.Topic{Name: name, TopicID: topicID(name)}, offset)
	case kind == 1:
		e.Replay(&records.RemoveTopic{TopicID: topicID(name)}, offset)
	default:
		if _, ok := topic.Partition(partition); !ok {
			e.Replay(&records.Partition{TopicID: topicID(name), PartitionID: partition, Replicas: []int32{0, 1, 2},
				ISR: []int32{0, 1, 2}, Directories: make([]records.UUID, 3)}, offset)
			break
		}
		e.Replay(&records.PartitionChange{TopicID: topicID(name), PartitionID: partition, Leader: broker,
			ISR: []int32{broker}, LeaderRecoveryState: records.RecoveryStateUnchanged}, offset)
	}
	return e.Image()
}

// TestSharedTopicsAreNeverStale compares responses with and without the topics of earlier ones,
// while the brokers and the topics change. Some requests still read an earlier image.
func TestSharedTopicsAreNeverStale(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := new(Topics)
		images := []*image.Image{new(image.Image)}
		for range rapid.IntRange(1, 30).Draw(t, "changes") {
			images = append(images, changeAtRandom(t, images[len(images)-1]))
			img := images[max(0, len(images)-1-rapid.IntRange(0, 2).Draw(t, "age"))]
			version := rapid.Int16Range(0, 13).Draw(t, "version")
			answer := func(q *query.Context) []byte {
				page := &kmsg.DescribeTopicPartitionsRequest{ResponsePartitionLimit: 5}
				resp := query.Metadata(q, &kmsg.MetadataRequest{Version: version}).AppendTo(nil)
				return query.DescribeTopicPartitions(q, page).AppendTo(resp)
			}
			got := answer(&query.Context{Image: img, LeaderID: -1, Encoded: c.For(img)})
			if want := answer(&query.Context{Image: img, LeaderID: -1}); !bytes.Equal(got, want) {
				t.Fatalf("v%d at offset %d: got  %x\nwant %x", version, img.EndOffset(), got, want)
			}
		}
	})
}

func TestSharedTopicsHaveALimit(t *testing.T) {
	e := new(Topics).For(new(image.Image)).(*encodedTopics)
	shared := make([]byte, maxEncodedBytes/20)
	for i := range 100 {
		topic := &image.Topic{ID: records.UUID{byte(i)}}
		e.Put(topic, 13, shared)
		e.Put(topic, 13, shared[:len(shared)/2])
		sum := 0
		for _, one := range e.topics {
			sum += one.cost()
		}
		if sum != e.bytes || sum > maxEncodedBytes || i > 20 && sum < maxEncodedBytes*3/4 {
			t.Fatalf("%d topics take %d bytes, counted as %d", len(e.topics), sum, e.bytes)
		}
	}
	e.Put(&image.Topic{ID: records.UUID{200}}, 13, make([]byte, maxEncodedBytes))
	if len(e.topics) < 2 {
		t.Error("a topic that is too large has removed the others")
	}
}
