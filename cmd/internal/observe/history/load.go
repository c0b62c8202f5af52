package history

// This file reads the files of the store: their list at a start, and their frames and indexes for queries.
// Each file holds one segment, which is a range of offsets with its events. What cannot be read becomes a gap.

import (
	"encoding/binary"
	"errors"
	"io"
	"io/fs"
	"os"
	"sync"
	"syscall"
)

var errDamaged = errors.New("the data is damaged")

// isDamage tells an error of one file from one of the process, such as too many open files. Only the former
// makes the store give up a segment, so a passing shortage loses no events.
func isDamage(err error) bool {
	return errors.Is(err, errDamaged) || errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.EIO)
}

// load finds the segments on the disk. With discard, it has their files deleted instead.
func (s *store) load(discard bool) {
	s.mu.Lock()
	defer s.mu.Unlock()

	// The names begin with the first offset, so the entries come in the order of the segments.
	entries, err := os.ReadDir(s.dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		s.logger.Warn("cannot read the history", "err", err,
			"advice", "`yakt events` may be missing older events; check the directory's permissions and disk")
	}
	for i, entry := range entries {
		from, isSegment := parseFileName(entry.Name())
		switch {
		case !isSegment:
			continue
		case discard:
			s.filesToDelete = append(s.filesToDelete, from)
		default:
			s.loadFile(from, i == len(entries)-1)
		}
	}

	s.trim()
	s.publish()
}

// loadFile adds the segment that begins at an offset to the end of the store.
func (s *store) loadFile(from int64, isNewest bool) {
	seg, err := s.readSegment(from, isNewest)
	if err != nil {
		s.logger.Warn("cannot read an event history file", "err", err,
			"advice", "`yakt events` is missing the events of that file; check its permissions and disk")
		return
	}

	// A file overlaps the one before it if the node has crashed while it thinned the two into one.
	if seg == nil || seg.from < endOf(s.segments).to {
		s.filesToDelete = append(s.filesToDelete, from)
		return
	}
	s.finish()
	s.segments = append(s.segments, seg)
}

// readSegment returns the segment in a file, or nil if nothing of it is intact. Of a finished file it reads only the end.
func (s *store) readSegment(from int64, isNewest bool) (*segment, error) {
	covers, size, err := readSpan(s.sum, s.path(from))
	if err == nil && covers.from == from {
		return &segment{span: covers, size: size, file: new(file)}, nil
	}

	seg, err := s.salvage(from)
	if err != nil {
		return nil, err
	}

	// The newest file was still open when the node stopped, so it is normal that it has no end.
	if !isNewest || seg == nil {
		s.logger.Warn("an event history file is damaged; keeping its intact part", "file", s.path(from),
			"advice", "`yakt events` may have a gap; the cluster's metadata is not affected")
	}
	return seg, nil
}

// salvage returns the intact beginning of a file as an open segment, or nil.
func (s *store) salvage(from int64) (*segment, error) {
	data, err := os.ReadFile(s.path(from))
	if err != nil && !isDamage(err) {
		return nil, err
	}

	seg := segmentOf(s.sum, s.sum.rowFrames(data))
	if seg == nil || seg.from != from {
		return nil, nil
	}
	return seg, nil
}

// framesOf returns the frames of a segment, up to its end.
func (s *store) framesOf(seg *segment) ([]frame, error) {
	if seg.inMemory() {
		return seg.allFrames(), nil
	}
	if frames, ok := s.cache.get(seg.file); ok {
		return frames, nil
	}

	s.filesMu.RLock()
	data, err := os.ReadFile(s.path(seg.from))
	s.filesMu.RUnlock()
	if err != nil {
		return nil, err
	}

	// Frames that cover only a part of the segment would hide events without showing a gap.
	frames := s.sum.rowFrames(data)
	if len(frames) == 0 || frames[0].from != seg.from || frames[len(frames)-1].to != seg.to {
		return nil, errDamaged
	}
	s.cache.add(seg.file, frames)
	return frames, nil
}

// listedFramesOf returns frames that have at least those rows of a segment that a query without a topic sees.
// If the segment has a summary, they are far smaller than all its frames.
func (s *store) listedFramesOf(seg *segment) ([]frame, error) {
	if seg.open {
		return seg.listed, nil
	}
	x, err := s.indexOf(seg)
	if err != nil {
		return nil, err
	}
	if x.summary != nil {
		return x.summary, nil
	}

	frames, err := s.framesOf(seg)
	if err != nil {
		return nil, err
	}

	// Earlier releases wrote no summaries. The first query that reads such a file makes one in memory.
	ofEarlierRelease := len(frames) > 0 && frames[0].kind == fullFrame
	if ofEarlierRelease && !x.examined {
		if whole := segmentOf(s.sum, frames); whole != nil {
			seg.file.index.Store(&index{keys: x.keys, summary: whole.summary(), examined: true})
		}
	}
	return frames, nil
}

// indexOf returns the index of a finished segment. It reads it from the file when it is first needed.
func (s *store) indexOf(seg *segment) (*index, error) {
	if x := seg.file.index.Load(); x != nil {
		return x, nil
	}

	s.filesMu.RLock()
	defer s.filesMu.RUnlock()
	covers, x, err := readIndex(s.sum, s.path(seg.from))
	if err != nil {
		return nil, err
	}
	if covers.to != seg.to {
		return nil, errDamaged // Thinning may just have replaced the file. The query then starts again with a new view.
	}
	seg.file.index.Store(x)
	return x, nil
}

// frameCache keeps the frames of the two files that were read last, since the pages of a query return to them.
type frameCache struct {
	mu sync.Mutex
	// entries has the newer one first.
	entries [2]cachedFrames
}

type cachedFrames struct {
	file   *file
	frames []frame
}

func (c *frameCache) get(f *file) (frames []frame, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()

	for _, entry := range c.entries {
		if entry.file == f {
			return entry.frames, true
		}
	}
	return nil, false
}

func (c *frameCache) add(f *file, frames []frame) {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.entries[1] = c.entries[0]
	c.entries[0] = cachedFrames{file: f, frames: frames}
}

// readSpan returns the span and the size of the finished segment in a file.
func readSpan(sum checksum, path string) (covers span, size int64, err error) {
	f, err := os.Open(path)
	if err != nil {
		return span{}, 0, err
	}
	defer f.Close()

	end, size, err := readEndFrame(sum, f)
	return end.span, size, err
}

// readIndex returns the span and the index of the finished segment in a file.
func readIndex(sum checksum, path string) (span, *index, error) {
	f, err := os.Open(path)
	if err != nil {
		return span{}, nil, err
	}
	defer f.Close()

	end, size, err := readEndFrame(sum, f)
	if err != nil {
		return span{}, nil, err
	}

	// The index lies just before the end frame, whose payload is its length.
	length := int64(binary.BigEndian.Uint32(end.payload))
	data, err := readBefore(f, size-endSize, length)
	if err != nil {
		return span{}, nil, err
	}
	x, err := decodeIndex(sum, data)
	return end.span, x, err
}

// readEndFrame returns the frame that ends the file of a finished segment, and the size of the file.
func readEndFrame(sum checksum, f *os.File) (end frame, size int64, err error) {
	size, err = f.Seek(0, io.SeekEnd)
	if err != nil {
		return frame{}, 0, err
	}
	data, err := readBefore(f, size, endSize)
	if err != nil {
		return frame{}, 0, err
	}

	end, _, ok := sum.cutFrame(data)
	if !ok || end.kind != endFrame || len(end.payload) < endPayload {
		return frame{}, 0, errDamaged
	}
	return end, size, nil
}

// readBefore reads the bytes of a file that come just before a position.
func readBefore(f *os.File, position, length int64) ([]byte, error) {
	if length > position {
		return nil, errDamaged
	}
	data := make([]byte, length)
	_, err := f.ReadAt(data, position-length)
	return data, err
}

// decodeIndex decodes a filter frame and the summary frames that follow it.
func decodeIndex(sum checksum, data []byte) (*index, error) {
	keys, rest, ok := sum.cutFrame(data)
	if !ok || keys.kind != filterFrame || len(keys.payload) < minFilterBytes {
		return nil, errDamaged
	}

	x := &index{keys: keys.payload}
	for len(rest) > 0 {
		var f frame
		f, rest, ok = sum.cutFrame(rest)
		if !ok || f.kind != summaryFrame {
			return nil, errDamaged
		}
		x.summary = append(x.summary, f)
	}
	return x, nil
}
