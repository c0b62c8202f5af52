package raftlog

import (
	"slices"
	"testing"
	"testing/synctest"

	"yakt/records"
)

// storedAfter returns the offsets of the batches that ReadStored calls committed, and those of the others.
func storedAfter(t *testing.T, l *Log, position records.SnapshotID) (committed, others []int64) {
	t.Helper()
	err := l.ReadStored(position, func(b records.Batch, isCommitted bool) error {
		if isCommitted {
			committed = append(committed, b.BaseOffset())
		} else {
			others = append(others, b.BaseOffset())
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return committed, others
}

func TestNodeWithoutALeaderReadsWhatItHasNotApplied(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, l := three(t)
		snapshot := l.snapshot()
		l.set("a", "committed")
		applied := records.SnapshotID{EndOffset: l.EndOffset(), Epoch: snapshot.Epoch}
		c.stop(1)
		c.stop(2)

		before := l.StoredVersion()
		whole, unfinished := l.batch("a", "uncommitted"), l.part("b", true, false)
		for _, b := range []records.Batch{whole, unfinished} {
			l.Append(b, nil, func(error) {})
		}
		synctest.Wait()
		if l.StoredVersion() == before {
			t.Error("new entries have left the version as it was")
		}

		wantOthers := []int64{whole.BaseOffset(), unfinished.BaseOffset()}
		if committed, others := storedAfter(t, l.Log, applied); len(committed) > 0 || !slices.Equal(others, wantOthers) {
			t.Errorf("while it runs: committed %v and others %v, want none and %v", committed, others, wantOthers)
		}

		c.stop(0)
		var committed, others []int64
		_, err := c.tryStart(0, func(config *Config) {
			config.Opened = func(opening *Log) { committed, others = storedAfter(t, opening, snapshot) }
		})
		if err != nil {
			t.Fatal(err)
		}
		if !slices.Equal(committed, []int64{snapshot.EndOffset}) || !slices.Equal(others, wantOthers) {
			t.Errorf("at its start: committed %v and others %v, want [%d] and %v", committed, others, snapshot.EndOffset, wantOthers)
		}
	})
}
