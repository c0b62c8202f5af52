package records

import (
	"strings"
	"testing"
)

// A batch stays in memory for long. It must not keep the memory of an operation that did not fit.
func TestRollbackFreesMemory(t *testing.T) {
	b := NewBatchBuilder(7, 1, 1000)
	value := strings.Repeat("x", 32000)
	r := &Config{ResourceType: 4, Name: "a", Value: &value}
	small := "kept"
	if err := b.Add(&Config{ResourceType: 4, Name: "a", Value: &small}, 0); err != nil {
		t.Fatal(err)
	}
	mark := b.Savepoint()
	for range 100 {
		if err := b.Add(r, 0); err != nil {
			t.Fatal(err)
		}
	}
	b.Rollback(mark)
	if b.Len() != 1 || cap(b.buf) > maxUnusedBytes {
		t.Errorf("%d records in %d bytes", b.Len(), cap(b.buf))
	}
	if err := b.Add(r, 0); err != nil {
		t.Fatal(err)
	}
	batch := b.Batch()
	if err := batch.Check(); err != nil || batch.Count() != 2 || len(batch) != b.Size() {
		t.Errorf("%v, %d records", err, batch.Count())
	}
}

func TestBatchBuilderRefusesWrongRecords(t *testing.T) {
	b := NewBatchBuilder(7, 1, 99)
	if b.Batch() != nil || b.Len() != 0 {
		t.Error("an empty builder returns a batch")
	}
	if err := b.Add(&NoOp{}, 1); err == nil {
		t.Error("accepted version 1 of NoOpRecord")
	}
	value := strings.Repeat("v", maxStringBytes)
	record := &Config{ResourceType: 2, Name: "n", Value: &value}
	var err error
	for err == nil {
		err = b.Add(record, 0)
	}
	if err != ErrBatchFull {
		t.Fatal(err)
	}
	if err := b.AddControl(&SnapshotFooter{}); err == nil {
		t.Error("accepted a control record in a data batch")
	}
	n, size := b.Len(), b.Size()
	batch := b.Batch()
	if len(batch) != size || batch.Count() != n || size > MaxBatchBytes || size < MaxBatchBytes-2*maxStringBytes {
		t.Errorf("%d bytes, %d records", len(batch), batch.Count())
	}
	if err := batch.Check(); err != nil {
		t.Error(err)
	}
	if b.Add(&NoOp{}, 0) == nil {
		t.Error("accepted a record in a sealed batch")
	}
	if batch.BaseOffset() != 7 || batch.EndOffset() != 7+int64(n) {
		t.Errorf("offsets from %d to %d", batch.BaseOffset(), batch.EndOffset())
	}
	if batch.Timestamp() != 99 || batch.LeaderEpoch() != 1 || batch.Control() {
		t.Errorf("timestamp %d, epoch %d", batch.Timestamp(), batch.LeaderEpoch())
	}
}
