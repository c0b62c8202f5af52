package history

// This file builds segments. A segment has the events of a range of offsets, and is stored as one file of frames:
//
//	│ rows │ rows │ … │ filter │ summary │ summary │ … │ end │
//	                  └─ only once the segment is finished ──┘
//
// A row is an event as it is stored. A listed row is one that a query without a topic sees.

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
)

const (
	// extension ends the name of each file of a segment.
	extension = ".events"
	// summaryShare limits a segment's summary to one part in this many of the segment's size.
	summaryShare = 8
)

// segment is one version of a segment. Readers use it without a lock, so it never changes: to add a frame makes a
// new version. That one appends to the same arrays, beyond the part that the earlier versions see.
type segment struct {
	span
	// size is the bytes of the segment's data.
	size int64
	// file is the same in all versions of the segment, so it also identifies the segment.
	file *file
	// open says that the segment still takes events. Otherwise it is finished.
	open bool

	// frames has the frames with rows. It is nil once the segment is finished and written.
	frames []frame
	// data has the bytes of the file. It is nil once the segment is finished and written.
	data []byte

	// keys has what the rows mention, for the filter. It is nil once the segment is finished.
	keys []key
	// listed has the frames again, with their listed rows alone. It is nil once the segment is finished.
	listed []frame
}

// file is what all versions of a segment share.
type file struct {
	// index is nil while the segment is open, and after a start until a query needs it.
	index atomic.Pointer[index]
}

// index spares queries the rows of a finished segment.
type index struct {
	// keys tells which topics, brokers, principals and types the segment may mention.
	keys filter
	// summary has the listed rows, if they are a small share of the segment. Otherwise it is nil.
	// The fencing of a broker fills whole segments with rows that only a query by topic sees.
	summary []frame
	// examined says that a query has tried to make the summary for a file of an earlier release, which has none.
	examined bool
}

// fileName returns the name of the file of the segment that begins at an offset. Such names sort by offset.
func fileName(from int64) string { return fmt.Sprintf("%020d%s", from, extension) }

// parseFileName is the inverse of fileName. It returns false for any other name.
func parseFileName(name string) (from int64, ok bool) {
	from, err := strconv.ParseInt(strings.TrimSuffix(name, extension), 10, 64)
	return from, err == nil && name == fileName(from)
}

// newSegment returns an open segment without frames. Its span must be empty.
func newSegment(s span) *segment { return &segment{span: s, file: new(file), open: true} }

// segmentOf returns an open segment with the frames before the first damaged one. It returns nil if those cover
// no offset.
func segmentOf(sum checksum, frames []frame) *segment {
	if len(frames) == 0 {
		return nil
	}

	seg := newSegment(span{from: frames[0].from, to: frames[0].from})
	for _, f := range frames {
		rows, err := decodeRows(f)
		outsideFrame := func(r row) bool { return r.Offset < f.from || r.Offset >= f.to }
		if err != nil || slices.ContainsFunc(rows, outsideFrame) {
			break
		}
		seg = seg.withFrame(sum, f, rows)
	}

	if seg.empty() {
		return nil
	}
	return seg
}

// inMemory reports whether the segment has its frames, so that its file need not be read.
func (s *segment) inMemory() bool { return s.open || s.data != nil }

// awaitsWrite reports whether the segment is finished, but its file is not complete yet.
func (s *segment) awaitsWrite() bool { return !s.open && s.data != nil }

// onDisk returns the version of a finished segment whose file is complete. It keeps no frames in memory.
func (s *segment) onDisk() *segment { return &segment{span: s.span, size: s.size, file: s.file} }

// endOfFrames returns the offset at which the last frame ends. No event lies between it and the end of the segment.
func (s *segment) endOfFrames() int64 {
	if len(s.frames) == 0 {
		return s.from
	}
	return s.frames[len(s.frames)-1].to
}

// emptyTail returns one frame without rows that covers the offsets after the last frame, or nil if there are none.
func (s *segment) emptyTail() []frame {
	if s.endOfFrames() == s.to {
		return nil
	}

	covers := s.span
	covers.from = s.endOfFrames()
	covers.minTime = s.maxTime
	return []frame{{kind: rowsFrame, span: covers}}
}

// allFrames returns frames that cover the whole of a segment that is in memory.
func (s *segment) allFrames() []frame {
	if tail := s.emptyTail(); tail != nil {
		return slices.Concat(s.frames, tail)
	}
	return s.frames
}

// withFirstRows returns the next version of an open segment, with as many of the rows of a span as fit into one
// more frame. It also returns the other rows.
func (s *segment) withFirstRows(sum checksum, covers span, rows []row) (next *segment, rest []row) {
	f, rest := encode(covers, rows)
	inFrame := rows[:len(rows)-len(rest)]
	return s.withFrame(sum, f, inFrame), rest
}

// withFrame returns the next version of an open segment, with one more frame. rows is the decoded payload of that frame.
//
// A frame without rows only extends the span, and the next frame covers its offsets too. Otherwise an idle cluster
// would fill the history, since it writes a NoOp record every few seconds.
func (s *segment) withFrame(sum checksum, f frame, rows []row) *segment {
	next := *s
	f.from = s.endOfFrames()
	next.span = s.extendedBy(f.span)
	if len(rows) == 0 {
		return &next
	}

	next.data = sum.appendFrame(s.data, f)
	next.size = int64(len(next.data))
	next.frames = append(s.frames, f)
	next.keys = appendKeys(s.keys, rows)

	if listed := withListedRows(f, rows); len(listed.payload) > 0 {
		next.listed = append(s.listed, listed)
	}
	return &next
}

// withListedRows returns a frame that has only the listed ones of its rows.
func withListedRows(f frame, rows []row) frame {
	unlisted := func(r row) bool { return !r.listed() }
	if slices.ContainsFunc(rows, unlisted) {
		f.kind = rowsFrame
		f.payload = encodeSome(rows, (*row).listed)
	}
	return f
}

// summary returns the summary for the index of an open segment, or nil if that would be too large to be worth it.
func (s *segment) summary() []frame {
	if sizeOf(s.listed) > len(s.data)/summaryShare {
		return nil
	}

	// The first frame is empty. It tells a summary without rows from no summary.
	summary := []frame{{kind: summaryFrame, span: span{from: s.from, to: s.from}}}
	for _, f := range s.listed {
		// The rows are encoded again, because the payload may be a slice that would keep a whole file in memory.
		payload := encodeSome(f.validRows(), (*row).listed)
		summary = append(summary, frame{kind: summaryFrame, span: f.span, payload: payload})
	}
	return summary
}

// finished returns the last version of an open segment, whose data also has the index and the end frame.
func (s *segment) finished(sum checksum) *segment {
	next := *s
	next.data = sum.appendFrames(next.data, s.emptyTail())

	x := &index{keys: newFilter(s.keys), summary: next.summary()}
	indexStart := len(next.data)
	next.data = sum.appendFrame(next.data, frame{kind: filterFrame, span: s.span, payload: x.keys})
	next.data = sum.appendFrames(next.data, x.summary)
	s.file.index.Store(x)

	indexLength := binary.BigEndian.AppendUint32(nil, uint32(len(next.data)-indexStart))
	next.data = sum.appendFrame(next.data, frame{kind: endFrame, span: s.span, payload: indexLength})

	next.size = int64(len(next.data))
	next.open = false
	next.keys = nil
	next.listed = nil
	return &next
}
