package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

func TestSeedChangesWithTheDayOfTheLastCommit(t *testing.T) {
	repository := t.TempDir()
	script, err := os.ReadFile("run")
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir(filepath.Join(repository, ".ci"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(repository, ".ci", "run"), script, 0o600); err != nil {
		t.Fatal(err)
	}

	// runAfter commits at a time, and starts the script with a step that does not exist, so that no check runs.
	runAfter := func(committed string, variables ...string) string {
		cmd := exec.Command("bash", "-c",
			"git init -q && git -c user.name=n -c user.email=e commit -q --allow-empty -m m && bash .ci/run nothing")
		cmd.Dir = repository
		cmd.Env = append(variables, "PATH="+os.Getenv("PATH"), "TZ=EAST-12", "GIT_COMMITTER_DATE="+committed)
		output, _ := cmd.CombinedOutput()
		return string(output)
	}
	seedAfter := func(committed string, variables ...string) int {
		output := runAfter(committed, variables...)
		match := regexp.MustCompile(`^YAKT_SEED=(\d+) `).FindStringSubmatch(output)
		if match == nil {
			t.Fatalf("the output does not begin with the seed:\n%s", output)
		}
		seed, _ := strconv.Atoi(match[1])
		return seed
	}

	morning := seedAfter("2026-03-01T00:00:01Z")
	if night := seedAfter("2026-03-02T08:59:59+09:00"); night != morning {
		t.Errorf("two commits of one day in UTC have the seeds %d and %d", morning, night)
	}
	// Seeds that are close would choose the same group of the slowest tests, and nearly the same simulations.
	if next := seedAfter("2026-03-02T00:00:01Z"); max(next-morning, morning-next) < 10_000 {
		t.Errorf("two days in a row have the seeds %d and %d", morning, next)
	}

	if chosen := seedAfter("2026-03-02T00:00:02Z", "YAKT_SEED=42"); chosen != 42 {
		t.Errorf("with YAKT_SEED=42 the seed is %d", chosen)
	}
	for _, invalid := range []string{"0", "010", "-1", "today"} {
		if output := runAfter("2026-03-02T00:00:03Z", "YAKT_SEED="+invalid); !strings.Contains(output, "use a number") {
			t.Errorf("YAKT_SEED=%s is accepted:\n%s", invalid, output)
		}
	}
}
