package shared

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/query"
	"yakt/records"
)

// BenchmarkReadTopics encodes responses about 1,000 topics with 10,000 partitions, with and without
// the topics of earlier responses.
func BenchmarkReadTopics(b *testing.B) {
	e := new(image.Image).Edit()
	for id := range int32(6) {
		endpoint := records.Endpoint{Name: "PLAINTEXT", Host: "broker.example.com", Port: 9092}
		e.Replay(&records.RegisterBroker{BrokerID: id, EndPoints: []records.Endpoint{endpoint}}, 0)
	}
	for i := range 1000 {
		id := records.UUID{1, byte(i >> 8), byte(i)}
		e.Replay(&records.Topic{Name: fmt.Sprintf("topic-%04d", i), TopicID: id}, 1)
		for p := range int32(10) {
			replicas := []int32{p % 6, (p + 1) % 6, (p + 2) % 6}
			e.Replay(&records.Partition{
				TopicID: id, PartitionID: p, Replicas: replicas, ISR: replicas, Leader: p % 6,
			}, 2)
		}
	}
	q := &query.Context{Image: e.Image(), LeaderID: -1}
	name := "topic-0500"
	metadataOfAll, metadataOfOne := &kmsg.MetadataRequest{Version: 13}, &kmsg.MetadataRequest{Version: 13}
	metadataOfOne.Topics = []kmsg.MetadataRequestTopic{{Topic: &name}}
	firstPage := &kmsg.DescribeTopicPartitionsRequest{ResponsePartitionLimit: 2000}
	describeOne := &kmsg.DescribeTopicPartitionsRequest{ResponsePartitionLimit: 2000}
	describeOne.Topics = []kmsg.DescribeTopicPartitionsRequestTopic{{Topic: name}}
	for _, shared := range []bool{false, true} {
		if shared {
			q.Encoded = new(Topics).For(q.Image)
		}
		for _, c := range []struct {
			name    string
			respond func() kmsg.Response
		}{
			{"Metadata/all", func() kmsg.Response { return query.Metadata(q, metadataOfAll) }},
			{"Metadata/one", func() kmsg.Response { return query.Metadata(q, metadataOfOne) }},
			{"Describe/page", func() kmsg.Response { return query.DescribeTopicPartitions(q, firstPage) }},
			{"Describe/one", func() kmsg.Response { return query.DescribeTopicPartitions(q, describeOne) }},
		} {
			b.Run(fmt.Sprintf("%s/shared=%t", c.name, shared), func(b *testing.B) {
				b.ReportAllocs()
				var buf []byte
				for b.Loop() {
					buf = c.respond().AppendTo(buf[:0])
				}
			})
		}
	}
}
