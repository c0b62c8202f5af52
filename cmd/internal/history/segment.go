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
	data   []byte  // the frames with rows, and once it is finished its index and end
	keys   []key   // only while it is open
	listed []frame // only while it is open: the frames again, with their listed rows alone
	open   bool
}

// file is what all versions of a segment share.
type file struct {
	index atomic.Pointer[index] // nil: the segment is open, or no query has needed it yet
}

// index spares queries the rows of a finished segment.
type index struct {
	keys filter
	// summary has the listed rows, if they are a small share of the segment. Otherwise it is nil.
	// The fencing of a broker fills whole segments with rows that only a query by topic sees.
	summary  []frame
	examined bool // a query has tried to make the summary of a file without one
}

const summaryShare = 8 // an eighth

const extension = ".events"

func fileName(from int64) string { return fmt.Sprintf("%020d%s", from, extension) }

func parseFileName(name string) (from int64, ok bool) {
	from, err := strconv.ParseInt(strings.TrimSuffix(name, extension), 10, 64)
	return from, err == nil && name == fileName(from)
}

func newSegment(s span) *segment { return &segment{span: s, file: new(file), open: true} }

// inMemory reports whether the segment has its frames.
func (s *segment) inMemory() bool { return s.open || s.data != nil }

// endOfFrames returns the end of the last frame. No event lies between it and the end of the segment.
func (s *segment) endOfFrames() int64 {
	if len(s.frames) == 0 {
		return s.from
	}
	return s.frames[len(s.frames)-1].to
}

// withFrame returns the open segment with one more frame, which has these rows. A frame without rows
// takes no space: an idle cluster writes a NoOp every few seconds.
func (s segment) withFrame(sum checksum, f frame, rows []row) *segment {
	f.from = s.endOfFrames()
	s.span = s.extendedBy(f.span)
	if len(rows) > 0 {
		s.data = sum.appendFrame(s.data, f)
		s.frames, s.keys = append(s.frames, f), appendKeys(s.keys, rows)
		if slices.ContainsFunc(rows, func(r row) bool { return r.scope == scopeTopic }) {
			f.kind, f.payload = rowsFrame, encodeSome(rows, (*row).listed)
		}
		if len(f.payload) > 0 {
			s.listed = append(s.listed, f)
		}
	}
	s.size = int64(len(s.data))
	return &s
}

// withFirstRows returns the open segment with one more frame, which has the first rows of a span, and
// the other rows.
func (s *segment) withFirstRows(sum checksum, covers span, rows []row) (*segment, []row) {
	f, rest := encode(covers, rows)
	return s.withFrame(sum, f, rows[:len(rows)-len(rest)]), rest
}

// emptyTail returns the frame that covers the offsets after the last event, if there are any.
func (s *segment) emptyTail() []frame {
	if s.endOfFrames() == s.to {
		return nil
	}
	return []frame{{kind: rowsFrame, span: span{s.endOfFrames(), s.to, s.epoch, s.maxTime, s.maxTime, s.thinned}}}
}

// summary returns the summary for the index of an open segment.
func (s *segment) summary() []frame {
	if sizeOf(s.listed) > len(s.data)/summaryShare {
		return nil
	}
	all := []frame{{kind: summaryFrame, span: span{from: s.from, to: s.from}}} // so that there is one
	for _, f := range s.listed {
		rows, _ := decodeRows(f) // the payload may be part of a whole file in memory
		all = append(all, frame{summaryFrame, f.span, encodeSome(rows, (*row).listed)})
	}
	return all
}

// finished returns the segment with its index and its end.
func (s segment) finished(sum checksum) *segment {
	for _, f := range s.emptyTail() {
		s.data = sum.appendFrame(s.data, f)
	}
	x, start := &index{keys: newFilter(s.keys), summary: s.summary()}, len(s.data)
	s.data = sum.appendFrame(s.data, frame{filterFrame, s.span, x.keys})
	for _, f := range x.summary {
		s.data = sum.appendFrame(s.data, f)
	}
	s.data = sum.appendFrame(s.data, frame{endFrame, s.span, binary.BigEndian.AppendUint32(nil, uint32(len(s.data)-start))})
	s.file.index.Store(x)
	s.size, s.keys, s.listed, s.open = int64(len(s.data)), nil, nil, false
	return &s
}

// segmentOf returns an open segment with the frames before the first one that does not decode, or
// nil if there are none.
func segmentOf(sum checksum, frames []frame) *segment {
	var s *segment
	for _, f := range frames {
		rows, err := decodeRows(f)
		if err != nil || slices.ContainsFunc(rows, func(r row) bool { return r.Offset < f.from || r.Offset >= f.to }) {
			break
		}
		if s == nil {
			s = newSegment(span{from: f.from, to: f.from})
		}
		s = s.withFrame(sum, f, rows)
	}
	if s == nil || s.from == s.to {
		return nil
	}
	return s
}

// readEnd returns the span and the size of a finished segment, and its index if that is wanted.
func readEnd(sum checksum, path string, withIndex bool) (_ span, size int64, _ *index, err error) {
	f, err := os.Open(path)
	if err != nil {
		return span{}, 0, nil, err
	}
	defer f.Close()
	if size, err = f.Seek(0, io.SeekEnd); err != nil {
		return span{}, 0, nil, err
	}
	frameAt := func(kind byte, length, fromEnd int64) (_ frame, rest []byte, _ error) {
		if length+fromEnd > size {
			return frame{}, nil, errDamaged
		}
		data := make([]byte, length)
		if _, err := f.ReadAt(data, size-fromEnd-length); err != nil {
			return frame{}, nil, err
		}
		if found, rest, ok := sum.cutFrame(data); ok && found.kind == kind && len(found.payload) >= 4 {
			return found, rest, nil
		}
		return frame{}, nil, errDamaged
	}
	end, _, err := frameAt(endFrame, endSize, 0)
	if err != nil || !withIndex {
		return end.span, size, nil, err
	}
	keys, rest, err := frameAt(filterFrame, int64(binary.BigEndian.Uint32(end.payload)), endSize)
	x := &index{keys: keys.payload}
	for len(rest) > 0 {
		listed, more, ok := sum.cutFrame(rest)
		if !ok || listed.kind != summaryFrame {
			return span{}, 0, nil, errDamaged
		}
		x.summary, rest = append(x.summary, listed), more
	}
	return end.span, size, x, err
}
