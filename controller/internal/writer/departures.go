package writer

// This file keeps the order in which brokers leave their ISRs, however many steps that takes.
//
// A departure is an operation that takes a broker out of ISRs: a fencing, a shutdown, the registration of the next
// process, an unregistration, or the failure of a log directory. Kafka trusts the last member of an ISR to have all
// acknowledged records. If the steps of two departures took turns, the broker that died first would stay last in some
// ISRs, and lead them later without the records that it lost with its page cache.
//
// So there is one rule: a departure begins only after the one before it has planned its last step. Fencings wait in the
// order of the deaths. Requests wait until no fencing is left, and then run in the order of their arrival. All other
// operations run between the steps.
// See docs/design/broker-liveness.md#one-departure-at-a-time.

import (
	"slices"

	"yakt/controller/plan"
)

// ScheduleFencing is Schedule for an operation that fences a broker. It begins after all earlier fencings have planned
// their last step. Only the run loop may call it.
func (w *Writer) ScheduleFencing(op *Operation) {
	w.setDepartures(append(w.departures, op))
	if w.isCurrentDeparture(op) {
		w.Schedule(op)
	}
}

func (w *Writer) setDepartures(departures []*Operation) {
	w.departures = departures
	w.waitingDepartures.Store(int32(max(len(departures)-1, 0)))
}

// recordLeaving is plan.View.OnLeave. It marks the operation that the round is planning as a departure.
func (r *round) recordLeaving(broker int32) {
	op := r.planning
	if !op.isDeparture {
		op.isDeparture = true
		op.leavingBroker = broker
		op.leavingReplicas, _ = r.view.Image.NumReplicas(broker)
	}
}

// isDeparting is plan.View.Departing.
func (r *round) isDeparting(w *Writer, broker int32) bool {
	if len(w.departures) == 0 || w.isCurrentDeparture(r.planning) {
		return false
	}
	current := w.departures[0]
	return current.isDeparture && current.leavingBroker == broker
}

// isCurrentDeparture reports whether an operation is the one departure that may run now.
func (w *Writer) isCurrentDeparture(op *Operation) bool {
	return len(w.departures) > 0 && w.departures[0] == op
}

// waitsForDepartures reports whether an operation is known to be a departure, and another one comes before it.
func (w *Writer) waitsForDepartures(op *Operation) bool {
	switch {
	case !op.isDeparture || w.isCurrentDeparture(op):
		return false
	case len(w.departures) > 0:
		return true
	}
	return op.Source != ownSource && len(w.requestedDepartures) > 0 && w.requestedDepartures[0] != op
}

// holdDeparture makes an operation that has just left the queue wait for the departures before it. A request waits on
// its connection, so that no later request of its client overtakes it.
func (w *Writer) holdDeparture(op *Operation) {
	if op.Source == ownSource {
		w.setDepartures(append(w.departures, op))
		return
	}

	if !slices.Contains(w.requestedDepartures, op) {
		w.requestedDepartures = append(w.requestedDepartures, op)
	}
	w.mailbox.suspend(op)
}

// endWaitOfDeparture lets the next request try again, if this one has waited and has now been planned or dropped.
func (w *Writer) endWaitOfDeparture(op *Operation) {
	if !op.isDeparture {
		return
	}
	if i := slices.Index(w.requestedDepartures, op); i >= 0 {
		w.requestedDepartures = slices.Delete(w.requestedDepartures, i, i+1)
		w.mailbox.resumeAll()
	}
}

// recordDepartureStep takes a planned step of any operation into account. A departure with further steps holds back all
// others, and its last step lets the next one begin.
func (w *Writer) recordDepartureStep(op *Operation, step plan.Result) {
	w.endWaitOfDeparture(op)

	continues := op.continuesAfter(step)
	switch {
	case continues && op.isDeparture && len(w.departures) == 0:
		w.setDepartures(append(w.departures, op))
		op.Source.Share = ShareSteps // Fencings may wait for it, so it must not take turns with a thousand clients.

	case !continues && w.isCurrentDeparture(op):
		w.setDepartures(slices.Delete(w.departures, 0, 1))
		w.WantLeaders() // Unclean elections have passed the broker over, which may only have lost one of its directories.
		if len(w.departures) > 0 {
			w.Schedule(w.departures[0])
		} else {
			w.mailbox.resumeAll()
		}
	}
}

// isBeingUndone reports whether a departure has changed more partitions than its broker had at the start. Other requests
// then return the broker to ISRs between the steps, as leaders do if it still fetches from them. That could go on for
// ever, so the remaining steps take no turns.
func (op *Operation) isBeingUndone() bool {
	return op.isDeparture && op.earlierChanges[countAll] > op.leavingReplicas
}

// refuseDepartures ends the controller's own departures that wait, and returns the waiting requests to the queue.
// The current departure is in the queue already.
func (w *Writer) refuseDepartures() {
	w.requestedDepartures = nil
	w.mailbox.resumeAll()
	if len(w.departures) == 0 {
		return
	}

	waiting := w.departures[1:]
	w.setDepartures(nil)
	for _, op := range waiting {
		op.finish(errNotActive)
	}
}
