package writer

// This file has the rounds. A round takes operations from the queue, plans each on top of the ones before it, and
// collects their records in one batch. Its operations then wait together for the log, as a flight (flights.go).
//
// A plan is the pure function that turns an operation into records and a response. The head is the image of the
// metadata with all proposed records, whether they are committed or not.

import (
	"errors"
	"time"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/records"
)

const (
	// fullBatchBytes is the size from which a batch takes no further operation. The batches of a
	// metadata transaction have the same limit.
	fullBatchBytes = 512 << 10

	// maxRound is the time after which a round ends. Then the run loop does its other work, such as
	// fencing silent brokers. A response can wait for the end of two rounds, so this time also limits
	// the delay by slow requests.
	maxRound = 10 * time.Millisecond
)

// round is the work on one batch.
type round struct {
	// now is when the round began. All its plans see this time.
	now time.Time
	// edit is the head with the records of the round so far. Plans read its View, which costs nothing.
	// The next replay changes that view, so nothing may keep it beyond one operation.
	edit *image.Edit
	// replayed has the records in the edit, plan by plan.
	replayed [][]records.Record
	// view is the input of the plans. One serves them all, because they do not keep it.
	view plan.View
	// planning is the operation of the latest plan.
	planning *Operation
	// batch collects the records. It is nil until there are some.
	batch *records.BatchBuilder
	// authors names who caused the records of the batch, in their order.
	authors []author
	// flight collects the operations of the round, including those without records.
	flight *flight
}

// runRound plans waiting operations until a batch is full or the time is over, and appends the batch.
// It returns false if it can plan no operation now.
func (w *Writer) runRound() bool {
	first := w.nextOperation()
	if first == nil {
		return false
	}
	now := w.cfg.Clock()

	if w.yieldsToQuickChange(first, nil) {
		w.postponed = first
		return false
	}

	// Timestamps may return to the clock only while nothing is in flight (timestamps.go). Under steady load
	// that would never be, so the round waits for it.
	if len(w.flights) > 0 {
		w.syncTimestamps()
		if w.clockIsBehind(now) {
			w.postponed = first
			return false
		}
	}

	r := &round{
		now:    now,
		edit:   w.head.Edit(),
		flight: &flight{plannedAt: now},
	}
	w.resetView(r)
	w.fillRound(r, first)
	if len(r.flight.operations) > 0 {
		w.endRound(r)
	}
	return true
}

// resetView gives a round a view with empty caches.
func (w *Writer) resetView(r *round) {
	r.view = w.View(r.now)
	r.view.OnLeave = r.recordLeaving
	r.view.Departing = func(broker int32) bool { return r.isDeparting(w, broker) }
}

// nextOperation takes the operation whose turn it is, or returns nil if none waits. On the way it ends
// the requests whose connection is closed.
func (w *Writer) nextOperation() *Operation {
	if w.postponed != nil {
		op := w.postponed
		w.postponed = nil
		return op
	}

	for {
		op := w.mailbox.next(w.planTime)
		w.planTime = 0
		if op == nil || !op.clientLeft() {
			return op
		}
		w.endWaitOfDeparture(op)
		op.finish(ErrGone)
	}
}

// fillRound plans first and the operations after it, for as long as the round has room and time.
func (w *Writer) fillRound(r *round, first *Operation) {
	planStart := r.now
	for op := first; op != nil; op = w.nextOperation() {
		if w.yieldsToQuickChange(op, r.flight) {
			w.postponed = op
			return
		}

		takesMore := w.planOperation(r, op)

		planEnd := w.cfg.Clock()
		took := planEnd.Sub(planStart)
		planStart = planEnd
		w.planTime += took // A postponed operation is planned twice, and both plans count.
		op.lastPlanTime = took
		if r.batch != nil && took < slowPlan && !op.begun {
			r.flight.hasQuickChange = true
		}

		if !takesMore || planEnd.Sub(r.now) >= maxRound {
			return
		}
	}
}

// planOperation plans an operation in the round, and reports whether the round takes a further one.
// If the records do not fit, the next round plans the operation again. If they do not fit into an
// empty batch either, they become a metadata transaction. So do some changes of credentials (credentials.go) and
// of replicas (plan.ReliesOnHold), because a broker begins a new delta at each transaction.
func (w *Writer) planOperation(r *round, op *Operation) (takesMore bool) {
	if op.Control != nil {
		w.addControlOperation(r, op)
		return false
	}

	// Only its plan shows that a request is a departure. That plan is discarded, and the request is not planned again
	// before its turn.
	var result plan.Result
	if !w.waitsForDepartures(op) {
		result = w.decide(r, op)
	}
	if w.waitsForDepartures(op) && op.refusal == nil {
		w.holdDeparture(op)
		return true
	}

	leaderlessBefore := r.edit.View().NumLeaderless()
	if w.deniesReserve(op, result) {
		op.refusal = ErrDiskFull
		result = plan.Result{}
	}

	result = postponeRemovals(r.edit.View(), result)
	err := w.addToRound(r, op, result)
	if errors.Is(err, records.ErrBatchFull) || errors.Is(err, errNeedsOwnDelta) {
		if len(r.flight.operations) > 0 {
			w.postponed = op
			return false
		}

		// A transaction has flights of its own, so the round stays empty.
		err = w.prepareTransaction(op, result, r.now)
		if err == nil {
			w.search.recordStep(op, result, leaderlessBefore, w.head)
			w.queueNextStep(op, result)
			return false
		}
	}

	if errors.Is(err, errUnreplayable) && !op.fromCaller() && op.OnPanic == nil {
		// Work such as fencing must not be left undone. Let another node take over.
		panic(err)
	}
	if err != nil {
		op.refusal = w.refuseUnwritable(op, len(result.Records), err)
	}

	w.search.recordStep(op, result, leaderlessBefore, r.edit.View())
	w.queueNextStep(op, result)

	// A refused operation joins the flight too. Its refusal may rest on records that are not committed yet.
	op.end = r.edit.View().EndOffset()
	r.flight.recordUrgency(op, result)
	r.flight.operations = append(r.flight.operations, op)

	if result.Rest != nil {
		return false // The batch leaves now, so that its commit overlaps with the plan of the next step.
	}
	return r.batch == nil || r.batch.Size() < fullBatchBytes
}

// addControlOperation makes the control records of an operation the batch of the round. They need a
// batch of their own, so the operation is postponed if the round has one already.
func (w *Writer) addControlOperation(r *round, op *Operation) {
	if r.batch != nil {
		w.postponed = op
		return
	}
	r.batch = w.controlBatch(r.now, op.Control)
	r.flight.operations = append(r.flight.operations, op)
}

// decide runs the plan of an operation on top of the round. It stores the response in the operation,
// and reports a denial or a refusal. The records are not part of the round yet.
func (w *Writer) decide(r *round, op *Operation) plan.Result {
	head := r.edit.View()
	r.planning = op
	r.view.Caller = op.Caller
	r.view.Image = head
	r.view.NextOffset = head.EndOffset()
	r.view.StepRecords = w.stepRecordsOf(op)
	r.view.Tokens = w.tokens.Load()
	r.view.Denied = access.Denial{} // The plan sets it if the caller lacks a permission.

	if !op.begun {
		op.begin = head.EndOffset()
	}
	result := w.tryDecide(r, op)

	LogDenial(w.cfg.Logger, op.Caller, op.api(), r.view.Denied)
	op.response = result.Response
	if result.Refusal != nil {
		w.cfg.Logger.Info("request refused", "operation", op, "err", result.Refusal)
		w.cfg.Refused(op.Caller, op.Request, result.Refusal)
	}
	return result
}

// addToRound adds the records of a plan to the round's batch and image, and applies its soft state.
// After an error none of that has happened.
func (w *Writer) addToRound(r *round, op *Operation, result plan.Result) error {
	if len(result.Records) > 0 {
		if err := w.addRecordsToRound(r, op, result); err != nil {
			return err
		}
	}
	w.applySoftState(result, r.edit.View().EndOffset())
	return nil
}

// addRecordsToRound is addToRound without the soft state.
func (w *Writer) addRecordsToRound(r *round, op *Operation, result plan.Result) error {
	before := r.edit.View()
	followsHold := before.MetadataVersion().HasTransactions() && plan.ReliesOnHold(before, result.Records)
	if followsHold || needsOwnDelta(before, result.Records) {
		return errNeedsOwnDelta
	}
	if r.batch == nil {
		r.batch = w.newBatch(r.now)
	}
	mark := r.batch.Savepoint()
	if err := addRecords(r.batch, before.MetadataVersion(), result.Records, w.cfg.MaxBatch); err != nil {
		return err
	}

	// These read the image without the records, which the replay overwrites. Their effects wait for its success.
	by := op.recordStep(result, before)
	risks := op.risksOf(result, before)
	accepted := w.cfg.Planned(op.Request, result.Records, before)

	if err := r.replay(w.head, result.Records); err != nil {
		r.batch.Rollback(mark)
		return err
	}

	r.authors = append(r.authors, by)
	w.warnOfLosses(op, risks)
	w.warnOfUnshieldedRemoval(op, result.Records)
	accepted()
	return nil
}

// applySoftState applies what a plan changes outside the log: a broker's session, and a client's use
// of its quota. end is the end offset of the plan's records.
func (w *Writer) applySoftState(result plan.Result, end int64) {
	if result.Session != nil {
		w.cfg.ChangeSession(result.Session, end)
	}
	if result.Bucket != nil {
		w.mutations.put(*result.Bucket)
	}
}

// queueNextStep queues the next step of an operation, if it has one. It does not wait for the commit
// of this step. If this one is lost, no later one counts (Operation.decide).
func (w *Writer) queueNextStep(op *Operation, step plan.Result) {
	w.recordDepartureStep(op, step)
	w.cancelReservations(op)
	if !op.continuesAfter(step) {
		return
	}

	w.reserveHolds(op, step.ReservedHolds)
	op.Plan = step.Rest
	op.begun = true
	op.lastStepRecords = len(step.Records)
	op.unsettledSteps++
	if op.isBeingUndone() {
		w.mailbox.pushUrgent(op)
	} else {
		w.mailbox.queueStep(op)
	}
}

// endRound appends the batch of the round, and makes the round's image the head.
//
// Without records, the responses wait until a majority confirms that this node leads. Otherwise a deposed
// leader could answer from old metadata, and clients act on such answers, even on refusals.
func (w *Writer) endRound(r *round) {
	f := r.flight
	w.Counters.observeQueueTimes(f)

	if r.batch == nil || r.batch.Len() == 0 {
		w.flights = append(w.flights, f)
		w.log.Verify(w.verifyCallback(f))
		return
	}

	parent := w.head
	w.head = r.edit.Image()
	w.appendBatch(r.batch.Batch(), parent, encodeAuthors(r.authors), f)
}
