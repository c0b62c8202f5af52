// Package tier says when a test runs. The first statement of a test function puts it into one of three tiers:
//
//	(none)                 quick: `go test ./...` runs it
//	tier.Gate(t)           the gate: .ci/run runs it, and a change must pass it
//	tier.Soak(t, "part")   the soak: that part of .ci/soak runs it
//
// The variable YAKT_TIER selects quick, which is the default, gate or soak. Each tier includes the ones before it.
// Subtests have the tier of their test. No test skips itself for another reason than [Lacks].
package tier

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"

	_ "yakt/integration/harness/testenv" // Tests ignore the caller's settings.
)

// Variable is the name of the environment variable that selects a tier.
const Variable = "YAKT_TIER"

// level orders the tiers.
type level int

const (
	quick level = iota
	gate
	soak
)

// selected returns the tier that the caller of `go test` has asked for.
func selected() level {
	switch value := os.Getenv(Variable); value {
	case "", "quick":
		return quick
	case "gate":
		return gate
	case "soak":
		return soak
	default:
		panic(fmt.Sprintf("%s=%s: use quick, gate or soak; `.ci/soak PART` runs one part of the soak", Variable, value))
	}
}

// marked contains the names of the tests that have called Gate or Soak.
var marked sync.Map

// Gate puts a test into the gate. That is the place of a test that takes from a third of a second to a few seconds, and of the
// few tests with real Kafka that each change must pass. The test also runs in a quick run if -run selects it.
func Gate(t *testing.T) {
	t.Helper()
	marked.Store(t.Name(), true)
	isNamed := flag.Lookup("test.run").Value.String() != ""
	if selected() < gate && !isNamed {
		t.Skipf("belongs to the gate; set %s=gate", Variable)
	}
}

// Soak puts a test into a part of the soak. That is the place of a test that takes longer, or needs more than Go.
func Soak(t *testing.T, part string) {
	t.Helper()
	marked.Store(t.Name(), true)
	if selected() < soak {
		t.Skipf("belongs to the part %s of the soak; set %s=soak", part, Variable)
	}
}

// Size returns one value in the soak, and another in the tiers below it. It is for a test of the gate that the soak repeats with
// more rounds or more releases; a part of .ci/soak must then name that test.
func Size[T any](usual, inSoak T) T {
	if selected() == soak {
		return inSoak
	}
	return usual
}

// BenchmarkSize returns the full size of a benchmark, or with -short its smallest one. The soak runs each benchmark once at
// that size, to find those that no longer work.
func BenchmarkSize[T any](full, smallest T) T {
	if testing.Short() {
		return smallest
	}
	return full
}

// NotQuick fails a quick test. Helpers call it before they start a JVM or build another commit, so that the README's command needs
// only Go and stays quick. Benchmarks may do both.
func NotQuick(t testing.TB) {
	t.Helper()
	if _, isTest := t.(*testing.T); !isTest {
		return
	}
	topLevel, _, _ := strings.Cut(t.Name(), "/")
	if _, isMarked := marked.Load(topLevel); !isMarked {
		t.Fatalf("%s needs more than Go; begin it with tier.Gate or tier.Soak", topLevel)
	}
}
