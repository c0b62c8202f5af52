package writer

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/records"
)

// TestPlannedIsToldOfTransactions changes an ISR in a metadata transaction. The balancer learns of such a change only
// through Config.Planned, and would otherwise trust the new ISR at once.
func TestPlannedIsToldOfTransactions(t *testing.T) {
	w := newWriter()
	w.term = 1
	w.cfg.MaxBatch = records.MaxBatchBytes

	id := records.UUID{15: 1}
	level := &records.FeatureLevel{Name: records.FeatureMetadataVersion, Level: int16(records.DefaultMetadataVersion)}
	w.head = replay(w.head, batchOf(t, 0, level))
	w.head = replay(w.head, batchOf(t, 1,
		&records.Topic{Name: "orders", TopicID: id},
		&records.Partition{TopicID: id, Replicas: []int32{1, 2, 3}, ISR: []int32{1, 2}, Leader: 1,
			Directories: make([]records.UUID, 3)},
	))
	head := w.head

	change := records.NewPartitionChange(id, 0)
	change.ISR = []int32{1, 2, 3}
	result := plan.Result{Records: []records.Record{change}}
	op := &Operation{Request: kmsg.NewPtrAlterPartitionRequest()}

	calls := 0
	w.cfg.Planned = func(req kmsg.Request, recs []records.Record, before *image.Image) func() {
		if req != op.Request || !slices.Equal(recs, result.Records) {
			t.Errorf("Planned got a %T with %d records, want the operation's request and its one record", req, len(recs))
		}
		if before != head {
			t.Error("Planned did not get the head from before the transaction")
		}
		return func() { calls++ }
	}

	if err := w.prepareTransaction(op, result, time.UnixMilli(1_700_000_000_000)); err != nil {
		t.Fatal(err)
	}
	if calls != 1 {
		t.Errorf("the records were accepted %d times, want once", calls)
	}
}
