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

// This file chooses the part of the log that fits into one response, and reads the changes in it. These are two
// passes, because a transaction shows only at its end whether it was aborted.

import (
	"context"
	"errors"
	"fmt"

	"yakt/controller/image"
	"yakt/records"
)

// maxBytes limits a response. A single batch or metadata transaction may exceed it.
const maxBytes = 4 << 20

// ErrCompacted means that the log no longer has all changes since the given time.
var ErrCompacted = errors.New("controller: the metadata log no longer reaches back to the requested time")

// Extent is the part of the log that a response contains. It never ends within a transaction.
type Extent struct {
	// Next is the timestamp up to which the changes are complete. The client's next request names it.
	Next int64
	// More says that the next batch had no room.
	More bool

	// from is the offset of the first record.
	from int64
	// until is the offset after the last record.
	until int64
	// aborted has the transactions in the extent that were aborted.
	aborted []offsetRange

	// The remaining fields are used only while Find adds batches.

	// maxRecords limits the records, as maxBytes limits their size.
	maxRecords int
	// recordCount is the number of records in all batches so far.
	recordCount int
	// byteCount is the size of all batches so far.
	byteCount int
	// inTransaction says that a transaction is open at the end of the latest batch.
	inTransaction bool
	// transactionStart is the offset of the record that has begun that transaction.
	transactionStart int64
}

// offsetRange has the offsets of the first and the last record of a transaction.
type offsetRange struct {
	first int64
	last  int64
}

// Find returns the part of the log after a timestamp and up to an image, or nil if there is none. It has
// about maxRecords records. The log must have reached the image.
func (t *Timeline) Find(ctx context.Context, img *image.Image, after int64, maxRecords int) (*Extent, error) {
	from, err := t.firstAfter(ctx, after, img)
	if err != nil {
		return nil, err
	}
	if from == img.EndOffset() {
		return nil, nil
	}

	extent := &Extent{Next: after, from: from, until: from, maxRecords: maxRecords}
	for batch, err := range t.batches(ctx, from, img.EndOffset()) {
		if err != nil {
			return nil, err
		}
		if !extent.hasRoomFor(batch) {
			extent.More = true
			break
		}
		if err := extent.add(batch); err != nil {
			return nil, err
		}
	}
	return extent, nil
}

// hasRoomFor reports whether a batch fits into the response. The first batch always does, or the client could never
// get past it. So does the rest of a transaction, whose records count only together.
func (e *Extent) hasRoomFor(batch records.Batch) bool {
	if e.recordCount <= 0 || e.inTransaction {
		return true
	}
	return e.recordCount+batch.Count() <= e.maxRecords && e.byteCount+len(batch) <= maxBytes
}

// add takes the next batch. The extent grows to its end, unless a transaction is still open there.
func (e *Extent) add(batch records.Batch) error {
	e.recordCount += batch.Count()
	e.byteCount += len(batch)

	if !batch.Control() { // A control batch has records of the quorum, and no metadata.
		for raw, err := range batch.Records() {
			if err != nil {
				return err
			}
			if err := e.trackTransaction(raw.Offset, records.KeyOf(raw.Value)); err != nil {
				return err
			}
		}
	}

	if !e.inTransaction {
		e.until = batch.EndOffset()
		e.Next = batch.Timestamp()
	}
	return nil
}

// trackTransaction records the transaction that a record begins or ends, if any. key is the type of the record.
func (e *Extent) trackTransaction(offset int64, key records.Key) error {
	switch key {
	case records.KeyBeginTransaction:
		e.inTransaction = true
		e.transactionStart = offset

	case records.KeyEndTransaction, records.KeyAbortTransaction:
		if !e.inTransaction {
			// The client's time lies within the transaction, so its first records were skipped.
			return ErrCompacted
		}
		if key == records.KeyAbortTransaction {
			e.aborted = append(e.aborted, offsetRange{first: e.transactionStart, last: offset})
		}
		e.inTransaction = false
	}
	return nil
}

// Yield takes one change, with the timestamp of its batch. It returns false to stop.
type Yield func(offset, timestamp int64, r records.Record, version int16) bool

// Read yields the changes in a part of the log that Find has returned.
func (t *Timeline) Read(e *Extent, yield Yield) error {
	nextOffset := e.from
	for batch, err := range t.batches(context.Background(), e.from, e.until) {
		if err != nil {
			return t.explainFailure(err, nextOffset)
		}
		nextOffset = batch.EndOffset()

		stopped, err := e.yieldChanges(batch, yield)
		if err != nil {
			return t.explainFailure(err, nextOffset)
		}
		if stopped {
			return nil
		}
	}
	return nil
}

// explainFailure returns ErrCompacted instead of an error if the log start has moved past the next offset to read.
// That can happen between Find and the end of Read.
func (t *Timeline) explainFailure(err error, nextOffset int64) error {
	if nextOffset < t.Log.StartOffset() {
		return ErrCompacted
	}
	return err
}

// yieldChanges yields the changes of one batch, and reports whether yield has stopped it.
func (e *Extent) yieldChanges(batch records.Batch, yield Yield) (stopped bool, err error) {
	if batch.Control() {
		return false, nil
	}

	for raw, err := range batch.Records() {
		if err != nil {
			return false, err
		}
		if e.isAborted(raw.Offset) {
			continue
		}

		record, version, err := records.ReadRecord(raw.Value)
		if err != nil {
			return false, fmt.Errorf("offset %d: %w", raw.Offset, err)
		}
		switch record.(type) {
		case *records.NoOp, *records.BeginTransaction, *records.EndTransaction:
			continue // These change no metadata.
		}

		if !yield(raw.Offset, batch.Timestamp(), record, version) {
			return true, nil
		}
	}
	return false, nil
}

// isAborted reports whether the record at an offset belongs to an aborted transaction.
func (e *Extent) isAborted(offset int64) bool {
	for _, transaction := range e.aborted {
		if transaction.first <= offset && offset <= transaction.last {
			return true
		}
	}
	return false
}
