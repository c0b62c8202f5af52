package writer

// This file has what happens between a plan and its response. The writer passes each batch to the log and plans on.
// The operations wait as a flight until the log reports the outcome, which settles the flight.
//
// Responses leave in the order of the flights, since each was planned on the records of the ones before it. For the
// same reason one failed flight makes the writer abandon the head, the image with all proposed records.

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/records"
)

// flight is a group of operations whose responses wait for one event. The event is the commit of
// their batch or, without records, a confirmation of the leadership.
type flight struct {
	operations []*Operation
	// hasBatch says that the flight waits for a commit, and not for a confirmation of the leadership.
	hasBatch bool
	// hasQuickChange says that the flight has a batch, and an operation without steps that took less than slowPlan.
	hasQuickChange bool
	// urgentEnd is the end offset of the last operation that brokers must learn of at once. It is 0 if
	// there is none.
	urgentEnd int64
	// plannedAt is when the round of the operations began. It is zero if the flight comes from no round.
	plannedAt time.Time
	// proposedAt is when the batch went to the log.
	proposedAt time.Time

	// settled says that the log has reported the outcome.
	settled bool
	// err is that outcome. It is nil after a success.
	err error
}

// recordUrgency makes the flight urgent up to the end of an operation, if one of its records is urgent.
func (f *flight) recordUrgency(op *Operation, result plan.Result) {
	for _, r := range result.Records {
		if isUrgent(r, op.Request) {
			f.urgentEnd = op.end
			return
		}
	}
}

// isUrgent reports whether clients wait until the brokers know of a record. They do if it changes a
// broker or a partition, except when a leader changes its own ISR. req is the request that caused the
// record, or nil.
func isUrgent(r records.Record, req kmsg.Request) bool {
	switch r := r.(type) {
	case *records.PartitionChange:
		_, byLeader := req.(*kmsg.AlterPartitionRequest)
		return !byLeader || r.Leader != records.LeaderUnchanged
	case *records.RegisterBroker, *records.BrokerRegistrationChange, *records.UnregisterBroker:
		return true
	}
	return false
}

// appendBatch moves the head to the end of a batch, and proposes the batch. parent is the image on which
// it was planned. The head already has its records, unless they are control records.
func (w *Writer) appendBatch(batch records.Batch, parent *image.Image, authors []byte, f *flight) {
	if batch.Control() {
		w.head = replay(parent, batch)
	} else {
		edit := w.head.Edit()
		edit.Advance(batch.EndOffset(), batch.LeaderEpoch(), batch.Timestamp())
		w.head = edit.Image()
	}
	w.propose(batch, parent, w.head, authors, f)
}

// propose passes the batch of a flight to the log. parent and result are the images before and after it.
func (w *Writer) propose(batch records.Batch, parent, result *image.Image, authors []byte, f *flight) {
	f.hasBatch = true
	w.flights = append(w.flights, f)
	w.recordTimestamp(batch.Timestamp())
	w.lastProposedAt = w.cfg.Clock()
	f.proposedAt = w.lastProposedAt

	// The publisher comes first, so that it knows the batch by the time that the log applies it.
	w.publisher.propose(proposal{
		base:   batch.BaseOffset(),
		epoch:  batch.LeaderEpoch(),
		length: len(batch),
		crc:    batch.CRC(),
		parent: parent,
		result: result,
	})
	w.log.Append(batch, authors, w.settleCallback(f))
}

// settleCallback returns the function by which the log reports the outcome of a flight. It runs on a
// goroutine of the log, and passes the outcome to the run loop.
func (w *Writer) settleCallback(f *flight) func(error) {
	return func(err error) {
		// This does not wait for the run loop, which may be busy with the plan of the next step.
		if err == nil && f.urgentEnd > 0 {
			w.cfg.Hurry(f.urgentEnd)
		}
		w.Post(func() { w.settle(f, err) })
	}
}

// verifyCallback is settleCallback for a confirmation of leadership. The confirmation counts only in
// the term in which the responses were planned. This node may have lost the leadership and won it
// again before the writer noticed. Another leader may have written in between.
func (w *Writer) verifyCallback(f *flight) func(error) {
	settle := w.settleCallback(f)
	plannedIn := w.term
	return func(err error) {
		term, leading := w.log.Leading()
		leadsSameTerm := leading && term == plannedIn
		if err == nil && !leadsSameTerm {
			err = errNotActive
		}
		settle(err)
	}
}

// settle records the outcome of a flight and releases all responses that no longer wait for anything.
func (w *Writer) settle(f *flight, err error) {
	f.settled = true
	f.err = err
	if err != nil && !w.abandoning {
		w.abandon()
		w.cfg.Logger.Info("batch lost; uncommitted work abandoned",
			"epoch", w.term, "offset", w.Applied().EndOffset(), "flights", len(w.flights), "err", err)
	}

	for len(w.flights) > 0 && w.flights[0].settled {
		w.finishOldestFlight()
	}

	// Batches that were in flight may have been committed since the head was abandoned, so it is reset again.
	if w.abandoning && len(w.flights) == 0 {
		w.abandoning = false
		w.resetHead()
	}
}

// finishOldestFlight removes the oldest flight, which has settled, and tells its operations the outcome.
func (w *Writer) finishOldestFlight() {
	oldest := w.flights[0]
	w.flights[0] = nil // Its requests and responses may be large, and the array would keep them in memory.
	w.flights = w.flights[1:]

	// A batch counts only at the offset for which it was planned, so its commit vouches for its responses. A
	// confirmation of the leadership does not: those responses may rest on records that were lost.
	if oldest.err == nil && w.abandoning && !oldest.hasBatch {
		oldest.err = errAbandoned
	}

	now := w.cfg.Clock()
	if oldest.err == nil && oldest.hasBatch {
		w.commits.observe(now.Sub(oldest.proposedAt), now)
	}

	w.Counters.observeProcessingTimes(oldest, now)
	for _, op := range oldest.operations {
		w.reportOwnOperation(op)
		op.finish(oldest.err)
	}
}

// abandon discards all planned work that is not committed. If there are flights, the writer plans
// nothing until they have settled.
func (w *Writer) abandon() {
	w.dropTransaction()
	w.abandoning = len(w.flights) > 0
	w.publisher.abandon()
	w.resetHead()

	// Elections of partition leaders may be among the lost records, or among those of the previous controller.
	w.search.wanted = true
}

// abandonOnce is abandon, unless the writer is already waiting for the flights of an abandoned head.
func (w *Writer) abandonOnce() {
	if !w.abandoning {
		w.abandon()
	}
}

// resetHead lets the head continue from the applied image. On a standby the head is empty, because
// an old image would keep old metadata in memory.
func (w *Writer) resetHead() {
	w.headResets++
	if w.term == 0 {
		w.head = new(image.Image)
		return
	}
	w.head = w.Applied()
}
