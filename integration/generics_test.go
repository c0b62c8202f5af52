package integration

import (
	"bytes"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// genericLibraries has the libraries with large generic types, and the one package that may compile each of them.
var genericLibraries = map[string]string{
	"github.com/tidwall/btree":      "yakt/controller/image",
	"github.com/cockroachdb/pebble": "yakt/raftlog/store",
}

// maxForeignFunctions is how many instances of a library's generic functions another package may compile. The wrappers
// of a few interface methods are harmless. A leak adds several hundred.
const maxForeignFunctions = 100

// TestGenericsDoNotLeak guards the time of a build. Go compiles the methods of a generic type again in each package
// that can reach the type, even through private fields and methods. The test counts what the compiler has produced.
func TestGenericsDoNotLeak(t *testing.T) {
	tier.Gate(t)
	sources(t) // Go repeats a cached result unless a file has changed that the test itself has read.

	const ownArchives = `{{if and .Module .Module.Main}}{{.ImportPath}} {{.Export}}{{end}}`
	archives := output(t, harness.Go("..", "list", "-export", "-deps", "-f", ownArchives, "./cmd/yakt"))
	for line := range strings.Lines(string(archives)) {
		name, archive, _ := strings.Cut(strings.TrimSpace(line), " ")
		symbols := output(t, harness.Go("..", "tool", "nm", archive))

		for library, owner := range genericLibraries {
			count := countGenericFunctions(symbols, library)
			if name == owner && count <= maxForeignFunctions {
				t.Errorf("%s compiles only %d generic functions of %s, so this test cannot notice a leak", name, count, library)
			}
			if name != owner && count > maxForeignFunctions {
				t.Errorf("%s compiles %d generic functions of %s; check that no field or method of a type in %s, "+
					"not even a private one, has a type of that library", name, count, library, owner)
			}
		}
	}
}

// countGenericFunctions counts the instances of a library's generic functions in the output of nm.
func countGenericFunctions(symbols []byte, library string) int {
	definition := []byte(" T " + library)
	count := 0
	for line := range bytes.Lines(symbols) {
		if bytes.Contains(line, definition) && slices.Contains(line, '[') {
			count++
		}
	}
	return count
}

// output runs a command, and returns its standard output.
func output(t *testing.T, cmd *exec.Cmd) []byte {
	t.Helper()
	cmd.Stderr = t.Output()
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%v: %v", cmd, err)
	}
	return out
}
