package controller

// This file lets a client follow the metadata without Kafka's protocol. It asks for the changes since a time, and gets
// the time for its next request with them. A time names a position in the log, because the timestamps of the batches
// increase. Package changes finds that position and reads the records.

import (
	"context"
	"errors"
	"fmt"
	"iter"

	"yakt/controller/image"
	"yakt/controller/internal/observers/changes"
	"yakt/records"
)

// Change is one committed record. Control records, the marks of metadata transactions and the
// records of an aborted transaction are not changes.
type Change struct {
	Offset int64
	// Timestamp is that of the record's batch, in milliseconds since the Unix epoch.
	Timestamp int64
	// Record must not be modified.
	Record records.Record
	// Version is the version of the record's encoding.
	Version int16
}

// Changes are the committed changes since a time, in order.
type Changes struct {
	// Image is the whole state. It replaces All if the time was 0 or names no position in the log.
	// Otherwise it is nil.
	Image *image.Image
	// All yields the changes. It reads them from the log meanwhile, because a thousand slow clients
	// may ask for the same ones. An error comes last. ErrCompacted means that a new snapshot has
	// replaced the rest of the log.
	All iter.Seq2[Change, error]
	// Since is the time that the request has named. It is 0 if Image is set, or if there are no changes.
	Since int64
	// Next is the time that the next request should name.
	Next int64
	// More says that there are further changes, for which this response had no room.
	More bool
}

// noChanges is the value of Changes.All that yields nothing.
func noChanges(func(Change, error) bool) {}

// MaxChanges limits the records of one response. It may have a few more, because a batch is never
// split.
const MaxChanges = 10_000

// ErrCompacted means that the log no longer has all changes since the given time.
var ErrCompacted = changes.ErrCompacted

// ChangesSince returns the committed changes since a time in milliseconds since the Unix epoch. It
// returns about maxRecords records, and never a part of a batch; 0 means MaxChanges.
//
// A client that replays them on its state as of that time gets this node's published image, or an earlier state if More
// is set. For a time in the future there are no changes, and Next is the time of the last batch. An error means that
// the log cannot be read or that ctx has ended.
func (c *Controller) ChangesSince(ctx context.Context, timestampMs int64, maxRecords int) (Changes, error) {
	if maxRecords <= 0 || maxRecords > MaxChanges {
		maxRecords = MaxChanges
	}
	if timestampMs <= 0 {
		return wholeState(c.Image()), nil
	}

	for {
		img := c.Image()
		startBefore := c.log.StartOffset()
		found, err := c.changesBetween(ctx, img, timestampMs, maxRecords)
		if err == nil {
			return found, nil
		}
		if errors.Is(err, ErrCompacted) {
			return wholeState(c.Image()), nil
		}

		// If a snapshot has moved the start of the log during the read, that may be the cause. So try again.
		retry := ctx.Err() == nil && c.log.StartOffset() > startBefore
		if !retry {
			return Changes{}, fmt.Errorf("controller: changes since %d: %w", timestampMs, err)
		}
	}
}

// wholeState returns an image, for a client whose state no changes in the log can bring up to date.
func wholeState(img *image.Image) Changes {
	return Changes{Image: img, All: noChanges, Next: img.Timestamp()}
}

// changesBetween returns the changes after a time and up to an image.
func (c *Controller) changesBetween(
	ctx context.Context, img *image.Image, after int64, maxRecords int,
) (Changes, error) {
	// Wait for the log: an image is published a moment before its batches can be read there.
	if err := c.WaitFor(ctx, img.EndOffset()); err != nil {
		return Changes{}, err
	}

	extent, err := c.timeline.Find(ctx, img, after, maxRecords)
	if err != nil {
		return Changes{}, err
	}
	if extent == nil {
		return Changes{All: noChanges, Next: img.Timestamp()}, nil
	}

	all := func(yield func(Change, error) bool) {
		err := c.timeline.Read(extent, func(offset, timestamp int64, r records.Record, version int16) bool {
			return yield(Change{Offset: offset, Timestamp: timestamp, Record: r, Version: version}, nil)
		})
		if err != nil {
			yield(Change{}, err)
		}
	}
	return Changes{All: all, Since: after, Next: extent.Next, More: extent.More}, nil
}
