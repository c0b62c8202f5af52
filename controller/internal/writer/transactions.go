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

// piece is one batch of a metadata transaction, with the images before and after it.
type piece struct {
	batch          records.Batch
	parent, result *image.Image
	authors        []byte
	flight         *flight
}

// transact turns an operation that was planned on the head into a metadata transaction. After an
// error nothing has changed.
func (w *Writer) transact(op *Operation, result plan.Result, now time.Time) error {
	level := w.head.MetadataVersion()
	if !level.HasTransactions() {
		return records.ErrBatchFull
	}
	name := op.api()
	all := make([]records.Record, 0, len(result.Records)+2)
	all = append(all, &records.BeginTransaction{Name: &name})
	all = append(all, result.Records...)
	all = append(all, &records.EndTransaction{})
	batches, err := w.split(all, level, now)
	if err != nil {
		return err
	}
	w.warnOfLosses(op, result, w.head)
	by := op.authorOf(result, w.head)
	by.Begin = w.head.EndOffset()
	edit := w.head.Edit()
	for _, b := range batches {
		by.Records = b.Count()
		p := piece{batch: b, parent: edit.Image(), authors: encodeAuthors([]author{by}), flight: new(flight)}
		for i, r := range all[:b.Count()] {
			edit.Replay(r, b.BaseOffset()+int64(i))
		}
		edit.Advance(b.EndOffset(), b.LeaderEpoch(), b.Timestamp())
		p.result = edit.Image()
		w.pieces = append(w.pieces, p)
		all = all[b.Count():]
	}
	last := w.pieces[len(w.pieces)-1].flight
	last.operations, last.planned = []*Operation{op}, now
	w.Counters.planned(last)
	w.head = edit.Image()
	op.end = w.head.EndOffset()
	last.note(op, result)
	w.keep(result, op.end)
	w.cfg.Logger.Info("metadata transaction",
		"operation", op, "offset", batches[0].BaseOffset(), "end", op.end, "batches", len(batches))
	return nil
}

// split distributes records over batches. The first one is the next batch of the log.
func (w *Writer) split(rs []records.Record, level records.MetadataVersion, now time.Time) ([]records.Batch, error) {
	limit := min(w.cfg.MaxBatch, sealBytes)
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

// appendPiece appends the next batch of the transaction.
func (w *Writer) appendPiece() {
	p := w.pieces[0]
	w.pieces[0] = piece{} // it may be large
	w.pieces = w.pieces[1:]
	w.propose(p.batch, p.parent, p.result, p.authors, p.flight)
}

// dropPieces discards the rest of a transaction and refuses its operation.
func (w *Writer) dropPieces() {
	if len(w.pieces) == 0 {
		return
	}
	operations := w.pieces[len(w.pieces)-1].flight.operations
	w.pieces = nil
	for _, op := range operations {
		op.finish(errNotActive)
	}
}
