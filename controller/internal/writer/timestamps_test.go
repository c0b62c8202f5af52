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
		w.recordTimestamp(b.Timestamp())
		w.head = replay(w.head, b)
	}
}

const day = 24 * 60 * 60 * 1000

// ahead returns the milliseconds by which the log is ahead of the clock.
func (f *fixture) ahead() int64 { return f.writer.Image().Timestamp() - f.now }

func TestTimestampsReturnToTheClock(t *testing.T) {
	f := start(t, nil)
	port := uint16(9000)
	write := func(jump int64) int64 {
		f.now += jump
		port++
		f.register(11, port)
		return f.ahead()
	}
	for i, step := range []struct{ jump, want int64 }{
		{day, 0}, {-day, 0}, {0, 1},
		{-6000, 6002}, // clocks differ a little, and timestamps still increase
		{-6000, 0},    // the jumps add up
		{day, 0},
	} {
		if got := write(step.jump); got != step.want {
			t.Errorf("step %d: the log is %d ms ahead of the clock, want %d", i, got, step.want)
		}
	}
	f.now -= day
	before := f.writer.Image().EndOffset()
	f.lead(2)
	if end := f.writer.Image().EndOffset(); end <= before || f.ahead() != 0 {
		t.Errorf("the next epoch begins %d ms ahead of the clock; the log grew from %d to %d", f.ahead(), before, end)
	}
}

// TestTimestampsGoBackOnlyAfterACommit loses a batch. Until another one is committed, the log may
// hold back a part of a transaction, whose next timestamp must not be used again.
func TestTimestampsGoBackOnlyAfterACommit(t *testing.T) {
	for name, test := range map[string]struct{ before, after, want int64 }{
		"the lost batch was ahead": {after: -day, want: day + 2},
		"the lost batch went back": {before: -day, want: day + 1},
	} {
		t.Run(name, func(t *testing.T) {
			f := start(t, nil)
			f.now += day
			f.register(11, 9000)
			f.now += test.before
			f.lose = func(records.Batch) bool { return true }
			if code := f.create("lost"); code == 0 {
				t.Fatal("the batch was not lost")
			}
			f.lose = nil
			f.now += test.after
			for i, want := range []int64{test.want, 0} {
				f.register(11, uint16(9001+i))
				if f.ahead() != want {
					t.Errorf("batch %d is %d ms ahead of the clock, want %d", i, f.ahead(), want)
				}
			}
		})
	}
}
