package harness

// This file has a broker that stores no data, and what a test can do with it. lifecycle.go has its requests.

import (
	"context"
	"crypto/rand"
	"fmt"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"yakt/records"
)

// fakeHeartbeat is shorter than a real broker's interval of 2 s, so that tests can use short sessions.
const fakeHeartbeat = 100 * time.Millisecond

// fakeHeartbeatTimeout is the longest default of a real broker, that of Kafka 3.9.
const fakeHeartbeatTimeout = 4500 * time.Millisecond

// unfenceTimeout is generous, because a benchmark starts a thousand brokers at once.
const unfenceTimeout = 2 * time.Minute

// FakeBroker registers and sends heartbeats, so that the controller unfences it and places partitions on it. Like a real
// broker, it reconnects after a restart of the controller, and when a response is overdue.
//
// Most tests need only StartFakeBroker, whose broker claims to have read the whole log and does not listen. One from
// NewFakeBroker can also have the sockets and the timing of a real broker. Set its fields before Start.
type FakeBroker struct {
	// Follower has the broker's id, and its position in the metadata log. That outlasts its processes.
	*Follower

	// Addr is the advertised address. Nothing listens there, unless Serve is set.
	Addr string
	Rack *string
	// HeartbeatInterval is broker.heartbeat.interval.ms. It also follows each failure.
	HeartbeatInterval time.Duration
	// HeartbeatTimeout is the time after which the broker gives up a heartbeat or a registration, and closes that
	// connection. It is half a session in Kafka 3.9, and the heartbeat interval since 4.0.
	HeartbeatTimeout time.Duration
	// Strict makes the test fail if a controller refuses the broker. Otherwise the broker tries again.
	Strict bool
	// Serve gives each process a port of its own, which becomes Addr. It is called once the process is unfenced, and must
	// return when ctx ends. It must call waitWhileFrozen before each response.
	Serve func(ctx context.Context, listener net.Listener, waitWhileFrozen func())

	dir records.UUID
	// process is the present or the last process of the broker.
	process atomic.Pointer[brokerProcess]
	// lateHeartbeats and lateRegistrations count the requests that have timed out.
	lateHeartbeats, lateRegistrations atomic.Int64
	// slowestHeartbeat is the longest wait for the response to a heartbeat while the broker served, in nanoseconds.
	slowestHeartbeat atomic.Int64
}

// brokerProcess is one run of a fake broker, from its start to its end.
type brokerProcess struct {
	incarnation records.UUID
	addr        string
	// epoch is the broker epoch. It is -1 before the registration.
	epoch atomic.Int64
	// failure is the latest error of a registration or a heartbeat. It is nil after a successful heartbeat.
	failure atomic.Pointer[error]

	// ctx ends with the process, through kill. That closes all its sockets.
	ctx  context.Context
	kill context.CancelFunc
	// loops waits for the goroutines of the process.
	loops sync.WaitGroup
	// frozen stops all requests, and leaves the sockets open.
	frozen atomic.Bool
	// logsRecovered is closed when the process may send heartbeats.
	logsRecovered chan struct{}

	// serving is closed when the broker is first unfenced.
	serving chan struct{}
	// stopping is closed to begin a controlled shutdown.
	stopping chan struct{}
}

// StartFakeBroker starts a broker and returns when it is unfenced.
func StartFakeBroker(t testing.TB, y *Yakt, id int32) *FakeBroker {
	t.Helper()
	return startFakeBroker(t, y.Login, y.ClusterID, id, fakeAddr(id), y.Addr)
}

// StartFakeBrokerAt is StartFakeBroker for a broker that advertises an address, such as that of another one.
func StartFakeBrokerAt(t testing.TB, y *Yakt, id int32, addr string) *FakeBroker {
	t.Helper()
	return startFakeBroker(t, y.Login, y.ClusterID, id, addr, y.Addr)
}

func fakeAddr(id int32) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(20000+int(id))) }

// StartFakeBrokerOf is StartFakeBroker for any cluster, also of Apache controllers, at these
// addresses.
func StartFakeBrokerOf(t testing.TB, cluster string, id int32, controllers ...string) *FakeBroker {
	t.Helper()
	return startFakeBroker(t, Login{}, cluster, id, fakeAddr(id), controllers...)
}

func startFakeBroker(t testing.TB, login Login, cluster string, id int32, addr string, controllers ...string) *FakeBroker {
	t.Helper()
	b := NewFakeBroker(t, NewFollower(cluster, id, strconv.Itoa(int(id)), controllers...))
	b.login = login
	b.Addr = addr
	b.ClaimWholeLog()
	b.Start(t)
	b.WaitUnfenced(t)
	return b
}

// NewFakeBroker returns a broker that has not started yet. It stops with the test.
func NewFakeBroker(t testing.TB, log *Follower) *FakeBroker {
	b := &FakeBroker{Follower: log, Addr: fakeAddr(log.ID), HeartbeatInterval: fakeHeartbeat, HeartbeatTimeout: fakeHeartbeatTimeout}
	b.fetchTimeout = brokerFetchTimeout
	rand.Read(b.dir[:])
	b.dir[0] |= 1 // not one of the reserved ids
	t.Cleanup(b.Stop)
	return b
}

// Start begins a new process that registers and sends heartbeats. Unless the broker claims to have the whole log, it
// stays fenced until StartFetching.
func (b *FakeBroker) Start(t testing.TB) {
	t.Helper()
	b.start(t)
	b.FinishLogRecovery()
}

// StartLogRecovery begins a new process that registers and follows the log, but sends no heartbeat until
// FinishLogRecovery. A real broker can be like that while it recovers its logs.
func (b *FakeBroker) StartLogRecovery(t testing.TB) {
	t.Helper()
	b.start(t)
	b.StartFetching(t)
}

// FinishLogRecovery lets the process from StartLogRecovery send heartbeats, so that it is unfenced.
func (b *FakeBroker) FinishLogRecovery() { close(b.process.Load().logsRecovered) }

// start begins a new process that registers.
func (b *FakeBroker) start(t testing.TB) {
	t.Helper()
	p := &brokerProcess{logsRecovered: make(chan struct{}), serving: make(chan struct{}), stopping: make(chan struct{})}
	rand.Read(p.incarnation[:])
	p.epoch.Store(-1)
	p.ctx, p.kill = context.WithCancel(context.Background())
	if b.Serve != nil {
		b.listen(t, p)
	}
	p.addr = b.Addr
	b.process.Store(p)

	life := &lifecycle{broker: b, process: p, stopping: p.stopping}
	b.run(t, func() error { return b.retry(p.ctx, life.run, life.givesUp) })
}

// listen opens the port of a process. As with a real broker, nothing is answered there before it is unfenced.
func (b *FakeBroker) listen(t testing.TB, p *brokerProcess) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	b.Addr = listener.Addr().String()
	context.AfterFunc(p.ctx, func() { listener.Close() })

	p.loops.Go(func() {
		select {
		case <-p.serving:
			b.Serve(p.ctx, listener, p.waitWhileFrozen)
		case <-p.ctx.Done():
		}
	})
}

// StartFetching lets the present process follow the log.
func (b *FakeBroker) StartFetching(t testing.TB) {
	p := b.process.Load()
	b.run(t, func() error { return b.follow(p.ctx, p.waitWhileFrozen) })
}

// run starts a goroutine of the present process. Its error fails the test.
func (b *FakeBroker) run(t testing.TB, loop func() error) {
	b.process.Load().loops.Go(func() {
		if err := loop(); err != nil {
			t.Errorf("fake broker %d: %v", b.ID, err)
		}
	})
}

// WaitUnfenced waits until the present process has been unfenced.
func (b *FakeBroker) WaitUnfenced(t testing.TB) {
	t.Helper()
	Eventually(t, unfenceTimeout, fmt.Sprintf("fake broker %d unfenced", b.ID), func() error {
		select {
		case <-b.process.Load().serving:
			return nil
		default:
			return fmt.Errorf("it is fenced; its latest error: %w", b.Err())
		}
	})
}

// Stop ends the process and closes its sockets, as kill -9 would.
func (b *FakeBroker) Stop() { StopFakeBrokers(b) }

// StopFakeBrokers is Stop for several brokers at the same moment.
func StopFakeBrokers(brokers ...*FakeBroker) {
	var killed []*brokerProcess
	for _, b := range brokers {
		if p := b.process.Load(); p != nil {
			p.kill()
			killed = append(killed, p)
		}
	}
	for _, p := range killed {
		p.loops.Wait()
	}
}

// ShutDown begins a controlled shutdown. The heartbeats end once the controller allows the broker to stop.
func (b *FakeBroker) ShutDown() { close(b.process.Load().stopping) }

// Freeze ends all requests of the process, but leaves its sockets open. To the controllers that is a lost machine.
func (b *FakeBroker) Freeze() { b.process.Load().frozen.Store(true) }

// waitWhileFrozen holds a frozen process until it is killed.
func (p *brokerProcess) waitWhileFrozen() {
	if p.frozen.Load() {
		<-p.ctx.Done()
	}
}

// Runs reports whether the process is neither frozen nor stopped.
func (b *FakeBroker) Runs() bool {
	p := b.process.Load()
	return p.ctx.Err() == nil && !p.frozen.Load()
}

// Incarnation returns the id of the present or the last process.
func (b *FakeBroker) Incarnation() records.UUID { return b.process.Load().incarnation }

// Epoch returns the broker's current epoch, or -1 before its registration.
func (b *FakeBroker) Epoch() int64 { return b.process.Load().epoch.Load() }

// Err returns the latest error, or nil after a successful heartbeat.
func (b *FakeBroker) Err() error {
	if err := b.process.Load().failure.Load(); err != nil {
		return *err
	}
	return nil
}

// Timeouts returns the numbers of requests that have timed out, in the broker or in a controller.
func (b *FakeBroker) Timeouts() (heartbeats, registrations int64) {
	return b.lateHeartbeats.Load(), b.lateRegistrations.Load()
}

// TakeSlowestHeartbeat returns the longest wait for a heartbeat's response while the broker served, since the last call.
// A wait that the broker has given up counts until then.
func (b *FakeBroker) TakeSlowestHeartbeat() time.Duration {
	return time.Duration(b.slowestHeartbeat.Swap(0))
}
