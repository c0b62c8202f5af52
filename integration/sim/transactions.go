package sim

import (
	"yakt/controller/image"
	"yakt/integration/sim/invariant"
	"yakt/records"
)

// A metadata transaction is one operation in several batches. The batches count together or not at
// all, and no other batch is between them. Some simulations have a small limit for batches, so that
// most operations are transactions.

// operation is an operation that the oracle replays.
type operation struct {
	api     string
	client  string
	start   int64 // offset
	created []*records.Topic
	removed map[records.UUID]bool // topics
}

// transaction is a transaction that the oracle has replayed in part.
type transaction struct {
	operation *operation
	term      int32
	before    *image.Image
}

// countCutOff counts unfinished transactions that the batch of an entry replaces.
func (o *oracle) countCutOff(e *entry, whole int) {
	switch {
	case whole == 0 || whole > len(o.held):
	case o.held[0].term == e.term:
		o.w.count("transactions cut off under their leader")
	default:
		o.w.count("transactions cut off by the next leader")
		if first := o.held[0]; o.w.applies != nil && o.w.applies[authorsOf(first.batch, first.authors)[0].Client] != nil {
			o.w.count("applies cut off by a failover")
		}
	}
}

// checkTransaction checks that no other batch is between the batches of a transaction.
func (o *oracle) checkTransaction(e *entry, authors []author) {
	t := o.transaction
	if t == nil {
		return
	}
	if len(authors) != 1 || authors[0].Begin != t.operation.start || e.term != t.term {
		violate(invariant.TransactionsAreWhole,
			"the batch at %d of epoch %d is by %s, expected the transaction of %s from %d in epoch %d to continue",
			e.batch.BaseOffset(), e.term, e.authors, t.operation.api, t.operation.start, t.term)
	}
}

// observeRecord adds a record to its operation. Some records begin or end a transaction.
func (o *oracle) observeRecord(r records.Record, e *entry, op *operation) {
	switch r := r.(type) {
	case *records.Topic:
		op.created = append(op.created, r)
		o.w.histories.names[r.TopicID] = r.Name
	case *records.RemoveTopic:
		op.removed[r.TopicID] = true
	case *records.BeginTransaction:
		if op.start != e.batch.BaseOffset() {
			violate(invariant.TransactionsBeginBatches,
				"the transaction of %s begins at %d, expected the start of its batch, %d",
				op.api, op.start, e.batch.BaseOffset())
		}
		o.transaction = &transaction{operation: op, term: e.term, before: o.head}
	case *records.EndTransaction:
		if e.batch.BaseOffset() > op.start {
			o.w.count("transactions")
		}
		o.transaction = nil
	case *records.AbortTransaction:
		violate(invariant.TransactionsAreWhole,
			"%s at %d aborts a transaction, which some brokers cannot replay", op.api, op.start)
	}
}
