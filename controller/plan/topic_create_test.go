package plan

import (
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
	"pgregory.net/rapid"

	"yakt/controller/image"
	"yakt/records"
)

// drawTopic draws a topic of a CreateTopics request. Most of them are valid.
func drawTopic(t *rapid.T) kmsg.CreateTopicsRequestTopic {
	out := kmsg.NewCreateTopicsRequestTopic()
	out.Topic = rapid.SampledFrom([]string{
		"a", "b", "c", "d.e", "d_e", "f.g.h", "f_g.h", "", "x y", image.MetadataTopic, "__consumer_offsets",
	}).Draw(t, "name")
	out.NumPartitions = rapid.SampledFrom([]int32{-1, 1, 2, 7, 0, 6000}).Draw(t, "partitions")
	out.ReplicationFactor = rapid.SampledFrom([]int16{-1, 1, 2, 3, 5, 0}).Draw(t, "factor")
	if rapid.Bool().Draw(t, "assigned") {
		out.NumPartitions = -1
		out.ReplicationFactor = rapid.SampledFrom([]int16{-1, -1, -1, 1}).Draw(t, "factor beside assignment")
		factor := rapid.IntRange(0, 3).Draw(t, "replicas")
		for p := range rapid.Int32Range(1, 4).Draw(t, "assignments") {
			out.ReplicaAssignment = append(out.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{
				Partition: p, Replicas: rapid.SliceOfN(rapid.Int32Range(1, 5), factor, factor).Draw(t, "assignment"),
			})
		}
	}
	names := rapid.SampledFrom([]string{"retention.ms", "min.insync.replicas", "cleanup.policy", "unknown"})
	for _, name := range rapid.SliceOfN(names, 0, 2).Draw(t, "configs") {
		value := rapid.SampledFrom([]string{"1", "2", "delete", "\xff"}).Draw(t, "value")
		out.Configs = append(out.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: &value})
	}
	return out
}

// checkCreated compares an answer with the images before and after the request.
func checkCreated(
	t *rapid.T, req *kmsg.CreateTopicsRequest, out *kmsg.CreateTopicsResponseTopic, before, after *image.Image,
) {
	topic, exists := after.TopicByName(out.Topic)
	_, existed := before.TopicByName(out.Topic)
	switch {
	case out.ErrorCode != 0:
		if exists != existed {
			t.Fatalf("the plan refuses topic %q with error %d but creates or deletes it", out.Topic, out.ErrorCode)
		}
		if out.Configs == nil || out.ErrorMessage == nil || *out.ErrorMessage == "" {
			t.Fatalf("the refusal has no message or null configs: %+v", out)
		}
		return
	case existed:
		t.Fatalf("the plan created topic %q again", out.Topic)
	case req.ValidateOnly:
		if exists {
			t.Fatalf("the validation created topic %q", out.Topic)
		}
		return
	case !exists:
		t.Fatalf("the plan did not create topic %q", out.Topic)
	}
	if topic.ID != records.UUID(out.TopicID) || int32(topic.NumPartitions()) != out.NumPartitions {
		t.Fatalf("the response %+v does not match topic %v with %d partitions", out, topic.ID, topic.NumPartitions())
	}
	for id, p := range topic.Partitions() {
		active := slices.DeleteFunc(slices.Clone(p.Replicas), func(id int32) bool {
			b, ok := after.Broker(id)
			return !ok || !b.Active()
		})
		started := slices.Equal(p.ISR, active) && p.Leader == active[0] && p.LeaderEpoch == 0 && p.PartitionEpoch == 0
		if len(p.Replicas) != int(out.ReplicationFactor) || !started {
			t.Fatalf("the new partition %s-%d has the state %s", out.Topic, id, partitionText(&p))
		}
	}
}

// TestTopicsMatchTheirResponses sends random requests and compares each response with the next
// image. The story checks the records and the invariants.
func TestTopicsMatchTheirResponses(t *testing.T) {
	tb := t
	rapid.Check(t, func(t *rapid.T) {
		s := &story{tb: rapidTB{tb, t}, commands: storyCommands}
		s.reset(rapid.SampledFrom([]records.MetadataVersion{7, 17, 30}).Draw(t, "level"))
		for id := range int32(4) {
			req := s.registration(id + 1)
			request(s, RegisterBroker, req)
			if rapid.IntRange(0, 3).Draw(t, "unfenced") > 0 {
				s.do(s.heartbeat(id+1, nil))
			}
		}
		for range rapid.IntRange(1, 6).Draw(t, "requests") {
			before := s.image
			create := &kmsg.CreateTopicsRequest{
				Version:      rapid.Int16Range(2, 7).Draw(t, "version"),
				ValidateOnly: rapid.IntRange(0, 3).Draw(t, "validate only") == 0,
				Topics:       rapid.SliceOfN(rapid.Custom(drawTopic), 0, 4).Draw(t, "topics"),
			}
			resp := request(s, CreateTopics, create).Response.(*kmsg.CreateTopicsResponse)
			answered := map[string]bool{}
			for i := range resp.Topics {
				answered[resp.Topics[i].Topic] = true
				checkCreated(t, create, &resp.Topics[i], before, s.image)
			}
			for _, asked := range create.Topics {
				if !answered[asked.Topic] {
					t.Fatalf("the response lacks topic %q", asked.Topic)
				}
			}

			before = s.image
			remove := &kmsg.DeleteTopicsRequest{Version: 6}
			for range rapid.IntRange(0, 3).Draw(t, "deletions") {
				name := rapid.SampledFrom([]string{"a", "b", "c", "d.e", "nope"}).Draw(t, "deleted")
				entry := kmsg.DeleteTopicsRequestTopic{Topic: &name}
				if topic, ok := before.TopicByName(name); ok && rapid.Bool().Draw(t, "by id") {
					entry = kmsg.DeleteTopicsRequestTopic{TopicID: topic.ID}
				}
				remove.Topics = append(remove.Topics, entry)
			}
			gone := 0
			deleted := request(s, DeleteTopics, remove).Response.(*kmsg.DeleteTopicsResponse)
			for _, out := range deleted.Topics {
				if out.ErrorCode != 0 {
					continue
				}
				gone++
				_, exists := s.image.TopicByName(*out.Topic)
				if exists || s.image.NumConfigs(image.ConfigTopic, *out.Topic) > 0 {
					t.Fatalf("the plan did not delete topic %q", *out.Topic)
				}
			}
			if s.image.NumTopics() != before.NumTopics()-gone {
				t.Fatalf("%d of %d topics were deleted, but %d remain", gone, before.NumTopics(), s.image.NumTopics())
			}
		}
	})
}

// rapidTB reports failures of a story to rapid, which then looks for a smaller example.
type rapidTB struct {
	testing.TB
	t *rapid.T
}

func (r rapidTB) Helper()                        {}
func (r rapidTB) Fatal(a ...any)                 { r.t.Fatal(a...) }
func (r rapidTB) Fatalf(format string, a ...any) { r.t.Fatalf(format, a...) }
func (r rapidTB) Errorf(format string, a ...any) { r.t.Errorf(format, a...) }

func BenchmarkCreateTopics(b *testing.B) {
	for _, size := range []struct {
		topics     int
		partitions int32
	}{{1, 1}, {1, 100}, {100, 1}} {
		b.Run(fmt.Sprintf("topics=%d/partitions=%d", size.topics, size.partitions), func(b *testing.B) {
			s := newStory(b)
			s.startBrokers(6)
			v := s.view()
			req := &kmsg.CreateTopicsRequest{Version: 7}
			for i := range size.topics {
				topic := kmsg.NewCreateTopicsRequestTopic()
				topic.Topic = fmt.Sprint("orders-", i)
				topic.NumPartitions = size.partitions
				topic.ReplicationFactor = 3
				req.Topics = append(req.Topics, topic)
			}
			b.ReportAllocs()
			for b.Loop() {
				CreateTopics(v, req)
			}
		})
	}
}
