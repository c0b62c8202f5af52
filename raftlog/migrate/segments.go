package migrate

// Apache Kafka keeps a log in segments: files with one record batch after the other, each named by its first offset.
// This file reads and writes them. The reader has to tell two things apart. A batch that a stopped process has not
// finished writing is the end of the log. Anything else that cannot be read is damage, which may hide committed
// records, so it is an error.

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"iter"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"

	"yakt/records"
)

const (
	// segmentSuffix ends the name of a segment.
	segmentSuffix = ".log"
	// maxSegmentBytes is the size that no segment of Kafka exceeds. To read that much is to read up to its end.
	maxSegmentBytes = math.MaxInt32
)

// A batch begins with its base offset and its length, which counts the bytes after that field.
const (
	// batchLengthAt is the position of the length in a batch.
	batchLengthAt = 8
	// batchLengthEnd is the position after the length.
	batchLengthEnd = 12
)

// segment is one file of the log.
type segment struct {
	name string
	// base is the offset of the first record in the file.
	base int64
}

// segmentsOf returns the segments among the files of a directory, in the order of their offsets.
func segmentsOf(names []string) []segment {
	var segments []segment
	for _, name := range names {
		digits, hasSuffix := strings.CutSuffix(name, segmentSuffix)
		if !hasSuffix {
			continue
		}
		if base, err := strconv.ParseInt(digits, 10, 64); err == nil {
			segments = append(segments, segment{name: name, base: base})
		}
	}

	// The offsets in the names are padded with zeros, so names sort as their offsets do.
	slices.SortFunc(segments, func(a, b segment) int { return strings.Compare(a.name, b.name) })
	return segments
}

// Batches yields the batches after the checkpoint, in order. A batch that is cut short is the end
// of the log: the process ended while it wrote it. Any other error is yielded, and ends the sequence.
func (a *Apache) Batches() iter.Seq2[records.Batch, error] { return a.batchesAfter(a.startOffset()) }

// startOffset returns the offset after the checkpoint, or 0 without a checkpoint.
func (a *Apache) startOffset() int64 {
	if a.Checkpoint == nil {
		return 0
	}
	return a.Checkpoint.EndOffset
}

// batchesAfter is Batches for those that have a record at the offset from, or a later one.
func (a *Apache) batchesAfter(from int64) iter.Seq2[records.Batch, error] {
	return func(yield func(records.Batch, error) bool) {
		names, err := a.segments(from)
		if err != nil {
			yield(nil, err)
			return
		}

		for i, name := range names {
			isLast := i == len(names)-1
			if !a.yieldSegment(name, from, isLast, yield) {
				return
			}
		}
	}
}

// segments returns the names of the log's files in order, without those whose records are all before an offset.
func (a *Apache) segments(from int64) ([]string, error) {
	names, err := a.fs.List(a.logDir)
	if err != nil {
		return nil, err
	}

	all := segmentsOf(names)
	var needed []string
	for i, current := range all {
		// A segment ends where the next one begins. The end of the last one is not known.
		isLast := i == len(all)-1
		if isLast || all[i+1].base > from {
			needed = append(needed, current.name)
		}
	}
	return needed, nil
}

// yieldSegment does the work of batchesAfter for one file. It reports whether the iteration goes on with the next one.
func (a *Apache) yieldSegment(name string, from int64, isLast bool, yield func(records.Batch, error) bool) bool {
	file, err := a.fs.Open(a.fs.PathJoin(a.logDir, name), vfs.SequentialReadsOption)
	if err != nil {
		yield(nil, err)
		return false
	}
	defer file.Close()

	reader := records.NewBatchReader(file)
	for {
		position := reader.Position()
		batch, err := reader.Next()
		if err == io.EOF {
			return true
		}
		if err != nil {
			if err := explainBadBatch(file, name, position, isLast, err); err != nil {
				yield(nil, err)
			}
			return false
		}

		if batch.EndOffset() <= from {
			continue
		}
		if !yield(batch, nil) {
			return false
		}
	}
}

// explainBadBatch returns the error for the operator if the batch at a position of a segment cannot be read. It
// returns nil if that batch is merely the unfinished end of the log, which only the last segment can have.
func explainBadBatch(file vfs.File, name string, position int64, isLastSegment bool, readErr error) error {
	switch {
	case isIOError(readErr):
		// The bytes may be intact, so the operator must not be told to give up this directory.
		return readErr
	case isLastSegment && errors.Is(readErr, io.ErrUnexpectedEOF) && isCutShort(file, position):
		return nil
	case isLastSegment && onlyZeros(file, position):
		return fmt.Errorf("%s ends in zeros, as after a power failure; start Apache's controller once, "+
			"which removes them, or %s", name, useAnotherLog)
	default:
		return fmt.Errorf("%s is damaged: %w; %s", name, readErr, useAnotherLog)
	}
}

// onlyZeros reports whether a segment has nothing but zeros from a position on.
func onlyZeros(file vfs.File, position int64) bool {
	rest := bufio.NewReader(io.NewSectionReader(file, position, maxSegmentBytes))
	for {
		next, err := rest.ReadByte()
		if err != nil {
			return err == io.EOF
		}
		if next != 0 {
			return false
		}
	}
}

// isCutShort reports whether the rest of a segment, from a position on, is only the beginning of one batch.
//
// A batch with a damaged length looks the same at first, because no checksum covers the length. To take that for the
// end of the log would lose the batch and all later ones. So the answer is false if the rest has any intact batch.
func isCutShort(file io.ReaderAt, position int64) bool {
	rest, err := io.ReadAll(io.NewSectionReader(file, position, maxSegmentBytes))
	if err != nil {
		return false
	}
	if len(rest) < batchLengthEnd {
		return true
	}

	// The batch with the damaged length may be the last one. It is then intact with the length that fills the file.
	binary.BigEndian.PutUint32(rest[batchLengthAt:], uint32(len(rest)-batchLengthEnd))

	// Nothing says where a later batch would begin, so each byte is tried.
	for start := range rest {
		if _, _, err := records.ParseBatch(rest[start:]); err == nil {
			return false
		}
	}
	return true
}

// segmentWriter writes batches to new segments of limited size. It syncs each file when it closes it, but not the
// directory.
type segmentWriter struct {
	fs  vfs.FS
	dir string
	// limit is the size in bytes that a segment only exceeds if it has a single batch.
	limit int64
	// names has the names of all segments that this writer has begun.
	names []string
	// segment is the file that gets the next batch. It is nil if none is open.
	segment *bufferedFile
	// size is the number of bytes in segment.
	size int64
}

// begin closes the current segment, and creates the one that begins at an offset.
func (w *segmentWriter) begin(offset int64) error {
	if err := w.close(); err != nil {
		return err
	}

	name := fmt.Sprintf("%020d%s", offset, segmentSuffix)
	file, err := createFile(w.fs, w.fs.PathJoin(w.dir, name))
	if err != nil {
		return err
	}
	w.names = append(w.names, name)
	w.segment = file
	w.size = 0
	return nil
}

// write appends a batch. It begins a new segment if none is open, or if the batch does not fit.
func (w *segmentWriter) write(batch records.Batch) error {
	batchSize := int64(len(batch))
	isFull := w.size > 0 && w.size+batchSize > w.limit
	if w.segment == nil || isFull {
		if err := w.begin(batch.BaseOffset()); err != nil {
			return err
		}
	}

	w.size += batchSize
	_, err := w.segment.Write(batch)
	return err
}

// close syncs and closes the current segment, if one is open. A later write begins a new one.
func (w *segmentWriter) close() error {
	if w.segment == nil {
		return nil
	}
	file := w.segment
	w.segment = nil
	return file.close()
}
