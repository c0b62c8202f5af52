package snapshot

// This file lets a node read a snapshot before the store keeps it. To keep a leader's snapshot deletes the log before it, and
// that cannot be undone.

import (
	"fmt"
	"io"
	"strings"

	"github.com/hashicorp/raft"
)

// StagedID is raft's name for a Staged snapshot. No kept snapshot has it.
const StagedID = "staged"

// A Staged snapshot is a raft.SnapshotSink that changes neither the store nor the log before Keep. Until then its file has
// a temporary name, and Cancel or the next start removes it. One goroutine at a time may use it.
type Staged struct {
	sink sink
	// reader is the file that Open has opened, or nil.
	reader io.Closer
}

// Stage begins the snapshot that a row describes. The size and the checksum follow from what is written.
func (s *Store) Stage(row Row) *Staged { return &Staged{sink: sink{store: s, row: row}} }

// ID implements raft.SnapshotSink.
func (s *Staged) ID() string { return StagedID }

// Write implements raft.SnapshotSink.
func (s *Staged) Write(p []byte) (int, error) { return s.sink.Write(p) }

// Close implements raft.SnapshotSink. It makes the file durable.
func (s *Staged) Close() error { return s.sink.complete() }

// Cancel implements raft.SnapshotSink. It removes the file, unless the store keeps it.
func (s *Staged) Cancel() error {
	s.closeReader()
	return s.sink.Cancel()
}

// Keep adds the closed snapshot to the store.
func (s *Staged) Keep() error {
	s.closeReader()
	return s.sink.keep()
}

// closeReader ends the stream of Open. raft would close it only afterwards, but Windows neither renames nor removes an open file.
func (s *Staged) closeReader() {
	if s.reader != nil {
		_ = s.reader.Close() // Nothing was written through it.
		s.reader = nil
	}
}

// Open is Store.Open for the closed snapshot. The stream stays open until Keep or Cancel, one of which must follow.
func (s *Staged) Open() (*raft.SnapshotMeta, io.ReadCloser, error) {
	store := s.sink.store
	staged := Snapshot{ID: s.sink.id, Row: s.sink.row}
	path := s.sink.partPath
	if s.sink.reuse {
		path = store.path(staged.ID)
	}

	if err := store.verifyAt(path, staged); err != nil {
		return nil, nil, fmt.Errorf("raftlog: read snapshot %s: %w", path, err)
	}
	file, err := store.fs.Open(path)
	if err != nil {
		return nil, nil, fmt.Errorf("raftlog: open a snapshot: %w", err)
	}
	s.reader = file

	head := strings.NewReader(preamble(staged.ID))
	return staged.meta(), io.NopCloser(io.MultiReader(head, file)), nil
}
