package raftlog

import (
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"yakt/integration/harness/testenv"
	"yakt/raftlog/internal/contact"
	"yakt/records"
)

// simpleOffsets is a slow model of offsets. It keeps every batch.
type simpleOffsets struct {
	start, end int64
	base       int32 // epoch below start
	batches    []records.Batch
	indexes    []uint64
}

func (d *simpleOffsets) epochEnd(epoch int32) (found int32, end int64, ok bool) {
	if d.start > 0 && d.base <= epoch {
		found, end, ok = d.base, d.start, true
	}
	for _, b := range d.batches {
		if b.BaseOffset() >= d.start && b.BaseOffset() < d.end && b.LeaderEpoch() <= epoch {
			found, end, ok = b.LeaderEpoch(), b.EndOffset(), true
		}
	}
	return found, end, ok
}

func (d *simpleOffsets) from(offset int64, room int) []uint64 {
	var found []uint64
	for i, b := range d.batches {
		if b.EndOffset() > offset && b.BaseOffset() < d.end && offset < d.end && len(found) < room {
			found = append(found, d.indexes[i])
		}
	}
	return found
}

func TestOffsetsMatchASimpleModel(t *testing.T) {
	seed := testenv.Seed()
	t.Logf("seed %d", seed)
	rng := rand.New(rand.NewPCG(seed, 3))
	for range 8 {
		o, d := &offsets{}, &simpleOffsets{}
		epoch, index := int32(1), uint64(1)
		for range 200 {
			switch rng.IntN(8) {
			case 0:
				epoch += int32(rng.IntN(3))
			case 1: // a snapshot at a visible batch's end
				if n := len(d.batches); n > 0 && d.end > 0 {
					i := rng.IntN(n)
					if b := d.batches[i]; b.EndOffset() > d.start && b.EndOffset() <= d.end {
						id := records.SnapshotID{EndOffset: b.EndOffset(), Epoch: b.LeaderEpoch()}
						o.trim(id, d.indexes[i]+uint64(rng.IntN(2)))
						d.start, d.base = b.EndOffset(), b.LeaderEpoch()
					}
				}
			case 2:
				if n := len(d.batches); n > 0 {
					d.end = d.batches[n-1].EndOffset()
					o.advance(d.end)
				}
			default:
				next := d.end
				if n := len(d.batches); n > 0 {
					next = d.batches[n-1].EndOffset()
				}
				b := records.NewBatchBuilder(next, epoch, 1)
				for range 1 + rng.IntN(3) {
					if err := b.Add(&records.NoOp{}, 0); err != nil {
						t.Fatal(err)
					}
				}
				index += 2 + uint64(rng.IntN(3))
				batch := b.Batch()
				o.add(epoch, batchPosition{offset: batch.BaseOffset(), index: index})
				d.batches, d.indexes = append(d.batches, batch), append(d.indexes, index)
			}
			if start, end := o.bounds(); start != d.start || end != d.end {
				t.Fatalf("%d to %d, expected %d to %d", start, end, d.start, d.end)
			}
			for e := range epoch + 2 {
				f1, e1, ok1 := o.epochEnd(e)
				f2, e2, ok2 := d.epochEnd(e)
				if f1 != f2 || e1 != e2 || ok1 != ok2 {
					t.Fatalf("epoch %d: %d %d %v, expected %d %d %v", e, f1, e1, ok1, f2, e2, ok2)
				}
			}
			offset := d.start - 1 + rng.Int64N(d.end-d.start+3)
			got, next, err := o.indexesFrom(offset, make([]uint64, 0, 4))
			if outside := offset < d.start || offset > d.end; outside != errors.Is(err, ErrOutOfRange) {
				t.Fatal(offset, err)
			} else if outside {
				continue
			}
			if want := d.from(offset, 4); !slices.Equal(got, want) {
				t.Fatalf("from %d: %v, expected %v", offset, got, want)
			}
			if len(got) > 0 {
				i := slices.Index(d.indexes, got[len(got)-1])
				if next != d.batches[i].EndOffset() {
					t.Fatalf("next is %d", next)
				}
			}
		}
	}
}

// TestOlderSnapshotDoesNotMoveTheStartBack prevents that a broker is offered records which the log no longer has.
func TestOlderSnapshotDoesNotMoveTheStartBack(t *testing.T) {
	o := offsetsAfter(records.SnapshotID{EndOffset: 10, Epoch: 2})
	o.trim(records.SnapshotID{EndOffset: 5, Epoch: 1}, 3)
	if start, end := o.bounds(); start != 10 || end != 10 {
		t.Errorf("the log has the offsets from %d to %d", start, end)
	}
	if epoch, end, ok := o.epochEnd(2); epoch != 2 || end != 10 || !ok {
		t.Errorf("the epoch of the snapshot ends at %d of epoch %d: %v", end, epoch, ok)
	}
}

// offsetsWith returns an index that starts after a snapshot of epoch 1 at offset 10. It has one batch of epoch 2 for each
// leader, at the offsets from 10 on and in the entries 20, 22, 24 and so on. None is visible yet.
func offsetsWith(leaders ...int32) *offsets {
	o := offsetsAfter(records.SnapshotID{EndOffset: 10, Epoch: 1})
	for i, leader := range leaders {
		batch := controlBatch(int64(10+i), 2, &records.LeaderChange{LeaderID: leader})
		o.add(2, positionOf(batch, uint64(20+2*i)))
	}
	return o
}

// TestChecksumsDifferOnlyWhereTheLogsDo prevents that a divergence goes unnoticed, or that a sound node is quarantined.
func TestChecksumsDifferOnlyWhereTheLogsDo(t *testing.T) {
	ours, theirs := offsetsWith(1, 1, 1), &offsets{}
	theirs.replace(offsetsWith(1, 2, 1)) // A restart has rebuilt this index.
	ours.advance(13)
	theirs.advance(13)

	for from, same := range map[int64]bool{10: true, 11: false, 12: true} {
		asked := contact.Range{From: from, To: from + 1}
		if got := ours.checksum(asked) == theirs.checksum(asked); got != same {
			t.Errorf("the checksums of offset %d are the same: %v", from, got)
		}
	}
	if epoch, end, ok := theirs.epochEnd(1); epoch != 1 || end != 10 || !ok {
		t.Errorf("the epoch of the snapshot ends at %d of epoch %d: %v", end, epoch, ok)
	}
}

// TestMemberIsNeverAheadOfTheHighWatermark covers batches that are indexed, but that the state machine lacks.
func TestMemberIsNeverAheadOfTheHighWatermark(t *testing.T) {
	o := offsetsWith(1, 1, 1, 1)
	o.advance(12)
	for index, want := range map[uint64]int64{19: 10, 20: 11, 21: 11, 22: 12, 24: 12, 26: 12} {
		if got := o.endAt(index); got != want {
			t.Errorf("a member with entry %d is at offset %d", index, got)
		}
	}
	for index, want := range map[uint64]bool{19: false, 20: true, 21: false, 26: true, 27: false} {
		if got := o.has(index); got != want {
			t.Errorf("entry %d has a batch: %v", index, got)
		}
	}
}
