package history

// This file answers queries. It decides what a query waits for: for the events of what has been committed, and for
// a gap that another node may be about to fill. scan.go collects the events of a page.

import (
	"cmp"
	"context"
	"time"

	"yakt/controller/events"
	"yakt/controller/image"
	"yakt/records"
)

const (
	// catchUpTimeout limits how long a query waits for the store to reach the end of the log, or the query's position.
	catchUpTimeout = 3 * time.Second
	// gapTimeout limits how long a query for a page waits at a gap that another node may fill.
	gapTimeout = 5 * time.Second
	// followTimeout limits how long a query that follows the history waits, for a gap or for a new event.
	followTimeout = time.Second
)

// Read implements events.History.
func (h *History) Read(ctx context.Context, q events.Query) (events.Page, error) {
	// A caller expects to see the change that it has just made. A stream that continues gets that change anyway.
	continuesStream := q.Follow && q.After != nil
	if !continuesStream {
		if err := h.awaitCommitted(ctx); err != nil {
			return events.Page{}, err
		}
	}

	from, err := h.startOf(ctx, q.After)
	if err != nil {
		return events.Page{}, err
	}
	return h.readPage(ctx, q, from)
}

// readPage scans the store from an offset on. While the scan has to wait for something, it is repeated with each
// new view of the store, until the time is up.
func (h *History) readPage(ctx context.Context, q events.Query, from int64) (events.Page, error) {
	timeout := gapTimeout
	if q.Follow {
		timeout = followTimeout
	}
	timedOut := time.After(timeout)
	reportsGaps := q.Hurry

	for {
		v := h.store.view.Load()
		if len(v.segments) == 0 {
			return events.Page{}, events.ErrAhead // The history is loading, or has just been truncated.
		}

		s := newScan(ctx, h, v, q)
		s.reportsGaps = reportsGaps
		err := s.run(from)
		if isDamage(err) {
			h.store.repair(s.current)
			continue
		}
		if err != nil {
			return events.Page{}, err
		}
		if !s.blocked {
			return s.page, nil
		}

		select {
		case <-v.changed:
		case <-timedOut:
			if q.Follow {
				s.page.Next = "" // The caller asks again from the same position.
				return s.page, nil
			}
			reportsGaps = true
		case <-ctx.Done():
			return events.Page{}, ctx.Err()
		}
	}
}

// lastOfBroker returns the newest stored event of lifeOfBroker that a broker has before an offset. It returns false
// if there is none, or if a gap may hide a newer one.
func (h *History) lastOfBroker(broker int32, before int64) (events.Event, bool) {
	v := h.store.view.Load()
	if len(v.segments) == 0 {
		return events.Event{}, false
	}

	s := newScan(context.Background(), h, v, events.Query{
		Broker: &broker,
		Types:  lifeOfBroker,
		Before: &events.Position{Offset: before},
		Limit:  1,
		Hurry:  true,
	})
	err := s.run(0)
	if err != nil || len(s.page.Events) == 0 || s.page.Events[0].Type == events.Gap {
		return events.Event{}, false
	}
	return s.page.Events[0], true
}

// await returns the first view of the store that satisfies a condition. After catchUpTimeout it returns nil and no error.
func (h *History) await(ctx context.Context, satisfied func(*view) bool) (*view, error) {
	v := h.store.view.Load()
	if satisfied(v) {
		return v, nil
	}

	signal(h.urgent)
	timedOut := time.After(catchUpTimeout)
	for !satisfied(v) {
		select {
		case <-v.changed:
			v = h.store.view.Load()
		case <-timedOut:
			return nil, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	return v, nil
}

// awaitCommitted waits until the store has the events of everything that is committed now. If that takes too long, as
// with a disk that hangs, the query goes on without them, and later ones do not wait until the store moves again.
func (h *History) awaitCommitted(ctx context.Context) error {
	committed := h.config.Image().EndOffset()
	atStart := h.store.view.Load()

	v, err := h.await(ctx, func(v *view) bool { return v.end().to >= committed || v == h.stuckView.Load() })
	timedOut := v == nil && err == nil
	if timedOut {
		h.stuckView.Store(atStart)
	}
	return err
}

// startOf returns the offset at which the events after a position begin, once the store has reached that position.
// It returns events.ErrAhead if the store does not reach it in time.
func (h *History) startOf(ctx context.Context, after *events.Position) (int64, error) {
	if after == nil {
		return 0, nil
	}

	// The image changes during the wait, so both are computed again for each view.
	var from int64
	var foreign bool
	v, err := h.await(ctx, func(v *view) bool {
		img := h.config.Image()
		from = offsetAfter(img, *after)
		foreign = isOfAnotherLog(img, after.Epoch, from)
		reached := from <= v.end().to && after.Epoch <= v.end().epoch
		return reached || foreign
	})
	if v == nil || foreign {
		return 0, cmp.Or(err, events.ErrAhead)
	}
	return from, nil
}

// offsetAfter returns the first offset after a position. If a restore has lost that position, it returns the offset at
// which the restored log continues. Otherwise the caller would miss the new events that have the lost offsets.
func offsetAfter(img *image.Image, position events.Position) int64 {
	next := position.Offset + 1
	if continuation := img.ContinuationAfter(position.Epoch); continuation != nil {
		return min(next, continuation.Offset)
	}
	return next
}

// isOfAnotherLog reports whether this log will never reach an offset in an epoch, so that waiting would not help.
func isOfAnotherLog(img *image.Image, epoch int32, offset int64) bool {
	epochEndedEarlier := epoch < img.Epoch() && offset > img.EndOffset()

	// A restore or a migration makes the epoch jump by at least RestoredGap.
	ofRestoredLog := epoch-img.Epoch() >= records.RestoredGap
	return epochEndedEarlier || ofRestoredLog
}
