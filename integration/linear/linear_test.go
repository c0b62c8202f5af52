package linear

import (
	"bytes"
	"cmp"
	"context"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"yakt/integration/harness"
	"yakt/integration/harness/testenv"
	"yakt/integration/harness/tier"
)

var (
	durationFlag = flag.Duration("duration", 0, "length of each run, instead of the test's own")
	faultsFlag   = flag.String("faults", "", "use only the faults whose names contain this text")
	keepFlag     = flag.String("keep", "", "write the history into this directory, even after a success")
)

// soakLength is how long each test of the soak causes faults.
const soakLength = 20 * time.Minute

func TestMain(m *testing.M) { os.Exit(harness.Main(m)) }

// properties make sessions shorter and checkpoints more frequent than the defaults. Clients find the leader in Metadata.
var properties = fmt.Sprintf(`process.roles=controller
broker.session.timeout.ms=%d
metadata.log.max.record.bytes.between.snapshots=100000
yakt.list.controller.networks=0.0.0.0/0
`, sessionTimeout.Milliseconds())

// TestHistoriesAreLinearizable runs clients and a nemesis for a while. One controller without
// faults must be able to give the same responses.
func TestHistoriesAreLinearizable(t *testing.T) {
	tier.Gate(t)
	checkHistory(t, 10*time.Second, startLocalQuorum)
}

// TestLongHistoriesAreLinearizable does the same for long enough to reach rare orders of faults.
func TestLongHistoriesAreLinearizable(t *testing.T) {
	tier.Soak(t, "linearizability")
	checkHistory(t, soakLength, startLocalQuorum)
}

// TestHistoriesAreLinearizableOverDistance does the same in each profile of slow links and disks.
func TestHistoriesAreLinearizableOverDistance(t *testing.T) {
	tier.Soak(t, "distance")
	for _, profile := range harness.Profiles {
		t.Run(profile.Name, func(t *testing.T) {
			checkHistory(t, soakLength, func(t *testing.T) (*harness.Quorum, *harness.Network) {
				sites := profile.Start(t, 3)
				return sites.StartQuorum(t, 3, properties), sites.Network
			})
		})
	}
}

// quorumStarter starts three nodes. Their network is nil if they have no namespaces.
type quorumStarter func(t *testing.T) (*harness.Quorum, *harness.Network)

func checkHistory(t *testing.T, length time.Duration, start quorumStarter) {
	length = cmp.Or(*durationFlag, length)
	seed := testenv.Seed()
	t.Logf("to repeat the faults: YAKT_TIER=soak YAKT_SEED=%d go test ./integration/linear -timeout 0 -run '%s$' -duration %v",
		seed, t.Name(), length)
	if end, ok := t.Deadline(); ok && time.Until(end) < length+2*time.Minute {
		t.Fatalf("go test ends in %v, too early for a run of %v; add -timeout 0", time.Until(end).Round(time.Second), length)
	}
	n := startNemesis(t, seed, start)
	n.runClients(seed, length)
	n.waitApplied(t.Context())
	for i := range n.addrs {
		c := n.client(0, i)
		if err := c.readAllTopics(t.Context()); err != nil {
			t.Fatal(err)
		}
		c.conn.Close()
	}
	n.check(t)
}

// startLocalQuorum starts three nodes without delays, in network namespaces if the machine has them.
func startLocalQuorum(t *testing.T) (*harness.Quorum, *harness.Network) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "server.properties")
	if err := os.WriteFile(file, []byte(properties), 0o600); err != nil {
		t.Fatal(err)
	}
	network, err := harness.StartNetwork(t, 3)
	if err != nil {
		t.Run("partitions", func(t *testing.T) {
			tier.Lacks(t, tier.Namespaces, "the run has no network faults: %v", err)
		})
		return harness.StartQuorum(t, "--config", file), nil
	}
	return network.StartQuorum(t, "--config", file), network
}

// startNemesis starts a quorum, and prepares its faults and clients.
func startNemesis(t *testing.T, seed uint64, start quorumStarter) *nemesis {
	t.Helper()
	n := &nemesis{
		cluster: &cluster{}, t: t, rand: rand.New(rand.NewPCG(seed, 0)), only: *faultsFlag, counts: map[string]int{},
	}
	n.quorum, n.network = start(t)
	if n.network != nil {
		n.canSlow = n.network.Slow(0, 1_000_000) == nil
		if err := n.network.Heal(); err != nil {
			t.Fatal(err)
		}
		if !n.canSlow {
			t.Log("no slow networks, because the kernel has no token bucket filter")
		}
	}
	n.clusterID = n.quorum.Nodes[0].ClusterID
	for _, y := range n.quorum.Nodes {
		n.addrs = append(n.addrs, y.Addr)
	}
	registerBrokers(t, n.quorum)
	n.history = newHistory()
	n.topics, n.brokerIDs = newNames(8, 120, topicName), newNames(2, 60, brokerName)
	return n
}

// registerBrokers registers three brokers without a process, so that topics have a place.
func registerBrokers(t *testing.T, q *harness.Quorum) {
	t.Helper()
	for id := 101; id <= 103; id++ {
		harness.Eventually(t, maxRecovery, "register a broker", func() error {
			body := fmt.Sprintf(`{"brokerId": %d, "brokerHost": "127.0.0.1", "brokerPort": 9092}`, id)
			resp, err := q.Nodes[0].Do("POST", "/register_broker", strings.NewReader(body))
			if err != nil {
				return err
			}
			defer resp.Body.Close()
			if resp.StatusCode != http.StatusOK {
				return fmt.Errorf("status %s", resp.Status)
			}
			return nil
		})
	}
}

// runClients runs all clients until the nemesis has finished.
func (n *nemesis) runClients(seed uint64, length time.Duration) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	id := 0
	start := func(count int, f func(c *client)) {
		for range count {
			c := n.client(seed, id)
			id++
			running.Go(func() {
				f(c)
				if c.conn != nil {
					c.conn.Close()
				}
			})
		}
	}
	var all images
	start(9, func(c *client) { c.changeTopics(ctx) })
	start(3, func(c *client) { c.runBrokers(ctx) })
	start(12, func(c *client) { c.probe(ctx, 3*time.Second) })
	start(3, func(c *client) { c.probe(ctx, 200*time.Millisecond) })
	start(3, func(c *client) { c.read(ctx, &all) })
	n.run(length)
}

// check checks the history and reports the result.
func (n *nemesis) check(t *testing.T) {
	t.Helper()
	var outputs []string
	for i := range n.outputs {
		outputs = append(outputs, n.output(i))
	}
	if err := harness.OneLeaderPerEpoch(outputs...); err != nil {
		n.problem("%v", err)
	}
	n.addObservations()
	for _, duplicate := range duplicateIDs(n.operations, n.producers) {
		n.problem("%s", duplicate)
	}
	start := time.Now()
	found := anomalies(n.operations)
	t.Logf("%s\nchecked in %v", n.summary(), time.Since(start).Round(time.Millisecond))
	if len(found)+len(n.problems) > 0 || *keepFlag != "" {
		n.keep(t, found, outputs)
	}
	for _, p := range n.problems {
		t.Error(p)
	}
	if len(found)+len(n.problems) > 0 {
		t.Errorf("%d anomalies and %d problems, expected none", len(found), len(n.problems))
	}
}

// keep writes the history, the logs of the nodes and a picture of each anomaly into a directory.
func (n *nemesis) keep(t *testing.T, found []anomaly, outputs []string) {
	t.Helper()
	dir := *keepFlag
	if dir == "" {
		var err error
		dir, err = os.MkdirTemp("", "yakt-linear-")
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := n.write(dir); err != nil {
		t.Error(err)
	}
	for i, output := range outputs {
		if err := os.WriteFile(filepath.Join(dir, fmt.Sprintf("node-%d.log", i+1)), []byte(output), 0o600); err != nil {
			t.Error(err)
		}
	}
	for _, a := range found {
		path, err := a.visualize(dir)
		t.Errorf("%v: see %s (%v)", a, path, err)
	}
	t.Logf("the history is in %s", dir)
}

// summary returns the numbers of operations and faults, and the outages.
func (n *nemesis) summary() string {
	kinds := map[string]int{}
	unknown := 0
	for _, op := range n.operations {
		if op.Out.Unknown {
			unknown++
		}
		kinds[op.In.Kind.String()]++
	}
	var b strings.Builder
	fmt.Fprintf(&b, "%v: %d operations on %d objects, %d without a known result, %d acknowledged writes\n  %s\n  %s\n",
		n.now().Round(time.Second), len(n.operations), len(byObject(n.operations)), unknown, n.writes,
		list(kinds), list(n.others))
	all := outages(n.operations, n.events)
	for _, f := range faults {
		o := all[f.name]
		if n.counts[f.name] == 0 || len(o) == 0 {
			continue
		}
		slices.Sort(o)
		fmt.Fprintf(&b, "  %3d × %-43s longest time without a new topic: median %v, maximum %v\n",
			n.counts[f.name], f.name, o[len(o)/2].Round(time.Millisecond), o[len(o)-1].Round(time.Millisecond))
	}
	return b.String()
}

func list(counts map[string]int) string {
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(counts)) {
		parts = append(parts, fmt.Sprintf("%s %d", name, counts[name]))
	}
	return strings.Join(parts, ", ")
}

// TestDefectIsCaught builds a controller that publishes uncommitted changes, and isolates its
// leader. Readers of that leader see changes that never happen. That is not certain to happen in
// each run, so there are several attempts.
func TestDefectIsCaught(t *testing.T) {
	tier.Soak(t, "defects")
	if _, err := harness.StartNetwork(t, 1); err != nil {
		tier.Lacks(t, tier.Namespaces, "cannot isolate a leader: %v", err)
	}
	overlay, err := harness.PublishBeforeCommit.Overlay(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	const attempts = 10
	for seed := range attempts {
		var out bytes.Buffer
		cmd := exec.Command(os.Args[0], "-test.v", "-test.run=^TestHistoriesAreLinearizable$",
			"-duration=6s", "-faults="+isolateLeader)
		cmd.Env = append(os.Environ(), "YAKT_TEST_OVERLAY="+overlay, fmt.Sprint("YAKT_SEED=", seed+1))
		cmd.Stdout, cmd.Stderr = &out, &out
		err := harness.RunProcess(t.Context(), cmd)
		if message := impossible.Find(out.Bytes()); message != nil {
			t.Logf("seed %d: %s", seed+1, message)
			return
		}
		if err != nil {
			t.Fatalf("the run with the defect fails for another reason: %v\n%s", err, out.Bytes())
		}
	}
	t.Errorf("%d runs with the defect pass, expected a failure", attempts)
}

// impossible matches the messages about an impossible history.
var impossible = regexp.MustCompile(
	`topic topic-[0-9]+: ` + notLinearizable + `|node \d shows an older state|two nodes differ`)
