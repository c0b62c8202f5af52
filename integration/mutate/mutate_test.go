package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"yakt/integration/harness/tier"
)

const exampleCode = `package example

import "log/slog"

func mayLead(inSync, fenced bool) bool { return inSync && !fenced }

func isMajority(votes, half int) bool { return votes > half }

func countDown(logger *slog.Logger, n int) {
	for n != 0 {
		n--
	}
	if logger != nil {
		logger.Info("done")
	}
}

func name(role int, closed chan bool) string {
	select {
	case <-closed:
		return "closed"
	default:
	}
	switch role {
	case 1, 2:
		return "voter"
	default:
		return "observer"
	}
}
`

const exampleTests = `package example

import (
	"os"
	"testing"
)

func TestLead(t *testing.T) {
	if !mayLead(true, false) || mayLead(false, false) {
		t.Fail()
	}
}

func TestMajority(t *testing.T) {
	if isMajority(1, 1) {
		t.Fail()
	}
}

func TestCountDown(t *testing.T) { countDown(nil, 3) }

func TestName(t *testing.T) {
	closed := make(chan bool)
	close(closed)
	name(2, nil)
	if name(1, nil) != "voter" || name(1, closed) != "closed" {
		t.Fail()
	}
}

func TestInTheSoak(t *testing.T) {
	if mayLead(true, true) {
		t.Fail()
	}
	if os.Getenv("YAKT_TIER") != "soak" {
		t.SkipNow()
	}
}

func TestBroken(t *testing.T) {
	mayLead(true, true)
	t.Fail()
}
`

func allMutants() options {
	return options{only: regexp.MustCompile(""), run: regexp.MustCompile(""), parallel: 2}
}

func TestOnlyMutantsThatMakeAPassingTestFailAreCaught(t *testing.T) {
	tier.Gate(t)
	defer func(margin time.Duration) { hangMargin = margin }(hangMargin)
	hangMargin = 3 * time.Second
	t.Setenv(tier.Variable, "soak") // TestInTheSoak must still not count, although it alone would catch a mutant.
	root := t.TempDir()
	for name, text := range map[string]string{"go.mod": "module example\ngo 1.26\n", "a.go": exampleCode, "a_test.go": exampleTests} {
		if err := os.WriteFile(filepath.Join(root, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}

	var out strings.Builder
	allCaught, err := measure(root, []part{{dir: "."}}, allMutants(), &out)
	if err != nil || allCaught {
		t.Fatalf("all caught: %v, error: %v; expected survivors", allCaught, err)
	}
	for _, line := range []string{
		`seed 0: 9 of 9 mutants`,
		`..TestBroken is left out`,
		`caught	a.go:5:\d+:drop	inSync	..TestLead `,
		`SURVIVED	a.go:5:\d+:drop	!fenced	makes no difference`,
		`caught	a.go:7:\d+:boundary	votes > half	..TestMajority `,
		`SURVIVED	a.go:10:\d+:negate	n != 0	1 tests pass`,
		`caught	a.go:11:\d+:delete	n--	..TestCountDown hangs`,
		`caught	a.go:20:\d+:case	<-closed	..TestName `,
		`caught	a.go:21:\d+:delete	return "closed"	..TestName `,
		`caught	a.go:25:\d+:case	1	..TestName `,
		`SURVIVED	a.go:25:\d+:case	2	1 tests pass`,
		`6 caught, 3 survived`,
	} {
		if !regexp.MustCompile("(?m)^" + line).MatchString(out.String()) {
			t.Errorf("no line matches %q in:\n%s", line, &out)
		}
	}
}

func TestSeedRepeatsAndContinuesItsSample(t *testing.T) {
	mutants, _, err := instrumentScope("../..", scope)
	if err != nil {
		t.Fatal(err)
	}
	names := func(seed uint64, skip, size int) (names []string) {
		o := allMutants()
		o.seed, o.skip, o.size = seed, skip, size
		for _, m := range draw(mutants, o) {
			names = append(names, m.name)
		}
		return names
	}
	whole, inParts := names(1, 0, 40), slices.Concat(names(1, 0, 30), names(1, 30, 10))
	if len(whole) != 40 || !slices.Equal(whole, inParts) {
		t.Errorf("the sample is %q at once, and %q in parts", whole, inParts)
	}
	if slices.Equal(whole, names(2, 0, 40)) {
		t.Error("another seed draws the same sample")
	}
}
