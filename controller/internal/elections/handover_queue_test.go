package elections

// The tests of package balance judge handovers by the records that they keep. These are about the queue itself.

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/transport"
	"yakt/records"
)

const lagTime = 30 * time.Second

var topicID = records.UUID{9}

// scene has a queue, and two partitions that broker 1 leads and broker 2 follows. It is also the collector's client and runner.
type scene struct {
	brokerinfo.Client
	queue   *HandoverQueue
	cluster brokerinfo.Cluster
	// lag is how many records broker 2 lacks, and err is the answer of both brokers unless it is nil.
	lag int64
	err error
}

func newScene() *scene {
	recs := []records.Record{
		&records.FeatureLevel{Name: records.FeatureMetadataVersion, Level: int16(records.DefaultMetadataVersion)},
		&records.RegisterBroker{BrokerID: 1, IncarnationID: records.UUID{1}},
		&records.RegisterBroker{BrokerID: 2, IncarnationID: records.UUID{2}},
		&records.Topic{Name: "orders", TopicID: topicID},
	}
	for id := range int32(2) {
		recs = append(recs, &records.Partition{
			TopicID: topicID, PartitionID: id, Replicas: []int32{2, 1}, ISR: []int32{1, 2}, Leader: 1, Directories: make([]records.UUID, 2),
		})
	}
	edit := new(image.Image).Edit()
	for offset, record := range recs {
		edit.Replay(record, int64(offset))
	}
	c := brokerinfo.Cluster{Image: edit.Image(), Now: time.Unix(1_700_000_000, 0)}
	return &scene{queue: NewHandoverQueue(NewISRHistory(c.Image, c.Now, lagTime)), cluster: c}
}

func (*scene) Context() context.Context { return context.Background() }
func (*scene) Go(work func())           { work() }

func (s *scene) ListOffsets(_ context.Context, b *image.Broker, req *kmsg.ListOffsetsRequest) (*kmsg.ListOffsetsResponse, error) {
	end := int64(100)
	if b.ID == 2 {
		end -= s.lag
	}
	topic := kmsg.ListOffsetsResponseTopic{Topic: "orders"}
	for _, p := range req.Topics[0].Partitions {
		topic.Partitions = append(topic.Partitions, kmsg.ListOffsetsResponseTopicPartition{Partition: p.Partition, Offset: end})
	}
	return &kmsg.ListOffsetsResponse{Topics: []kmsg.ListOffsetsResponseTopic{topic}}, s.err
}

func key(id int32) image.PartitionKey { return image.PartitionKey{Topic: topicID, ID: id} }

// add queues the handovers of some partitions to broker 2.
func (s *scene) add(partitions ...int32) {
	for _, id := range partitions {
		s.queue.Add(NewHandover(&s.cluster, key(id), 2, []int32{2, 1}))
	}
}

// checkAfter lets some time pass, and checks the handovers of some partitions.
func (s *scene) checkAfter(d time.Duration, partitions ...int32) []*Handover {
	s.cluster.Now = s.cluster.Now.Add(d)
	s.add(partitions...)
	return s.queue.Check(&s.cluster, &brokerinfo.Collector{Client: s, Runner: s})
}

func wantStates(t *testing.T, handovers []*Handover, want ...HandoverState) {
	t.Helper()
	var got []HandoverState
	for _, h := range handovers {
		got = append(got, h.State)
	}
	if !slices.Equal(got, want) {
		t.Fatalf("the handovers have the states %v, expected %v", got, want)
	}
}

func TestPartitionThatIsAddedTwiceIsCheckedOnce(t *testing.T) {
	wantStates(t, newScene().checkAfter(0, 0, 1, 0), Confirmed, Confirmed)
}

func TestStateFollowsTheEvidence(t *testing.T) {
	s := newScene()
	s.lag = 10
	wantStates(t, s.checkAfter(0, 0), Blocked)

	s.err = transport.ErrNotAsked
	wantStates(t, s.checkAfter(maxLogEndAge, 0), Unreachable)
	wantStates(t, s.checkAfter(s.queue.history.SettleTime(), 0), Presumed)

	s.lag, s.err = 0, nil
	wantStates(t, s.checkAfter(HandoverTimeout, 0), Confirmed)
}

func TestSkippedCheckLetsNothingPassThatNeedsEvidence(t *testing.T) {
	s := newScene()
	wantStates(t, s.checkAfter(0, 0), Confirmed)

	s.add(0)
	waived := NewHandover(&s.cluster, key(1), 2, []int32{2, 1})
	waived.WaiveEvidence()
	s.queue.Add(waived)
	wantStates(t, s.queue.SkipCheck(), Unchecked, Confirmed)
}

func TestTurnLastsUntilItIsEndedOrFinished(t *testing.T) {
	s := newScene()
	s.lag = 10
	for i := 1; i <= checksPerTurn; i++ {
		if ends := s.checkAfter(RecheckInterval, 1, 0)[0].EndsTurn(); ends != (i == checksPerTurn) {
			t.Fatalf("after %d checks, EndsTurn is %v", i, ends)
		}
	}
	if got, want := s.queue.InTurn()[2], []image.PartitionKey{key(0), key(1)}; !slices.Equal(got, want) {
		t.Errorf("it is the turn of %v, expected %v", got, want)
	}

	s.queue.EndTurn(key(0))
	s.queue.Finish(key(1))
	if got := s.queue.InTurn(); len(got) > 0 {
		t.Errorf("it is still the turn of %v", got)
	}
	if s.checkAfter(RecheckInterval, 0)[0].EndsTurn() {
		t.Error("the next turn ends with its first check")
	}
}
