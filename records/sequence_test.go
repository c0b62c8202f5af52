package records

import (
	"bytes"
	"errors"
	"slices"
	"testing"
)

func controlBatch(t *testing.T, offset int64, term int32, rs ...ControlRecord) Batch {
	t.Helper()
	b := NewBatchBuilder(offset, term, 0)
	for _, r := range rs {
		if err := b.AddControl(r); err != nil {
			t.Fatal(err)
		}
	}
	return b.Batch()
}

func dataBatch(t *testing.T, offset int64, term int32, timestamp int64, rs ...Record) Batch {
	t.Helper()
	b := NewBatchBuilder(offset, term, timestamp)
	for _, r := range rs {
		if err := b.Add(r, 0); err != nil {
			t.Fatal(err)
		}
	}
	return b.Batch()
}

func TestSequenceAcceptsOnlyTheNextBatch(t *testing.T) {
	open := func(offset int64, term int32) Batch {
		return controlBatch(t, offset, term, &LeaderChange{LeaderID: 1}, &KRaftVersion{Version: 1})
	}
	voters := func(offset int64, term int32) Batch { return controlBatch(t, offset, term, &KRaftVoters{}) }
	data := func(offset int64, term int32) Batch {
		return dataBatch(t, offset, term, 0, &NoOp{}, &NoOp{}, &NoOp{})
	}
	var s Sequence
	for i, step := range []struct {
		b    Batch
		term int32
		ok   bool
	}{
		{data(0, 0), 0, false}, // terms start at 1
		{data(0, 1), 1, false}, // no LeaderChange has opened the term
		{voters(0, 1), 1, false},
		{open(0, 1), 2, false}, // committed in a later term
		{open(1, 1), 1, false}, // not at the end of the log
		{open(0, 1), 1, true},
		{open(0, 1), 1, false}, // committed twice
		{data(2, 1), 1, true},
		{data(2, 1), 1, false},
		{voters(5, 1), 1, true},
		{data(6, 1), 2, false},
		{data(6, 2), 2, false},
		{open(6, 4), 4, true}, // a log can skip terms
		{open(8, 3), 3, false},
		{data(8, 3), 3, false},
		{data(8, 4), 4, true},
		{open(11, 4), 4, true}, // a second LeaderChange is unusual but valid
		{data(13, 4), 4, true},
	} {
		before := s
		n, err := s.Next(step.b, step.term)
		if (err == nil) != step.ok || (n == 1) != step.ok || err != nil && !errors.Is(err, ErrNotNext) {
			t.Errorf("step %d: %v", i, err)
		}
		if !step.ok && s != before {
			t.Errorf("step %d: changed to %v", i, s)
		}
	}
	if want := (Sequence{End: 16, Epoch: 4}); s != want {
		t.Errorf("%v, want %v", s, want)
	}
	// After a snapshot the log continues in the same epoch or in a later one.
	restored := Sequence{End: 500, Epoch: 3}
	if _, err := restored.Next(data(500, 3), 3); err != nil {
		t.Error(err)
	}
}

// The batches of a metadata transaction count together or never.
func TestSequenceHoldsBackATransactionUntilItsEnd(t *testing.T) {
	name := "x"
	begin, end, other := &BeginTransaction{Name: &name}, &EndTransaction{}, &NoOp{}
	batch := func(offset int64, term int32, timestamp int64, rs ...Record) Batch {
		return dataBatch(t, offset, term, timestamp, rs...)
	}
	open := func(offset int64, term int32) Batch {
		return controlBatch(t, offset, term, &LeaderChange{LeaderID: 1})
	}
	var s Sequence
	for i, step := range []struct {
		b      Batch
		term   int32
		counts int // -1: dropped
		end    int64
	}{
		{open(0, 1), 1, 1, 1},
		{batch(1, 1, 10, begin, end, other), 1, 1, 4}, // a whole transaction in one batch
		{batch(4, 1, 11, begin, other), 1, 0, 4},
		{batch(6, 1, 12, other), 1, 0, 4},
		{batch(7, 1, 13, other, end), 1, 3, 9},
		{batch(9, 1, 14, begin), 1, 0, 9},
		{batch(10, 1, 15, end, begin), 1, 0, 9}, // the next transaction begins in the same batch
		{batch(12, 1, 16, end), 1, 3, 13},
		{batch(13, 1, 17, begin, other), 1, 0, 13},
		{batch(16, 1, 19, other), 1, -1, 13}, // raft lost the batch before it
		{batch(13, 1, 20, other), 1, 1, 14},  // so the leader continues where the transaction began
		{batch(15, 1, 21, other, end), 1, -1, 14},
		{batch(14, 1, 30, begin), 1, 0, 14}, // raft loses the next batch of this attempt
		{batch(15, 1, 33, end), 1, -1, 14},  // and the first one of the next attempt
		{batch(14, 1, 40, begin, other), 1, 0, 14},
		{batch(16, 1, 41, end), 1, 2, 17},
		{batch(17, 1, 50, begin, other), 1, 0, 17},
		{batch(19, 1, 51, end), 2, -1, 17}, // committed in a later term
		{batch(19, 2, 51, end), 2, -1, 17},
		{open(19, 2), 2, -1, 17},
		{open(17, 2), 2, 1, 18},                    // the next leader drops the transaction
		{batch(18, 2, 60, other, begin), 2, 1, 20}, // only the first record of a batch can hold it back
	} {
		before := s
		n, err := s.Next(step.b, step.term)
		if errors.Is(err, ErrNotNext) {
			if n = -1; s != before {
				t.Errorf("step %d: dropped, but changed to %+v", i, s)
			}
		} else if err != nil {
			t.Errorf("step %d: %v", i, err)
		}
		if n != step.counts || s.End != step.end || err == nil && s.Holding() != (n == 0) {
			t.Errorf("step %d: %d batches count, %v; the log ends at %d, holding: %v", i, n, err, s.End, s.Holding())
		}
	}
}

func TestSequenceTakesExactlyOneBatchFromAnEntry(t *testing.T) {
	good := controlBatch(t, 0, 1, &LeaderChange{LeaderID: 1})
	var s Sequence
	got, n, err := s.NextIn(append(slices.Clone(good), 0), 1)
	if !errors.Is(err, ErrNotNext) || n != 0 || !bytes.Equal(got, good) {
		t.Error("with a byte after it:", got, n, err)
	}
	if _, n, err := s.NextIn(good[:len(good)-1], 1); err == nil || errors.Is(err, ErrNotNext) || n != 0 {
		t.Error("without its last byte:", n, err)
	}
	if s != (Sequence{}) {
		t.Error("moved to", s)
	}
	if got, n, err := s.NextIn(good, 1); err != nil || n != 1 || !bytes.Equal(got, good) {
		t.Error(got, n, err)
	}
	if got, _, err := s.NextIn(good, 1); !errors.Is(err, ErrNotNext) || !bytes.Equal(got, good) {
		t.Error("once more:", got, err)
	}
}
