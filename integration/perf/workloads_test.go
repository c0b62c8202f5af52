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
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/time/rate"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

var (
	runsFlag   = flag.Int("runs", 3, "runs of Workloads and Storm; the table has the medians")
	windowFlag = flag.Duration("window", 5*time.Second, "time for which Workloads measures each row that creates no topics")
	onlyFlag   = flag.String("only", "", "regular expression for the rows of Workloads and Operations")
	pprofFlag  = flag.String("pprof", "", "directory for CPU profiles of YAKt's controllers in Workloads, Operations, Storm and MassFencing")
	topicsFlag = flag.String("topics", "0", "topics with one partition that exist before the first row of Workloads; a list compares sizes")
	createFlag = flag.Int("create", 20_000, "topics that a row of CreateTopics measures, after as many for its warm-up")
	fleetFlag  = flag.Int("fleet", 0, "simulated brokers in Storm; further ones in Workloads, BrokerLeaves and ReadsBesideFleet")
)

// workload is a row of the table. Its clients send one request after another, each on a connection
// of its own. Alternatively, latency measures the row.
type workload struct {
	name    string
	clients int
	items   int  // in each request; 0 means 1
	reads   bool // Apache answers this request on a broker, YAKt on the active controller
	creates bool // the row ends after a number of topics instead of a time, so that each system has the same ones
	floor   bool // the floor can answer this request
	apart   bool // the clients and the nodes have different cores
	// rate limits the requests per second of all clients together. Without it, the clients keep the cores busy themselves, and the
	// p99 shows how long the kernel lets a thread wait for its turn: the floor's is then as high as YAKt's.
	rate    int
	client  func(b *testing.B, c *cluster, i int) request
	latency func(b *testing.B, c *cluster) time.Duration
	// own starts a cluster for this row alone. The rows without it share one.
	own func(b *testing.B, s system) *cluster
}

// request sends a request and checks the response.
type request func(*harness.Conn) error

// Each row finds the same number of topics in each system. Heartbeats come after the rows that create topics, because
// they add brokers.
var workloads = []workload{
	{name: "Metadata, one topic, 16 clients", clients: 16, reads: true, floor: true, client: metadataOfOne},
	{name: "Metadata, one topic, 200 brokers", clients: 16, reads: true, client: metadataOfOne, own: with200Brokers},
	{name: "Metadata, one topic, 10,000 ACLs", clients: 16, reads: true, client: metadataOfOne, own: withACLs},
	{name: "Metadata, one topic, a bare echo server instead", clients: 16, reads: true, client: metadataOfOne, own: echoServer},
	{name: "Metadata, 1,000 topics with 10,000 partitions, 1 client", clients: 1, reads: true, client: metadataOfAll},
	{name: "DescribeTopicPartitions, first page of the same, 1 client", clients: 1, reads: true, client: describeAll},
	{name: "DescribeTopicPartitions, one topic, 16 clients", clients: 16, reads: true, client: describeOne},
	{name: "acknowledged → seen by 1,000 observers, p99, ms", latency: observers},
	{name: "acknowledged → seen by 1,000 observers on other cores, p99, ms", apart: true, latency: observers},
	{name: "AlterPartition, one partition a request, 16 clients", clients: 16, floor: true, client: alterPartitions(1)},
	manyISRs,
	{name: "CreateTopics, 64 clients, one topic each", clients: 64, creates: true, floor: true, client: createTopics(1)},
	singleCreate,
	{name: "CreateTopics, 256 clients, one topic each", clients: 256, creates: true, floor: true, client: createTopics(1)},
	{name: "CreateTopics, 100 topics a request, 16 clients", clients: 16, items: 100, creates: true, floor: true, client: createTopics(100)},
	{name: "heartbeats, 1 connection", clients: 1, floor: true, client: heartbeats},
	{name: "heartbeats, 64 connections", clients: 64, floor: true, client: heartbeats},
	{name: "heartbeats, 64 connections on other cores", clients: 64, apart: true, floor: true, client: heartbeats},
	{name: "heartbeats, 64 connections, 20,000 a second", clients: 64, rate: 20_000, floor: true, client: heartbeats},
	{name: "controlled shutdown of a broker with 100,000 leaders, ms", latency: controlledShutdown},
}

// manyISRs is what leaders send when a broker returns.
var manyISRs = workload{
	name: "AlterPartition, 100 partitions a request, 16 clients", clients: 16, items: 100, floor: true, client: alterPartitions(100),
}

// singleCreate shows what a commit costs on the network and the disks of -conditions.
var singleCreate = workload{name: "CreateTopics, 1 client, median, ms", latency: oneCreate}

// result has the figures of a row in one run. value is a rate, or milliseconds for a latency.
type result struct {
	value float64
	cpu   time.Duration // of all nodes, for each item
	p99   time.Duration // of the requests
}

// BenchmarkWorkloads compares three of YAKt's controllers with three of Apache's, or with the systems of -against. The
// systems take turns, and each run has new nodes. It prints tables for docs/reference/performance.md.
//
// YAKt has its default settings, including the history. Apache's JVMs have the options of Kafka's scripts and a 1 GiB heap.
// With -topics 0,200000, a further table shows how much of its rate each system keeps at the larger size.
//
// Both systems start each row with the same number of topics. A CreateTopics row creates 20,000 topics as a warm-up, and
// then measures 20,000 more. The other rows warm up for ten seconds (Apache) or one second (YAKt).
func BenchmarkWorkloads(b *testing.B) {
	only, err := regexp.Compile(*onlyFlag)
	if err != nil {
		b.Fatal(err)
	}
	rows := slices.DeleteFunc(slices.Clone(workloads), func(w workload) bool { return !only.MatchString(w.name) })
	if conditions != nil {
		rows = slices.DeleteFunc(rows, func(w workload) bool { return w.reads }) // they use neither links nor disks
	}
	if len(rows) == 0 || *runsFlag < 1 {
		b.Fatalf("-only %q and -runs %d select nothing to measure", *onlyFlag, *runsFlag)
	}

	sizes := clusterSizes(b, *topicsFlag)
	runs := map[subject][]runResults{}
	for run := range *runsFlag {
		for _, topics := range sizes {
			for turn := range systems {
				// Each run begins with another system, so that a machine that becomes slower favors none.
				s := systems[(run+turn)%len(systems)]
				results := runResults{}
				b.Run(s.name, func(b *testing.B) { results.measure(b, s, topics, rows) })
				runs[subject{s.name, topics}] = append(runs[subject{s.name, topics}], results)
			}
		}
	}

	ours := systems[0].name
	for _, topics := range sizes {
		fmt.Printf("\nWith %s topics before the first row:\n", rounded(float64(topics)))
		for _, other := range systems[1:] {
			printComparison(rows, other.name, runs[subject{other.name, topics}], runs[subject{ours, topics}])
		}
	}
	for _, topics := range sizes[1:] {
		printGrowth(rows, runs, sizes[0], topics)
	}
	if conditions != nil && only.MatchString(singleCreate.name) {
		printCommitCost(runs[subject{ours, sizes[0]}])
	}
}

// subject is a system that has been grown to a number of topics.
type subject struct {
	system string
	topics int
}

// clusterSizes parses a list of numbers of topics.
func clusterSizes(b *testing.B, list string) (sizes []int) {
	for word := range strings.SplitSeq(list, ",") {
		topics, err := strconv.Atoi(word)
		if err != nil || topics < 0 || slices.Contains(sizes, topics) {
			b.Fatalf("%q is not a list of different numbers of topics, such as 0,200000", list)
		}
		sizes = append(sizes, topics)
	}
	return sizes
}

// runResults has the results of one system in one run, by the name of the row. A row that has failed is missing.
type runResults map[string]result

// measure starts the nodes of a system, and adds the results of some rows.
func (results runResults) measure(b *testing.B, s system, topics int, rows []workload) {
	var sharing []workload
	for _, w := range rows {
		switch {
		case s.name == floorSystem.name && !w.floor:
		case w.own != nil:
			b.Run(w.name, func(b *testing.B) { results.add(b, s, w, w.own(b, s)) })
		default:
			sharing = append(sharing, w)
		}
	}
	if len(sharing) > 0 {
		b.Run("shared cluster", func(b *testing.B) { results.measureInOneCluster(b, s, topics, sharing) })
	}
}

func (results runResults) measureInOneCluster(b *testing.B, s system, topics int, rows []workload) {
	c := newListeningCluster(b, s)
	c.createSmallTopics(b, topics)
	if conditions != nil {
		c.warmUpCreates(b)
	}
	if s.name != floorSystem.name {
		c.fleet = c.simulate(b, 10_000, *fleetFlag)
	}

	for _, w := range rows {
		c.leader = c.Addrs[c.WaitInSync(b)]
		results.add(b, s, w, c)
	}
}

// add measures one row.
func (results runResults) add(b *testing.B, s system, w workload, c *cluster) {
	r, err := w.measure(b, c)
	if err != nil {
		b.Errorf("%s: %v", w.name, err) // such as an election on a busy machine
		return
	}
	results[w.name] = r
	fmt.Printf("%s %-10s%-60s%10.0f%10v%10v\n", time.Now().Format(time.TimeOnly), s.name, w.name, r.value, r.cpu, r.p99)
}

// measure runs the row's clients for the warm-up and then for the window.
func (w workload) measure(b *testing.B, c *cluster) (result, error) {
	c.readOn(b, w.reads)
	if w.apart {
		defer harness.SeparateCores(b, c.processes())()
	}
	if w.latency != nil {
		return result{value: float64(w.latency(b, c).Microseconds()) / 1000}, nil
	}

	clients, disconnect := w.connect(b, c)
	defer disconnect()
	if _, err := w.load(clients, tier.BenchmarkSize(c.warmUp, *windowFlag), *createFlag); err != nil {
		return result{}, err
	}

	waitForProfiles := c.startProfiles(b, w.name)
	defer waitForProfiles()

	began, cpu := time.Now(), c.cpuTime(b)
	requests, err := w.load(clients, *windowFlag, *createFlag)
	used, took := c.cpuTime(b)-cpu, time.Since(began)
	count := len(requests) * max(w.items, 1)
	each := used / time.Duration(max(count, 1))
	return result{value: float64(count) / took.Seconds(), cpu: each.Round(10 * time.Nanosecond), p99: requests.p99()}, err
}

// connect returns the row's clients. Each call of one sends a request on its own connection.
func (w workload) connect(b *testing.B, c *cluster) (clients []func() error, disconnect func()) {
	var conns []*harness.Conn
	for i := range w.clients {
		send := w.client(b, c, i)
		if i == 0 {
			c.awaitFleet(b) // it may still fetch the changes of the row before
		}
		conn, err := c.Login.Connect(b.Context(), c.addr(w.reads), "perf")
		if err != nil {
			b.Fatal(err)
		}
		conns = append(conns, conn)
		clients = append(clients, func() error { return send(conn) })
	}

	return clients, func() {
		for _, conn := range conns {
			conn.Close()
		}
	}
}

// load lets each client send one request after another, for a time or until they have created some topics.
// It returns how long each request has taken.
func (w workload) load(clients []func() error, d time.Duration, topics int) (times, error) {
	inRequest := int64(max(w.items, 1))
	deadline := time.Now().Add(d)
	var begun atomic.Int64
	goesOn := func() bool {
		if w.creates {
			return begun.Add(inRequest) <= int64(topics)
		}
		return time.Now().Before(deadline)
	}

	var all errgroup.Group
	byClient := make([]times, len(clients))
	for i, send := range clients {
		all.Go(func() error {
			pace := w.newPace()
			for goesOn() {
				if err := pace.Wait(context.Background()); err != nil {
					return err
				}
				sent := time.Now()
				if err := send(); err != nil {
					return err
				}
				byClient[i] = append(byClient[i], time.Since(sent))
			}
			return nil
		})
	}
	err := all.Wait()
	requests := slices.Concat(byClient...)
	slices.Sort(requests)
	return requests, err
}

// newPace returns the limit for one of the row's clients.
func (w workload) newPace() *rate.Limiter {
	if w.rate == 0 {
		return rate.NewLimiter(rate.Inf, 0)
	}
	return rate.NewLimiter(rate.Limit(w.rate)/rate.Limit(w.clients), 1)
}

// saveProfiles lets YAKt's active controller and one standby profile themselves for the window, if -pprof asks for it.
func (c *cluster) saveProfiles(b *testing.B, name string) {
	if *pprofFlag == "" || !c.profiled {
		return
	}
	if err := os.MkdirAll(*pprofFlag, 0o777); err != nil {
		b.Error(err)
		return
	}
	standby := c.Addrs[(slices.Index(c.Addrs, c.leader)+1)%len(c.Addrs)]

	var saving sync.WaitGroup
	saving.Go(func() { c.saveProfile(b, c.leader, filepath.Join(*pprofFlag, name+".pprof")) })
	saving.Go(func() { c.saveProfile(b, standby, filepath.Join(*pprofFlag, name+", standby.pprof")) })
	saving.Wait()
}

// startProfiles runs saveProfiles in the background, and returns a function that waits for it.
func (c *cluster) startProfiles(b *testing.B, name string) (wait func()) {
	var saving sync.WaitGroup
	saving.Go(func() { c.saveProfiles(b, name) })
	return saving.Wait
}

// saveProfile lets a node profile itself for the window.
func (c *cluster) saveProfile(b *testing.B, addr, file string) {
	scheme := "http"
	if c.Login.TLS != nil {
		scheme = "https"
	}
	client := http.Client{Transport: &http.Transport{TLSClientConfig: c.Login.TLS, DisableKeepAlives: true}}
	resp, err := client.Get(fmt.Sprintf("%s://%s/debug/pprof/profile?seconds=%.0f", scheme, addr, windowFlag.Seconds()))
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
