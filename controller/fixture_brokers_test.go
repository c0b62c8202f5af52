package controller

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/integration/harness/brokerstub"
	"yakt/records"
)

// site is a controller and its brokers' processes, in virtual time.
type site struct {
	t *testing.T
	c *Controller
	l *fakeLog

	mu     sync.Mutex
	ports  map[string]error // the result of a probe; a missing port refuses
	probes map[string]int
}

// inSite runs a test on a controller with early fencing.
func inSite(t *testing.T, change func(*Config), test func(*site)) {
	synctest.Test(t, func(t *testing.T) {
		s := &site{t: t, ports: map[string]error{}, probes: map[string]int{}}
		s.c, s.l = startWith(t, func(cfg *Config) {
			cfg.EarlyFencing, brokersOf(cfg).Probes = true, s.probe
			if change != nil {
				change(cfg)
			}
		})
		test(s)
	})
}

// brokersOf returns the stub that answers a controller's queries.
func brokersOf(cfg *Config) *brokerstub.Brokers {
	return cfg.Brokers.(*brokerstub.Brokers)
}

func (s *site) probe(_ context.Context, addr string, done func(string, error)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.probes[addr]++
	err, ok := s.ports[addr]
	if !ok {
		err = syscall.ECONNREFUSED
	}
	go done(addr, err)
}

// pass lets virtual time pass, and waits until nothing is left to do.
func (s *site) pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// failOver begins a new term, in which the controller has only the metadata.
func (s *site) failOver() {
	_, epoch := s.l.Leader()
	s.l.lead(epoch + 1)
	synctest.Wait()
}

// brokerProcess has a listener, a connection for heartbeats and one for Fetch.
type brokerProcess struct {
	*site
	id           int32
	epoch        int64
	addr         string
	registration *kmsg.BrokerRegistrationRequest

	beats, fetches       context.Context
	endBeats, endFetches context.CancelFunc
	frozen               atomic.Bool // it sends no further Fetch
}

// newBroker returns a process that has not connected yet.
func (s *site) newBroker(id int32, rack string) *brokerProcess {
	req := kmsg.NewPtrBrokerRegistrationRequest()
	req.Version, req.BrokerID, req.ClusterID, req.Rack = 4, id, s.c.ClusterID(), &rack
	rand.Read(req.IncarnationID[:])
	req.LogDirs = [][16]byte{{1, byte(id), byte(id >> 8)}, {2, byte(id), byte(id >> 8)}}
	req.Listeners = []kmsg.BrokerRegistrationRequestListener{{Name: "PLAINTEXT", Host: "b", Port: uint16(id)}}
	for _, f := range records.SupportedFeatures() {
		req.Features = append(req.Features, kmsg.BrokerRegistrationRequestFeature{
			Name: f.Name, MinSupportedVersion: f.Min, MaxSupportedVersion: f.Max,
		})
	}
	return &brokerProcess{site: s, id: id, addr: fmt.Sprint("b:", id), registration: req}
}

// startBroker returns a broker in service.
func (s *site) startBroker(id int32, rack string) *brokerProcess {
	s.t.Helper()
	b := s.newBroker(id, rack)
	b.listen(nil)
	b.start()
	return b
}

func (b *brokerProcess) register() error {
	resp := handle[*kmsg.BrokerRegistrationResponse](b.t, b.c, b.registration)
	b.epoch = resp.BrokerEpoch
	return kerr.ErrorForCode(resp.ErrorCode)
}

func (b *brokerProcess) start() {
	b.t.Helper()
	if err := b.register(); err != nil {
		b.t.Fatalf("broker %d: %v", b.id, err)
	}
	b.connect()
}

// listen sets the result of probes.
func (b *brokerProcess) listen(result error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.ports[b.addr] = result
}

func (b *brokerProcess) probed() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.probes[b.addr]
}

// connect opens both connections and sends a request on each.
func (b *brokerProcess) connect() {
	b.beats, b.endBeats = context.WithCancel(b.t.Context())
	b.fetches, b.endFetches = context.WithCancel(b.t.Context())
	b.beat(nil)
	b.fetch(b.l.EndOffset())
	synctest.Wait()
}

// startFollower returns a broker in service that always has a Fetch waiting, until its connection
// ends, it freezes or the leader changes.
func (s *site) startFollower(id int32, rack string) *brokerProcess {
	s.t.Helper()
	b := s.startBroker(id, rack)
	conn, term := b.fetches, s.c.activeTerm.Load()
	go func() {
		for conn.Err() == nil && !b.frozen.Load() && s.c.leads(term) {
			b.fetchOn(conn, b.l.EndOffset(), 500)
		}
	}()
	b.beat(nil)
	b.beat(nil)
	synctest.Wait()
	return b
}

// freeze lets the Fetch that waits be the last one. The broker may still have to send it.
func (b *brokerProcess) freeze() {
	synctest.Wait()
	b.frozen.Store(true)
}

// losePower ends the process without any sign.
func (b *brokerProcess) losePower() {
	b.freeze()
	b.listen(unreachable)
}

func (b *brokerProcess) disconnect() {
	synctest.Wait() // the other brokers have sent their next Fetch
	b.endBeats()
	b.endFetches()
	synctest.Wait()
}

// crash ends the process, and takes no virtual time.
func (b *brokerProcess) crash() {
	b.listen(syscall.ECONNREFUSED)
	b.disconnect()
}

// heartbeat returns the heartbeat of a broker that has published the whole log.
func (b *brokerProcess) heartbeat(change func(*kmsg.BrokerHeartbeatRequest)) *kmsg.BrokerHeartbeatRequest {
	req := kmsg.NewPtrBrokerHeartbeatRequest()
	req.BrokerID, req.BrokerEpoch, req.CurrentMetadataOffset = b.id, b.epoch, b.l.EndOffset()-1
	if change != nil {
		change(req)
	}
	return req
}

// beat sends such a heartbeat.
func (b *brokerProcess) beat(change func(*kmsg.BrokerHeartbeatRequest)) *kmsg.BrokerHeartbeatResponse {
	resp, err := b.c.Handle(b.beats, access.Caller{}, b.heartbeat(change))
	if err != nil {
		b.t.Fatal(err)
	}
	return resp.(*kmsg.BrokerHeartbeatResponse)
}

// fetch asks for the log from an offset on, and returns the high watermark.
func (b *brokerProcess) fetch(offset int64) int64 { return b.fetchWithin(offset, 0) }

func (b *brokerProcess) fetchWithin(offset int64, waitMs int32) int64 {
	return b.fetchOn(b.fetches, offset, waitMs)
}

func (b *brokerProcess) fetchOn(conn context.Context, offset int64, waitMs int32) int64 {
	_, epoch := b.l.Leader()
	req := fetchRequest(18, epoch, offset, epoch)
	req.ReplicaState.ID, req.MaxWaitMillis = b.id, waitMs
	req.Topics[0].Partitions[0].HighWatermark = offset
	resp, err := b.c.Handle(conn, access.Caller{}, req)
	if err != nil {
		b.t.Error(err)
		return offset
	}
	return resp.(*kmsg.FetchResponse).Topics[0].Partitions[0].HighWatermark
}

// run lets time pass while these brokers send heartbeats.
func (s *site) run(d time.Duration, alive ...*brokerProcess) {
	for ; d > 0; d -= time.Second {
		s.pass(min(d, time.Second))
		for _, b := range alive {
			b.beat(nil)
		}
	}
	synctest.Wait()
}

func (b *brokerProcess) wantFenced(want bool) {
	b.t.Helper()
	if got, _ := b.c.Image().Broker(b.id); got.Fenced != want {
		b.t.Fatalf("broker %d is fenced: %v, want %v", b.id, got.Fenced, want)
	}
}

// partition returns the first partition of the topic "orders".
func (s *site) partition() image.Partition {
	topic, _ := s.c.Image().TopicByName("orders")
	p, _ := topic.Partition(0)
	return p
}

func (s *site) wantLeader(want int32) {
	s.t.Helper()
	if p := s.partition(); p.Leader != want {
		s.t.Fatalf("the partition is %+v, want leader %d", p, want)
	}
}

// unreachable is the result of a probe whose packets are lost.
var unreachable = os.ErrDeadlineExceeded

// slowDown lets each commit take some virtual time. With 0, the log is quick again.
func (l *fakeLog) slowDown(commit time.Duration) {
	l.hook(func(records.Batch) error {
		time.Sleep(commit)
		return nil
	}, nil)
}
