// Package shared limits the memory of responses. They use the same bytes of the metadata log, of its
// checkpoints and of encoded [Topics], and a [LargeResponse] waits for its turn to be built.
//
// Thousands of observers may fetch at the same time, and may read the responses slowly. To bound
// the memory:
//
//   - Short batches are copied, up to [ShortRead] bytes at a time.
//   - A long batch is in memory once, however many responses contain it.
//   - So is anything else in a [Cache], such as a piece of a checkpoint.
//
// All long batches together take at most as much memory as the log has bytes. That is about twice
// metadata.log.max.record.bytes.between.snapshots.
package shared

import (
	"bytes"
	"io"
	"maps"
	"sync"
	"unsafe"
	"weak"

	"yakt/records"
)

// ShortRead limits a read of several batches. Only a single batch can be longer.
const ShortRead = 64 << 10

// Cache keeps byte slices for as long as a response uses them. It holds weak pointers, so the garbage
// collector frees a slice after the last response. The zero value is ready, and any goroutine may
// use it.
type Cache[K comparable] struct {
	mu      sync.Mutex
	entries map[K]weakBytes
}

type weakBytes struct {
	first  weak.Pointer[byte]
	length int
}

// Get returns the slice of a key. If no response uses it now, Get calls load, for one caller at a
// time. Nothing may change the slice.
func (s *Cache[K]) Get(key K, load func() ([]byte, error)) ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if b := s.lookup(key); b != nil {
		return b, nil
	}
	b, err := load()
	if err != nil || len(b) == 0 {
		return nil, err
	}
	s.store(key, b)
	return b, nil
}

// lookup returns the slice of a key while a response uses it, and nil otherwise. The caller holds
// mu.
func (s *Cache[K]) lookup(key K) []byte {
	w := s.entries[key]
	if first := w.first.Value(); first != nil {
		return unsafe.Slice(first, w.length) // the slice that store received
	}
	return nil
}

// store remembers a slice, and forgets those that no response uses. The caller holds mu.
func (s *Cache[K]) store(key K, b []byte) {
	if s.entries == nil {
		s.entries = map[K]weakBytes{}
	}
	maps.DeleteFunc(s.entries, func(_ K, w weakBytes) bool { return w.first.Value() == nil })
	s.entries[key] = weakBytes{weak.Make(&b[0]), len(b)}
}

// Log is the part of controller.Log that a Reader needs.
type Log interface {
	EndOffset() int64
	Read(offset int64, maxBytes int) ([]byte, error)
}

// StoredLog is a Log with its start and its checkpoints. controller.Log describes the methods.
type StoredLog interface {
	Log
	StartOffset() int64
	OldestSnapshot() (id records.SnapshotID, ok bool)
	OpenSnapshot(records.SnapshotID) (interface {
		io.ReaderAt
		io.Closer
		Size() int64
	}, error)
}

// Reader reads one log for many responses. The zero value is ready, and any goroutine may use it.
type Reader struct {
	long Cache[int64] // by base offset

	// recent has the last short reads, protected by long.mu. Most observers ask for the same few
	// ranges at the end of the log.
	recent [16]shortRead
	reads  int
}

type shortRead struct {
	offset, end int64
	batches     []byte
}

// Read returns batches like Log.Read. It returns at least one batch, and more while they fit into
// both maxBytes and ShortRead. Nothing may change them.
func (s *Reader) Read(log Log, offset int64, maxBytes int) ([]byte, error) {
	return s.ReadTo(log, offset, log.EndOffset(), maxBytes)
}

// ReadTo is Read without the further batches that begin at end or later.
func (s *Reader) ReadTo(log Log, offset, end int64, maxBytes int) ([]byte, error) {
	s.long.mu.Lock()
	defer s.long.mu.Unlock()
	for _, r := range &s.recent {
		if r.offset == offset && r.end == end && len(r.batches) <= maxBytes && r.batches != nil {
			return r.batches, nil
		}
	}
	if b := s.long.lookup(offset); b != nil {
		return b, nil
	}
	b, err := log.Read(offset, min(maxBytes, ShortRead))
	if err != nil || len(b) == 0 {
		return nil, err
	}
	if len(b) <= ShortRead {
		b = batchesBefore(end, b)
		s.recent[s.reads%len(s.recent)] = shortRead{offset, end, b}
		s.reads++
		return b, nil
	}
	base := records.Batch(b).BaseOffset()
	if known := s.long.lookup(base); known != nil { // offset lies within the batch
		return known, nil
	}
	if cap(b) > len(b)+len(b)/8 {
		b = bytes.Clone(b)
	}
	s.long.store(base, b)
	return b, nil
}

// batchesBefore returns the first batch, and the others that begin before an offset.
func batchesBefore(end int64, batches []byte) []byte {
	n := 0
	for n < len(batches) && (n == 0 || records.Batch(batches[n:]).BaseOffset() < end) {
		n += batchPrefixSize + int(records.Batch(batches[n:]).LengthField())
	}
	return batches[:n:n]
}

// batchPrefixSize is the size of a batch's base offset and length.
const batchPrefixSize = 12
