package plan

import (
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/integration/harness/tier"
	"yakt/records"
)

// largeStory returns a cluster with 20 brokers. Each topic has 100 partitions with three replicas.
func largeStory(b *testing.B, topics int) *story {
	s := &story{tb: b, commands: storyCommands}
	s.reset(records.DefaultMetadataVersion)
	s.startBrokers(20)
	edit := s.image.Edit()
	next := s.image.EndOffset()
	for n := range topics {
		name := fmt.Sprintf("t%05d", n)
		edit.Replay(&records.Topic{Name: name, TopicID: incarnation(name)}, next)
		next++
		for p := range int32(100) {
			first := (int32(n) + p) % 20
			replicas := []int32{1 + first, 1 + (first+1)%20, 1 + (first+2)%20}
			edit.Replay(&records.Partition{
				PartitionID: p, TopicID: incarnation(name), Replicas: replicas, ISR: replicas, Leader: replicas[0],
				Directories: slices.Repeat([]records.UUID{records.DirectoryUnassigned}, 3),
			}, next)
			next++
		}
	}
	s.image = edit.Image()
	return s
}

var sink Result

func BenchmarkHeartbeat(b *testing.B) {
	s := largeStory(b, 100)
	plan := s.heartbeat(1, nil)
	v := s.view()
	b.ReportAllocs()
	for b.Loop() {
		sink = plan(v)
	}
}

// BenchmarkFence plans one step of fencing a broker that is in sync with 15 % of 200,000
// partitions.
func BenchmarkFence(b *testing.B) {
	v := largeStory(b, 2000).view()
	b.ReportAllocs()
	for b.Loop() {
		sink = FenceBroker(v, 1)
	}
	if len(sink.Records) != maxRecords {
		b.Fatalf("the step has %d records, want %d", len(sink.Records), maxRecords)
	}
}

// BenchmarkShutdown plans and replays all steps of the controlled shutdown of a broker. It leads
// 50,000 partitions, and 200,000 topics of other brokers come first by name.
func BenchmarkShutdown(b *testing.B) {
	s := smallTopics(b)
	plan := s.heartbeat(4, func(req *kmsg.BrokerHeartbeatRequest) { req.WantShutdown = true })
	b.ReportAllocs()
	for b.Loop() {
		v := s.view()
		for next := plan; next != nil; next = sink.Rest {
			sink = next(v)
			v = v.afterRecords(sink.Records)
		}
		if n := v.Image.NumLed(4); n > 0 {
			b.Fatalf("the broker still leads %d partitions", n)
		}
	}
}

// BenchmarkFenceIdle fences a broker without partitions beside 200,000 topics.
func BenchmarkFenceIdle(b *testing.B) {
	v := smallTopics(b).view()
	b.ReportAllocs()
	for b.Loop() {
		sink = FenceBroker(v, 5)
	}
}

// smallTopics returns a cluster with 200,000 topics of one partition on the brokers 1 to 3. Broker
// 4 leads 50,000 partitions of another topic. Broker 5 has none.
func smallTopics(b *testing.B) *story {
	s := &story{tb: b, commands: storyCommands}
	s.reset(records.DefaultMetadataVersion)
	s.startBrokers(5)
	edit := s.image.Edit()
	next := s.image.EndOffset()
	put := func(r records.Record) {
		edit.Replay(r, next)
		next++
	}
	partition := func(topic string, id int32, replicas ...int32) {
		put(&records.Partition{
			PartitionID: id, TopicID: incarnation(topic), Replicas: replicas, ISR: replicas, Leader: replicas[0],
			Directories: slices.Repeat([]records.UUID{records.DirectoryUnassigned}, 3),
		})
	}
	for n := range tier.BenchmarkSize(200_000, 100) {
		name := fmt.Sprintf("%08x", uint32(n)*2654435761) // in another order than they were created
		put(&records.Topic{Name: name, TopicID: incarnation(name)})
		partition(name, 0, 1, 2, 3)
	}
	put(&records.Topic{Name: "moved", TopicID: incarnation("moved")})
	for id := range tier.BenchmarkSize[int32](50_000, 100) {
		partition("moved", id, 4, 1, 2)
	}
	s.image = edit.Image()
	return s
}

// BenchmarkElectLeaderless searches 200,000 partitions, which all have leaders.
func BenchmarkElectLeaderless(b *testing.B) {
	v := largeStory(b, tier.BenchmarkSize(2000, 10)).view()
	b.ReportAllocs()
	for b.Loop() {
		sink = ElectLeaderless(v)
	}
}

// BenchmarkAlterPartition shrinks the ISR of all partitions that a broker leads, as after the
// failure of a follower.
func BenchmarkAlterPartition(b *testing.B) {
	s := largeStory(b, 200)
	req := kmsg.NewPtrAlterPartitionRequest()
	req.Version, req.BrokerID, req.BrokerEpoch = 3, 1, s.epoch(1)
	s.image.EachPartition(func(t *image.Topic, id int32, p *image.Partition) bool {
		if p.Leader != 1 {
			return true
		}
		rp := kmsg.NewAlterPartitionRequestTopicPartition()
		rp.Partition = id
		for _, r := range p.ISR[:2] {
			rp.NewEpochISR = append(rp.NewEpochISR, isrMember{BrokerID: r, BrokerEpoch: -1})
		}
		if n := len(req.Topics); n == 0 || req.Topics[n-1].TopicID != t.ID {
			rt := kmsg.NewAlterPartitionRequestTopic()
			rt.TopicID = t.ID
			req.Topics = append(req.Topics, rt)
		}
		rt := &req.Topics[len(req.Topics)-1]
		rt.Partitions = append(rt.Partitions, rp)
		return true
	})
	v := s.view()
	b.ReportAllocs()
	for b.Loop() {
		sink = AlterPartition(v, req)
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/float64(len(sink.Records)), "ns/partition")
}
