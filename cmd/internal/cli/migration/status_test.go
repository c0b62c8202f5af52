package migration

import (
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"
	"time"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/node"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

func TestStatusSaysThatANodeWaitsToJoin(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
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
		if _, err := status.Run(t.Context(), io.Discard); err == nil || !strings.Contains(err.Error(), "join") {
			return fmt.Errorf("got %v", err)
		}
		return nil
	})
}

func TestStatusSpeaksOfNoMigrationWhereThereWasNone(t *testing.T) {
	t.Parallel()
	_, addr := cmdtest.RunNode(t, cmdtest.SettingsIn(t.TempDir()))
	var page strings.Builder
	if err := cmdtest.Execute(t, &Status{Flags: client.Flags{Server: addr, Timeout: time.Minute}}, &page); err != nil {
		t.Fatal(err)
	}
	if text := page.String(); !strings.Contains(text, "Next: Nothing.") || strings.Contains(text, "migration") {
		t.Error(text)
	}
}

// TestStatusWaitsForANodeThatIsStarting lets the node find its peer only after the command has said
// that it waits.
func TestStatusWaitsForANodeThatIsStarting(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	addr, peer := harness.FreeAddr(t), harness.FreeAddr(t)
	start := func(args ...string) {
		s := cmdtest.Settings(t, "", append(args, "-d", t.TempDir(), "--health", "off")...)
		var running sync.WaitGroup
		t.Cleanup(running.Wait)
		running.Go(func() {
			if n, err := node.Start(t.Context(), s, node.Options{}); err == nil {
				<-t.Context().Done()
				cmdtest.StopNode(t, n)
			}
		})
	}
	start("-i", "2", "-a", addr, "-e", "1/"+peer)
	var page strings.Builder
	screen := writerFunc(func(text []byte) (int, error) {
		if page.Len() == 0 {
			start("-i", "1", "-a", peer)
		}
		return page.Write(text)
	})
	status := &Status{Flags: client.Flags{Server: addr, Timeout: time.Minute}}
	// On a slow machine, /readyz may answer too late for the command to know that the node is starting.
	harness.Eventually(t, 2*time.Minute, "a result", func() error { return cmdtest.Execute(t, status, screen) })
	if text := page.String(); strings.Count(text, "waiting for up to") != 1 || !strings.Contains(text, "Next: ") {
		t.Error(text)
	}
}

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(text []byte) (int, error) { return f(text) }
