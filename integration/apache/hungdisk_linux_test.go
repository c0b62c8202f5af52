package apache

// This file shows that the controllers' own requests do not turn one hung disk into a dead broker.

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// TestWatchingSparesABrokerWithAHungDisk hangs one of a broker's two disks, with pages open at all controllers, through five
// failovers. The partitions that the broker leads on its other disk must go on working.
func TestWatchingSparesABrokerWithAHungDisk(t *testing.T) {
	tier.Soak(t, "hung_disk")
	const length = 25 * time.Minute
	c := startSickCluster(t, sickOptions{twoDisks: true, controller: []string{harness.SteadyLeader}})
	t.Log("connections of each idle controller to one broker in a minute:", c.countConnections(t, time.Minute))

	c.keepPagesOpen(t)
	heal := c.hangDiskUnderFollower(t)
	began := time.Now()

	// The controller suspends its queries when it reports this. A failover before that may block two more handlers.
	c.awaitStatus(t, "does not answer requests about its logs")

	const failovers = 5
	for period := range failovers + 1 {
		c.watchHandlers(t, began.Add(length*time.Duration(period+1)/(failovers+1)))
		status := c.status(t)
		t.Logf("after %v and %d failovers: %v\n%s", time.Since(began).Round(time.Second), period, c.writers.takeFigures(t), status)
		if period == failovers {
			break
		}

		active := c.q.Nodes[c.q.Leader(t)]
		active.Kill()
		active.Start(t)
	}

	heal()
	thawed := time.Now()
	c.awaitInSync(t)
	t.Logf("in sync %v after the thaw:\n%s", time.Since(thawed).Round(time.Second), c.status(t))
	c.await(t, "the cluster is healthy without an operator", func() error {
		status, err := harness.RunYakt(t, c.command("status")...)
		if err != nil || strings.Contains(status, "BROKER_QUERIES_SUSPENDED") {
			return fmt.Errorf("the status is: %s", status)
		}
		return nil
	})
	t.Logf("healthy %v after the thaw:\n%s", time.Since(thawed).Round(time.Second), c.status(t))
	c.checkNothingLost(t)
}

// countConnections returns how many connections each controller opens to the first broker in some time.
func (c *sickCluster) countConnections(t *testing.T, length time.Duration) []int {
	// A rule without a target only counts its packets.
	for i := range c.q.Nodes {
		host, _ := c.network.Node(i)
		c.iptables(t, "--append INPUT -s %s -p tcp --syn --dport %s", host, sickPort)
	}
	harness.Pause(t.Context(), length)

	counts := make([]int, len(c.q.Nodes))
	for i := range counts {
		rule := c.iptables(t, "--list INPUT %d --numeric --verbose --exact", i+1)
		if _, err := fmt.Sscan(rule, &counts[i]); err != nil {
			t.Fatalf("the rule %q has no count: %v", rule, err)
		}
	}
	return counts
}

// pagePaths has the requests of the web page for which a controller asks the brokers.
var pagePaths = []string{
	"/v1/brokers?include=sizes",
	"/v1/topics?include=sizes",
	"/v1/brokers/101?include=sizes",
	"/v1/brokers/101?include=effectiveConfigs",
	"/v1/topics/" + followedTopic + "?include=sizes",
	"/v1/topics/" + followedTopic + "?include=effectiveConfigs",
}

// keepPagesOpen polls the pagePaths at each controller until the test ends. Only the first request of each must succeed.
func (c *sickCluster) keepPagesOpen(t *testing.T) {
	var pages sync.WaitGroup
	t.Cleanup(pages.Wait)
	for _, node := range c.q.Nodes {
		for _, path := range pagePaths {
			if _, err := node.Get(path); err != nil {
				t.Fatal(err)
			}
			pages.Go(func() { pollPage(t.Context(), node, path) })
		}
	}
}

func pollPage(ctx context.Context, node *harness.Yakt, path string) {
	for ctx.Err() == nil {
		node.Get(path) // fails during a failover
		harness.Pause(ctx, 5*time.Second)
	}
}

// watchHandlers checks until some time that the first broker leads and takes writes, and that the controllers block at most
// two of its request handlers.
func (c *sickCluster) watchHandlers(t *testing.T, until time.Time) {
	t.Helper()
	const allowed = 2
	var most []string
	for most == nil || time.Now().Before(until) {
		harness.Pause(t.Context(), min(20*time.Second, time.Until(until)))
		handlers := c.handlersInQueries(t)
		// The probe hangs, so a count of zero means that the dump was misread.
		if len(handlers) == 0 || len(handlers) > allowed {
			t.Fatalf("the broker's handlers are in %v, expected 1 to %d\n%s", handlers, allowed, c.status(t))
		}
		if len(handlers) > len(most) {
			most = handlers
		}

		c.awaitWrites(t)
		if !c.leads(t, c.brokers[0]) {
			t.Fatalf("the broker has lost the partitions on its healthy disk:\n%s", c.yakt(t, "events"))
		}
	}
	t.Logf("at most %d handlers were in the controllers' requests: %v", len(most), most)
}

// queryFrame matches the stack frame of a request that only the controllers send in this test.
var queryFrame = regexp.MustCompile(`KafkaApis\.handle(DescribeLogDirs|DescribeConfigs|ListOffset|OffsetForLeaderEpoch)Request\(`)

// handlersInQueries takes a thread dump of the first broker, and returns the request of each handler that waits in a queryFrame.
func (c *sickCluster) handlersInQueries(t *testing.T) (requests []string) {
	t.Helper()
	process := c.brokers[0].Process()
	start := len(process.Output().String())
	if err := process.Signal(syscall.SIGQUIT); err != nil {
		t.Fatal(err)
	}

	var dump string
	c.await(t, "the thread dump is complete", func() error {
		dump = process.Output().Since(start)
		if !strings.Contains(dump, "KafkaRequestHandler.run") || !strings.Contains(dump, "JNI global refs") {
			return fmt.Errorf("the broker has printed %d bytes", len(dump))
		}
		return nil
	})
	for thread := range strings.SplitSeq(dump, "\n\n") {
		// The pages' requests for configs go on. They touch no disk, so a handler that runs one is about to answer.
		answersConfigs := strings.Contains(thread, "handleDescribeConfigsRequest") && strings.Contains(thread, "State: RUNNABLE")
		if frame := queryFrame.FindStringSubmatch(thread); frame != nil && !answersConfigs {
			requests = append(requests, frame[1])
		}
	}
	return requests
}
