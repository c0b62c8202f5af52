package store

import (
	"bytes"
	"encoding/hex"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"
)

// encode returns the key and the value of an entry.
func encode(t testing.TB, s *Store, l *raft.Log) (key, value []byte) {
	t.Helper()
	b := database(s).NewBatch()
	defer b.Close()
	setEntry(b, l)
	r := b.Reader()
	_, key, value, _, err := r.Next()
	if err != nil {
		t.Fatal(err)
	}
	return bytes.Clone(key), bytes.Clone(value)
}

// TestEntryFormatNeverChanges compares one entry with bytes of the first release.
func TestEntryFormatNeverChanges(t *testing.T) {
	s, _ := openTest(t, vfs.NewMem())
	key, value := encode(t, s, &raft.Log{
		Index: 258, Term: 3, Data: []byte("data"), Extensions: []byte("ext"), AppendedAt: time.Unix(0, 1<<40),
	})
	if got := hex.EncodeToString(key); got != "650000000000000102" {
		t.Error("key", got)
	}
	if got := hex.EncodeToString(value); got != "c116bbc7"+"01"+"00"+"00000003"+"0000000000000003"+"0000010000000000"+
		hex.EncodeToString([]byte("dataext")) {
		t.Error("value", got)
	}
}

// FuzzEntry checks that a decoded entry equals the encoded one, and that no value causes a panic.
func FuzzEntry(f *testing.F) {
	s, _ := openTest(f, vfs.NewMem())
	f.Add(uint64(1), uint64(1), []byte("data"), []byte("caller"), []byte{})
	f.Add(uint64(9), uint64(3), []byte{}, []byte{}, bytes.Repeat([]byte{1}, 40))
	f.Fuzz(func(t *testing.T, index, term uint64, data, extensions, raw []byte) {
		var got raft.Log
		_ = decodeEntry(entryKey(index), raw, &got)
		key, value := encode(t, s, &raft.Log{Index: index, Term: term, Data: data, Extensions: extensions})
		if !bytes.Equal(key, entryKey(index)) || entryIndex(key) != index {
			t.Fatal(key)
		}
		if err := decodeEntry(key, value, &got); err != nil {
			t.Fatal(err)
		}
		if got.Index != index || got.Term != term ||
			!bytes.Equal(got.Data, data) || !bytes.Equal(got.Extensions, extensions) {
			t.Fatalf("%+v", got)
		}
		if err := decodeEntry(entryKey(index+1), value, &got); err == nil {
			t.Fatal("accepted under another index")
		}
	})
}
