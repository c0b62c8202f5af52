package node_test

import (
	"context"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/config"
	"yakt/cmd/internal/connect/peers"
	"yakt/cmd/internal/node"
	"yakt/integration/harness"
)

func TestNodeThatWaitsForItsQuorumDeclinesToRelay(t *testing.T) {
	addr, missingPeer := harness.FreeAddr(t), harness.FreeAddr(t)
	settings := cmdtest.Settings(t, "", "-a", addr, "-e", "2/"+missingPeer, "-d", t.TempDir())
	settings.Health = config.HealthOff

	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		node.Start(ctx, settings, node.Options{Logger: slog.New(slog.DiscardHandler)}) // It waits until ctx ends.
	}()
	defer func() {
		cancel()
		<-ended
	}()

	var conn net.Conn
	harness.Eventually(t, time.Minute, "the node listens", func() (err error) {
		conn, err = net.Dial("tcp", addr)
		return err
	})
	defer conn.Close()
	if err := peers.RequestRelay(ctx, conn, missingPeer); err == nil || !strings.Contains(err.Error(), "does not relay") {
		t.Errorf("the request ends with %v, want a refusal", err)
	}
}
