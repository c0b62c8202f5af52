package node_test

import (
	"strings"
	"testing"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/node"
	"yakt/raftlog"
)

func TestBannerExplainsOnlyTheFirstBroker(t *testing.T) {
	check := func(n *node.Node, text string, want bool) {
		t.Helper()
		if got := n.Banner(); strings.Contains(got, text) != want || !strings.Contains(got, "  cluster id  ") {
			t.Errorf("want %q: %v\n%s", text, want, got)
		}
	}
	dir := t.TempDir()
	n := cmdtest.RunFixedNode(t, dir)
	check(n, "kafka-storage.sh format", true)
	check(n, "stores min.insync.replicas=1,", true)
	cmdtest.StopNode(t, n)

	n, addr := cmdtest.RunNode(t, cmdtest.SettingsIn(dir))
	defer cmdtest.StopNode(t, n)
	check(n, "kafka-storage.sh format", true)
	cmdtest.MakeChanges(t, n.Controller(), 0, 1)
	check(n, "bin/kafka", false)

	s := cmdtest.SettingsIn(t.TempDir())
	s.NodeID, s.Peers = 2, []raftlog.Peer{{NodeID: 1, Addr: addr}}
	joined, _ := cmdtest.RunNode(t, s)
	defer cmdtest.StopNode(t, joined)
	check(joined, "bin/kafka", false)
}
