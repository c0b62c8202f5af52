package store

import (
	"errors"
	"flag"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/hashicorp/raft"

	"yakt/integration/harness/testenv"
	"yakt/integration/harness/tier"
	"yakt/records"
)

var powerFailures = flag.Int("power-failures", 150, "the number of simulated power failures")

var quiet = slog.New(slog.DiscardHandler)

// smallOptions makes Pebble rotate, reuse and flush its logs after a few entries.
func smallOptions(s *Store) *pebble.Options {
	opts := pebbleOptions(s, nil, quiet)
	opts.MemTableSize = 32 << 10
	return opts
}

// sizedEntry returns an entry with that many bytes of data.
func sizedEntry(index uint64, size int) *raft.Log {
	return &raft.Log{Index: index, Term: 1, Data: make([]byte, size)}
}

// runRelease opens a database, appends an entry of each size, and closes it. An old release keeps no list of used logs.
func runRelease(fs vfs.FS, isOld bool, sizes []int, acknowledge func(index uint64)) {
	s := &Store{fs: fs, dir: DatabaseDir}
	var err error
	if isOld {
		opts := smallOptions(s)
		opts.EventListener.WALCreated = nil
		must(upgradeFormat(s, DatabaseDir, opts))
		s.db, err = openDatabase(s, DatabaseDir, opts)
		must(err)
		must(s.load())
	} else {
		_, err = openStore(s, smallOptions(s))
		must(err)
	}

	for _, size := range sizes {
		last, _ := s.LastIndex()
		must(s.StoreLog(sizedEntry(last+1, size)))
		acknowledge(last + 1)
	}
	must(s.Close())
}

// checkHasEntries opens a database, and fails the test if that succeeds although one of the entries up to last is lost.
func checkHasEntries(t *testing.T, fs vfs.FS, last uint64) (refusal error) {
	t.Helper()
	s, err := Open(fs, DatabaseDir, nil, quiet, nil)
	if err != nil {
		return err
	}
	defer s.Close()

	if err := s.Scan(1, last, func(uint64, uint64, raft.LogType, []byte) error { return nil }); err != nil {
		t.Fatalf("the database opens without all of its %d acknowledged entries: %v", last, err)
	}
	return nil
}

func copyOf(disk vfs.FS) *vfs.MemFS {
	copied := vfs.NewMem()
	_, err := vfs.Clone(disk, copied, DatabaseDir, DatabaseDir)
	must(err)
	return copied
}

// outage is a disk after a power failure.
type outage struct {
	disk         *vfs.MemFS
	acknowledged uint64
	before       errorfs.Op
}

// outageRecorder is a disk that collects what a power failure before some of its operations would leave.
type outageRecorder struct {
	vfs.FS
	// reusing keeps a copy from beginning inside MemFS.ReuseForWrite, which would deadlock.
	reusing sync.Mutex

	mu           sync.Mutex
	acknowledged uint64
	outages      []outage
}

func (r *outageRecorder) ReuseForWrite(from, to string, category vfs.DiskWriteCategory) (vfs.File, error) {
	r.reusing.Lock()
	defer r.reusing.Unlock()
	return r.FS.ReuseForWrite(from, to, category)
}

// outagesAfter runs a random release on the disk of an outage, and returns further outages during that run.
func outagesAfter(start outage, rng *rand.Rand) []outage {
	sizes := make([]int, rng.IntN(20))
	for i := range sizes {
		sizes[i] = []int{10, 3000, 9000, 40_000}[rng.IntN(4)] // The last size exceeds a memtable.
	}
	isOld := rng.IntN(3) == 0

	r := &outageRecorder{FS: start.disk, acknowledged: start.acknowledged}
	record := func(op errorfs.Op) error {
		r.mu.Lock()
		defer r.mu.Unlock()
		if op.Kind.ReadOrWrite() == errorfs.OpIsRead || rng.IntN(15) > 0 {
			return nil
		}
		r.reusing.Lock()
		defer r.reusing.Unlock()
		left := start.disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 50 * rng.IntN(3), RNG: rng})
		r.outages = append(r.outages, outage{disk: left, acknowledged: r.acknowledged, before: op})
		return nil
	}
	runRelease(errorfs.Wrap(r, errorfs.InjectorFunc(record)), isOld, sizes, func(index uint64) {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.acknowledged = index
	})
	return r.outages
}

// TestPowerFailureIsNoLoss cuts the power during starts, writes, rotations and stops, with none, half or all of the
// unsynced data on disk. Each disk goes through several failures, upgrades and downgrades.
func TestPowerFailureIsNoLoss(t *testing.T) {
	const runsPerDisk = 5
	rng := testenv.Rand()

	var start outage
	for run, checked := 0, 0; checked < *powerFailures; run++ {
		if run%runsPerDisk == 0 {
			start = outage{disk: vfs.NewCrashableMem()}
			must(MakeDir(start.disk, DatabaseDir))
		}

		outages := outagesAfter(start, rng)
		for _, o := range outages {
			damage, err := FindDamage(o.disk, "")
			refusal := checkHasEntries(t, copyOf(o.disk), o.acknowledged)
			if damage != nil || err != nil || refusal != nil {
				t.Fatalf("a power failure before %+v looks like a loss: %v, %v, %v\n%s", o.before, damage, err, refusal, o.disk)
			}
			checked++
		}
		if len(outages) > 0 {
			start = outages[rng.IntN(len(outages))]
		}
	}
}

// TestLostFileIsNamedOrHarmless deletes, empties and zeroes each file of a database with a table and three needed logs.
func TestLostFileIsNamedOrHarmless(t *testing.T) {
	const last = 10
	disk := vfs.NewMem()
	must(MakeDir(disk, DatabaseDir))
	runRelease(disk, false, []int{10}, func(uint64) {})
	s, _ := openTest(t, disk)
	for index := uint64(2); index <= last; index++ {
		must(s.StoreLog(sizedEntry(index, 100_000)))
	}
	must(s.Close())

	names, err := disk.List(DatabaseDir)
	must(err)
	for _, name := range names {
		path := disk.PathJoin(DatabaseDir, name)
		harms := map[string]func(vfs.FS) error{
			"deleted": func(fs vfs.FS) error { return fs.Remove(path) },
			"emptied": func(fs vfs.FS) error { return writeFile(fs, path, "") },
		}
		if strings.HasSuffix(name, walSuffix) {
			harms["zeroed"] = func(fs vfs.FS) error { return writeFile(fs, path, string(make([]byte, 50_000))) }
		}

		for how, harm := range harms {
			fs := copyOf(disk)
			must(harm(fs))
			found, err := FindDamage(fs, "")
			must(err)
			refusal := checkHasEntries(t, fs, last)
			if refusal == nil && found == nil {
				continue
			}
			if refusal == nil || found == nil || refusal.Error() != found.Error() {
				t.Fatalf("%s %s: a start says %v, and FindDamage %v", how, name, refusal, found)
			}
			if named, _ := filepath.Match(found.Path, path); !named {
				t.Errorf("%s %s: %v", how, name, refusal)
			}

			must(vfs.CopyAcrossFS(disk, path, fs, path))
			if err := checkHasEntries(t, fs, last); err != nil {
				t.Errorf("%s %s, and put it back: %v", how, name, err)
			}
		}
	}
}

func removeWALs(fs vfs.FS) {
	names, err := fs.List(DatabaseDir)
	must(err)
	for _, name := range names {
		if strings.HasSuffix(name, walSuffix) {
			must(fs.Remove(fs.PathJoin(DatabaseDir, name)))
		}
	}
}

func TestDeletedLogOfAnOlderReleaseIsNoticed(t *testing.T) {
	for _, releasesAreOld := range [][]bool{{true}, {true, true}, {false, true}} {
		for _, entries := range []int{1, 30} {
			fs := vfs.NewMem()
			must(MakeDir(fs, DatabaseDir))
			for _, isOld := range releasesAreOld {
				runRelease(fs, isOld, slices.Repeat([]int{3000}, entries), func(uint64) {})
			}
			removeWALs(fs)
			if _, err := Open(fs, DatabaseDir, nil, quiet, nil); !errors.As(err, new(*Damage)) {
				t.Errorf("old releases %v, %d entries: %v", releasesAreOld, entries, err)
			}
		}
	}
}

func TestCommitHasOneSync(t *testing.T) {
	var mu sync.Mutex
	syncs := 0
	s, _ := openTest(t, errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		mu.Lock()
		defer mu.Unlock()
		if op.Kind == errorfs.OpFileSync || op.Kind == errorfs.OpFileSyncData {
			syncs++
		}
		return nil
	})))

	before := syncs
	fill(t, s, 20)
	if got := syncs - before; got != 21 {
		t.Errorf("20 commits took %d syncs, expected one each, and one for the new log", got)
	}
}

// openInDataDir opens a database with small logs beside a meta.properties.
func openInDataDir(t *testing.T, fs vfs.FS, dir string) *Store {
	s := &Store{fs: fs, dir: fs.PathJoin(dir, DatabaseDir)}
	must(MakeDir(fs, s.dir))
	must(NewIdentity("", 1).Write(fs, dir))
	_, err := openStore(s, smallOptions(s))
	must(err)
	t.Cleanup(func() { s.Close() })
	return s
}

func TestBusyDatabaseLosesNoFile(t *testing.T) {
	fs := vfs.NewMem()
	s := openInDataDir(t, fs, "d")
	done := make(chan error, 1)
	go func() {
		var err error
		for index := uint64(1); index < 500 && err == nil; index++ {
			s.RecordCommitted(index) // This row makes the tables overlap, so that Pebble compacts them.
			err = s.StoreLog(sizedEntry(index, 9000))
		}
		done <- err
	}()

	for len(done) == 0 {
		own, ownErr := s.CheckFiles()
		outside, outsideErr := FindDamage(fs, "d")
		if own != nil || outside != nil || ownErr != nil || outsideErr != nil {
			t.Errorf("the store finds %v, %v; another process finds %v, %v", own, ownErr, outside, outsideErr)
			break
		}
	}
	must(<-done)
}

func TestCopyInThePlaceOfAnOpenDirectoryIsNoticed(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "d")
	s := openInDataDir(t, vfs.Default, dir)
	fill(t, s, 1)
	must(os.Rename(dir, dir+".old"))
	must(os.CopyFS(dir, os.DirFS(dir+".old")))
	must(s.StoreLog(entry(2)))

	if damage, err := s.CheckFiles(); damage == nil || damage.Problem != fileReplaced {
		t.Errorf("the check finds %v, %v", damage, err)
	}
	if s.StoreLog(entry(3)) == nil {
		t.Error("a write to the old directory is acknowledged")
	}
	if damage, err := FindDamage(vfs.Default, dir); damage == nil {
		t.Errorf("the copy lacks an entry, but passes: %v", err)
	}
}

// TestRemainsHaveTheNewestVersionOfEachEntry has a table with an entry that a later leader has replaced.
func TestRemainsHaveTheNewestVersionOfEachEntry(t *testing.T) {
	fs := vfs.NewMem()
	s, _ := openTest(t, fs)
	appendEpoch := func(index uint64, epoch int32) {
		builder := records.NewBatchBuilder(int64(index-1), epoch, 1)
		must(builder.AddControl(&records.LeaderChange{LeaderID: 1}))
		must(s.StoreLog(&raft.Log{Index: index, Term: uint64(epoch), Data: builder.Batch()}))
	}
	checkEpochs := func(base records.SnapshotID, want ...int32) {
		t.Helper()
		remains, err := readRemains(fs, "")
		must(err)
		var got []int32
		for batch := range remains.BatchesAfter(base) {
			got = append(got, batch.LeaderEpoch())
		}
		if !slices.Equal(got, want) {
			t.Errorf("after offset %d, the batches have the epochs %v, expected %v", base.EndOffset, got, want)
		}
	}

	for index := range uint64(4) {
		appendEpoch(index+1, int32(index+1))
	}
	must(database(s).Flush())
	must(s.DeleteRange(3, 4))
	appendEpoch(3, 7)
	must(s.Close())
	checkEpochs(records.SnapshotID{}, 1, 2, 7)

	names, err := fs.List(DatabaseDir)
	must(err)
	for _, name := range names {
		if !strings.HasSuffix(name, walSuffix) {
			must(writeFile(fs, fs.PathJoin(DatabaseDir, name), "garbage"))
		}
	}
	checkEpochs(records.SnapshotID{EndOffset: 2, Epoch: 2}, 7)
	if remains, err := readRemains(fs, ""); err != nil || remains.Furthest() != (records.SnapshotID{EndOffset: 3, Epoch: 7}) {
		t.Errorf("the furthest batch does not end at offset 3 of epoch 7: %v", err)
	}

	removeWALs(fs)
	checkEpochs(records.SnapshotID{})
}

func TestNoWriteToALogThatWasDeletedUnusedIsAcknowledged(t *testing.T) {
	fs := vfs.NewMem()
	s, _ := openTest(t, fs)
	removeWALs(fs)
	if err := s.StoreLog(entry(1)); !errors.As(err, new(*Damage)) {
		t.Errorf("the write returns %v, expected a missing file", err)
	}
	if marked, _ := Exists(fs, "raft/"+lastWriteFile); !marked {
		t.Error("the next start is not told of the loss")
	}
}

func TestOnlyTheOriginalOfALostLogCanBePutBack(t *testing.T) {
	fs := vfs.NewMem()
	s := openInDataDir(t, fs, ".")
	fill(t, s, 2)
	path, _ := newestLog(t, fs)
	must(vfs.Copy(fs, path, "copy"))
	must(fs.Rename(path, "original"))
	must(s.StoreLog(entry(3)))
	if damage, err := s.CheckFiles(); damage == nil {
		t.Fatalf("the loss is not noticed: %v", err)
	}
	must(s.Close())

	must(fs.Rename("copy", path))
	if refusal := checkHasEntries(t, fs, 3); !strings.Contains(refusal.Error(), path) {
		t.Errorf("with the copy: %v", refusal)
	}
	must(fs.Rename("original", path))
	for range 2 {
		if refusal := checkHasEntries(t, fs, 3); refusal != nil {
			t.Errorf("with the original: %v", refusal)
		}
	}
}

func TestDeletionThatIsUnderWayIsALoss(t *testing.T) {
	gone := []string{"table", "marker", "log", "log"}
	damage, err := confirmDamage(func() error {
		next := &Damage{Path: gone[0], Problem: fileMissing}
		gone = gone[1:]
		return next
	})
	if damage == nil {
		t.Errorf("no loss is found: %v", err)
	}
}

// TestCopyOfAWALIsNoticedBeforeTheNextWALBegins prevents the loss of the writes to a replaced WAL that no check has seen.
func TestCopyOfAWALIsNoticedBeforeTheNextWALBegins(t *testing.T) {
	s := openInDataDir(t, vfs.Default, t.TempDir())
	fill(t, s, 1)
	path := s.currentWAL.Load().path
	must(vfs.Copy(s.fs, path, path+".copy"))
	if err := os.Rename(path+".copy", path); err != nil {
		tier.Lacks(t, tier.Feature, "replacing an open file: %v", err)
	}
	must(s.StoreLog(entry(2)))

	must(database(s).Flush()) // This begins the next WAL.
	if damage, err := s.CheckFiles(); damage == nil || *damage != (Damage{Path: path, Problem: fileReplaced}) {
		t.Errorf("the check finds %v, %v", damage, err)
	}
}

// TestForeignFileIsNoWAL prevents a start without any WAL, because a file of the operator has a similar name.
func TestForeignFileIsNoWAL(t *testing.T) {
	for _, name := range []string{"999999", "999.log"} {
		fs := stoppedNode(t)
		for _, part := range []string{usedWALsFile, lastWriteFile, walSuffix} {
			removeFiles(fs, part)
		}
		must(writeFile(fs, "data/raft/"+name, ""))
		if damage, err := FindDamage(fs, "data"); damage == nil {
			t.Errorf("beside %s, the loss is not noticed: %v", name, err)
		}
	}
}
