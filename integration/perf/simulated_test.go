package perf

// This file starts the simulated brokers: fake brokers with the sockets and the timing of real ones.

import (
	"cmp"
	"crypto/rand"
	"flag"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/apache"
	"yakt/integration/harness"
	"yakt/integration/harness/fakelogs"
)

var (
	heartbeatFlag        = flag.Duration("heartbeat", 2*time.Second, "broker.heartbeat.interval.ms of the simulated brokers")
	heartbeatTimeoutFlag = flag.Duration("heartbeat-timeout", 0, "their wait for a response; 0: one interval, as since Kafka 4.0")
)

// newFollower returns a follower of the cluster's log that does not run yet.
func (c *cluster) newFollower(id int32) *harness.Follower {
	return c.Login.NewFollower(c.ClusterID, id, "perf", c.Addrs...)
}

// simulate starts brokers with consecutive ids at the end of the log, and returns when they are unfenced.
func (c *cluster) simulate(b *testing.B, first int32, count int) []*harness.FakeBroker {
	brokers := c.newBrokers(b, first, count)
	end := c.describe(b)
	for _, s := range brokers {
		s.SkipTo(end)
		startWithLog(b, s)
	}
	awaitServing(b, brokers)
	return brokers
}

// newBrokers returns brokers with consecutive ids that have not started yet. They end with the benchmark.
func (c *cluster) newBrokers(b *testing.B, first int32, count int) []*harness.FakeBroker {
	brokers := make([]*harness.FakeBroker, count)
	for i := range brokers {
		s := harness.NewFakeBroker(b, c.newFollower(first+int32(i)))
		s.HeartbeatInterval = *heartbeatFlag
		s.HeartbeatTimeout = cmp.Or(*heartbeatTimeoutFlag, *heartbeatFlag)
		s.Strict = true
		s.Serve = fakelogs.Serve(int64(s.ID))
		brokers[i] = s
	}

	b.Cleanup(func() {
		harness.StopFakeBrokers(brokers...)
		if heartbeats, registrations := countTimeouts(brokers); heartbeats+registrations > 0 {
			b.Logf("%d heartbeats and %d registrations have timed out", heartbeats, registrations)
		}
	})
	return brokers
}

// countTimeouts returns how many requests of the brokers have timed out.
func countTimeouts(brokers []*harness.FakeBroker) (heartbeats, registrations int64) {
	for _, broker := range brokers {
		itsHeartbeats, itsRegistrations := broker.Timeouts()
		heartbeats += itsHeartbeats
		registrations += itsRegistrations
	}
	return heartbeats, registrations
}

// startWithLog begins a new process of a broker, which continues the log of the last one.
func startWithLog(b *testing.B, broker *harness.FakeBroker) {
	broker.Start(b)
	broker.StartFetching(b)
}

// awaitServing waits until the present processes of some brokers have been unfenced.
func awaitServing(b *testing.B, brokers []*harness.FakeBroker) {
	for _, s := range brokers {
		s.WaitUnfenced(b)
	}
}

// awaitFleet waits until the simulated brokers have all committed records.
func (c *cluster) awaitFleet(b *testing.B) {
	if len(c.fleet) == 0 {
		return
	}
	end := c.describe(b).HighWatermark
	harness.Eventually(b, time.Minute, "the fleet has the log", func() error { return checkKnown(c.fleet, end) })
}

// checkKnown returns an error if one of the brokers lacks committed records below an offset.
func checkKnown(brokers []*harness.FakeBroker, end int64) error {
	for _, s := range brokers {
		if known := s.Known(); known < end {
			return fmt.Errorf("broker %d is at offset %d of %d", s.ID, known, end)
		}
	}
	return nil
}

// BenchmarkReadsBesideFleet creates a topic through one of Apache's brokers in each iteration, and
// reads it back at once from a second one, beside the simulated brokers of -fleet. Use -benchtime 300x.
func BenchmarkReadsBesideFleet(b *testing.B) {
	for _, s := range systems {
		b.Run(s.name, func(b *testing.B) {
			c := newCluster(b, s)
			var conns []*harness.Conn
			for _, broker := range []*apache.Broker{c.StartBroker(b, 201), c.StartBroker(b, 202)} {
				broker.WaitServing(b)
				conn, err := harness.DialKafka(b.Context(), broker.Addr, "perf")
				if err != nil {
					b.Fatal(err)
				}
				defer conn.Close()
				conns = append(conns, conn)
			}
			c.simulate(b, 10_000, *fleetFlag)
			missing := 0.0
			for b.Loop() {
				topic := newTopic(rand.Text(), 1)
				req := &kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{topic}}
				if _, err := create(conns[0], req); err != nil {
					b.Fatal(err)
				}
				found, err := conns[1].Partitions(topic.Topic)
				if err != nil {
					b.Fatal(err)
				}
				missing += float64(1 - found)
			}
			b.ReportMetric(100*missing/float64(b.N), "%missing")
		})
	}
}
