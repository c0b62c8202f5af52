package history

// This file has the list of segments that make up a node's history, the ways to change it, and its limits.
// A segment is one file of events, which covers a range of offsets. Offsets that no segment covers are a gap.

import (
	"cmp"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// maxSegment is the size at which a segment is finished. A query reads whole segments, and retention deletes them.
	maxSegment = 1 << 20
	// maxSegmentTime is the longest time that a segment spans.
	maxSegmentTime = 24 * time.Hour
	// minSegments makes segments smaller and shorter if the limits are low, so that at least this many fit into
	// them. Otherwise the deletion of one segment would take most of the history.
	minSegments = 8
	// maxUnsaved limits the bytes of the segments that wait in memory for a disk that refuses them.
	maxUnsaved = 16 << 20
)

// store keeps the events in segments. Readers load a view without a lock, and see an event before
// it is written. So a full or failing disk keeps no new event from them.
//
// A method that changes segments needs mu, so it is called from the function that is passed to change.
type store struct {
	// dir is the folder of the files.
	dir string
	// sum computes the checksums of the frames in the files.
	sum    checksum
	logger *slog.Logger
	onTask func(task string, err error)
	// view is what readers see. Each change publishes a new one.
	view atomic.Pointer[view]
	// cache has the frames of the files that were read last.
	cache frameCache
	// filesMu is held for reading while a query has a file open, and for writing while a file is replaced or deleted. Windows
	// refuses that for an open file, and a failed thinning costs the oldest events.
	filesMu sync.RWMutex

	// mu guards all fields below it. It is held during writes to the disk.
	mu sync.Mutex
	// segments is sorted by offset. Only the last one can be open.
	segments []*segment
	limits   limits
	// filesToDelete has the first offsets of the segments whose files the next save deletes.
	filesToDelete []int64
	// failing says that the last save has failed.
	failing bool
	// tail appends to the file of the open segment.
	tail tailWriter
}

// limits say what the store may keep.
type limits struct {
	// bytes is the most that all segments may take together.
	bytes int64
	// age is how long an event is kept.
	age time.Duration
	// readOnly says that the disk has only the reserve of the metadata log left, so nothing may be written.
	readOnly bool
}

// view is the store at one moment. It never changes.
type view struct {
	// segments is sorted by offset.
	segments []*segment
	// hasRoom says that a segment older than these would not be deleted at once for its size.
	hasRoom bool
	// changed is closed when there is a later view.
	changed chan struct{}
}

// end returns the span of the last segment, or the zero span if there is none.
func (v *view) end() span { return endOf(v.segments) }

// endOf returns the span of the last segment, or the zero span if there is none.
func endOf(segments []*segment) span {
	if len(segments) == 0 {
		return span{}
	}
	return segments[len(segments)-1].span
}

// path returns the file of the segment that begins at an offset.
func (s *store) path(from int64) string { return filepath.Join(s.dir, fileName(from)) }

// change runs a function that changes the store, and enforces the limits. It shows the result to readers first,
// and then saves it.
func (s *store) change(change func()) {
	s.mu.Lock()
	defer s.mu.Unlock()

	change()
	s.trim()
	s.publish()
	s.save()
}

// publish gives readers a view of the present segments, and wakes those that wait for one.
func (s *store) publish() {
	// Thinning drops old changes of ISRs and leaders before any segment is deleted, so their bytes count as free.
	sizeIfThinned := s.size() - s.thinnableBytes()
	v := &view{
		segments: slices.Clone(s.segments),
		hasRoom:  sizeIfThinned+2*s.segmentBytes() <= s.limits.bytes,
		changed:  make(chan struct{}),
	}
	if old := s.view.Swap(v); old != nil {
		close(old.changed)
	}
}

// size returns the bytes of all segments.
func (s *store) size() (bytes int64) {
	for _, seg := range s.segments {
		bytes += seg.size
	}
	return bytes
}

// segmentBytes returns the size at which a segment is finished.
func (s *store) segmentBytes() int64 { return min(maxSegment, s.limits.bytes/minSegments) }

// openSegment returns the segment that takes new events, or nil if all are finished.
func (s *store) openSegment() *segment {
	if len(s.segments) == 0 {
		return nil
	}
	if last := s.segments[len(s.segments)-1]; last.open {
		return last
	}
	return nil
}

// finish ends the open segment, if there is one. If it covers no offset, it is dropped instead.
func (s *store) finish() {
	open := s.openSegment()
	if open == nil {
		return
	}

	last := len(s.segments) - 1
	if open.empty() {
		s.segments = s.segments[:last]
	} else {
		s.segments[last] = open.finished(s.sum)
	}
}

// append adds the rows of a span, as far as they are new. If the span begins after the end of the
// store, that leaves a gap.
func (s *store) append(covers span, rows []row) {
	end := endOf(s.segments).to
	if covers.to <= end {
		return
	}
	covers.from = max(covers.from, end)
	rows = slices.DeleteFunc(rows, func(r row) bool { return r.Offset < end })

	// Each turn adds one frame. There is a turn even without rows, so that the store covers the span.
	for {
		if !s.canAppend(covers) {
			s.finish()
			beginning := covers
			beginning.to = covers.from
			s.segments = append(s.segments, newSegment(beginning))
		}

		last := len(s.segments) - 1
		s.segments[last], rows = s.segments[last].withFirstRows(s.sum, covers, rows)
		if len(rows) == 0 {
			return
		}
		covers.from = s.segments[last].to
	}
}

// canAppend reports whether there is an open segment in which a span can continue.
func (s *store) canAppend(next span) bool {
	open := s.openSegment()
	return open != nil && open.size < s.segmentBytes() && s.adjoins(open.span, next)
}

// adjoins reports whether two spans may share a segment: no offset lies between them, and they are close in time.
// Retention deletes whole segments, so one that spans much time would keep its oldest events far beyond their age.
func (s *store) adjoins(earlier, next span) bool {
	longest := min(maxSegmentTime, s.limits.age/minSegments)
	return earlier.to == next.from && next.maxTime-earlier.minTime <= longest.Milliseconds()
}

// insert adds a segment from another node, if it lies in a gap. The gap may have changed while it was fetched.
func (s *store) insert(seg *segment) {
	next, _ := slices.BinarySearchFunc(s.segments, seg.from, func(s *segment, from int64) int {
		return cmp.Compare(s.from, from)
	})
	if next == len(s.segments) {
		return
	}

	gapFrom := endOf(s.segments[:next]).to
	gapTo := s.segments[next].from
	if gapFrom <= seg.from && seg.to <= gapTo {
		s.segments = slices.Insert(s.segments, next, seg.finished(s.sum))
	}
}

// remove drops a segment. The next save deletes its file.
func (s *store) remove(i int) {
	s.filesToDelete = append(s.filesToDelete, s.segments[i].from)
	s.segments = slices.Delete(s.segments, i, i+1)
}

// shorten replaces a segment with some of its first frames, or removes it if they cover nothing.
func (s *store) shorten(i int, frames []frame) {
	shorter := segmentOf(s.sum, frames)
	if shorter == nil {
		s.remove(i)
		return
	}

	// The next save deletes the old file before it writes the new one under the same name.
	s.filesToDelete = append(s.filesToDelete, s.segments[i].from)
	s.segments[i] = shorter.finished(s.sum)
}

// truncate removes everything from an offset on.
func (s *store) truncate(offset int64) {
	for i := len(s.segments) - 1; i >= 0 && s.segments[i].to > offset; i-- {
		frames, _ := s.framesOf(s.segments[i]) // What cannot be read becomes a gap.
		s.shorten(i, clip(frames, 0, offset))
	}
}

// repair replaces a segment in which a reader has found damage with its intact beginning. It takes the lock itself.
func (s *store) repair(damaged *segment) {
	s.change(func() {
		i := slices.IndexFunc(s.segments, func(seg *segment) bool { return seg.file == damaged.file })
		if i < 0 {
			return // Retention has deleted it, or another query has repaired it.
		}
		s.keepIntact(i)
	})
}

// keepIntact replaces a damaged segment with the intact beginning of its file. The rest becomes a gap.
func (s *store) keepIntact(i int) {
	damaged := s.segments[i]
	s.logger.Warn("an event history file is damaged or missing; keeping its intact part", "file", s.path(damaged.from),
		"advice", "`yakt events` may have a gap; the cluster's metadata is not affected")

	var frames []frame
	if intact, _ := s.salvage(damaged.from); intact != nil {
		frames = clip(intact.allFrames(), 0, damaged.to)
	}
	s.shorten(i, frames)
	s.extendTo(damaged.span)
}

// extendTo makes sure that the store reaches the end of a span, if necessary with a gap and an empty segment after
// it. Queries wait until the store has reached the end of the log, so its end must not fall back.
func (s *store) extendTo(end span) {
	if endOf(s.segments).to < end.to {
		s.append(span{from: end.to, to: end.to, epoch: end.epoch, minTime: end.maxTime, maxTime: end.maxTime}, nil)
	}
}

// cutoff returns the timestamp before which events have expired, in milliseconds.
func cutoff(age time.Duration) int64 { return time.Now().Add(-age).UnixMilli() }

// trim enforces the limits of the store.
func (s *store) trim() {
	end := endOf(s.segments)
	s.dropExpired()
	s.shrinkToLimit()
	s.extendTo(end)

	if s.failing || s.limits.readOnly {
		s.dropUnsaved()
	}
}

// dropExpired drops the oldest segments as long as all their events have expired. An empty segment stays,
// since it marks the end of the store.
func (s *store) dropExpired() {
	expiredBefore := cutoff(s.limits.age)
	for len(s.segments) > 0 {
		oldest := s.segments[0]
		if oldest.empty() || oldest.maxTime >= expiredBefore {
			return
		}
		s.remove(0)
	}
}

// shrinkToLimit thins segments while the store is too large, and drops the oldest if none can be thinned.
// The newest segment always stays.
func (s *store) shrinkToLimit() {
	thinned := 0
	for len(s.segments) > 1 && s.size() > s.limits.bytes && thinned < maxThinned {
		if s.thinOldest() {
			thinned++
		} else {
			s.remove(0)
		}
	}
}

// dropUnsaved drops the older of the finished segments that exist only in memory, so that a disk that refuses
// them cannot make the node run out of memory.
func (s *store) dropUnsaved() {
	unsaved := 0
	for i := len(s.segments) - 1; i >= 0; i-- {
		seg := s.segments[i]
		unsaved += len(seg.data)
		if unsaved > maxUnsaved && seg.awaitsWrite() {
			s.remove(i)
		}
	}
}
