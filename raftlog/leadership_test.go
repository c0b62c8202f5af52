package raftlog

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// TestNoLeadershipChangeIsMissed holds elections in quick succession. raft's own channel keeps one
// signal and drops the rest.
func TestNoLeadershipChangeIsMissed(t *testing.T) {
	n := openNode(t, vfs.NewMem(), "d")
	last := n.lead()
	for range 50 {
		n.transport.Elect()
		await(t, n, "a later term", func() bool { term, ok := n.Leading(); return ok && term > last })
		last, _ = n.Leading()
	}
}

func TestOneEpochHasOnePublishedLeader(t *testing.T) {
	p := &publishedLeader{id: -1}
	for i, c := range []struct {
		id, epoch        int32
		changed, invalid bool
	}{
		{-1, 0, false, false},
		{-1, 1, true, false},
		{3, 1, true, false},
		{3, 1, false, false},
		{-1, 1, false, false},
		{2, 1, false, true}, // two leaders of one epoch
		{2, 0, false, false},
		{2, 5, true, false},
		{3, 4, false, false},
		{-1, 6, true, false},
		{-1, 5, false, false},
	} {
		if changed, err := p.publish(c.id, c.epoch); changed != c.changed || (err != nil) != c.invalid {
			t.Fatal(i, changed, err)
		}
	}
	if id, epoch := p.get(); id != -1 || epoch != 6 {
		t.Fatal(id, epoch)
	}
}
