package raftlog

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"yakt/raftlog/offline"
	"yakt/raftlog/store"
	"yakt/records"
)

// openOffline opens a directory with the offline reader until the end of the test.
func openOffline(t *testing.T, fs vfs.FS, dir string) *offline.Directory {
	t.Helper()
	s, err := offline.OpenFS(fs, dir)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close() })
	return s
}

// batchesOf returns copies of all batches that count.
func batchesOf(t *testing.T, s *offline.Directory) []records.Batch {
	t.Helper()
	var all []records.Batch
	for b, err := range s.Batches() {
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, bytes.Clone(b))
	}
	return all
}

// TestOfflineReaderReturnsTheWholeLog compares the reader with the running node. The node stops or
// crashes, with and without snapshots.
func TestOfflineReaderReturnsTheWholeLog(t *testing.T) {
	disk := vfs.NewCrashableMem()
	n := openNode(t, disk, "d")
	term := n.lead()
	check := func(name string, fs vfs.FS, want []records.Batch, start int64) {
		t.Helper()
		s := openOffline(t, fs, "d")
		defer s.Close()
		if got := batchesOf(t, s); !sameBatches(got, want) {
			t.Fatalf("%s: %d batches, want %d", name, len(got), len(want))
		}
		last := want[len(want)-1]
		if s.StartOffset() != start || s.EndOffset() != last.EndOffset() || s.Epoch() != last.LeaderEpoch() {
			t.Fatalf("%s: offsets %d to %d of epoch %d", name, s.StartOffset(), s.EndOffset(), s.Epoch())
		}
		if !s.Alone() || s.Committed() != s.EndOffset() {
			t.Fatalf("%s: committed up to %d of %d", name, s.Committed(), s.EndOffset())
		}
	}
	for i := range 5 {
		n.set("a", fmt.Sprint(i))
	}
	check("crashed", disk.CrashClone(vfs.CrashCloneCfg{}), n.machine.batches, 0)
	first := n.snapshot()
	check("one snapshot", disk.CrashClone(vfs.CrashCloneCfg{}), n.machine.batches, 0)
	n.set("b", "1")
	second := n.snapshot()
	n.set("b", "2")
	served := readAll(t, n.Log, 1<<20)
	check("compacted", disk.CrashClone(vfs.CrashCloneCfg{}), served, first.EndOffset)
	n.Close()
	check("stopped", disk, served, first.EndOffset)

	s := openOffline(t, disk, "d")
	if got := s.Snapshots(); !slices.Equal(got, []records.SnapshotID{first, second}) {
		t.Fatal(got)
	}
	file, err := s.OpenSnapshot(second)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	m := newMachine()
	if err := m.Restore(second, file); err != nil || m.get("b") != "1" {
		t.Fatal(err, m.state)
	}
	self := offline.Member{NodeID: 1, DirectoryID: n.DirectoryID(), Addr: "node1:9093", Voter: true}
	if s.Self() != self || !slices.Equal(s.Members(), []offline.Member{self}) {
		t.Fatal(s.Self(), s.Members())
	}
	if s.ClusterID() != n.ClusterID() || s.Term() != term {
		t.Fatal(s.ClusterID(), s.Term())
	}
}

// TestEntriesHaveKindsAndOffsets reads all entries in order. An entry that does not count has the
// reason.
func TestEntriesHaveKindsAndOffsets(t *testing.T) {
	disk := vfs.NewMem()
	n := openNode(t, disk, "d")
	term := n.lead()
	n.set("a", "1")
	elsewhere := n.batch("a", "2")
	b := records.NewBatchBuilder(elsewhere.EndOffset(), term, 1)
	if err := b.Add(config("a", "3"), 0); err != nil {
		t.Fatal(err)
	}
	if err := n.append(b.Batch()); !errors.Is(err, ErrDropped) {
		t.Fatal(err)
	}
	if err := n.append(elsewhere); err != nil {
		t.Fatal(err)
	}
	n.Close()

	s := openOffline(t, disk, "d")
	var kinds []offline.EntryKind
	var offsets []int64
	index := uint64(0)
	for e, err := range s.Entries() {
		if err != nil {
			t.Fatal(err)
		}
		if index++; e.Index != index || e.Counts() && e.Batch.BaseOffset() != e.Offset {
			t.Fatalf("entry %d at offset %d: %+v", index, e.Offset, e)
		}
		kinds = append(kinds, e.Kind)
		offsets = append(offsets, e.Offset)
		if e.Dropped != nil && !strings.Contains(e.Dropped.Error(), "its offset is 3, but the log ends at 2") {
			t.Fatal(e.Dropped)
		}
		if e.Kind == offline.KindConfiguration && (len(e.Members) != 1 || e.Members[0] != s.Self()) {
			t.Fatal(e.Members)
		}
	}
	wantKinds := []offline.EntryKind{
		offline.KindConfiguration, offline.KindNoop, offline.KindBarrier,
		offline.KindBatch, offline.KindBatch, offline.KindBatch, offline.KindBatch,
	}
	if !slices.Equal(kinds, wantKinds) {
		t.Fatal(kinds)
	}
	if want := []int64{0, 0, 0, 0, 1, 2, 2}; !slices.Equal(offsets, want) || s.EndOffset() != 3 || s.Dropped() != 1 {
		t.Fatal(offsets, s.EndOffset(), s.Dropped())
	}
	for range s.Entries() {
		break // the iterator must accept an early end
	}
}

// TestOfflineReaderRefusesARunningNode also checks that a node cannot start while the reader is
// open.
func TestOfflineReaderRefusesARunningNode(t *testing.T) {
	disk := vfs.NewMem()
	n := openNode(t, disk, "d")
	n.lead()
	if _, err := offline.OpenFS(disk, "d"); !errors.Is(err, store.ErrInUse) {
		t.Fatal(err)
	}
	n.Close()
	s := openOffline(t, disk, "d")
	if _, err := tryOpen(t, disk, "d"); !errors.Is(err, store.ErrInUse) {
		t.Fatal(err)
	}
	s.Close()
	openNode(t, disk, "d").lead()
}

// TestOfflineReaderChangesNoFile reads from a disk that refuses writes, and from a real one after a
// crash. The directory has a write-ahead log, an unfinished checkpoint and a damaged one.
func TestOfflineReaderChangesNoFile(t *testing.T) {
	disk := vfs.NewCrashableMem()
	n := openNode(t, disk, "d")
	n.lead()
	for i := range 3 {
		n.set("a", fmt.Sprint(i))
		n.snapshot()
	}
	n.set("a", "in the write-ahead log")
	crashed := disk.CrashClone(vfs.CrashCloneCfg{})
	want := readAll(t, n.Log, 1<<20)
	damaged, _ := n.LatestSnapshot()
	readOnly := errorfs.Wrap(crashed, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind.ReadOrWrite() == errorfs.OpIsWrite && filepath.Base(op.Path) != "LOCK" {
			return errInjected
		}
		return nil
	}))
	s := openOffline(t, readOnly, "d")
	if !sameBatches(batchesOf(t, s), want) {
		t.Fatal("the reader returns other batches than the node")
	}
	s.Close()

	dir := t.TempDir()
	if ok, err := vfs.Clone(crashed, vfs.Default, "d", dir); err != nil || !ok {
		t.Fatal(err)
	}
	metadata := filepath.Join(dir, store.MetadataDir)
	for _, name := range []string{damaged.FileName(), "00000000000000000009-0000000002-12.checkpoint.part"} {
		if err := os.WriteFile(filepath.Join(metadata, name), []byte("damaged"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	before := allFiles(t, dir)
	s = openOffline(t, vfs.Default, dir)
	if len(s.Snapshots()) != 1 || s.EndOffset() != want[len(want)-1].EndOffset() {
		t.Fatal(s.Snapshots(), s.EndOffset())
	}
	s.Close()
	if !maps.Equal(before, allFiles(t, dir)) {
		t.Fatal("files have changed")
	}
}

// allFiles returns the content of all files below dir.
func allFiles(t *testing.T, dir string) map[string]string {
	t.Helper()
	files := map[string]string{}
	err := filepath.WalkDir(dir, func(path string, d os.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		text, err := os.ReadFile(path)
		files[path] = string(text)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

func TestMissingLockFileIsNoMissingLog(t *testing.T) {
	disk := vfs.NewMem()
	if err := errors.Join(openNode(t, disk, "d").Close(), disk.Remove("d/raft/LOCK")); err != nil {
		t.Fatal(err)
	}
	if _, err := offline.OpenFS(disk, "d"); !mentions(err, "lock file") {
		t.Error(err)
	}
}

// TestOfflineReaderRefusesInvalidDirectories also checks that the reader creates no database.
func TestOfflineReaderRefusesInvalidDirectories(t *testing.T) {
	disk := vfs.NewMem()
	n := openNode(t, disk, "d")
	n.lead()
	n.Close()
	damaged := vfs.NewMem()
	if _, err := vfs.Clone(disk, damaged, "d", "d"); err != nil {
		t.Fatal(err)
	}
	flipLog(t, damaged, "d/raft")
	half := vfs.NewMem()
	if _, err := vfs.Clone(disk, half, "d", "d"); err != nil {
		t.Fatal(err)
	}
	if err := half.RemoveAll("d/raft"); err != nil {
		t.Fatal(err)
	}
	for name, test := range map[string]struct {
		fs   vfs.FS
		want string
	}{
		"nothing":          {vfs.NewMem(), "it has no meta.properties"},
		"without database": {half, "holds no log"},
		"damaged":          {damaged, "is damaged"},
	} {
		s, err := offline.OpenFS(test.fs, "d")
		if err == nil {
			s.Close()
		}
		if !mentions(err, test.want) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if _, err := half.Stat("d/raft"); err == nil {
		t.Error("the reader has created a database")
	}
}
