package raftlog

// This file has the index from Kafka's offsets to raft's entries. An offset counts records. An entry's index counts
// entries, of which some have a batch of the metadata log and some have none. So neither follows from the other.

import (
	"errors"
	"fmt"
	"hash/fnv"
	"slices"
	"sort"
	"sync"

	"yakt/raftlog/internal/contact"
	"yakt/records"
)

// ErrOutOfRange means that an offset is below the log's start or above its end.
var ErrOutOfRange = errors.New("raftlog: offset out of range")

// offsets maps offsets to raft entries, from the log's start to the high watermark, and knows where
// each leader epoch starts. It is rebuilt at each start and takes 24 bytes for each batch.
//
// It has only committed batches, so nothing is ever taken back. One goroutine adds them, compaction
// trims them, and any goroutine may read. A batch becomes visible to readers when end moves beyond it.
type offsets struct {
	mu sync.RWMutex
	// start is the log start offset.
	start int64
	// end is the high watermark.
	end int64
	// batches has the batches from start on, in order. The last ones may not be visible yet.
	batches []batchPosition
	// epochs has the start of each epoch, in ascending order. If start > 0, the first element stands for the epoch of
	// the last batch below start.
	epochs []epochStart
	// hashSum is the sum of the hashes of all batches that were ever added.
	hashSum uint64

	// appliedIndex is the index of the last applied entry.
	appliedIndex uint64
	// appliedEnd is the end of the log after exactly that entry. end moves earlier, so it may belong to a later entry.
	appliedEnd int64
}

// A batchPosition says where a batch is, in both ways of counting.
type batchPosition struct {
	// offset is the offset of the batch's first record.
	offset int64
	// index is the index of the batch's entry.
	index uint64
	// hashSum has two meanings. positionOf sets it to the hash of this one batch. offsets.add replaces that with the sum
	// of the hashes of all earlier batches, so that the checksum of any range takes one subtraction.
	hashSum uint64
}

// An epochStart is the offset of the first record of a leader epoch.
type epochStart struct {
	epoch  int32
	offset int64
}

// hashedBytes is how much of a batch is hashed: its offset, length, leader epoch, version and the CRC of the rest.
const hashedBytes = 21

// positionOf returns the position of a batch in the entry with an index, as offsets.add takes it.
func positionOf(batch records.Batch, index uint64) batchPosition {
	hash := fnv.New64a()
	hash.Write(batch[:hashedBytes])
	return batchPosition{offset: batch.BaseOffset(), index: index, hashSum: hash.Sum64()}
}

// offsetsAfter returns an empty index that starts after a snapshot.
func offsetsAfter(id records.SnapshotID) *offsets {
	o := &offsets{start: id.EndOffset, end: id.EndOffset}
	if id.EndOffset > 0 {
		o.epochs = []epochStart{{epoch: id.Epoch, offset: id.EndOffset}}
	}
	return o
}

// replace takes over the batches of another index in one step, so that no reader sees the end move back.
func (o *offsets) replace(with *offsets) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.start = with.start
	o.end = with.end
	o.batches = with.batches
	o.epochs = with.epochs
	o.hashSum = with.hashSum
}

// add appends the next batch of the metadata log. advance makes it visible.
func (o *offsets) add(epoch int32, position batchPosition) {
	o.mu.Lock()
	defer o.mu.Unlock()

	ownHash := position.hashSum
	position.hashSum = o.hashSum
	o.hashSum += ownHash
	o.batches = append(o.batches, position)

	beginsEpoch := len(o.epochs) == 0 || o.epochs[len(o.epochs)-1].epoch != epoch
	if beginsEpoch {
		o.epochs = append(o.epochs, epochStart{epoch: epoch, offset: position.offset})
	}
}

// advance makes everything below end visible.
func (o *offsets) advance(end int64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.end = end
}

// trim moves the start to the end of a snapshot that includes all entries up to index.
func (o *offsets) trim(id records.SnapshotID, index uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if id.EndOffset <= o.start {
		return
	}
	o.start = id.EndOffset

	// The copy frees the memory of the trimmed batches.
	firstKept := o.firstBatchAfterEntry(index)
	o.batches = slices.Clone(o.batches[firstKept:])

	// The last epoch that begins below the start stays, so that epochEnd can still say where it ends.
	for len(o.epochs) > 1 && o.epochs[1].offset < o.start {
		o.epochs = o.epochs[1:]
	}
}

// firstBatchAfterEntry returns the place in o.batches of the first batch in a later entry, or the number of batches if
// there is none. The caller holds mu.
func (o *offsets) firstBatchAfterEntry(index uint64) int {
	return sort.Search(len(o.batches), func(i int) bool { return o.batches[i].index > index })
}

// visibleEndBefore returns the offset at which the visible batches before o.batches[i] end. i may be the number of
// batches. The caller holds mu.
func (o *offsets) visibleEndBefore(i int) int64 {
	if i < len(o.batches) && o.batches[i].offset < o.end {
		return o.batches[i].offset
	}
	return o.end
}

// bounds returns the log start offset and the high watermark.
func (o *offsets) bounds() (start, end int64) {
	o.mu.RLock()
	defer o.mu.RUnlock()
	return o.start, o.end
}

// indexesFrom returns the raft indexes of visible batches, as many as fit into the capacity of buffer. The first batch
// contains the offset. next is the offset after the last one.
func (o *offsets) indexesFrom(offset int64, buffer []uint64) (indexes []uint64, next int64, err error) {
	o.mu.RLock()
	defer o.mu.RUnlock()
	if offset < o.start || offset > o.end {
		return nil, 0, fmt.Errorf("%w: %d is not between %d and %d", ErrOutOfRange, offset, o.start, o.end)
	}
	if offset == o.end {
		return buffer, offset, nil
	}

	// The batch with the offset is the one before the first that begins after it.
	firstLater := sort.Search(len(o.batches), func(i int) bool { return o.batches[i].offset > offset })
	i := firstLater - 1

	indexes = buffer
	for i < len(o.batches) && len(indexes) < cap(indexes) {
		if o.batches[i].offset >= o.end {
			break // It is not visible yet.
		}
		indexes = append(indexes, o.batches[i].index)
		i++
	}
	return indexes, o.visibleEndBefore(i), nil
}

// epochEnd returns the largest epoch up to the given one that has visible batches, and the offset after its
// last visible batch.
func (o *offsets) epochEnd(epoch int32) (found int32, end int64, ok bool) {
	o.mu.RLock()
	defer o.mu.RUnlock()

	firstLater := sort.Search(len(o.epochs), func(i int) bool { return o.epochs[i].epoch > epoch })
	i := firstLater - 1
	for i >= 0 && !o.isEpochVisible(i) {
		i--
	}
	if i < 0 {
		return 0, 0, false
	}

	// An epoch ends where the next one begins, unless that is beyond the high watermark.
	end = o.end
	if i+1 < len(o.epochs) {
		end = min(end, o.epochs[i+1].offset)
	}
	return o.epochs[i].epoch, end, true
}

// isEpochVisible reports whether o.epochs[i] has a batch below the high watermark. The caller holds mu.
func (o *offsets) isEpochVisible(i int) bool {
	hasBatchBelowStart := i == 0 && o.start != 0
	return hasBatchBelowStart || o.epochs[i].offset < o.end
}

// endAt returns how far a member is whose last entry has this index: the end of the last visible
// batch up to it, or the log's start.
func (o *offsets) endAt(index uint64) int64 {
	o.mu.RLock()
	defer o.mu.RUnlock()
	return o.visibleEndBefore(o.firstBatchAfterEntry(index))
}

// has reports whether the batch of an entry is a part of the metadata log, from its start on.
func (o *offsets) has(index uint64) bool {
	o.mu.RLock()
	defer o.mu.RUnlock()
	i := sort.Search(len(o.batches), func(i int) bool { return o.batches[i].index >= index })
	return i < len(o.batches) && o.batches[i].index == index
}

// checksum returns the sum of the hashes of the batches in the visible part of a range. Members compare it to find
// out whether their logs agree (docs/design/raft-quorum.md#voters-compare-their-logs).
func (o *offsets) checksum(asked contact.Range) contact.Checksum {
	o.mu.RLock()
	defer o.mu.RUnlock()
	visible := asked.Within(contact.Range{From: o.start, To: o.end})
	sum := o.hashSumBelow(visible.To) - o.hashSumBelow(visible.From)
	return contact.Checksum{Range: visible, Sum: sum}
}

// hashSumBelow returns the sum of the hashes of all batches that were ever added and begin below an offset. The caller
// holds mu.
func (o *offsets) hashSumBelow(offset int64) uint64 {
	i := sort.Search(len(o.batches), func(i int) bool { return o.batches[i].offset >= offset })
	if i < len(o.batches) {
		return o.batches[i].hashSum
	}
	return o.hashSum
}

// recordApplied records that the log ends at an offset once all entries up to an index are applied.
func (o *offsets) recordApplied(index uint64, end int64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.appliedIndex = index
	o.appliedEnd = end
}

// extent returns the offsets from the log's start to the end that recordApplied has last got, with the index of that end.
func (o *offsets) extent() contact.Extent {
	o.mu.RLock()
	defer o.mu.RUnlock()

	// A restored snapshot can move the start before recordApplied is called for it. The range is empty meanwhile.
	from := min(o.start, o.appliedEnd)
	applied := contact.Range{From: from, To: o.appliedEnd}
	return contact.Extent{Offsets: applied, Index: o.appliedIndex}
}
