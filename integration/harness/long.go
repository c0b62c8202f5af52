package harness

// This file puts tests into tiers. CONTRIBUTING.md describes the tiers.

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"runtime/debug"
	"strings"
	"testing"
	"time"
)

// Slow marks a test that takes more than about a third of a second, but needs nothing except Go. A plain
// `go test` skips it. It runs with the long suites, when -run selects it, and with YAKT_SLOW=1, which the soak sets
// for the race detector. Call it outside of synctest.Test.
func Slow(t testing.TB) {
	t.Helper()
	selected := flag.Lookup("test.run").Value.String() != ""
	if selected || os.Getenv("YAKT_SLOW") == "1" {
		return
	}
	Long(t)
}

// Long skips a test of the long suites unless YAKT_LONG is 1. Call it outside of synctest.Test.
//
// .ci/run sets two more variables:
//   - YAKT_LONG_LIST names a file. Long adds a line for each test that it skips: the package's
//     directory, a tab, and the name of the top-level test.
//   - YAKT_LONG_LIMIT is a timeout for each test. That of `go test` counts for a whole package.
func Long(t testing.TB) {
	t.Helper()
	switch value := os.Getenv("YAKT_LONG"); value {
	case "1":
		limit(t)
		return
	case "", "0":
	default:
		t.Fatalf("YAKT_LONG=%s: use 1 to run the long suites, or 0 to skip them", value)
	}
	if list := os.Getenv("YAKT_LONG_LIST"); list != "" {
		if err := addToList(list, t.Name()); err != nil {
			t.Fatalf("YAKT_LONG_LIST: %v", err)
		}
	}
	t.Skip("part of the long suites; run them with YAKT_LONG=1")
}

// limit ends the process with the stacks of all goroutines if the test outlasts YAKT_LONG_LIMIT.
func limit(t testing.TB) {
	t.Helper()
	text := os.Getenv("YAKT_LONG_LIMIT")
	if text == "" {
		return
	}
	d, err := time.ParseDuration(text)
	if err != nil {
		t.Fatalf("YAKT_LONG_LIMIT: %v", err)
	}
	timer := time.AfterFunc(d, func() {
		debug.SetTraceback("all")
		panic(fmt.Sprintf("%s has not ended after %v", t.Name(), d))
	})
	t.Cleanup(func() { timer.Stop() })
}

// packageDir is the directory of the package under test, even after a test has left it.
var packageDir, errPackageDir = os.Getwd()

func addToList(list, test string) error {
	f, err := os.OpenFile(list, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	top, _, _ := strings.Cut(test, "/")
	_, err = fmt.Fprintf(f, "%s\t%s\n", packageDir, top)
	return errors.Join(errPackageDir, err, f.Close())
}
