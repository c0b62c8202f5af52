package apache

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// TestOnlyBothSignsOfACrashFenceABroker runs three brokers whose sessions outlast the test, so each
// fencing is an early one. All reach the controller through a proxy. The listener of one is behind
// a second proxy, and another one also has a listener that refuses from the start.
func TestOnlyBothSignsOfACrashFenceABroker(t *testing.T) {
	tier.Soak(t, "crashes")
	needJava(t)
	controllerAddr, brokerAddr, otherAddr := harness.FreeAddr(t), harness.FreeAddr(t), harness.FreeAddr(t)
	toController, toBroker := startRelay(t, controllerAddr), startRelay(t, brokerAddr)
	y := harness.LaunchYakt(t, controllerAddr, filepath.Join(harness.TempDir(t), "yakt"),
		"--advertise", toController.addr, "--config", propertiesFile(t, "broker.session.timeout.ms=3600000"))
	y.WaitReady(t)
	start := func(id int32, listeners, advertised string) *Broker {
		return StartBroker(t, Current, id, y, "controller.quorum.bootstrap.servers="+toController.addr,
			"broker.rack=a", "broker.heartbeat.interval.ms=1000", "listeners="+listeners,
			"advertised.listeners="+advertised,
			"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,OUTSIDE:PLAINTEXT,CONTROLLER:PLAINTEXT")
	}
	proxied := start(101, "PLAINTEXT://"+brokerAddr, "PLAINTEXT://"+toBroker.addr)
	direct := start(102, "PLAINTEXT://"+otherAddr+",OUTSIDE://"+harness.FreeAddr(t),
		"PLAINTEXT://"+otherAddr+",OUTSIDE://"+harness.FreeAddr(t))
	thirdAddr := harness.FreeAddr(t)
	third := start(103, "PLAINTEXT://"+thirdAddr, "PLAINTEXT://"+thirdAddr)
	proxied.Addr, direct.Addr, third.Addr = brokerAddr, otherAddr, thirdAddr
	brokers := []*Broker{proxied, direct, third}
	for _, b := range brokers {
		b.WaitRunning(t)
	}
	// A client forgets a broker while it is fenced, so it needs both addresses.
	steady := startSteadyProducer(t, direct, 4, 3, kgo.SeedBrokers(otherAddr, toBroker.addr))

	fencings := func() int { return strings.Count(y.Process().Output().String(), "fencing the broker") }
	await := func(event string, happened func() bool) {
		t.Helper()
		harness.Eventually(t, runningTimeout, event, func() error {
			if !happened() {
				return errors.New("not yet")
			}
			return nil
		})
	}
	// settle returns when all brokers show a new topic, so they are connected again.
	topics := 0
	settle := func(after string, wantFencings int) {
		t.Helper()
		topics++
		for _, b := range brokers {
			await("a new topic after "+after, func() bool { return showsNewTopic(t, b, fmt.Sprint("new-", topics)) })
			b.WaitUnfenced(t)
		}
		steady.waitFor(t, aFew)
		if got := fencings(); got != wantFencings {
			t.Fatalf("after %s: %d fencings, want %d", after, got, wantFencings)
		}
	}
	settle("the start", 0)
	if got := toBroker.silent.Load(); got < 1 {
		t.Errorf("%d connections without data, want the controller's probe", got)
	}

	probes := toBroker.silent.Load()
	toController.refuse()
	toController.drop()
	await("probes", func() bool { return toBroker.silent.Load() >= probes+3 })
	toController.accept(t)
	settle("a restart of the proxy", 0)

	toBroker.refuse()
	settle("a firewall began to reject", 0)
	toBroker.accept(t)

	if thaw, err := proxied.Process().Freeze(); err == nil {
		<-time.After(3 * time.Second) // longer than the broker's timeouts, so it reconnects
		if err := thaw(); err != nil {
			t.Fatal(err)
		}
		settle("a long pause", 0)
	}

	// Both signs hold for one broker. But the others are cut off too, so they cannot be its successors.
	toBroker.refuse()
	toController.refuse()
	toController.drop()
	await("the wait for a successor", func() bool {
		return strings.Contains(y.Process().Output().String(), "would take over its partitions")
	})
	toBroker.accept(t)
	toController.accept(t)
	settle("a fault on both paths", 0)
	// Only a connection that is older than a crash proves that its broker has outlived it, and
	// heartbeats are the last to return.
	await("a heartbeat of the successor", func() bool {
		return strings.Contains(y.Process().Output().String(), `between it and this node" broker=101 `)
	})
	waitInSync(t, y, steady.topic, 3)

	direct.Kill()
	await("the fencing of the killed broker", func() bool { return !y.MustMetadata(t).Unfenced(direct.ID) })
	for filter, want := range map[string]string{
		"--broker=102": "Broker 102 was fenced because it crashed; ", "--topic=" + steady.topic: "because broker 102 crashed",
	} {
		if page := runYakt(t, "events", "--server", y.Addr, filter); !strings.Contains(page, want) {
			t.Errorf("the events do not name the crash:\n%s", page)
		}
	}
	steady.waitFor(t, aFew)
	direct.Start(t)
	settle("a crash", 1)
	if strings.Contains(direct.Log(), "DUPLICATE_BROKER_REGISTRATION") {
		t.Error("the restarted broker had to wait")
	}
	const counted = `yakt_brokers_fenced_total{reason="crash"} 1`
	if page, err := y.Get("/metrics"); err != nil || !strings.Contains(string(page), counted) {
		t.Errorf("the metrics lack %s: %v", counted, err)
	}

	y.Kill()
	toBroker.refuse()
	y.Start(t)
	settle("a restart of the controller behind a firewall", 0)
	toBroker.accept(t)

	sent := steady.stop(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	consume(t, ctx, direct.Client(t, kgo.ConsumeTopics(steady.topic)), sent)
}

// showsNewTopic creates a topic through exactly this broker, unless it exists, and reports whether
// the broker knows it.
func showsNewTopic(t testing.TB, b *Broker, topic string) bool {
	conn, err := harness.DialKafka(t.Context(), b.Addr, "create")
	if err != nil {
		return false
	}
	defer conn.Close()
	createTopicAt(conn, topic)
	found, _ := hasTopic(conn, topic)
	return found
}

// waitInSync waits until each partition of a topic has this many replicas in sync.
func waitInSync(t *testing.T, y *harness.Yakt, name string, replicas int) {
	t.Helper()
	harness.Eventually(t, runningTimeout, "all replicas of "+name+" are in sync", func() error {
		topic, _ := y.MustMetadata(t).Topic(name)
		for _, p := range topic.Partitions {
			if len(p.ISR) < replicas {
				return fmt.Errorf("%+v", p)
			}
		}
		return nil
	})
}
