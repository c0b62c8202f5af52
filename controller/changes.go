package controller

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"slices"

	"yakt/controller/image"
	"yakt/controller/internal/shared"
	"yakt/records"
)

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

// Change is one committed record. Control records, the marks of metadata transactions and the
// records of an aborted transaction are not changes.
type Change struct {
	Offset    int64
	Timestamp int64          // of its batch, in milliseconds since the Unix epoch
	Record    records.Record // read only
	Version   int16          // of the record's encoding
}

// Changes are the committed changes since a time, in order.
type Changes struct {
	// Image is the whole state. It replaces All if the time was 0 or names no position in the log.
	// Otherwise it is nil.
	Image *image.Image
	// All yields the changes. It reads them from the log meanwhile, because a thousand slow clients
	// may ask for the same ones. An error comes last. ErrCompacted means that a new snapshot has
	// replaced the rest of the log.
	All   iter.Seq2[Change, error]
	Since int64 // the time of the request
	Next  int64 // the time for the next request
	More  bool  // there are more changes, for which this response had no room
}

func noChanges(func(Change, error) bool) {}

// MaxChanges limits the records of one response. It may have a few more, because a batch is never
// split.
const MaxChanges = 10_000

// maxChangesBytes also limits a response. A single batch or metadata transaction may exceed it.
const maxChangesBytes = 4 << 20

// ErrCompacted means that the log no longer has all changes since the given time.
var ErrCompacted = errors.New("controller: the log begins after this time")

// ChangesSince returns the committed changes since a time in milliseconds since the Unix epoch. It
// returns about maxRecords records, and never a part of a batch; 0 means MaxChanges.
//
// A client that replays them on its state as of that time gets this node's published image. If
// there are more, it first gets a state on the way there. For a time in the future there are no
// changes, and Next is the time of the last batch. An error means that the log cannot be read or
// that ctx has ended.
func (c *Controller) ChangesSince(ctx context.Context, timestampMs int64, maxRecords int) (Changes, error) {
	if maxRecords <= 0 || maxRecords > MaxChanges {
		maxRecords = MaxChanges
	}
	for {
		img := c.Image()
		if timestampMs <= 0 {
			return Changes{Image: img, All: noChanges, Next: img.Timestamp()}, nil
		}
		start := c.log.StartOffset()
		changes, err := c.changesBetween(ctx, img, timestampMs, maxRecords)
		switch {
		case err == nil:
			return changes, nil
		case errors.Is(err, ErrCompacted):
			timestampMs = 0
		case ctx.Err() != nil || c.log.StartOffset() <= start:
			return Changes{}, fmt.Errorf("controller: changes since %d: %w", timestampMs, err)
		} // otherwise the log start has moved during the read, so try again
	}
}

// changesBetween returns the changes after a time and up to an image.
func (c *Controller) changesBetween(
	ctx context.Context, img *image.Image, after int64, maxRecords int,
) (Changes, error) {
	end := img.EndOffset()
	// The image is published a moment before the log returns its batches.
	if err := c.WaitFor(ctx, end); err != nil {
		return Changes{}, err
	}
	from, err := c.firstAfter(ctx, after, img)
	switch {
	case err != nil:
		return Changes{}, err
	case from == end:
		return Changes{All: noChanges, Next: img.Timestamp()}, nil
	}
	found := extent{maxRecords: maxRecords, from: from, until: from, next: after}
	for from < end && !found.more {
		if err := ctx.Err(); err != nil {
			return Changes{}, err
		}
		batches, err := c.reader.Read(c.log, from, shared.ShortRead)
		if err != nil {
			return Changes{}, err
		}
		for len(batches) > 0 && from < end && !found.more {
			var b records.Batch
			if b, batches, err = records.ParseBatch(batches); err != nil {
				return Changes{}, err
			}
			if err := found.take(b); err != nil {
				return Changes{}, err
			}
			from = b.EndOffset()
		}
	}
	return Changes{All: c.changesIn(&found), Since: after, Next: found.next, More: found.more}, nil
}

// firstAfter returns the offset of the first batch after a time, or the end of the image if it has
// none. It returns ErrCompacted if the log may have lost earlier ones.
func (c *Controller) firstAfter(ctx context.Context, timestampMs int64, img *image.Image) (int64, error) {
	start, end := c.log.StartOffset(), img.EndOffset()
	steps, err := c.stepsBack(ctx, end)
	switch {
	case err != nil:
		return 0, err
	case len(steps) > 0:
		return c.position(timestampMs, steps, end)
	case timestampMs >= img.Timestamp():
		return end, nil
	}
	low, _, err := c.search(timestampMs, start, end)
	if err != nil {
		return 0, err
	}
	if low > start || start == 0 {
		return low, nil
	}
	switch compacted, err := c.lastCompacted(start); {
	case err != nil:
		return 0, err
	case timestampMs < compacted:
		return 0, ErrCompacted
	}
	return low, nil
}

// lastCompacted returns the timestamp of the last batch before the log start. It is in the header
// of the snapshot that ends there.
func (c *Controller) lastCompacted(start int64) (int64, error) {
	id, ok := c.log.OldestSnapshot()
	if !ok || id.EndOffset != start {
		return 0, ErrCompacted // the log start has just moved
	}
	snapshot, err := c.log.OpenSnapshot(id)
	if errors.Is(err, fs.ErrNotExist) {
		err = ErrCompacted
	}
	if err != nil {
		return 0, err
	}
	defer func() { _ = snapshot.Close() }()
	checkpoint, err := records.ReadCheckpoint(io.NewSectionReader(snapshot, 0, snapshot.Size()))
	if err != nil {
		return 0, err
	}
	return checkpoint.Header.LastContainedLogTimestamp, nil
}

// extent is the part of the log that a response contains.
type extent struct {
	maxRecords int

	from, until int64      // offsets
	next        int64      // the changes are complete up to this timestamp
	more        bool       // the next batch had no room
	aborted     [][2]int64 // first and last offset of each aborted transaction

	records, bytes int   // in all batches so far
	inTransaction  bool  // at the end of the latest batch
	began          int64 // offset of that transaction
}

// take adds a batch, or sets more if there is no room. The first batch always fits, and so does the
// rest of a transaction.
func (e *extent) take(b records.Batch) error {
	if e.records > 0 && !e.inTransaction &&
		(e.records+b.Count() > e.maxRecords || e.bytes+len(b) > maxChangesBytes) {
		e.more = true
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
		e.until, e.next = b.EndOffset(), b.Timestamp()
	}
	return nil
}

// mark remembers the transaction that a record begins or ends.
func (e *extent) mark(offset int64, key records.Key) error {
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

// changesIn yields the changes of a part of the log.
func (c *Controller) changesIn(e *extent) iter.Seq2[Change, error] {
	return func(yield func(Change, error) bool) {
		for from := e.from; from < e.until; {
			batches, err := c.reader.Read(c.log, from, shared.ShortRead)
			for err == nil && len(batches) > 0 && from < e.until {
				var b records.Batch
				if b, batches, err = records.ParseBatch(batches); err != nil {
					break
				}
				from = b.EndOffset()
				var stopped bool
				if stopped, err = e.changesOf(b, yield); stopped {
					return
				}
			}
			if err != nil {
				if from < c.log.StartOffset() {
					err = ErrCompacted
				}
				yield(Change{}, err)
				return
			}
		}
	}
}

// changesOf yields the changes of one batch, and reports whether yield has stopped it.
func (e *extent) changesOf(b records.Batch, yield func(Change, error) bool) (stopped bool, err error) {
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
		change := Change{Offset: raw.Offset, Timestamp: b.Timestamp(), Record: record, Version: version}
		if !yield(change, nil) {
			return true, nil
		}
	}
	return false, nil
}
