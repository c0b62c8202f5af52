package version

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"strings"
	"testing"
	"time"
)

func TestEachKindOfBuildIsIdentified(t *testing.T) {
	const inClone, when = "$" + "Format:%H,%cI$", "2026-01-02T03:04:05Z"
	recorded := func(version, modified string) debug.BuildInfo {
		return debug.BuildInfo{Main: debug.Module{Version: version}, Settings: []debug.BuildSetting{
			{Key: "vcs.revision", Value: "abc"}, {Key: "vcs.time", Value: when}, {Key: "vcs.modified", Value: modified},
		}}
	}
	for _, test := range []struct {
		kind, released, archived string
		info                     debug.BuildInfo
		want                     string
	}{
		{"release", "2.0.0-dev.7", inClone, recorded("v1.2.3", "false"), "2.0.0-dev.7, commit abc of " + when},
		{"tag", "", inClone, recorded("v1.2.3", "false"), "1.2.3, commit abc of " + when},
		{"changed tag", "", inClone, recorded("v1.2.3+dirty", "true"), "1.2.3, commit abc of " + when + ", modified"},
		{"clone", "", inClone, recorded("v0.0.0-20260102030405-0123456789ab", "false"),
			next + "-dev, commit abc of " + when},
		{"archive in a repository", "", "def,then", recorded("v9.0.0", "true"), next + "-dev, commit def of then"},
		{"-buildvcs=false", "", inClone, debug.BuildInfo{Main: debug.Module{Version: "(devel)"}},
			next + "-dev, commit unknown (build with -buildvcs=true in a clone to record it)"},
	} {
		got := identify(test.released, test.archived, &test.info).String()
		if !strings.HasPrefix(got, "yakt "+test.want+", go1.") {
			t.Errorf("%s: got %q, want %q", test.kind, got, test.want)
		}
	}
}

func TestCloneTellsWhatWasCheckedOutAtTheTimeOfABuild(t *testing.T) {
	clone, worktree := t.TempDir(), filepath.Join(t.TempDir(), "worktree")
	git := func(seconds int64, args ...string) string {
		cmd := exec.Command("git", append([]string{"-c", "user.name=A B", "-c", "user.email=a@b"}, args...)...)
		cmd.Dir = clone
		cmd.Env = []string{"GIT_CONFIG_NOSYSTEM=1", fmt.Sprintf("GIT_COMMITTER_DATE=@%d +0900", seconds)}
		output, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("git %v: %v: %s", args, err, output)
		}
		return strings.TrimSpace(string(output))
	}
	const start = 1_800_000_000
	git(start, "init")
	git(start+10, "commit", "--allow-empty", "-m", "a subject with <a@b> 1 in it")
	git(start+20, "commit", "--allow-empty", "-m", "second")
	first, second := git(start, "rev-parse", "HEAD^"), git(start, "rev-parse", "HEAD")
	git(start+30, "worktree", "add", "--detach", worktree, first)
	for _, test := range []struct {
		dir   string
		built int64
		want  string
	}{
		{clone, 9, ""}, {clone, 10, first}, {clone, 19, first}, {clone, 40, second},
		{worktree, 29, ""}, {worktree, 40, first}, {t.TempDir(), 40, ""},
	} {
		if got := checkedOut(test.dir, time.Unix(start+test.built, 0)); got != test.want {
			t.Errorf("%s at %d: got %q, want %q", test.dir, test.built, got, test.want)
		}
	}
}

func TestReleaseAndChartHaveTheSameVersion(t *testing.T) {
	for file, want := range map[string]string{
		".goreleaser.yaml":             "version_template: " + next + "-dev{",
		"docs/deploy/chart/Chart.yaml": "\nappVersion: " + next + "\n",
	} {
		text, err := os.ReadFile("../../../" + file)
		if err != nil || !strings.Contains(string(text), want) {
			t.Errorf("%s lacks %q: %v", file, want, err)
		}
	}
}
