package perf

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"yakt/integration/apache"
	"yakt/integration/harness"
)

var (
	runsFlag   = flag.Int("runs", 3, "runs of Workloads and Storm; the table has the medians")
	windowFlag = flag.Duration("window", 5*time.Second, "time for which Workloads measures each row")
	onlyFlag   = flag.String("only", "", "regular expression for the rows of Workloads")
	pprofFlag  = flag.String("pprof", "", "directory for CPU profiles of YAKt's controllers in Workloads and Storm")
	fleetFlag  = flag.Int("fleet", 0, "simulated brokers in Storm; further ones in Workloads, BrokerLeaves and ReadsBesideFleet")
)

// workload is a row of the table. Its clients send one request after another, each on a connection
// of its own. Alternatively, latency measures the row.
type workload struct {
	name    string
	clients int
	items   int  // in each request; 0 means 1
	reads   bool // Apache answers this request on a broker, YAKt on the active controller
	client  func(b *testing.B, c *cluster, i int) request
	latency func(b *testing.B, c *cluster) time.Duration
}

// request sends a request and checks the response.
type request func(*harness.Conn) error

// The rows that read come first, and then the observers, because later rows create more topics with
// the faster system. Heartbeats come after the rows that create topics, because they add brokers.
var workloads = []workload{
	{name: "Metadata, one topic, 16 clients", clients: 16, reads: true, client: metadataOfOne},
	{name: "Metadata, 1,000 topics with 10,000 partitions, 1 client", clients: 1, reads: true, client: metadataOfAll},
	{name: "DescribeTopicPartitions, first page of the same, 1 client", clients: 1, reads: true, client: describeAll},
	{name: "DescribeTopicPartitions, one topic, 16 clients", clients: 16, reads: true, client: describeOne},
	{name: "acknowledged → seen by 1,000 observers, p99, ms", latency: observers},
	{name: "AlterPartition, one partition a request, 16 clients", clients: 16, client: alterPartitions(1)},
	manyISRs,
	{name: "CreateTopics, 64 clients, one topic each", clients: 64, client: createTopics(1)},
	{name: "CreateTopics, 256 clients, one topic each", clients: 256, client: createTopics(1)},
	{name: "CreateTopics, 100 topics a request, 16 clients", clients: 16, items: 100, client: createTopics(100)},
	{name: "heartbeats, 1 connection", clients: 1, client: heartbeats},
	{name: "heartbeats, 64 connections", clients: 64, client: heartbeats},
	{name: "controlled shutdown of a broker with 100,000 leaders, ms", latency: controlledShutdown},
}

// manyISRs is what leaders send when a broker returns.
var manyISRs = workload{
	name: "AlterPartition, 100 partitions a request, 16 clients", clients: 16, items: 100, client: alterPartitions(100),
}

// system is one of the compared programs. A JVM needs time to compile before it is fast.
type system struct {
	name   string
	start  func(testing.TB) *apache.Controllers
	warmUp time.Duration
}

var systems = []system{
	{"yakt", apache.StartYaktControllers, time.Second},
	{"apache", apache.StartApacheControllers, 10 * time.Second},
}

// result has the figures of a row in one run. value is a rate, or milliseconds for a latency.
type result struct {
	value float64
	cpu   time.Duration // of all nodes, for each item
}

// BenchmarkWorkloads compares three of YAKt's controllers with three of Apache's, which run in
// turn. Each run has new nodes. It prints a table, described in docs/performance.md.
func BenchmarkWorkloads(b *testing.B) {
	only, err := regexp.Compile(*onlyFlag)
	if err != nil {
		b.Fatal(err)
	}
	rows := slices.DeleteFunc(slices.Clone(workloads), func(w workload) bool { return !only.MatchString(w.name) })
	if len(rows) == 0 || *runsFlag < 1 {
		b.Fatalf("-only %q and -runs %d select nothing to measure", *onlyFlag, *runsFlag)
	}
	values := map[string]figures{} // by system and row
	cpu := map[string]figures{}    // in microseconds
	for range *runsFlag {
		for _, s := range systems {
			b.Run(s.name, func(b *testing.B) {
				c := newCluster(b, s)
				c.fleet = c.simulate(b, 10_000, *fleetFlag)
				for _, w := range rows {
					c.leader = c.Addrs[c.WaitInSync(b)]
					r, err := w.measure(b, c)
					if err != nil {
						b.Errorf("%s: %v", w.name, err) // such as an election on a busy machine
						continue
					}
					key := s.name + w.name
					values[key] = append(values[key], r.value)
					cpu[key] = append(cpu[key], float64(r.cpu)/float64(time.Microsecond))
					now := time.Now().Format(time.TimeOnly)
					fmt.Printf("%s %-8s%-60s%10.0f%10v\n", now, s.name, w.name, r.value, r.cpu)
				}
			})
		}
	}
	fmt.Println("\n| workload | Apache | YAKt | times as fast | CPU, Apache, µs | CPU, YAKt, µs |")
	fmt.Println("| --- | --- | --- | --- | --- | --- |")
	for _, w := range rows {
		theirs, ours := "apache"+w.name, "yakt"+w.name
		ratio := values[ours].median() / values[theirs].median()
		if w.latency != nil {
			ratio = 1 / ratio
		}
		fmt.Printf("| %s | %v | %v | %.1f | %s | %s |\n",
			w.name, values[theirs], values[ours], ratio, rounded(cpu[theirs].median()), rounded(cpu[ours].median()))
	}
}

// measure runs the row's clients for the warm-up and then for the window.
func (w workload) measure(b *testing.B, c *cluster) (result, error) {
	c.readOn(b, w.reads)
	if w.latency != nil {
		return result{value: float64(w.latency(b, c).Microseconds()) / 1000}, nil
	}
	ctx, stop := context.WithCancel(b.Context())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer stop()
	var answered atomic.Int64
	failed := make(chan error, w.clients)
	for i := range w.clients {
		send := w.client(b, c, i)
		if i == 0 {
			c.awaitFleet(b) // it may still fetch the changes of the row before
		}
		conn, err := harness.DialKafka(ctx, c.addr(w.reads), "perf")
		if err != nil {
			b.Fatal(err)
		}
		clients.Go(func() {
			defer conn.Close()
			for ctx.Err() == nil {
				if err := send(conn); err != nil {
					failed <- err
					return
				}
				answered.Add(1)
			}
		})
	}
	wait := func(d time.Duration) error {
		select {
		case <-time.After(d):
			return nil
		case err := <-failed:
			return err
		}
	}
	if err := wait(c.warmUp); err != nil {
		return result{}, err
	}
	clients.Go(func() { c.saveProfiles(b, w.name) })
	began, cpu, before := time.Now(), c.cpuTime(b), answered.Load()
	if err := wait(*windowFlag); err != nil {
		return result{}, err
	}
	count := (answered.Load() - before) * int64(max(w.items, 1))
	used, took := c.cpuTime(b)-cpu, time.Since(began)
	each := used / time.Duration(max(count, 1))
	return result{value: float64(count) / took.Seconds(), cpu: each.Round(10 * time.Nanosecond)}, nil
}

// saveProfiles lets YAKt's active controller and one standby profile themselves for the window, if -pprof asks for it.
func (c *cluster) saveProfiles(b *testing.B, name string) {
	if *pprofFlag == "" || c.ofApache {
		return
	}
	standby := c.Addrs[(slices.Index(c.Addrs, c.leader)+1)%len(c.Addrs)]

	var saving sync.WaitGroup
	saving.Go(func() { saveProfile(b, c.leader, filepath.Join(*pprofFlag, name+".pprof")) })
	saving.Go(func() { saveProfile(b, standby, filepath.Join(*pprofFlag, name+", standby.pprof")) })
	saving.Wait()
}

// saveProfile lets a node profile itself for the window.
func saveProfile(b *testing.B, addr, file string) {
	resp, err := http.Get(fmt.Sprintf("http://%s/debug/pprof/profile?seconds=%.0f", addr, windowFlag.Seconds()))
	if err != nil {
		b.Error(err)
		return
	}
	defer resp.Body.Close()
	profile, err := io.ReadAll(resp.Body)
	if err = cmp.Or(err, os.WriteFile(file, profile, 0o666)); err != nil || resp.StatusCode != http.StatusOK {
		b.Errorf("no profile: %s, %v", resp.Status, err)
	}
}
