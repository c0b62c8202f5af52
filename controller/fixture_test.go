package controller

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/goleak"
	"pgregory.net/rapid"

	"yakt/controller/access"
	"yakt/controller/plan"
	"yakt/integration/harness/brokerstub"
	"yakt/records"
)

func TestMain(m *testing.M) {
	// The harness starts the JVM of the replay from a thread that lasts as long as the process.
	goleak.VerifyTestMain(m, goleak.IgnoreTopFunction("yakt/integration/harness.newThread.func1"))
}

// start runs a controller on a fakeLog until the test ends, and waits until it is active.
func start(t testing.TB) (*Controller, *fakeLog) {
	t.Helper()
	return startWith(t, func(*Config) {})
}

func testConfig() Config {
	return Config{NodeID: 1, Brokers: new(brokerstub.Brokers), ListenerName: "CONTROLLER", Settings: plan.Settings{
		SessionTimeout: 9 * time.Second, NumPartitions: 1, DefaultReplicationFactor: 1, MinISR: 1,
		MetadataVersion: records.DefaultMetadataVersion,
	}}
}

// startWith is start with a changed configuration.
func startWith(t testing.TB, change func(*Config)) (*Controller, *fakeLog) {
	t.Helper()
	cfg := testConfig()
	change(&cfg)
	c := New(cfg)
	l := newFakeLog(c)
	c.Start(l)
	t.Cleanup(func() {
		c.Close()
		l.close()
	})
	awaitActive(t, c, l)
	return c, l
}

// awaitActive waits until the controller accepts changes.
func awaitActive(t rapid.TB, c *Controller, l *fakeLog) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	for end := int64(-1); !c.Active(); {
		leader, epoch := l.Leader()
		if err := l.Wait(ctx, end, leader, epoch); err != nil {
			t.Fatal("the controller did not become active:", err)
		}
		end = min(end+1, l.EndOffset()-1)
	}
}

// register registers a broker.
func register(t testing.TB, c *Controller, id int32) *kmsg.BrokerRegistrationResponse {
	t.Helper()
	req := kmsg.NewPtrBrokerRegistrationRequest()
	req.Version, req.BrokerID, req.ClusterID = 4, id, c.ClusterID()
	req.IncarnationID = [16]byte{15: byte(id)}
	req.PreviousBrokerEpoch = -1
	l := kmsg.NewBrokerRegistrationRequestListener()
	l.Name, l.Host, l.Port = "PLAINTEXT", "broker.example", 9092
	req.Listeners = []kmsg.BrokerRegistrationRequestListener{l}
	for name, most := range map[string]int16{
		"metadata.version": 30, "kraft.version": 1, "transaction.version": 2, "group.version": 1, "share.version": 1,
		"streams.version": 1, "eligible.leader.replicas.version": 1,
	} {
		f := kmsg.NewBrokerRegistrationRequestFeature()
		f.Name, f.MaxSupportedVersion = name, most
		if name == "metadata.version" {
			f.MinSupportedVersion = 7
		}
		req.Features = append(req.Features, f)
	}
	req.LogDirs = [][16]byte{{0: 9, 15: byte(id)}}
	resp, err := c.Handle(t.Context(), access.Caller{Internal: true}, req)
	if err != nil {
		t.Fatal(err)
	}
	r := resp.(*kmsg.BrokerRegistrationResponse)
	if r.ErrorCode != 0 {
		t.Fatalf("registration of broker %d: %v", id, kerr.ErrorForCode(r.ErrorCode))
	}
	return r
}

// handle sends a request and returns its response.
func handle[R kmsg.Response](t testing.TB, c *Controller, req kmsg.Request) R {
	t.Helper()
	resp, err := c.Handle(t.Context(), access.Caller{Internal: true}, req)
	if err != nil {
		t.Fatal(err)
	}
	return resp.(R)
}

// onLoop runs f on the run loop and waits for it.
func onLoop(c *Controller, f func()) {
	done := make(chan struct{})
	c.writer.Post(func() {
		f()
		close(done)
	})
	<-done
}

// testClock is a clock that a test moves.
type testClock struct{ ms atomic.Int64 }

func (c *testClock) now() time.Time { return time.UnixMilli(c.ms.Load()) }
func (c *testClock) add(ms int64)   { c.ms.Add(ms) }
