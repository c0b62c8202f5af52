package node_test

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"testing"
	"time"

	"yakt/cmd/internal/cli/quorum"
	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/config"
	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/node"
	"yakt/integration/harness"
	"yakt/raftlog"
)

// After its removal, a node no longer receives the metadata log. Its image still lists it as a
// voter, but the active controller refuses its registration.
func TestRemovedNodeDoesNotRegister(t *testing.T) {
	t.Parallel()
	_, addr := cmdtest.RunNode(t, cmdtest.SettingsIn(t.TempDir()))
	s := cmdtest.SettingsIn(t.TempDir())
	s.NodeID = 2
	s.Peers = []raftlog.Peer{{NodeID: 1, Addr: addr}}
	second, _ := cmdtest.RunNode(t, s)
	harness.Eventually(t, time.Minute, "node 2 knows that it is a voter", func() error {
		voters := second.Controller().Image().Voters()
		if voters == nil || len(voters.Voters) != 2 {
			return fmt.Errorf("voters %+v", voters)
		}
		return nil
	})

	remove := &quorum.Remove{Flags: client.Flags{Server: addr, Timeout: time.Minute}, Node: "2"}
	if err := cmdtest.Execute(t, remove, io.Discard); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, time.Minute, "node 2 knows that it was removed", func() error {
		if second.Log().Member() {
			return errors.New("it is a member")
		}
		return nil
	})
	if due, err := second.MustRegister(); due || err != nil {
		t.Error("the removed node still tries to register", err)
	}
}

// startOnPipe starts a node without a socket, so that it can run in virtual time.
func startOnPipe(t *testing.T, s config.Settings, port net.Listener, logger *slog.Logger) (*node.Node, error) {
	s.Advertise = "node.example:5010"
	return node.Start(t.Context(), s, node.Options{Port: port, Logger: logger})
}
