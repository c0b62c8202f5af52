package snapshot

import (
	"bufio"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"yakt/raftlog/store"
	"yakt/records"
)

const partSuffix = ".checkpoint.part"

// syncEvery is the number of bytes after which a growing snapshot is synced. A single sync at the
// end would write a hundred megabytes. Meanwhile the synced writes of the log would wait, because
// both share the journal of the file system.
const syncEvery = 1 << 20

// A sink writes one snapshot. Only one goroutine may use it.
type sink struct {
	store    *Store
	row      Row
	preamble []byte // the preamble, as far as it was written
	id       records.SnapshotID
	partPath string // path of the unfinished file
	file     vfs.File
	buf      *bufio.Writer
	closed   bool

	// reuse means that the store already keeps this state. Its file stays, because an observer may
	// have fetched a part of it.
	reuse bool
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

// Write implements raft.SnapshotSink.
func (w *sink) Write(p []byte) (int, error) {
	n := 0
	if missing := preambleLen - len(w.preamble); missing > 0 {
		n = min(missing, len(p))
		w.preamble = append(w.preamble, p[:n]...)
		if len(w.preamble) < preambleLen {
			return n, nil
		}
		if err := w.create(); err != nil {
			return n, err
		}
	}
	if w.reuse {
		return len(p), nil
	}
	for n < len(p) {
		piece := p[n:min(n+syncEvery, len(p))]
		w.row.CRC32C = crc32.Update(w.row.CRC32C, castagnoli, piece) // first, because vfs.File may change piece
		if _, err := w.buf.Write(piece); err != nil {
			return n, fmt.Errorf("raftlog: write snapshot %s: %w", w.partPath, err)
		}
		w.row.Size += int64(len(piece))
		n += len(piece)
	}
	return len(p), nil
}

// create creates the file that the preamble names, unless the store has it.
func (w *sink) create() error {
	id, err := parsePreamble(w.preamble)
	if err != nil {
		return err
	}
	w.id = id
	s := w.store
	if same, ok := s.WithID(id); ok && s.verify(same) == nil {
		w.reuse = true
		w.row.Size = same.Row.Size
		w.row.CRC32C = same.Row.CRC32C
		return nil
	}
	name := strings.TrimSuffix(id.FileName(), ".checkpoint")
	w.partPath = s.fs.PathJoin(s.dir, fmt.Sprintf("%s-%d%s", name, w.row.Index, partSuffix))
	file, err := s.fs.Create(w.partPath, vfs.WriteCategoryUnspecified)
	if err != nil {
		return fmt.Errorf("raftlog: create a snapshot: %w", err)
	}
	w.file = vfs.NewSyncingFile(file, vfs.SyncingFileOptions{BytesPerSync: syncEvery, NoSyncOnClose: true})
	w.buf = bufio.NewWriterSize(w.file, 64<<10)
	return nil
}

// Close implements raft.SnapshotSink. The store then keeps the snapshot, unless it has a newer one.
func (w *sink) Close() error {
	if w.closed {
		return nil
	}
	if len(w.preamble) < preambleLen {
		return fmt.Errorf("raftlog: the snapshot ends after %d bytes, inside its preamble", len(w.preamble))
	}
	if !w.reuse {
		if err := w.finish(); err != nil {
			return w.abort(err)
		}
	}
	s := w.store
	s.writing.Lock()
	defer s.writing.Unlock()
	if newest, ok := s.Newest(); ok && w.row.Index < newest.Row.Index {
		return w.abort(fmt.Errorf("the leader has sent a newer one, %s", newest.ID.FileName()))
	}
	if !w.reuse {
		if err := w.rename(); err != nil {
			return w.abort(err)
		}
	}
	w.closed = true
	return s.add(Snapshot{ID: w.id, Row: w.row})
}

// finish makes the content of the file durable.
func (w *sink) finish() error {
	if err := w.buf.Flush(); err != nil {
		return err
	}
	if err := w.file.Sync(); err != nil {
		return err
	}
	err := w.file.Close()
	w.file = nil
	if err == nil && w.store.fs == vfs.Default {
		err = os.Chmod(w.partPath, 0o400)
	}
	return err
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
	return fmt.Errorf("raftlog: finish snapshot %s: %w", w.id.FileName(), errors.Join(reason, w.Cancel()))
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
