package raftlog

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
// It has only applied batches, so nothing is ever taken back. One goroutine adds them, compaction
// trims them, and any goroutine may read.
type offsets struct {
	mu      sync.RWMutex
	start   int64  // log start offset
	end     int64  // high watermark
	sum     uint64 // of the hashes of all batches that were ever added
	batches []batchPosition
	epochs  []epochStart // ascending; if start > 0, the first is that of the last batch below start

	// appliedIndex and appliedEnd change together. end moves earlier, so it may belong to a later entry.
	appliedIndex uint64
	appliedEnd   int64
}

type batchPosition struct {
	offset int64 // of the batch's first record
	index  uint64
	sum    uint64 // the hash of the batch; in offsets, the sum of the hashes before it
}

// hashedBytes is the beginning of a batch: its offset, length, leader epoch, version and the CRC of the rest.
const hashedBytes = 21

func positionOf(b records.Batch, index uint64) batchPosition {
	hash := fnv.New64a()
	hash.Write(b[:hashedBytes])
	return batchPosition{b.BaseOffset(), index, hash.Sum64()}
}

type epochStart struct {
	epoch  int32
	offset int64
}

// offsetsAfter returns an empty index that starts after a snapshot.
func offsetsAfter(id records.SnapshotID) *offsets {
	o := &offsets{start: id.EndOffset, end: id.EndOffset}
	if id.EndOffset > 0 {
		o.epochs = []epochStart{{id.Epoch, id.EndOffset}}
	}
	return o
}

// replace takes over another index in one step, so that no reader sees the end move back.
func (o *offsets) replace(with *offsets) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.start, o.end, o.sum, o.batches, o.epochs = with.start, with.end, with.sum, with.batches, with.epochs
}

// add appends a batch that counts. advance makes it visible.
func (o *offsets) add(epoch int32, p batchPosition) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.sum, p.sum = o.sum+p.sum, o.sum
	o.batches = append(o.batches, p)
	if n := len(o.epochs); n == 0 || o.epochs[n-1].epoch != epoch {
		o.epochs = append(o.epochs, epochStart{epoch, p.offset})
	}
}

// advance makes everything below end visible.
func (o *offsets) advance(end int64) {
	o.mu.Lock()
	o.end = end
	o.mu.Unlock()
}

// trim moves the start to the end of a snapshot that includes all entries up to index.
func (o *offsets) trim(id records.SnapshotID, index uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if id.EndOffset <= o.start {
		return
	}
	o.start = id.EndOffset
	n := sort.Search(len(o.batches), func(i int) bool { return o.batches[i].index > index })
	o.batches = slices.Clone(o.batches[n:])
	for len(o.epochs) > 1 && o.epochs[1].offset < o.start {
		o.epochs = o.epochs[1:]
	}
}

func (o *offsets) bounds() (start, end int64) {
	o.mu.RLock()
	defer o.mu.RUnlock()
	return o.start, o.end
}

// indexesFrom returns the raft indexes of visible batches, in the space that into has. The first batch
// contains the offset. next is the offset after the last one.
func (o *offsets) indexesFrom(offset int64, into []uint64) (indexes []uint64, next int64, err error) {
	o.mu.RLock()
	defer o.mu.RUnlock()
	if offset < o.start || offset > o.end {
		return nil, 0, fmt.Errorf("%w: %d is not between %d and %d", ErrOutOfRange, offset, o.start, o.end)
	}
	if offset == o.end {
		return into, offset, nil
	}
	i := sort.Search(len(o.batches), func(i int) bool { return o.batches[i].offset > offset }) - 1
	for ; i < len(o.batches) && o.batches[i].offset < o.end && len(into) < cap(into); i++ {
		into = append(into, o.batches[i].index)
	}
	next = o.end
	if i < len(o.batches) {
		next = min(next, o.batches[i].offset)
	}
	return into, next, nil
}

// epochEnd returns the largest epoch up to the given one that has batches, and the offset after its
// last batch.
func (o *offsets) epochEnd(epoch int32) (found int32, end int64, ok bool) {
	o.mu.RLock()
	defer o.mu.RUnlock()
	i := sort.Search(len(o.epochs), func(i int) bool { return o.epochs[i].epoch > epoch }) - 1
	for i >= 0 && o.epochs[i].offset >= o.end && (i > 0 || o.start == 0) {
		i-- // applied, but not visible yet
	}
	if i < 0 {
		return 0, 0, false
	}
	end = o.end
	if i+1 < len(o.epochs) {
		end = min(end, o.epochs[i+1].offset)
	}
	return o.epochs[i].epoch, end, true
}

// endAt returns how far a member is whose last entry has this index: the end of the last visible
// batch up to it, or the log's start.
func (o *offsets) endAt(index uint64) int64 {
	o.mu.RLock()
	defer o.mu.RUnlock()
	i := sort.Search(len(o.batches), func(i int) bool { return o.batches[i].index > index })
	if i < len(o.batches) {
		return min(o.batches[i].offset, o.end)
	}
	return o.end
}

// checksum returns that of the visible part of a range. It is the sum of the hashes of its batches.
func (o *offsets) checksum(r contact.Range) contact.Checksum {
	o.mu.RLock()
	defer o.mu.RUnlock()
	below := func(offset int64) uint64 {
		if i := sort.Search(len(o.batches), func(i int) bool { return o.batches[i].offset >= offset }); i < len(o.batches) {
			return o.batches[i].sum
		}
		return o.sum
	}
	r = r.Within(contact.Range{From: o.start, To: o.end})
	return contact.Checksum{Range: r, Sum: below(r.To) - below(r.From)}
}

// noteApplied records that the log ends at an offset once all entries up to an index are applied.
func (o *offsets) noteApplied(index uint64, end int64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.appliedIndex = index
	o.appliedEnd = end
}

// extent returns what noteApplied has last got, with the log's start.
func (o *offsets) extent() contact.Extent {
	o.mu.RLock()
	defer o.mu.RUnlock()
	offsets := contact.Range{From: min(o.start, o.appliedEnd), To: o.appliedEnd}
	return contact.Extent{Offsets: offsets, Index: o.appliedIndex}
}

// has reports whether the batch of an entry counts.
func (o *offsets) has(index uint64) bool {
	o.mu.RLock()
	defer o.mu.RUnlock()
	i := sort.Search(len(o.batches), func(i int) bool { return o.batches[i].index >= index })
	return i < len(o.batches) && o.batches[i].index == index
}
