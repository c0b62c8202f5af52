package history

import (
	"cmp"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	// maxSegment finishes a segment. A query reads whole segments, and retention deletes them.
	maxSegment = 1 << 20
	// maxUnsaved limits the segments that wait in memory for a disk that refuses them.
	maxUnsaved = 16 << 20
	// syncInterval limits what a power failure can take from the open segment. The node derives
	// that again from its log, unless a snapshot has replaced the log in the meantime.
	syncInterval = 5 * time.Second
)

// store keeps the events in segments. Readers load a view without a lock, and see an event before
// it is written. So a full or failing disk keeps no new event from them.
type store struct {
	dir    string
	sum    checksum
	logger *slog.Logger
	view   atomic.Pointer[view]

	mu            sync.Mutex // held during writes to the disk
	segments      []*segment // by offset; only the last one can be open
	limits        limits
	filesToDelete []int64 // the files to delete
	failing       bool    // the last save has failed

	tail      *os.File // of the open segment
	tailFile  *file
	tailBytes int   // the bytes of its data that are in that file
	tailEnd   int64 // the offset up to which that file is complete
	lastSync  time.Time
	needsSync bool

	cacheMu sync.Mutex
	cache   [2]cached // the segments that were read last
}

// limits say what the store may keep.
type limits struct {
	bytes    int64
	age      time.Duration
	readOnly bool // the disk has only its reserve left
}

type cached struct {
	file   *file
	frames []frame
}

// view is the store at one moment.
type view struct {
	segments []*segment
	hasRoom  bool          // an older segment would not be deleted at once for its size
	changed  chan struct{} // closed when there is a later view
}

// end returns the span of the last segment.
func (v *view) end() span { return endOf(v.segments) }

func endOf(segments []*segment) span {
	if len(segments) == 0 {
		return span{}
	}
	return segments[len(segments)-1].span
}

func (s *store) path(from int64) string { return filepath.Join(s.dir, fileName(from)) }

// load finds the segments on the disk. Whatever it cannot read becomes a gap. With discard, it
// deletes them instead.
func (s *store) load(discard bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	entries, err := os.ReadDir(s.dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		s.logger.Warn("cannot read the history", "err", err)
	}
	for i, entry := range entries {
		from, ok := parseFileName(entry.Name())
		if !ok {
			continue
		}
		if discard {
			s.filesToDelete = append(s.filesToDelete, from)
			continue
		}
		covers, size, _, err := readEnd(s.sum, s.path(from), false)
		seg := &segment{span: covers, size: size, file: new(file)}
		if err != nil || covers.from != from {
			seg, err = s.salvage(from)
			if last := i == len(entries)-1; err != nil {
				s.logger.Warn("cannot read a file of the history", "err", err)
				continue
			} else if !last || seg == nil {
				s.logger.Warn("a file of the history is damaged; keeping its intact part", "file", s.path(from))
			}
		}
		if seg == nil || seg.from < endOf(s.segments).to {
			s.filesToDelete = append(s.filesToDelete, from)
			continue
		}
		s.finish()
		s.segments = append(s.segments, seg)
	}
	s.trim()
	s.publish()
}

// salvage returns the intact beginning of a file as an open segment, or nil.
func (s *store) salvage(from int64) (*segment, error) {
	data, err := os.ReadFile(s.path(from))
	if err != nil && !isDamage(err) {
		return nil, err
	}
	if seg := segmentOf(s.sum, s.sum.rowFrames(data)); seg != nil && seg.from == from {
		return seg, nil
	}
	return nil, nil
}

// isDamage tells an error of one file from one of the process, such as too many open files.
func isDamage(err error) bool {
	return errors.Is(err, errDamaged) || errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.EIO)
}

// change makes a change visible, and then saves it.
func (s *store) change(change func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change()
	s.trim()
	s.publish()
	s.save()
}

func (s *store) publish() {
	v := &view{segments: slices.Clone(s.segments), changed: make(chan struct{})}
	v.hasRoom = s.size()-s.thinnableBytes()+2*s.segmentBytes() <= s.limits.bytes
	if old := s.view.Swap(v); old != nil {
		close(old.changed)
	}
}

func (s *store) size() (bytes int64) {
	for _, seg := range s.segments {
		bytes += seg.size
	}
	return bytes
}

func (s *store) segmentBytes() int64 { return min(maxSegment, s.limits.bytes/8) }

// finish ends the open segment, if there is one.
func (s *store) finish() {
	last := len(s.segments) - 1
	switch {
	case last < 0 || !s.segments[last].open:
	case s.segments[last].from == s.segments[last].to:
		s.segments = s.segments[:last]
	default:
		s.segments[last] = s.segments[last].finished(s.sum)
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
	for {
		if n := len(s.segments); n == 0 || !s.canAppendTo(s.segments[n-1], covers) {
			s.finish()
			start := covers
			start.to = start.from
			s.segments = append(s.segments, newSegment(start))
		}
		last := &s.segments[len(s.segments)-1]
		*last, rows = (*last).withFirstRows(s.sum, covers, rows)
		if covers.from = (*last).to; len(rows) == 0 {
			return
		}
	}
}

// canAppendTo reports whether a span continues in a segment. One that spans much time would keep its
// oldest events far beyond their age.
func (s *store) canAppendTo(seg *segment, next span) bool {
	return seg.open && seg.size < s.segmentBytes() && s.adjoins(seg.span, next)
}

func (s *store) adjoins(earlier, next span) bool {
	return earlier.to == next.from && next.maxTime-earlier.minTime <= min(24*time.Hour, s.limits.age/8).Milliseconds()
}

// insert adds a segment from another node, if it lies in a gap.
func (s *store) insert(seg *segment) {
	i, _ := slices.BinarySearchFunc(s.segments, seg.from, func(s *segment, from int64) int {
		return cmp.Compare(s.from, from)
	})
	if i < len(s.segments) && seg.to <= s.segments[i].from && endOf(s.segments[:i]).to <= seg.from {
		s.segments = slices.Insert(s.segments, i, seg.finished(s.sum))
	}
}

// replace puts another segment with the same beginning, or none, in the place of one.
func (s *store) replace(i int, with *segment) {
	s.filesToDelete = append(s.filesToDelete, s.segments[i].from)
	if with == nil {
		s.segments = slices.Delete(s.segments, i, i+1)
		return
	}
	s.segments[i] = with.finished(s.sum)
}

// truncate removes everything from an offset on.
func (s *store) truncate(offset int64) {
	for i := len(s.segments) - 1; i >= 0 && s.segments[i].to > offset; i-- {
		frames, _ := s.framesOf(s.segments[i]) // what cannot be read becomes a gap
		s.replace(i, segmentOf(s.sum, clip(frames, 0, offset)))
	}
}

// repair replaces a damaged segment with its intact beginning.
func (s *store) repair(damaged *segment) {
	s.change(func() {
		i := slices.IndexFunc(s.segments, func(seg *segment) bool { return seg.file == damaged.file })
		if i < 0 {
			return // retention has deleted it, or another query has repaired it
		}
		s.keepIntact(i)
	})
}

func (s *store) keepIntact(i int) {
	damaged := s.segments[i]
	s.logger.Warn("a file of the history is damaged or gone; keeping its intact part", "file", s.path(damaged.from))
	intact, _ := s.salvage(damaged.from)
	s.replace(i, segmentOf(s.sum, clip(intact.allFrames(), 0, damaged.to)))
	s.extendTo(damaged.span)
}

// extendTo makes sure that the store reaches the end of a span, with a gap if necessary.
func (s *store) extendTo(end span) {
	if endOf(s.segments).to < end.to {
		s.append(span{end.to, end.to, end.epoch, end.maxTime, end.maxTime, false}, nil)
	}
}

// cutoff returns the timestamp before which events have expired.
func cutoff(age time.Duration) int64 { return time.Now().Add(-age).UnixMilli() }

// trim drops the segments that have expired. If the others are too large, it thins them, and only
// then drops the oldest.
func (s *store) trim() {
	end, unsaved := endOf(s.segments), 0
	for cutoff := cutoff(s.limits.age); len(s.segments) > 0; s.replace(0, nil) {
		if oldest := s.segments[0]; oldest.from == oldest.to || oldest.maxTime >= cutoff {
			break
		}
	}
	for thinned := 0; len(s.segments) > 1 && s.size() > s.limits.bytes && thinned < maxThinned; {
		if s.thinOldest() {
			thinned++
		} else {
			s.replace(0, nil)
		}
	}
	s.extendTo(end)
	for i := len(s.segments) - 1; i >= 0 && (s.failing || s.limits.readOnly); i-- {
		seg := s.segments[i]
		if unsaved += len(seg.data); unsaved > maxUnsaved && seg.data != nil && !seg.open {
			s.replace(i, nil)
		}
	}
}

// save brings the files up to date. After an error, the next call tries again.
func (s *store) save() {
	err := s.write()
	switch {
	case err != nil && !s.failing:
		s.logger.Warn("cannot write the history; keeping the newest events in memory", "err", err)
	case err == nil && s.failing:
		s.logger.Info("the history is being written again")
	}
	if s.failing = err != nil; s.failing {
		s.closeTail()
	}
}

var errReserve = errors.New("the disk is nearly full")

func (s *store) write() error {
	if n := len(s.segments); s.tail != nil && (n == 0 || s.segments[n-1].file != s.tailFile || !s.segments[n-1].open) {
		s.closeTail()
	}
	for len(s.filesToDelete) > 0 {
		if err := os.Remove(s.path(s.filesToDelete[0])); err != nil && !errors.Is(err, fs.ErrNotExist) {
			s.filesToDelete = s.filesToDelete[1:] // the next start finds it again
			return err
		}
		s.filesToDelete = s.filesToDelete[1:]
	}
	if s.limits.readOnly {
		return errReserve
	}
	for i, seg := range s.segments {
		switch {
		case seg.open:
			return s.writeTail(seg)
		case seg.data != nil:
			if err := s.writeFinished(s.path(seg.from), seg); err != nil {
				return err
			}
			s.segments[i] = &segment{span: seg.span, size: seg.size, file: seg.file}
		}
	}
	return nil
}

// openFile does not truncate, so that a crash cannot lose the beginning that the file already has.
func (s *store) openFile(path string) (*os.File, error) {
	if err := os.Mkdir(s.dir, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, err
	}
	return os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o600)
}

func (s *store) writeFinished(path string, seg *segment) error {
	f, err := s.openFile(path)
	if err != nil {
		return err
	}
	if _, err = f.Write(seg.data); err == nil {
		err = cmp.Or(f.Truncate(seg.size), f.Sync())
	}
	return cmp.Or(err, f.Close())
}

// writeTail appends to the file of the open segment. The next write overwrites its frame without
// rows.
func (s *store) writeTail(seg *segment) (err error) {
	if seg.from == seg.to {
		return nil
	}
	fresh := s.tail == nil
	if fresh {
		if s.tail, err = s.openFile(s.path(seg.from)); err != nil {
			return err
		}
		s.tailFile, s.tailBytes, s.tailEnd = seg.file, 0, 0
	}
	if s.tailEnd < seg.to {
		data := slices.Clip(seg.data[s.tailBytes:])
		for _, f := range seg.emptyTail() {
			data = s.sum.appendFrame(data, f)
		}
		if _, err = s.tail.WriteAt(data, int64(s.tailBytes)); err == nil && fresh {
			err = s.tail.Truncate(int64(len(data)))
		}
		s.tailBytes, s.tailEnd, s.needsSync = len(seg.data), seg.to, true
	}
	if err == nil && s.needsSync && time.Since(s.lastSync) >= syncInterval {
		s.lastSync, s.needsSync, err = time.Now(), false, s.tail.Sync()
	}
	return err
}

func (s *store) closeTail() {
	if s.tail != nil {
		s.tail.Close()
		s.tail = nil
	}
}

func (s *store) close() {
	s.change(func() { s.lastSync = time.Time{} })
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closeTail()
}

// allFrames returns the frames of a segment in memory, up to its end.
func (s *segment) allFrames() []frame {
	if s == nil {
		return nil
	}
	if tail := s.emptyTail(); tail != nil {
		return slices.Concat(s.frames, tail)
	}
	return s.frames
}

// framesOf returns the frames of a segment, up to its end.
func (s *store) framesOf(seg *segment) ([]frame, error) {
	if seg.inMemory() {
		return seg.allFrames(), nil
	}
	s.cacheMu.Lock()
	cache := s.cache
	s.cacheMu.Unlock()
	for _, c := range cache {
		if c.file == seg.file {
			return c.frames, nil
		}
	}
	data, err := os.ReadFile(s.path(seg.from))
	if err != nil {
		return nil, err
	}
	frames := s.sum.rowFrames(data)
	if len(frames) == 0 || frames[0].from != seg.from || frames[len(frames)-1].to != seg.to {
		return nil, errDamaged
	}
	s.cacheMu.Lock()
	s.cache = [2]cached{{seg.file, frames}, s.cache[0]}
	s.cacheMu.Unlock()
	return frames, nil
}

// indexOf returns the index of a finished segment.
func (s *store) indexOf(seg *segment) (*index, error) {
	if x := seg.file.index.Load(); x != nil {
		return x, nil
	}
	covers, _, x, err := readEnd(s.sum, s.path(seg.from), true)
	if err != nil || covers.to != seg.to { // it may just have been thinned
		return nil, cmp.Or(err, errDamaged)
	}
	seg.file.index.Store(x)
	return x, nil
}

// listedFramesOf returns frames that have at least the listed rows of a segment.
func (s *store) listedFramesOf(seg *segment) ([]frame, error) {
	if seg.open {
		return seg.listed, nil
	}
	x, err := s.indexOf(seg)
	if err != nil {
		return nil, err
	} else if x.summary != nil {
		return x.summary, nil
	}
	frames, err := s.framesOf(seg)
	if len(frames) > 0 && !x.examined && frames[0].kind == fullFrame { // its release wrote no summaries
		if all := segmentOf(s.sum, frames); all != nil {
			seg.file.index.Store(&index{keys: x.keys, summary: all.summary(), examined: true})
		}
	}
	return frames, err
}
