package history

// This file makes room in a full history. Changes of ISRs and leaders can be nearly all of it. So the oldest
// segments first lose these routine rows, and keep the others, which is called thinning. Only when that frees
// nothing are whole segments deleted.
//
//	oldest │ thinned │ thinned │ thinned │ complete │ complete │ open │ newest
//	                                     └─ at least a quarter ───────┘

import (
	"os"
	"path/filepath"
	"slices"
)

const (
	// completeShare says that one part in this many of the store's limit is never thinned. So recent changes of
	// partitions stay known in a history that other events have filled.
	completeShare = 4
	// maxThinned limits the segments that one change of the store rewrites. The next change goes on.
	maxThinned = 16

	// thinnedName is the name of the file of a thinned segment while it is being written.
	thinnedName = ".thinned"
)

// thinnableBytes returns the size of the complete segments, less the part of the limit that stays complete.
func (s *store) thinnableBytes() int64 {
	var complete int64
	for _, seg := range s.segments {
		if !seg.thinned {
			complete += seg.size
		}
	}
	return max(0, complete-s.limits.bytes/completeShare)
}

// thinOldest thins the oldest complete segment, or repairs it if it turns out to be damaged. It returns false if it
// has changed nothing: no segment may be thinned, or the disk fails.
func (s *store) thinOldest() bool {
	oldest := slices.IndexFunc(s.segments, func(seg *segment) bool { return !seg.thinned })
	if oldest < 0 || s.segments[oldest].open || s.thinnableBytes() == 0 {
		return false
	}
	first := oldest
	if s.joinsPrevious(oldest) {
		first--
	}

	var covers span
	var kept []row
	for i := first; i <= oldest; i++ {
		frames, err := s.framesOf(s.segments[i])
		if isDamage(err) {
			s.keepIntact(i)
			return true
		}
		if err != nil {
			return false
		}
		kept = appendUnlessRoutine(kept, frames)
		covers = covers.extendedBy(s.segments[i].span)
	}

	thinned := thinnedSegment(s.sum, covers, kept)
	err := s.overwrite(thinned)
	s.onTask("compact the event history", err)
	if err != nil {
		s.logger.Warn("cannot compact the event history; deleting its oldest events instead", "err", err)
		return false
	}

	// An earlier file of this name may still wait to be deleted, which would now hit the new one.
	s.filesToDelete = slices.DeleteFunc(s.filesToDelete, func(from int64) bool { return from == thinned.from })
	if first < oldest {
		s.remove(oldest) // If a crash comes first, the next start deletes this file, because it overlaps.
	}
	s.segments[first] = thinned.onDisk()
	return true
}

// joinsPrevious reports whether what thinning leaves of a segment goes into the file of the one before it.
// Otherwise the history would come to consist of ever more tiny files.
func (s *store) joinsPrevious(i int) bool {
	if i == 0 {
		return false
	}
	previous := s.segments[i-1]
	isSmall := previous.size < s.segmentBytes()/4
	return isSmall && s.adjoins(previous.span, s.segments[i].span)
}

// appendUnlessRoutine appends the rows of some frames that outlast thinning.
func appendUnlessRoutine(kept []row, frames []frame) []row {
	for _, f := range frames {
		for _, r := range f.validRows() {
			if !r.routine() {
				kept = append(kept, r)
			}
		}
	}
	return kept
}

// thinnedSegment returns a finished segment that covers a span with the rows that thinning has left.
func thinnedSegment(sum checksum, covers span, rows []row) *segment {
	covers.thinned = true
	seg := newSegment(span{from: covers.from, to: covers.from})
	for seg.to < covers.to {
		seg, rows = seg.withFirstRows(sum, covers, rows)
	}
	return seg.finished(sum)
}

// overwrite replaces the file of a segment, so that a crash leaves the old one or the new one.
func (s *store) overwrite(seg *segment) error {
	temporary := filepath.Join(s.dir, thinnedName)
	if err := s.writeFinished(temporary, seg); err != nil {
		_ = os.Remove(temporary)
		return err
	}

	s.filesMu.Lock()
	err := os.Rename(temporary, s.path(seg.from))
	s.filesMu.Unlock()
	if err != nil {
		return err
	}

	// The new file may take the place of two. If the deletion of the second reached the disk before the new name,
	// a power failure would lose its events.
	if dir, err := os.Open(s.dir); err == nil {
		_ = dir.Sync()
		_ = dir.Close()
	}
	return nil
}
