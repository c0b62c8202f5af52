package raftlog

import (
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"
)

func TestStoredTermsCountOnlyIfTheLogContinuesThem(t *testing.T) {
	n := openNode(t, vfs.NewMem(), "d")
	n.lead()
	last, _ := n.store.LastIndex()
	own := n.termsUpTo(last)
	for name, stored := range map[string]entryID{"another term": {Index: 1, Term: 9}, "a later entry": {Index: last + 1}} {
		if err := n.store.SetValue(termsKey, encodeTerms([]entryID{stored})); err != nil {
			t.Fatal(err)
		}
		if got := n.termsUpTo(last); !slices.Equal(got, own) {
			t.Errorf("after %s, the terms are %v instead of %v", name, got, own)
		}
	}

	long := append(make([]entryID, maxTermEntries), own[0])
	if err := n.store.SetValue(termsKey, encodeTerms(long)); err != nil {
		t.Fatal(err)
	}
	if got := n.termsUpTo(last + 5); len(got) != maxTermEntries || got[len(got)-1].Index != last {
		t.Errorf("a long history has %d entries up to %v", len(got), got[len(got)-1])
	}
}

// TestTermHistoryHasBothEndsOfEachTerm compacts a log in the middle of a term. A wrong entry in the history would
// quarantine sound followers, and a missing one would let a snapshot erase committed entries.
func TestTermHistoryHasBothEndsOfEachTerm(t *testing.T) {
	var entries []*raft.Log
	for i, term := range []uint64{1, 1, 1, 1, 2, 2, 2, 4} {
		entries = append(entries, &raft.Log{Index: uint64(i + 1), Term: term})
	}
	want := []entryID{{1, 1}, {4, 1}, {5, 2}, {7, 2}, {8, 4}, {8, 4}}

	whole := logWithEntries(t, entries...)
	if got := whole.termsUpTo(8); !slices.Equal(got, want) {
		t.Errorf("the history is %v", got)
	}

	whole.rememberTerms(6)
	stored, err := whole.store.Value(termsKey)
	must(err)
	compacted := logWithEntries(t, entries[1:]...)
	must(compacted.store.SetValue(termsKey, stored))
	if got := compacted.termsUpTo(8); !slices.Equal(got, want) {
		t.Errorf("after a compaction, the history is %v", got)
	}
}

// TestMalformedTermHistoryProvesNothing keeps a half-read history from quarantining a follower.
func TestMalformedTermHistoryProvesNothing(t *testing.T) {
	request := &raft.InstallSnapshotRequest{Peers: []byte(`[{"index":3,"term":"two"}]`)}
	if got := termsOf(request); got != nil {
		t.Errorf("the history is %v", got)
	}
}
