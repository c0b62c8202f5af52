package writer

import (
	"time"

	"yakt/records"
)

// maxAhead is how far the log's timestamps may be ahead of the clock and still increase. The clocks
// of controllers always differ a little. A larger difference means that a clock is or was wrong.
// The log then returns to the clock, because the wrong time would otherwise stay in it.
const maxAhead = 10 * time.Second

// timestampState is what the writer knows about the timestamps of its term.
//
// A timestamp is later than that of the previous batch, because timestamps name positions
// (package changes). It is also later than that of any lost batch. Otherwise the parts of two attempts
// could look like one transaction (records.Sequence). So timestamps go back only when the latest
// proposed batch is committed: no part of an earlier attempt can count after that.
type timestampState struct {
	term   int32
	latest int64 // of a proposed batch, whether it was lost or not
	clock  int64 // the highest reading for a batch; above 1,000 batches a second, latest outruns it
}

// clockIsBehind reports whether the timestamps must go back to the clock.
func (w *Writer) clockIsBehind(now time.Time) bool {
	last := w.head.Timestamp()
	if w.timestamps.term != w.term { // batches of different terms never form a transaction
		w.timestamps = timestampState{term: w.term, latest: last, clock: last}
	}
	if last > w.timestamps.latest { // the batch that went back was lost
		w.timestamps.clock = last
	}
	return min(w.timestamps.clock, last)-now.UnixMilli() > maxAhead.Milliseconds()
}

// newBatch returns the builder of the next batch.
func (w *Writer) newBatch(now time.Time) *records.BatchBuilder {
	timestamp := now.UnixMilli()
	if !w.clockIsBehind(now) || len(w.flights) > 0 || w.timestamps.latest != w.head.Timestamp() {
		w.timestamps.clock = max(w.timestamps.clock, timestamp)
		timestamp = max(timestamp, w.head.Timestamp()+1, w.timestamps.latest+1)
	}
	return records.NewBatchBuilder(w.head.EndOffset(), w.term, timestamp)
}

// noteTimestamp notes the timestamp of a proposed batch.
func (w *Writer) noteTimestamp(timestamp int64) {
	if by := w.timestamps.latest - timestamp; by > 0 {
		w.timestamps.clock = timestamp
		w.cfg.Logger.Warn("the log's timestamps were ahead of this node's clock and go back; "+
			"check that the clocks of all controllers are synchronized", "by", time.Duration(by)*time.Millisecond)
	}
	w.timestamps.latest = timestamp
}
