//go:build unix

package jvm

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func someRelease(t *testing.T) Release {
	release, err := FindRelease(folderWith(t, "kafka_2.13-4.4.0.jar"))
	if err != nil {
		t.Fatal(err)
	}
	return release
}

func mustFindArchive(t *testing.T, cache string, java Java, release Release) Archive {
	t.Helper()
	archive, err := FindArchive(cache, java, release)
	if err != nil {
		t.Fatal(err)
	}
	return archive
}

// option returns the value of one of a command's options.
func option(cmd *exec.Cmd, prefix string) string {
	for _, arg := range cmd.Args {
		if value, found := strings.CutPrefix(arg, prefix); found {
			return value
		}
	}
	return ""
}

// dump stands in for the JVM that writes an archive.
func dump(cmd *exec.Cmd) error {
	return os.WriteFile(option(cmd, "-XX:SharedArchiveFile="), []byte("classes"), 0o444)
}

func newCache(t *testing.T) string { return filepath.Join(t.TempDir(), "cache") }

func TestArchiveIsUsedOnlyWhenItIsComplete(t *testing.T) {
	archive := mustFindArchive(t, newCache(t), Java{}, someRelease(t))
	killed := errors.New("killed")
	if err := archive.Write(nil, func(cmd *exec.Cmd) error { return errors.Join(dump(cmd), killed) }); !errors.Is(err, killed) {
		t.Fatalf("a writer that is killed: %v", err)
	}
	if options := archive.Use(); options != nil {
		t.Fatalf("after that, a JVM gets %q", options)
	}

	mustNotRun := func(*exec.Cmd) error { return errors.New("a second JVM writes the archive") }
	err := archive.Write(nil, func(cmd *exec.Cmd) error {
		err := dump(cmd)
		if options := archive.Use(); options != nil {
			t.Errorf("while it is written, a JVM gets %q", options)
		}
		return errors.Join(err, archive.Write(nil, mustNotRun))
	})
	if err := errors.Join(err, archive.Write(nil, mustNotRun)); err != nil || archive.Use() == nil {
		t.Errorf("a JVM gets %q: %v", archive.Use(), err)
	}
}

func TestEachJavaAndEachJarHasItsOwnArchiveAndOldOnesGo(t *testing.T) {
	cache, release := newCache(t), someRelease(t)
	var archives []Archive
	for i := range keptArchives + 1 {
		if i%2 == 1 {
			write(t, release.jars[0], strings.Repeat("x", i))
		}
		archive := mustFindArchive(t, cache, Java{build: fmt.Sprint(i / 2)}, release)
		if archive.Use() != nil {
			t.Fatalf("variant %d gets the archive of another", i)
		}
		longAgo := time.Unix(int64(i+1), 0)
		if err := errors.Join(archive.Write(nil, dump), os.Chtimes(archive.path, longAgo, longAgo)); err != nil {
			t.Fatal(err)
		}
		archives = append(archives, archive)
		archives[0].Use()
	}

	for i, archive := range archives {
		if isKept := archive.Use() != nil; isKept != (i != 1) {
			t.Errorf("archive %d is kept: %v; only the one that was unused the longest should go", i, isKept)
		}
	}
}

func TestListsOfRunningJVMsAreMerged(t *testing.T) {
	dir := t.TempDir()
	lists := []string{filepath.Join(dir, "1"), filepath.Join(dir, "2")}
	write(t, lists[0], "a/A id: 0\nb/B id: 1\n@lambda-proxy a/A run\nc/Unfini")
	write(t, lists[1], "a/A id: 0\nd/D id: 1\ne/E id: 2 super: 0 source: plugin.jar\n")
	if got, err := mergeLists(lists); err != nil || got != "a/A\nb/B\n@lambda-proxy a/A run\nd/D\n" {
		t.Errorf("got %q: %v", got, err)
	}
}

func TestCacheThatOthersCanChangeIsRefused(t *testing.T) {
	const stranger = 54321
	type change func(parent, cache string) error
	cases := map[string]change{
		"usable: private":              func(_, _ string) error { return nil },
		"usable: below a sticky one":   func(parent, _ string) error { return os.Chmod(parent, 0o777|fs.ModeSticky) },
		"refused: open":                func(_, cache string) error { return os.Chmod(cache, 0o707) },
		"refused: open, though sticky": func(_, cache string) error { return os.Chmod(cache, 0o777|fs.ModeSticky) },
		"refused: below an open one":   func(parent, _ string) error { return os.Chmod(parent, 0o707) },
		"refused: a link to an open one": func(parent, cache string) error {
			open := filepath.Join(parent, "open")
			return errors.Join(os.Mkdir(open, 0o700), os.Chmod(open, 0o707), os.Remove(cache), os.Symlink(open, cache))
		},
	}
	if os.Geteuid() == 0 { // Only root can give a file away.
		cases["refused: of another user"] = func(_, cache string) error { return os.Chown(cache, stranger, 0) }
		cases["refused: below that of another user"] = func(parent, _ string) error { return os.Chown(parent, stranger, 0) }
		cases["usable: open to the user's own group"] = func(_, cache string) error { return os.Chmod(cache, 0o770) }
		cases["refused: open to another group"] = func(_, cache string) error {
			return errors.Join(os.Chown(cache, 0, stranger), os.Chmod(cache, 0o770))
		}
	}

	release := someRelease(t)
	for name, apply := range cases {
		cache := newCache(t)
		if err := errors.Join(os.Mkdir(cache, 0o700), apply(filepath.Dir(cache), cache)); err != nil {
			t.Fatal(err)
		}
		if _, err := FindArchive(cache, Java{}, release); (err == nil) != strings.HasPrefix(name, "usable") {
			t.Errorf("%s: %v", name, err)
		}
	}
}
