package testcluster

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"yakt/integration/harness"
	"yakt/integration/yakttest"
)

func TestSharedClusterThatHasLostANodeIsNotHandedOn(t *testing.T) {
	harness.Binary(t)
	temp := t.TempDir()
	t.Setenv("TMPDIR", temp)
	shared := startShared(t, yakttest.Options{})
	for pid := range processesIn(temp) {
		syscall.Kill(pid, syscall.SIGKILL)
	}

	harness.Eventually(t, time.Minute, "Use ends the test", func() error {
		if got := fatalMessage(t, func(t testing.TB) { shared.Use(t) }); !strings.Contains(got, "before this test: controller 1 has exited") {
			return fmt.Errorf("it ends with %q", got)
		}
		return nil
	})
}
