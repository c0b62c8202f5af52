package writer

// This file decides when the writer holds back although operations are waiting: so that many clients share one
// commit, and so that slow requests do not delay quick ones (docs/design/log-and-writer.md#clients-take-turns).
// A flight is a group of planned operations that wait for the log, mostly for the commit of their batch.

import "time"

const (
	// MaxInFlight limits the batches that wait for their commit. Operations gather meanwhile and
	// share the next batch.
	MaxInFlight = 4

	// slowPlan is the time from which a plan counts as slow. In that time the quorum could commit a
	// batch, or several.
	slowPlan = 5 * time.Millisecond
)

// batchMayStart reports whether the next batch should start now. waiting is the number of queued
// operations.
//
// While batches are in flight, the next one waits for about as many operations as they have, or for
// their commit. So under load clients fill one batch while another is committed. Otherwise the
// first client that returns would start a batch alone.
func (w *Writer) batchMayStart(waiting int) bool {
	if len(w.flights) >= MaxInFlight {
		return false
	}
	if len(w.transaction) > 0 {
		return true // Its next batch is complete, and takes no other operation.
	}

	// The first operation of each flight does not count. So a single client never waits, and neither do
	// the steps of a large operation.
	inFlight := 0
	for _, f := range w.flights {
		if len(f.operations) > 1 {
			inFlight += len(f.operations) - 1
		}
	}
	return waiting >= inFlight
}

// yieldsToQuickChange reports whether an operation comes from a slow client or has long steps, and has to wait until
// quick changes are committed. filling is the flight of the present round, or nil between rounds.
//
// The writer neither appends nor settles while it plans. Without this rule, a quick change would
// wait for three slow plans: before its own, before its append, and before its response. No other
// operation passes the waiting one, so it waits for one commit.
func (w *Writer) yieldsToQuickChange(op *Operation, filling *flight) bool {
	if !op.fromSlowClient && !w.stepOutlastsCommit(op) {
		return false
	}
	if filling != nil && filling.hasQuickChange {
		return true
	}

	for _, f := range w.flights {
		if f.hasQuickChange {
			return true
		}
	}
	return false
}
