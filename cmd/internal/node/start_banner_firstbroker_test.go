package node_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/node"
	"yakt/integration/harness"
	"yakt/raftlog"
)

func TestBannerExplainsOnlyTheFirstBroker(t *testing.T) {
	t.Parallel()
	check := func(n *node.Node, text string, want bool) {
		t.Helper()
		if got := n.Banner(); strings.Contains(got, text) != want || !strings.Contains(got, "  cluster id  ") {
			t.Errorf("want %q: %v\n%s", text, want, got)
		}
	}
	dir := t.TempDir()
	n := cmdtest.RunFixedNode(t, dir)
	check(n, "kafka-storage.sh format", true)
	check(n, "cluster-wide min.insync.replicas=2 ", true)
	cmdtest.StopNode(t, n)

	n, addr := cmdtest.RunNode(t, cmdtest.SettingsIn(dir))
	check(n, "kafka-storage.sh format", true)
	cmdtest.MakeChanges(t, n.Controller(), 0, 1)
	check(n, "bin/kafka", false)

	s := cmdtest.SettingsIn(t.TempDir())
	s.NodeID, s.Peers = 2, []raftlog.Peer{{NodeID: 1, Addr: addr}}
	joined, _ := cmdtest.RunNode(t, s)
	check(joined, "bin/kafka", false)
}

func TestBannerOfAJoinedNodeNamesBothControllers(t *testing.T) {
	t.Parallel()
	_, addr := cmdtest.RunNode(t, cmdtest.SettingsIn(t.TempDir()))
	s := cmdtest.SettingsIn(t.TempDir())
	s.NodeID, s.Peers = 2, []raftlog.Peer{{NodeID: raftlog.AnyNode, Addr: addr}}
	joined, own := cmdtest.RunNode(t, s)
	want := "controller.quorum.bootstrap.servers=" + min(addr, own) + "," + max(addr, own) + "\n"
	harness.Eventually(t, time.Minute, want, func() error {
		if got := joined.Banner(); !strings.Contains(got, want) {
			return errors.New(got)
		}
		return nil
	})
}
