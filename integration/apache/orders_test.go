package apache

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
	"yakt/records"
)

// A wrongOrder is an order of steps that people get wrong. The indexes are those of the leader and of its two followers.
type wrongOrder struct {
	name    string
	dynamic bool // it needs such a quorum
	move    func(c *movingCluster, t *testing.T, leader, a, b int)
}

var wrongOrders = []wrongOrder{
	{"FirstGivesBackWhileSecondSeals", false, (*movingCluster).giveBackLate},
	{"LaggingFollowerFirstAndALongWait", false, (*movingCluster).lagAndWait},
	{"LeaderFirst", false, func(c *movingCluster, t *testing.T, _, _, _ int) { c.rollIn(t, 0) }},
	{"AllAtOnceWithAnUnmountedVolume", false, (*movingCluster).allAtOnce},
	{"VoterAddedInBetween", true, (*movingCluster).addVoter},
}

// TestWrongOrdersLoseNothing migrates a new cluster in each wrong order, and then one cluster in all of them.
func TestWrongOrdersLoseNothing(t *testing.T) {
	tier.Soak(t, "migration_orders")
	t.Parallel()
	needJava(t)
	for _, order := range wrongOrders {
		t.Run(order.name, func(t *testing.T) { migrateInOrders(t, order) })
	}
	t.Run("AllWithRollbacksInBetween", func(t *testing.T) { migrateInOrders(t, wrongOrders...) })
}

// migrateInOrders migrates one cluster in each of the orders, and rolls it back in between.
func migrateInOrders(t *testing.T, orders ...wrongOrder) {
	// A rollback makes any quorum dynamic.
	c := migration{version: Current, brokers: 1, checkpoints: true, dynamic: orders[0].dynamic}.start(t)
	for i, order := range orders {
		if i > 0 {
			c.measure(t, "out", func() { c.rollOut(t) })
		}
		t.Log("the order:", order.name)
		leader := c.WaitInSync(t)
		c.measure(t, order.name, func() {
			order.move(c, t, leader, (leader+1)%3, (leader+2)%3)
			c.waitStatus(t, 0, "Nothing. YAKt runs the cluster")
		})
	}
	c.finish(t)
}

// giveBackLate lets the second node seal in the belief that the first one takes part.
func (c *movingCluster) giveBackLate(t *testing.T, leader, a, b int) {
	c.replace(t, a)
	c.Process(b).Kill()
	c.takeOver(t, b)
	waitOutput(t, c.nodes[b].Process(), "note on the migration")
	c.nodes[a].Kill()
	page, err := harness.RunYakt(t, "migrate", "seal", c.Dirs[a], "--undo")
	t.Log(page)
	if err == nil { // Apache has its majority again
		c.start(a)
		c.waitStatus(t, b, "Brokers that follow Apache: 101")
		c.topics.waitFor(t, 10)
		c.replace(t, a)
	} else { // it had voted
		c.takeOver(t, a)
	}
	c.waitStatus(t, b, "Brokers that follow YAKt: 101")
	c.replace(t, leader)
}

func (c *movingCluster) lagAndWait(t *testing.T, leader, a, b int) {
	c.Process(a).Kill()
	c.topics.waitFor(t, 20)
	c.replace(t, a)
	c.topics.waitFor(t, 150) // with further checkpoints
	c.replace(t, b)
	c.waitStatus(t, a, "Brokers that follow YAKt: 101")
	c.topics.waitFor(t, 150) // Apache's last controller tries to be elected
	for _, i := range []int{a, b} {
		c.nodes[i].Stop(t)
		c.start(i)
		if err := c.Process(i).Wait(2 * time.Minute); !strings.Contains(fmt.Sprint(err), "exit status 1") {
			t.Fatalf("the old service of node %d: %v", i+1, err)
		}
		c.takeOver(t, i)
		c.nodes[i].WaitReady(t)
	}
	c.replace(t, leader)
	text, err := os.ReadFile(filepath.Join(c.Dirs[leader], "__cluster_metadata-0", "quorum-state"))
	p, failed := c.Describe(t.Context())
	var epoch int32
	_, after, _ := strings.Cut(string(text), `"leaderEpoch":`)
	if n, _ := fmt.Sscanf(after, "%d", &epoch); n == 0 || p.LeaderEpoch-epoch < records.RestoredGap {
		t.Errorf("the old controller has learned YAKt's epoch %d: %s, %v, %v", p.LeaderEpoch, text, err, failed)
	}
}

func (c *movingCluster) allAtOnce(t *testing.T, leader, _, _ int) {
	for i := range c.Addrs {
		c.Process(i).Kill()
	}
	volume := c.Dirs[leader] + ".volume"
	if err := os.Rename(c.Dirs[leader], volume); err != nil {
		t.Fatal(err)
	}
	for i := range c.Addrs {
		c.takeOver(t, i)
	}
	c.waitStatus(t, 0, "Nothing. YAKt runs the cluster")
	c.nodes[leader].Stop(t)
	if err := os.RemoveAll(c.Dirs[leader]); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(volume, c.Dirs[leader]); err != nil {
		t.Fatal(err)
	}
	c.takeOver(t, leader)
	c.nodes[leader].WaitReady(t)
}

// addVoter adds node 4, of which neither the first node's log nor any file knows.
func (c *movingCluster) addVoter(t *testing.T, leader, a, b int) {
	c.replace(t, a)
	addr, dir := harness.FreeAddr(t), filepath.Join(harness.TempDir(t), "data")
	c.Addrs, c.Dirs = append(slices.Clone(c.Addrs), addr), append(c.Dirs, dir)
	c.nodes, c.dirs = append(c.nodes, nil), append(c.dirs, "")
	text := fmt.Sprintf("process.roles=controller\nnode.id=4\nlisteners=CONTROLLER://%s\nlog.dirs=%s\n"+
		"controller.listener.names=CONTROLLER\ncontroller.quorum.bootstrap.servers=%s\n", addr, dir, c.Addrs[leader])
	if err := os.WriteFile(c.fileOf(3), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	Tool(t, Current, storageTool, "format", "-t", c.ClusterID, "-c", c.fileOf(3), "--no-initial-controllers")
	fourth := harness.StartProcess(t, "Apache's controller 4",
		java(t, Current, brokerHeap, toolLogLevel, logToStdout, shortLivedFlags, brokerMain, c.fileOf(3)))
	c.waitStatus(t, leader, "Brokers that follow Apache: 4, 101")
	Tool(t, Current, quorumTool, "--bootstrap-controller", c.Addrs[leader],
		"--command-config", c.fileOf(3), "add-controller")
	c.topics.waitFor(t, 10)

	c.replace(t, b)
	waitOutput(t, c.nodes[b].Process(), "go on")
	if _, err := os.Stat(filepath.Join(c.dirs[b], "meta.properties")); err == nil {
		t.Fatal("two of four voters have taken over")
	}
	c.replace(t, leader)
	fourth.Kill()
	c.takeOver(t, 3)
}
