package writer

// This file tracks the holds of min.insync.replicas that operations have reserved for their next step (plan.Result.ReservedHolds).

import "yakt/records"

// reserveHolds reserves the holds of some topics for an operation whose next step is about to be queued.
func (w *Writer) reserveHolds(op *Operation, topics []records.UUID) {
	op.reservedHolds = topics
	for _, id := range topics {
		w.reservedHolds[id]++
	}
}

// cancelReservations undoes reserveHolds, once that step has been planned.
func (w *Writer) cancelReservations(op *Operation) {
	for _, id := range op.reservedHolds {
		w.reservedHolds[id]--
		if w.reservedHolds[id] == 0 {
			delete(w.reservedHolds, id)
		}
	}
	op.reservedHolds = nil
}
