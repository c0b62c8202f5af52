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
type Staged struct{ sink sink }

// Stage begins the snapshot that a row describes. The size and the checksum follow from what is written.
func (s *Store) Stage(row Row) *Staged { return &Staged{sink: sink{store: s, row: row}} }

// ID implements raft.SnapshotSink.
func (s *Staged) ID() string { return StagedID }

// Write implements raft.SnapshotSink.
func (s *Staged) Write(p []byte) (int, error) { return s.sink.Write(p) }

// Close implements raft.SnapshotSink. It makes the file durable.
func (s *Staged) Close() error { return s.sink.complete() }

// Cancel implements raft.SnapshotSink. It removes the file, unless the store keeps it.
func (s *Staged) Cancel() error { return s.sink.Cancel() }

// Keep adds the closed snapshot to the store.
func (s *Staged) Keep() error { return s.sink.keep() }

// Open is Store.Open for the closed snapshot.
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

	head := strings.NewReader(preamble(staged.ID))
	return staged.meta(), streamReader{Reader: io.MultiReader(head, file), Closer: file}, nil
}
