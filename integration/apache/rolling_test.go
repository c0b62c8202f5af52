package apache

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// rollingMigrations are the clusters of TestRollingRestartMovesInAndOut.
var rollingMigrations = []migration{
	{name: "Certificates", version: Current, brokers: 1, patient: true, certificates: true},
	{name: "Static3", version: Current, brokers: 3, certificates: true},
	{name: "Dynamic3", version: Current, brokers: 3, certificates: true, dynamic: true, checkpoints: true},
	{name: "Static5", version: Current, voters: 5, brokers: 3, certificates: true},
	{name: "Dynamic5", version: Current, voters: 5, brokers: 3, certificates: true, dynamic: true},
	{name: "Secured", version: Current, brokers: 1, secured: true},
	{name: "Kafka40", version: "4.0.2", brokers: 3},
	{name: "Kafka39", version: kafka39, brokers: 2, patient: true},
	{name: "Kafka39Secured", version: kafka39, brokers: 2, patient: true, secured: true},
	{name: "Kafka39Dynamic", version: kafka39, brokers: 2, patient: true, certificates: true, dynamic: true},
}

// TestRollingRestartMovesInAndOut replaces one of Apache's controllers after the other, hands back,
// and replaces them again. The first time the leader remains until the end, and the second time it
// is the one whose stop ends Apache's majority. Clients keep working, and no broker restarts.
func TestRollingRestartMovesInAndOut(t *testing.T) {
	tier.Soak(t, "migrations")
	t.Parallel()
	for _, m := range rollingMigrations {
		t.Run(m.name, m.rollInOutAndIn)
	}
}

// TestSecuredClusterIsTakenOverAndRolledBack is the one such migration that each change must pass. The cluster has TLS, SASL
// and ACLs, and Apache's controllers keep their leader while a busy machine stalls.
func TestSecuredClusterIsTakenOverAndRolledBack(t *testing.T) {
	tier.Gate(t)
	migration{version: Current, brokers: 1, patient: true, secured: true}.rollInOutAndIn(t)
}

func (m migration) rollInOutAndIn(t *testing.T) {
	needJava(t)
	c := m.start(t)
	last := len(c.Addrs) - 1
	c.measure(t, "in, the leader last", func() { c.rollIn(t, last) })
	c.measure(t, "out", func() { c.rollOut(t) })
	c.measure(t, "in, the leader ends the majority", func() { c.rollIn(t, last/2) })
	c.finish(t)
}

// measure runs one move while a client creates topics through a broker, and logs the pauses.
func (c *movingCluster) measure(t *testing.T, way string, move func()) {
	t.Helper()
	began := time.Now()
	stop := c.createThroughBroker(t, way == "out" && c.Login.User != nil)
	move()
	c.topics.waitFor(t, 10)
	c.steady.waitFor(t, aFew)
	t.Logf("%s: the longest wait for a topic took %.1f s through a broker and %.1f s directly, for a record %.1f s",
		way, stop().Seconds(), c.topics.longestSince(began).Seconds(), c.steady.pause().Seconds())
	for _, b := range c.brokers {
		b.CheckUp(t)
	}
	c.checkContents(t)
}

// createThroughBroker creates five topics a second. stop waits for one more, checks that all of them
// exist, and returns the longest wait. With refusals, Apache's controllers start and use SCRAM: they
// refuse the broker's login until they have read their log, and it reports an unknown error.
func (c *movingCluster) createThroughBroker(t *testing.T, refusals bool) (stop func() time.Duration) {
	c.moves++
	admin := kadm.NewClient(c.brokers[0].Client(t))
	admin.SetTimeoutMillis(120_000)
	stopping, end := context.WithCancel(t.Context())
	done, created := make(chan error, 1), map[string]string{}
	var longest time.Duration
	go func() {
		var err error
		for n, last := 0, false; err == nil && !last; n++ {
			pause(stopping, 200*time.Millisecond)
			last = stopping.Err() != nil
			name, began := fmt.Sprintf("moved-through-%d-%d", c.moves, n), time.Now()
			var topic kadm.CreateTopicResponse
			for again := true; again && t.Context().Err() == nil; { // the broker gives up after a minute
				topic, err = admin.CreateTopic(t.Context(), 1, 1, nil, name)
				again = kerr.IsRetriable(err) || refusals && errors.Is(err, kerr.UnknownServerError)
			}
			if longest = max(longest, time.Since(began)); err == nil {
				created[name] = base64.RawURLEncoding.EncodeToString(topic.ID[:])
			} else if errors.Is(err, kerr.TopicAlreadyExists) { // the broker has repeated a request
				err = nil
			}
		}
		done <- err
	}()
	return func() time.Duration {
		end()
		if err := <-done; err != nil {
			t.Error("a create through a broker has failed:", err)
		}
		checkTopics(t, c.brokers[0], created)
		return longest
	}
}

// takeOver starts YAKt in the place of Apache's controller i+1, and does not wait.
func (c *movingCluster) takeOver(t *testing.T, i int) {
	t.Helper()
	if c.nodes == nil {
		c.nodes, c.dirs = make([]*harness.Yakt, len(c.Addrs)), make([]string, len(c.Addrs))
	}
	c.dirs[i] = filepath.Join(c.Dirs[i], "yakt")
	c.nodes[i] = c.Login.Adopt(t, harness.StartServer(t, "--config", c.fileOf(i), "--take-over"), c.Addrs[i], c.dirs[i])
}

// replace is one step of an automatic rolling update.
func (c *movingCluster) replace(t *testing.T, i int) {
	t.Helper()
	began := time.Now()
	_ = c.Process(i).Stop(time.Minute) // a JVM always reports the signal as an error
	stopped := time.Since(began)
	c.takeOver(t, i)
	harness.Eventually(t, 2*time.Minute, fmt.Sprintf("node %d is ready", i+1), c.nodes[i].Ready)
	t.Logf("node %d: Apache has stopped after %.1f s, and YAKt is ready after %.1f s",
		i+1, stopped.Seconds(), time.Since(began).Seconds())
}

// rollIn replaces all controllers. The leader has the given place in the order.
func (c *movingCluster) rollIn(t *testing.T, leaderAt int) {
	t.Helper()
	leader := c.WaitInSync(t)
	var order []int
	for i := range len(c.Addrs) - 1 {
		order = append(order, (leader+1+i)%len(c.Addrs))
	}
	for step, i := range slices.Insert(order, leaderAt, leader) {
		c.replace(t, i)
		active := "Apache"
		if 2*(step+1) > len(c.Addrs) {
			active = "YAKt"
		}
		c.waitStatus(t, i, "Brokers that follow "+active+": 101")
		c.topics.waitFor(t, 3)
	}
	c.waitStatus(t, 0, "Nothing. YAKt runs the cluster")
}

// waitStatus waits until `yakt migrate status` at controller i+1 prints a text.
func (c *movingCluster) waitStatus(t *testing.T, i int, text string) {
	t.Helper()
	harness.Eventually(t, 2*time.Minute, "the status has "+text, func() error {
		page, err := harness.RunYakt(t, append([]string{"migrate", "status", "--server", c.Addrs[i]}, c.asAdmin...)...)
		if err == nil && strings.Contains(page, text) {
			return nil
		}
		return cmp.Or(err, errors.New(page))
	})
}

// rollOut hands back, and starts Apache's controller on each host.
func (c *movingCluster) rollOut(t *testing.T) {
	t.Helper()
	runYakt(t, append([]string{"migrate", "out", "--server", c.Addrs[0], "--yes"}, c.asAdmin...)...)
	c.waitStatus(t, 1, "stop and disable YAKt, and start Apache's controller")
	for i, y := range c.nodes {
		y.Stop(t)
		c.start(i)
	}
	c.WaitInSync(t)
}
