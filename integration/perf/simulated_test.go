package perf

// This file has brokers that behave towards the controllers like real ones, but store nothing.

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
	"yakt/records"
)

// These are the pauses of Kafka's BrokerLifecycleManager between two requests.
const (
	// heartbeatInterval is broker.heartbeat.interval.ms. It also follows each failure.
	heartbeatInterval = 2 * time.Second
	// startingInterval holds until the broker has read its own registration.
	startingInterval = 10 * time.Millisecond
	// stoppingInterval follows the first response in a controlled shutdown.
	stoppingInterval = 50 * time.Millisecond
)

// simulatedBroker has the sockets and the timing of a real broker. It listens, sends heartbeats and follows the log.
type simulatedBroker struct {
	follower
	rack *string
	dir  records.UUID

	// process is the present or the last process of the broker.
	process atomic.Pointer[process]
	// late counts the heartbeats that have timed out.
	late atomic.Int64
	// slowestHeartbeat is the longest wait for the response to a heartbeat while the broker served, in nanoseconds.
	slowestHeartbeat atomic.Int64
}

// process is one run of a simulated broker, from its start to its crash.
type process struct {
	incarnation records.UUID
	addr        string
	// epoch is the broker epoch. It is -1 before the registration.
	epoch atomic.Int64

	// ctx ends with the process, through kill. That closes all its sockets.
	ctx  context.Context
	kill context.CancelFunc
	// loops waits for the goroutines of the process.
	loops sync.WaitGroup
	// frozen stops all requests, and leaves the sockets open. To the controllers that is a lost machine.
	frozen atomic.Bool

	// serving is closed when the broker is first unfenced.
	serving chan struct{}
	// stopping is closed to begin a controlled shutdown.
	stopping chan struct{}
}

// simulate starts brokers with consecutive ids at the end of the log, and returns when they are unfenced.
func (c *cluster) simulate(b *testing.B, first int32, count int) []*simulatedBroker {
	brokers := c.newBrokers(b, first, count)
	end := c.describe(b)
	for _, s := range brokers {
		s.skipTo(end)
		s.start(b)
	}
	awaitServing(b, brokers)
	return brokers
}

// newBrokers returns brokers with consecutive ids that have not started yet. They end with the benchmark.
func (c *cluster) newBrokers(b *testing.B, first int32, count int) []*simulatedBroker {
	brokers := make([]*simulatedBroker, count)
	for i := range brokers {
		s := &simulatedBroker{follower: follower{cluster: c, id: first + int32(i)}}
		rand.Read(s.dir[:])
		brokers[i] = s
	}

	b.Cleanup(func() {
		crash(brokers)
		var late int64
		for _, s := range brokers {
			late += s.late.Load()
		}
		if late > 0 {
			b.Logf("%d heartbeats have timed out", late)
		}
	})
	return brokers
}

// start begins a new process of the broker, which continues the log of the last one.
func (s *simulatedBroker) start(b *testing.B) {
	s.startHeartbeats(b)
	s.startFetching(b)
}

// startHeartbeats begins a new process that listens, registers and sends heartbeats, but does not fetch yet.
func (s *simulatedBroker) startHeartbeats(b *testing.B) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		b.Fatal(err)
	}

	p := &process{addr: listener.Addr().String(), serving: make(chan struct{}), stopping: make(chan struct{})}
	rand.Read(p.incarnation[:])
	p.epoch.Store(-1)
	p.ctx, p.kill = context.WithCancel(b.Context())
	context.AfterFunc(p.ctx, func() { listener.Close() })
	s.process.Store(p)
	p.loops.Go(func() { s.serveLogs(p, listener) })

	life := &lifecycle{broker: s, process: p, stopping: p.stopping}
	s.run(b, func() error { return s.withLeader(p.ctx, life.run) })
}

// startFetching lets the present process follow the log.
func (s *simulatedBroker) startFetching(b *testing.B) {
	p := s.process.Load()
	s.run(b, func() error { return s.follow(p.ctx, p.waitWhileFrozen) })
}

// run starts a goroutine of the present process. Its error fails the benchmark.
func (s *simulatedBroker) run(b *testing.B, loop func() error) {
	s.process.Load().loops.Go(func() {
		if err := loop(); err != nil {
			b.Errorf("broker %d: %v", s.id, err)
		}
	})
}

// waitWhileFrozen holds a frozen process until it is killed.
func (p *process) waitWhileFrozen() {
	if p.frozen.Load() {
		<-p.ctx.Done()
	}
}

// runs reports whether the process is neither frozen nor killed.
func (p *process) runs() bool { return p.ctx.Err() == nil && !p.frozen.Load() }

// crash ends the processes of some brokers at once, as kill -9 would.
func crash(brokers []*simulatedBroker) {
	var killed []*process
	for _, s := range brokers {
		if p := s.process.Load(); p != nil {
			p.kill()
			killed = append(killed, p)
		}
	}
	for _, p := range killed {
		p.loops.Wait()
	}
}

// awaitServing waits until the present processes of some brokers have been unfenced.
func awaitServing(b *testing.B, brokers []*simulatedBroker) {
	timeout := time.After(2 * time.Minute)
	for _, s := range brokers {
		select {
		case <-s.process.Load().serving:
		case <-timeout:
			b.Fatalf("broker %d stays fenced", s.id)
		}
	}
}

// awaitFleet waits until the simulated brokers have all committed records.
func (c *cluster) awaitFleet(b *testing.B) {
	end := c.describe(b).HighWatermark
	harness.Eventually(b, time.Minute, "the fleet has the log", func() error { return checkKnown(c.fleet, end) })
}

// checkKnown returns an error if one of the brokers lacks committed records below an offset.
func checkKnown(brokers []*simulatedBroker, end int64) error {
	for _, s := range brokers {
		if known := s.known.Load(); known < end {
			return fmt.Errorf("broker %d is at offset %d of %d", s.id, known, end)
		}
	}
	return nil
}

// lifecycle registers a process and sends its heartbeats, as Kafka's BrokerLifecycleManager does.
type lifecycle struct {
	broker  *simulatedBroker
	process *process

	// caughtUp is set once the broker has read its registration. Until then it asks to stay fenced.
	caughtUp bool
	// unfenced is set once the broker has served.
	unfenced bool
	// stopping is the channel of the process until the controlled shutdown begins, and then nil.
	stopping chan struct{}
	// shutdownAnswered is set after the first response in that shutdown.
	shutdownAnswered bool
}

// run sends the requests on one connection. It returns nil when the broker may stop.
func (l *lifecycle) run(conn *harness.Conn) error {
	for {
		l.process.waitWhileFrozen()

		send := l.beat
		if l.process.epoch.Load() < 0 {
			send = l.register
		}
		pause, err := send(conn)
		if err != nil || pause < 0 {
			return err
		}

		select {
		case <-time.After(pause):
		case <-l.stopping:
			l.stopping = nil
		case <-l.process.ctx.Done():
			return nil
		}
	}
}

// register sends a registration, and returns the pause before the next request.
func (l *lifecycle) register(conn *harness.Conn) (time.Duration, error) {
	s, p := l.broker, l.process
	req := harness.Registration(s.cluster.ClusterID, s.id, p.addr, p.incarnation, s.dir)
	req.Rack = s.rack

	var resp kmsg.BrokerRegistrationResponse
	if err := exchange(conn, req, &resp); err != nil {
		return 0, err
	}
	if resp.ErrorCode != 0 {
		return l.afterFailure(resp.ErrorCode)
	}

	p.epoch.Store(resp.BrokerEpoch)
	return 0, nil
}

// beat sends a heartbeat, and returns the pause before the next one. That is negative if the broker may stop.
func (l *lifecycle) beat(conn *harness.Conn) (time.Duration, error) {
	req := heartbeat(l.broker.id, l.process.epoch.Load())
	req.CurrentMetadataOffset = l.broker.known.Load() - 1
	req.WantFence = !l.caughtUp
	req.WantShutdown = l.stopping == nil

	var resp kmsg.BrokerHeartbeatResponse
	began := time.Now()
	if err := exchange(conn, req, &resp); err != nil {
		return 0, err
	}
	if slowest := &l.broker.slowestHeartbeat; l.unfenced {
		slowest.Store(max(slowest.Load(), int64(time.Since(began))))
	}

	switch {
	case resp.ErrorCode != 0:
		return l.afterFailure(resp.ErrorCode)
	case resp.ShouldShutdown:
		return -1, nil
	case !l.caughtUp:
		l.caughtUp = resp.IsCaughtUp
		return startingInterval, nil
	case req.WantShutdown && !l.shutdownAnswered:
		l.shutdownAnswered = true
		return stoppingInterval, nil
	case !resp.IsFenced && !l.unfenced:
		l.unfenced = true
		close(l.process.serving)
	}
	return heartbeatInterval, nil
}

// afterFailure returns the pause after an error code, or the error that ends the connection.
func (l *lifecycle) afterFailure(code int16) (time.Duration, error) {
	switch code {
	case kerr.NotController.Code:
		return 0, errNotLeader
	case kerr.RequestTimedOut.Code:
		l.broker.late.Add(1)
		return heartbeatInterval, nil
	case kerr.DuplicateBrokerRegistration.Code: // The session of the last process has not ended yet.
		return heartbeatInterval, nil
	}
	return 0, refusal{kerr.ErrorForCode(code)}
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
