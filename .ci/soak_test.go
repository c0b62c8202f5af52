package main

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
)

// noInstall keeps a script from installing anything.
const noInstall = `
for name in $(compgen -A function need); do eval "$name() { :; }"; done
`

func TestSoakGoesOnAndItsLogsRepeatEachFailure(t *testing.T) {
	const part = `step_trial() { run WORD=first sh -c 'echo "$WORD $YAKT_SEED"; false'; run echo second ran; }`
	output, passed := shell(t, noInstall+part, `! .ci/soak trial >/dev/null && cat soak-logs/*/trial.log &&
		! sed -n 's/^ *repeat: //p' soak-logs/*/summary.log | bash && ! .ci/soak trial`)
	seeds := linesAfter("first ", output)
	if !passed || len(seeds) != 3 {
		t.Fatalf("want a failure of a soak, of its printed command, and of another soak:\n%s", output)
	}
	if seeds[1] != seeds[0] || seeds[2] == seeds[0] {
		t.Errorf("the seeds are %q, want the same one twice and then a fresh one", seeds)
	}
	expectLines(t, output, "second ", "ran", "ran")
}

func TestSoakUsesTheCheckedInSeedIfAskedTo(t *testing.T) {
	output, _ := shell(t, noInstall+`step_trial() { echo "seed $(printenv YAKT_SEED)"; }`, "YAKT_SEED=checked-in .ci/soak trial")
	expectLines(t, output, "seed ", strings.TrimSpace(read(t, "../"+seedFile)))
}

func TestSoakFailsUnlessEachBenchmarkHasRun(t *testing.T) {
	const fakeGo = `
go() {
  case $* in
    *Passes*) echo BenchmarkPasses ;;
    *Fails*) echo BenchmarkFails; return 1 ;;
    *Skips*) printf '%s\n' BenchmarkSkips '--- SKIP: BenchmarkSkips/apache' ;;
    *Lacks*) printf '%s\n' BenchmarkLacks '    a_test.go:1: this machine lacks root' '--- SKIP: BenchmarkLacks' ;;
  esac
}`
	output, passed := shell(t, noInstall+fakeGo, `printf 'func Benchmark%s(b *testing.B) {}\n' Fails Skips Missing Lacks Passes >a_test.go &&
		git add a_test.go && .ci/soak benchmarks`)
	if passed {
		t.Error("the soak passes")
	}
	expectLines(t, output, "failed: ", "BenchmarkFails in a_test.go", "BenchmarkSkips in a_test.go", "BenchmarkMissing in a_test.go")
	expectLines(t, output, "left out: ", "BenchmarkLacks: this machine lacks root")
}

// A soakCheck is one `go test` of the soak.
type soakCheck struct {
	part, dir    string
	tests, flags []string
}

// projectTests reads the tests of this module.
var projectTests = sync.OnceValues(func() ([]placedTest, error) { return readTests(os.DirFS("..")) })

// dryRunOfTheSoak returns the project's tests, and what each part of the soak would run.
func dryRunOfTheSoak(t *testing.T) (tests []placedTest, checks []soakCheck) {
	t.Helper()
	tests, err := projectTests()
	if err != nil {
		t.Fatal(err)
	}
	var lists strings.Builder
	for _, test := range tests {
		fmt.Fprintf(&lists, "%s\t%s\t%s\n", test.place, test.dir, test.name)
	}
	listFile := filepath.Join(t.TempDir(), "tests")
	if err := os.WriteFile(listFile, []byte(lists.String()), 0o600); err != nil {
		t.Fatal(err)
	}

	output, passed := shell(t, noInstall+`
check() { echo "check $(printf '%s\n' "${FUNCNAME[@]}" | sed -n 's/^step_//p') $*"; }
run() { :; }
go() { :; }
step_benchmarks() { :; }
list_tests() { grep "^$1"$'\t' '`+listFile+`' | cut -f2-; }`, ".ci/soak")
	if !passed {
		t.Fatal(output)
	}
	for _, line := range linesAfter("check ", output) {
		words := strings.Fields(line)
		checks = append(checks, soakCheck{words[0], path.Clean(words[1]), strings.Split(words[2], "|"), words[3:]})
	}
	return tests, checks
}

// TestSoakNamesExistingTestsFlagsAndVariables finds a renaming now, and not in the next soak.
func TestSoakNamesExistingTestsFlagsAndVariables(t *testing.T) {
	tests, checks := dryRunOfTheSoak(t)
	for _, check := range checks {
		for _, name := range check.tests {
			if !slices.ContainsFunc(tests, func(test placedTest) bool { return test.dir == check.dir && test.name == name }) {
				t.Errorf("the part %s runs %s, which %s lacks", check.part, name, check.dir)
			}
		}
		for _, word := range check.flags {
			name, isFlag := strings.CutPrefix(word, "-")
			definition := regexp.MustCompile(`flag\.\w+\((&[\w.]+, )?"` + regexp.QuoteMeta(name) + `"`)
			if isFlag && name != "parallel" && !definition.MatchString(sourceOf(t, check.dir)) {
				t.Errorf("the part %s passes %s, which %s lacks", check.part, word, check.dir)
			}
		}
	}
}

func TestEachTestOfTheSoakRunsInItsPart(t *testing.T) {
	tests, checks := dryRunOfTheSoak(t)
	for _, test := range tests {
		runs := func(c soakCheck) bool {
			return c.part == test.place && c.dir == test.dir && slices.Contains(c.tests, test.name)
		}
		if test.place != quick && test.place != gate && !slices.ContainsFunc(checks, runs) {
			t.Errorf("%s of %s belongs to the part %s, but .ci/soak does not run it there; choose a part of `.ci/soak --list` that "+
				"runs marked tests, or let step_%[3]s call `marked %[3]s`", test.name, test.dir, test.place)
		}
	}
}

func TestContributingNamesEachPart(t *testing.T) {
	output, _ := shell(t, "", ".ci/soak --list")
	parts := strings.Fields(output)
	if len(parts) == 0 {
		t.Fatal("the soak lists no parts")
	}
	page := read(t, "../CONTRIBUTING.md")
	for _, part := range parts {
		if !regexp.MustCompile("(?m)^\\|.*`" + part + "`").MatchString(page) {
			t.Errorf("the table in CONTRIBUTING.md lacks the part %s", part)
		}
	}
}

// sourceOf returns the text of a package and its tests.
func sourceOf(t *testing.T, dir string) string {
	files, _ := filepath.Glob(filepath.Join("..", dir, "*.go")) // The pattern is valid.
	var text strings.Builder
	for _, file := range files {
		text.WriteString(read(t, file))
	}
	return text.String()
}
