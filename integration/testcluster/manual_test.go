package testcluster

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

// root is the checkout of YAKt.
var root, _ = filepath.Abs(filepath.Join("..", ".."))

func read(t *testing.T, path ...string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(path...))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// exampleWith returns the first block of Go in docs/start/test-cluster.md that contains a text.
func exampleWith(t *testing.T, text string) string {
	t.Helper()
	for _, block := range regexp.MustCompile("(?s)```go\n(.*?)```").FindAllStringSubmatch(read(t, root, "docs/start/test-cluster.md"), -1) {
		if strings.Contains(block[1], text) {
			return block[1]
		}
	}
	t.Fatalf("the page has no example with %s", text)
	return ""
}

// A userModule is a module of a user, in a temporary directory.
type userModule struct {
	t   *testing.T
	dir string
	// path is the user's PATH.
	path string
}

func newUserModule(t *testing.T, goMod string) *userModule {
	m := &userModule{t: t, dir: harness.TempDir(t), path: pathWithoutYakt()}
	m.write("go.mod", goMod)
	return m
}

func (m *userModule) write(name, text string) {
	m.t.Helper()
	if err := os.WriteFile(filepath.Join(m.dir, name), []byte(text), 0o644); err != nil {
		m.t.Fatal(err)
	}
}

// copyYakttest copies the whole folder, as `cp -r` does.
func (m *userModule) copyYakttest() {
	m.t.Helper()
	if err := os.CopyFS(filepath.Join(m.dir, "internal", "yakttest"), os.DirFS(filepath.Join(root, "integration", "yakttest"))); err != nil {
		m.t.Fatal(err)
	}
}

func (m *userModule) installYakt() {
	m.path = filepath.Dir(harness.Binary(m.t)) + string(os.PathListSeparator) + m.path
}

// try runs the command go.
func (m *userModule) try(args ...string) (output string, err error) {
	cmd := harness.Go(m.dir, args...)
	cmd.Env = append(cmd.Env, "YAKT_BINARY=", "GOWORK=off", "PATH="+m.path)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// run is try for a command that must succeed.
func (m *userModule) run(args ...string) string {
	m.t.Helper()
	out, err := m.try(args...)
	if err != nil {
		m.t.Fatalf("go %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return out
}

// expectPasses runs the module's one test repeatedly.
func (m *userModule) expectPasses(runs int) {
	m.t.Helper()
	out := m.run("test", "-v", "-timeout", "50m", "-count", strconv.Itoa(runs), ".")
	if passed := strings.Count(out, "--- PASS"); passed != runs {
		m.t.Fatalf("%d of %d runs have passed:\n%s", passed, runs, out)
	}
}

// TestCopyOfTheFolderNeedsOnlyGo123 needs no such toolchain: the compiler enforces the language of go.mod, and go vet its
// standard library.
func TestCopyOfTheFolderNeedsOnlyGo123(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	const goMod = "module example\n\ngo 1.23\n"
	m := newUserModule(t, goMod)
	m.copyYakttest()
	m.run("mod", "tidy")
	if got := read(t, m.dir, "go.mod"); got != goMod {
		t.Errorf("the copy has changed go.mod to\n%s", got)
	}
	m.run("vet", "./...")

	m.write("internal/yakttest/newer.go", "package yakttest\n\nimport \"crypto/rand\"\n\nvar _ = rand.Text\n")
	if out, err := m.try("vet", "./..."); err == nil || !strings.Contains(out, "requires go1.24") {
		t.Errorf("go vet overlooks a function of Go 1.24: %v\n%s", err, out)
	}
}

// TestCopyFindsTheProgramOnThePath runs the manual's example of a shared cluster, which needs no other module.
func TestCopyFindsTheProgramOnThePath(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	m := newUserModule(t, "module example\n\ngo 1.23\n")
	m.copyYakttest()
	m.write("main_test.go", exampleWith(t, "func TestMain"))
	m.run("vet", ".")

	if out, err := m.try("test", "."); err == nil || !strings.Contains(out, "yakt is not on the PATH; install it") {
		t.Errorf("without the program: %v\n%s", err, out)
	}
	m.installYakt()
	m.expectPasses(2)
}

// TestExampleOfTheManualPassesWithACopy follows docs/start/test-cluster.md in a module with older dependencies. It repeats the example to
// show that it is not flaky.
func TestExampleOfTheManualPassesWithACopy(t *testing.T) {
	tier.Soak(t, "dummies")
	m := newUserModule(t, "module example\n\ngo 1.23.0\n\n"+
		"require github.com/twmb/franz-go v1.18.1\nrequire github.com/twmb/franz-go/pkg/kadm v1.15.0\n")
	m.copyYakttest()
	m.installYakt()
	m.write("failover_test.go", exampleWith(t, "TestTopicSurvivesAFailover"))
	m.run("mod", "tidy")

	versions := m.run("list", "-m", "-f", "{{if .Main}}{{.GoVersion}}{{else}}{{.Version}}{{end}}", "example", "github.com/twmb/franz-go")
	if got, want := strings.Fields(versions), []string{"1.23.0", "v1.18.1"}; !slices.Equal(got, want) {
		t.Errorf("the module has the versions %q, want %q", got, want)
	}
	m.run("vet", ".")
	m.expectPasses(100)
}

// TestExampleOfTheManualPasses imports the package from the checkout instead, which has to build the program.
func TestExampleOfTheManualPasses(t *testing.T) {
	tier.Soak(t, "dummies")

	// With this project's versions of franz-go, the module needs no download.
	goMod := strings.Replace(read(t, root, "go.mod"), "module yakt", "module example", 1)
	m := newUserModule(t, goMod+"require yakt v0.0.0\nreplace yakt => "+strconv.Quote(root)+"\n")
	m.write("go.sum", read(t, root, "go.sum"))
	example := exampleWith(t, "TestTopicSurvivesAFailover")
	m.write("failover_test.go", strings.Replace(example, "example/internal/yakttest", "yakt/integration/yakttest", 1))
	m.expectPasses(100)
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
	out, err := harness.Go("", "list", "-deps", "-f", "{{if not .Standard}}{{.ImportPath}}{{end}}", "../yakttest").Output()
	if got := strings.Fields(string(out)); err != nil || !slices.Equal(got, []string{"yakt/integration/yakttest"}) {
		t.Errorf("a module that imports the package gets %q: %v", got, err)
	}
}
