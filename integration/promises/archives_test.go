package promises

import (
	"encoding/json"
	"flag"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

var rewrite = flag.Bool("rewrite", false, "build the releases that -run selects, and let them write their archives")

// A format is one kind of stored data. Its check runs on the archive of each release, and on what the previous one has just written.
type format struct {
	// name is that of its folder in an archive.
	name string
	// since is the first release that stores it.
	since string
	// before is the first release that no longer does, if there is one.
	before string
	// write lets s.release store the data in s, and saves what today's program must find there.
	write func(t *testing.T, s sample)
	// check opens the data with today's program. It must pass at any date.
	check func(t *testing.T, s sample)
}

// formats contains all that the archives have. After you add one, rewrite the archives of the releases that store it.
var formats = []format{
	dataDirectory, goals, policies, exemptions, verdict, takeOver, rollback, combinedCopy, scriptedFormat, scriptedDirectory,
	recoveryWait, uncleanRestart, deferredAssignment, fileRecord, demotion, shutdownDelay, suspension,
	departure, unreviewedRestore, restoreWait, automaticMinimum, heldMinimum, diskDrain, suspendedCordon, devFolder,
}

// TestArchiveOfEachReleaseOpensWhole needs neither git nor a build of a release, unless -rewrite is set.
func TestArchiveOfEachReleaseOpensWhole(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	for _, commit := range harness.ReleasesFrom(firstReleased) {
		t.Run(commit, func(t *testing.T) {
			t.Parallel()
			if *rewrite {
				writeArchive(t, commit)
			}
			dir := harness.Unpack(t, archiveOf(commit))
			for _, f := range formatsOf(commit) {
				t.Run(f.name, func(t *testing.T) { f.check(t, sample{commit: commit, dir: filepath.Join(dir, f.name)}) })
			}
		})
	}
}

func TestEachReleaseHasAnArchive(t *testing.T) {
	for _, commit := range harness.ReleasesFrom(firstReleased) {
		if _, err := os.Stat(archiveOf(commit)); err != nil {
			t.Errorf("%v; docs/design/tested.md has the command that writes it", err)
		}
	}
}

func archiveOf(commit string) string { return filepath.Join("testdata", "archives", commit+".tar.gz") }

func formatsOf(commit string) []format {
	return slices.DeleteFunc(slices.Clone(formats), func(f format) bool {
		return !isSince(commit, f.since) || (f.before != "" && isSince(commit, f.before))
	})
}

// writeArchive lets a release write all its formats. A -run that selects only some formats cannot shorten the archive.
func writeArchive(t *testing.T, commit string) {
	dir := harness.TempDir(t)
	for _, f := range formatsOf(commit) {
		f.written(t, commit, filepath.Join(dir, f.name))
	}
	if t.Failed() {
		t.FailNow()
	}
	harness.Pack(t, dir, archiveOf(commit))
}

// written builds a release, and lets it write the format in a new directory.
func (f format) written(t *testing.T, commit, dir string) sample {
	must(t, os.Mkdir(dir, 0o700))
	s := sample{commit: commit, dir: dir, release: programOf(t, commit)}
	f.write(t, s)
	return s
}

// checkLive checks the format as a build of the previous release writes it.
func (f format) checkLive(t *testing.T) {
	f.check(t, f.written(t, previous, newDir(t)))
}

// A sample is a directory with what one release has written in one format.
type sample struct {
	commit, dir string
	// release is the program of the commit. It is empty if the sample comes from an archive.
	release program
}

// isLive reports whether the release has just written the sample, and can open it again.
func (s sample) isLive() bool { return s.release != "" }

func (s sample) path(names ...string) string { return filepath.Join(s.dir, filepath.Join(names...)) }

// node returns the data directory of a sample that has only one.
func (s sample) node() string { return s.path("node") }

// kill ends a node of the release. For an archive, the node then runs once more and stores the address nowhere, because a node that
// starts at a new address may call its former one.
func (s sample) kill(t *testing.T, y *harness.Yakt, properties ...string) {
	y.Kill()
	if *rewrite {
		s.release.serveHidden(t, y.Dir, properties...).Kill()
	}
}

// save keeps an expected result for the check.
func (s sample) save(t *testing.T, name, text string) {
	must(t, os.WriteFile(s.path(name+".txt"), []byte(text), 0o600))
}

func (s sample) load(t *testing.T, name string) string { return readFile(t, s.path(name+".txt")) }

func (s sample) saveNames(t *testing.T, name string, n names) {
	text, err := json.MarshalIndent(slices.Sorted(maps.Keys(n)), "", "")
	must(t, err)
	s.save(t, name, string(text))
}

func (s sample) loadNames(t *testing.T, name string) names {
	var list []string
	must(t, json.Unmarshal([]byte(s.load(t, name)), &list))
	n := names{}
	for _, name := range list {
		n[name] = true
	}
	return n
}

// addr returns a reserved address that is the same for write and check. It is in a JSON file, so that harness.Unpack replaces it
// as it does in the notes of the release.
func (s sample) addr(t *testing.T, name string) (addr string) {
	file := s.path(name + ".addr.json")
	if _, err := os.Stat(file); os.IsNotExist(err) {
		must(t, os.WriteFile(file, []byte(`"`+harness.FreeAddr(t)+`"`), 0o600))
	}
	must(t, json.Unmarshal([]byte(readFile(t, file)), &addr))
	return addr
}

// copyDir returns a copy of a directory, at a path that does not exist yet.
func copyDir(t *testing.T, from, to string) string {
	must(t, os.CopyFS(to, os.DirFS(from)))
	return to
}
