package history

// This file reads the history's files. A file has the events of one range of offsets, and is called a segment. It is a sequence
// of frames, each with its own checksum (frames.go has their bytes):
//
//	│ events │ events │ … │ Bloom filter │ summary │ summary │ … │ end │
//	                      └──────────────── index ───────────────┘
//
// The index and the end frame are appended when the segment is finished, so the newest file usually lacks them. The end frame has a
// fixed size, and holds the segment's range and the size of the index. The filter says which topics, brokers and principals the
// events may mention. The summary is an optional copy of the few events that a query without a topic returns.
//
// A reader takes no more of a file than it needs:
//
//	a start                   the end frame of each file; all of a file that has none  load
//	a query                   the index, once                                          indexOf
//	a query without a topic   the summary in that index, if there is one               listedFramesOf
//	a query for a topic       all frames of events                                     framesOf
//
// Damage is never fatal. The frames before the first bad checksum are kept, and the other offsets become a gap, which fill.go
// fetches from the other controllers.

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

// isDamage reports whether an error means that a file's content is lost. The store then gives up the segment. Any other error,
// such as too many open files, may pass, and must not cost events.
func isDamage(err error) bool {
	return errors.Is(err, errDamaged) || errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.EIO)
}

// load fills the store with the segments on the disk, at a start. With discard, it schedules their deletion instead.
func (s *store) load(discard bool) {
	s.mu.Lock()
	defer s.mu.Unlock()

	// A file's name is its first offset with leading zeros, so the entries come in the order of the offsets.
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
			isNewest := i == len(entries)-1
			s.loadFile(from, isNewest)
		}
	}

	s.trim()
	s.publish()
}

// loadFile appends the segment that begins at an offset to the store, or schedules the deletion of a file that is of no use.
func (s *store) loadFile(from int64, isNewest bool) {
	seg, err := s.readSegment(from, isNewest)
	if err != nil {
		s.logger.Warn("cannot read an event history file", "err", err,
			"advice", "`yakt events` is missing the events of that file; check its permissions and disk")
		return
	}

	// thin.go merges files into the first of them, and then deletes the others. A crash in between leaves files that overlap it.
	isLeftover := seg != nil && seg.from < endOf(s.segments).to
	if seg == nil || isLeftover {
		s.filesToDelete = append(s.filesToDelete, from)
		return
	}
	s.finish() // Only the last segment may be open, and the one before may have lost its end frame.
	s.segments = append(s.segments, seg)
}

// readSegment returns the segment in a file, or nil if nothing of it is intact. If the file has an end frame, it reads only that.
func (s *store) readSegment(from int64, isNewest bool) (*segment, error) {
	covers, size, err := readSpan(s.sum, s.path(from))
	if err == nil && covers.from == from {
		return &segment{span: covers, size: size, file: new(file)}, nil
	}

	seg, err := s.salvage(from)
	if err != nil {
		return nil, err
	}

	// The newest file was still open when the node stopped, so it is normal that it has no end frame.
	wasOpen := isNewest && seg != nil
	if !wasOpen {
		s.logger.Warn("an event history file is damaged; keeping its intact part", "file", s.path(from),
			"advice", "`yakt events` may have a gap; the cluster's metadata is not affected")
	}
	return seg, nil
}

// salvage reads a whole file, and returns its frames up to the first damaged one as an open segment. It returns nil without any.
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

// framesOf returns all frames of events in a segment: from memory, from the cache, or else from its file.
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
	isComplete := len(frames) > 0 && frames[0].from == seg.from && frames[len(frames)-1].to == seg.to
	if !isComplete {
		return nil, errDamaged
	}
	s.cache.add(seg.file, frames)
	return frames, nil
}

// listedFramesOf returns the frames that a query without a topic has to scan. Such a query skips the changes of single partitions,
// which can be nearly all of a segment. So this is the summary if there is one, and otherwise all frames.
func (s *store) listedFramesOf(seg *segment) ([]frame, error) {
	if seg.open {
		return seg.listed, nil
	}
	idx, err := s.indexOf(seg)
	if err != nil {
		return nil, err
	}
	if idx.summary != nil {
		return idx.summary, nil
	}

	frames, err := s.framesOf(seg)
	if err != nil {
		return nil, err
	}

	// The files of the first releases have no summary, however small it would be. The first query makes one in memory for the next.
	predatesSummaries := len(frames) > 0 && frames[0].kind == fullFrame
	if predatesSummaries && !idx.examined {
		if whole := segmentOf(s.sum, frames); whole != nil {
			seg.file.index.Store(&index{keys: idx.keys, summary: whole.summary(), examined: true})
		}
	}
	return frames, nil
}

// indexOf returns the index of a finished segment. The first call reads it from the file, and it then stays in memory.
func (s *store) indexOf(seg *segment) (*index, error) {
	if idx := seg.file.index.Load(); idx != nil {
		return idx, nil
	}

	s.filesMu.RLock()
	defer s.filesMu.RUnlock()
	covers, idx, err := readIndex(s.sum, s.path(seg.from))
	if err != nil {
		return nil, err
	}
	if covers.to != seg.to {
		return nil, errDamaged // thin.go may just have replaced the file with a merged one. The query then starts again.
	}
	seg.file.index.Store(idx)
	return idx, nil
}

// readSpan returns the range of offsets in the end frame of a file, and the size of the file.
func readSpan(sum checksum, path string) (covers span, size int64, err error) {
	f, err := os.Open(path)
	if err != nil {
		return span{}, 0, err
	}
	defer f.Close()

	end, size, err := readEndFrame(sum, f)
	return end.span, size, err
}

// readIndex returns the range of offsets in the end frame of a file, and the index before it.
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
	idx, err := decodeIndex(sum, data)
	return end.span, idx, err
}

// readEndFrame returns the end frame of a file, and the size of the file. The error is errDamaged if there is no such frame.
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
	bloom, rest, ok := sum.cutFrame(data)
	if !ok || bloom.kind != filterFrame || len(bloom.payload) < minFilterBytes {
		return nil, errDamaged
	}

	idx := &index{keys: bloom.payload}
	for len(rest) > 0 {
		var f frame
		f, rest, ok = sum.cutFrame(rest)
		if !ok || f.kind != summaryFrame {
			return nil, errDamaged
		}
		idx.summary = append(idx.summary, f)
	}
	return idx, nil
}

// frameCache keeps the frames of the two files that were read last, because the next page of a query reads them again.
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
