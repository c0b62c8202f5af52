package yakttest_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// TestExampleOfTheManualPasses runs the example of docs/testing.md in a module of its own, which has to build the program.
// It repeats the example to show that it is not flaky.
func TestExampleOfTheManualPasses(t *testing.T) {
	tier.Soak(t, "dummies")
	root, err := filepath.Abs(filepath.Join("..", ".."))
	if err != nil {
		t.Fatal(err)
	}
	read := func(name string) string {
		text, err := os.ReadFile(filepath.Join(root, name))
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	example := regexp.MustCompile("(?s)```go\n(.*?)```").FindStringSubmatch(read("docs/testing.md"))
	if example == nil {
		t.Fatal("the page has no example")
	}

	// With this project's versions of franz-go, the module needs no download.
	module := strings.Replace(read("go.mod"), "module yakt", "module example", 1)
	module += "require yakt v0.0.0\nreplace yakt => " + strconv.Quote(root) + "\n"
	dir := harness.TempDir(t)
	for name, text := range map[string]string{"go.mod": module, "go.sum": read("go.sum"), "failover_test.go": example[1]} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}

	const runs = 100
	cmd := harness.Go(dir, "test", "-v", "-count", strconv.Itoa(runs), ".")
	cmd.Env = append(cmd.Env, "YAKT_BINARY=", "PATH="+pathWithoutYakt())
	out, err := cmd.CombinedOutput()
	if passed := strings.Count(string(out), "--- PASS"); err != nil || passed != runs {
		t.Fatalf("%d of %d runs have passed: %v\n%s", passed, runs, err, out)
	}
}

// pathWithoutYakt returns the PATH without the directories in which yakt is installed.
func pathWithoutYakt() string {
	dirs := slices.DeleteFunc(filepath.SplitList(os.Getenv("PATH")), func(dir string) bool {
		_, err := exec.LookPath(filepath.Join(dir, "yakt"))
		return err == nil
	})
	return strings.Join(dirs, string(os.PathListSeparator))
}

func TestOnlyTheStandardLibraryIsImported(t *testing.T) {
	out, err := harness.Go("", "list", "-deps", "-f", "{{if not .Standard}}{{.ImportPath}}{{end}}", ".").Output()
	if got := strings.Fields(string(out)); err != nil || !slices.Equal(got, []string{"yakt/integration/yakttest"}) {
		t.Errorf("a module that imports the package gets %q: %v", got, err)
	}
}
