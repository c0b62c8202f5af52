package harness

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
)

// Long skips a test of the long suites unless YAKT_LONG is 1.
//
// If YAKT_LONG_LIST names a file, Long adds a line to it for each test that it skips: the package's
// directory, a tab, and the name of the top-level test. So .ci/run learns what it has yet to run.
func Long(t testing.TB) {
	t.Helper()
	switch value := os.Getenv("YAKT_LONG"); value {
	case "1":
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
