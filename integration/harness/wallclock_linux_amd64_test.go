package harness

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"
	"time"

	"yakt/integration/harness/tier"
)

func TestMain(m *testing.M) { os.Exit(Main(m)) }

// TestWallClockJumps notices if a new version of Go no longer calls the hook.
func TestWallClockJumps(t *testing.T) {
	tier.Soak(t, "quorum")
	clock := WallClock(filepath.Join(t.TempDir(), "clock"))
	if err := clock.Set(0); err != nil {
		t.Fatal(err)
	}
	y := &Yakt{
		Addr: FreeAddr(t), Dir: filepath.Join(TempDir(t), "yakt"), Program: BinaryWithWallClock(t, ""),
		prefix: []string{"env", clock.Variable()}, life: t,
	}
	y.Start(t)
	for _, ahead := range []time.Duration{time.Hour, -time.Hour, 0} {
		if err := clock.Set(ahead); err != nil {
			t.Fatal(err)
		}
		body, err := y.Get("/v1/health")
		if err != nil {
			t.Fatal(err)
		}
		var health struct{ Time time.Time }
		if err := json.Unmarshal(body, &health); err != nil {
			t.Fatal(err)
		}
		if got := time.Until(health.Time); (got - ahead).Abs() > 10*time.Minute {
			t.Errorf("the node's clock is ahead by %v, want %v", got, ahead)
		}
	}
}
