package raftlog

import (
	"errors"
	"fmt"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"yakt/raftlog/offline"
)

// TestTransactionAppearsAtItsEnd checks that no batch of an open transaction is visible. No
// snapshot can start then.
func TestTransactionAppearsAtItsEnd(t *testing.T) {
	disk := vfs.NewMem()
	n := openNode(t, disk, "d")
	n.lead()
	n.set("before", "1")
	end := n.EndOffset()
	n.mustAppend(n.part("a", true, false))
	n.mustAppend(n.part("b", false, false))
	if got := n.EndOffset(); got != end || n.machine.get("a") != "" {
		t.Fatalf("during the transaction the log ends at %d, want %d; a is %q", got, end, n.machine.get("a"))
	}
	if err := n.Snapshot(); !mentions(err, "postponed") {
		t.Fatalf("a snapshot during the transaction: %v", err)
	}
	n.mustAppend(n.part("c", false, true))
	if got := n.EndOffset(); got != end+5 {
		t.Fatalf("after the transaction the log ends at %d, want %d", got, end+5)
	}
	if n.machine.get("a") != fmt.Sprint(end) || n.machine.get("c") != fmt.Sprint(end+3) {
		t.Fatalf("after the transaction the state is %v", n.machine.copy())
	}
	if !sameBatches(readAll(t, n.Log, 1), n.machine.batches) {
		t.Fatal("Read returns other batches than Apply received")
	}
	all := n.machine.batches
	n.Close()

	n = openNode(t, disk, "d") // the restart collects the transaction again
	n.lead()
	if !sameBatches(n.machine.batches[:len(all)], all) {
		t.Fatal("a restart applies other batches")
	}
	n.snapshot()
	all = readAll(t, n.Log, 1<<20)
	n.Close()
	n = openNode(t, disk, "d") // the restart finds the offsets before the snapshot
	if !sameBatches(readAll(t, n.Log, 1<<20), all) {
		t.Fatal("after a restart from a snapshot, Read returns other batches")
	}
}

// TestIncompleteTransactionNeverCounts loses a batch of one transaction and the end of another.
// Their batches never count, also after a restart. The offline reader reports them.
func TestIncompleteTransactionNeverCounts(t *testing.T) {
	disk := vfs.NewMem()
	n := openNode(t, disk, "d")
	n.lead()
	end := n.EndOffset()
	reset := func() {
		n.mu.Lock()
		n.next = end
		n.mu.Unlock()
	}
	n.mustAppend(n.part("a", true, false))
	lost := n.part("b", false, false)
	if err := n.append(n.part("c", false, true)); !errors.Is(err, ErrDropped) { // batch b is missing
		t.Fatal(err)
	}
	reset()
	n.set("d", "1") // follows the committed log
	end = n.EndOffset()
	if err := n.append(lost); !errors.Is(err, ErrDropped) { // its transaction has been dropped
		t.Fatal(err)
	}
	n.snapshot()
	reset()
	n.mustAppend(n.part("e", true, false))
	n.mustAppend(n.part("f", false, false))
	n.Close()

	checkIncomplete := func(want int, names string) {
		t.Helper()
		s := openOffline(t, disk, "d")
		defer s.Close()
		got := 0
		for e, err := range s.Entries() {
			if err != nil {
				t.Fatal(err)
			}
			if errors.Is(e.Dropped, offline.ErrIncomplete) {
				got++
			} else if e.Counts() && e.Batch.BaseOffset() != e.Offset {
				t.Fatalf("%+v", e)
			}
		}
		if got != want {
			t.Fatalf("%s: the reader reports %d incomplete batches, want %d", names, got, want)
		}
	}
	checkIncomplete(3, "a, e and f")

	n = openNode(t, disk, "d")
	n.lead()
	n.set("g", "1")
	for name, want := range map[string]string{"a": "", "b": "", "c": "", "d": "1", "e": "", "f": "", "g": "1"} {
		if got := n.machine.get(name); got != want {
			t.Errorf("%s is %q", name, got)
		}
	}
	n.Close()
	checkIncomplete(3, "a, e and f")
	s := openOffline(t, disk, "d")
	if s.Dropped() != 5 || s.EndOffset() != end+2 {
		t.Errorf("%d dropped; the log ends at %d", s.Dropped(), s.EndOffset())
	}
}
