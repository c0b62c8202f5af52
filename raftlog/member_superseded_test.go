package raftlog

import (
	"fmt"
	"maps"
	"testing"

	"github.com/hashicorp/raft"

	"yakt/raftlog/internal/contact"
)

func TestOnlyTheLatestSupersededDirectoriesAreKept(t *testing.T) {
	var s supersededDirectories
	for i := range uint64(maxSuperseded + 1) {
		s.add(contact.Superseded{raft.ServerID(fmt.Sprint(i)): i + 1})
	}
	if _, hasOldest := s.all()["0"]; len(s.all()) != maxSuperseded || hasOldest || !s.takeUnsaved() {
		t.Errorf("the directories are %v", s.all())
	}
	if s.add(contact.Superseded{"5": 1}); s.takeUnsaved() {
		t.Error("older news has to be saved")
	}
}

// TestSupersededDirectoriesOutlastARestart also checks that a quarantined node leaves its directory as it is.
func TestSupersededDirectoriesOutlastARestart(t *testing.T) {
	l := logWithEntries(t)
	want := contact.Superseded{"old": 1}
	contactNode{l}.LearnSuperseded(want)
	syncs := l.store.Metrics().Syncs
	contactNode{l}.LearnSuperseded(want)
	if l.store.Metrics().Syncs != syncs {
		t.Error("a call without news writes to the disk")
	}
	l.adoptQuarantine("a reason")
	contactNode{l}.LearnSuperseded(contact.Superseded{"later": 2})

	restarted := &Log{store: l.store}
	restarted.loadSuperseded()
	if got := restarted.superseded.all(); !maps.Equal(got, want) {
		t.Errorf("the directories are %v", got)
	}
}

// TestHistoriesAreComparedByTheirLastBatch keeps an equal change of the members from hiding different metadata.
func TestHistoriesAreComparedByTheirLastBatch(t *testing.T) {
	n := contactNode{logWithEntries(t,
		&raft.Log{Index: 1, Type: raft.LogConfiguration},
		&raft.Log{Index: 2, Type: raft.LogCommand, Data: []byte("a")},
		&raft.Log{Index: 3, Type: raft.LogConfiguration},
		&raft.Log{Index: 4, Type: raft.LogNoop},
	)}
	for index, want := range map[uint64]uint64{1: 0, 2: 2, 4: 2, 5: 0} {
		if got := n.LastBatch(index); got.Index != want {
			t.Errorf("the last batch up to entry %d is %+v", index, got)
		}
	}
}
