package yakttest

// This file finds or builds the yakt program.

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"runtime"
	"strings"
	"sync"
)

// findBinary returns the path of the program, as Options.Binary describes.
func findBinary(chosen string) (string, error) {
	// A program that was chosen is never replaced by another one, because a test would then pass with the wrong release.
	if chosen = cmp.Or(chosen, os.Getenv("YAKT_BINARY")); chosen != "" {
		path, err := exec.LookPath(chosen)
		if err != nil {
			return "", fmt.Errorf("Options.Binary or YAKT_BINARY names no program: %w", err)
		}
		return filepath.Abs(path) // A test may change its directory before a restart.
	}
	// A module that imports this package has pinned a release, which need not be the one on the PATH.
	if path, err := exec.LookPath("yakt"); err == nil && !isImportedWithSource() {
		return path, nil
	}

	path, err := buildOnce()
	if err != nil && isImportedWithSource() {
		return "", fmt.Errorf("cannot build the program yakt; set YAKT_BINARY to the path of one: %w", err)
	}
	if err != nil {
		return "", fmt.Errorf("the program yakt is not on the PATH; install it, or set YAKT_BINARY to its path\n"+
			"It cannot be built from source either: %w", err)
	}
	return path, nil
}

// isImportedWithSource reports whether this package is part of the module yakt, and the rest of that module is available.
var isImportedWithSource = sync.OnceValue(func() bool {
	if reflect.TypeFor[Options]().PkgPath() != "yakt/integration/yakttest" {
		return false
	}
	_, err := sourceDir()
	return err == nil
})

var buildOnce = sync.OnceValues(build)

// build compiles the program from the module yakt, which a copy of this folder lacks. The program stays in the user's cache
// directory, where Go replaces it only if the source has changed.
func build() (string, error) {
	source, err := sourceDir()
	if err != nil {
		return "", err
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	sourceHash := sha256.Sum256([]byte(source))
	dir := filepath.Join(cache, "yakt", "yakttest", fmt.Sprintf("%x", sourceHash[:8]))
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}

	binary := filepath.Join(dir, "yakt")
	if runtime.GOOS == "windows" {
		binary += ".exe"
	}
	// It is built in its own module, so it gets the dependencies that it was tested with, and adds none to the caller's.
	cmd := exec.Command("go", "build", "-mod=readonly", "-buildvcs=false", "-race=false", "-o", binary, "./cmd/yakt")
	cmd.Dir = source
	// With its temporary files beside the program, Go replaces the program in one rename. Another package's tests, which
	// run in parallel, thus never start half of it.
	cmd.Env = append(cmd.Environ(), "CGO_ENABLED=0", "GOWORK=off", "GOTMPDIR="+dir)
	if output, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("go build in %s: %w\n%s", source, err, output)
	}
	return binary, nil
}

// sourceDir returns the directory of the module yakt, as the module under test resolves it.
func sourceDir() (string, error) {
	var problems strings.Builder
	cmd := exec.Command("go", "list", "-m", "-f", "{{.Dir}}", "yakt")
	cmd.Dir = packageDir
	cmd.Stderr = &problems
	output, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("go list -m yakt: %w\n%s", err, &problems)
	}

	dir := strings.TrimSpace(string(output))
	if dir == "" {
		return "", errors.New("a vendor directory does not contain the program's source")
	}
	return dir, nil
}

// packageDir is the directory of the package under test, from before a test can change it. An error leaves it empty, which
// means the current directory.
var packageDir, _ = os.Getwd()
