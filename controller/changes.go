package controller

import (
	"context"
	"errors"
	"fmt"
	"iter"

	"yakt/controller/image"
	"yakt/controller/internal/changes"
	"yakt/records"
)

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

// ErrCompacted means that the log no longer has all changes since the given time.
var ErrCompacted = changes.ErrCompacted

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
		found, err := c.changesBetween(ctx, img, timestampMs, maxRecords)
		switch {
		case err == nil:
			return found, nil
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
	// The image is published a moment before the log returns its batches.
	if err := c.WaitFor(ctx, img.EndOffset()); err != nil {
		return Changes{}, err
	}
	found, err := c.timeline.Find(ctx, img, after, maxRecords)
	switch {
	case err != nil:
		return Changes{}, err
	case found == nil:
		return Changes{All: noChanges, Next: img.Timestamp()}, nil
	}
	all := func(yield func(Change, error) bool) {
		err := c.timeline.Read(found, func(offset, timestamp int64, r records.Record, version int16) bool {
			return yield(Change{offset, timestamp, r, version}, nil)
		})
		if err != nil {
			yield(Change{}, err)
		}
	}
	return Changes{All: all, Since: after, Next: found.Next, More: found.More}, nil
}
