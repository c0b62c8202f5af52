package writer

import (
	"testing"
	"time"

	"yakt/records"
)

// TestManyBatchesAreNotAWrongClock has timestamps that outrun the clock, one millisecond a batch.
func TestManyBatchesAreNotAWrongClock(t *testing.T) {
	w := newWriter()
	w.term = 1
	now := time.UnixMilli(1_700_000_000_000)
	for i := range 2 * maxAhead.Milliseconds() {
		b := w.controlBatch(now, []records.ControlRecord{&records.KRaftVersion{Version: 1}}).Batch()
		if b.Timestamp() != now.UnixMilli()+i {
			t.Fatalf("batch %d has timestamp %d", i, b.Timestamp())
		}
		w.noteTimestamp(b.Timestamp())
		w.head = replay(w.head, b)
	}
}
