package controller

import (
	"context"
	"math"
	"slices"
	"sync"

	"yakt/controller/internal/shared"
	"yakt/records"
)

// timeline knows where the timestamps of the log go back, as they do after a clock was wrong
// (timestamps.go). It reads each batch once, when a client asks for changes.
type timeline struct {
	mu    sync.Mutex
	end   int64 // of the batches read so far
	last  int64 // timestamp of the batch before end
	steps []stepBack
}

// stepBack is a batch whose timestamp is lower than that of the previous batch.
type stepBack struct {
	offset   int64
	previous int64
}

// stepsBack returns the steps back in the log below the offset end, in order.
func (c *Controller) stepsBack(ctx context.Context, end int64) ([]stepBack, error) {
	t := &c.timeline
	t.mu.Lock()
	defer t.mu.Unlock()
	start := c.log.StartOffset()
	if t.end < start {
		last, err := c.lastCompacted(start)
		if err != nil {
			return nil, err
		}
		t.end, t.last = start, last
	}
	for t.end < end {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		batches, err := c.reader.Read(c.log, t.end, shared.ShortRead)
		if err != nil {
			return nil, err
		}
		for len(batches) > 0 {
			var b records.Batch
			if b, batches, err = records.ParseBatch(batches); err != nil {
				return nil, err
			}
			if b.Timestamp() < t.last {
				t.steps = append(t.steps, stepBack{offset: b.BaseOffset(), previous: t.last})
			}
			t.end, t.last = b.EndOffset(), b.Timestamp()
		}
	}
	t.steps = slices.DeleteFunc(t.steps, func(s stepBack) bool { return s.offset < start })
	return slices.DeleteFunc(slices.Clone(t.steps), func(s stepBack) bool { return s.offset >= end }), nil
}

// position returns the offset of the first batch after a time, in a log whose timestamps go back
// at these steps and that ends at end. A time that occurs on both sides of a step names no
// position, unless exactly one batch has it. The error is ErrCompacted then.
func (c *Controller) position(timestampMs int64, steps []stepBack, end int64) (int64, error) {
	var found []int64 // behind each batch with this timestamp
	var after int64
	from, highest := c.log.StartOffset(), int64(math.MinInt64)
	for _, s := range append(steps, stepBack{offset: end, previous: math.MinInt64}) {
		var exact bool
		var err error
		if after, exact, err = c.search(timestampMs, from, s.offset); err != nil {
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
func (c *Controller) search(timestampMs, low, high int64) (offset int64, exact bool, err error) {
	for low < high {
		raw, err := c.reader.Read(c.log, low+(high-low)/2, 1)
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
