package migrate

import (
	"errors"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"yakt/integration/harness/tier"
	"yakt/raftlog/internal/windowsfs"
	"yakt/raftlog/offline"
	"yakt/raftlog/store"
)

// direction is one of the two moves, and the way back from it.
type direction struct {
	old, new  string
	move      func(fs vfs.FS) error
	undo      func(fs vfs.FS) error
	checkDone func(t *testing.T, fs vfs.FS)
}

// toYakt moves the log of newApache, and toApache moves the result of that.
var (
	toYakt = direction{
		old:       "old",
		new:       "yakt",
		move:      func(fs vfs.FS) error { return moveIn(fs, "old", "yakt") },
		undo:      func(fs vfs.FS) error { return undo(fs, "yakt", "old") },
		checkDone: checkYakt,
	}
	toApache = direction{
		old: "yakt",
		new: "out",
		move: func(fs vfs.FS) error {
			return out(fs, "yakt", "out", "CONTROLLER", []Controller{{1, "a", 9093}, {2, "b", 9093}, {3, "c", 9093}},
				func(string, int64) {})
		},
		undo:      func(fs vfs.FS) error { return undoOut(fs, "yakt", "out") },
		checkDone: checkApache,
	}
)

// moveIn is the whole move of a log to YAKt, as `yakt migrate in` does it.
func moveIn(fs vfs.FS, old, new string) error {
	a, err := openApache(fs, old)
	if err != nil {
		return err
	}
	err = a.In(new, 1, "node:9093", func(int64) {})
	if err == nil {
		err = a.Finish(new)
	}
	return errors.Join(err, a.Close())
}

// starts reports whether a process can start on a directory, or on a folder in it.
func starts(fs vfs.FS, dir string) bool {
	for _, folder := range []string{"", "1", "2", "3"} {
		if _, err := store.ReadIdentity(fs, fs.PathJoin(dir, folder)); err == nil {
			return true
		}
	}
	return false
}

// formats reports whether `kafka-storage format` takes a directory for empty.
func formats(fs vfs.FS, dir string) bool {
	_, err := fs.Stat(fs.PathJoin(dir, store.MetaFile))
	return err != nil
}

// epochGap is the least distance between the epochs of the two sides.
const epochGap = 9_000_000

func checkYakt(t *testing.T, fs vfs.FS) {
	t.Helper()
	d, err := offline.OpenFS(fs, "yakt")
	if err != nil {
		t.Error(err)
		return
	}
	defer d.Close()
	if d.EndOffset() != 4 || d.Epoch() < epochGap || d.Term() != d.Epoch() || !d.Alone() {
		t.Errorf("offset %d of epoch %d, term %d", d.EndOffset(), d.Epoch(), d.Term())
	}
}

// checkApache compares the folders. Each controller must be a voter of the same quorum.
func checkApache(t *testing.T, fs vfs.FS) {
	t.Helper()
	for node, folder := range []string{"out/1", "out/2", "out/3"} {
		a, err := readApache(fs, folder)
		if err != nil {
			t.Error(err)
			continue
		}
		if a.End != 5 || a.Epoch < a.LastEpoch+epochGap || len(a.Voters.Voters) != 3 {
			t.Errorf("%s: offset %d, epoch %d, voters %+v", folder, a.End, a.Epoch, a.Voters)
			continue
		}
		if v := a.Voters.Voters[node]; v.ID != a.Node || v.DirectoryID != a.Directory {
			t.Errorf("%s has the ids %d and %v, but the log has %+v", folder, a.Node, a.Directory, v)
		}
	}
}

// newYakt returns a disk after the move to YAKt.
func newYakt(t *testing.T) *vfs.MemFS {
	t.Helper()
	disk := newApache(t, "")
	if err := toYakt.move(disk); err != nil {
		t.Fatal(err)
	}
	return disk
}

// TestCrashNeverLeavesTwoSides ends each command before each operation that changes a file. Both
// sides can never start. The same command then finishes its work, and the opposite one undoes it.
func TestCrashNeverLeavesTwoSides(t *testing.T) {
	tier.Gate(t)
	for name, test := range map[string]struct {
		direction
		disk  func(*testing.T) *vfs.MemFS
		undo  bool // the command is the way back
		least int  // number of crashes
	}{
		"in":             {toYakt, newOld, false, 40},
		"in undo":        {toYakt, newYakt, true, 5},
		"out":            {toApache, newYakt, false, 40},
		"out undo":       {toApache, moved(newYakt, toApache), true, 5},
		"in mount":       {toYakt, mounted(newOld, toYakt), false, 40},
		"in mount undo":  {toYakt, moved(mounted(newOld, toYakt), toYakt), true, 10},
		"out mount":      {toApache, mounted(newYakt, toApache), false, 40},
		"out mount undo": {toApache, moved(mounted(newYakt, toApache), toApache), true, 10},
		"in again":       {toYakt, func(t *testing.T) *vfs.MemFS { return halfway(t, newApache(t, ""), toYakt) }, false, 40},
		"out again":      {toApache, func(t *testing.T) *vfs.MemFS { return halfway(t, newYakt(t), toApache) }, false, 40},
	} {
		t.Run(name, func(t *testing.T) {
			command := test.move
			if test.undo {
				command = test.direction.undo
			}
			crashes := crashEverywhere(t, test.disk(t), command, func(at string, crashed func() *vfs.MemFS) {
				checkCrash(t, test.direction, at, crashed)
				if _, err := crashed().Stat(test.new + "/" + lostFound); strings.Contains(name, "mount") && err != nil {
					t.Errorf("crash at %s: %v", at, err)
				}
			})
			if crashes < test.least {
				t.Errorf("only %d crashes", crashes)
			}
		})
	}
}

func newOld(t *testing.T) *vfs.MemFS { return newApache(t, "") }

// mounted adds the new directory to a disk, as an empty volume.
func mounted(disk func(*testing.T) *vfs.MemFS, d direction) func(*testing.T) *vfs.MemFS {
	return func(t *testing.T) *vfs.MemFS {
		return after(t, disk(t), func(fs vfs.FS) error { return store.MakeDir(fs, d.new+"/"+lostFound) })
	}
}

func moved(disk func(*testing.T) *vfs.MemFS, d direction) func(*testing.T) *vfs.MemFS {
	return func(t *testing.T) *vfs.MemFS { return after(t, disk(t), d.move) }
}

func after(t *testing.T, disk *vfs.MemFS, command func(vfs.FS) error) *vfs.MemFS {
	t.Helper()
	if err := command(disk); err != nil {
		t.Fatal(err)
	}
	return disk
}

// halfway returns a disk on which neither side starts, because the move was interrupted.
func halfway(t *testing.T, disk *vfs.MemFS, d direction) (found *vfs.MemFS) {
	t.Helper()
	crashEverywhere(t, disk, d.move, func(_ string, crashed func() *vfs.MemFS) {
		if fs := crashed(); found == nil && !starts(fs, d.old) && !starts(fs, d.new) {
			found = fs
		}
	})
	if found == nil {
		t.Fatal("at each moment, one side starts")
	}
	return found
}

// crashEverywhere runs a command and calls inspect before each operation that changes a file.
// crashed returns the disk after a crash at that moment. Each call keeps other unsynced data. The command has to
// keep the rule of Windows for open files.
func crashEverywhere(
	t *testing.T, disk *vfs.MemFS, command func(vfs.FS) error, inspect func(at string, crashed func() *vfs.MemFS),
) (crashes int) {
	t.Helper()
	random := rand.New(rand.NewPCG(1, 2))
	var inspecting sync.Mutex // Pebble's goroutines write files too
	err := command(errorfs.Wrap(windowsfs.Wrap(disk), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind.ReadOrWrite() == errorfs.OpIsRead {
			return nil
		}
		inspecting.Lock()
		defer inspecting.Unlock()
		crashes++
		keep := 0
		inspect(op.Path, func() *vfs.MemFS {
			fs := disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: keep, RNG: random})
			keep += 50
			return fs
		})
		return nil
	})))
	if err != nil {
		t.Fatal(err)
	}
	return crashes
}

// checkCrash completes the move on one disk, and undoes it on another.
func checkCrash(t *testing.T, d direction, at string, crashed func() *vfs.MemFS) {
	t.Helper()
	for _, wanted := range []string{d.new, d.old, d.new, d.old} {
		fs := crashed()
		if starts(fs, d.old) && starts(fs, d.new) {
			t.Errorf("crash at %s: both sides start", at)
		}
		if starts(fs, d.new) && formats(fs, d.old) {
			t.Errorf("crash at %s: both sides start after a format", at)
		}
		command := d.move
		if wanted == d.old {
			command = d.undo
		}
		if rest, _ := listContent(fs, d.new+"/"+workWhole); starts(fs, wanted) && len(rest) == 0 {
			command = func(vfs.FS) error { return nil }
		}
		if err := command(fs); err != nil {
			t.Errorf("crash at %s, then to %s: %v", at, wanted, err)
			continue
		}
		if !starts(fs, wanted) || starts(fs, d.new) && starts(fs, d.old) {
			t.Errorf("crash at %s: %s does not start, or both do", at, wanted)
		}
		if wanted == d.new {
			d.checkDone(t, fs)
		}
	}
}

// TestCrashWithADraftNeverLeavesTwoSides finishes a draft, and seals two directories.
func TestCrashWithADraftNeverLeavesTwoSides(t *testing.T) {
	tier.Gate(t)
	disk := newApache(t, "")
	if _, err := vfs.Clone(disk, disk, "old", "second", vfs.CloneSync); err != nil {
		t.Fatal(err)
	}
	if err := store.SyncDir(disk, "."); err != nil {
		t.Fatal(err)
	}
	d := toYakt
	d.undo = func(fs vfs.FS) error { return undo(fs, "yakt", "old", "second") }
	d.move = func(fs vfs.FS) error {
		a, draft := readOld(t, fs, "old"), draftOf(t, fs, 2)
		defer draft.Close()
		if rest, ok, err := a.Adopt(draft); !ok || len(rest) != 1 {
			t.Error(rest, ok, err)
		}
		a.Replaces([]*Apache{a, readOld(t, fs, "second")})
		if err := a.In("yakt", 1, "node:9093", func(int64) {}); err != nil {
			return err
		}
		return a.Finish("yakt")
	}
	crashEverywhere(t, disk, d.move, func(at string, crashed func() *vfs.MemFS) {
		checkCrash(t, d, at, crashed)
		if fs := crashed(); starts(fs, "second") && starts(fs, "yakt") {
			t.Errorf("crash at %s: the second controller starts beside YAKt", at)
		}
	})
	if starts(disk, "second") || !starts(after(t, disk, d.undo), "second") {
		t.Error("the second directory was not sealed, or not given back")
	}
}

// TestInterruptedSealCanBeRepeated also interrupts the opposite.
func TestInterruptedSealCanBeRepeated(t *testing.T) {
	for _, first := range []func(vfs.FS, string) error{seal, unseal} {
		disk := newYakt(t)
		if err := unseal(disk, "old"); err != nil { // with a former move
			t.Fatal(err)
		}
		command := func(fs vfs.FS) error { return withLock(fs, "old", first) }
		crashEverywhere(t, disk, command, func(at string, crashed func() *vfs.MemFS) {
			fs := crashed()
			if err := withLock(fs, "old", seal); err != nil || starts(fs, "old") || formats(fs, "old") {
				t.Errorf("crash at %s: the sealed directory starts: %v", at, err)
			}
			if to, _, err := sealedFor(fs, "old"); to != "" {
				t.Errorf("crash at %s: the directory was sealed for %s: %v", at, to, err)
			}
			if err := withLock(fs, "old", unseal); err != nil || !starts(fs, "old") {
				t.Errorf("crash at %s: the directory does not start again: %v", at, err)
			}
		})
	}
}

// TestFullDiskGivesTheOldSideBack fails all writes from a moment on.
func TestFullDiskGivesTheOldSideBack(t *testing.T) {
	for _, d := range []direction{toYakt, toApache} {
		for writes := 1; ; writes++ {
			disk := newApache(t, "")
			if d.old == "yakt" {
				disk = newYakt(t)
			}
			var left atomic.Int64 // the database also writes on goroutines
			left.Store(int64(writes))
			full := errorfs.InjectorFunc(func(op errorfs.Op) error {
				if op.Kind == errorfs.OpFileWrite {
					left.Add(-1)
				}
				writes := op.Kind == errorfs.OpFileWrite || op.Kind == errorfs.OpCreate
				if writes && left.Load() <= 0 {
					return syscall.ENOSPC
				}
				return nil
			})
			err := d.move(errorfs.Wrap(disk, full))
			if err == nil {
				break
			}
			if !errors.Is(err, syscall.ENOSPC) && !strings.Contains(err.Error(), syscall.ENOSPC.Error()) {
				t.Errorf("%s, write %d: %v", d.new, writes, err)
			}
			if _, err := disk.Stat(Unfinished(d.new)); err == nil {
				t.Errorf("%s, write %d: files are left", d.new, writes)
			}
			if !starts(disk, d.old) || starts(disk, d.new) {
				t.Errorf("%s, write %d: the old side does not start, or the new one does", d.new, writes)
			}
			next := func() vfs.FS { // for another process
				return disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 100, RNG: rand.New(rand.NewPCG(1, 2))})
			}
			if err := d.undo(errorfs.Wrap(next(), full)); err != nil {
				t.Errorf("%s, write %d: undo on the full disk: %v", d.new, writes, err)
			}
			if err := d.move(next()); err != nil {
				t.Errorf("%s, after a full disk: %v", d.new, err)
			}
		}
	}
}

func TestUndoNeedsAnUnusedDirectory(t *testing.T) {
	disk := newApache(t, "")
	check := func(err error, want string) {
		t.Helper()
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
	check(toYakt.undo(disk), "nothing to undo")
	after(t, disk, toYakt.move)
	check(undo(disk, "other", "old"), "migrated to")
	check(moveIn(disk, "old", "other"), "migrated to")
	after(t, disk, toApache.move)
	check(toYakt.undo(disk), "is sealed")
	index, err := createFile(disk, "out/2/"+store.MetadataDir+"/00000000000000000000.index")
	if err := errors.Join(err, index.close()); err != nil {
		t.Fatal(err)
	}
	check(toApache.undo(disk), "a controller has started")
	if err := disk.RemoveAll("out/2"); err != nil {
		t.Fatal(err)
	}
	check(toApache.undo(disk), "move the folders of all controllers back")
}

func TestOnlyOneCommandUsesADirectory(t *testing.T) {
	for _, d := range []direction{toYakt, toApache} {
		disk := newApache(t, "")
		if d.old == "yakt" {
			disk = newYakt(t)
		}
		lock, err := lockDir(disk, d.old)
		if err != nil {
			t.Fatal(err)
		}
		if err := d.move(disk); !errors.Is(err, store.ErrInUse) {
			t.Errorf("a second command on %s: %v", d.old, err)
		}
		if err := lock.Close(); err != nil {
			t.Fatal(err)
		}
		after(t, disk, d.move)
		if _, err := disk.Stat("old/" + lockFile); err == nil {
			t.Error("the lock file is left, although no Kafka process has written it")
		}
	}
}

// TestAbandonedCopyIsNoMove has the rest of a copy, after a move to another directory. It must not
// give the old side back.
func TestAbandonedCopyIsNoMove(t *testing.T) {
	disk := newApache(t, "")
	after(t, disk, toYakt.move)
	if err := store.MakeDir(disk, Unfinished("other")); err != nil {
		t.Fatal(err)
	}
	for _, err := range []error{undo(disk, "other", "old"), moveIn(disk, "old", "other")} {
		if err == nil || !strings.Contains(err.Error(), "migrated to") {
			t.Error(err)
		}
	}
	if starts(disk, "old") {
		t.Error("the old side starts")
	}
}
