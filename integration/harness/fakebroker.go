package harness

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/records"
)

// fakeHeartbeat is shorter than a real broker's interval of 2 s, so that tests can use short
// sessions.
const fakeHeartbeat = 100 * time.Millisecond

// FakeBroker registers, claims to have read the whole log and sends heartbeats, so that the
// controller unfences it and places partitions on it. It stores no data. Like a real broker, it
// reconnects after a restart of the controller.
type FakeBroker struct {
	ID    int32
	Addr  string // advertised; this broker does not listen there
	stop  context.CancelFunc
	ended chan struct{}

	// These fields belong to the goroutine of run.
	cluster          string
	login            Login
	incarnation, dir [16]byte

	epoch atomic.Int64 // -1: not registered

	mu     sync.Mutex
	latest error
	serves bool // unfenced, by the latest heartbeat response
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
	ctx, cancel := context.WithCancel(context.Background())
	s := &FakeBroker{ID: id, Addr: addr, stop: cancel, ended: make(chan struct{}), cluster: cluster, login: login}
	s.epoch.Store(-1)
	go func() {
		defer close(s.ended)
		s.run(ctx, controllers)
	}()
	t.Cleanup(s.Stop)
	Eventually(t, startTimeout, fmt.Sprintf("fake broker %d unfenced", id), func() error {
		s.mu.Lock()
		defer s.mu.Unlock()
		if !s.serves {
			return fmt.Errorf("it is fenced; its latest error: %w", s.latest)
		}
		return nil
	})
	return s
}

// Stop ends the heartbeats and closes the connection, as if the broker's machine had died.
func (s *FakeBroker) Stop() {
	s.stop()
	<-s.ended
}

// Epoch returns the broker's current epoch, or -1 before its registration.
func (s *FakeBroker) Epoch() int64 { return s.epoch.Load() }

// Err returns the latest error, or nil after a successful heartbeat.
func (s *FakeBroker) Err() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.latest
}

func (s *FakeBroker) note(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.latest = err
}

func (s *FakeBroker) run(ctx context.Context, controllers []string) {
	rand.Read(s.incarnation[:])
	rand.Read(s.dir[:])
	s.dir[0] |= 1 // not one of the reserved ids
	tick := time.NewTicker(fakeHeartbeat)
	defer tick.Stop()
	for try := 0; ctx.Err() == nil; try++ {
		s.note(s.session(ctx, controllers[try%len(controllers)], tick))
		select {
		case <-tick.C:
		case <-ctx.Done():
		}
	}
}

// session registers the broker if necessary and sends heartbeats until the connection fails.
func (s *FakeBroker) session(ctx context.Context, controller string, tick *time.Ticker) error {
	conn, err := s.login.Connect(ctx, controller, strconv.Itoa(int(s.ID)))
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	for {
		if s.epoch.Load() < 0 {
			registered, err := conn.Request(Registration(s.cluster, s.ID, s.Addr, s.incarnation, s.dir))
			if err != nil {
				return err
			}
			answer := registered.(*kmsg.BrokerRegistrationResponse)
			if err := kerr.ErrorForCode(answer.ErrorCode); err != nil {
				return fmt.Errorf("registration: %w", err)
			}
			s.epoch.Store(answer.BrokerEpoch)
		}
		beat := kmsg.NewPtrBrokerHeartbeatRequest()
		beat.SetVersion(1)
		beat.BrokerID, beat.BrokerEpoch = s.ID, s.epoch.Load()
		beat.CurrentMetadataOffset = 1 << 40 // it reads nothing, so it is never behind
		answered, err := conn.Request(beat)
		if err != nil {
			return err
		}
		answer := answered.(*kmsg.BrokerHeartbeatResponse)
		switch err := kerr.ErrorForCode(answer.ErrorCode); {
		case errors.Is(err, kerr.StaleBrokerEpoch):
			s.epoch.Store(-1)
		case err != nil:
			return fmt.Errorf("heartbeat: %w", err)
		default:
			s.mu.Lock()
			s.latest, s.serves = nil, !answer.IsFenced
			s.mu.Unlock()
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// Registration returns the request that registers a broker at this address.
func Registration(clusterID string, id int32, addr string, incarnation, dir [16]byte) *kmsg.BrokerRegistrationRequest {
	req := kmsg.NewPtrBrokerRegistrationRequest()
	req.SetVersion(3)
	req.BrokerID, req.ClusterID, req.IncarnationID = id, clusterID, incarnation
	req.LogDirs = [][16]byte{dir}
	req.PreviousBrokerEpoch = -1
	host, port, _ := net.SplitHostPort(addr)
	number, _ := strconv.Atoi(port)
	req.Listeners = []kmsg.BrokerRegistrationRequestListener{{Name: "PLAINTEXT", Host: host, Port: uint16(number)}}
	for _, f := range records.SupportedFeatures() {
		req.Features = append(req.Features, kmsg.BrokerRegistrationRequestFeature{
			Name: f.Name, MinSupportedVersion: f.Min, MaxSupportedVersion: f.Max,
		})
	}
	return req
}
