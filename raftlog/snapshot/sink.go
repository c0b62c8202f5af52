package snapshot

// This file writes a snapshot, whether this node takes it or the leader sends it. raft writes a stream into a sink: a
// preamble with the snapshot's id (see stream.go), and then the checkpoint. The file has a temporary name until it is
// complete and durable, so a crash leaves no partial file under the name of a snapshot.

import (
	"bufio"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"runtime"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"yakt/raftlog/store"
	"yakt/records"
)

const (
	// partSuffix ends the name of an unfinished file.
	partSuffix = ".checkpoint.part"
	// syncEvery is the number of bytes after which a growing snapshot is synced. A single sync at the
	// end would write a hundred megabytes. Meanwhile the synced writes of the log would wait, because
	// both share the journal of the file system.
	syncEvery = 1 << 20
	// writeBufferSize is the size of the buffer before the file.
	writeBufferSize = 64 << 10
	// readOnlyMode is the mode of a complete file, which nothing may change.
	readOnlyMode = 0o400
)

// A sink writes one snapshot. Only one goroutine may use it.
type sink struct {
	store *Store
	// row is what the database will say about the snapshot. Its size and checksum grow with the file.
	row Row
	// preamble has the beginning of the stream, as far as it was written.
	preamble []byte
	// id is the snapshot's id. It is known once the preamble is complete.
	id records.SnapshotID

	// reuse means that the store already keeps this state. Its file stays, because a broker may
	// have fetched a part of it. The sink then writes no file, and only stores the new row.
	reuse bool
	// partPath is the path of the unfinished file. It is empty while there is none.
	partPath string
	// file is that file while it is open, and buf the buffer before it.
	file vfs.File
	buf  *bufio.Writer

	// closed is set once the snapshot is finished or canceled.
	closed bool
}

// Create implements raft.SnapshotStore. The sink creates the file when the preamble has its name.
func (s *Store) Create(
	version raft.SnapshotVersion, index, term uint64, members raft.Configuration, membersIndex uint64, _ raft.Transport,
) (raft.SnapshotSink, error) {
	row := Row{RaftVersion: version, Index: index, Term: term, Configuration: members, ConfigurationIndex: membersIndex}
	return &sink{store: s, row: row}, nil
}

// ID implements raft.SnapshotSink. It is valid after the preamble.
func (w *sink) ID() string { return w.id.FileName() }

func (w *sink) hasPreamble() bool { return len(w.preamble) >= preambleLen }

// Write implements raft.SnapshotSink. The preamble may come in several calls, or in one with the checkpoint.
func (w *sink) Write(p []byte) (int, error) {
	taken := 0
	if !w.hasPreamble() {
		missing := preambleLen - len(w.preamble)
		taken = min(missing, len(p))
		w.preamble = append(w.preamble, p[:taken]...)
		if !w.hasPreamble() {
			return taken, nil
		}
		if err := w.create(); err != nil {
			return taken, err
		}
	}

	if w.reuse {
		return len(p), nil
	}
	written, err := w.writeCheckpoint(p[taken:])
	return taken + written, err
}

// writeCheckpoint appends bytes to the file, in pieces between which it can be synced.
func (w *sink) writeCheckpoint(data []byte) (written int, err error) {
	for written < len(data) {
		end := min(written+syncEvery, len(data))
		piece := data[written:end]

		// The checksum comes first, because vfs.File may change the bytes that it writes.
		w.row.CRC32C = crc32.Update(w.row.CRC32C, castagnoli, piece)
		if _, err := w.buf.Write(piece); err != nil {
			return written, fmt.Errorf("raftlog: write snapshot %s: %w", w.partPath, err)
		}
		w.row.Size += int64(len(piece))
		written = end
	}
	return written, nil
}

// create creates the file that the preamble names, unless the store has it intact.
func (w *sink) create() error {
	id, err := parsePreamble(w.preamble)
	if err != nil {
		return err
	}
	w.id = id

	s := w.store
	sameState, isKept := s.WithID(id)
	if isKept && s.verify(sameState) == nil {
		w.reuse = true
		w.row.Size = sameState.Row.Size
		w.row.CRC32C = sameState.Row.CRC32C
		return nil
	}

	stem := strings.TrimSuffix(id.FileName(), ".checkpoint")
	partName := fmt.Sprintf("%s-%d%s", stem, w.row.Index, partSuffix)
	w.partPath = s.fs.PathJoin(s.dir, partName)
	file, err := s.fs.Create(w.partPath, vfs.WriteCategoryUnspecified)
	if err != nil {
		return fmt.Errorf("raftlog: create a snapshot: %w", err)
	}

	if s.Guard != nil {
		file = s.Guard(file)
	}
	w.file = vfs.NewSyncingFile(file, vfs.SyncingFileOptions{BytesPerSync: syncEvery, NoSyncOnClose: true})
	w.buf = bufio.NewWriterSize(w.file, writeBufferSize)
	return nil
}

// Close implements raft.SnapshotSink. The store then keeps the snapshot, unless it has a newer one.
func (w *sink) Close() error {
	if w.closed {
		return nil
	}
	if err := w.complete(); err != nil {
		return err
	}
	return w.keep()
}

// complete ends the stream. The file is then durable under its temporary name.
func (w *sink) complete() error {
	if !w.hasPreamble() {
		return fmt.Errorf("raftlog: the snapshot is truncated: it ends after %d bytes, inside its header", len(w.preamble))
	}
	if !w.reuse {
		if err := w.finish(); err != nil {
			return w.abort(err)
		}
	}
	return nil
}

// keep adds a complete snapshot to the store, unless that has a newer one.
func (w *sink) keep() error {
	s := w.store
	s.writing.Lock()
	defer s.writing.Unlock()

	// The leader's snapshot can overtake one that this node is still writing. The store takes the last one that it
	// gets for the newest, so the older state must not follow.
	newest, hasSnapshot := s.Newest()
	if hasSnapshot && w.row.Index < newest.Row.Index {
		return w.abort(fmt.Errorf("the leader has sent a newer snapshot, %s", newest.ID.FileName()))
	}

	if !w.reuse {
		if err := w.rename(); err != nil {
			return w.abort(err)
		}
	}
	w.closed = true
	return s.add(Snapshot{ID: w.id, Row: w.row})
}

// finish makes the content of the file durable, and closes it.
func (w *sink) finish() error {
	if err := w.buf.Flush(); err != nil {
		return err
	}
	if err := w.file.Sync(); err != nil {
		return err
	}

	err := w.file.Close()
	w.file = nil
	if err != nil {
		return err
	}

	// vfs.FS cannot change a mode, so that is done only on the real disk. Windows could not replace a read-only file that is damaged.
	if w.store.fs == vfs.Default && runtime.GOOS != "windows" {
		return os.Chmod(w.partPath, readOnlyMode)
	}
	return nil
}

// rename gives the file its final name. The caller holds writing, because the store may be about to
// delete an older file with that name.
func (w *sink) rename() error {
	s := w.store
	if err := s.fs.Rename(w.partPath, s.path(w.id)); err != nil {
		return err
	}
	w.partPath = ""
	return store.SyncDir(s.fs, s.dir)
}

// abort cancels the snapshot and returns the reason.
func (w *sink) abort(reason error) error {
	cancelErr := w.Cancel()
	return fmt.Errorf("raftlog: finish snapshot %s: %w", w.id.FileName(), errors.Join(reason, cancelErr))
}

// Cancel implements raft.SnapshotSink. It removes the unfinished file.
func (w *sink) Cancel() error {
	if w.closed {
		return nil
	}
	w.closed = true

	var err error
	if w.file != nil {
		err = w.file.Close()
	}
	if w.partPath != "" {
		err = errors.Join(err, w.store.fs.Remove(w.partPath))
	}
	return err
}
