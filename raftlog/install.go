package raftlog

// This file decides whether this node needs a leader's snapshot, and which entries its own snapshots have replaced.
// Requests can arrive late or twice, even after their sender has given up. So only the receiver's log can tell, and
// package link keeps no record of its own.

// CompactedIndex is called by link. It returns the index up to which snapshots stand for the log, or 0. Those entries
// are committed and applied.
func (n localNode) CompactedIndex() uint64 {
	// A log that lacks entry 1 begins with the last entry of a snapshot.
	firstIndex, _ := n.log.store.FirstIndex()
	if firstIndex <= 1 {
		return 0
	}
	return firstIndex
}

// NeedsSnapshot reports whether a snapshot that ends with an entry has anything that this node lacks. A log that has
// that entry also has all before it, and perhaps later ones that a majority relies on.
func (n localNode) NeedsSnapshot(lastIndex, lastTerm uint64) bool {
	// In the other order, an entry that is compacted between the two lookups would seem to be missing.
	isInLog := n.log.hasEntry(entryID{Index: lastIndex, Term: lastTerm})
	isCompacted := lastIndex <= n.CompactedIndex()
	return !isInLog && !isCompacted
}
