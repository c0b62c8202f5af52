package migration

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"yakt/cmd/internal/client"
	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/node"
	"yakt/integration/harness"
)

func TestStatusSaysThatANodeWaitsToJoin(t *testing.T) {
	addr := harness.FreeAddr(t)
	s := cmdtest.Settings(t, "", "-i", "2", "-d", t.TempDir(), "-a", addr, "-e", "1/"+harness.FreeAddr(t), "--health", "off")
	var starting sync.WaitGroup
	t.Cleanup(starting.Wait)
	starting.Go(func() {
		if n, err := node.Start(t.Context(), s, node.Options{}); err == nil {
			cmdtest.StopNode(t, n)
		}
	})
	status := &Status{Flags: client.Flags{Server: addr, Timeout: time.Second}}
	harness.Eventually(t, time.Minute, "the reason", func() error {
		if _, err := status.Run(t.Context(), nil); err == nil || !strings.Contains(err.Error(), "join") {
			return fmt.Errorf("got %v", err)
		}
		return nil
	})
}
