//go:build !linux

package harness

import (
	"testing"

	"yakt/integration/harness/tier"
)

// SeparateCores skips the benchmark, because it needs Linux.
func SeparateCores(t testing.TB, _ []*Process) (undo func()) {
	tier.Lacks(t, tier.Feature, "only Linux can assign cores to a running process")
	return nil
}
