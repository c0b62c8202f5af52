package migrate

import (
	"cmp"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/hashicorp/raft"

	"yakt/integration/harness/tier"
	"yakt/raftlog/offline"
	"yakt/raftlog/store"
	"yakt/records"
)

// layout is a node whose quorum has committed its last entry.
type layout struct {
	data, apache string
	missed       bool // the node lacks the entry

	id   store.Identity
	last *records.Rollback
}

// prepare returns a disk with the node, and the sealed directory "old" from which it came.
func (l *layout) prepare(t *testing.T) *vfs.MemFS {
	t.Helper()
	disk := after(t, newApache(t, ""), func(fs vfs.FS) error {
		return errors.Join(moveIn(fs, "old", "yakt"), writeText(fs, "old/"+TakeOverFile, "{}"),
			writeText(fs, "yakt/security.json", "{}"), renamePath(fs, "yakt", l.data))
	})
	l.end(t, disk)
	return disk
}

// end appends the last entry, unless the node has missed it.
func (l *layout) end(t *testing.T, fs vfs.FS) {
	t.Helper()
	d, err := offline.OpenFS(fs, l.data)
	if err != nil {
		t.Fatal(err)
	}
	l.id = store.Identity{Cluster: d.ClusterID(), Node: 1, Directory: d.Self().DirectoryID}
	voters := []records.Voter{{ID: 1, DirectoryID: ApacheDirectoryID(l.id.Directory)}, {ID: 2}, {ID: 3}}
	l.last, err = records.NewRollback(d.EndOffset(), d.Epoch(), records.Restoration{Time: time.Now()}, voters)
	check(t, err, d.Close())
	entry := l.last.Entry()
	if l.missed { // its log ends with YAKt's voters
		voters[0].DirectoryID = l.id.Directory
		own, err := records.NewRollback(d.EndOffset(), d.Epoch(), records.Restoration{}, voters)
		check(t, err)
		entry = own.Last
	}
	db, err := store.Open(fs, fs.PathJoin(l.data, store.DatabaseDir), nil, slog.New(slog.DiscardHandler), nil)
	check(t, err)
	index, _ := db.LastIndex()
	check(t, db.StoreLog(&raft.Log{Index: index + 1, Term: db.Term(), Data: entry}), db.Close())
}

func check(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// start does what a node does at its start, if its peers tell it of the entry.
func (l *layout) start(fs vfs.FS) (*Rollback, error) {
	h, err := readRollback(fs, l.data, l.apache)
	if h == nil && err == nil {
		h = newRollback(fs, l.data, l.apache, l.id)
		err = h.Begin(l.last)
	}
	if err != nil {
		return nil, err
	}
	return h, h.Finish()
}

func (l *layout) rollback(fs vfs.FS) error {
	_, err := l.start(fs)
	return err
}

func (l *layout) apacheStarts(fs vfs.FS) bool {
	id, err := store.ReadIdentity(fs, l.apache)
	return err == nil && id.Directory != l.id.Directory
}

// checkApache requires a complete directory, beside which nothing of YAKt starts.
func (l *layout) checkApache(t *testing.T, at string, fs vfs.FS) {
	t.Helper()
	a := &Apache{fs: fs, logDir: fs.PathJoin(l.apache, store.MetadataDir)}
	err := errors.Join(a.scanLog(), a.readQuorumState(a.logDir))
	id, isSealed, idErr := readIdentity(fs, l.apache)
	if err != nil || idErr != nil || isSealed || a.End != l.last.Last.EndOffset() || a.Epoch != l.last.Epoch ||
		a.Voters == nil || len(a.Voters.Voters) != 3 || (a.Voters.Voters[0].DirectoryID == id.Directory) == l.missed {
		t.Errorf("%s: Apache has %+v and %+v: %v, %v", at, id, a, err, idErr)
	}
	for _, name := range []string{TakeOverFile, movedFile, store.DatabaseDir, "security.json"} {
		if found, _ := store.Exists(fs, fs.PathJoin(l.apache, name)); found {
			t.Errorf("%s: Apache's directory has %s", at, name)
		}
	}
	h, err := readRollback(fs, l.data, l.apache)
	if h == nil || !mentionsSeal(store.CheckSealed(fs, h.stateDir)) || starts(fs, h.stateDir) {
		t.Errorf("%s: YAKt's directory is not sealed: %v", at, err)
	}
}

func mentionsSeal(err error) bool { return err != nil && strings.Contains(err.Error(), "sealed") }

// runApache leaves the traces of a controller that has voted.
func (l *layout) runApache(t *testing.T, fs vfs.FS) {
	t.Helper()
	dir := fs.PathJoin(l.apache, store.MetadataDir)
	check(t, writeText(fs, dir+"/leader-epoch-checkpoint", ""), writeQuorumState(fs, dir, l.last.Epoch+1))
}

func layouts() map[string]*layout {
	return map[string]*layout{
		"beside":          {data: "data", apache: "old"},
		"inside":          {data: "old/yakt", apache: "old"},
		"new":             {data: "data", apache: "var/kafka"},
		"in place":        {data: "data", apache: "data"},
		"missed":          {data: "old/yakt", apache: "old", missed: true},
		"missed in place": {data: "data", apache: "data", missed: true},
	}
}

// TestCrashedHandBackIsFinishedAtTheNextStart crashes before each operation that changes a file.
// Whenever Apache can start, it does, and the next start must leave its votes alone.
func TestCrashedHandBackIsFinishedAtTheNextStart(t *testing.T) {
	tier.Gate(t)
	for name, l := range layouts() {
		t.Run(name, func(t *testing.T) {
			crashes := crashEverywhere(t, l.prepare(t), l.rollback, func(at string, crashed func() *vfs.MemFS) {
				for range 2 {
					fs := crashed()
					ran := l.apacheStarts(fs)
					if ran {
						l.checkApache(t, "crash at "+at, fs)
						l.runApache(t, fs)
					}
					h, err := l.start(fs)
					if err != nil || h.ApacheHasRun() != ran {
						t.Fatalf("crash at %s: %v; Apache has run: %t", at, err, ran)
					}
					if !ran {
						l.checkApache(t, "after a crash at "+at, fs)
					}
				}
			})
			if crashes < 40 {
				t.Errorf("only %d crashes", crashes)
			}
		})
	}
}

// TestFailedHandBackCanBeRetried lets each write fail once. The same process tries again.
func TestFailedHandBackCanBeRetried(t *testing.T) {
	for _, name := range []string{"inside", "in place"} {
		l := layouts()[name]
		prepared := l.prepare(t)
		for failing, writes := 1, 1; failing <= writes; failing++ {
			writes = 0
			disk := prepared.CrashClone(vfs.CrashCloneCfg{})
			fs := errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
				if op.Kind.ReadOrWrite() == errorfs.OpIsWrite && !strings.Contains(op.Path, "raft") &&
					!strings.HasSuffix(op.Path, lockFile) {
					if writes++; writes == failing {
						return syscall.ENOSPC
					}
				}
				return nil
			}))
			h := newRollback(fs, l.data, l.apache, l.id)
			if h.Begin(l.last) != nil {
				check(t, h.Begin(l.last))
			}
			if h.Finish() != nil {
				check(t, h.Finish())
			}
			l.checkApache(t, name, disk.CrashClone(vfs.CrashCloneCfg{}))
		}
	}
}

// TestFailedSealBesideCombinedNodesIsRepeated has a disk that fills up between the state file and the seal.
func TestFailedSealBesideCombinedNodesIsRepeated(t *testing.T) {
	l := layouts()["beside"]
	disk := l.prepare(t)
	full := errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if strings.HasSuffix(op.Path, sealMarkerPart) {
			return syscall.ENOSPC
		}
		return nil
	}))
	h := newRollback(full, l.data, "", l.id)
	h.Combined = true
	check(t, h.Begin(l.last))
	if err := h.Finish(); !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("got %v, want a full disk", err)
	}

	h, err := readRollback(disk, l.data, "")
	check(t, err)
	for range 2 {
		check(t, h.Finish())
		if err := store.CheckSealed(disk, l.data); !mentionsSeal(err) {
			t.Fatalf("the directory is not sealed: %v", err)
		}
	}

	// An interrupted Clear may have removed the identity, and leaves nothing to seal.
	check(t, removeNames(disk, l.data, []string{store.MetaFile, store.SealedFile}))
	check(t, h.Clear())
}

func TestCrashedClearIsRepeated(t *testing.T) {
	for name, l := range layouts() {
		disk := after(t, l.prepare(t), l.rollback)
		l.runApache(t, disk)
		h, err := readRollback(disk, l.data, l.apache)
		check(t, err, writeText(disk, h.stateDir+"/notes.txt", "of the operator"))
		clear := func(fs vfs.FS) error {
			h, err := readRollback(fs, l.data, l.apache)
			if h == nil {
				return err
			}
			return h.Clear()
		}
		crashEverywhere(t, disk, clear, func(at string, crashed func() *vfs.MemFS) {
			for range 2 {
				fs := crashed()
				err := clear(fs)
				if left, _ := fs.List(h.stateDir); err != nil || !slices.Equal(left, []string{"notes.txt"}) ||
					!l.apacheStarts(fs) {
					t.Errorf("%s, crash at %s: %v are left: %v", name, at, left, err)
				}
			}
		})
	}
}

// TestHandBackLeavesOtherLogsAlone has directories that the rehearsal refuses. A node that was down
// meets them only when it hands back.
func TestHandBackLeavesOtherLogsAlone(t *testing.T) {
	identity := func(cluster string, node int32) func(vfs.FS) error {
		return func(fs vfs.FS) error {
			return store.Identity{Cluster: cluster, Node: node, Directory: records.UUID{1}}.Write(fs, "other")
		}
	}
	for want, write := range map[string]func(vfs.FS) error{
		"belongs to node 7 of cluster c": identity("c", 7),
		"belongs to node 1 of cluster d": identity("d", 1),
		"its owner is unknown":           func(vfs.FS) error { return nil },
		"another data directory": func(fs vfs.FS) error {
			return errors.Join(identity("c", 1)(fs), store.MakeDir(fs, "other/raft"))
		},
		"newer than this quorum": func(fs vfs.FS) error {
			return errors.Join(identity("c", 1)(fs), writeQuorumState(fs, "other/"+store.MetadataDir, 2_000_000_000))
		},
	} {
		l := &layout{data: "data", apache: "other"}
		disk := l.prepare(t)
		kept := "other/" + store.MetadataDir + "/kept"
		check(t, store.MakeDir(disk, disk.PathDir(kept)), writeText(disk, kept, ""), write(disk))
		_, err := newRollback(disk, l.data, l.apache, l.id).Check(l.last.Last.LeaderEpoch(), 0)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("the rehearsal has %v, want %s", err, want)
		}
		err = l.rollback(disk)
		if found, _ := store.Exists(disk, kept); !found || (err == nil) != (want == "newer than this quorum") {
			t.Errorf("%s: kept %t, %v", want, found, err)
		}
	}
}

// TestOnlyAWholeLogCanBeElected applies Apache's rule of elections to the directories of a node that
// has the last entry, of one that has missed it, and of a controller that was never replaced.
func TestOnlyAWholeLogCanBeElected(t *testing.T) {
	handedBack := func(name string) *Apache {
		l := layouts()[name]
		a, err := readApache(after(t, l.prepare(t), l.rollback), l.apache)
		check(t, err)
		return a
	}
	stands := func(a *Apache) bool {
		return a.Voters == nil || slices.ContainsFunc(a.Voters.Voters, func(v records.Voter) bool {
			return v.ID == a.Node && v.DirectoryID == a.Directory
		})
	}
	votesFor := func(voter, candidate *Apache) bool {
		return cmp.Or(cmp.Compare(candidate.LastEpoch, voter.LastEpoch), cmp.Compare(candidate.End, voter.End)) >= 0
	}
	old, err := readApache(newApache(t, ""), "old")
	check(t, err)
	whole, short := handedBack("inside"), handedBack("missed")
	if !stands(whole) || stands(short) || votesFor(whole, old) || votesFor(short, old) {
		t.Errorf("the whole log is %+v, the short one %+v, and the old one %+v", whole, short, old)
	}
}

// TestFirstEpochOutlivesQuorumState deletes that file, as Strimzi does before each start of either controller.
func TestFirstEpochOutlivesQuorumState(t *testing.T) {
	l := layouts()["inside"]
	disk := l.prepare(t)
	h := newRollback(disk, l.data, l.apache, l.id)
	h.EpochInLog = true
	check(t, h.Begin(l.last), h.Finish())

	logDir := disk.PathJoin(l.apache, store.MetadataDir)
	check(t, removeNames(disk, logDir, []string{quorumStateFile}))
	a, err := readApache(disk, l.apache)
	if err != nil || a.Epoch != l.last.Epoch || len(a.Voters.Voters) != 3 || h.ApacheHasRun() {
		t.Fatalf("Apache has %+v, want the epoch %d and no start yet: %v", a, l.last.Epoch, err)
	}

	// A controller that fetches this log may be killed after any batch. It must not then be a voter in an epoch of YAKt.
	isApache := func(v records.Voter) bool { return v.DirectoryID == a.Directory }
	for batch, err := range a.Batches() {
		check(t, err)
		voters := batch.KRaftVoters()
		if voters != nil && slices.ContainsFunc(voters.Voters, isApache) && batch.LeaderEpoch() != l.last.Epoch {
			t.Errorf("offset %d names Apache's voters in epoch %d", batch.BaseOffset(), batch.LeaderEpoch())
		}
	}

	l.runApache(t, disk)
	check(t, removeNames(disk, logDir, []string{quorumStateFile}))
	if !h.ApacheHasRun() {
		t.Error("the node would never take over again")
	}
}

func TestLogWithoutVotersIsNotHandedBack(t *testing.T) {
	l := layouts()["beside"]
	l.prepare(t)
	disk := after(t, newApache(t, ""), func(fs vfs.FS) error { return moveIn(fs, "old", l.data) })
	if err := l.rollback(disk); err == nil || !strings.Contains(err.Error(), "had formed") || l.apacheStarts(disk) {
		t.Error(err)
	}
}

func TestRehearsalNeedsSpaceAndPermission(t *testing.T) {
	l := &layout{data: "data", apache: "old"}
	disk := l.prepare(t)
	readOnly := errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind.ReadOrWrite() == errorfs.OpIsWrite {
			return syscall.EROFS
		}
		return nil
	}))
	if _, err := newRollback(readOnly, l.data, l.apache, l.id).Check(l.last.Last.LeaderEpoch(), 0); !errors.Is(err, syscall.EROFS) {
		t.Error(err)
	}
	dir := t.TempDir()
	h := NewRollback(dir, filepath.Join(dir, "new", "kafka"), l.id)
	if _, err := h.Check(1, 1<<60); err == nil || !strings.Contains(err.Error(), "free some space") {
		t.Error(err)
	}
	_, err := h.Check(1, 1)
	if left, _ := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("the rehearsal leaves %v: %v", left, err)
	}
}

func TestRootHandsBackToTheOwnerOfApachesFiles(t *testing.T) {
	if os.Geteuid() != 0 {
		tier.Lacks(t, tier.Root, "only root can give files to another user")
	}
	const kafka = 12345
	dir := t.TempDir()
	l := &layout{data: filepath.Join(dir, "data"), apache: filepath.Join(dir, "old")}
	if _, err := vfs.Clone(newYakt(t), vfs.Default, "", dir); err != nil {
		t.Fatal(err)
	}
	// The directory is a mount point of root, and a killed node has left its lock.
	check(t, os.Rename(filepath.Join(dir, "yakt"), l.data), os.WriteFile(filepath.Join(l.apache, lockFile), nil, 0o600),
		os.Chown(filepath.Join(l.apache, store.SealedFile), kafka, kafka))
	l.end(t, vfs.Default)
	check(t, l.rollback(vfs.Default))
	l.checkApache(t, "as root", vfs.Default)
	check(t, filepath.Walk(l.apache, func(path string, info os.FileInfo, err error) error {
		if o, _ := ownerOf(info); err == nil && path != l.apache && o != (owner{uid: kafka, gid: kafka}) {
			t.Errorf("%s belongs to %v", path, o)
		}
		return err
	}))
}
