package main

import (
	"strings"
	"testing"
)

// threeParts replaces the release's parts. The second one runs the file "second", which is outside the repository.
const threeParts = noInstall + `
release_parts=(first second third)
step_first() { echo "ran first $YAKT_SEED"; left_out "a test"; }
step_second() { source ~/second; echo "ran second $YAKT_SEED"; }
step_third() { echo "ran third $YAKT_SEED"; }
`

func ranWithCheckedInSeed(t *testing.T, parts ...string) (lines []string) {
	for _, part := range parts {
		lines = append(lines, part+" "+strings.TrimSpace(read(t, "../"+seedFile)))
	}
	return lines
}

// interrupt ends the whole soak from within a part. That soak must have a process group of its own.
const interrupt = `kill -9 0`

func TestReleaseGoesOnWhereItWasInterrupted(t *testing.T) {
	output, passed := shell(t, threeParts, `echo '`+interrupt+`' >~/second && ! setsid -w .ci/soak --release &&
		: >~/second && YAKT_SEED=5 .ci/soak --release && .ci/soak --release`)
	if !passed {
		t.Fatal(output)
	}
	expectLines(t, output, "ran ", ranWithCheckedInSeed(t, "first", "second", "third")...)
	if skips := linesAfter("first\t.*\tpassed\t", output); len(skips) != 2 || skips[0] != "a test\t" {
		t.Errorf("the record has the skips %q:\n%s", skips, output)
	}
}

func TestOnlyANewCommitClearsAFailure(t *testing.T) {
	for name, failure := range map[string]string{"at the end": "false", "before an interruption": "run false; " + interrupt} {
		t.Run(name, func(t *testing.T) {
			output, passed := shell(t, threeParts, `echo '`+failure+`' >~/second && ! setsid -w .ci/soak --release &&
				: >~/second && YAKT_SEED=checked-in .ci/soak second && ! .ci/soak --release &&
				git commit -qm fix --allow-empty && .ci/soak --release`)
			if !passed || !strings.Contains(output, "not fit for release: second did not pass") {
				t.Fatal(output)
			}
			if runs := linesAfter("ran first ", output); len(runs) != 2 {
				t.Errorf("the first part has run %d times, want once for each commit", len(runs))
			}
		})
	}
}

func TestReleaseCountsNeitherAnotherSeedNorChangedFiles(t *testing.T) {
	output, passed := shell(t, threeParts, `: >~/second && YAKT_SEED=5 .ci/soak first >/dev/null &&
		touch new && YAKT_SEED=checked-in .ci/soak second >/dev/null && ! .ci/soak --release && rm new && .ci/soak --release`)
	if !passed || !strings.Contains(output, "the checkout differs from its commit") {
		t.Fatal(output)
	}
	expectLines(t, output, "ran ", ranWithCheckedInSeed(t, "first", "second", "third")...)
}

func TestReleasePrintsTheAgeOfTheOtherParts(t *testing.T) {
	output, _ := shell(t, threeParts+"step_load() { :; }", `: >~/second && .ci/soak load &&
		sed -i "s/\t20[^\t]*Z/\t$(date -u -d '3 days ago' +%FT%TZ)/" ~/.local/state/yakt/soak.tsv && .ci/soak --release`)
	if got := linesAfter("load  +", output); len(got) != 1 || !strings.HasPrefix(got[0], "passed 3 days ago") {
		t.Errorf("the part load has the lines %q:\n%s", got, output)
	}
	expectLines(t, output, "fuzz +", "has never run")
}

func TestRecordHasTheRatiosToThePreviousRelease(t *testing.T) {
	const fakeRun = `
run() {
  echo '| workload | old | yakt | times as fast | CPU |'
  echo '| --- | --- | --- | --- | --- |'
  echo '| heartbeats, 64 connections | 100 | 90 | 0.9 (0.8–1) | 7 |'
  echo '| shutdown, ms | 4 | 2 | 2 |  |'
}`
	output, passed := shell(t, noInstall+fakeRun, `.ci/soak speed >/dev/null && cut -f 2,5,7 ~/.local/state/yakt/soak.tsv`)
	if want := "speed\tpassed\theartbeats, 64 connections: 0.9 (0.8–1);shutdown, ms: 2\n"; !passed || output != want {
		t.Errorf("the record has %q, want %q", output, want)
	}
}

func TestEachPartOfTheReleaseExists(t *testing.T) {
	if output, passed := shell(t, `check_release() { require_steps "${release_parts[@]}"; }`, ".ci/soak --release"); !passed {
		t.Error(output)
	}
}
