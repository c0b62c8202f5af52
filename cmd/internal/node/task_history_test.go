package node_test

import (
	"errors"
	"log/slog"
	"slices"
	"testing"
	"time"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/config"
	"yakt/cmd/internal/node"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
	"yakt/raftlog"
)

// TestRestartedNodeKnowsItsPeersBeforeAnythingIsCommitted prevents that its history gives a gap up without asking anybody.
func TestRestartedNodeKnowsItsPeersBeforeAnythingIsCommitted(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	first, firstAddr := cmdtest.RunNode(t, cmdtest.SettingsIn(t.TempDir()))
	s := cmdtest.SettingsIn(t.TempDir())
	s.NodeID = 2
	s.Peers = []raftlog.Peer{{NodeID: 1, Addr: firstAddr}}
	second, _ := cmdtest.RunNode(t, s)
	harness.Eventually(t, time.Minute, "both nodes vote", func() error {
		if len(second.Log().Voters()) < 2 {
			return errors.New("not yet")
		}
		return nil
	})
	cmdtest.StopNode(t, second)
	cmdtest.StopNode(t, first)

	s.Addr = "127.0.0.1:0"
	s.Health = config.HealthOff
	restarted, err := node.Start(t.Context(), s, node.Options{Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer cmdtest.StopNode(t, restarted)
	if got := restarted.PeerAddresses(); !slices.Equal(got, []string{firstAddr}) {
		t.Errorf("the history would ask %v, want %s", got, firstAddr)
	}
}
