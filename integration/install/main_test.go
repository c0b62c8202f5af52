// Package install tests each way to install YAKt, with a release built from a clone of the last
// commit. It changes nothing on the machine: packages go into an overlay, and containers and pods
// run in a rig, see integration/rig.
//
//	release_test.go     the archives, and `go install`
//	package_test.go     the deb, the rpm and the systemd units
//	systemd_test.go     the deb under a running systemd
//	manual_test.go      the links of the manual that they ship
//	operator_test.go    follows the manual in a rig
//	image_test.go       the image under Docker
//	compose_test.go     both Compose files
//	chart_test.go       the chart without pods
//	cluster_test.go     installs the chart in Kubernetes, and watches its pods
//	kubernetes_test.go  the sections of docs/install/kubernetes.md
//	addresses_test.go   brokers whose controllers all get new addresses
//	publish_test.go     the image and the chart from a registry
//
// The tests need Linux, root and the tools that .ci/soak installs for their parts:
//
//	packages    the release for all platforms, its archives and packages, and the chart without Kubernetes
//	containers  the image and Compose under Docker, and the chart at an API server
//	kubernetes  the chart in pods
//	publishing  the scripts that publish and smoke-test a release
//
// To save the build, YAKT_RELEASE may name a clone that has a release in dist/.
package install

import (
	"bytes"
	"cmp"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"

	"yakt/integration/apache"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// waitTimeout guards against hangs.
const waitTimeout = 8 * time.Minute

// shared holds what is built once for all tests.
var shared string

func TestMain(m *testing.M) {
	var err error
	if shared, err = os.MkdirTemp("", "yakt-install-"); err != nil {
		panic(err)
	}
	code := harness.Main(m)
	os.RemoveAll(shared)
	os.Exit(code)
}

func needRoot(t *testing.T) {
	t.Helper()
	if os.Geteuid() != 0 || exec.Command("unshare", "--mount", "--net", "true").Run() != nil {
		tier.Lacks(t, tier.Namespaces, "packages are only installed in an overlay")
	}
}

func command(words ...string) *exec.Cmd { return exec.Command(words[0], words[1:]...) }

// try runs a command in a directory and returns its standard output and error.
func try(t *testing.T, dir string, words ...string) (stdout, stderr string, err error) {
	cmd := command(words...)
	cmd.Dir = dir
	return capture(t.Context(), cmd)
}

// capture runs a command to its end and returns its standard output and error.
func capture(ctx context.Context, cmd *exec.Cmd) (stdout, stderr string, err error) {
	var out, errOut bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errOut
	err = harness.RunProcess(ctx, cmd)
	return strings.TrimSpace(out.String()), errOut.String(), err
}

// run is like try for a command that must succeed.
func run(t *testing.T, dir string, words ...string) string {
	t.Helper()
	stdout, stderr, err := try(t, dir, words...)
	if err != nil {
		t.Fatalf("%s: %v\n%s\n%s", strings.Join(words, " "), err, stdout, stderr)
	}
	return stdout
}

func read(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func write(t *testing.T, file, text string) {
	t.Helper()
	if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}

func mustContain(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%q is missing in:\n%s", part, text)
		}
	}
}

// await is harness.Eventually at a pace that leaves the processors to the programs under test.
func await(t *testing.T, name string, f func() error) {
	t.Helper()
	tick := time.NewTicker(500 * time.Millisecond)
	defer tick.Stop()
	harness.Eventually(t, waitTimeout, name, func() error {
		<-tick.C
		return f()
	})
}

// openDir returns a temporary directory that other users can enter.
func openDir(t *testing.T) string {
	t.Helper()
	dir := harness.TempDir(t)
	if err := os.Chmod(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	return dir
}

// clone clones the last commit into a new directory.
func clone(t *testing.T, dir string) string {
	t.Helper()
	run(t, "", "git", "clone", "--quiet", "file://"+run(t, "", "git", "rev-parse", "--show-toplevel"), dir)
	return dir
}

// buildRelease builds the release for all platforms in a new clone.
func buildRelease(t *testing.T, dir string) string {
	t.Helper()
	run(t, clone(t, dir), "goreleaser", "release", "--snapshot", "--clean")
	return dir
}

const platform = "linux_" + runtime.GOARCH

// These are the clones with the releases that all tests share.
var (
	releaseDir      = os.Getenv("YAKT_RELEASE")
	localReleaseDir string
)

// release returns the clone with the release for all platforms.
func release(t *testing.T) string {
	t.Helper()
	if releaseDir == "" {
		releaseDir = buildRelease(t, filepath.Join(shared, t.Name()))
	}
	return releaseDir
}

// localRelease returns a clone whose release has at least this machine's platform. The image needs no other, and each takes
// minutes to compile.
func localRelease(t *testing.T) string {
	t.Helper()
	if built := cmp.Or(releaseDir, localReleaseDir); built != "" {
		return built
	}
	dir := clone(t, filepath.Join(shared, t.Name()))
	allTargets := read(t, filepath.Join(dir, ".goreleaser.yaml"))
	config := dir + ".yaml"
	write(t, config, regexp.MustCompile(`targets: .*`).ReplaceAllString(allTargets, "targets: ["+platform+"]"))
	run(t, dir, "goreleaser", "release", "--snapshot", "--clean", "--config", config)
	localReleaseDir = dir
	return dir
}

// artifact returns the one file of the release whose name has this end.
func artifact(t *testing.T, end string) string {
	t.Helper()
	found, _ := filepath.Glob(filepath.Join(release(t), "dist", "yakt_*_"+end))
	if len(found) != 1 {
		t.Fatalf("the release has these files for %s: %v", end, found)
	}
	return found[0]
}

// checkVersion checks the output of --version.
func checkVersion(t *testing.T, output string) {
	t.Helper()
	want := `^yakt \d+\.\d+\.\d+[-.\w]*, commit ` + run(t, localRelease(t), "git", "rev-parse", "HEAD") + ` of [^,]+, go1`
	if !regexp.MustCompile(want).MatchString(output) {
		t.Errorf("--version prints %q, want %s", output, want)
	}
}

// checkBroker starts a real broker, which must produce and consume.
func checkBroker(t *testing.T, controllers ...*harness.Yakt) {
	t.Helper()
	b := apache.StartBroker(t, apache.Current, 101, controllers[0], apache.ByBootstrapServers(controllers...))
	b.WaitRunning(t)
	b.Kill()
}
