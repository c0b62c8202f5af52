package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	_ "yakt/integration/harness/testenv"
)

const seedFile = "integration/harness/testenv/seed.txt"

func read(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// shell runs a command line in a new repository with the scripts. The overrides are bash code that replaces functions in them.
func shell(t *testing.T, overrides, command string) (output string, passed bool) {
	t.Helper()
	repository := t.TempDir()
	for _, file := range []string{".ci/run", ".ci/soak", ".ci/steps.sh", ".ci/install.sh", ".ci/record.sh", seedFile} {
		text := strings.Replace(read(t, "../"+file), "\nstart \"$@\"", "\n"+overrides+"\nstart \"$@\"", 1)
		copied := filepath.Join(repository, file)
		if err := os.MkdirAll(filepath.Dir(copied), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(copied, []byte(text), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	const commitAll = `git init -q && echo /soak-logs >.gitignore && git config user.name test && git config user.email test@example.com &&
		git add . && git commit -qm scripts && `
	cmd := exec.Command("bash", "-c", commitAll+command)
	cmd.Dir = repository
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + t.TempDir()}
	text, err := cmd.CombinedOutput()
	return string(text), err == nil
}

// linesAfter returns the rest of each line that begins with an expression.
func linesAfter(prefix, output string) (rests []string) {
	for _, match := range regexp.MustCompile("(?m)^"+prefix+"(.*)$").FindAllStringSubmatch(output, -1) {
		rests = append(rests, match[1])
	}
	return rests
}

func expectLines(t *testing.T, output, prefix string, want ...string) {
	t.Helper()
	if got := linesAfter(prefix, output); !slices.Equal(got, want) {
		t.Errorf("after %q got %q, want %q in\n%s", prefix, got, want, output)
	}
}

// stepsOfCI returns the steps of a whole run, in their order.
func stepsOfCI(t *testing.T) []string {
	return strings.Fields(strings.Trim(linesAfter("steps=", read(t, "run"))[0], "()"))
}

// passingSteps replaces the work of all steps.
const passingSteps = `
for name in "${steps[@]}"; do eval "step_$name() { echo ran $name; }"; done
`

func TestFailedFirstCommandOfAnyStepFailsTheRun(t *testing.T) {
	steps := stepsOfCI(t)
	for i, step := range steps {
		output, passed := shell(t, passingSteps+fmt.Sprintf("step_%s() { false; echo ran on; }", step), ".ci/run")
		if passed {
			t.Errorf("the run passes although %s fails", step)
		}
		expectLines(t, output, "failed: ", step)

		others := slices.Concat(steps[:i], steps[i+1:])
		if step == "install" || step == "lint" {
			others = steps[:i]
		}
		expectLines(t, output, "ran ", others...)
	}
}

func TestRunWithoutFailuresPassesAndListsWhatItLeftOut(t *testing.T) {
	output, passed := shell(t, passingSteps+"step_race() { left_out a check; }", ".ci/run")
	if !passed {
		t.Errorf("the run fails:\n%s", output)
	}
	expectLines(t, output, "== what this run has left out.*\n", "a check")
}

func TestRunEndsWithAllFailuresAndRetriesNone(t *testing.T) {
	output, _ := shell(t, passingSteps+`
step_golden() { touch rewritten; }
step_gate() { printf '%s\n' '--- FAIL: TestA' 'there were failures' 'TestA: its error'; false | true; }
step_race() { kill -KILL $$; }`, "YAKT_SEED=42 .ci/run")

	expectLines(t, output, "--- FAIL: ", "TestA")
	_, summary, _ := strings.Cut(output, "== what has failed")
	expectLines(t, summary, "failed: ", "golden has changed files", "gate", "race")
	expectLines(t, summary, " +--- FAIL: ", "TestA")
	expectLines(t, summary, " +TestA: ", "its error")
	expectLines(t, summary, " +repeat: YAKT_SEED=42 .ci/run ", "golden", "gate", "race")
}

func TestSeedIsCheckedInUnlessItIsChosen(t *testing.T) {
	const printSeed = `step_quick() { echo "seed $(printenv YAKT_SEED)"; }`
	output, _ := shell(t, printSeed, ".ci/run quick; YAKT_SEED=42 .ci/run quick")
	expectLines(t, output, "seed ", strings.TrimSpace(read(t, "../"+seedFile)), "42")

	for _, invalid := range []string{"0", "010", "-1", "today"} {
		if output, passed := shell(t, printSeed, "YAKT_SEED="+invalid+" .ci/run quick"); passed {
			t.Errorf("YAKT_SEED=%s is accepted:\n%s", invalid, output)
		}
	}
}
