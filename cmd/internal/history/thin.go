package history

import (
	"os"
	"path/filepath"
	"slices"
)

// Changes of ISRs and leaders can be nearly all of a history. When it is full, the oldest segments
// therefore lose these routine rows, and keep the others. Only when that frees nothing are whole
// segments deleted.
//
//	oldest │ thin │ thin │ thin │ complete │ complete │ open │ newest
//	                            └─ at least a quarter ───────┘

const (
	// completeShare is the part of the limit that is never thinned, so that recent changes of
	// partitions stay known in a history that other events have filled.
	completeShare = 4
	// maxThinned limits the segments that one change of the store rewrites. The next one goes on.
	maxThinned = 16

	thinnedName = ".thinned" // of a file that is being written
)

// thinnableBytes returns the size of the segments that may be thinned.
func (s *store) thinnableBytes() (bytes int64) {
	for _, seg := range s.segments {
		if !seg.thinned {
			bytes += seg.size
		}
	}
	return max(0, bytes-s.limits.bytes/completeShare)
}

// thinOldest thins the oldest complete segment. It returns false if there is none, or if the disk
// refuses.
func (s *store) thinOldest() bool {
	i := slices.IndexFunc(s.segments, func(seg *segment) bool { return !seg.thinned })
	if i < 0 || s.segments[i].open || s.thinnableBytes() == 0 {
		return false
	}
	// What is left joins a small neighbour, because the files would otherwise grow in number alone.
	first := i
	if i > 0 && s.segments[i-1].size < s.segmentBytes()/4 && s.adjoins(s.segments[i-1].span, s.segments[i].span) {
		first--
	}
	var covers span
	var kept []row
	for at := first; at <= i; at++ {
		frames, err := s.framesOf(s.segments[at])
		if isDamage(err) {
			s.keepIntact(at)
			return true
		} else if err != nil {
			return false
		}
		for _, f := range frames {
			rows, _ := decodeRows(f) // a segment has decoded each frame once
			kept = append(kept, slices.DeleteFunc(rows, func(r row) bool { return r.routine() })...)
		}
		covers = covers.extendedBy(s.segments[at].span)
	}
	covers.thinned = true
	thin := newSegment(span{from: covers.from, to: covers.from})
	for thin.to < covers.to {
		thin, kept = thin.withFirstRows(s.sum, covers, kept)
	}
	thin = thin.finished(s.sum)
	if err := s.overwrite(thin); err != nil {
		s.logger.Warn("cannot thin the history; deleting its oldest events instead", "err", err)
		return false
	}
	s.filesToDelete = slices.DeleteFunc(s.filesToDelete, func(from int64) bool { return from == thin.from })
	if first < i {
		s.replace(i, nil) // after a crash, a start deletes this file because it overlaps
	}
	s.segments[first] = &segment{span: thin.span, size: thin.size, file: thin.file}
	return true
}

// overwrite replaces the file of a segment, so that a crash leaves the old one or the new one.
func (s *store) overwrite(seg *segment) error {
	temporary := filepath.Join(s.dir, thinnedName)
	if err := s.writeFinished(temporary, seg); err != nil {
		_ = os.Remove(temporary)
		return err
	}
	if err := os.Rename(temporary, s.path(seg.from)); err != nil {
		return err
	}
	if dir, err := os.Open(s.dir); err == nil { // before the file that it includes is deleted
		_, _ = dir.Sync(), dir.Close()
	}
	return nil
}
