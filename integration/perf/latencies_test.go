package perf

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// observers returns the 99th percentile of the time from an acknowledged CreateTopics to the moment
// when an observer has received it. 1,000 observers fetch the metadata log, as brokers do.
func observers(b *testing.B, c *cluster) time.Duration {
	count := tier.BenchmarkSize(1000, 10)
	topics := tier.BenchmarkSize(150, 2) // for the warm-up, and again for the measurement
	ctx, stop := context.WithCancel(b.Context())
	var all sync.WaitGroup
	defer all.Wait()
	defer stop()
	p, err := c.Describe(ctx)
	if err != nil {
		b.Fatal(err)
	}
	var topic atomic.Value // name of the topic that the observers wait for
	topic.Store([]byte("none yet"))
	seen := make(chan time.Time, count)
	failed := make(chan error, count)
	for i := range int32(count) {
		conn, err := c.Login.Connect(ctx, c.leader, "perf")
		if err != nil {
			b.Fatal(err)
		}
		context.AfterFunc(ctx, func() { conn.Close() })
		all.Go(func() {
			if err := observe(conn, c.ClusterID, 2000+i, p, func(batches []byte) bool {
				return bytes.Contains(batches, topic.Load().([]byte))
			}, seen); err != nil {
				failed <- err
			}
		})
	}

	conn := c.dial(b)
	defer conn.Close()
	var delays times
	for created := range 2 * topics {
		if created == topics {
			delays = nil
		}

		name := rand.Text()
		topic.Store([]byte(name))
		req := kmsg.NewPtrCreateTopicsRequest()
		req.Topics = append(req.Topics, newTopic(name, 1))
		if _, err := create(conn, req); err != nil {
			b.Fatal(err)
		}
		acknowledged := time.Now()
		for range count {
			select {
			case at := <-seen:
				delays = append(delays, max(0, at.Sub(acknowledged)))
			case err := <-failed:
				b.Fatal(err)
			}
		}
	}
	slices.Sort(delays)
	return delays.p99()
}

// observe fetches the metadata log from its end, described by p, like a broker 4.3. It sends the
// time whenever the high watermark passes batches that are wanted. Before, a broker may already
// have them, but does not apply them.
func observe(conn *harness.Conn, cluster string, id int32, p kmsg.DescribeQuorumResponseTopicPartition,
	wanted func(batches []byte) bool, seen chan<- time.Time) error {
	offset, highWatermark, awaited := p.HighWatermark, p.HighWatermark, int64(-1)
	for {
		req := harness.FetchMetadata(cluster, id, p.LeaderEpoch, offset, p.LeaderEpoch)
		req.Version = 18
		req.Topics[0].Partitions[0].HighWatermark = highWatermark
		answer, err := conn.Request(req)
		if err != nil {
			return err
		}
		resp := answer.(*kmsg.FetchResponse)
		if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
			return err
		}
		fetched := resp.Topics[0].Partitions[0]
		if err := kerr.ErrorForCode(fetched.ErrorCode); err != nil {
			return err
		}
		offset, _ = harness.EndOfBatches(fetched.RecordBatches, offset, p.LeaderEpoch)
		highWatermark = fetched.HighWatermark
		if wanted(fetched.RecordBatches) {
			awaited = offset
		}
		if awaited >= 0 && highWatermark >= awaited {
			seen <- time.Now()
			awaited = -1
		}
	}
}

// oneCreate returns the median time of a CreateTopics request from a single client. No broker fetches the log.
func oneCreate(b *testing.B, c *cluster) time.Duration {
	const warmUp, measured = 20, 100
	conn := c.dial(b)
	defer conn.Close()
	send := createTopics(1)(b, c, 0)

	var took times
	for range warmUp + measured {
		began := time.Now()
		if err := send(conn); err != nil {
			b.Fatal(err)
		}
		took = append(took, time.Since(began))
	}
	took = took[warmUp:]
	slices.Sort(took)
	return took[measured/2]
}

// controlledShutdown returns the time from the first heartbeat with which a broker asks for its
// shutdown to the response that allows it. The broker leads 100,000 partitions.
func controlledShutdown(b *testing.B, c *cluster) time.Duration {
	const partitions = 5000
	topics := tier.BenchmarkSize(20, 1)
	broker := c.Login.StartFakeBrokerOf(b, c.ClusterID, 301, c.leader)
	conn := c.dial(b)
	defer conn.Close()
	replicas := []int32{broker.ID, c.brokers[0].ID, c.brokers[1].ID} // the first one leads
	for i := range topics {
		topic := newTopic(fmt.Sprint("moved-", i), -1)
		topic.ReplicationFactor = -1
		for p := range int32(partitions) {
			topic.ReplicaAssignment = append(topic.ReplicaAssignment,
				kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: p, Replicas: replicas})
		}
		req := kmsg.NewPtrCreateTopicsRequest()
		req.Topics = append(req.Topics, topic)
		if _, err := create(conn, req); err != nil {
			b.Fatal(err)
		}
	}
	broker.Stop() // from here on, the loop below sends the heartbeats
	req := harness.Heartbeat(broker.ID, broker.Epoch())
	req.WantShutdown = true
	for began := time.Now(); time.Since(began) < time.Minute; {
		answer, err := conn.RequestWithin(req, time.Minute)
		if err != nil {
			b.Fatal(err)
		}
		resp := answer.(*kmsg.BrokerHeartbeatResponse)
		if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
			b.Fatal(err)
		}
		if resp.ShouldShutdown {
			return time.Since(began)
		}
	}
	b.Fatal(errors.New("the broker may not shut down after a minute"))
	return 0
}

// times are sorted durations.
type times []time.Duration

func (t times) p99() time.Duration {
	if len(t) == 0 {
		return 0
	}
	return t[len(t)*99/100].Round(10 * time.Microsecond)
}
