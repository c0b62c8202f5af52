package apache

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// TestBrokersStayWithTheNewQuorum moves a cluster to a new id and address. One broker knows all old
// addresses, and the other one only that of the signpost. Then the old controllers start again: one
// on its sealed directory, and two without a seal.
func TestBrokersStayWithTheNewQuorum(t *testing.T) {
	tier.Soak(t, "migration_orders")
	t.Parallel()
	needJava(t)
	t.Run("Plain", migration{version: Current, brokers: 1, dynamic: true}.moveToNewAddress)
	t.Run("Secured", migration{version: Current, brokers: 1, dynamic: true, secured: true}.moveToNewAddress)
}

func (m migration) moveToNewAddress(t *testing.T) {
	c := m.start(t)
	c.quorum = "controller.quorum.bootstrap.servers=" + c.Addrs[0]
	c.brokers = append(c.brokers, c.StartBroker(t, 102, c.properties...))
	c.brokers[1].WaitServing(t)
	created := c.topics.stop(t)
	for i := range 3 {
		c.Process(i).Kill()
	}
	addr, dir := harness.FreeAddr(t), filepath.Join(c.work, "new")
	runYakt(t, append([]string{"migrate", "in", "-i", "11", "-a", addr, "-d", dir, "--yes"}, c.Dirs...)...)
	_, refusal, err := runTool(t, Current, "", storageTool,
		"format", "--ignore-formatted", "--standalone", "-t", c.ClusterID, "-c", c.fileOf(0))
	if err == nil || !strings.Contains(refusal, "No available log directories") {
		t.Errorf("the format of a sealed directory: %v\n%s", err, refusal)
	}
	c.start(0)
	waitOutput(t, c.Process(0), "No readable meta.properties files found")
	c.Process(0).Kill()

	signpostArgs := []string{"signpost", "-a", c.Addrs[0], "--to", addr, "--config", c.fileOf(0)}
	signpost := c.startCommand(t, signpostArgs...)
	start := func() *harness.Yakt {
		p := harness.StartServer(t, "-i", "11", "-a", addr, "-d", dir, "--config", c.fileOf(0))
		return c.Login.Attach(t, p, addr, dir)
	}
	y := start()
	c.checkBrokersFollow(t, y, "redirected")
	waitOutput(t, signpost, "all redirected brokers follow the new controllers")
	const warning = `"an old Apache controller is running" address=`
	if log := y.Process().Output().String(); strings.Contains(log, warning) {
		t.Errorf("no old controller runs, but the node has logged:\n%s", log)
	}

	signpost.Kill() // it would redirect the old controllers too
	runYakt(t, "migrate", "seal", "--undo", c.Dirs[1], c.Dirs[2])
	c.start(1)
	c.start(2)
	old := &Controllers{Addrs: c.Addrs[1:], Login: c.Login}
	harness.Eventually(t, 2*time.Minute, "the old controllers have a leader", func() error {
		_, err := old.Describe(t.Context())
		return err
	})
	for _, addr := range old.Addrs {
		waitOutput(t, y.Process(), warning+addr)
	}
	if page, err := y.Get("/metrics"); !strings.Contains(string(page), "\nyakt_old_controllers 2\n") {
		t.Errorf("the metrics do not count two old controllers: %v", err)
	}
	waitCheck(t, y, "OLD_CONTROLLER", c.asAdmin...)
	c.checkBrokersFollow(t, y, "beside-the-old")

	// Without their leader, brokers ask the addresses in their files.
	y.Kill()
	_, port, _ := strings.Cut(c.Addrs[0], ":")
	before := c.brokers[0].Process().Output().Len()
	harness.Eventually(t, time.Minute, "the first broker has tried the old addresses", func() error {
		if log := c.brokers[0].Process().Output().Since(before); strings.Count(log, ":"+port+")") < 2 {
			return errors.New("it has not tried the first one twice")
		}
		return nil
	})
	c.startCommand(t, signpostArgs...)
	c.checkBrokersFollow(t, start(), "after-a-search")
	for _, b := range c.brokers {
		checkTopics(t, b, created)
	}
	c.steady.waitFor(t, aFew)
}

// checkBrokersFollow waits until all brokers have fetched a new topic from the node.
func (c *movingCluster) checkBrokersFollow(t *testing.T, y *harness.Yakt, prefix string) {
	t.Helper()
	topics := runCreator(t, &creator{
		addrs: []string{y.Addr}, login: c.Login, pace: creatorPace, timeout: creatorTimeout,
	}, prefix)
	topics.waitFor(t, 1)
	topics.stop(t)
	quorum := &harness.Quorum{Nodes: []*harness.Yakt{y}}
	goal, err := quorum.Describe(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, b := range c.brokers {
		harness.Eventually(t, time.Minute, fmt.Sprintf("broker %d follows the node", b.ID), func() error {
			b.CheckUp(t)
			now, err := quorum.Describe(t.Context())
			for _, o := range now.Observers {
				if o.ReplicaID == b.ID && o.LogEndOffset >= goal.HighWatermark {
					return nil
				}
			}
			return errors.Join(err, fmt.Errorf("observers: %+v", now.Observers))
		})
	}
}
