package changes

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
	"yakt/controller/internal/shared"
	"yakt/records"
)

// Timeline finds the position of a time in a log. It knows where the timestamps go back, as they do
// after a clock was wrong. For that it reads each batch once, when a client asks for changes. Any
// goroutine may use it.
type Timeline struct {
	Log    shared.StoredLog
	Reader *shared.Reader

	mu    sync.Mutex
	end   int64 // of the batches read so far
	last  int64 // timestamp of the batch before end
	steps []stepBack
}

// batches yields the batches between two offsets. An error comes last.
func (t *Timeline) batches(ctx context.Context, from, until int64) iter.Seq2[records.Batch, error] {
	return func(yield func(records.Batch, error) bool) {
		var unread []byte
		for from < until {
			var b records.Batch
			err := ctx.Err()
			if err == nil && len(unread) == 0 {
				unread, err = t.Reader.Read(t.Log, from, shared.ShortRead)
			}
			if err == nil {
				b, unread, err = records.ParseBatch(unread)
			}
			if !yield(b, err) || err != nil {
				return
			}
			from = b.EndOffset()
		}
	}
}

// firstAfter returns the offset of the first batch after a time, or the end of the image if it has
// none. It returns ErrCompacted if the log may have lost earlier ones.
func (t *Timeline) firstAfter(ctx context.Context, timestampMs int64, img *image.Image) (int64, error) {
	start, end := t.Log.StartOffset(), img.EndOffset()
	steps, err := t.stepsBack(ctx, end)
	switch {
	case err != nil:
		return 0, err
	case len(steps) > 0:
		return t.position(timestampMs, steps, end)
	case timestampMs >= img.Timestamp():
		return end, nil
	}
	low, _, err := t.search(timestampMs, start, end)
	if err != nil {
		return 0, err
	}
	if low > start || start == 0 {
		return low, nil
	}
	switch compacted, err := t.lastCompacted(start); {
	case err != nil:
		return 0, err
	case timestampMs < compacted:
		return 0, ErrCompacted
	}
	return low, nil
}

// lastCompacted returns the timestamp of the last batch before the log start. It is in the header
// of the snapshot that ends there.
func (t *Timeline) lastCompacted(start int64) (int64, error) {
	id, ok := t.Log.OldestSnapshot()
	if !ok || id.EndOffset != start {
		return 0, ErrCompacted // the log start has just moved
	}
	snapshot, err := t.Log.OpenSnapshot(id)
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

// stepBack is a batch whose timestamp is lower than that of the previous batch.
type stepBack struct {
	offset   int64
	previous int64
}

// stepsBack returns the steps back in the log below the offset end, in order.
func (t *Timeline) stepsBack(ctx context.Context, end int64) ([]stepBack, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	start := t.Log.StartOffset()
	if t.end < start {
		last, err := t.lastCompacted(start)
		if err != nil {
			return nil, err
		}
		t.end, t.last = start, last
	}
	for b, err := range t.batches(ctx, t.end, end) {
		if err != nil {
			return nil, err
		}
		if b.Timestamp() < t.last {
			t.steps = append(t.steps, stepBack{offset: b.BaseOffset(), previous: t.last})
		}
		t.end, t.last = b.EndOffset(), b.Timestamp()
	}
	t.steps = slices.DeleteFunc(t.steps, func(s stepBack) bool { return s.offset < start })
	return slices.DeleteFunc(slices.Clone(t.steps), func(s stepBack) bool { return s.offset >= end }), nil
}

// position returns the offset of the first batch after a time, in a log whose timestamps go back
// at these steps and that ends at end. A time that occurs on both sides of a step names no
// position, unless exactly one batch has it. The error is ErrCompacted then.
func (t *Timeline) position(timestampMs int64, steps []stepBack, end int64) (int64, error) {
	var found []int64 // behind each batch with this timestamp
	var after int64
	from, highest := t.Log.StartOffset(), int64(math.MinInt64)
	for _, s := range append(steps, stepBack{offset: end, previous: math.MinInt64}) {
		var exact bool
		var err error
		if after, exact, err = t.search(timestampMs, from, s.offset); err != nil {
			return 0, err
		}
		if exact {
			found = append(found, after)
		}
		from, highest = max(from, s.offset), max(highest, s.previous)
	}
	switch {
	case len(found) == 1:
		return found[0], nil
	case len(found) == 0 && timestampMs > highest:
		return after, nil
	}
	return 0, ErrCompacted
}

// search returns the offset of the first batch after a time, among batches whose timestamps do not
// go back, or high if there is none. exact reports whether a batch has this timestamp.
func (t *Timeline) search(timestampMs, low, high int64) (offset int64, exact bool, err error) {
	for low < high {
		raw, err := t.Reader.Read(t.Log, low+(high-low)/2, 1)
		if err != nil {
			return 0, false, err
		}
		b, _, err := records.ParseBatch(raw)
		if err != nil {
			return 0, false, err
		}
		if b.Timestamp() > timestampMs {
			high = b.BaseOffset()
		} else {
			low, exact = b.EndOffset(), b.Timestamp() == timestampMs
		}
	}
	return low, exact, nil
}
