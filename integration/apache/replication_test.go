package apache

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
	"yakt/integration/harness/replication"
	"yakt/integration/harness/tier"
)

// TestBrokersReplicateAsTheStandInsDo plays the scenarios that the stand-ins for brokers play too.
func TestBrokersReplicateAsTheStandInsDo(t *testing.T) {
	tier.Soak(t, "brokers")
	t.Parallel()
	needJava(t)
	c := startBalanced(t, harness.StartSteadyQuorum(t), 3, "replica.fetch.max.bytes=4096", "replica.fetch.wait.max.ms=100",
		"replica.fetch.backoff.ms=100", "log.initial.task.delay.ms=0", "log.retention.check.interval.ms=500",
		"log.cleaner.backoff.ms=500")
	for i, s := range replication.Scenarios {
		t.Run(s.Name, func(t *testing.T) {
			p := &realPartition{balanced: c, t: t, topic: fmt.Sprint("scenario-", i), written: time.Now().Add(-24 * time.Hour)}
			s.Play(t, p)
			if _, err := c.admin.DeleteTopic(t.Context(), p.topic); err != nil {
				t.Fatal(err)
			}
			for _, broker := range slices.Clone(p.stopped) {
				p.Start(broker)
			}
		})
	}
}

// realPartition implements replication.Cluster. Broker 1 is the one with the id 101.
type realPartition struct {
	*balanced
	t       *testing.T
	topic   string
	records int
	written time.Time // the timestamp of the latest Write; each gets a segment of its own
	stopped []int32
}

func brokerIDs(numbers []int32) (ids []int32) {
	for _, n := range numbers {
		ids = append(ids, 100+n)
	}
	return ids
}

func (p *realPartition) Create(replicas ...int32) {
	p.assign(p.t, p.topic, brokerIDs(replicas)...)
	p.configure("segment.ms", "60000")
}

// configure sets a config of the topic, and waits until each running broker has it.
func (p *realPartition) configure(name, value string) {
	set, err := p.admin.AlterTopicConfigs(p.t.Context(), []kadm.AlterConfig{{Name: name, Value: &value}}, p.topic)
	if err != nil || set[0].Err != nil {
		p.t.Fatal(set, err)
	}
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Resources = []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: p.topic, ConfigNames: []string{name}},
	}
	for n := int32(1); n <= 3; n++ {
		harness.Eventually(p.t, time.Minute, "the brokers have "+name, func() error {
			if slices.Contains(p.stopped, n) {
				return nil
			}
			resp, err := req.RequestWith(p.t.Context(), p.at(n))
			if err != nil || len(resp.Resources[0].Configs) == 0 || *resp.Resources[0].Configs[0].Value != value {
				return fmt.Errorf("broker %d answers %+v, %v", n, resp, err)
			}
			return nil
		})
	}
}

func (p *realPartition) at(broker int32) kmsg.Requestor { return p.client.Broker(100 + int(broker)) }

func (p *realPartition) Write(n int) {
	client := p.brokers[0].Client(p.t, kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite(),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(4096))
	ctx, cancel := context.WithTimeout(p.t.Context(), 2*time.Minute)
	defer cancel()
	p.written = p.written.Add(time.Hour)
	value, all := make([]byte, replication.RecordBytes), make([]*kgo.Record, n)
	for i := range all {
		all[i] = &kgo.Record{Topic: p.topic, Key: fmt.Append(nil, p.records/10), Value: value, Timestamp: p.written}
		p.records++
	}
	if err := client.ProduceSync(ctx, all...).FirstErr(); err != nil {
		p.t.Fatal(err)
	}
}

func (p *realPartition) Stop(broker int32) {
	p.brokers[broker-1].Stop(p.t)
	p.stopped = append(p.stopped, broker)
}

func (p *realPartition) Start(broker int32) {
	p.brokers[broker-1].Start(p.t)
	waitStarted(p.t, p.brokers[broker-1].Process())
	p.stopped = slices.DeleteFunc(p.stopped, func(n int32) bool { return n == broker })
}

func (p *realPartition) Reassign(replicas ...int32) {
	var req kadm.AlterPartitionAssignmentsReq
	req.Assign(p.topic, 0, brokerIDs(replicas))
	if resp, err := p.admin.AlterPartitionAssignments(p.t.Context(), req); err != nil || resp.Error() != nil {
		p.t.Fatal(resp, err)
	}
}

func (p *realPartition) Throttle(side replication.Side, broker int32, rate int) {
	config := kadm.AlterConfig{Name: string(side) + ".replication.throttled.rate", Value: new(fmt.Sprint(rate))}
	if set, err := p.admin.AlterBrokerConfigs(p.t.Context(), []kadm.AlterConfig{config}, 100+broker); err != nil || set[0].Err != nil {
		p.t.Fatal(set, err)
	}
	p.configure(string(side)+".replication.throttled.replicas", fmt.Sprint("0:", 100+broker))
}

func (p *realPartition) Expire(int) {
	p.configure("retention.ms", fmt.Sprint((time.Since(p.written) + 30*time.Minute).Milliseconds()))
}

func (p *realPartition) Compact(int) { p.configure("cleanup.policy", "compact") }

func (p *realPartition) Pass(d time.Duration) { harness.Pause(p.t.Context(), d) }

func (p *realPartition) Partition() (leader int32, isr []int32) {
	topic, _ := p.metadata(p.t).Topic(p.topic)
	for _, id := range topic.Partitions[0].ISR {
		isr = append(isr, id-100)
	}
	return topic.Partitions[0].Leader - 100, isr
}

func (p *realPartition) Log(broker int32) (log replication.Log, err error) {
	for timestamp, offset := range map[int64]*int{-2: &log.Start, -1: &log.End} {
		req := kmsg.NewPtrListOffsetsRequest()
		req.ReplicaID = -2 // followers answer too
		req.Topics = []kmsg.ListOffsetsRequestTopic{
			{Topic: p.topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{CurrentLeaderEpoch: -1, Timestamp: timestamp}}},
		}
		resp, err := req.RequestWith(p.t.Context(), p.at(broker))
		if err != nil {
			return log, err
		}
		if err := kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode); err != nil {
			return log, err
		}
		*offset = int(resp.Topics[0].Partitions[0].Offset)
	}
	dirs, err := p.admin.DescribeBrokerLogDirs(p.t.Context(), 100+broker, kadm.TopicsSet{p.topic: {0: {}}})
	log.Bytes = int(dirs.Size())
	return log, err
}
