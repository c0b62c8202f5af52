package writer

import (
	"fmt"
	"maps"

	"yakt/controller/plan"
	"yakt/records"
)

// Activate begins the term for which this node is elected, in three steps:
//
//  1. The log applies everything that earlier leaders have committed.
//  2. The control records of opening open the epoch.
//  3. In a new cluster, the first records follow.
//
// The writer plans operations once all that is committed. It calls done then, or after a failure,
// unless the term has ended before.
func (w *Writer) Activate(term int32, opening func() []records.ControlRecord, done func(error)) {
	w.term = term
	end := func(o Outcome) {
		if w.term != term {
			return
		}
		if o.Err == nil {
			w.active = true
		} else {
			w.term = 0
		}
		done(o.Err)
	}
	w.log.Barrier(func(err error) {
		w.Post(func() {
			if err == nil && len(w.flights) > 0 {
				err = errUnsettled
			}
			if err != nil {
				end(Outcome{Err: err})
			} else if w.term == term {
				w.openEpoch(opening, end)
			}
		})
	})
}

// openEpoch appends the first batches of the epoch. It calls end for each failure, and for the commit
// of the last one.
func (w *Writer) openEpoch(opening func() []records.ControlRecord, end func(Outcome)) {
	w.abandon()
	now := w.cfg.Clock()
	leaderChange := &Operation{Name: "LeaderChange", Done: end}
	b := w.controlBatch(now, opening())
	w.append(b.Batch(), w.head, nil, &flight{operations: []*Operation{leaderChange}})

	view := w.View(now)
	if first := plan.Activation(&view).Records; len(first) > 0 {
		leaderChange.Done = func(o Outcome) {
			if o.Err != nil {
				end(o)
			}
		}
		w.appendOwnRecords(&Operation{Name: "Activation", Done: end}, first)
	}
}

// appendOwnRecords appends records of the controller's own as one batch.
func (w *Writer) appendOwnRecords(op *Operation, rs []records.Record) {
	parent := w.head
	b := w.newBatch(w.cfg.Clock())
	if err := w.add(b, parent.MetadataVersion(), rs, records.MaxBatchBytes); err != nil {
		panic(fmt.Sprintf("controller: records of %s: %v", op.api(), err))
	}
	edit := parent.Edit()
	for i, r := range rs {
		edit.Replay(r, parent.EndOffset()+int64(i))
	}
	w.head = edit.Image()
	w.append(b.Batch(), parent, encodeAuthors([]author{op.author(len(rs))}), &flight{operations: []*Operation{op}})
}

// StandDown ends the term. Waiting operations fail now, and those in flight end when their batch
// settles.
func (w *Writer) StandDown() {
	w.active, w.term = false, 0
	w.refuseWaiting()
	w.abandon()
}

// Term returns the term from the call of Activate on, and 0 on a standby.
func (w *Writer) Term() int32 { return w.term }

// Active reports whether the writer plans operations.
func (w *Writer) Active() bool { return w.active }

// Idle reports whether the writer is active and has nothing left to do.
func (w *Writer) Idle() bool {
	return w.active && !w.search.wanted && !w.search.running && len(w.flights) == 0 && w.Waiting() == 0
}

// mutationBuckets holds the soft state of the quotas on metadata changes (KIP-599). Only the run
// loop uses it. After a change of the leadership, the new leader starts with full buckets.
type mutationBuckets struct {
	byKey map[string]plan.MutationBucket
	limit int // put removes full buckets when there are so many
}

func newMutationBuckets() mutationBuckets {
	return mutationBuckets{byKey: map[string]plan.MutationBucket{}, limit: 1000}
}

// put replaces a bucket. Clients choose their ids, so put removes the buckets that are full again.
func (b *mutationBuckets) put(bucket plan.MutationBucket) {
	b.byKey[bucket.Key] = bucket
	if len(b.byKey) < b.limit {
		return
	}
	maps.DeleteFunc(b.byKey, func(_ string, old plan.MutationBucket) bool { return !old.Full.After(bucket.Time) })
	b.limit = max(1000, 2*len(b.byKey))
}
