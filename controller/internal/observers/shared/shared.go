// Package shared limits the memory of responses. They use the same bytes of the metadata log, of its
// checkpoints, of encoded [Topics] and of [BrokerLists], and a [LargeResponse] waits for its turn to be built.
//
// Thousands of observers may fetch at the same time, and may read the responses slowly. To bound
// the memory:
//
//   - Short batches are copied, up to [ShortRead] bytes at a time.
//   - A long batch is in memory once, however many responses contain it.
//   - So is anything else in a [Cache], such as a piece of the log or of a checkpoint.
//
// All long batches together take at most as much memory as the log has bytes, and so do all fixed pieces
// of the log, and all rounds. That is about twice metadata.log.max.record.bytes.between.snapshots.
package shared

// This file has the Cache, and the Reader that uses it for the batches of the log.

import (
	"bytes"
	"io"
	"runtime"
	"sync"
	"unsafe"
	"weak"

	"yakt/records"
)

const (
	// ShortRead limits a read of several batches. Only a single batch can be longer, and is then called long.
	ShortRead = 64 << 10
	// recentReads is the number of short reads that a Reader keeps.
	recentReads = 16
	// maxSpareFraction limits the unused capacity of a long batch that is shared to 1/maxSpareFraction of its length.
	maxSpareFraction = 8
	// batchPrefixSize is the size of the base offset and the length with which a batch begins. That length counts
	// only the bytes after them.
	batchPrefixSize = 12
)

// Cache keeps byte slices for as long as a response uses them. It holds weak pointers, so the garbage
// collector frees a slice after the last response. The zero value is ready, and any goroutine may
// use it.
type Cache[K comparable] struct {
	mu      sync.Mutex
	entries map[K]weakBytes
}

// weakBytes refers to a slice without keeping it in memory. Go has no weak slices, so it points to the first byte.
type weakBytes struct {
	first  weak.Pointer[byte]
	length int
}

// Get returns the slice of a key. If no response uses it now, Get calls load, for one caller at a
// time. Nothing may change the slice.
func (c *Cache[K]) Get(key K, load func() ([]byte, error)) ([]byte, error) {
	c.mu.Lock()
	defer c.mu.Unlock()

	cached := c.lookup(key)
	if cached != nil {
		return cached, nil
	}

	loaded, err := load()
	if err != nil || len(loaded) == 0 {
		return nil, err
	}
	c.store(key, loaded)
	return loaded, nil
}

// lookup returns the slice of a key until the garbage collector has freed it, and nil otherwise. The caller holds mu.
func (c *Cache[K]) lookup(key K) []byte {
	entry := c.entries[key]
	first := entry.first.Value()
	if first == nil {
		return nil
	}

	// This is the slice that store received. A pointer to its first byte keeps all of it in memory.
	return unsafe.Slice(first, entry.length)
}

// store remembers a slice, which must not be empty, until it is freed. The caller holds mu.
//
// It must not look for the entries of freed slices. To ask a weak pointer during a collection keeps its slice in memory,
// so under a steady load none would ever be freed.
func (c *Cache[K]) store(key K, content []byte) {
	if c.entries == nil {
		c.entries = map[K]weakBytes{}
	}
	entry := weakBytes{first: weak.Make(&content[0]), length: len(content)}
	c.entries[key] = entry
	runtime.AddCleanup(&content[0], func(key K) { c.forget(key, entry) }, key)
}

// forget removes the entry of a freed slice, unless the key has been loaded again.
func (c *Cache[K]) forget(key K, freed weakBytes) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.entries[key] == freed {
		delete(c.entries, key)
	}
}

// Log is the part of controller.Log that a Reader needs.
type Log interface {
	// EndOffset returns the end of the committed log.
	EndOffset() int64
	// Read returns whole batches, from the one that contains offset: at least one, and more while they fit into
	// maxBytes. At the end offset it returns none.
	Read(offset int64, maxBytes int) ([]byte, error)
}

// StoredLog is a Log with its start and its checkpoints. controller.Log describes the methods in full.
type StoredLog interface {
	Log
	// StartOffset returns the first offset that Read can serve.
	StartOffset() int64
	// OldestSnapshot returns the id of the oldest stored checkpoint, if there is any.
	OldestSnapshot() (id records.SnapshotID, ok bool)
	// OpenSnapshot opens a checkpoint. The error is fs.ErrNotExist if it is not stored.
	OpenSnapshot(records.SnapshotID) (interface {
		io.ReaderAt
		io.Closer
		Size() int64
	}, error)
}

// Reader reads one log for many responses. The zero value is ready, and any goroutine may use it.
type Reader struct {
	// pieces has the pieces of the log that responses use, by their first offset (pieces.go).
	pieces Cache[int64]
	// rounds has those that are the records of a round.
	rounds Cache[int64]

	// long has the long batches that responses use, by base offset. Its lock protects the fields below too.
	long Cache[int64]
	// recent is a ring of the last short reads. Most observers ask for the same few ranges at the end of the log.
	recent [recentReads]shortRead
	// shortReads counts the short reads from the log. It tells which place of the ring is overwritten next.
	shortReads int
}

// shortRead is the result of one call of ReadTo.
type shortRead struct {
	// offset and end are the arguments of that call.
	offset, end int64
	// batches is nil in a place of the ring that has not been used yet.
	batches []byte
}

// Read returns batches like Log.Read. It returns at least one batch, and more while they fit into
// both maxBytes and ShortRead. Nothing may change them.
func (r *Reader) Read(log Log, offset int64, maxBytes int) ([]byte, error) {
	return r.ReadTo(log, offset, log.EndOffset(), maxBytes)
}

// ReadTo is Read without the further batches that begin at end or later.
func (r *Reader) ReadTo(log Log, offset, end int64, maxBytes int) ([]byte, error) {
	r.long.mu.Lock()
	defer r.long.mu.Unlock()

	if batches, ok := r.findRecent(offset, end, maxBytes); ok {
		return batches, nil
	}
	longBatch := r.long.lookup(offset)
	if longBatch != nil {
		return longBatch, nil
	}

	batches, err := log.Read(offset, min(maxBytes, ShortRead))
	if err != nil || len(batches) == 0 {
		return nil, err
	}
	if len(batches) > ShortRead { // The log exceeds the limit only for a single batch.
		return r.shareLongBatch(batches), nil
	}

	batches = batchesBefore(end, batches)
	r.recent[r.shortReads%recentReads] = shortRead{offset: offset, end: end, batches: batches}
	r.shortReads++
	return batches, nil
}

// findRecent returns the result of a recent short read of the same range, if it fits into maxBytes. The caller holds
// the lock.
func (r *Reader) findRecent(offset, end int64, maxBytes int) ([]byte, bool) {
	for _, read := range &r.recent {
		sameRange := read.offset == offset && read.end == end
		if sameRange && read.batches != nil && len(read.batches) <= maxBytes {
			return read.batches, true
		}
	}
	return nil, false
}

// shareLongBatch takes a long batch that was just read, and returns the one copy of it that all responses use.
// The caller holds the lock.
func (r *Reader) shareLongBatch(batch []byte) []byte {
	// The cache may have the batch already, if the read asked for an offset within it.
	base := records.Batch(batch).BaseOffset()
	cached := r.long.lookup(base)
	if cached != nil {
		return cached
	}

	// Unused capacity would stay in memory for as long as the batch does.
	spare := cap(batch) - len(batch)
	if spare > len(batch)/maxSpareFraction {
		batch = bytes.Clone(batch)
	}
	r.long.store(base, batch)
	return batch
}

// batchesBefore returns the first batch, and the others that begin before an offset.
func batchesBefore(end int64, batches []byte) []byte {
	size := 0
	for size < len(batches) {
		next := records.Batch(batches[size:])
		if size > 0 && next.BaseOffset() >= end {
			break
		}
		size += batchSize(next)
	}
	return batches[:size:size]
}

// batchSize returns the size of the first of some batches.
func batchSize(batches []byte) int {
	return batchPrefixSize + int(records.Batch(batches).LengthField())
}
