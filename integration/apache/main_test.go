package apache

import (
	"os"
	"testing"

	"yakt/integration/harness"
)

func TestMain(m *testing.M) { os.Exit(harness.Main(m)) }

// size returns how often or how long a test repeats something. The soak has the full size, and `go test -short` the other one.
func size[T any](full, short T) T {
	if testing.Short() {
		return short
	}
	return full
}
