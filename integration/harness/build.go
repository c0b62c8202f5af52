package harness

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"testing"

	"yakt/integration/harness/tier"
)

// Binary returns the path of the program. The first call in a test process builds it, unless YAKT_BINARY names one, such as an
// earlier build that a benchmark is to be compared with.
//
// YAKT_TEST_RACE=1 adds the race detector. YAKT_TEST_OVERLAY adds the file changes that it describes, see [Defect]. Both
// override YAKT_BINARY, because a test would otherwise pass without what it has asked for.
func Binary(t testing.TB) string {
	t.Helper()
	find := buildOnce
	needsOwnBuild := os.Getenv("YAKT_TEST_RACE") == "1" || os.Getenv("YAKT_TEST_OVERLAY") != ""
	if os.Getenv("YAKT_BINARY") != "" && !needsOwnBuild {
		find = chosenBinary
	}

	path, err := find()
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// chosenBinary finds YAKT_BINARY as package yakttest does. The path is absolute, because servers run in other directories.
func chosenBinary() (string, error) {
	path, err := exec.LookPath(os.Getenv("YAKT_BINARY"))
	if err != nil {
		return "", fmt.Errorf("YAKT_BINARY names no program: %w", err)
	}
	return filepath.Abs(path)
}

var buildOnce = sync.OnceValues(func() (string, error) {
	root, err := moduleRoot()
	if err != nil {
		return "", err
	}
	dir, err := buildDir()
	if err != nil {
		return "", err
	}
	path, name, build := filepath.Join(dir, "yakt"), "yakt", Go(root, "build")
	if os.Getenv("YAKT_TEST_RACE") == "1" {
		// The race detector needs cgo. The tag keeps Pebble on the zstd in Go that a release has.
		name = "yakt-race"
		build.Args = append(build.Args, "-race", "-tags=pebblegozstd")
		build.Env = append(build.Env, "CGO_ENABLED=1")
	}
	if overlay := os.Getenv("YAKT_TEST_OVERLAY"); overlay != "" {
		name = "yakt-changed"
		build.Args = append(build.Args, "-overlay", overlay)
	}
	return path, buildShared(build, name, path)
})

// Go returns a go command that compiles as the release does, without cgo. Tests thus run the program that ships, and
// nobody waits for zstd's C code. An empty dir is the directory of the package under test.
func Go(dir string, args ...string) *exec.Cmd {
	cmd := exec.Command("go", args...)
	cmd.Dir = dir
	cmd.Env = append(cmd.Environ(), "CGO_ENABLED=0")
	return cmd
}

// GoIn is [Go] for a subcommand, such as build, in the source of an earlier commit. Outside of benchmarks it does not
// optimize that commit's own packages, which would take several minutes for each release.
func GoIn(t testing.TB, commit, subcommand string, args ...string) *exec.Cmd {
	t.Helper()
	tier.NotQuick(t)
	cmd := Go(KeptSourceOf(t, commit), subcommand)
	if _, benchmark := t.(*testing.B); !benchmark {
		cmd.Args = append(cmd.Args, "-gcflags=yakt/...=-N -l -dwarf=false", "-ldflags=-s -w")
	}
	cmd.Args = append(cmd.Args, args...)
	cmd.Env = append(cmd.Env, "GOGC=400") // The compiler then spends less time on its garbage.
	return cmd
}

// buildShared completes a `go build` command so that it builds the program in the user's cache, runs it, and copies
// the program to a path. Go links nothing while the file there is up to date, so all packages share one link.
func buildShared(build *exec.Cmd, name, path string) error {
	cache, err := os.UserCacheDir()
	if err != nil {
		return err
	}
	shared := filepath.Join(cache, "yakt", "bin", name)
	if err := os.MkdirAll(filepath.Dir(shared), 0o755); err != nil {
		return err
	}
	lock, err := LockFile(shared + ".lock")
	if err != nil {
		return err
	}
	defer lock.Close()
	build.Args = append(build.Args, "-o", shared, "./cmd/yakt")
	if output, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("go build ./cmd/yakt: %w\n%s", err, output)
	}
	program, err := os.ReadFile(shared)
	if err != nil {
		return err
	}
	// A process that another test forks now would keep the file open for writing, and it could not be run.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	return os.WriteFile(path, program, 0o755)
}

// builtIn is the temporary directory of the binaries, if there is one.
var builtIn string

// buildDir returns that directory. The first call creates it.
var buildDir = sync.OnceValues(func() (_ string, err error) {
	builtIn, err = os.MkdirTemp("", "yakt-binary-")
	return builtIn, err
})

// Main runs the tests of a package and then removes the binaries. Call it from TestMain.
func Main(m *testing.M) int {
	defer func() {
		if builtIn != "" {
			os.RemoveAll(builtIn)
		}
	}()
	return m.Run()
}

// BinaryOf builds the program of an earlier commit, once in a test process, and returns its path.
// See [SourceOf] for a repository that lacks the commit.
func BinaryOf(t testing.TB, commit string) string {
	t.Helper()
	tier.NotQuick(t)
	dir, err := buildDir()
	if err != nil {
		t.Fatal(err)
	}
	program := filepath.Join(dir, "yakt-"+commit)

	buildingEarlier.Lock()
	defer buildingEarlier.Unlock()
	if _, err := os.Stat(program); err == nil {
		return program
	}
	if err := buildShared(GoIn(t, commit, "build"), "yakt-"+commit, program); err != nil {
		t.Fatalf("build commit %s: %v", commit, err)
	}
	return program
}

var buildingEarlier sync.Mutex

// KeptSourceOf is [SourceOf] for a commit id, in a directory that all tests share and none may
// change. Go's build cache only serves packages that stay at the same path.
func KeptSourceOf(t testing.TB, commit string) string {
	t.Helper()
	cache, err := os.UserCacheDir()
	if err != nil {
		t.Fatal(err)
	}
	kept := filepath.Join(cache, "yakt", "source", commit)
	if _, err := os.Stat(kept); err == nil {
		return kept
	}

	// Each caller fills a directory of its own, because parallel tests of one process come here at once.
	if err := os.MkdirAll(filepath.Dir(kept), 0o755); err != nil {
		t.Fatal(err)
	}
	part, err := os.MkdirTemp(filepath.Dir(kept), commit+"-")
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(part)
	if err := os.CopyFS(part, os.DirFS(SourceOf(t, commit))); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(part, kept); err != nil && !errors.Is(err, os.ErrExist) { // another caller was quicker
		t.Fatal(err)
	}
	return kept
}

// SourceOf unpacks an earlier commit and returns its directory. It calls [tier.Lacks] if the repository lacks the commit.
func SourceOf(t testing.TB, commit string) string {
	t.Helper()
	root, err := moduleRoot()
	if err != nil {
		t.Fatal(err)
	}
	dir := TempDir(t)
	archive := filepath.Join(dir, "source.tar")
	source := filepath.Join(dir, "source")
	if out, err := runIn(t, root, "git", "archive", "--output", archive, commit); err != nil {
		tier.Lacks(t, tier.History, "git cannot read commit %s; use a full clone: %v\n%s", commit, err, out)
	}
	if err := os.Mkdir(source, 0o755); err != nil {
		t.Fatal(err)
	}
	if out, err := runIn(t, source, "tar", "-xf", archive); err != nil {
		t.Fatalf("unpack commit %s: %v\n%s", commit, err, out)
	}
	return source
}

func runIn(t testing.TB, dir, program string, args ...string) (string, error) {
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// moduleRoot returns the directory with go.mod, above the package under test.
func moduleRoot() (string, error) {
	dir, err := os.Getwd()
	if err != nil {
		return "", err
	}
	for {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir, nil
		}
		parent := filepath.Dir(dir)
		if parent == dir {
			return "", errors.New("no go.mod above the working directory")
		}
		dir = parent
	}
}
