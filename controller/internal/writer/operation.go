package writer

import (
	"context"
	"log/slog"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/internal/fair"
	"yakt/controller/plan"
	"yakt/records"
)

// Operation is one decision: a request, or work that the controller does by itself. Large work
// takes several steps, and each step is planned on its own. Only the run loop changes an
// operation.
type Operation struct {
	Ctx     context.Context // ends with the client's connection; nil for the controller's own work
	Caller  access.Caller
	Source  fair.Source // whose turns it takes in the queue
	Arrived time.Time   // zero: its wait does not count in the metrics

	// An operation has either a Request of Kafka's protocol with Decide, or a Name with Plan or Control.
	Request kmsg.Request
	Decide  func(*plan.View, kmsg.Request) plan.Result
	Name    string                       // for logs and authors
	Plan    func(*plan.View) plan.Result // also of the later steps of a request
	Control []records.ControlRecord      // to write instead of planning anything

	Done func(Outcome) // called exactly once; may be nil

	response       kmsg.Response
	begun          bool            // the first step is planned
	end            int64           // end offset of the first image that has its records
	refusal        *plan.Refusal   // It is set if the plan has panicked, or its records could not be written.
	unsettledSteps int             // steps that have not settled, without the latest one
	firstErr       error           // of the first step that failed
	earlierChanges partitionCounts // by the steps before the last one

	fromSlowClient bool // the latest plan for its client or connection was slow, see mustWait
}

// Outcome is how an operation has ended.
type Outcome struct {
	Response kmsg.Response // of its last plan
	End      int64         // end offset of the first image that has its records
	Err      error         // nil: everything that the response depends on is committed
}

// decide plans the next step.
func (op *Operation) decide(v *plan.View) plan.Result {
	if op.Plan != nil {
		return op.Plan(v)
	}
	return op.Decide(v, op.Request)
}

// fromCaller reports whether the operation is somebody's request, and not the controller's own work.
func (op *Operation) fromCaller() bool { return op.Ctx != nil }

// clientLeft reports whether the client left before the writer began with its request. Later steps go on
// without the client, because a part of the work may be harmful.
func (op *Operation) clientLeft() bool { return !op.begun && op.Ctx != nil && op.Ctx.Err() != nil }

// finish ends one step. The call for the last step calls Done, and reports the first
// failure of any step. After a loss of leadership, the call for a waiting step can come before the
// calls for steps in flight.
func (op *Operation) finish(err error) {
	if op.firstErr == nil {
		op.firstErr = err
	}
	if op.unsettledSteps > 0 {
		op.unsettledSteps--
		return
	}
	err = op.firstErr
	if err == nil && op.refusal != nil {
		err = op.refusal
	}
	if op.Done != nil {
		op.Done(Outcome{Response: op.response, End: op.end, Err: err})
	}
}

// api returns the name of the request, or of the operation if there is no request.
func (op *Operation) api() string {
	if op.Request == nil {
		return op.Name
	}
	return kmsg.NameForKey(op.Request.Key())
}

// LogValue implements slog.LogValuer. The value names the operation and the principal.
func (op *Operation) LogValue() slog.Value {
	if op.Caller.Principal == "" {
		return slog.StringValue(op.api())
	}
	return slog.StringValue(op.api() + " by " + op.Caller.Principal)
}
