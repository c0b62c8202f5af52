package quorum

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// filesIn returns the paths of all files below a directory.
func filesIn(t *testing.T, dir string) (paths []string) {
	t.Helper()
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			paths = append(paths, path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return paths
}

// deleteFiles deletes the files with a suffix below a directory, as a job that cleans up does.
func deleteFiles(t *testing.T, dir, suffix string) {
	t.Helper()
	for _, path := range filesIn(t, dir) {
		if !strings.HasSuffix(path, suffix) {
			continue
		}
		if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
			t.Fatal(err)
		}
	}
}

// replaceDir makes a directory a copy of another one.
func replaceDir(t *testing.T, dir, with string) {
	t.Helper()
	if err := errors.Join(os.RemoveAll(dir), os.CopyFS(dir, os.DirFS(with))); err != nil {
		t.Fatal(err)
	}
}

// startOrRefusal starts a node. It returns the output of one that refuses, and "" once it is up.
func startOrRefusal(t *testing.T, y *harness.Yakt) (refusal string) {
	t.Helper()
	y.Launch()
	harness.Eventually(t, stepTimeout, "the node is up or has ended", func() error {
		select {
		case <-y.Process().Exited():
			refusal = "it has ended: " + y.Process().Output().String()
		default:
			if harness.BannerField(y.Process().Output().String(), "cluster id") == "" {
				return errors.New("it is starting")
			}
		}
		return nil
	})
	return refusal
}

// namesFile reports whether a text has the name of a file, or a pattern that matches it.
func namesFile(text, path string) bool {
	for word := range strings.FieldsSeq(text) {
		if matches, _ := filepath.Match(word, path); matches {
			return true
		}
	}
	return strings.Contains(text, filepath.Base(path))
}

// snapshotOften makes a node take a snapshot every few topics.
const snapshotOften = "metadata.log.max.record.bytes.between.snapshots=1000"

// startWithSnapshots starts a quorum, and creates enough topics for several snapshots.
func startWithSnapshots(t *testing.T) (*harness.Quorum, *creator) {
	t.Helper()
	q := harness.ListedQuorum(t)
	for _, y := range q.Nodes {
		y.Configure(t, snapshotOften)
	}
	q.StartAll(t)
	waitRegistered(t, q)
	register(t, q, 0, 101)
	c := &creator{client: newClient(t, q)}
	for range 20 {
		c.create(t)
	}
	c.check(t, q)
	return q, c
}

// TestNoLostFileLosesAChange deletes and empties each file of a voter that shares the latest change with only one other.
// It then starts that voter beside the one that lacks the change. YAKT_BINARY selects another build.
func TestNoLostFileLosesAChange(t *testing.T) {
	tier.Soak(t, "quorum")
	t.Parallel()
	q, c := startWithSnapshots(t)
	victim, witness, lagging := q.Nodes[0], q.Nodes[1], q.Nodes[2]

	// The restart moves the earlier changes into a table. Without further snapshots, only the log gets the last one.
	victim.Stop(t)
	victim.Configure(t, "metadata.log.max.record.bytes.between.snapshots=1000000")
	victim.Start(t)
	q.WaitVoters(t, 3)
	lagging.Stop(t)
	c.create(t)
	latest := c.names[len(c.names)-1]
	victim.Kill()
	witness.Kill()
	replaceDir(t, victim.Dir+".whole", victim.Dir)
	replaceDir(t, lagging.Dir+".whole", lagging.Dir)

	try := func(how, path string, harm func() error) {
		t.Run(how+" "+filepath.Base(path), func(t *testing.T) {
			defer replaceDir(t, victim.Dir, victim.Dir+".whole")
			defer replaceDir(t, lagging.Dir, lagging.Dir+".whole")
			defer victim.Kill()
			defer lagging.Kill()
			if err := harm(); err != nil {
				t.Fatal(err)
			}

			if refusal := startOrRefusal(t, victim); refusal != "" {
				if !namesFile(refusal, path) {
					t.Errorf("the node does not name the file; %s", refusal)
				}
				return
			}
			lagging.Start(t)
			victim.WaitReady(t)
			harness.Eventually(t, stepTimeout, "the victim has caught up", func() error {
				state, err := q.Describe(t.Context())
				if err == nil && victim.MustMetadata(t).Epoch != state.LeaderEpoch {
					err = errors.New("it has no record of this leader yet")
				}
				return err
			})
			if _, found := victim.MustMetadata(t).Topic(latest); !found {
				t.Errorf("the acknowledged topic %s is lost", latest)
			}
		})
	}

	replaceDir(t, victim.Dir, victim.Dir+".whole") // A copy has no read-only files.
	for _, path := range filesIn(t, victim.Dir) {
		try("delete", path, func() error { return os.Remove(path) })
		if info, err := os.Stat(path); err == nil && info.Size() > 0 {
			try("empty", path, func() error { return os.Truncate(path, 0) })
		}
	}
}

// backUpUnconfirmed takes a backup that must say where it comes from, and returns its file.
func backUpUnconfirmed(t *testing.T, source string, flags ...string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "rescued.backup")
	out, status := yakt(t, append([]string{"backup", file, "--timeout", "1s"}, flags...)...)
	if status != 0 || !strings.Contains(out, "docs/recover/disasters.md") || !strings.Contains(out, source) {
		t.Fatalf("expected a backup from %q, got status %d:\n%s", source, status, out)
	}
	return file
}

// restoreQuorum follows the manual: node 1 gets the backup, and the others join it with empty directories.
func restoreQuorum(t *testing.T, q *harness.Quorum, file string) {
	t.Helper()
	for _, y := range q.Nodes {
		if err := os.RemoveAll(y.Dir); err != nil {
			t.Fatal(err)
		}
	}
	succeed(t, "restore", file, "-d", q.Nodes[0].Dir, "-i", "1", "-a", q.Nodes[0].Addr, "--yes")
	for _, y := range q.Nodes {
		y.Launch()
	}
	q.WaitVoters(t, len(q.Nodes))
}

func TestOnlyVoterOutlivesItsFiles(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	y := harness.StartYakt(t)
	q := &harness.Quorum{Nodes: []*harness.Yakt{y}}
	register(t, q, 0, 101)
	c := &creator{client: newClient(t, q)}
	c.create(t)

	// At first it is stopped, and loses only the manifest. The other files still have each change.
	y.Stop(t)
	manifests, _ := filepath.Glob(filepath.Join(y.Dir, "raft", "MANIFEST-*"))
	for _, path := range manifests {
		deleteFiles(t, y.Dir, path)
	}
	if refusal := startOrRefusal(t, y); !strings.Contains(refusal, "yakt backup FILE --dir") {
		t.Fatalf("expected a refusal with a remedy, got %q", refusal)
	}
	restoreQuorum(t, q, backUpUnconfirmed(t, y.Dir, "--dir", y.Dir))
	c.create(t)

	deleteFiles(t, y.Dir, "")
	awaitStatus(t, y, "CONTROLLER_FILES_LOST")
	if err := y.Ready(); err == nil || !strings.Contains(err.Error(), y.Dir) {
		t.Errorf("/readyz says %v", err)
	}
	if _, err := y.Get("/livez"); err != nil {
		t.Errorf("a supervisor would end the process: %v", err)
	}
	file := backUpUnconfirmed(t, "the memory of controller 1", "--server", y.Addr)
	y.Stop(t)
	restoreQuorum(t, q, file)
	c.create(t)
	c.check(t, q)
}

// TestQuorumWithoutItsLogsContinuesFromASnapshot deletes the write-ahead logs of all voters. Their databases then know
// nothing of the snapshots.
func TestQuorumWithoutItsLogsContinuesFromASnapshot(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	q, c := startWithSnapshots(t)
	first := q.Nodes[0]
	end := first.MustMetadata(t).Offset
	filler := &creator{client: c.client, names: c.names}
	harness.Eventually(t, stepTimeout, "a snapshot has the topics", func() error {
		filler.create(t)
		snapshots, _ := filepath.Glob(filepath.Join(first.Dir, "*", "*.checkpoint"))
		if len(snapshots) == 0 || filepath.Base(snapshots[len(snapshots)-1]) < fmt.Sprintf("%020d", end+1) {
			return fmt.Errorf("there are only %v", snapshots)
		}
		return nil
	})

	for _, y := range q.Nodes {
		y.Kill()
		deleteFiles(t, y.Dir, ".log")
	}
	if out, status := yakt(t, "quorum", "recover", first.Dir, "--yes"); status == 0 || !strings.Contains(out, "--dir") {
		t.Fatalf("expected a refusal with a remedy, got status %d:\n%s", status, out)
	}
	restoreQuorum(t, q, backUpUnconfirmed(t, first.Dir, "--dir", first.Dir))
	c.check(t, q)
}

// TestBackupWithoutAMajority asks nodes that have restarted alone, and so have not applied their logs.
func TestBackupWithoutAMajority(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	q := harness.ListedQuorum(t)
	q.StartAll(t)
	waitRegistered(t, q)
	register(t, q, 0, 101)
	c := &creator{client: newClient(t, q)}
	c.create(t)
	c.check(t, q)
	down, current, lagging := q.Nodes[0], q.Nodes[1], q.Nodes[2]
	lagging.Stop(t)
	c.create(t)
	down.Kill()
	current.Kill()

	current.Launch()
	current.WaitUp(t)
	file := backUpUnconfirmed(t, "controller 2", "--server", down.Addr+","+current.Addr)
	series := t.TempDir()
	out, status := yakt(t, "backup", series, "--keep", "2", "--server", current.Addr, "--timeout", "1s")
	if status == 0 || len(filesIn(t, series)) != 1 {
		t.Errorf("a scheduled backup must be saved, and fail; got status %d:\n%s", status, out)
	}
	current.Kill()

	if out, status := yakt(t, "backup", file, "--dir", lagging.Dir); status == 0 || !strings.Contains(out, "another file name") {
		t.Errorf("an older copy must not replace the backup; got status %d:\n%s", status, out)
	}
	restoreQuorum(t, q, file)
	c.check(t, q)
}
