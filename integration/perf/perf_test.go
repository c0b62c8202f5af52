// Package perf measures the built program from outside. docs/reference/performance.md has the results.
//
//	perf_test.go          time to the first response, memory of an idle node
//	transactions_test.go  operations that need a metadata transaction
//	workloads_test.go     the same load for YAKt's and Apache's controllers
//	operations_test.go    the time of each command and route, beside Kafka's tools and requests
//	scenarios_test.go     its rows
//	actions_test.go       how it runs and times a command, a route, a tool or a request
//	mixed_test.go         its cluster, with topics of mixed shapes
//	apply_test.go         yakt apply and yakt diff, beside topicctl and at their limits
//	applyfiles_test.go    the files of both tools
//	systems_test.go       the systems to compare: Apache, other commits, the floor
//	conditions_test.go    the networks and disks on which they run
//	failover_test.go      a create after the active controller is killed
//	join_linux_test.go    a new controller receives a million partitions
//	floor_test.go         a server that only commits requests, or only answers them
//	requests_test.go      the requests of that load
//	latencies_test.go     its rows that measure times instead of rates
//	metadata_test.go      its rows for Metadata with many brokers, with ACLs, and at an echo server
//	cluster_test.go       its nodes and brokers
//	leaving_test.go       a broker with many leaders crashes or shuts down
//	massfencing_test.go   how long others wait while brokers with many topics are fenced
//	storm_test.go         a rack fails and returns, and then all brokers restart
//	witness_test.go       replays the log of that storm, to tell when the cluster has recovered
//	simulated_test.go     brokers with the sockets and the timing of real ones
//	figures_test.go       medians and ranges for the tables
//	endurance_test.go     a mixed load for hours
//	attack_test.go        hostile clients beside a broker and a client
//	secure_test.go        clients that do not log in
//	costs_test.go         what TLS and the history add to a change
//	sizes_test.go         what sizes add to a list of 100,000 topics
//	standby_test.go       how soon standbys have a change, and what an idle quorum costs
package perf

import (
	"context"
	"errors"
	"flag"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
)

// childVariable makes this program play a role beside a benchmark. Its value is the role, a space, and the role's argument.
const childVariable = "YAKT_TEST_CHILD"

const (
	// strangersRole visits an address as strangers. It has the lowest priority, because strangers have their own machines.
	strangersRole = "strangers"
	// floorRole runs as the floorNode whose JSON is the argument.
	floorRole = "floor"
	// echoRole runs an echo server at an address.
	echoRole = "echo"
)

// childEnviron returns the environment in which this program plays a role.
func childEnviron(role, argument string) []string {
	return append(os.Environ(), childVariable+"="+role+" "+argument)
}

func TestMain(m *testing.M) {
	flag.Parse()
	if testing.Short() {
		chooseSmallestSizes()
	}

	switch role, argument, _ := strings.Cut(os.Getenv(childVariable), " "); role {
	case strangersRole:
		visitAsStrangers(argument)
	case floorRole:
		log.Fatal(serveFloor(argument))
	case echoRole:
		log.Fatal(serveEcho(argument))
	default:
		os.Exit(harness.Main(m))
	}
}

// chooseSmallestSizes sets each flag for a size or a duration to its smallest value, unless the command line has set it.
func chooseSmallestSizes() {
	smallest := map[string]string{
		"runs": "1", "window": "200ms", "create": "200", "sizes": "10", "kills": "1", "minutes": "1",
		"fleet": "6", "partitions": "120", "leaders": "10", "fenced-topics": "1000", "objects": "80",
	}
	flag.Visit(func(given *flag.Flag) { delete(smallest, given.Name) })
	for name, value := range smallest {
		if err := flag.Set(name, value); err != nil {
			log.Fatal(err)
		}
	}
}

// BenchmarkFirstResponse measures the time from exec, on an empty directory, to the first response
// of the active controller. Without brokers, that response refuses the replication factor.
func BenchmarkFirstResponse(b *testing.B) {
	binary := harness.Binary(b)
	for b.Loop() {
		b.StopTimer()
		addr, dir := harness.FreeAddr(b), filepath.Join(harness.TempDir(b), "yakt")
		cmd := exec.Command(binary, "server", "-a", addr, "-d", dir)
		b.StartTimer()
		process := harness.StartProcess(b, "yakt", cmd)
		ctx, cancel := context.WithTimeout(b.Context(), 10*time.Second)
		for err := firstResponse(ctx, addr); err != nil; err = firstResponse(ctx, addr) {
			if ctx.Err() != nil {
				b.Fatalf("no response: %v", err)
			}
			runtime.Gosched()
		}
		cancel()
		b.StopTimer()
		process.Kill()
		b.StartTimer()
	}
}

func firstResponse(ctx context.Context, addr string) error {
	conn, err := harness.DialKafka(ctx, addr, "perf")
	if err != nil {
		return err
	}
	defer conn.Close()
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Version = 7
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic, topic.NumPartitions, topic.ReplicationFactor = "first", 1, 1
	req.Topics = []kmsg.CreateTopicsRequestTopic{topic}
	resp, err := conn.Request(req)
	if err != nil {
		return err
	}
	if code := resp.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode; code != kerr.InvalidReplicationFactor.Code {
		return kerr.ErrorForCode(code)
	}
	return nil
}

// BenchmarkTestCluster measures what a test with twelve dummy brokers waits for: the time from exec, on an empty directory,
// until franz-go has created a topic and described it.
func BenchmarkTestCluster(b *testing.B) {
	harness.Binary(b)
	for b.Loop() {
		y := harness.NewYakt(b, "--dummy-brokers", "12")
		y.Launch()
		y.WaitUp(b)
		client, err := kgo.NewClient(kgo.SeedBrokers(y.Addr))
		if err != nil {
			b.Fatal(err)
		}
		admin := kadm.NewClient(client)
		_, createErr := admin.CreateTopic(b.Context(), 12, 3, nil, "orders")
		topics, err := admin.ListTopics(b.Context(), "orders")
		if err := errors.Join(createErr, err); err != nil || len(topics["orders"].Partitions) != 12 {
			b.Fatalf("got %v and %v", topics, err)
		}

		b.StopTimer()
		client.Close()
		y.Kill()
		b.StartTimer()
	}
}

// BenchmarkResidentIdle reports the resident memory of a node that has just become ready.
func BenchmarkResidentIdle(b *testing.B) {
	for b.Loop() {
		y := harness.StartYakt(b)
		resident, err := y.Process().ResidentBytes()
		if err != nil {
			b.Skipf("cannot read the memory of a process: %v", err)
		}
		b.ReportMetric(float64(resident)/(1<<20), "MiB")
		y.Kill()
	}
}
