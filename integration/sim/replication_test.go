package sim

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness/replication"
)

func TestBrokersReplicateAsApachesDo(t *testing.T) {
	for _, s := range replication.Scenarios {
		t.Run(s.Name, func(t *testing.T) {
			w := newWorld(Options{Seed: 1, Scenario: Moves})
			w.moves, w.scripted = &moves{stalled: forever}, true // Kafka's own reassignments may lose records
			w.settings.MinISR, w.settings.UncleanElection, w.settings.LeaderImbalanceInterval = 2, false, 0
			w.startSteadily(3)
			s.Play(t, &scriptedPartition{w: w, topic: topicName(2, 1, 2)})
		})
	}
}

// scriptedPartition implements replication.Cluster.
type scriptedPartition struct {
	w     *world
	topic string
	key   partitionKey
}

func brokerIDs(numbers ...int32) (ids []int32) {
	for _, n := range numbers {
		ids = append(ids, firstBroker+n-1)
	}
	return ids
}

func (s *scriptedPartition) Create(replicas ...int32) {
	request := newTopic(s.topic)
	assignment{brokerIDs(replicas...)}.applyTo(&request)
	s.w.createTopic(request)
	t, _ := s.w.oracle.head.TopicByName(s.topic)
	s.key = partitionKey{topic: t.ID}
	s.Pass(time.Second)
}

func (s *scriptedPartition) Write(records int) {
	leader, _ := s.Partition()
	r := s.w.brokers[leader-1].storage.replica(s.key)
	r.log = append(r.log, slices.Repeat([]record{{int(s.w.now / round), r.state.Leader, r.state.LeaderEpoch}}, records)...)
}

func (s *scriptedPartition) Stop(broker int32) {
	b := s.w.brokers[broker-1]
	b.shutDown(forever)
	s.w.await("the broker stops", func() string {
		if b.state != brokerDown {
			return "it runs"
		}
		return ""
	})
}

func (s *scriptedPartition) Start(broker int32) { s.w.brokers[broker-1].start() }

func (s *scriptedPartition) Reassign(replicas ...int32) {
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	req.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{
		{Topic: s.topic, Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: brokerIDs(replicas...)}}},
	}
	s.w.carryOut(req, func() bool {
		t, _ := s.w.oracle.head.Topic(s.key.topic)
		p, _ := t.Partition(0)
		return len(without(brokerIDs(replicas...), p.Replicas)) == 0
	})
}

func (s *scriptedPartition) Throttle(side replication.Side, broker int32, rate int) {
	s.w.throttle(string(side), s.topic, fmt.Sprint("0:", brokerIDs(broker)[0]), int64(rate))
}

func (s *scriptedPartition) Expire(offset int)  { s.each(func(r *replica) { r.start = offset }) }
func (s *scriptedPartition) Compact(offset int) { s.each(func(r *replica) { r.cleaned = offset }) }

func (s *scriptedPartition) each(do func(*replica)) {
	for _, b := range s.w.brokers {
		if r := b.storage.replica(s.key); r != nil {
			do(r)
		}
	}
}

func (s *scriptedPartition) Pass(d time.Duration) { s.w.runFor(d) }

func (s *scriptedPartition) Partition() (leader int32, isr []int32) {
	t, _ := s.w.oracle.head.Topic(s.key.topic)
	p, _ := t.Partition(0)
	for _, id := range p.ISR {
		isr = append(isr, id-firstBroker+1)
	}
	return p.Leader - firstBroker + 1, isr
}

func (s *scriptedPartition) Log(broker int32) (replication.Log, error) {
	r := s.w.brokers[broker-1].storage.replica(s.key)
	if r == nil {
		return replication.Log{}, fmt.Errorf("broker %d has no replica", broker)
	}
	return replication.Log{Start: r.start, End: len(r.log), Bytes: r.held() * recordBytes}, nil
}
