package store

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/record"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"
)

// crashed returns the disk of a store that crashed after writing n entries, each in a write of its
// own. write is the position of each write in the newest write-ahead log.
func crashed(t *testing.T, n int) (disk *vfs.MemFS, writes []int) {
	t.Helper()
	fs := vfs.NewCrashableMem()
	s, _ := openTest(t, fs)
	for i := range n {
		_, wal := newestLog(t, fs)
		writes = append(writes, len(wal))
		must(s.StoreLog(&raft.Log{Index: uint64(i + 1), Term: 1, Data: make([]byte, 700*i)}))
	}
	return fs.CrashClone(vfs.CrashCloneCfg{}), writes
}

// newestLog returns the path and the content of the newest write-ahead log.
func newestLog(t *testing.T, fs vfs.FS) (path string, data []byte) {
	t.Helper()
	names, err := fs.List("raft")
	if err != nil {
		t.Fatal(err)
	}
	names = slices.DeleteFunc(names, func(name string) bool { return !strings.HasSuffix(name, ".log") })
	path = "raft/" + slices.Max(names)
	f, err := fs.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	data, err = io.ReadAll(f)
	if err := errors.Join(err, f.Close()); err != nil {
		t.Fatal(err)
	}
	return path, data
}

// reopen opens a copy of the disk with another newest write-ahead log, and returns the last index.
func reopen(t *testing.T, disk *vfs.MemFS, wal []byte) (last uint64, err error) {
	t.Helper()
	fs := vfs.NewMem()
	if _, err := vfs.Clone(disk, fs, "raft", "raft"); err != nil {
		t.Fatal(err)
	}
	path, _ := newestLog(t, fs)
	f, err := fs.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		t.Fatal(err)
	}
	_, err = f.Write(slices.Clone(wal))
	if err := errors.Join(err, f.Close()); err != nil {
		t.Fatal(err)
	}
	s, err := Open(fs, "raft", nil, slog.New(slog.DiscardHandler), nil)
	if err != nil {
		return 0, err
	}
	last, _ = s.LastIndex()
	return last, s.Close()
}

// TestInterruptedWriteIsDropped cuts the last write at several places.
func TestInterruptedWriteIsDropped(t *testing.T) {
	disk, writes := crashed(t, 20)
	_, wal := newestLog(t, disk)
	for cut := writes[19]; cut < len(wal); cut += 3001 {
		if last, err := reopen(t, disk, wal[:cut]); err != nil || last != 19 {
			t.Errorf("cut at byte %d of %d: the last entry is %d: %v", cut, len(wal), last, err)
		}
	}
}

// TestDamageBeforeTheLastWriteIsRefused flips one bit at several places of each write.
func TestDamageBeforeTheLastWriteIsRefused(t *testing.T) {
	disk, writes := crashed(t, 20)
	_, wal := newestLog(t, disk)
	for _, write := range []int{writes[0], writes[1], writes[9], writes[18]} {
		for _, at := range []int{0, 4, 6, 7, 11, 30} { // checksum, length, kind, log number, mark and data
			bad := slices.Clone(wal)
			bad[write+at] ^= 1
			if last, err := reopen(t, disk, bad); err == nil || !strings.Contains(err.Error(), "is damaged") {
				t.Errorf("byte %d of the write at %d: the last entry is %d: %v", at, write, last, err)
			}
		}
	}
}

// TestUpgradeDropsNoDamagedLog covers a database whose format an update raises. Pebble reads the
// old log before it does so.
func TestUpgradeDropsNoDamagedLog(t *testing.T) {
	disk := vfs.NewCrashableMem()
	logger := pebbleLogger{logger: slog.New(slog.DiscardHandler)}
	opts := &pebble.Options{FS: disk, FormatMajorVersion: pebbleFormat - 1, Logger: logger}
	db, err := pebble.Open("raft", opts)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	for i := range uint64(3) {
		b := db.NewBatch()
		setEntry(b, &raft.Log{Index: i + 1, Term: 1, Data: []byte("data")})
		must(b.Commit(pebble.Sync))
	}
	crashed := disk.CrashClone(vfs.CrashCloneCfg{})
	_, wal := newestLog(t, crashed)
	if last, err := reopen(t, crashed, wal); err != nil || last != 3 {
		t.Fatal(last, err)
	}
	wal[len(wal)/2] ^= 1
	if last, err := reopen(t, crashed, wal); err == nil {
		t.Errorf("the last entry is %d, and there is no error", last)
	}
}

// TestDamageUpToTheLastWriteOfTheFirstLogIsRefused destroys two writes and the beginning of the last one, as a bad sector does.
// No later write begins, so only Pebble's marks show that the damaged bytes were synced. Without them, a new or upgraded
// database would silently lose acknowledged entries. It takes two writes, because a mark may not yet count the previous one.
func TestDamageUpToTheLastWriteOfTheFirstLogIsRefused(t *testing.T) {
	for _, isUpgrade := range []bool{false, true} {
		fs := vfs.NewCrashableMem()
		if isUpgrade {
			must(MakeDir(fs, "raft"))
			db, err := pebble.Open("raft", &pebble.Options{
				FS:                 fs,
				FormatMajorVersion: pebble.FormatWALSyncChunks - 1,
				Logger:             pebbleLogger{logger: quiet},
			})
			must(err)
			must(db.Close())
		}

		s, _ := openTest(t, fs)
		must(s.StoreLog(sizedEntry(1, 100)))
		_, afterFirst := newestLog(t, fs)
		must(s.StoreLog(sizedEntry(2, 100)))
		must(s.StoreLog(sizedEntry(3, 100)))
		_, beforeLast := newestLog(t, fs)
		must(s.StoreLog(sizedEntry(4, 2*walBlockSize)))

		disk := fs.CrashClone(vfs.CrashCloneCfg{})
		_, wal := newestLog(t, disk)
		if last, err := reopen(t, disk, wal); err != nil || last != 4 {
			t.Fatalf("upgrade: %v; without damage, the last entry is %d: %v", isUpgrade, last, err)
		}

		for i := len(afterFirst); i < len(beforeLast)+walMarkedHeaderLen; i++ {
			wal[i] ^= 0xff
		}
		if last, err := reopen(t, disk, wal); err == nil {
			t.Errorf("upgrade: %v; the last entry is %d, and there is no error", isUpgrade, last)
		}
	}
}

// testWALNumber is the number of each WAL that encodeWAL returns.
const testWALNumber = 7

// encodeWAL returns the WAL that Pebble makes of some writes. Only its newer formats have marks.
func encodeWAL(hasMarks bool, writes ...[]byte) []byte {
	var wal bytes.Buffer
	writer := record.NewLogWriter(&wal, testWALNumber, record.LogWriterConfig{WriteWALSyncOffsets: func() bool { return hasMarks }})
	for _, write := range writes {
		_, err := writer.WriteRecord(write)
		must(err)
	}
	must(writer.Close())
	return wal.Bytes()
}

// TestWritesAcrossBlocksAreReadInBothFormats has a write that leaves padding in its block, and one of three chunks. If either
// were misread, a start would refuse an intact log or accept a damaged one, and a backup of the remains would lack entries.
func TestWritesAcrossBlocksAreReadInBothFormats(t *testing.T) {
	const padding = 5
	for hasMarks, headerLen := range map[bool]int{false: walHeaderLen, true: walMarkedHeaderLen} {
		padded := bytes.Repeat([]byte("p"), walBlockSize-headerLen-padding)
		long := bytes.Repeat([]byte("l"), 2*walBlockSize)
		writes := [][]byte{padded, long, []byte("short")}

		var got [][]byte
		for write := range intactWrites(encodeWAL(hasMarks, writes...), testWALNumber) {
			got = append(got, bytes.Clone(write))
		}
		if !slices.EqualFunc(got, writes, bytes.Equal) {
			t.Errorf("marks: %v; the %d writes that are read differ from those written", hasMarks, len(got))
		}

		for name, test := range map[string]struct {
			writes  [][]byte
			badAt   int
			damaged bool
		}{
			"before a long write":            {writes[:2], 0, true},
			"the start of the last write":    {writes[:2], walBlockSize, false},
			"the middle of the last write":   {writes[:2], 2 * walBlockSize, false},
			"the middle of an earlier write": {writes, 2 * walBlockSize, true},
			"the end of an earlier write":    {writes, 3 * walBlockSize, true},
		} {
			wal := encodeWAL(hasMarks, test.writes...)
			wal[test.badAt] ^= 1
			badAt, _, damaged := findDamage(wal, testWALNumber)
			if damaged != test.damaged || (damaged && badAt != test.badAt) {
				t.Errorf("marks: %v; %s: damaged is %v, at byte %d", hasMarks, name, damaged, badAt)
			}
		}
	}
}

// TestPaddingIsOnlyAFewZerosAtTheEndOfABlock prevents damage that passes for padding, such as a zeroed sector, and the reverse.
func TestPaddingIsOnlyAFewZerosAtTheEndOfABlock(t *testing.T) {
	const padding = 5
	padded := bytes.Repeat([]byte("p"), walBlockSize-walMarkedHeaderLen-padding)
	for name, test := range map[string]struct {
		harm    func(block []byte)
		damaged bool
	}{
		"intact padding":  {func([]byte) {}, false},
		"a zeroed block":  {func(block []byte) { clear(block) }, true},
		"damaged padding": {func(block []byte) { block[walBlockSize-1] = 1 }, true},
	} {
		wal := encodeWAL(true, padded, []byte("next"))
		test.harm(wal[:walBlockSize])
		if _, _, damaged := findDamage(wal, testWALNumber); damaged != test.damaged {
			t.Errorf("%s: damaged is %v", name, damaged)
		}
	}
}

// TestChunkOfAnOlderWALIsNotIntact prevents the old content of a reused file from counting as writes.
func TestChunkOfAnOlderWALIsNotIntact(t *testing.T) {
	if _, intact := readChunk(encodeWAL(true, []byte("old")), testWALNumber+1); intact {
		t.Error("a reused file passes for the next WAL")
	}
}

// TestOnlyAnIntactCommandCountsAsTheLastOffset prevents an error that tells the operator a wrong end of the intact log.
func TestOnlyAnIntactCommandCountsAsTheLastOffset(t *testing.T) {
	s, _ := openTest(t, vfs.NewMem())
	key, command := encode(t, s, batchEntry(2, 1, 9))
	noop := batchEntry(2, 1, 9)
	noop.Type = raft.LogNoop
	_, noCommand := encode(t, s, noop)
	_, noBatch := encode(t, s, entry(2))

	for name, test := range map[string]struct {
		key, value []byte
		want       int64
	}{
		"a command":             {key, command, 9},
		"raft's own entry":      {key, noCommand, 4},
		"a command of no batch": {key, noBatch, 4},
		"a damaged entry":       {key, command[:3], 4},
		"a row of another kind": {stableKey(string(key[1:])), command, 4},
		"a short key":           {key[:1], command, 4},
	} {
		batch := database(s).NewBatch()
		setEntry(batch, batchEntry(1, 1, 4))
		must(batch.Set(test.key, test.value, nil))
		if got := lastOffset(batch.Repr()); got != test.want {
			t.Errorf("after %s, the last offset is %d, want %d", name, got, test.want)
		}
		must(batch.Close())
	}
}

// TestOnlyANewOrOlderDatabaseIsOpenedTwice prevents a first WAL without marks, and a second replay of the WALs at every start.
func TestOnlyANewOrOlderDatabaseIsOpenedTwice(t *testing.T) {
	for name, test := range map[string]struct {
		format pebble.FormatMajorVersion // The default stands for no database.
		opened bool
	}{
		"no database":        {pebble.FormatDefault, true},
		"an older format":    {pebbleFormat - 1, true},
		"the present format": {pebbleFormat, false},
	} {
		s := &Store{fs: vfs.NewMem(), dir: DatabaseDir}
		must(MakeDir(s.fs, s.dir))
		if test.format != pebble.FormatDefault {
			db, err := pebble.Open(s.dir, &pebble.Options{FS: s.fs, FormatMajorVersion: test.format, Logger: pebbleLogger{logger: quiet}})
			must(err)
			must(db.Close())
		}

		before, err := pebble.Peek(s.dir, s.fs)
		must(err)
		must(upgradeFormat(s, s.dir, smallOptions(s)))
		after, err := pebble.Peek(s.dir, s.fs)
		must(err)
		opened := after.OptionsFilename != before.OptionsFilename // Each start writes a new one.
		if opened != test.opened || after.FormatMajorVersion != pebbleFormat {
			t.Errorf("%s: opened is %v, and the format is %v", name, opened, after.FormatMajorVersion)
		}
	}
}

// FuzzWriteAheadLog checks that no log causes a panic.
func FuzzWriteAheadLog(f *testing.F) {
	f.Add([]byte{}, uint32(1))
	f.Add(bytes.Repeat([]byte{0}, walBlockSize+100), uint32(1))
	f.Add([]byte("\x00\x00\x00\x00\x05\x00\x09\x06\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00hello"), uint32(6))
	f.Fuzz(func(t *testing.T, data []byte, number uint32) {
		if at, _, damaged := findDamage(data, number); damaged && (at < 0 || at >= len(data)) {
			t.Fatal(at)
		}
	})
}
