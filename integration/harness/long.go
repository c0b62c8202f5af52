package harness

import (
	"os"
	"testing"
)

// Long skips a test of the long suites unless YAKT_LONG is 1.
func Long(t testing.TB) {
	t.Helper()
	if os.Getenv("YAKT_LONG") != "1" {
		t.Skip("part of the long suites; run them with YAKT_LONG=1")
	}
}
