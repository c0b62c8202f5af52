package harness

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// WallClock is the path of a file that says by how much the wall clock of some processes is wrong.
// They run a program of BinaryWithWallClock, or preload WallClockLibrary. The machine's clock stays.
type WallClock string

// Variable returns the entry for the environment of such a process. Call Set before it starts.
func (c WallClock) Variable() string { return "TEST_WALL_CLOCK=" + string(c) }

// Set makes the clock jump, so that it is ahead of the real one by whole seconds.
func (c WallClock) Set(ahead time.Duration) error {
	f, err := os.OpenFile(string(c), os.O_WRONLY|os.O_CREATE, 0o644) // processes have mapped it, so never truncate it
	if err != nil {
		return err
	}
	return errors.Join(binary.Write(f, binary.NativeEndian, int64(ahead/time.Second)), f.Close())
}

// wallClockSource returns the path of a file with the code of the hooks.
func wallClockSource(t testing.TB, name string) string {
	t.Helper()
	root, err := moduleRoot()
	if err != nil {
		t.Fatal(err)
	}
	return filepath.Join(root, "integration", "harness", "testdata", "wallclock", name)
}

// BinaryWithWallClock builds the program of a commit, or of this checkout if commit is empty, so that
// it needs and obeys a [WallClock]. An overlay adds the hook to package main, so all other packages
// come from Go's build cache. The hook exists for Linux on amd64.
func BinaryWithWallClock(t testing.TB, commit string) string {
	t.Helper()
	root, err := moduleRoot()
	if err != nil {
		t.Fatal(err)
	}
	build := Go(root, "build")
	if commit != "" {
		build = GoIn(t, commit, "build")
	}
	added := map[string]string{}
	for _, name := range []string{"wallclock.go", "wallclock_amd64.s"} {
		added[filepath.Join(build.Dir, "cmd", "yakt", name)] = wallClockSource(t, name)
	}
	description, err := json.Marshal(map[string]map[string]string{"Replace": added})
	if err != nil {
		t.Fatal(err)
	}
	dir := TempDir(t)
	overlay, program := filepath.Join(dir, "overlay.json"), filepath.Join(dir, "yakt")
	write(t, overlay, description)
	build.Args = append(build.Args, "-overlay", overlay, "-o", program, "./cmd/yakt")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("build with a wall clock for tests: %v\n%s", err, out)
	}
	return program
}

// WallClockLibrary compiles a library for LD_PRELOAD, with which a JVM obeys a [WallClock].
func WallClockLibrary(t testing.TB) string {
	t.Helper()
	source, library := wallClockSource(t, "preload.c"), filepath.Join(TempDir(t), "wallclock.so")
	if out, err := runIn(t, "", "gcc", "-shared", "-fPIC", "-o", library, source, "-ldl"); err != nil {
		t.Fatalf("compile a wall clock for tests: %v\n%s", err, out)
	}
	return library
}
