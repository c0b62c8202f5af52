package snapshot

import (
	"errors"
	"io"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/hashicorp/raft"

	"yakt/raftlog/store"
	"yakt/records"
)

var quiet = slog.New(slog.DiscardHandler)

// openTest opens the snapshots of a new node.
func openTest(t *testing.T, fs vfs.FS) (*Store, *store.Store) {
	t.Helper()
	for _, dir := range []string{"log", "snapshots"} {
		if err := store.MakeDir(fs, dir); err != nil {
			t.Fatal(err)
		}
	}
	log, err := store.Open(fs, "log", nil, quiet, func(err error) { t.Error(err) })
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { log.Close() })
	return reopen(t, fs, log), log
}

func reopen(t *testing.T, fs vfs.FS, log *store.Store) *Store {
	t.Helper()
	s, err := Open(fs, "snapshots", log, quiet)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// take stores a snapshot that ends at an entry and an offset.
func take(t *testing.T, s *Store, index uint64, offset int64) (records.SnapshotID, error) {
	t.Helper()
	members := raft.Configuration{Servers: []raft.Server{{ID: "1:a", Address: "node1:9093"}}}
	to, err := s.Create(1, index, 1, members, 1, nil)
	if err != nil {
		t.Fatal(err)
	}
	state := State{
		ID:    records.SnapshotID{EndOffset: offset, Epoch: 1},
		Write: func(w io.Writer) error { _, err := io.WriteString(w, "state"); return err },
	}
	if err := state.Persist(to); err != nil {
		t.Fatal(err)
	}
	return state.ID, to.Close()
}

func mustTake(t *testing.T, s *Store, index uint64, offset int64) records.SnapshotID {
	t.Helper()
	id, err := take(t, s, index, offset)
	if err != nil {
		t.Fatal(err)
	}
	return id
}

// checkFiles compares the directory with the files of the given snapshots.
func checkFiles(t *testing.T, fs vfs.FS, want ...records.SnapshotID) {
	t.Helper()
	names, err := fs.List("snapshots")
	if err != nil {
		t.Fatal(err)
	}
	slices.Sort(names)
	if !slices.EqualFunc(names, want, func(name string, id records.SnapshotID) bool { return name == id.FileName() }) {
		t.Errorf("the files are %q instead of %v", names, want)
	}
}

func write(t *testing.T, fs vfs.FS, name, text string) {
	t.Helper()
	f, err := fs.Create("snapshots/"+name, vfs.WriteCategoryUnspecified)
	if err != nil {
		t.Fatal(err)
	}
	_, err = f.Write([]byte(text))
	if err := errors.Join(err, f.Close()); err != nil {
		t.Fatal(err)
	}
}

// TestFileHoldsOnlyTheCheckpoint checks the file for Kafka, and the stream for other nodes.
func TestFileHoldsOnlyTheCheckpoint(t *testing.T) {
	s, _ := openTest(t, vfs.NewMem())
	id := mustTake(t, s, 100, 150)
	f, err := s.OpenFile(id)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	text, err := io.ReadAll(io.NewSectionReader(f, 0, f.Size()))
	if string(text) != "state" || err != nil {
		t.Errorf("the file holds %q: %v", text, err)
	}

	meta, stream, err := s.Open("00000000000000000150-0000000001.checkpoint")
	if err != nil {
		t.Fatal(err)
	}
	defer stream.Close()
	if meta.Index != 100 || meta.Term != 1 || meta.Size != preambleLen+5 || len(meta.Configuration.Servers) != 1 {
		t.Errorf("%+v", meta)
	}
	if got, err := ReadID(stream); got != id || err != nil {
		t.Error(got, err)
	}
	if text, err := io.ReadAll(stream); string(text) != "state" || err != nil {
		t.Errorf("the stream holds %q: %v", text, err)
	}
	if _, err := s.OpenFile(records.SnapshotID{EndOffset: 7}); !errors.Is(err, os.ErrNotExist) {
		t.Error(err)
	}
}

// TestNewestTwoSnapshotsAreKept also checks that the log may be compacted up to the older one.
func TestNewestTwoSnapshotsAreKept(t *testing.T) {
	fs := vfs.NewMem()
	s, log := openTest(t, fs)
	for index := range uint64(40) {
		if err := log.StoreLog(&raft.Log{Index: index + 1, Term: 1, Type: raft.LogNoop}); err != nil {
			t.Fatal(err)
		}
	}
	var ids []records.SnapshotID
	for i := range int64(4) {
		ids = append(ids, mustTake(t, s, uint64(i+1)*10, i+1))
	}
	for range 2 { // now, and after a restart
		checkFiles(t, fs, ids[2:]...)
		all := s.All()
		newest, _ := s.Newest()
		if len(all) != 2 || all[0].ID != ids[2] || all[1].ID != ids[3] || newest.ID != ids[3] {
			t.Errorf("%+v", all)
		}
		s = reopen(t, fs, log)
	}
	if err := log.DeleteRange(1, 40); err != nil {
		t.Fatal(err)
	}
	if first, _ := log.FirstIndex(); first != 30 {
		t.Errorf("the log begins at entry %d", first)
	}
}

func TestFailedDeletionIsReportedUntilARetrySucceeds(t *testing.T) {
	var failing atomic.Bool
	fs := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if failing.Load() && op.Kind == errorfs.OpRemove && strings.HasSuffix(op.Path, ".checkpoint") {
			return errorfs.ErrInjected
		}
		return nil
	}))
	s, _ := openTest(t, fs)
	mustTake(t, s, 10, 10)
	kept := mustTake(t, s, 20, 20)

	failing.Store(true)
	newest := mustTake(t, s, 30, 30)
	for _, fails := range []bool{true, false} {
		failing.Store(fails)
		if err := s.RetryDeletions(); (err != nil) != fails {
			t.Errorf("the deletion fails: %t; %v", fails, err)
		}
	}
	checkFiles(t, fs, kept, newest)
}

func TestUnfinishedFilesAreRemovedAtStart(t *testing.T) {
	fs := vfs.NewMem()
	s, log := openTest(t, fs)
	id := mustTake(t, s, 10, 10)
	write(t, fs, "00000000000000000020-0000000001-17.checkpoint.part", "st")
	write(t, fs, "00000000000000000020-0000000001.checkpoint", "state") // a crash prevented its row
	reopen(t, fs, log)
	checkFiles(t, fs, id)
	checkQuarantined(t, fs, "00000000000000000020-0000000001.checkpoint")
}

func checkQuarantined(t *testing.T, fs vfs.FS, want string) {
	t.Helper()
	if names, err := fs.List(quarantineDir); !slices.Equal(names, []string{want}) {
		t.Errorf("quarantined: %v, %v", names, err)
	}
}

// TestFailedReadKeepsTheSnapshot has an error while raft wants to send the file.
func TestFailedReadKeepsTheSnapshot(t *testing.T) {
	var failing atomic.Bool
	s, _ := openTest(t, errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if failing.Load() && op.Kind == errorfs.OpFileRead {
			return errorfs.ErrInjected
		}
		return nil
	})))
	id := mustTake(t, s, 10, 10)
	for _, fails := range []bool{true, false} {
		failing.Store(fails)
		if _, _, err := s.Open(id.FileName()); (err != nil) != fails {
			t.Errorf("the read fails: %t; %v", fails, err)
		}
	}
}

// TestCorruptSnapshotIsReplacedByTheOlderOne covers damage before a start, and damage before raft
// reads the file.
func TestCorruptSnapshotIsReplacedByTheOlderOne(t *testing.T) {
	for _, restart := range []bool{true, false} {
		fs := vfs.NewMem()
		s, log := openTest(t, fs)
		for index := range uint64(20) {
			if err := log.StoreLog(&raft.Log{Index: index + 1, Term: 1, Type: raft.LogNoop}); err != nil {
				t.Fatal(err)
			}
		}
		older := mustTake(t, s, 10, 10)
		newer := mustTake(t, s, 20, 20)
		write(t, fs, newer.FileName(), "stale")
		if restart {
			readOnly, err := OpenReadOnly(fs, "snapshots", log, quiet)
			if err != nil || len(readOnly.All()) != 1 {
				t.Error(readOnly, err)
			}
			checkFiles(t, fs, older, newer)
			s = reopen(t, fs, log)
		} else if _, _, err := s.Open(newer.FileName()); err == nil || !strings.Contains(err.Error(), "is corrupt") {
			t.Error(err)
		}
		if newest, _ := s.Newest(); newest.ID != older {
			t.Errorf("restart %v: the newest is %v", restart, newest.ID)
		}
		checkFiles(t, fs, older)
		checkQuarantined(t, fs, newer.FileName())
	}
}

// TestSameStateKeepsItsFile covers a snapshot that ends at a later entry, but at the same offset.
// An observer may have fetched a part of the file.
func TestSameStateKeepsItsFile(t *testing.T) {
	var created atomic.Int32
	s, _ := openTest(t, errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpCreate && strings.HasSuffix(op.Path, partSuffix) {
			created.Add(1)
		}
		return nil
	})))
	mustTake(t, s, 10, 5)
	mustTake(t, s, 12, 5)
	if newest, _ := s.Newest(); newest.Row.Index != 12 || len(s.All()) != 1 || created.Load() != 1 {
		t.Errorf("%+v, and %d files were created", s.All(), created.Load())
	}
}

// TestSnapshotIsSyncedWhileItGrows keeps the last sync short, because synced writes of the log wait
// for it.
func TestSnapshotIsSyncedWhileItGrows(t *testing.T) {
	var syncs atomic.Int32
	s, _ := openTest(t, errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		sync := op.Kind == errorfs.OpFileSync || op.Kind == errorfs.OpFileSyncData || op.Kind == errorfs.OpFileSyncTo
		if sync && strings.HasSuffix(op.Path, partSuffix) {
			syncs.Add(1)
		}
		return nil
	})))
	to, err := s.Create(1, 7, 1, raft.Configuration{}, 1, nil)
	if err != nil {
		t.Fatal(err)
	}
	// The writer of a checkpoint also writes batches of up to 8 MiB.
	head := []byte(preamble(records.SnapshotID{EndOffset: 9, Epoch: 1}))
	for _, b := range [][]byte{head, make([]byte, 8*syncEvery), make([]byte, 8*syncEvery)} {
		if _, err := to.Write(b); err != nil {
			t.Fatal(err)
		}
	}
	if n := syncs.Load(); n < 8 {
		t.Errorf("%d syncs for the first 16 pieces", n)
	}
	if err := to.Cancel(); err != nil {
		t.Fatal(err)
	}
}

// TestOvertakenSnapshotIsNotKept covers a node's own snapshot that ends after the leader has sent a
// newer one. If it were kept, it would be the newest, and the log would not continue from it.
func TestOvertakenSnapshotIsNotKept(t *testing.T) {
	fs := vfs.NewMem()
	s, log := openTest(t, fs)
	newer := mustTake(t, s, 200, 300)
	if _, err := take(t, s, 100, 150); err == nil {
		t.Error("the older snapshot is kept")
	}
	newest, _ := s.Newest()
	first, _ := log.FirstIndex()
	if newest.ID != newer || first != 200 {
		t.Errorf("the newest is %v, and the log begins at %d", newest.ID, first)
	}
	checkFiles(t, fs, newer)
}

// TestFileExistsUntilItsLastReaderCloses covers a removed snapshot. A reader that closes while
// another snapshot is written must not wait, and leaves the file to the writer.
func TestFileExistsUntilItsLastReaderCloses(t *testing.T) {
	for _, writing := range []bool{false, true} {
		fs := vfs.NewMem()
		s, _ := openTest(t, fs)
		first := mustTake(t, s, 10, 10)
		f, err := s.OpenFile(first)
		if err != nil {
			t.Fatal(err)
		}
		second, third := mustTake(t, s, 20, 20), mustTake(t, s, 30, 30)
		checkFiles(t, fs, first, second, third)
		if !writing {
			f.Close()
			checkFiles(t, fs, second, third)
			continue
		}
		s.writing.Lock()
		f.Close()
		s.writing.Unlock()
		fourth := mustTake(t, s, 40, 40)
		checkFiles(t, fs, third, fourth)
	}
}
