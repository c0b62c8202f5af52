package testcluster

// This file tests what a failed test prints, which logs are kept, and what the next test of a shared cluster gets.

import (
	"cmp"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"yakt/integration/harness"
	"yakt/integration/yakttest"
)

func startShared(t *testing.T, options yakttest.Options) *yakttest.SharedCluster {
	t.Helper()
	options.Binary = cmp.Or(options.Binary, harness.Binary(t))
	shared, err := yakttest.StartShared(options)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(shared.Stop)
	return shared
}

// outputOfFailed runs a test that counts as failed, and returns what it prints.
func outputOfFailed(t *testing.T, name string, test func(t *testing.T, failed testing.TB)) string {
	log := &logRecorder{isFailed: true}
	t.Run(name, func(t *testing.T) {
		log.TB = t
		test(t, log)
	})
	return strings.Join(log.lines, "\n")
}

// onlyMatch returns the one path that matches a pattern.
func onlyMatch(t *testing.T, pattern ...string) string {
	t.Helper()
	paths, _ := filepath.Glob(filepath.Join(pattern...))
	if len(paths) != 1 {
		t.Fatalf("%q matches %q, want one path", pattern, paths)
	}
	return paths[0]
}

// listening is in the line with which a controller's process begins to serve.
const listening = `"msg":"listening"`

func TestFailedTestPrintsOnlyItsOwnLines(t *testing.T) {
	t.Parallel()
	logDir := t.TempDir()
	shared := startShared(t, yakttest.Options{LogDir: logDir})

	const refusal = "stores no messages"
	first := outputOfFailed(t, "produces", func(t *testing.T, failed testing.TB) {
		cluster := shared.Use(failed)
		create(t, cluster, "orders")
		connect(t, cluster).ProduceSync(t.Context(), &kgo.Record{Topic: "orders"})
		cluster.Kill(1) // It writes its queued lines.
	})
	second := outputOfFailed(t, "does nothing", func(_ *testing.T, failed testing.TB) { shared.Use(failed) })
	if !strings.Contains(first, refusal) || strings.Contains(first, listening) {
		t.Errorf("the first test prints this, want its refusal without the start and the restart:\n%s", first)
	}
	if strings.Contains(second, refusal) || strings.Contains(second, listening) {
		t.Errorf("the second test prints earlier lines:\n%s", second)
	}

	kept := onlyMatch(t, logDir, "testcluster-*", "controller-1.log")
	if !strings.Contains(second, filepath.Dir(kept)) {
		t.Errorf("the second test does not name %s:\n%s", kept, second)
	}
	shared.Stop()
	if log := read(t, kept); strings.Count(log, listening) != 2 || !strings.Contains(log, refusal) {
		t.Errorf("the kept log lacks a start or the refusal:\n%s", log)
	}
}

func TestVariableKeepsTheFullLogsOfEachCluster(t *testing.T) {
	logDir := filepath.Join(t.TempDir(), "new")
	options := yakttest.Options{Binary: harness.Binary(t)}
	t.Setenv("YAKTTEST_LOG_DIR", logDir)
	t.Run("../*", func(t *testing.T) { yakttest.Start(t, options) })
	kept := onlyMatch(t, logDir, t.Name()+"_-*", "controller-1.log")
	if log := read(t, kept); !strings.Contains(log, listening) {
		t.Errorf("the kept log is\n%s", log)
	}

	options.LogDir = kept
	if got := fatalMessage(t, func(t testing.TB) { yakttest.Start(t, options) }); !strings.Contains(got, "cannot use Options.LogDir") {
		t.Errorf("with a file in place of the directory, the test ends with %q", got)
	}
}

// cleanupRecorder lets a test run the cleanups of another one.
type cleanupRecorder struct {
	testing.TB
	cleanups []func()
}

func (r *cleanupRecorder) Cleanup(cleanup func()) { r.cleanups = append(r.cleanups, cleanup) }

func TestClusterThatCannotBeRestoredIsNotHandedOn(t *testing.T) {
	options := yakttest.Options{Binary: filepath.Join(t.TempDir(), "yakt")}
	if err := os.Symlink(harness.Binary(t), options.Binary); err != nil {
		t.Fatal(err)
	}
	shared := startShared(t, options)

	const cause = "cannot start controller 1"
	first := fatalMessage(t, func(t testing.TB) {
		test := &cleanupRecorder{TB: t}
		shared.Use(test).Kill(1)
		os.Remove(options.Binary)
		for _, cleanup := range test.cleanups {
			cleanup()
		}
	})
	if !strings.Contains(first, cause) {
		t.Errorf("the first test ends with %q", first)
	}
	next := fatalMessage(t, func(t testing.TB) { shared.Use(t) })
	if !strings.Contains(next, "could not be restored after "+t.Name()) || !strings.Contains(next, cause) {
		t.Errorf("the next test ends with %q", next)
	}
}

func TestNodeWhoseRestartHasFailedIsRestored(t *testing.T) {
	options := yakttest.Options{Binary: filepath.Join(t.TempDir(), "yakt")}
	install := func() {
		if err := os.Symlink(harness.Binary(t), options.Binary); err != nil {
			t.Fatal(err)
		}
	}
	install()
	shared := startShared(t, options)

	t.Run("cannot restart", func(t *testing.T) {
		os.Remove(options.Binary)
		if fatalMessage(t, func(t testing.TB) { shared.Use(t).Restart(1) }) == "" {
			t.Error("the test continues")
		}
		install()
	})
	shared.Use(t).Leader()
}

func TestMistakeOfOneTestDoesNotSpoilTheSharedCluster(t *testing.T) {
	t.Parallel()
	shared := startShared(t, yakttest.Options{})
	t.Run("kills a node that does not exist", func(t *testing.T) {
		if fatalMessage(t, func(t testing.TB) { shared.Use(t).Kill(7) }) == "" {
			t.Error("the test continues")
		}
	})
	create(t, shared.Use(t), "orders")
}
