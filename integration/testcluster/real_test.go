package testcluster

// This file tests yakttest with real brokers.

import (
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/apache"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
	"yakt/integration/yakttest"
)

// newServiceModule returns a user's module with a copy of yakttest, the installed program and a release of Kafka. With this
// project's versions of franz-go, it needs no download.
func newServiceModule(t *testing.T, kafkaVersion string) *userModule {
	libs := apache.LibsFor(t, kafkaVersion)
	m := newUserModule(t, strings.Replace(read(t, root, "go.mod"), "module yakt", "module example", 1))
	m.write("go.sum", read(t, root, "go.sum"))
	m.copyYakttest()
	m.installYakt()
	t.Setenv("KAFKA_HOME", libs)
	return m
}

func TestServiceOutsideTheCheckoutPasses(t *testing.T) {
	tier.Soak(t, "dev")
	for _, version := range []string{apache.Current, apache.Oldest} {
		t.Run(version, func(t *testing.T) {
			m := newServiceModule(t, version)
			tests := read(t, "testdata", "service_test.go.txt")
			m.write("service_test.go", tests)
			out := m.run("test", "-v", "-timeout", "30m", "-count", "1", ".")
			if got, want := strings.Count(out, "--- PASS"), strings.Count(tests, "(t *testing.T) {\n"); got != want {
				t.Errorf("%d of %d tests have passed:\n%s", got, want, out)
			}
			t.Log(out)
		})
	}
}

// TestCrashExampleOfTheManualPassesBesideACPUHog runs it 50 times, or with -short 3 times.
func TestCrashExampleOfTheManualPassesBesideACPUHog(t *testing.T) {
	tier.Soak(t, "dev")
	m := newServiceModule(t, apache.Current)
	m.write("crash_test.go", exampleWith(t, "RealBrokers: true"))
	m.run("vet", ".")

	hogs, runs := runtime.NumCPU(), 50
	if testing.Short() {
		hogs, runs = 1, 3
	}
	for range hogs {
		harness.StartProcess(t, "a CPU hog", exec.Command("sh", "-c", "while :; do :; done"))
	}
	m.expectPasses(runs)
}

func TestRealBrokersGoThroughEachFault(t *testing.T) {
	tier.Soak(t, "dev")
	shared, err := yakttest.StartShared(yakttest.Options{
		RealBrokers: true, Kafka: apache.LibsFor(t, apache.Current), Binary: harness.Binary(t), Controllers: 3,
		BrokerProperties: map[string]string{"num.partitions": "2"},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(shared.Stop)
	cluster := shared.Use(t)
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Minute)
	defer cancel()

	client := connect(t, cluster, kgo.DefaultProduceTopic("orders"), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.MetadataMinAge(100*time.Millisecond))
	if created, err := kadm.NewClient(client).CreateTopic(ctx, -1, -1, nil, "orders"); err != nil || created.NumPartitions != 2 {
		t.Fatalf("created %+v, want the two partitions of the properties: %v", created, err)
	}
	var written []string
	produce := func(t *testing.T, value string) {
		if err := client.ProduceSync(ctx, kgo.StringRecord(value)).FirstErr(); err != nil {
			t.Fatalf("produce %s: %v", value, err)
		}
		written = append(written, value)
	}
	// A client that asks a frozen broker would wait for its timeout.
	expectISR := func(t *testing.T, cluster *yakttest.Cluster, size int) {
		t.Helper()
		cluster.AwaitISRs()
		leader := cluster.PartitionLeader("orders", 0)
		if p := describeAt(t, cluster.Addrs()[leader-101], "orders"); len(p.ISR) != size {
			t.Fatalf("the partition is %+v, want %d replicas in sync", p, size)
		}
	}
	produce(t, "first")

	type step func(*yakttest.Cluster, int32)
	for _, fault := range []struct {
		name       string
		begin, end step
	}{
		{"stop", (*yakttest.Cluster).Stop, (*yakttest.Cluster).Restart},
		{"freeze", (*yakttest.Cluster).Freeze, (*yakttest.Cluster).Thaw},
		{"wipe", (*yakttest.Cluster).Wipe, (*yakttest.Cluster).Restart},
	} {
		t.Run(fault.name, func(t *testing.T) {
			cluster := shared.Use(t)
			leader := cluster.PartitionLeader("orders", 0)
			before := directoryIDs(t, cluster, leader)
			fault.begin(cluster, leader)
			if cluster.PartitionLeader("orders", 0) == leader {
				t.Fatalf("broker %d still leads", leader)
			}
			expectISR(t, cluster, 2)
			produce(t, fault.name)
			fault.end(cluster, leader)
			expectISR(t, cluster, 3)
			if after := directoryIDs(t, cluster, leader); (after != before) != (fault.name == "wipe") {
				t.Errorf("the broker's directory was %s, and is %s", before, after)
			}
		})
	}

	log := &logRecorder{isFailed: true}
	t.Run("a test that fails and leaves a mess", func(t *testing.T) {
		var cluster *yakttest.Cluster
		message := fatalMessage(t, func(t testing.TB) {
			log.TB = t
			cluster = shared.Use(log)
			cluster.Kill(101)
			cluster.SetProperties(102, map[string]string{"num.io.threads": "many"})
			cluster.Restart(102)
		})
		log.TB = t
		if !strings.Contains(message, "broker 102 has exited") || !strings.Contains(message, "num.io.threads") {
			t.Errorf("a broker that cannot start ends the test with %q", message)
		}
		if message := fatalMessage(t, func(t testing.TB) { shared.Use(t) }); !strings.Contains(message, "before this test: broker 102") {
			t.Errorf("the next test ends with %q", message)
		}
		cluster.Kill(cluster.Leader())
	})
	if printed := strings.Join(log.lines, "\n"); !strings.Contains(printed, "log of broker 102") || !strings.Contains(printed, "num.io.threads") {
		t.Errorf("the failed test has printed this, want the cause of the broker's exit:\n%s", printed)
	}
	expectISR(t, cluster, 3)

	var got []string
	for client.AddConsumeTopics("orders"); len(got) < len(written) && ctx.Err() == nil; {
		client.PollFetches(ctx).EachRecord(func(r *kgo.Record) { got = append(got, string(r.Value)) })
	}
	if !slices.Equal(got, written) {
		t.Errorf("the topic has %q, want %q", got, written)
	}
}

// describeAt returns the first partition of a topic, as the broker at an address knows it.
func describeAt(t *testing.T, addr, topic string) kmsg.MetadataResponseTopicPartition {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(addr))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	request := kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}
	metadata, err := request.RequestWith(t.Context(), client.SeedBrokers()[0])
	if err != nil {
		t.Fatal(err)
	}
	partitions := metadata.Topics[0].Partitions
	return partitions[slices.IndexFunc(partitions, func(p kmsg.MetadataResponseTopicPartition) bool { return p.Partition == 0 })]
}

// directoryIDs returns the ids of the log directories with which a broker has registered.
func directoryIDs(t *testing.T, cluster *yakttest.Cluster, id int32) string {
	t.Helper()
	var broker struct {
		LogDirs []string
	}
	controller := &harness.Yakt{Addr: cluster.ControllerAddrs()[cluster.Leader()-1]}
	body, err := controller.Get(fmt.Sprint("/v1/brokers/", id))
	if err != nil || json.Unmarshal(body, &broker) != nil || len(broker.LogDirs) == 0 {
		t.Fatalf("broker %d is %s: %v", id, body, err)
	}
	return fmt.Sprint(broker.LogDirs)
}

func TestMistakesWithRealBrokersEndTheTestWithTheirRemedy(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	start := func(t testing.TB, options yakttest.Options) *yakttest.Cluster {
		options.Binary = harness.Binary(t)
		return yakttest.Start(t, options)
	}
	for want, mistake := range map[string]func(testing.TB){
		"run `yakt get-kafka 1.0.0`":        func(t testing.TB) { start(t, yakttest.Options{RealBrokers: true, Kafka: "1.0.0"}) },
		"contains no Kafka":                 func(t testing.TB) { start(t, yakttest.Options{RealBrokers: true, Kafka: t.TempDir()}) },
		"cannot run 21 brokers":             func(t testing.TB) { start(t, yakttest.Options{RealBrokers: true, Kafka: ".", Brokers: 21}) },
		"set Options.RealBrokers":           func(t testing.TB) { start(t, yakttest.Options{Kafka: "."}) },
		"Freeze is for real brokers; set":   func(t testing.TB) { start(t, yakttest.Options{}).Freeze(101) },
		"coordinate no groups":              func(t testing.TB) { start(t, yakttest.Options{}).GroupCoordinator("billing") },
		"and node 1 is a controller":        func(t testing.TB) { start(t, yakttest.Options{}).Wipe(1) },
		"GET /v1/topics/missing with 404 N": func(t testing.TB) { start(t, yakttest.Options{}).PartitionLeader("missing", 0) },
	} {
		if got := fatalMessage(t, mistake); !strings.Contains(got, want) {
			t.Errorf("the test ended with %q, want %q", got, want)
		}
	}
}
