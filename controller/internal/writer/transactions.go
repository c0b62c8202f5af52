package writer

import (
	"errors"
	"fmt"
	"time"

	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/records"
)

// An operation counts as a whole or not at all. Mostly, one batch guarantees that. An operation
// that is too large for one batch becomes a metadata transaction (KIP-868). The log holds its
// batches back until the last one is committed.
//
//	… │ Begin r r r │ r r r r │ r r r r │ r End │ …
//	  ▲ end of the log until the last commit      ▲ end of the log from then on
//
// BeginTransaction is the first record of the operation and of a batch. The operation was planned
// for this offset, and it may be in the records, for example as a broker's epoch.
//
// The writer builds all batches before it appends the first one, so that it can still refuse the
// operation as a whole. Then it appends them back to back.
//
// The head includes the whole transaction from the beginning. If one batch is lost, the writer
// abandons the head as usual, and the next batch makes the log forget the others. So there is no
// AbortTransaction record (docs/decisions/0014-transactions-count-at-their-end.md).

// MaxTransactionBytes limits one metadata transaction: its memory, and the time that other
// operations wait for it.
const MaxTransactionBytes = 64 << 20

// transactionBatch is one batch of a metadata transaction, with the images before and after it.
type transactionBatch struct {
	batch          records.Batch
	parent, result *image.Image
	authors        []byte
	flight         *flight
}

// prepareTransaction turns an operation that was planned on the head into a metadata transaction. After an
// error nothing has changed.
func (w *Writer) prepareTransaction(op *Operation, result plan.Result, now time.Time) error {
	level := w.head.MetadataVersion()
	if !level.HasTransactions() {
		return records.ErrBatchFull
	}
	name := op.api()
	all := make([]records.Record, 0, len(result.Records)+2)
	all = append(all, &records.BeginTransaction{Name: &name})
	all = append(all, result.Records...)
	all = append(all, &records.EndTransaction{})
	batches, err := w.splitIntoBatches(all, level, now)
	if err != nil {
		return err
	}
	w.warnOfLosses(op, result, w.head)
	by := op.noteStep(result, w.head)
	by.Begin = w.head.EndOffset()
	edit := w.head.Edit()
	for _, b := range batches {
		by.Records = b.Count()
		p := transactionBatch{batch: b, parent: edit.Image(), authors: encodeAuthors([]author{by}), flight: new(flight)}
		for i, r := range all[:b.Count()] {
			edit.Replay(r, b.BaseOffset()+int64(i))
		}
		edit.Advance(b.EndOffset(), b.LeaderEpoch(), b.Timestamp())
		p.result = edit.Image()
		w.transaction = append(w.transaction, p)
		all = all[b.Count():]
	}
	last := w.transaction[len(w.transaction)-1].flight
	last.operations, last.plannedAt = []*Operation{op}, now
	w.Counters.observeQueueTimes(last)
	w.head = edit.Image()
	op.end = w.head.EndOffset()
	last.noteUrgency(op, result)
	w.applySoftState(result, op.end)
	w.cfg.Logger.Info("metadata transaction",
		"operation", op, "offset", batches[0].BaseOffset(), "end", op.end, "batches", len(batches))
	return nil
}

// splitIntoBatches distributes records over batches. The first one is the next batch of the log.
func (w *Writer) splitIntoBatches(rs []records.Record, level records.MetadataVersion, now time.Time) ([]records.Batch, error) {
	limit := min(w.cfg.MaxBatch, fullBatchBytes)
	b := w.newBatch(now)
	var batches []records.Batch
	bytes := 0
	for _, r := range rs {
		level = levelFor(r, level)
		mark := b.Mark()
		err := b.Add(r, records.VersionOf(r, level))
		if err == nil && b.Size() > limit && b.Len() > 1 || errors.Is(err, records.ErrBatchFull) && b.Len() > 0 {
			b.Rollback(mark)
			done := b.Batch()
			batches = append(batches, done)
			bytes += len(done)
			if bytes > MaxTransactionBytes {
				return nil, fmt.Errorf("%w: a metadata transaction has at most %d bytes",
					records.ErrBatchFull, MaxTransactionBytes)
			}
			b = records.NewBatchBuilder(done.EndOffset(), done.LeaderEpoch(), done.Timestamp()+1)
			err = b.Add(r, records.VersionOf(r, level))
		}
		if err != nil {
			return nil, err
		}
	}
	return append(batches, b.Batch()), nil
}

// appendTransactionBatch appends the next batch of the transaction.
func (w *Writer) appendTransactionBatch() {
	p := w.transaction[0]
	w.transaction[0] = transactionBatch{} // it may be large
	w.transaction = w.transaction[1:]
	w.propose(p.batch, p.parent, p.result, p.authors, p.flight)
}

// dropTransaction discards the rest of a transaction and refuses its operation.
func (w *Writer) dropTransaction() {
	if len(w.transaction) == 0 {
		return
	}
	operations := w.transaction[len(w.transaction)-1].flight.operations
	w.transaction = nil
	for _, op := range operations {
		op.finish(errNotActive)
	}
}
