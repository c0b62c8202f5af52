package raftlog

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/hashicorp/raft"

	"yakt/raftlog/store"
	"yakt/records"
)

func snapshotFiles(t *testing.T, fs vfs.FS, dir string) []string {
	t.Helper()
	names, err := fs.List(fs.PathJoin(dir, store.MetadataDir))
	if err != nil {
		t.Fatal(err)
	}
	return names
}

// TestSnapshotIsACheckpointFile checks that the directory holds Kafka's checkpoint under Kafka's
// name, without any addition.
func TestSnapshotIsACheckpointFile(t *testing.T) {
	dir := t.TempDir()
	n := openNode(t, nil, dir)
	term := n.lead()
	n.set("a", "1")
	n.set("b", "2")
	id := n.snapshot()
	if id != (records.SnapshotID{EndOffset: 3, Epoch: term}) {
		t.Fatal(id)
	}
	path := filepath.Join(dir, store.MetadataDir, fmt.Sprintf("%020d-%010d.checkpoint", 3, term))
	info, err := os.Stat(path)
	if err != nil {
		t.Fatal(err)
	}
	if info.Mode().Perm() != 0o400 {
		t.Fatalf("mode %o", info.Mode().Perm())
	}
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	m := newMachine()
	if err := m.Restore(id, bytes.NewReader(data)); err != nil {
		t.Fatal(err)
	}
	if fmt.Sprint(m.state) != fmt.Sprint(n.machine.copy()) {
		t.Fatal(m.state)
	}
	r, err := n.OpenSnapshot(id)
	if err != nil {
		t.Fatal(err)
	}
	served, err := io.ReadAll(io.NewSectionReader(r, 0, r.Size()))
	if err != nil || !bytes.Equal(served, data) {
		t.Fatal("OpenSnapshot returns other bytes than the file", err)
	}
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := n.OpenSnapshot(records.SnapshotID{EndOffset: 7}); !errors.Is(err, os.ErrNotExist) {
		t.Fatal(err)
	}
}

// TestTwoSnapshotsAreKept also checks that the log starts at the end of the older snapshot.
func TestTwoSnapshotsAreKept(t *testing.T) {
	fs := vfs.NewMem()
	n := openNode(t, fs, "d")
	n.lead()
	var ids []records.SnapshotID
	for i := range 4 {
		for range 5 {
			n.set("a", fmt.Sprint(i))
		}
		ids = append(ids, n.snapshot())
		wantStart := int64(0)
		if i > 0 {
			wantStart = ids[i-1].EndOffset
		}
		if got := n.StartOffset(); got != wantStart {
			t.Fatalf("after snapshot %d the log starts at %d, want %d", i, got, wantStart)
		}
		if oldest, _ := n.OldestSnapshot(); oldest != ids[max(i-1, 0)] {
			t.Fatalf("the oldest snapshot is %v", oldest)
		}
		readAll(t, n.Log, 1<<20)
	}
	if _, err := n.Read(ids[2].EndOffset-1, 100); !errors.Is(err, ErrOutOfRange) {
		t.Fatal(err)
	}
	if names := snapshotFiles(t, fs, "d"); len(names) != 2 {
		t.Fatal(names)
	}
	n.set("a", "last")
	start, end := n.StartOffset(), n.EndOffset()
	state, tail := n.machine.copy(), n.machine.batches[len(n.machine.batches)-6:]
	n.Close()

	n = openNode(t, fs, "d")
	if n.StartOffset() != start || n.EndOffset() < ids[3].EndOffset {
		t.Fatalf("log from %d to %d after a restart", n.StartOffset(), n.EndOffset())
	}
	n.lead()
	if n.EndOffset() != end+1 || fmt.Sprint(n.machine.copy()) != fmt.Sprint(state) {
		t.Fatal(n.EndOffset(), n.machine.copy())
	}
	all := readAll(t, n.Log, 200)
	if !sameBatches(all[len(all)-1-6:len(all)-1], tail) {
		t.Fatal("the log has other batches after a restart")
	}
	// The node does not apply the batches before the newest snapshot. It finds them in its store.
	if all[0].BaseOffset() != start {
		t.Fatal(all[0].BaseOffset())
	}
	if e, _, ok := n.EpochEnd(ids[2].Epoch); !ok || e != ids[2].Epoch {
		t.Fatal(e, ok)
	}
}

// TestOpenSnapshotFileIsNotDeleted reads a snapshot that is no longer kept. The last reader's close
// deletes the file.
func TestOpenSnapshotFileIsNotDeleted(t *testing.T) {
	fs := vfs.NewMem()
	n := openNode(t, fs, "d")
	n.lead()
	n.set("a", "first")
	id := n.snapshot()
	r, err := n.OpenSnapshot(id)
	if err != nil {
		t.Fatal(err)
	}
	for range 3 {
		n.set("a", "x")
		n.snapshot()
	}
	if _, err := n.OpenSnapshot(id); !errors.Is(err, os.ErrNotExist) {
		t.Fatal("the old snapshot can still be opened:", err)
	}
	if names := snapshotFiles(t, fs, "d"); len(names) != 3 {
		t.Fatal(names)
	}
	m := newMachine()
	if err := m.Restore(id, io.NewSectionReader(r, 0, r.Size())); err != nil || m.state["a"] != "first" {
		t.Fatal(err, m.state)
	}
	r.Close()
	if names := snapshotFiles(t, fs, "d"); len(names) != 2 {
		t.Fatal(names)
	}
}

// TestSnapshotLookupsDoNotWaitForTheDisk looks up snapshots during each sync of a new one. Each
// Fetch of a broker needs the newest snapshot.
func TestSnapshotLookupsDoNotWaitForTheDisk(t *testing.T) {
	var armed atomic.Bool
	syncing, proceed, end := make(chan struct{}), make(chan struct{}), make(chan struct{})
	n := openNode(t, errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		switch op.Kind {
		case errorfs.OpFileSync, errorfs.OpFileSyncData, errorfs.OpFileSyncTo:
			if armed.Load() {
				select {
				case syncing <- struct{}{}:
					<-proceed
				case <-end:
				}
			}
		}
		return nil
	})), "d")
	n.lead()
	defer close(end)
	for i := range 2 {
		n.set("a", fmt.Sprint(i))
		n.snapshot()
	}
	n.set("a", "more")
	armed.Store(true)
	done := make(chan error, 1)
	go func() { done <- n.Snapshot() }()
	lookUp := func() error {
		_, newest := n.LatestSnapshot()
		id, oldest := n.OldestSnapshot()
		if !newest || !oldest {
			return errors.New("there is no snapshot")
		}
		r, err := n.OpenSnapshot(id)
		if err != nil {
			return err
		}
		return r.Close()
	}
	for syncs := 0; ; syncs++ {
		select {
		case <-syncing:
			found := make(chan error, 1)
			go func() { found <- lookUp() }()
			select {
			case err := <-found:
				if err != nil {
					t.Error(err)
				}
			case <-time.After(20 * time.Second):
				t.Error("a reader waits for sync", syncs)
			}
			proceed <- struct{}{}
		case err := <-done:
			if err != nil || syncs < 4 { // the file, its directory, the new row, the old row
				t.Error(syncs, err)
			}
			armed.Store(false)
			return
		}
	}
}

// TestSnapshotMayBeRepeatedWhileItIsRead takes the same snapshot again. Open readers keep their
// file and its size. The race detector also checks this test.
func TestSnapshotMayBeRepeatedWhileItIsRead(t *testing.T) {
	n := openNode(t, vfs.NewMem(), "d")
	n.lead()
	n.set("a", "1")
	id := n.snapshot()
	r, err := n.OpenSnapshot(id)
	if err != nil {
		t.Fatal(err)
	}
	stop := make(chan struct{})
	var reading sync.WaitGroup
	reading.Go(func() {
		for size := r.Size(); ; {
			select {
			case <-stop:
				return
			default:
			}
			meta, again, err := n.snapshots.Open(id.FileName())
			if err != nil || r.Size() != size || meta.Size < size || again.Close() != nil {
				t.Error(err, meta, r.Size(), size)
				return
			}
		}
	})
	for range 20 {
		if err := call(n.Barrier); err != nil {
			t.Fatal(err)
		}
		if again := n.snapshot(); again != id {
			t.Fatal(again)
		}
	}
	close(stop)
	reading.Wait()
	r.Close()
}

// TestSameEndOffsetKeepsTheFile takes a snapshot after raft's index has advanced without a record.
// The file stays, because an observer may be reading it.
func TestSameEndOffsetKeepsTheFile(t *testing.T) {
	fs := vfs.NewMem()
	n := openNode(t, fs, "d")
	n.lead()
	n.set("a", "1")
	id := n.snapshot()
	before, _ := n.snapshots.Newest()
	if err := call(n.Barrier); err != nil {
		t.Fatal(err)
	}
	if again := n.snapshot(); again != id {
		t.Fatal(again)
	}
	after, _ := n.snapshots.Newest()
	if after.Row.Index <= before.Row.Index {
		t.Fatal("the row has the old index")
	}
	if after.Row.CRC32C != before.Row.CRC32C || len(snapshotFiles(t, fs, "d")) != 1 {
		t.Fatal("the file has changed")
	}
	n.Close()
	n = openNode(t, fs, "d")
	n.lead()
	if n.machine.get("a") != "1" {
		t.Fatal(n.machine.state)
	}
}

// TestNodeStartsWithoutACorruptSnapshot damages or deletes the newest snapshot. The node then uses
// the previous one, or the whole log.
func TestNodeStartsWithoutACorruptSnapshot(t *testing.T) {
	for _, snapshots := range []int{1, 2, 3} {
		for _, how := range []string{"changed", "gone"} {
			t.Run(fmt.Sprint(snapshots, how), func(t *testing.T) {
				fs := vfs.NewMem()
				n := openNode(t, fs, "d")
				n.lead()
				var id records.SnapshotID
				for i := range snapshots {
					n.set("a", fmt.Sprint(i))
					id = n.snapshot()
				}
				n.set("b", "after")
				end, want := n.EndOffset(), n.machine.copy()
				n.Close()
				path := "d/" + store.MetadataDir + "/" + id.FileName()
				if how == "gone" {
					if err := fs.Remove(path); err != nil {
						t.Fatal(err)
					}
				} else {
					replaceFile(t, fs, path, []byte("damaged"))
				}
				n = openNode(t, fs, "d")
				if latest, ok := n.LatestSnapshot(); latest == id || ok != (snapshots > 1) {
					t.Fatal(latest, ok)
				}
				n.lead()
				if n.EndOffset() != end+1 || fmt.Sprint(n.machine.copy()) != fmt.Sprint(want) {
					t.Fatal(n.EndOffset(), n.machine.copy())
				}
				n.snapshot()
			})
		}
	}
}

func TestNodeNeedsOneValidSnapshot(t *testing.T) {
	fs := vfs.NewMem()
	n := openNode(t, fs, "d")
	n.lead()
	for range 3 {
		n.set("a", "1")
		n.snapshot()
	}
	n.Close()
	for _, name := range snapshotFiles(t, fs, "d") {
		replaceFile(t, fs, "d/"+store.MetadataDir+"/"+name, nil)
	}
	if _, err := tryOpen(t, fs, "d"); !mentions(err, "no good snapshot") {
		t.Fatal(err)
	}
}

func TestInvalidSnapshotRowIsNamed(t *testing.T) {
	fs := vfs.NewMem()
	openNode(t, fs, "d").Close()
	editDatabase(t, fs, "d", func(db *pebble.DB) { must(db.Set([]byte("pnotes.txt"), []byte("{}"), nil)) })
	if _, err := tryOpen(t, fs, "d"); !mentions(err, `"notes.txt"`) || strings.Contains(err.Error(), "%!") {
		t.Fatal(err)
	}
}

// TestSnapshotIndexMatchesTheAppliedState takes a snapshot while a batch is being applied. raft
// labels a snapshot with the last entry that it delivered. The state machine must contain that
// entry.
func TestSnapshotIndexMatchesTheAppliedState(t *testing.T) {
	n := openNode(t, vfs.NewMem(), "d")
	n.lead()
	hold := make(chan struct{})
	n.machine.mu.Lock()
	n.machine.hold = hold
	n.machine.mu.Unlock()
	done := make(chan error, 1)
	n.Append(n.batch("a", "1"), nil, func(err error) { done <- err })
	snapped := make(chan error, 1)
	go func() { snapped <- n.Snapshot() }()
	if n.EndOffset() != 1 {
		t.Fatal("the batch is visible before it is applied")
	}
	close(hold)
	if err := errors.Join(<-done, <-snapped); err != nil {
		t.Fatal(err)
	}
	c, _ := n.snapshots.Newest()
	var entry raft.Log
	if err := n.store.GetLog(c.Row.Index, &entry); err != nil || entry.Term != c.Row.Term {
		t.Fatal(err, entry.Term)
	}
	if at := n.offsets.endAt(c.Row.Index); at != c.ID.EndOffset {
		t.Fatalf("the snapshot ends at offset %d, but its index belongs to offset %d", c.ID.EndOffset, at)
	}
}

// TestUnfinishedSnapshotsAreRemoved also covers finished files without a row, as after a crash.
func TestUnfinishedSnapshotsAreRemoved(t *testing.T) {
	fs := vfs.NewMem()
	n := openNode(t, fs, "d")
	n.lead()
	n.set("a", "1")
	id := n.snapshot()
	n.Close()
	for _, name := range []string{
		"00000000000000000009-0000000002.checkpoint", "00000000000000000009-0000000002-17.checkpoint.part", "notes.txt",
	} {
		replaceFile(t, fs, "d/"+store.MetadataDir+"/"+name, []byte("x"))
	}
	openNode(t, fs, "d")
	names := snapshotFiles(t, fs, "d")
	if len(names) != 2 || !strings.Contains(strings.Join(names, " "), id.FileName()) {
		t.Fatal(names)
	}
}

// TestSnapshotMustMatchTheEndOfTheLog uses a state machine that is behind the log, as during a
// metadata transaction.
func TestSnapshotMustMatchTheEndOfTheLog(t *testing.T) {
	n := openNode(t, vfs.NewMem(), "d")
	n.lead()
	n.set("a", "1")
	move := func(by int64) {
		n.machine.mu.Lock()
		n.machine.end += by
		n.machine.mu.Unlock()
	}
	move(-1)
	if err := n.Snapshot(); !mentions(err, "postponed") {
		t.Fatal(err)
	}
	move(1)
	n.snapshot()
}

// TestCorruptSnapshotIsNotSent damages a snapshot while the node runs. The node notices it before
// raft sends or restores the file.
func TestCorruptSnapshotIsNotSent(t *testing.T) {
	fs := vfs.NewMem()
	n := openNode(t, fs, "d")
	n.lead()
	n.set("a", "1")
	older := n.snapshot()
	n.set("a", "2")
	newer := n.snapshot()
	replaceFile(t, fs, "d/"+store.MetadataDir+"/"+newer.FileName(), []byte("x"))
	if _, _, err := n.snapshots.Open(newer.FileName()); !mentions(err, "is corrupt") {
		t.Fatal(err)
	}
	list, err := n.snapshots.List()
	if err != nil || len(list) != 1 || list[0].ID != older.FileName() {
		t.Fatal(list, err)
	}
	meta, r, err := n.snapshots.Open(older.FileName())
	if err != nil {
		t.Fatal(err)
	}
	stream, err := io.ReadAll(r)
	if err != nil || int64(len(stream)) != meta.Size || r.Close() != nil {
		t.Fatal(len(stream), meta.Size, err)
	}
	n.set("a", "3")
	if n.snapshot(); n.StartOffset() != older.EndOffset {
		t.Fatal(n.StartOffset())
	}
}
