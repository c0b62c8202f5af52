package writer

// This file keeps a bug in the plan of one request from ending the controller. A plan is the pure function that turns
// a request into records and a response, and the plans of a round fill one batch.

import "yakt/controller/plan"

// tryDecide plans the next step of an operation. If the plan of a caller's request panics, the
// request is refused and the round goes on. Otherwise a client that repeats its request would end
// each controller in turn. So would a background task, which sets Operation.OnPanic.
//
// This is safe because a plan changes nothing. Its records, its change of a session and its use of a
// quota are all in the result, which a panic discards. The operation then ends like any refused one,
// so its callback releases what it holds.
//
// Two kinds of panic still end the process:
//
//   - One in the controller's own operations without OnPanic. A controller that cannot fence a broker must
//     make way for another one, and nobody would get the refusal.
//   - One after the plan, while its records join the batch and the head. Those may be half changed
//     then, and all later plans would build on them.
func (w *Writer) tryDecide(r *round, op *Operation) plan.Result {
	if op.OnPanic != nil || (op.fromCaller() && w.cfg.OnPanic != nil) {
		defer w.refuseAfterPanic(r, op)
	}
	return op.decide(&r.view)
}

// refuseAfterPanic recovers from the panic of a plan, if there is one. It must be deferred directly.
func (w *Writer) refuseAfterPanic(r *round, op *Operation) {
	value := recover()
	if value == nil {
		return
	}

	if op.OnPanic != nil {
		op.OnPanic(value)
	} else {
		w.cfg.OnPanic(op.api(), op.Caller.Principal, op.Caller.Host, value)
	}
	op.refusal = ErrPanicked

	// The plans of a round share the caches of the view, and this one may have left them half built.
	w.resetView(r)
}
