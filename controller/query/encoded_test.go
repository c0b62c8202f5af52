package query

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
	"pgregory.net/rapid"

	"yakt/controller/image"
	"yakt/records"
)

// drawImage returns brokers in any state and topics with up to 40 partitions.
func drawImage(t *rapid.T) *image.Image {
	e := testCluster().Edit()
	dirs := rapid.SampledFrom([]records.UUID{dirA, dirB, records.DirectoryLost, records.DirectoryUnassigned})
	brokers := rapid.SliceOfNDistinct(rapid.Int32Range(101, 107), 0, 4, rapid.ID[int32])
	for _, id := range brokers.Draw(t, "new brokers") {
		b := &records.RegisterBroker{BrokerID: id, Fenced: rapid.Bool().Draw(t, "fenced")}
		if rapid.Bool().Draw(t, "endpoint") {
			b.EndPoints = []records.Endpoint{endpoint("PLAINTEXT", "b", 9092, 0)}
		}
		if rapid.Bool().Draw(t, "directories") {
			b.LogDirs = []records.UUID{dirA}
		}
		e.Replay(b, 100)
	}
	for i := range rapid.IntRange(0, 5).Draw(t, "topics") {
		id := records.UUID{9, byte(i)}
		e.Replay(&records.Topic{Name: fmt.Sprint("t", i), TopicID: id}, 200)
		for p := range rapid.Int32Range(0, 40).Draw(t, "partitions") {
			r := &records.Partition{TopicID: id, PartitionID: p, Replicas: brokers.Draw(t, "replicas"),
				ISR: brokers.Draw(t, "isr"), Leader: rapid.Int32Range(-1, 107).Draw(t, "leader"), LeaderEpoch: p}
			for range r.Replicas {
				r.Directories = append(r.Directories, dirs.Draw(t, "directory"))
			}
			if rapid.Bool().Draw(t, "elr") {
				r.EligibleLeaderReplicas, r.LastKnownELR = brokers.Draw(t, "eligible"), brokers.Draw(t, "last known")
			}
			e.Replay(r, 300)
		}
	}
	return e.Image()
}

// reencoded decodes a response and fails unless kmsg encodes the result to the same bytes.
func reencoded[R kmsg.Response](t *rapid.T, resp kmsg.Response, into R) R {
	joined := resp.AppendTo([]byte("before"))[len("before"):]
	into.SetVersion(resp.GetVersion())
	if err := into.ReadFrom(joined); err != nil {
		t.Fatalf("v%d: %v in %x", resp.GetVersion(), err, joined)
	}
	if plain := into.AppendTo(nil); !bytes.Equal(joined, plain) {
		t.Fatalf("v%d: got  %x\nkmsg: %x", resp.GetVersion(), joined, plain)
	}
	return into
}

func TestJoinedMetadataEqualsTheEncodingOfKmsg(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		q := testContext()
		q.Image = drawImage(t)
		for version := range int16(14) {
			req := &kmsg.MetadataRequest{Version: version,
				IncludeTopicAuthorizedOperations:   rapid.Bool().Draw(t, "topic operations"),
				IncludeClusterAuthorizedOperations: rapid.Bool().Draw(t, "cluster operations"),
			}
			switch rapid.IntRange(0, 2).Draw(t, "kind") {
			case 0:
				names := rapid.SampledFrom([]string{"orders", "stock", "t0", "t1", "none", "a b"})
				req.Topics = named(rapid.SliceOf(names).Draw(t, "names")...)
			case 1:
				if version >= 12 {
					req.Topics = withID(ordersID, records.UUID{8}, records.UUID{9})
				}
			}
			got := reencoded(t, Metadata(q, req), new(kmsg.MetadataResponse))
			for _, topic := range got.Topics {
				if topic.ErrorCode != 0 {
					continue
				}
				in, _ := q.Image.TopicByName(*topic.Topic)
				want, _ := (&metadataTopics{query: q, version: version, size: q.startSizeCount()}).topic(in)
				want.AuthorizedOperations = noOperations
				if req.IncludeTopicAuthorizedOperations {
					want.AuthorizedOperations = topicOperations
				}
				only := func(topic kmsg.MetadataResponseTopic) []byte {
					resp := kmsg.MetadataResponse{Version: version, Topics: []kmsg.MetadataResponseTopic{topic}}
					return resp.AppendTo(nil)
				}
				if !bytes.Equal(only(topic), only(want)) {
					t.Fatalf("v%d: got  %+v\nwant %+v", version, topic, want)
				}
			}
		}
	})
}

func TestJoinedPagesEqualTheEncodingOfKmsg(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		q := testContext()
		q.Image = drawImage(t)
		req := &kmsg.DescribeTopicPartitionsRequest{ResponsePartitionLimit: rapid.Int32Range(1, 100).Draw(t, "limit")}
		var got, want []string
		for more := true; more; {
			page := reencoded(t, DescribeTopicPartitions(q, req), new(kmsg.DescribeTopicPartitionsResponse))
			for _, topic := range page.Topics {
				for _, p := range topic.Partitions {
					got = append(got, fmt.Sprint(*topic.Topic, p.Partition, p.LeaderEpoch, p.Replicas, p.ISR,
						p.EligibleLeaderReplicas, p.LastKnownELR))
				}
			}
			more = page.NextCursor != nil
			if more {
				req.Cursor = &kmsg.DescribeTopicPartitionsRequestCursor{
					Topic: page.NextCursor.Topic, Partition: page.NextCursor.Partition,
				}
			}
		}
		for topic := range q.Image.Topics() {
			for id, p := range topic.Partitions() {
				want = append(want, fmt.Sprint(topic.Name, id, p.LeaderEpoch, p.Replicas, p.ISR, p.ELR, p.LastKnownELR))
			}
		}
		if !slices.Equal(got, want) {
			t.Fatalf("pages of %d: got  %v\nwant %v", req.ResponsePartitionLimit, got, want)
		}
	})
}
