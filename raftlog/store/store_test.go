package store

import (
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/hashicorp/raft"
)

// openTest opens a database on a disk in memory. Failures go to the returned channel.
func openTest(t testing.TB, fs vfs.FS) (*Store, chan error) {
	t.Helper()
	failed := make(chan error, 8)
	must(MakeDir(fs, "raft"))
	s, err := Open(fs, "raft", nil, slog.New(slog.DiscardHandler), func(err error) { failed <- err })
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close() })
	return s, failed
}

// entry returns an entry whose data is one letter: a for index 1, b for index 2, and so on.
func entry(index uint64) *raft.Log {
	return &raft.Log{Index: index, Term: 1, Data: []byte{'a' - 1 + byte(index)}}
}

// fill appends the entries 1 to n.
func fill(t *testing.T, s *Store, n uint64) {
	t.Helper()
	for index := range n {
		if err := s.StoreLog(entry(index + 1)); err != nil {
			t.Fatal(err)
		}
	}
}

// checkLog compares the ends of the log, in memory and after a restart.
func checkLog(t *testing.T, fs vfs.FS, s *Store, first, last uint64) {
	t.Helper()
	for _, when := range []string{"now", "after a restart"} {
		haveFirst, _ := s.FirstIndex()
		haveLast, _ := s.LastIndex()
		if haveFirst != first || haveLast != last {
			t.Errorf("%s the log has entries %d to %d instead of %d to %d", when, haveFirst, haveLast, first, last)
		}
		if err := s.Scan(first, last, func(uint64, uint64, raft.LogType, []byte) error { return nil }); err != nil {
			t.Errorf("%s: %v", when, err)
		}
		if when == "now" {
			if err := s.Close(); err != nil {
				t.Fatal(err)
			}
			reopened, err := OpenReadOnly(fs, "raft", nil)
			if err != nil {
				t.Fatal(err)
			}
			defer reopened.Close()
			s = reopened
		}
	}
}

func TestReadReturnsWholeEntriesUpToALimit(t *testing.T) {
	s, _ := openTest(t, vfs.NewMem())
	fill(t, s, 5)
	for _, c := range []struct {
		out      string
		indexes  []uint64
		maxBytes int
		want     string
		taken    int
	}{
		{"", []uint64{2}, 100, "b", 1},
		{"", []uint64{2}, 0, "b", 1}, // at least one entry
		{"x", []uint64{2}, 1, "x", 0},
		{"x", []uint64{2}, 2, "xb", 1},
		{"", []uint64{1, 3, 4}, 100, "acd", 3},
		{"", []uint64{1, 3, 4}, 2, "ac", 2},
		{"", []uint64{1, 3, 4}, 0, "a", 1},
	} {
		out, taken, err := s.Read([]byte(c.out), c.indexes, c.maxBytes)
		if string(out) != c.want || taken != c.taken || err != nil {
			t.Errorf("%+v: %q, %d, %v", c, out, taken, err)
		}
	}
	for _, indexes := range [][]uint64{{6}, {5, 6}} {
		if _, _, err := s.Read(nil, indexes, 100); err != raft.ErrLogNotFound {
			t.Errorf("%d: %v", indexes, err)
		}
	}
}

// TestCompactionKeepsTheLogOfTheOldestSnapshot covers the ranges in which raft deletes old entries.
func TestCompactionKeepsTheLogOfTheOldestSnapshot(t *testing.T) {
	fs := vfs.NewMem()
	s, _ := openTest(t, fs)
	fill(t, s, 9)
	for _, step := range []struct{ keepFrom, first uint64 }{{0, 1}, {4, 4}, {4, 4}, {6, 6}} {
		s.KeepFrom(step.keepFrom)
		if err := s.DeleteRange(1, 8); err != nil {
			t.Fatal(err)
		}
		if first, _ := s.FirstIndex(); first != step.first {
			t.Fatalf("KeepFrom(%d): the log begins at entry %d", step.keepFrom, first)
		}
	}
	checkLog(t, fs, s, 6, 9)
}

func TestTruncationDeletesTheEndOfTheLog(t *testing.T) {
	fs := vfs.NewMem()
	s, _ := openTest(t, fs)
	fill(t, s, 9)
	if err := s.DeleteRange(5, 9); err != nil {
		t.Fatal(err)
	}
	if err := s.StoreLog(entry(5)); err != nil {
		t.Fatal(err)
	}
	checkLog(t, fs, s, 1, 5)
}

func TestLogHasNoHoles(t *testing.T) {
	s, _ := openTest(t, vfs.NewMem())
	fill(t, s, 5)
	for name, f := range map[string]func() error{
		"append beyond the end": func() error { return s.StoreLog(entry(7)) },
		"append an old entry":   func() error { return s.StoreLog(entry(5)) },
		"delete in the middle":  func() error { return s.DeleteRange(3, 4) },
	} {
		if err := CatchPanic(f); err == nil {
			t.Errorf("%s: no panic", name)
		} else if !strings.HasPrefix(err.Error(), "raftlog: aborted: ") {
			t.Errorf("%s: the error does not say that the call was aborted: %v", name, err)
		}
	}
}

// TestInstalledSnapshotReplacesOldEntries covers a follower whose log the leader's snapshot
// replaces.
func TestInstalledSnapshotReplacesOldEntries(t *testing.T) {
	for _, c := range []struct {
		name                     string
		index, term, first, last uint64
		kind                     raft.LogType // of the entry at index
	}{
		{"the log has the entry", 3, 1, 1, 5, raft.LogCommand},
		{"the log has another entry", 3, 2, 3, 5, raft.LogNoop},
		{"the log is behind", 8, 2, 8, 8, raft.LogNoop},
	} {
		t.Run(c.name, func(t *testing.T) {
			fs := vfs.NewMem()
			s, _ := openTest(t, fs)
			fill(t, s, 5)
			if err := s.StoreSnapshotRow(c.index, c.term, "name", []byte("row")); err != nil {
				t.Fatal(err)
			}
			var got raft.Log
			if err := s.Entry(c.index, &got); err != nil || got.Term != c.term || got.Type != c.kind {
				t.Errorf("entry %d: %+v, %v", c.index, got, err)
			}
			rows := map[string]string{}
			err := s.SnapshotRows(func(name string, row []byte) error { rows[name] = string(row); return nil })
			if err != nil || len(rows) != 1 || rows["name"] != "row" {
				t.Errorf("rows: %q, %v", rows, err)
			}
			checkLog(t, fs, s, c.first, c.last)
		})
	}
}

func TestSnapshotThatOvertakesACompactionKeepsTheStartOfTheLog(t *testing.T) {
	fs := vfs.NewMem()
	s, _ := openTest(t, fs)
	fill(t, s, 5)
	s.KeepFrom(3)
	s.OnTrim = func() { must(s.StoreSnapshotRow(8, 2, "name", nil)) }
	must(s.DeleteRange(1, 4))
	checkLog(t, fs, s, 8, 8)
}

// TestVoteIsOneWrite checks that a crash leaves no half of a vote. raft stores its term and then
// its candidate.
func TestVoteIsOneWrite(t *testing.T) {
	disk := vfs.NewCrashableMem()
	s, _ := openTest(t, disk)
	must(s.SetUint64([]byte(voteTermName), 3))
	must(s.Set([]byte(voteCandidateName), []byte("node 1")))
	before := s.Metrics().Syncs
	must(s.SetUint64([]byte(voteTermName), 8))
	if got, _ := s.GetUint64([]byte(voteTermName)); got != 8 {
		t.Fatal(got)
	}
	half := disk.CrashClone(vfs.CrashCloneCfg{})
	must(s.Set([]byte(voteCandidateName), []byte("node 2")))
	if syncs := s.Metrics().Syncs - before; syncs != 1 {
		t.Fatalf("%d writes", syncs)
	}
	whole := disk.CrashClone(vfs.CrashCloneCfg{})
	for disk, want := range map[*vfs.MemFS]uint64{half: 3, whole: 8} {
		after, _ := openTest(t, disk)
		if got, err := after.GetUint64([]byte(voteTermName)); err != nil || got != want {
			t.Errorf("the term of the vote is %d instead of %d: %v", got, want, err)
		}
	}
}

// TestFirstFailureIsFinal checks that no write follows a failed sync, even if the disk works again.
func TestFirstFailureIsFinal(t *testing.T) {
	var broken atomic.Bool
	errDisk := errors.New("input/output error")
	s, failed := openTest(t, errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		sync := op.Kind == errorfs.OpFileSync || op.Kind == errorfs.OpFileSyncData || op.Kind == errorfs.OpFileSyncTo
		if sync && broken.Load() {
			return errDisk
		}
		return nil
	})))
	fill(t, s, 1)
	s.ReportFailures()
	broken.Store(true)
	ended := make(chan bool)
	go func() { // the place of raft's main goroutine
		returned := false
		defer func() { ended <- !returned }()
		s.StoreLog(entry(2))
		returned = true
	}()
	if !<-ended {
		t.Error("raft's goroutine continues after the failed write")
	}
	if err := <-failed; !strings.Contains(err.Error(), errDisk.Error()) || s.Err() != err {
		t.Errorf("reported %v, and Err returns %v", err, s.Err())
	}
	broken.Store(false)
	if err := s.SetValue(KeyAdmitted, []byte{1}); err == nil {
		t.Error("a write succeeded after the failure")
	}
	if len(failed) > 0 {
		t.Errorf("another report: %v", <-failed)
	}
}

// TestDamagedEntryFailsTheStore covers damage that appears after the check at start.
func TestDamagedEntryFailsTheStore(t *testing.T) {
	for name, read := range map[string]func(*Store) error{
		"Entry":                func(s *Store) error { return s.Entry(2, &raft.Log{}) },
		"Read one entry":       func(s *Store) error { _, _, err := s.Read(nil, []uint64{2}, 1); return err },
		"Read several entries": func(s *Store) error { _, _, err := s.Read(nil, []uint64{1, 2}, 1<<20); return err },
	} {
		s, failed := openTest(t, vfs.NewMem())
		s.ReportFailures()
		fill(t, s, 3)
		s.recent.clear() // The reads below must reach the database.
		must(database(s).Set(entryKey(2), make([]byte, 100), pebble.Sync))
		err := read(s)
		if err == nil || !strings.Contains(err.Error(), "entry 2 is damaged") {
			t.Errorf("%s: %v", name, err)
		}
		if reported := <-failed; reported != err || s.Err() != err {
			t.Errorf("%s: reported %v, and Err returns %v", name, reported, s.Err())
		}
	}
}

func TestClosedStoreRefusesReads(t *testing.T) {
	s, _ := openTest(t, vfs.NewMem())
	fill(t, s, 2)
	must(s.Close())
	_, _, err := s.Read(nil, []uint64{1}, 1)
	_, valueErr := s.Value(KeyAdmitted)
	for _, err := range []error{err, valueErr, s.Entry(1, &raft.Log{})} {
		if err != ErrClosed {
			t.Error(err)
		}
	}
	if err := s.GetLog(1, &raft.Log{}); err != raft.ErrLogNotFound { // an answer that raft expects
		t.Error(err)
	}
}

// TestEntriesShareNoSSTableWithOtherRows keeps the committed index from making the tables of entries overlap.
func TestEntriesShareNoSSTableWithOtherRows(t *testing.T) {
	s, _ := openTest(t, vfs.NewMem())
	s.RecordCommitted(1)
	fill(t, s, 3)
	must(database(s).Flush())

	levels, err := database(s).SSTables()
	must(err)
	tables := slices.Concat(levels...)
	if len(tables) != 2 {
		t.Errorf("the entries and the committed index are in %d tables, want one for each", len(tables))
	}
}

func TestDeletionOutsideTheLogDeletesNothing(t *testing.T) {
	fs := vfs.NewMem()
	s, _ := openTest(t, fs)
	must(s.StoreLogs(nil))
	must(s.DeleteRange(0, 9))
	must(s.StoreLogs([]*raft.Log{entry(3), entry(4), entry(5)}))
	s.KeepFrom(9)
	must(s.DeleteRange(1, 1))
	must(s.DeleteRange(7, 9))
	checkLog(t, fs, s, 3, 5)

	s, _ = openTest(t, fs)
	s.KeepFrom(9)
	must(s.DeleteRange(1, 3))
	checkLog(t, fs, s, 4, 5)

	s, _ = openTest(t, fs)
	s.KeepFrom(9)
	must(s.DeleteRange(4, 5))
	checkLog(t, fs, s, 0, 0)
}

func TestMissingEntryIsNeverReplacedByAnother(t *testing.T) {
	for _, missing := range []uint64{2, 3} {
		s, _ := openTest(t, vfs.NewMem())
		fill(t, s, 3)
		must(database(s).Delete(entryKey(missing), pebble.Sync))

		data, _, err := s.Read(nil, []uint64{1, 2, 3}, 100)
		if string(data) != "ab"[:missing-1] || err != raft.ErrLogNotFound || s.Err() != nil {
			t.Errorf("without entry %d, Read returns %q and %v, and the failure is %v", missing, data, err, s.Err())
		}
		var scanned []byte
		err = s.Scan(1, 3, func(_, _ uint64, _ raft.LogType, data []byte) error {
			scanned = append(scanned, data...)
			return nil
		})
		if string(scanned) != string(data) || err == nil {
			t.Errorf("without entry %d, Scan visits %q and returns %v", missing, scanned, err)
		}
	}
}

func TestEntryKeepsItsTimeAndExtensions(t *testing.T) {
	s, _ := openTest(t, vfs.NewMem())
	appendedAt := time.Unix(1_700_000_000, 5)
	must(s.StoreLog(&raft.Log{Index: 1, Term: 1, Data: []byte("a"), Extensions: []byte("x"), AppendedAt: appendedAt}))
	var got raft.Log
	if err := restart(t, s).GetLog(1, &got); err != nil || !got.AppendedAt.Equal(appendedAt) || string(got.Extensions) != "x" {
		t.Errorf("the entry is %+v with %v", got, err)
	}
}

// TestClosedStoreIsNotChecked prevents a panic of Pebble if a scrape or a check of the files comes during a stop.
func TestClosedStoreIsNotChecked(t *testing.T) {
	s := openInDataDir(t, vfs.NewMem(), "data")
	fill(t, s, 2)
	must(s.Close())
	if got := s.Metrics(); got.Entries != 2 || got.Files != 0 || got.DiskBytes != 0 {
		t.Errorf("the metrics are %+v", got)
	}
	if damage, err := s.CheckFiles(); damage != nil || err != ErrClosed {
		t.Errorf("the check finds %v, %v", damage, err)
	}
}

// TestRefusedWriteIsNotAcknowledged has Pebble return an error, as it does for a database that is open for reading.
func TestRefusedWriteIsNotAcknowledged(t *testing.T) {
	s, err := OpenReadOnly(stoppedNode(t), "data/raft", nil)
	must(err)
	defer s.Close()
	if err := s.SetValue(KeyAdmitted, []byte{1}); !errors.Is(err, pebble.ErrReadOnly) || s.Err() == nil {
		t.Errorf("the write returns %v, and the failure is %v", err, s.Err())
	}
}

// TestCompactionOfAProtectedLogWritesNothing prevents a needless sync each time that raft compacts up to the oldest snapshot.
func TestCompactionOfAProtectedLogWritesNothing(t *testing.T) {
	s, _ := openTest(t, vfs.NewMem())
	fill(t, s, 3)
	s.KeepFrom(1)
	must(s.DeleteRange(1, 2))
	if syncs := s.Metrics().Syncs; syncs != 3 {
		t.Errorf("3 appends and the compaction take %d syncs", syncs)
	}
}

// TestErrorAboutOneSnapshotIsNotHiddenByTheNext prevents a start that overlooks a damaged row.
func TestErrorAboutOneSnapshotIsNotHiddenByTheNext(t *testing.T) {
	s, _ := openTest(t, vfs.NewMem())
	must(s.StoreSnapshotRow(1, 1, "first", nil))
	must(s.StoreSnapshotRow(2, 1, "second", nil))
	results := map[string]error{"first": errors.New("damaged")}
	if err := s.SnapshotRows(func(name string, _ []byte) error { return results[name] }); !errors.Is(err, results["first"]) {
		t.Errorf("the error is %v", err)
	}
}
