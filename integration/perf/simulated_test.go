package perf

import (
	"context"
	"crypto/rand"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/apache"
	"yakt/integration/harness"
)

// heartbeatInterval is Kafka's broker.heartbeat.interval.ms.
const heartbeatInterval = 2 * time.Second

// simulatedBroker has the sockets and the timing of a real broker, but keeps nothing. It listens,
// sends heartbeats, and fetches the log from the active controller of its start.
type simulatedBroker struct {
	id    int32
	crash func() // closes all sockets

	fetched  atomic.Int64                 // end of its log
	late     atomic.Int64                 // heartbeats that have timed out
	onFetch  atomic.Pointer[func([]byte)] // gets the fetched batches
	stopping chan struct{}                // close it to begin a controlled shutdown
	mayStop  chan struct{}                // closed when the controller allows that
}

// simulate starts brokers with consecutive ids, and returns when they are unfenced. They end with
// the benchmark.
func (c *cluster) simulate(b *testing.B, first int32, count int) (all []*simulatedBroker) {
	p, err := c.Describe(b.Context())
	if err != nil {
		b.Fatal(err)
	}
	var running, unfenced sync.WaitGroup
	b.Cleanup(func() {
		running.Wait()
		var late int64
		for _, s := range all {
			late += s.late.Load()
		}
		if late > 0 {
			b.Logf("%d heartbeats have timed out", late)
		}
	})
	for id := first; len(all) < count; id++ {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			b.Fatal(err)
		}
		beats, fetches := c.dial(b), c.dial(b)
		ctx, cancel := context.WithCancel(b.Context())
		s := &simulatedBroker{id: id, stopping: make(chan struct{}), mayStop: make(chan struct{})}
		s.crash = func() { cancel(); beats.Close(); fetches.Close(); listener.Close() }
		context.AfterFunc(ctx, s.crash)
		s.fetched.Store(p.HighWatermark)
		unfenced.Add(1)
		serves := sync.OnceFunc(unfenced.Done)
		for _, loop := range []func() error{
			func() error { return s.fetch(fetches, c.ClusterID, p.LeaderEpoch) },
			func() error { return s.beat(ctx, beats, c.ClusterID, listener.Addr().String(), serves) },
		} {
			running.Go(func() {
				if err := loop(); err != nil && ctx.Err() == nil {
					b.Errorf("broker %d: %v", id, err)
				}
				serves()
			})
		}
		all = append(all, s)
	}
	unfenced.Wait()
	return all
}

// awaitFleet waits until the simulated brokers have all committed records.
func (c *cluster) awaitFleet(b *testing.B) {
	p, err := c.Describe(b.Context())
	if err != nil {
		b.Fatal(err)
	}
	harness.Eventually(b, time.Minute, "the fleet has the log", func() error {
		for _, s := range c.fleet {
			if s.fetched.Load() < p.HighWatermark {
				return fmt.Errorf("broker %d is behind", s.id)
			}
		}
		return nil
	})
}

func (s *simulatedBroker) fetch(conn *harness.Conn, cluster string, epoch int32) error {
	for highWatermark := int64(-1); ; {
		req := harness.FetchMetadata(cluster, s.id, epoch, s.fetched.Load(), epoch)
		req.Version, req.Topics[0].Partitions[0].HighWatermark = 18, highWatermark
		answer, err := conn.Request(req)
		if err != nil {
			return err
		}
		p := answer.(*kmsg.FetchResponse).Topics[0].Partitions[0]
		if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
			return err
		}
		if f := s.onFetch.Load(); f != nil && len(p.RecordBatches) > 0 {
			(*f)(p.RecordBatches)
		}
		highWatermark = p.HighWatermark
		s.fetched.Store(max(endOffset(p.RecordBatches, s.fetched.Load()), p.SnapshotID.EndOffset))
	}
}

// beat registers and sends heartbeats. A broker that wants to stop sends one at once, the next
// after 50 ms, and all others at the normal interval.
func (s *simulatedBroker) beat(ctx context.Context, conn *harness.Conn, cluster, addr string, serves func()) error {
	var incarnation, dir [16]byte
	rand.Read(incarnation[:])
	rand.Read(dir[:])
	answer, err := conn.Request(harness.Registration(cluster, s.id, addr, incarnation, dir))
	if err != nil {
		return err
	}
	registered := answer.(*kmsg.BrokerRegistrationResponse)
	if err := kerr.ErrorForCode(registered.ErrorCode); err != nil {
		return err
	}
	req, stopping, second := heartbeat(s.id, registered.BrokerEpoch), s.stopping, false
	for {
		req.CurrentMetadataOffset = s.fetched.Load() - 1
		if answer, err = conn.Request(req); err != nil {
			return err
		}
		resp, pause := answer.(*kmsg.BrokerHeartbeatResponse), heartbeatInterval
		switch {
		case resp.ErrorCode == kerr.RequestTimedOut.Code: // the controller is overloaded, and a real broker repeats it
			s.late.Add(1)
			continue
		case resp.ErrorCode != 0:
			return kerr.ErrorForCode(resp.ErrorCode)
		case resp.ShouldShutdown:
			close(s.mayStop)
			return nil
		case resp.IsFenced, second:
			pause, second = 50*time.Millisecond, false
		default:
			serves()
		}
		select {
		case <-time.After(pause):
		case <-stopping:
			req.WantShutdown, stopping, second = true, nil, true
		case <-ctx.Done():
			return nil
		}
	}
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
