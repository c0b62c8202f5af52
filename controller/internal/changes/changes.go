// Package changes finds the committed changes since a time in the metadata log.
//
// A batch's timestamp is later than that of the previous batch. So a timestamp names a
// position in the log: the one behind the last batch that is not later. A client that has replayed
// the log up to a timestamp asks for the changes since then. It needs no offsets, which another
// cluster could also have.
//
//	 batches   ░░░░░░░░░│ 1000 │ 1001 │ 1007 │ 1008 │
//	timestamps          ▲      ▲             ▲      ▲
//	           log start: 998  │    since 1007: returns 1008; the next request has 1008
//	           since 500: whole image        │
//	                    since 1000: 1001, 1007, 1008
//
// Only a wrong clock makes timestamps go back. A client whose time has become ambiguous by that
// gets the whole image (timeline.go).
//
// The records of a metadata transaction (KIP-868) count from its end on. They are returned
// together, in order, at the end of the transaction. The records of an aborted one are never
// returned.
package changes

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"yakt/controller/image"
	"yakt/records"
)

// maxBytes limits a response. A single batch or metadata transaction may exceed it.
const maxBytes = 4 << 20

// ErrCompacted means that the log no longer has all changes since the given time.
var ErrCompacted = errors.New("controller: the log begins after this time")

// Find returns the part of the log after a time and up to an image, or nil if there is none. It has
// about maxRecords records. The log must have reached the image.
func (t *Timeline) Find(ctx context.Context, img *image.Image, after int64, maxRecords int) (*Extent, error) {
	from, err := t.firstAfter(ctx, after, img)
	if err != nil || from == img.EndOffset() {
		return nil, err
	}
	found := &Extent{maxRecords: maxRecords, from: from, until: from, Next: after}
	for b, err := range t.batches(ctx, from, img.EndOffset()) {
		if err != nil {
			return nil, err
		}
		if err := found.take(b); err != nil {
			return nil, err
		}
		if found.More {
			break
		}
	}
	return found, nil
}

// Extent is the part of the log that a response contains.
type Extent struct {
	Next int64 // the changes are complete up to this timestamp
	More bool  // the next batch had no room

	maxRecords  int
	from, until int64      // offsets
	aborted     [][2]int64 // first and last offset of each aborted transaction

	records, bytes int   // in all batches so far
	inTransaction  bool  // at the end of the latest batch
	began          int64 // offset of that transaction
}

// take adds a batch, or sets More if there is no room. The first batch always fits, and so does the
// rest of a transaction.
func (e *Extent) take(b records.Batch) error {
	if e.records > 0 && !e.inTransaction &&
		(e.records+b.Count() > e.maxRecords || e.bytes+len(b) > maxBytes) {
		e.More = true
		return nil
	}
	e.records += b.Count()
	e.bytes += len(b)
	if !b.Control() {
		for raw, err := range b.Records() {
			if err != nil {
				return err
			}
			if err := e.mark(raw.Offset, records.KeyOf(raw.Value)); err != nil {
				return err
			}
		}
	}
	if !e.inTransaction {
		e.until, e.Next = b.EndOffset(), b.Timestamp()
	}
	return nil
}

// mark remembers the transaction that a record begins or ends.
func (e *Extent) mark(offset int64, key records.Key) error {
	switch key {
	case records.KeyBeginTransaction:
		e.inTransaction, e.began = true, offset
	case records.KeyEndTransaction, records.KeyAbortTransaction:
		if !e.inTransaction {
			// The time lies within the transaction, so its first records were skipped.
			return ErrCompacted
		}
		if key == records.KeyAbortTransaction {
			e.aborted = append(e.aborted, [2]int64{e.began, offset})
		}
		e.inTransaction = false
	}
	return nil
}

// Yield takes one change, with the timestamp of its batch. It returns false to stop.
type Yield func(offset, timestamp int64, r records.Record, version int16) bool

// Read yields the changes of a part of the log.
func (t *Timeline) Read(e *Extent, yield Yield) error {
	next := e.from
	for b, err := range t.batches(context.Background(), e.from, e.until) {
		stopped := false
		if err == nil {
			next = b.EndOffset()
			stopped, err = e.changesOf(b, yield)
		}
		if err != nil && next < t.Log.StartOffset() {
			return ErrCompacted
		}
		if err != nil || stopped {
			return err
		}
	}
	return nil
}

// changesOf yields the changes of one batch, and reports whether yield has stopped it.
func (e *Extent) changesOf(b records.Batch, yield Yield) (stopped bool, err error) {
	if b.Control() {
		return false, nil
	}
	for raw, err := range b.Records() {
		if err != nil {
			return false, err
		}
		isAborted := func(t [2]int64) bool { return t[0] <= raw.Offset && raw.Offset <= t[1] }
		if slices.ContainsFunc(e.aborted, isAborted) {
			continue
		}
		record, version, err := records.ReadRecord(raw.Value)
		if err != nil {
			return false, fmt.Errorf("offset %d: %w", raw.Offset, err)
		}
		switch record.(type) {
		case *records.NoOp, *records.BeginTransaction, *records.EndTransaction:
			continue
		}
		if !yield(raw.Offset, b.Timestamp(), record, version) {
			return true, nil
		}
	}
	return false, nil
}
