// Package allocations lets a test hold the memory that an operation allocates within a budget.
//
// Most of the controller's CPU time grows with its allocations, and unlike durations they do not depend on the load of
// the machine. A test therefore notices a loss of a few percent, which a benchmark could not tell from noise.
package allocations

import (
	"runtime"
	"testing"

	"yakt/integration/harness/tier"
)

// margin is the share by which an operation may exceed its budget. It leaves room for another release of Go or another
// platform. Two runs of the same build differ by less than one percent.
const margin = 0.10

// Budget is what one operation allocated when its test was last updated.
type Budget struct {
	Bytes   float64
	Objects float64
}

// SkipIfInstrumented skips a test under the race detector and with coverage, because both change what is allocated.
func SkipIfInstrumented(t testing.TB) {
	t.Helper()
	if raceEnabled || testing.CoverMode() != "" {
		tier.Lacks(t, tier.Feature, "a build without the race detector and coverage, which change the allocations")
	}
}

// Check runs work, which performs a number of operations, and fails the test if their average exceeds the budget by more
// than Margin. It counts all goroutines, so the test must not run in parallel with others.
//
// With -v it prints the measured figures. After a gain, copy them into the budget so that the gain is kept.
func Check(t testing.TB, budget Budget, operations int, work func()) {
	t.Helper()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	work()
	runtime.ReadMemStats(&after)

	bytes := float64(after.TotalAlloc-before.TotalAlloc) / float64(operations)
	objects := float64(after.Mallocs-before.Mallocs) / float64(operations)
	t.Logf("each operation allocates {Bytes: %.0f, Objects: %.2f}", bytes, objects)

	if bytes > budget.Bytes*(1+margin) || objects > budget.Objects*(1+margin) {
		t.Errorf("that exceeds the budget %+v by more than %.0f %%; find the new allocations with -memprofile",
			budget, 100*margin)
	}
}
