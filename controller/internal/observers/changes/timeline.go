package changes

// This file turns a client's timestamp into an offset of the metadata log. The timestamps of batches rise, so a binary
// search finds it. After a clock was wrong they may step back, and the log is then searched in runs, from one step
// back to the next. If the timestamp names no certain position, the result is ErrCompacted. The client then gets the
// whole image, instead of changes with a gap.

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"iter"
	"math"
	"slices"
	"sync"

	"yakt/controller/image"
	"yakt/controller/internal/observers/shared"
	"yakt/records"
)

// Timeline finds the position of a time in a log. It knows where the timestamps go back, as they do
// after a clock was wrong. For that it reads each batch once, when a client asks for changes. Any
// goroutine may use it.
type Timeline struct {
	Log    shared.StoredLog
	Reader *shared.Reader

	// mu protects the fields below.
	mu sync.Mutex
	// scannedEnd is the offset up to which the log has been scanned for steps back.
	scannedEnd int64
	// lastTimestamp is that of the batch before scannedEnd.
	lastTimestamp int64
	// steps has the steps back that the scan has found, in the order of the log.
	steps []stepBack
}

// stepBack is a batch whose timestamp is lower than that of the previous batch.
type stepBack struct {
	// offset is the base offset of the batch.
	offset int64
	// previousTimestamp is that of the previous batch, which is the highest one in the run that ends here.
	previousTimestamp int64
}

// batches yields the batches between two offsets. An error comes last.
func (t *Timeline) batches(ctx context.Context, from, until int64) iter.Seq2[records.Batch, error] {
	return func(yield func(records.Batch, error) bool) {
		var unread []byte
		for from < until {
			batch, rest, err := t.nextBatch(ctx, from, unread)
			if err != nil {
				yield(nil, err)
				return
			}
			if !yield(batch, nil) {
				return
			}
			unread = rest
			from = batch.EndOffset()
		}
	}
}

// nextBatch returns the batch at an offset, and the bytes that were read beyond it. unread has such bytes from the
// previous call. The log is read only if there are none.
func (t *Timeline) nextBatch(ctx context.Context, offset int64, unread []byte) (_ records.Batch, rest []byte, _ error) {
	if err := ctx.Err(); err != nil {
		return nil, nil, err
	}

	if len(unread) == 0 {
		read, err := t.Reader.Read(t.Log, offset, shared.ShortRead)
		if err != nil {
			return nil, nil, err
		}
		unread = read
	}
	return records.ParseBatch(unread)
}

// firstAfter returns the offset of the first batch after a time, or the end of the image if it has
// none. It returns ErrCompacted if the log may have lost earlier ones.
func (t *Timeline) firstAfter(ctx context.Context, timestampMs int64, img *image.Image) (int64, error) {
	start := t.Log.StartOffset()
	end := img.EndOffset()

	steps, err := t.scanForStepsBack(ctx, end)
	if err != nil {
		return 0, err
	}
	if len(steps) > 0 {
		return t.searchRuns(timestampMs, steps, end)
	}

	if timestampMs >= img.Timestamp() {
		return end, nil
	}
	offset, _, err := t.search(timestampMs, start, end)
	if err != nil {
		return 0, err
	}
	if offset > start || start == 0 {
		return offset, nil
	}

	// Even the first batch of the log is later than the client's time. The client would miss changes if the batch
	// before it, which the log no longer has, was later too.
	lastCompacted, err := t.lastCompactedTimestamp(start)
	if err != nil {
		return 0, err
	}
	if timestampMs < lastCompacted {
		return 0, ErrCompacted
	}
	return offset, nil
}

// lastCompactedTimestamp returns the timestamp of the last batch before the log start. It is in the header
// of the snapshot that ends there.
func (t *Timeline) lastCompactedTimestamp(start int64) (int64, error) {
	id, stored := t.Log.OldestSnapshot()
	if !stored || id.EndOffset != start {
		return 0, ErrCompacted // The log start has just moved.
	}

	snapshot, err := t.Log.OpenSnapshot(id)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, ErrCompacted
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

// scanForStepsBack reads the batches below the offset end that no earlier call has read. It returns a copy of all
// steps back in the log below end, in order.
func (t *Timeline) scanForStepsBack(ctx context.Context, end int64) ([]stepBack, error) {
	t.mu.Lock()
	defer t.mu.Unlock()

	// If the log start has moved past the scan, the scan goes on from there.
	start := t.Log.StartOffset()
	if t.scannedEnd < start {
		timestamp, err := t.lastCompactedTimestamp(start)
		if err != nil {
			return nil, err
		}
		t.scannedEnd = start
		t.lastTimestamp = timestamp
	}

	for batch, err := range t.batches(ctx, t.scannedEnd, end) {
		if err != nil {
			return nil, err
		}
		if batch.Timestamp() < t.lastTimestamp {
			t.steps = append(t.steps, stepBack{offset: batch.BaseOffset(), previousTimestamp: t.lastTimestamp})
		}
		t.scannedEnd = batch.EndOffset()
		t.lastTimestamp = batch.Timestamp()
	}
	t.steps = slices.DeleteFunc(t.steps, func(s stepBack) bool { return s.offset < start })

	// A caller with a newer image may have scanned beyond end.
	steps := slices.Clone(t.steps)
	return slices.DeleteFunc(steps, func(s stepBack) bool { return s.offset >= end }), nil
}

// searchRuns returns the offset of the first batch after a time, in a log whose timestamps go back
// at these steps and that ends at end. A time that occurs on both sides of a step names no
// position, unless exactly one batch has it. The error is ErrCompacted then.
func (t *Timeline) searchRuns(timestampMs int64, steps []stepBack, end int64) (int64, error) {
	// Each step ends a run of rising timestamps. The last run ends with the log.
	runEnds := append(steps, stepBack{offset: end, previousTimestamp: math.MinInt64})

	var exactMatches []int64 // These are the offsets behind the batches that have this very timestamp.
	var offsetInLastRun int64
	highestBeforeLastRun := int64(math.MinInt64)
	runStart := t.Log.StartOffset()
	for _, runEnd := range runEnds {
		offset, exact, err := t.search(timestampMs, runStart, runEnd.offset)
		if err != nil {
			return 0, err
		}
		if exact {
			exactMatches = append(exactMatches, offset)
		}

		offsetInLastRun = offset
		highestBeforeLastRun = max(highestBeforeLastRun, runEnd.previousTimestamp)
		runStart = max(runStart, runEnd.offset) // The log start may have moved past a step.
	}

	if len(exactMatches) == 1 {
		return exactMatches[0], nil
	}
	onlyInLastRun := len(exactMatches) == 0 && timestampMs > highestBeforeLastRun
	if onlyInLastRun {
		return offsetInLastRun, nil
	}
	return 0, ErrCompacted
}

// search is a binary search between two offsets, among batches whose timestamps do not go back. It returns the offset
// of the first batch after a time, or high if there is none. exact reports whether a batch has this timestamp.
func (t *Timeline) search(timestampMs, low, high int64) (offset int64, exact bool, err error) {
	for low < high {
		middle := low + (high-low)/2
		batch, err := t.batchAt(middle)
		if err != nil {
			return 0, false, err
		}

		if batch.Timestamp() > timestampMs {
			high = batch.BaseOffset()
		} else {
			low = batch.EndOffset()
			exact = batch.Timestamp() == timestampMs
		}
	}
	return low, exact, nil
}

// batchAt returns the batch that contains an offset.
func (t *Timeline) batchAt(offset int64) (records.Batch, error) {
	raw, err := t.Reader.Read(t.Log, offset, 1) // A read returns one whole batch, however low its limit is.
	if err != nil {
		return nil, err
	}
	batch, _, err := records.ParseBatch(raw)
	return batch, err
}
