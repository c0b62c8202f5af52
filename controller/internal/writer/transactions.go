package writer

// An operation counts as a whole or not at all. Mostly, one batch guarantees that. This file turns an
// operation that is too large for one batch into a metadata transaction (KIP-868). The log holds its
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
// The head, the image on which the writer plans, includes the whole transaction from the beginning. If one
// batch is lost, the writer abandons the head as usual, and the next batch makes the log forget the others.
// So there is no AbortTransaction record (docs/design/log-and-writer.md#transactions-count-at-their-end).

import (
	"errors"
	"fmt"
	"time"

	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/records"
)

// maxTransactionBytes limits one metadata transaction: its memory, and the time that other
// operations wait for it.
const maxTransactionBytes = 64 << 20

// transactionBatch is one batch of a metadata transaction, ready to be appended.
type transactionBatch struct {
	batch records.Batch
	// parent is the image before the batch.
	parent *image.Image
	// result is the image after the batch.
	result *image.Image
	// authors is the encoded author of the batch's records.
	authors []byte
	// flight waits for the commit of the batch. Only that of the last batch has the operation.
	flight *flight
}

// prepareTransaction turns an operation that was planned on the head into a metadata transaction, whose
// batches the next calls of Step append. After an error nothing has changed.
func (w *Writer) prepareTransaction(op *Operation, result plan.Result, now time.Time) error {
	level := w.head.MetadataVersion()
	if !level.HasTransactions() {
		return records.ErrBatchFull
	}

	if err := tryReplay(w.head.Edit(), result.Records); err != nil {
		return err
	}

	recs := encloseInTransaction(op.api(), result.Records)
	batches, err := w.splitIntoBatches(recs, level, now)
	if err != nil {
		return err
	}

	w.warnOfLosses(op, op.risksOf(result, w.head))
	accepted := w.cfg.Planned(op.Request, result.Records, w.head)
	accepted()
	by := op.recordStep(result, w.head)
	by.Begin = w.head.EndOffset()
	w.head = w.queueTransaction(batches, recs, by)
	op.end = w.head.EndOffset()

	// Nothing counts before the last batch is committed, so the operation waits for that one.
	last := w.lastFlightOfTransaction()
	last.operations = []*Operation{op}
	last.plannedAt = now
	w.Counters.observeQueueTimes(last)
	last.recordUrgency(op, result)

	w.applySoftState(result, op.end)
	w.cfg.Logger.Info("metadata transaction",
		"operation", op, "offset", batches[0].BaseOffset(), "end", op.end, "batches", len(batches))
	return nil
}

// encloseInTransaction returns the records between a BeginTransaction with this name and an EndTransaction.
func encloseInTransaction(name string, recs []records.Record) []records.Record {
	all := make([]records.Record, 0, len(recs)+2)
	all = append(all, &records.BeginTransaction{Name: &name})
	all = append(all, recs...)
	return append(all, &records.EndTransaction{})
}

// splitIntoBatches distributes records over batches. The first one is the next batch of the log. level is
// the metadata.version before the records.
func (w *Writer) splitIntoBatches(
	recs []records.Record, level records.MetadataVersion, now time.Time,
) ([]records.Batch, error) {
	maxBytes := min(w.cfg.MaxBatch, fullBatchBytes)
	builder := w.newBatch(now)
	var batches []records.Batch
	totalBytes := 0

	for _, r := range recs {
		level = levelFor(r, level)
		version := records.VersionOf(r, level)
		mark := builder.Savepoint()
		err := builder.Add(r, version)

		if belongsInNextBatch(builder, err, maxBytes) {
			builder.Rollback(mark)
			full := builder.Batch()
			batches = append(batches, full)

			totalBytes += len(full)
			if totalBytes > maxTransactionBytes {
				return nil, fmt.Errorf("%w: the change exceeds the limit of %d bytes for a metadata transaction",
					records.ErrBatchFull, maxTransactionBytes)
			}

			// The log takes a batch for the next part only if it has the next offset and the next timestamp.
			builder = records.NewBatchBuilder(full.EndOffset(), full.LeaderEpoch(), full.Timestamp()+1)
			err = builder.Add(r, version)
		}
		if err != nil {
			return nil, err
		}
	}
	return append(batches, builder.Batch()), nil
}

// belongsInNextBatch reports whether the record that was just added to a batch, with the result addErr, is
// too much for it. The first record of a batch never moves on, since the next batch has no more room.
func belongsInNextBatch(builder *records.BatchBuilder, addErr error, maxBytes int) bool {
	if addErr != nil {
		return errors.Is(addErr, records.ErrBatchFull) && builder.Len() > 0
	}
	return builder.Size() > maxBytes && builder.Len() > 1
}

// queueTransaction lines up batches for appendTransactionBatch, and returns the head with all their
// records. recs are those records, and by is their author.
func (w *Writer) queueTransaction(batches []records.Batch, recs []records.Record, by author) *image.Image {
	edit := w.head.Edit()
	for _, batch := range batches {
		count := batch.Count()
		parent := edit.Image()
		for i, r := range recs[:count] {
			edit.Replay(r, batch.BaseOffset()+int64(i))
		}
		edit.Advance(batch.EndOffset(), batch.LeaderEpoch(), batch.Timestamp())
		recs = recs[count:]

		by.Records = count
		w.transaction = append(w.transaction, transactionBatch{
			batch:   batch,
			parent:  parent,
			result:  edit.Image(),
			authors: encodeAuthors([]author{by}),
			flight:  new(flight),
		})
	}
	return edit.Image()
}

// lastFlightOfTransaction returns the flight of the batch with EndTransaction, which must not be appended yet.
func (w *Writer) lastFlightOfTransaction() *flight {
	return w.transaction[len(w.transaction)-1].flight
}

// appendTransactionBatch appends the next batch of the transaction.
func (w *Writer) appendTransactionBatch() {
	next := w.transaction[0]
	w.transaction[0] = transactionBatch{} // It may be large, and the array would keep it in memory.
	w.transaction = w.transaction[1:]
	w.propose(next.batch, next.parent, next.result, next.authors, next.flight)
}

// dropTransaction discards the rest of a transaction, if there is one, and refuses its operation.
func (w *Writer) dropTransaction() {
	if len(w.transaction) == 0 {
		return
	}

	operations := w.lastFlightOfTransaction().operations
	w.transaction = nil
	for _, op := range operations {
		op.finish(errNotActive)
	}
}
