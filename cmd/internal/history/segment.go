package history

import (
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
)

// segment is one file of the history. It is immutable, except that the open segment's successors
// append to the same arrays.
type segment struct {
	span
	size int64
	file *file

	// A segment is in memory while it is open, and until its file is complete.
	frames []frame
	data   []byte // the frames with rows, and once it is finished its filter and end
	keys   []key  // only while it is open
	open   bool
}

// file is what all versions of a segment share.
type file struct {
	filter atomic.Pointer[filter] // nil: the segment is open, or no query has needed it yet
}

const extension = ".events"

func fileName(from int64) string { return fmt.Sprintf("%020d%s", from, extension) }

func parseFileName(name string) (from int64, ok bool) {
	from, err := strconv.ParseInt(strings.TrimSuffix(name, extension), 10, 64)
	return from, err == nil && name == fileName(from)
}

func newSegment(s span) *segment { return &segment{span: s, file: new(file), open: true} }

// inMemory reports whether the segment has its frames.
func (s *segment) inMemory() bool { return s.open || s.data != nil }

// covered returns the end of the last frame. No event lies between it and the end of the segment.
func (s *segment) covered() int64 {
	if len(s.frames) == 0 {
		return s.from
	}
	return s.frames[len(s.frames)-1].to
}

// with returns the open segment with one more frame, which has these rows. A frame without rows
// takes no space: an idle cluster writes a NoOp every few seconds.
func (s segment) with(sum checksum, f frame, rows []row) *segment {
	f.from = s.covered()
	s.span = s.then(f.span)
	if len(rows) > 0 {
		s.data = sum.append(s.data, f)
		s.frames, s.keys = append(s.frames, f), appendKeys(s.keys, rows)
	}
	s.size = int64(len(s.data))
	return &s
}

// tail returns the frame that covers the offsets after the last event, if there are any.
func (s *segment) tail() []frame {
	if s.covered() == s.to {
		return nil
	}
	return []frame{{kind: rowsFrame, span: span{s.covered(), s.to, s.epoch, s.last, s.last}}}
}

// finished returns the segment with its filter and its end.
func (s segment) finished(sum checksum) *segment {
	for _, f := range s.tail() {
		s.data = sum.append(s.data, f)
	}
	keys, start := newFilter(s.keys), len(s.data)
	s.data = sum.append(s.data, frame{filterFrame, s.span, keys})
	s.data = sum.append(s.data, frame{endFrame, s.span, binary.BigEndian.AppendUint32(nil, uint32(len(s.data)-start))})
	s.file.filter.Store(&keys)
	s.size, s.keys, s.open = int64(len(s.data)), nil, false
	return &s
}

// segmentOf returns an open segment with the frames before the first one that does not decode, or
// nil if there are none.
func segmentOf(sum checksum, frames []frame) *segment {
	var s *segment
	for _, f := range frames {
		rows, err := decodeRows(f.payload)
		if err != nil || slices.ContainsFunc(rows, func(r row) bool { return r.Offset < f.from || r.Offset >= f.to }) {
			break
		}
		if s == nil {
			s = newSegment(span{from: f.from, to: f.from})
		}
		s = s.with(sum, f, rows)
	}
	if s == nil || s.from == s.to {
		return nil
	}
	return s
}

// readEnd returns the span and the size of a finished segment, and its filter if that is wanted.
func readEnd(sum checksum, path string, withFilter bool) (_ span, size int64, _ filter, err error) {
	f, err := os.Open(path)
	if err != nil {
		return span{}, 0, nil, err
	}
	defer f.Close()
	if size, err = f.Seek(0, io.SeekEnd); err != nil {
		return span{}, 0, nil, err
	}
	frameAt := func(kind byte, length, fromEnd int64) (frame, error) {
		if length+fromEnd > size {
			return frame{}, errDamaged
		}
		data := make([]byte, length)
		if _, err := f.ReadAt(data, size-fromEnd-length); err != nil {
			return frame{}, err
		}
		if found, _, ok := sum.cut(data); ok && found.kind == kind && len(found.payload) >= 4 {
			return found, nil
		}
		return frame{}, errDamaged
	}
	end, err := frameAt(endFrame, endSize, 0)
	if err != nil || !withFilter {
		return end.span, size, nil, err
	}
	keys, err := frameAt(filterFrame, int64(binary.BigEndian.Uint32(end.payload)), endSize)
	return end.span, size, keys.payload, err
}
