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

// TestUrgentSnapshotWaitsForNoReader prevents that a slow reader fills the disk, or keeps new brokers from registering.
func TestUrgentSnapshotWaitsForNoReader(t *testing.T) {
	const reserve = 1 << 20
	var disk *measuredDisk
	for name, makeUrgent := range map[string]func(*node){
		"the disk is filling":    func(*node) { disk.free.Store(reservesForADelay * reserve) },
		"a voter has moved":      func(n *node) { n.retiredAddressEnd.Store(n.EndOffset() + 1) },
		"the log has grown much": func(n *node) { n.schedule.bytesSinceLast.Store(maxPostponedSnapshots * n.config.SnapshotBytes) },
	} {
		disk = &measuredDisk{FS: vfs.NewMem()}
		disk.free.Store(100 * reserve)
		n := openNode(t, disk, "d", func(c *Config) { c.MinFreeBytes = reserve })
		n.lead()
		n.snapshot()
		n.KeepForReaders(func(int64) bool { return true })
		n.retiredAddressEnd.Store(n.EndOffset())
		if !n.postponesSnapshot() {
			t.Error("a move that the snapshot hides makes the next one urgent")
		}
		makeUrgent(n)
		if n.postponesSnapshot() {
			t.Errorf("%s, and the snapshot is postponed", name)
		}
	}
}
