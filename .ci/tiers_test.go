package main

import (
	"strings"
	"testing"
	"testing/fstest"
)

// moduleWith returns a module with one file of functions.
func moduleWith(file, buildLine, functions string) fstest.MapFS {
	text := buildLine + "\n\npackage p\n\nimport \"testing\"\n\n" + functions
	return fstest.MapFS{file: {Data: []byte(text)}}
}

func TestFirstStatementPlacesATest(t *testing.T) {
	module := moduleWith("p/a_test.go", "", `
func TestMain(m *testing.M) {}
func TestQuick(t *testing.T) { t.Parallel() }
func TestOfTheGate(t *testing.T) { tier.Gate(t) }
func TestOfTheSoak(t *testing.T) { tier.Soak(t, "crashes"); tier.Lacks(t, tier.Root, "") }
func BenchmarkSkips(b *testing.B) { b.Skip() }`)

	for place, want := range map[string]string{quick: "p\tTestQuick\n", gate: "p\tTestOfTheGate\n", "crashes": "p\tTestOfTheSoak\n"} {
		var got strings.Builder
		if err := list(module, place, &got); err != nil || got.String() != want {
			t.Errorf("%s has %q (%v), want %q", place, &got, err, want)
		}
	}
	if err := list(module, "crahses", &strings.Builder{}); err == nil {
		t.Error("a part without tests is accepted")
	}
}

func TestNoTestCanDropOutOfAllTiers(t *testing.T) {
	const file = "p/a_test.go"
	for name, c := range map[string]struct {
		module fstest.MapFS
		want   string
	}{
		"skip":               {moduleWith(file, "", `func TestA(t *testing.T) { t.Skip() }`), "use tier.Lacks"},
		"skip in a helper":   {moduleWith("p/a.go", "", `func (w world) f() { w.t.Skipf("") }`), "use tier.Lacks"},
		"late marker":        {moduleWith(file, "", `func TestA(t *testing.T) { t.Parallel(); tier.Gate(t) }`), "first statement"},
		"second marker":      {moduleWith(file, "", `func TestA(t *testing.T) { tier.Gate(t); tier.Soak(t, "a") }`), "first statement"},
		"marker in helper":   {moduleWith(file, "", `func helper(t *testing.T) { tier.Soak(t, "a") }`), "first statement"},
		"computed part":      {moduleWith(file, "", `func TestA(t *testing.T) { tier.Soak(t, part) }`), "string literal"},
		"build tag":          {moduleWith(file, "//go:build nightly", `func TestA(t *testing.T) {}`), "no tier"},
		"another system":     {moduleWith("p/a_plan9_test.go", "", `func TestA(t *testing.T) {}`), "no tier"},
		"not in a test file": {moduleWith("p/a.go", "", `func TestA(t *testing.T) {}`), "no tier"},
	} {
		if _, err := readTests(c.module); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", name, err, c.want)
		}
	}
}
