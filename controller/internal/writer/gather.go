package writer

import (
	"slices"
	"time"
)

// slowPlan is a time in which the quorum could commit a batch, or several.
const slowPlan = 5 * time.Millisecond

// gathered reports whether the next batch should start now. waiting is the number of queued
// operations.
//
// While batches are in flight, the next one waits for as many operations as they have, or for
// their commit. So under load clients fill one batch while another is committed. Otherwise the
// first client that returns would start a batch alone.
//
// A single client never waits. Neither do the steps of a large operation, because a flight with
// one operation does not count.
func (w *Writer) gathered(waiting int) bool {
	if len(w.flights) >= MaxInFlight {
		return false
	}
	inFlight := 0
	for _, f := range w.flights {
		inFlight += max(0, len(f.operations)-1)
	}
	return waiting >= inFlight || len(w.pieces) > 0
}

// mustWait reports whether the operation of a slow client waits until quick changes are committed.
// open is the flight of the present round, or nil.
//
// The writer neither appends nor settles while it plans. Without this rule, a quick change would
// wait for three slow plans: before its own, before its append, and before its response. No other
// operation passes the waiting one, so it waits for one commit.
func (w *Writer) mustWait(op *Operation, open *flight) bool {
	quick := func(f *flight) bool { return f != nil && f.quick }
	return op.slow && (quick(open) || slices.ContainsFunc(w.flights, quick))
}
