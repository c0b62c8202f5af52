package brokerinfo

// This file estimates how far a new replica is behind its leader, and how fast it gains. Retention and compaction
// shorten the two logs at different times, so their sizes alone can be far off. The estimates therefore go by
// offsets, and by sizes only if the brokers tell no offsets.

// Sample is the state of a new replica and its leader at one time.
type Sample struct {
	// LeaderSize is the bytes of the leader's log.
	LeaderSize int64
	// Size is the bytes of the new replica.
	Size int64
	// offsets is nil if the brokers have not told them.
	offsets *moveOffsets
}

// moveOffsets has the offsets of the two logs of a move.
type moveOffsets struct {
	leaderStart, leaderEnd int64
	// targetEnd is the end of the new replica's log.
	targetEnd int64
}

// bytesOf estimates the size of a number of offsets, from their average size in the leader's log. The sample must
// have offsets.
func (s Sample) bytesOf(count int64) int64 {
	count = max(count, 0)
	leaderCount := max(s.offsets.leaderEnd-s.offsets.leaderStart, 1)
	bytes := float64(count) * float64(s.LeaderSize) / float64(leaderCount)
	return int64(min(bytes, maxBytes))
}

// bytesLeft estimates the bytes that remain to be copied.
func (s Sample) bytesLeft() int64 {
	if s.offsets == nil {
		return max(s.LeaderSize-s.Size, 0)
	}
	// What the leader has deleted meanwhile is never copied.
	next := max(s.offsets.targetEnd, s.offsets.leaderStart)
	return s.bytesOf(s.offsets.leaderEnd - next)
}

// HasOffsets reports whether both brokers have told their log end offsets. Sizes alone can hide the pace of a move.
func (s Sample) HasOffsets() bool { return s.offsets != nil }

// Follows reports whether the sample can be compared with an earlier one. Either both must have offsets or none, and
// the new replica must not have gone back. Without offsets, retention at the new replica hides what it has gained.
func (s Sample) Follows(earlier Sample) bool {
	switch {
	case s.offsets == nil && earlier.offsets == nil:
		return s.Size >= earlier.Size
	case s.offsets == nil || earlier.offsets == nil:
		return false
	default:
		return s.offsets.targetEnd >= earlier.offsets.targetEnd
	}
}

// Since returns the bytes that the new replica has gained since an earlier sample, and those that were written to its
// leader. The sample must follow the earlier one.
func (s Sample) Since(earlier Sample) (gained, written int64) {
	growth := s.Size - earlier.Size
	if s.offsets == nil {
		return growth, max(s.LeaderSize-earlier.LeaderSize, 0)
	}

	gainedOffsets := s.offsets.targetEnd - earlier.offsets.targetEnd
	writtenOffsets := max(s.offsets.leaderEnd-earlier.offsets.leaderEnd, 0)
	if gainedOffsets == 0 {
		return 0, s.bytesOf(writtenOffsets)
	}

	// The offsets of a compacted log are sparse, so the growth of the replica counts if it is larger than the estimate.
	// Any progress counts as at least a byte.
	gained = max(growth, s.bytesOf(gainedOffsets), 1)

	// The two results have the same ratio as the offsets, so they show whether the replica comes closer.
	inProportion := float64(gained) * float64(writtenOffsets) / float64(gainedOffsets)
	return gained, int64(min(inProportion, maxBytes))
}
