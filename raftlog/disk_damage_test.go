package raftlog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"yakt/raftlog/offline"
	"yakt/raftlog/store"
)

// editDatabase changes the database of a closed node.
func editDatabase(t *testing.T, fs vfs.FS, dir string, f func(*pebble.DB)) {
	t.Helper()
	options := &pebble.Options{FS: fs, FormatMajorVersion: pebble.FormatValueSeparation, Logger: quietLogger{}}
	db, err := pebble.Open(dir+"/"+store.DatabaseDir, options)
	if err != nil {
		t.Fatal(err)
	}
	f(db)
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
}

// must panics if the database refuses a change.
func must(err error) {
	if err != nil {
		panic(err)
	}
}

// databaseKey returns the key of a raft entry in the database, see docs/design/formats.md.
func databaseKey(index uint64) []byte { return binary.BigEndian.AppendUint64([]byte{'e'}, index) }

type quietLogger struct{}

func (quietLogger) Infof(string, ...any) {}

func (quietLogger) Errorf(string, ...any) {}

func (quietLogger) Fatalf(f string, a ...any) {
	panic(fmt.Sprintf(f, a...))
}

// TestDamagedEntryIsReportedWithItsOffset changes entries in Pebble. The node then refuses to
// start, each time.
func TestDamagedEntryIsReportedWithItsOffset(t *testing.T) {
	value := func(t *testing.T, db *pebble.DB, index uint64) []byte {
		v, closer, err := db.Get(databaseKey(index))
		if err != nil {
			t.Fatal(err)
		}
		defer closer.Close()
		return append([]byte(nil), v...)
	}
	for _, c := range []struct {
		name, want string
		damage     func(*testing.T, *pebble.DB, uint64)
	}{
		{"a changed byte", "checksum", func(t *testing.T, db *pebble.DB, index uint64) {
			v := value(t, db, index)
			v[len(v)/2] ^= 1
			must(db.Set(databaseKey(index), v, nil))
		}},
		{"a shortened value", "checksum", func(t *testing.T, db *pebble.DB, index uint64) {
			must(db.Set(databaseKey(index), value(t, db, index)[:40], nil))
		}},
		{"a short value", "10 bytes", func(t *testing.T, db *pebble.DB, index uint64) {
			must(db.Set(databaseKey(index), value(t, db, index)[:10], nil))
		}},
		{"a missing entry", "is missing", func(t *testing.T, db *pebble.DB, index uint64) {
			must(db.Delete(databaseKey(index), nil))
		}},
		{"an entry in another's place", "checksum", func(t *testing.T, db *pebble.DB, index uint64) {
			must(db.Set(databaseKey(index), value(t, db, index+1), nil))
		}},
		{"a newer format", "version", func(t *testing.T, db *pebble.DB, index uint64) {
			v := value(t, db, index)
			v[4] = 9
			castagnoli := crc32.MakeTable(crc32.Castagnoli)
			sum := crc32.Update(crc32.Checksum(databaseKey(index)[1:], castagnoli), castagnoli, v[4:])
			binary.BigEndian.PutUint32(v, sum)
			must(db.Set(databaseKey(index), v, nil))
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			fs := vfs.NewMem()
			n := openNode(t, fs, "d")
			n.lead()
			for range 20 {
				n.set("a", "some value")
			}
			index := n.offsets.batches[11].index // the batch at offset 11
			n.Close()
			editDatabase(t, fs, "d", func(db *pebble.DB) { c.damage(t, db, index) })
			for range 2 {
				if _, err := tryOpen(t, fs, "d"); !mentions(err, "damaged at offset 11", c.want) {
					t.Fatal(err)
				}
			}
		})
	}
}

// writeAheadLog returns the path and content of Pebble's longest write-ahead log.
func writeAheadLog(t *testing.T, fs vfs.FS, dir string) (string, []byte) {
	t.Helper()
	names, err := fs.List(dir + "/" + store.DatabaseDir)
	if err != nil {
		t.Fatal(err)
	}
	var path string
	var longest []byte
	for _, name := range names {
		if !strings.HasSuffix(name, ".log") {
			continue
		}
		p := dir + "/" + store.DatabaseDir + "/" + name
		data := readFile(t, fs, p)
		if len(data) >= len(longest) {
			path, longest = p, data
		}
	}
	return path, longest
}

func readFile(t *testing.T, fs vfs.FS, path string) []byte {
	t.Helper()
	f, err := fs.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	data, err := io.ReadAll(f)
	if err := errors.Join(err, f.Close()); err != nil {
		t.Fatal(err)
	}
	return data
}

func replaceFile(t *testing.T, fs vfs.FS, path string, data []byte) {
	t.Helper()
	f, err := fs.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		t.Fatal(err)
	}
	_, err = f.Write(append([]byte(nil), data...)) // under -race, MemFS changes its argument
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		t.Fatal(err)
	}
}

// TestOnlyATornLastWriteIsDropped damages the write-ahead log. An incomplete last write was never
// acknowledged, so the node drops it. Damage before that stops the node at each start, and the
// error names the position.
func TestOnlyATornLastWriteIsDropped(t *testing.T) {
	disk := vfs.NewCrashableMem()
	n := openNode(t, disk, "d")
	n.lead()
	for i := range 50 {
		n.set("a", fmt.Sprint("value ", i, strings.Repeat("x", i*40))) // the log gets several blocks
	}
	crash := func() vfs.FS { return disk.CrashClone(vfs.CrashCloneCfg{}) }
	_, before := writeAheadLog(t, crash(), "d")
	last := len(before) // the position of the last write
	n.set("a", "the last write")
	end := n.EndOffset()
	path, wal := writeAheadLog(t, crash(), "d")

	open := func(data []byte) (*node, error) {
		fs := crash()
		replaceFile(t, fs, path, data)
		return tryOpen(t, fs, "d")
	}
	for cut := last; cut < len(wal); cut += 1 + len(wal)/300 {
		n, err := open(wal[:cut])
		if err != nil {
			t.Fatalf("cut at byte %d: %v", cut, err)
		}
		n.lead()
		if got := n.EndOffset(); got != end { // a LeaderChange replaces the lost batch
			t.Fatalf("cut at byte %d: the log ends at %d, want %d", cut, got, end)
		}
		n.Close()
	}
	for at := 1; at < len(wal); at += 1931 {
		bad := append([]byte(nil), wal...)
		bad[at] ^= 0x10
		n, err := open(bad)
		if at >= last {
			if err != nil {
				t.Fatalf("byte %d of the last write, at %d: %v", at, last, err)
			}
			n.Close()
		} else if !mentions(err, "damaged") {
			t.Fatalf("byte %d: %v", at, err)
		}
	}
	for _, at := range []int{1000, len(wal) / 2, last - 300} {
		bad := append([]byte(nil), wal...)
		clear(bad[at : at+250])
		fs := crash()
		replaceFile(t, fs, path, bad)
		for range 2 {
			_, err := tryOpen(t, fs, "d")
			if !mentions(err, "damaged at byte", "offset") {
				t.Fatalf("zeroed at %d: %v", at, err)
			}
		}
	}
}

// TestDamagedTableIsReportedInOneLine damages Pebble's tables. Pebble finds this in the background
// during the start. It would end the process with pages of stack traces.
func TestDamagedTableIsReportedInOneLine(t *testing.T) {
	fs := vfs.NewMem()
	for range 2 { // the second start moves the entries of the first one into a table
		n := openNode(t, fs, "d")
		n.lead()
		for i := range 200 {
			n.set("a", strings.Repeat("x", 1000+i))
		}
		n.Close()
	}
	names, err := fs.List("d/raft")
	if err != nil {
		t.Fatal(err)
	}
	tables := 0
	for _, name := range names {
		if !strings.HasSuffix(name, ".sst") {
			continue
		}
		tables++
		data := readFile(t, fs, "d/raft/"+name)
		data[700] ^= 0xff
		replaceFile(t, fs, "d/raft/"+name, data)
	}
	if tables == 0 {
		t.Fatalf("the database has no table: %q", names)
	}
	for name, open := range map[string]func() error{
		"Open":        func() error { _, err := tryOpen(t, fs, "d"); return err },
		"OpenStopped": func() error { _, err := offline.OpenFS(fs, "d"); return err },
	} {
		if err := open(); !mentions(err, "damaged", "empty directory") || mentions(err, "\n") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// flipLog changes a byte in the first write of the newest write-ahead log.
func flipLog(t *testing.T, fs vfs.FS, dir string) {
	t.Helper()
	names, err := fs.List(dir)
	if err != nil {
		t.Fatal(err)
	}
	slices.Sort(names)
	for _, name := range slices.Backward(names) {
		if !strings.HasSuffix(name, ".log") {
			continue
		}
		path := fs.PathJoin(dir, name)
		text := readFile(t, fs, path)
		if len(text) < 100 {
			t.Fatal(len(text))
		}
		text[24] ^= 1 // after the header of the first chunk
		replaceFile(t, fs, path, text)
		return
	}
	t.Fatal("no log")
}
