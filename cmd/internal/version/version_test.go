package version

import (
	"os"
	"runtime/debug"
	"strings"
	"testing"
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
