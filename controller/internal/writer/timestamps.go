package writer

// This file gives each batch its timestamp, in milliseconds since the Unix epoch. It is the time of the clock, within
// three rules:
//
//   - A timestamp is later than that of the previous batch, because timestamps name positions in the log (package
//     changes).
//   - It is also later than that of any lost batch. Otherwise the parts of two attempts could look like one metadata
//     transaction (records.Sequence).
//   - If the log is far ahead of the clock, timestamps go back to the clock all the same. They do so only when the
//     latest proposed batch is committed: no part of an earlier attempt can count after that.
//
// The head is the image of the metadata with all proposed batches. It has the timestamp of the last of them.

import (
	"time"

	"yakt/records"
)

// maxAhead is how far the log's timestamps may be ahead of the clock and still increase. The clocks
// of controllers always differ a little. A larger difference means that a clock is or was wrong.
// The log then returns to the clock, because the wrong time would otherwise stay in it.
const maxAhead = 10 * time.Second

// timestampState is what the writer knows about the timestamps of one term.
type timestampState struct {
	// term is the leader epoch that the other fields describe.
	term int32
	// latest is the timestamp of the latest proposed batch, whether that was lost or not.
	latest int64
	// highestClock is the highest reading of a clock that a batch was based on. Above 1,000 batches a
	// second, latest outruns it, which must not be taken for a wrong clock.
	highestClock int64
}

// syncTimestamps adapts the timestampState to the head, after a new term or a lost batch.
func (w *Writer) syncTimestamps() {
	ofHead := w.head.Timestamp()

	// Batches of different terms never form a transaction, so a new term can forget the lost ones.
	if w.timestamps.term != w.term {
		w.timestamps = timestampState{term: w.term, latest: ofHead, highestClock: ofHead}
	}

	// The head is later than the latest proposal only if that batch went back to the clock and was lost.
	// The log then still has the wrong time.
	if ofHead > w.timestamps.latest {
		w.timestamps.highestClock = ofHead
	}
}

// clockIsBehind reports whether the log is so far ahead of the clock that the timestamps must go back.
// Call syncTimestamps first.
func (w *Writer) clockIsBehind(now time.Time) bool {
	// Both must be ahead. The head alone may have outrun a correct clock, and a high reading alone may
	// belong to a batch that was lost.
	logTime := min(w.timestamps.highestClock, w.head.Timestamp())
	return logTime-now.UnixMilli() > maxAhead.Milliseconds()
}

// newBatch returns the builder of the batch that follows the head, with its offset, epoch and timestamp.
func (w *Writer) newBatch(now time.Time) *records.BatchBuilder {
	w.syncTimestamps()
	latestIsCommitted := len(w.flights) == 0 && w.timestamps.latest == w.head.Timestamp()
	goesBack := latestIsCommitted && w.clockIsBehind(now)

	timestamp := now.UnixMilli()
	if !goesBack {
		w.timestamps.highestClock = max(w.timestamps.highestClock, timestamp)

		earliestAllowed := max(w.head.Timestamp(), w.timestamps.latest) + 1
		timestamp = max(timestamp, earliestAllowed)
	}
	return records.NewBatchBuilder(w.head.EndOffset(), w.term, timestamp)
}

// recordTimestamp records the timestamp of a proposed batch, and warns if it goes back.
func (w *Writer) recordTimestamp(timestamp int64) {
	backByMillis := w.timestamps.latest - timestamp
	if backByMillis > 0 {
		w.timestamps.highestClock = timestamp
		w.cfg.Logger.Warn("the metadata log's timestamps were ahead of this node's clock, so new records get earlier timestamps; "+
			"check that the clocks of all controllers are synchronized", "by", time.Duration(backByMillis)*time.Millisecond)
	}
	w.timestamps.latest = timestamp
}
