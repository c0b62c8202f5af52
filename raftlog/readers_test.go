package raftlog

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

func TestSnapshotIsPostponedForAReaderBeforeTheNewestOne(t *testing.T) {
	n := openNode(t, vfs.NewMem(), "d", func(*Config) {})
	n.lead()
	n.set("a", "1")
	if err := n.Snapshot(); err != nil {
		t.Fatal(err)
	}
	newest, _ := n.LatestSnapshot()

	for reader, want := range map[int64]bool{newest.EndOffset - 1: true, newest.EndOffset: false} {
		n.KeepForReaders(func(offset int64) bool { return reader < offset })
		if got := n.postponesSnapshot(); got != want {
			t.Errorf("with a reader at %d and a snapshot at %d, the next one is postponed: %v", reader, newest.EndOffset, got)
		}
	}
}
