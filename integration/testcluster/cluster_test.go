// Package testcluster tests package yakttest. Users copy that folder into their modules, so it must contain no tests, which
// would import this module.
package testcluster

import (
	"fmt"
	"net"
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
	"yakt/integration/yakttest"
)

func TestMain(m *testing.M) { os.Exit(harness.Main(m)) }

// admin returns a new client, which has cached no metadata.
func admin(t *testing.T, cluster *yakttest.Cluster) *kadm.Client {
	t.Helper()
	return kadm.NewClient(connect(t, cluster))
}

func connect(t *testing.T, cluster *yakttest.Cluster, options ...kgo.Opt) *kgo.Client {
	t.Helper()
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(cluster.Addrs()...))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return client
}

func create(t *testing.T, cluster *yakttest.Cluster, topic string) {
	t.Helper()
	if _, err := admin(t, cluster).CreateTopic(t.Context(), 1, 3, nil, topic); err != nil {
		t.Fatalf("create %s: %v", topic, err)
	}
}

func listTopics(t *testing.T, cluster *yakttest.Cluster) kadm.TopicDetails {
	t.Helper()
	topics, err := admin(t, cluster).ListTopics(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return topics
}

func TestTopicsSurviveTheRestartOfEveryController(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	cluster := yakttest.Start(t, yakttest.Options{Controllers: 3, Binary: harness.Binary(t)})
	addrs := cluster.Addrs()

	first := cluster.Leader()
	cluster.Kill(first)
	second := cluster.Leader()
	if second == first {
		t.Fatalf("controller %d leads after it was killed", first)
	}
	create(t, cluster, "with-two")

	// The restarted controller must be part of the majority now.
	cluster.Restart(first)
	cluster.Kill(second)
	cluster.Leader()
	create(t, cluster, "with-the-restarted-one")

	for id := range int32(3) {
		cluster.Kill(id + 1)
	}
	for id := range int32(3) {
		cluster.Restart(id + 1)
	}
	if got, want := listTopics(t, cluster).Names(), []string{"with-the-restarted-one", "with-two"}; !slices.Equal(got, want) {
		t.Errorf("the topics are %q, want %q", got, want)
	}
	if !slices.Equal(cluster.Addrs(), addrs) {
		t.Errorf("the addresses have changed from %q to %q", addrs, cluster.Addrs())
	}
}

func TestKilledBrokerLeavesTheISRUntilItRestarts(t *testing.T) {
	t.Parallel()
	cluster := yakttest.Start(t, yakttest.Options{Binary: harness.Binary(t)})
	create(t, cluster, "orders")
	describe := func() kadm.PartitionDetail { return listTopics(t, cluster)["orders"].Partitions[0] }

	leader := cluster.PartitionLeader("orders", 0)
	cluster.Kill(leader)
	cluster.AwaitISRs()
	if p := describe(); p.Leader == leader || slices.Contains(p.ISR, leader) || len(p.ISR) != 2 {
		t.Fatalf("after broker %d was killed, the partition is %+v", leader, p)
	}

	cluster.Restart(leader)
	cluster.AwaitISRs()
	if isr := describe().ISR; len(isr) != 3 {
		t.Errorf("after the restart, the ISR is %v", isr)
	}
}

func TestOptionsReachTheControllers(t *testing.T) {
	t.Setenv("YAKT_TAKE_OVER", "true") // With it, the controller would not start.
	t.Setenv("YAKT_BINARY", harness.Binary(t))
	cluster := yakttest.Start(t, yakttest.Options{Brokers: 5, Args: []string{"--override", "num.partitions=7"}})

	created, err := admin(t, cluster).CreateTopic(t.Context(), -1, 5, nil, "orders")
	if err != nil || created.NumPartitions != 7 {
		t.Errorf("created %+v, want seven partitions on five brokers: %v", created, err)
	}
}

func TestClusterEndsWithItsTest(t *testing.T) {
	var addr string
	t.Run("with a cluster", func(t *testing.T) {
		addr = yakttest.Start(t, yakttest.Options{Binary: harness.Binary(t)}).Addrs()[0]
	})
	if conn, err := net.Dial("tcp", addr); err == nil {
		conn.Close()
		t.Errorf("the controller still listens at %s", addr)
	}
}

func TestMistakesEndTheTestWithTheirCause(t *testing.T) {
	t.Parallel()
	binary := harness.Binary(t)
	for want, mistake := range map[string]func(testing.TB){
		"use 1 or 3":       func(t testing.TB) { yakttest.Start(t, yakttest.Options{Controllers: 2}) },
		"names no program": func(t testing.TB) { yakttest.Start(t, yakttest.Options{Binary: binary + "-missing"}) },
		"--no-such-flag": func(t testing.TB) {
			yakttest.Start(t, yakttest.Options{Binary: binary, Args: []string{"--no-such-flag"}})
		},
		"use ServerTLS or MutualTLS": func(t testing.TB) { yakttest.Start(t, yakttest.Options{TLS: "on"}) },
		"Options.Advertise needs Options.RealBrokers": func(t testing.TB) {
			yakttest.Start(t, yakttest.Options{Advertise: func(_ int32, addr string) (string, error) { return addr, nil }})
		},
		"node 7 is no controller": func(t testing.TB) { yakttest.Start(t, yakttest.Options{Binary: binary}).Kill(7) },
		"restart one first": func(t testing.TB) {
			cluster := yakttest.Start(t, yakttest.Options{Binary: binary})
			cluster.Kill(1)
			cluster.Leader()
		},
	} {
		if got := fatalMessage(t, mistake); !strings.Contains(got, want) {
			t.Errorf("the test ended with %q, want %q", got, want)
		}
	}
}

func TestUnusableSecurityEndsTheTestWithItsCause(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	alice := map[string]string{"alice": "secret"}
	for want, options := range map[string]yakttest.Options{
		"add Options.Users":       {ACLs: []yakttest.ACL{{}}},
		"has no password":         {Users: alice, SuperUsers: []string{"bob"}},
		"is reserved":             {Users: map[string]string{"yakttest": "secret"}},
		"cannot create the ACL":   {Users: alice, ACLs: []yakttest.ACL{{Operation: "FLY"}}},
		"cannot use the HTTP API": {Args: []string{"--http=off"}},
		"cannot use the HTTP API: controller 1 has refused GET /v1/health with 401": {Args: []string{
			"--override", "listener.security.protocol.map=CONTROLLER:SASL_PLAINTEXT",
			"--override", "sasl.enabled.mechanisms=SCRAM-SHA-512", "--add-scram", "SCRAM-SHA-512=[name=alice,password=secret]",
		}},
	} {
		options.Binary = harness.Binary(t)
		if got := fatalMessage(t, func(t testing.TB) { yakttest.Start(t, options) }); !strings.Contains(got, want) {
			t.Errorf("the test ended with %q, want %q", got, want)
		}
	}
}

func TestFailedTestShowsWhyADummyHasRefusedMessages(t *testing.T) {
	t.Parallel()
	log := &logRecorder{isFailed: true}
	t.Run("the user's test", func(t *testing.T) {
		log.TB = t
		cluster := yakttest.Start(log, yakttest.Options{Binary: harness.Binary(t)})
		if _, err := admin(t, cluster).CreateTopic(t.Context(), 1, 1, nil, "orders"); err != nil {
			t.Fatal(err)
		}
		if err := connect(t, cluster).ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).FirstErr(); err == nil {
			t.Fatal("a dummy has accepted a message")
		}
		cluster.Restart(1) // The explanation outlives its process.
	})

	if last := log.lines[len(log.lines)-1]; !strings.HasPrefix(last, "yakttest: Produce: ") || !strings.Contains(last, "stores no messages") {
		t.Errorf("the test's output ends with %q", last)
	}
}

// fatalMessage returns the message with which a function ends its test, or "".
func fatalMessage(t *testing.T, run func(testing.TB)) string {
	recorder := &fatalRecorder{TB: t}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		run(recorder)
	}()
	<-ended
	return recorder.message
}

type fatalRecorder struct {
	testing.TB
	message string
}

func (r *fatalRecorder) Fatalf(format string, args ...any) {
	r.message = fmt.Sprintf(format, args...)
	runtime.Goexit()
}
