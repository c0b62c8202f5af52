//go:build unix

package quorum

// This file gives commands the directory in log.dirs of a controller under Kafka's scripts, as its operator would. The
// node's data is in a folder there.

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// serve starts a formatted controller, and waits until it is ready.
func (c scripted) serve(t *testing.T) *harness.Yakt {
	t.Helper()
	return harness.Attach(t, c.launch(t), c.addr, c.dir)
}

// scriptedWithBroker starts a new cluster, and registers the broker 101.
func scriptedWithBroker(t *testing.T) (scripted, *harness.Yakt) {
	t.Helper()
	c := newScripted(t)
	c.format(t, "--standalone")
	node := c.serve(t)
	register(t, &harness.Quorum{Nodes: []*harness.Yakt{node}}, 0, 101)
	return c, node
}

// checkHasBroker fails the test unless a node has the broker of scriptedWithBroker.
func checkHasBroker(t *testing.T, node *harness.Yakt) {
	t.Helper()
	if brokers := node.MustMetadata(t).Brokers; len(brokers) != 1 || brokers[0].BrokerID != 101 {
		t.Errorf("the node has the brokers %+v", brokers)
	}
}

func TestConfigFindsNothingWrongUnderKafkasScripts(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	c := newScripted(t)
	check := func(when string) {
		t.Helper()
		out, status := yakt(t, "config", c.file)
		if status != 0 || strings.Contains(out, "Warnings") || !strings.Contains(out, filepath.Join(c.dir, "yakt")) {
			t.Errorf("%s, the command ends with %d:\n%s", when, status, out)
		}
	}

	c.format(t, "--standalone")
	check("after the format")
	node := c.serve(t)
	check("while the node runs")
	node.Stop(t)
	check("after its stop")

	// A real loss is still reported, and the advice keeps what is left.
	if err := os.RemoveAll(filepath.Join(c.dir, "yakt", "raft")); err != nil {
		t.Fatal(err)
	}
	checkOutput(t, true, "Keep its directory", "config", c.file)
}

func TestCommandsFindTheDataUnderKafkasScripts(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	c, node := scriptedWithBroker(t)
	inner := filepath.Join(c.dir, "yakt")
	checkOutput(t, false, "stop the node first", "dump", c.dir)
	checkOutput(t, false, "stop the node first", "migrate", "seal", c.dir)
	node.Stop(t)

	checkOutput(t, true, `"brokerId":101`, "dump", c.dir)
	checkOutput(t, true, ".log", "export", c.dir, "--to", t.TempDir())
	checkOutput(t, true, "nothing to recover", "quorum", "recover", c.dir)
	checkOutput(t, false, inner, "server", "--config", c.file)
	checkOutput(t, false, inner, "migrate", "in", c.dir, "-d", filepath.Join(t.TempDir(), "new"), "--yes")
	checkOutput(t, false, inner, "migrate", "broker", c.dir, "--server", c.addr)

	// Each of these commands keeps the node from starting, until it is undone.
	out := filepath.Join(harness.TempDir(t), "out")
	for _, args := range [][]string{
		{"migrate", "seal", c.dir},
		{"migrate", "out", c.dir, "--to", out, "-c", "1@" + c.addr, "--yes"},
	} {
		succeed(t, args...)
		if process := c.launch(t); process.Wait(stepTimeout) == nil || !strings.Contains(process.Output().String(), "sealed") {
			t.Fatalf("after yakt %s:\n%s", strings.Join(args, " "), process.Output())
		}
		succeed(t, append(args, "--undo")...)
	}
	checkOutput(t, false, "YAKt has taken over", "migrate", "seal", c.dir, "--undo")
	checkHasBroker(t, c.serve(t))
}

// TestQuorumIsRecoveredUnderKafkasScripts loses one of two voters, and follows the advice of the command.
func TestQuorumIsRecoveredUnderKafkasScripts(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	first, node := scriptedWithBroker(t)
	join := func() *harness.Yakt {
		second := newScripted(t, "node.id=2", "controller.quorum.bootstrap.servers="+first.addr)
		second.format(t, "--no-initial-controllers")
		joined := second.serve(t)
		(&harness.Quorum{Nodes: []*harness.Yakt{node, joined}}).WaitVoters(t, 2)
		return joined
	}
	join().Kill()
	node.Kill()

	checkOutput(t, true, "--no-initial-controllers", "quorum", "recover", first.dir, "--yes")
	node = first.serve(t)
	checkHasBroker(t, join())
}

func TestBackupIsRestoredUnderKafkasScripts(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	c, node := scriptedWithBroker(t)
	backup := filepath.Join(t.TempDir(), "backup")
	succeed(t, "backup", backup, "--server", c.addr)
	node.Stop(t)
	checkOutput(t, false, "is not empty", "restore", backup, "-d", c.dir, "--yes")

	if err := os.RemoveAll(c.dir); err != nil {
		t.Fatal(err)
	}
	c.format(t, "--standalone")
	succeed(t, "restore", backup, "-d", c.dir, "--yes")
	checkHasBroker(t, c.serve(t))
}
