package apache

import (
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// TestClusterLooksAfterItself lets a small disk fill up, and then kills a broker for good. Nobody runs a command,
// and the active controller is killed during the relief and during the repair.
func TestClusterLooksAfterItself(t *testing.T) {
	tier.Soak(t, "policies")
	t.Parallel()
	needJava(t)
	c := &balanced{q: harness.StartQuorum(t)}
	for _, size := range []int{200, 200, 64, 200} {
		c.properties = onSmallDisk(t, size)
		c.brokers = append(c.brokers, StartBroker(t, Current, int32(101+len(c.brokers)), c.q.Nodes[0],
			ByBootstrapServers(c.q.Nodes...), c.properties...))
	}
	c.connect(t)
	c.load(t, 3)
	c.assign(t, "movable", 104, 101) // A repair has a countdown only if some partition can move.
	c.yakt(t, "policy", "set", "repair.after=20s", "relieve.above=75%", "move.rate=512KiB")
	c.fillUp(t, 103, 33)
	c.awaitStatus(t, "BROKER_DISK_FILLING")
	page, err := c.q.Nodes[c.q.Leader(t)].Get("/metrics")
	if !regexp.MustCompile(`yakt_broker_disk_filling\{broker="103",dir=".*"\} 1`).Match(page) {
		t.Errorf("the metrics lack the disk: %v", err)
	}
	c.outlast(t, "relieve 103 (by relieve.above)", "BROKER_DISK_FILLING", func() error {
		if page := c.status(t); !strings.HasPrefix(page, "OK") || strings.Contains(page, "GOALS_") {
			return fmt.Errorf("the status is: %s", page)
		}
		return nil
	})

	c.yakt(t, "policy", "set", "move.rate=768KiB")
	c.brokers[3].Kill()
	c.awaitStatus(t, "REPAIR_PENDING", "begin to move in")
	c.awaitStatus(t, "POLICY_HELD_BACK", "of broker 103 is") // three replicas need the small disk
	c.properties = onSmallDisk(t, 200)
	c.addBrokers(t, 1)
	c.outlast(t, "drain 104 (by repair.after)", "BROKER_FENCED", func() error {
		if holders := c.metadata(t).holders(balancedTopic); slices.Contains(slices.Concat(holders...), 104) {
			return fmt.Errorf("the replicas are %v", holders)
		}
		return nil
	})
	c.finish(t)
}

// TestNoRepairBeginsInAnOutage lets three outages last longer than repair.after, after a rolling restart. Only the
// death of a single broker then moves anything.
func TestNoRepairBeginsInAnOutage(t *testing.T) {
	tier.Soak(t, "policies")
	needJava(t)
	const ofBrokers, repairAfter = 3, 40 * time.Second
	network, err := harness.StartNetwork(t, ofBrokers+1)
	if err != nil {
		tier.Lacks(t, tier.Namespaces, "cannot cut off the brokers: %v", err)
	}
	c := &balanced{q: network.StartQuorum(t)}
	host, prefix := network.Node(ofBrokers)
	for i, rack := range []string{"a", "a", "b", "b"} {
		addr := fmt.Sprint(host, ":", 9001+i)
		b := newBroker(t, Current, int32(101+i), ByBootstrapServers(c.q.Nodes...), "broker.rack="+rack)
		setProperties(t, b.file, "listeners=PLAINTEXT://"+addr)
		b.yakt, b.Addr, b.prefix = c.q.Nodes[0], addr, prefix
		b.Format(t)
		b.Start(t)
		c.brokers = append(c.brokers, b)
	}
	c.connect(t)
	c.fill(t, balancedTopic, balancedPartitions, 2, 1)
	c.yakt(t, "policy", "set", fmt.Sprint("repair.after=", repairAfter))
	before := c.metadata(t).holders(balancedTopic)
	outlast := func() {
		c.awaitStatus(t, "BROKER_FENCED", "POLICY_HELD_BACK")
		harness.Pause(t.Context(), repairAfter+10*time.Second)
	}
	end := func(outage string, start ...*Broker) {
		for _, b := range start {
			b.Start(t)
		}
		for _, b := range start {
			waitStarted(t, b.Process())
		}
		harness.Eventually(t, 2*time.Minute, "the end of "+outage, func() error {
			if page := c.status(t); regexp.MustCompile(`NO_QUORUM|BROKER_(FENCED|SILENT|UNKNOWN)|PARTITIONS_`).MatchString(page) {
				return fmt.Errorf("the status is: %s", page)
			}
			return nil
		})
		events, now := c.yakt(t, "events", "--type", "goal"), c.metadata(t).holders(balancedTopic)
		if strings.Contains(events, "drain") || !slices.EqualFunc(before, now, slices.Equal) {
			t.Fatalf("after %s, the replicas are %v instead of %v:\n%s", outage, now, before, events)
		}
	}

	for _, b := range c.brokers {
		b.Stop(t)
		end("a restart", b)
	}

	c.brokers[2].Kill()
	c.brokers[3].Kill()
	outlast()
	end("the failure of a rack", c.brokers[2:]...)

	active := c.q.Leader(t)
	if err := errors.Join(network.Drop(active, ofBrokers), network.Drop(ofBrokers, active)); err != nil {
		t.Fatal(err)
	}
	outlast()
	if err := network.Heal(); err != nil {
		t.Fatal(err)
	}
	end("a cut between the active controller and the brokers")

	for _, y := range c.q.Nodes {
		y.Kill()
	}
	for _, b := range c.brokers {
		b.Kill()
	}
	c.q.StartAll(t)
	outlast()
	end("a power failure", c.brokers...)

	c.brokers[3].Kill()
	c.awaitStatus(t, "drain 104 (by repair.after)")
	if events := c.yakt(t, "events", "--type", "goal"); !strings.Contains(events, "drain") {
		t.Errorf("the events do not show a repair: %s", events)
	}
}

// onSmallDisk returns the properties of a broker whose log directory is a file system of some MiB.
func onSmallDisk(t *testing.T, size int) []string {
	dir := harness.TempDir(t)
	if out, err := exec.Command("mount", "-t", "tmpfs", "-o", fmt.Sprintf("size=%dm", size), "tmpfs", dir).CombinedOutput(); err != nil {
		tier.Lacks(t, tier.Namespaces, "cannot mount a small disk: %v: %s", err, out)
	}
	t.Cleanup(func() { exec.Command("umount", "-l", dir).Run() })
	return []string{"log.dirs=" + dir, "metadata.log.dir=" + harness.TempDir(t), "log.segment.delete.delay.ms=5000"}
}

// fillUp writes some MiB to partitions of one broker.
func (c *balanced) fillUp(t *testing.T, broker int32, size int) {
	client := c.brokers[0].Client(t, kgo.ProducerBatchCompression(kgo.NoCompression()))
	for i := range 3 {
		topic := fmt.Sprint("bulk", i)
		c.assign(t, topic, broker, 101)
		for range size * 16 / 3 {
			if err := client.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Value: make([]byte, 64<<10)}).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
	}
}

func (c *balanced) status(t *testing.T) string {
	page, _ := harness.RunYakt(t, c.command("status")...)
	return page
}

func (c *balanced) awaitStatus(t *testing.T, fragments ...string) {
	t.Helper()
	harness.Eventually(t, 2*time.Minute, fmt.Sprint("the status has ", fragments), func() error {
		page := c.status(t)
		if slices.ContainsFunc(fragments, func(f string) bool { return !strings.Contains(page, f) }) {
			return fmt.Errorf("it is: %s", page)
		}
		return nil
	})
}

// outlast kills the active controller while a policy works on a goal, and waits for the end of that work.
func (c *balanced) outlast(t *testing.T, goal, check string, done func() error) {
	t.Helper()
	c.awaitStatus(t, goal, check)
	killed := c.q.Nodes[c.q.Leader(t)]
	killed.Kill()
	killed.Start(t)
	harness.Eventually(t, 4*time.Minute, "the end of "+goal, func() error {
		if throttles := c.metadata(t).throttles(); throttles != nil {
			return fmt.Errorf("throttles remain: %v\n%s", throttles, c.status(t))
		}
		return done()
	})
}
