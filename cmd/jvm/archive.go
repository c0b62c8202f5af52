package jvm

// This file keeps class data archives. Most of a broker's start goes into loading and verifying classes, which a JVM skips for
// those in an archive. A first run records which classes it loads, and a further JVM then writes the archive.

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
)

const (
	archiveSuffix = ".jsa"
	// keptArchives limits the size of a cache, because each update of Java or Kafka needs a new archive.
	keptArchives = 6
)

// An Archive is the place in a cache for the classes of one release and one Java. The file may not exist yet.
type Archive struct {
	path    string
	java    Java
	release Release
}

// FindArchive returns the archive in a cache directory, which it creates if necessary. A JVM runs the code in an archive
// unchecked, so FindArchive refuses a directory that another user could change.
func FindArchive(cache string, java Java, release Release) (Archive, error) {
	if err := os.MkdirAll(cache, 0o700); err != nil {
		return Archive{}, err
	}
	// The JVM gets the path that was checked, without any link that could be redirected later.
	cache, err := filepath.EvalSymlinks(cache)
	if err == nil {
		cache, err = filepath.Abs(cache)
	}
	if err == nil {
		err = checkPrivate(cache)
	}
	if err != nil {
		return Archive{}, err
	}
	if strings.ContainsRune(cache, filepath.ListSeparator) {
		return Archive{}, fmt.Errorf("a JVM would split the path %s at the %q", cache, filepath.ListSeparator)
	}

	// A JVM ignores an archive if any of these differs.
	key := sha256.New()
	fmt.Fprintln(key, java.Path, java.build)
	for _, jar := range release.jars {
		info, err := os.Stat(jar)
		if err != nil {
			return Archive{}, err
		}
		fmt.Fprintln(key, jar, info.Size(), info.ModTime().Unix())
	}
	name := fmt.Sprintf("%x%s", key.Sum(nil)[:12], archiveSuffix)
	return Archive{path: filepath.Join(cache, name), java: java, release: release}, nil
}

// Use returns the options with which a JVM maps the archive, or nil if that does not exist yet. The JVM also needs the
// release's ClassPath. One that cannot use the archive loads the jars, and says nothing.
func (a Archive) Use() []string {
	now := time.Now()
	if err := os.Chtimes(a.path, now, now); errors.Is(err, fs.ErrNotExist) { // The time protects it from prune.
		return nil
	}
	return []string{"-XX:SharedArchiveFile=" + a.path, "-Xlog:cds*=off"}
}

// RecordClasses returns the option with which a JVM lists the classes that it loads in a file, for Write.
func RecordClasses(list string) string { return "-XX:DumpLoadedClassList=" + list }

// Write creates the archive with the classes in some lists, whose JVMs may still be running. It takes some seconds, and calls
// run for its one JVM. It does nothing if the archive exists, or if another process is writing to the cache.
func (a Archive) Write(lists []string, run func(*exec.Cmd) error) error {
	err := WriteCache(filepath.Dir(a.path), func(work string) error { return a.writeIn(work, lists, run) })
	if errors.Is(err, ErrCacheInUse) {
		return nil
	}
	return err
}

func (a Archive) writeIn(work string, lists []string, run func(*exec.Cmd) error) error {
	if a.Use() != nil {
		return nil
	}

	classes, err := mergeLists(lists)
	if err != nil {
		return err
	}
	list, part := filepath.Join(work, "classes"), filepath.Join(work, "archive")
	if err := os.WriteFile(list, []byte(classes), 0o600); err != nil {
		return err
	}
	dump := a.java.Command(context.Background(), "-Xshare:dump", "-XX:SharedClassListFile="+list, "-XX:SharedArchiveFile="+part,
		"-Xmx1g", "-cp", a.release.ClassPath())
	if err := run(dump); err != nil {
		return err
	}

	// A JVM crashes on a truncated archive. So the file gets its name only when all of it is on the disk.
	if err := syncFile(part); err != nil {
		return err
	}
	if err := os.Rename(part, a.path); err != nil {
		return err
	}
	prune(filepath.Dir(a.path))
	return nil
}

// classID matches the number that a list gives a class. It is valid only within that list.
var classID = regexp.MustCompile(` id: \d+`)

// mergeLists returns one list with the classes of several.
func mergeLists(lists []string) (string, error) {
	var merged strings.Builder
	seen := map[string]bool{}
	for _, list := range lists {
		content, err := os.ReadFile(list)
		if err != nil {
			return "", err
		}
		for line := range strings.Lines(string(content)) {
			isComplete := strings.HasSuffix(line, "\n")
			needsIDs := strings.Contains(line, " source: ") // The class belongs to a loader of the application.
			line = classID.ReplaceAllString(line, "")
			if isComplete && !needsIDs && !seen[line] {
				seen[line] = true
				merged.WriteString(line)
			}
		}
	}
	return merged.String(), nil
}

// syncFile makes a file durable, and leaves it to its owner alone. The JVM has created it read-only.
func syncFile(path string) error {
	if err := os.Chmod(path, 0o600); err != nil {
		return err
	}
	file, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	return errors.Join(file.Sync(), file.Close())
}

// prune deletes all archives but those that were used last. A running JVM keeps what it has mapped. After an error, the
// next call tries again.
func prune(cache string) {
	var archives []fs.FileInfo
	entries, _ := os.ReadDir(cache)
	for _, entry := range entries {
		if info, err := entry.Info(); err == nil && strings.HasSuffix(entry.Name(), archiveSuffix) {
			archives = append(archives, info)
		}
	}

	slices.SortFunc(archives, func(a, b fs.FileInfo) int { return b.ModTime().Compare(a.ModTime()) })
	for _, old := range archives[min(keptArchives, len(archives)):] {
		os.Remove(filepath.Join(cache, old.Name()))
	}
}
