package history

// This file brings the files of the store up to date with its segments. A finished segment is written once, as a
// whole. The open segment, which takes the new events, is appended to its file as it grows.

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"slices"
	"time"
)

// syncInterval limits what a power failure can take from the open segment. The node derives
// that again from its log, unless a snapshot has replaced the log in the meantime.
const syncInterval = 5 * time.Second

var errReserve = errors.New("the disk is nearly full")

// save brings the files up to date. After an error, the next call tries again. It logs only when the
// failures begin and when they end.
func (s *store) save() {
	err := s.write()
	switch {
	case err != nil && !s.failing:
		s.logger.Warn("cannot write the event history; keeping the newest events in memory", "err", err,
			"advice", "`yakt events` may have a gap after a restart; check the data directory's disk and permissions")
	case err == nil && s.failing:
		s.logger.Info("event history writes have recovered")
	}

	// A full disk is reported by itself.
	if !errors.Is(err, errReserve) {
		s.onTask("write the event history", err)
	}

	s.failing = err != nil
	if s.failing {
		s.tail.close() // Nobody knows what the file holds now, so the next attempt writes it from the start.
	}
}

// close saves and syncs what is left, and closes the file of the open segment.
func (s *store) close() {
	s.change(func() { s.tail.lastSync = time.Time{} }) // That makes a sync due in the save that follows.

	s.mu.Lock()
	defer s.mu.Unlock()
	s.tail.close()
}

// write deletes the files that are no longer needed, and writes the segments that exist only in memory.
func (s *store) write() error {
	if open := s.openSegment(); open == nil || open.file != s.tail.segmentFile {
		s.tail.close()
	}

	// Deleting comes first: it frees space on a full disk, and a new file may have the name of an old one.
	if err := s.deleteFiles(); err != nil {
		return err
	}
	if s.limits.readOnly {
		return errReserve
	}

	for i, seg := range s.segments {
		if seg.open {
			return s.writeOpen(seg)
		}
		if seg.awaitsWrite() {
			if err := s.writeFinished(s.path(seg.from), seg); err != nil {
				return err
			}
			s.segments[i] = seg.onDisk()
		}
	}
	return nil
}

// deleteFiles deletes the files of the segments that have been dropped. It tries each only once, so that one
// file cannot keep the store from writing for ever. The next start finds such a file again.
func (s *store) deleteFiles() error {
	for len(s.filesToDelete) > 0 {
		from := s.filesToDelete[0]
		s.filesToDelete = s.filesToDelete[1:]

		s.filesMu.Lock()
		err := os.Remove(s.path(from))
		s.filesMu.Unlock()
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// openFile opens a file for writing, and creates it and its folder if necessary. It does not truncate, so that a
// crash cannot lose the beginning that the file already has.
func (s *store) openFile(path string) (*os.File, error) {
	if err := os.Mkdir(s.dir, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, err
	}
	return os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o600)
}

// writeFinished writes a finished segment to a file, and syncs it.
func (s *store) writeFinished(path string, seg *segment) error {
	f, err := s.openFile(path)
	if err != nil {
		return err
	}

	_, err = f.Write(seg.data)
	if err == nil {
		err = f.Truncate(seg.size)
	}
	if err == nil {
		err = f.Sync()
	}
	return cmp.Or(err, f.Close())
}

// writeOpen appends to the file of the open segment what that has gained.
func (s *store) writeOpen(seg *segment) error {
	if seg.empty() {
		return nil
	}

	if s.tail.handle == nil {
		handle, err := s.openFile(s.path(seg.from))
		if err != nil {
			return err
		}
		s.tail.begin(handle, seg.file)
	}

	if err := s.tail.append(s.sum, seg); err != nil {
		return err
	}
	return s.tail.syncIfDue()
}

// tailWriter appends to the file of the open segment.
type tailWriter struct {
	// handle is the open file, or nil.
	handle *os.File
	// segmentFile identifies the segment that the file belongs to.
	segmentFile *file
	// writtenBytes is how much of the segment's data is in the file.
	writtenBytes int
	// writtenTo is the offset of the log up to which the file is complete. It is 0 before the first write.
	writtenTo int64
	// needsSync says that something has been written since the last sync.
	needsSync bool
	// lastSync is when the last sync began, of this file or of an earlier one.
	lastSync time.Time
}

// begin makes the writer write a file from its start.
func (w *tailWriter) begin(handle *os.File, segmentFile *file) {
	w.handle = handle
	w.segmentFile = segmentFile
	w.writtenBytes = 0
	w.writtenTo = 0
}

// append writes the frames that the file lacks. If the segment goes on after its last event, a frame without rows
// follows them, so that a restart does not take those offsets for a gap. The next write overwrites that frame.
func (w *tailWriter) append(sum checksum, seg *segment) error {
	if w.writtenTo >= seg.to {
		return nil
	}

	// Without the clip, the frame would be appended into the array that all versions of the segment share.
	data := slices.Clip(seg.data[w.writtenBytes:])
	data = sum.appendFrames(data, seg.emptyTail())
	if _, err := w.handle.WriteAt(data, int64(w.writtenBytes)); err != nil {
		return err
	}

	// The file may be left over from before a restart or a failure, and have damaged bytes after these.
	if w.writtenTo == 0 {
		if err := w.handle.Truncate(int64(len(data))); err != nil {
			return err
		}
	}

	w.writtenBytes = len(seg.data)
	w.writtenTo = seg.to
	w.needsSync = true
	return nil
}

// syncIfDue syncs the file if it has new bytes, and the last sync is at least syncInterval ago.
func (w *tailWriter) syncIfDue() error {
	if !w.needsSync || time.Since(w.lastSync) < syncInterval {
		return nil
	}
	w.lastSync = time.Now()
	w.needsSync = false
	return w.handle.Sync()
}

// close closes the file, if one is open.
func (w *tailWriter) close() {
	if w.handle != nil {
		w.handle.Close()
		w.handle = nil
	}
}
