package migrate

// This file compares the logs in two directories. Equal cluster ids, offsets and epochs do not show that they have one
// history, because controllers that were formatted again or restored from old volumes repeat all of them.

import (
	"bytes"
	"iter"
)

// Contradicts reports whether two logs have different batches of one epoch at the same offset. An epoch has a single
// leader, so such logs are not of one history, and their ends do not tell which of them is newer.
func (a *Apache) Contradicts(other *Apache) (bool, error) {
	// The comparison begins at the later checkpoint. If one log ends before that, the other one may still have a segment
	// with its last batch.
	laterStart := max(a.startOffset(), other.startOffset())
	from := min(laterStart, a.End-1, other.End-1)

	nextOfOther, stop := iter.Pull2(other.batchesAfter(from))
	defer stop()
	theirs, otherErr, otherHasMore := nextOfOther()

	for own, err := range a.batchesAfter(from) {
		if err != nil {
			return false, err
		}
		for otherHasMore && otherErr == nil && theirs.EndOffset() <= own.BaseOffset() {
			theirs, otherErr, otherHasMore = nextOfOther()
		}
		if otherErr != nil || !otherHasMore {
			return false, otherErr
		}

		overlap := theirs.BaseOffset() < own.EndOffset()
		if overlap && theirs.LeaderEpoch() == own.LeaderEpoch() && !bytes.Equal(own, theirs) {
			return true, nil
		}
	}
	return false, nil
}
