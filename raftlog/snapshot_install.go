package raftlog

// This file decides whether this node needs a leader's snapshot, and which entries its own snapshots have replaced.
// Requests can arrive late or twice, even after their sender has given up. So only the receiver's log can tell, and
// package link keeps no record of its own.
//
// It also decides when a needed snapshot is installed:
//
//	receive into a staged file → load into the state machine → keep the file, and replace the log → respond
//
// The log changes only after the load. A node whose load has failed is therefore as it was, and tells no leader that it has
// the snapshot's entries.

import (
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"

	"yakt/raftlog/snapshot"
)

// CompactedIndex implements link.Node. It returns the index up to which snapshots stand for the log, or 0. Those entries
// are committed and applied.
func (n localNode) CompactedIndex() uint64 {
	// A log that lacks entry 1 begins with the last entry of a snapshot.
	firstIndex, _ := n.log.store.FirstIndex()
	if firstIndex <= 1 {
		return 0
	}
	return firstIndex
}

// NeedsSnapshot reports whether a snapshot that ends with an entry has anything that this node lacks. A log that has
// that entry also has all before it, and perhaps later ones that a majority relies on.
func (n localNode) NeedsSnapshot(lastIndex, lastTerm uint64) bool {
	// In the other order, an entry that is compacted between the two lookups would seem to be missing.
	isInLog := n.log.hasEntry(entryID{Index: lastIndex, Term: lastTerm})
	isCompacted := lastIndex <= n.CompactedIndex()
	return !isInLog && !isCompacted
}

// stagingSnapshots is a store of snapshots that stages those of a leader, for fsm.install.
type stagingSnapshots struct {
	raft.SnapshotStore
	log *Log
}

// Create implements raft.SnapshotStore. raft also calls it for this node's own snapshots, which have nothing that the node lacks.
func (s stagingSnapshots) Create(
	version raft.SnapshotVersion, index, term uint64, members raft.Configuration, membersIndex uint64, transport raft.Transport,
) (raft.SnapshotSink, error) {
	if !(localNode{s.log}).NeedsSnapshot(index, term) {
		return s.SnapshotStore.Create(version, index, term, members, membersIndex, transport)
	}

	row := snapshot.Row{RaftVersion: version, Index: index, Term: term, Configuration: members, ConfigurationIndex: membersIndex}
	staged := s.log.snapshots.Stage(row)
	s.log.fsm.staged = staged
	return staged, nil
}

// Open implements raft.SnapshotStore.
func (s stagingSnapshots) Open(name string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	if name != snapshot.StagedID {
		return s.SnapshotStore.Open(name)
	}

	staged := s.log.fsm.staged
	meta, stream, err := staged.Open()
	if err != nil {
		return nil, nil, errors.Join(err, staged.Cancel())
	}
	return meta, stream, nil
}

// install is Restore for the staged snapshot.
func (f *fsm) install(stream io.Reader) error {
	staged := f.staged
	f.staged = nil

	id, err := snapshot.ReadID(stream)
	if err == nil {
		err = f.load(id, stream)
	}
	if err != nil {
		return errors.Join(err, staged.Cancel())
	}

	err = staged.Keep()
	if err == nil {
		installed, _ := f.log.snapshots.WithID(id)
		err = f.continueAfter(installed)
	}
	if err != nil {
		// The state machine has the snapshot by now, and must not get earlier entries again. The directory is whole, with or
		// without the snapshot, so a restart recovers.
		f.log.fail(fmt.Errorf("raftlog: install snapshot %s: %w", id.FileName(), err))
	}
	return err
}
