package writer

// This file begins and ends a term, the leader epoch in which this node is the active controller. Raft's election
// alone is not enough for that: the writer plans operations only after its activation.
//
// The head is the image of the metadata with all proposed records. A flight is a group of operations that wait for
// the log.

import (
	"fmt"

	"yakt/controller/plan"
	"yakt/records"
)

// Activate begins the term for which this node is elected, in three steps:
//
//  1. The log applies everything that earlier leaders have committed, so that no plan misses any of it.
//  2. The writer opens the epoch with the control records that openingRecords returns.
//  3. The records of plan.Activation follow, such as the first ones of a new cluster.
//
// The writer plans operations once all that is committed. It calls done then, or after a failure,
// unless the term has ended before.
func (w *Writer) Activate(term int32, openingRecords func() []records.ControlRecord, done func(error)) {
	w.term = term

	endActivation := func(outcome Outcome) {
		if w.term != term {
			return
		}
		if outcome.Err == nil {
			w.active = true
		} else {
			w.term = 0
		}
		done(outcome.Err)
	}

	afterBarrier := func(err error) {
		switch {
		case err != nil:
			endActivation(Outcome{Err: err})
		case len(w.flights) > 0:
			endActivation(Outcome{Err: errUnsettled})
		case w.term == term:
			w.openEpoch(openingRecords, endActivation)
		}
	}

	w.log.Barrier(func(err error) {
		w.Post(func() { afterBarrier(err) })
	})
}

// openEpoch appends the first batch of the epoch, and a second one if the activation has records. It
// calls endActivation for each failure, and for the commit of the last batch.
func (w *Writer) openEpoch(openingRecords func() []records.ControlRecord, endActivation func(Outcome)) {
	w.abandon() // This moves the head to the applied image, and asks for a search for partition leaders.
	now := w.cfg.Clock()

	leaderChange := &Operation{Name: "LeaderChange", Done: endActivation}
	batch := w.controlBatch(now, openingRecords())
	w.appendBatch(batch.Batch(), w.head, nil, &flight{operations: []*Operation{leaderChange}})

	view := w.View(now)
	activationRecords := plan.Activation(&view).Records
	if len(activationRecords) == 0 {
		return
	}

	// With a second batch, the commit of the first no longer completes the activation. Its failure still ends it.
	leaderChange.Done = func(outcome Outcome) {
		if outcome.Err != nil {
			endActivation(outcome)
		}
	}
	w.appendOwnRecords(&Operation{Name: "Activation", Done: endActivation}, activationRecords)
}

// appendOwnRecords appends records of the controller's own as one batch, without the queue and a round.
// It panics if they cannot be encoded.
func (w *Writer) appendOwnRecords(op *Operation, recs []records.Record) {
	parent := w.head
	batch := w.newBatch(w.cfg.Clock())
	if err := addRecords(batch, parent.MetadataVersion(), recs, records.MaxBatchBytes); err != nil {
		panic(fmt.Sprintf("controller: records of %s: %v", op.api(), err))
	}

	edit := parent.Edit()
	for i, r := range recs {
		edit.Replay(r, parent.EndOffset()+int64(i))
	}
	w.head = edit.Image()

	authors := encodeAuthors([]author{op.author(len(recs))})
	w.appendBatch(batch.Batch(), parent, authors, &flight{operations: []*Operation{op}})
}

// StandDown ends the term. Waiting operations fail now, and those in flight end when the log reports
// the outcome of their batch.
func (w *Writer) StandDown() {
	w.active = false
	w.term = 0
	w.refuseWaiting()
	w.abandon()
}

// Term returns the term from the call of Activate on, and 0 on a standby.
func (w *Writer) Term() int32 { return w.term }

// Active reports whether the writer plans operations.
func (w *Writer) Active() bool { return w.active }

// Idle reports whether the writer is active and has nothing left to do.
func (w *Writer) Idle() bool {
	searchPending := w.search.wanted || w.search.running
	if !w.active || searchPending {
		return false
	}
	return len(w.flights) == 0 && w.Waiting() == 0
}
