package writer

import (
	"context"
	"log/slog"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/internal/writer/fair"
	"yakt/controller/plan"
	"yakt/records"
)

// Operation is one piece of work for the writer: a request, or work that the controller does by
// itself. It waits in the queue, gets its records and its response from a plan, and ends once the log
// has committed them or has failed to. Only the run loop changes an operation.
//
// Large work takes several steps. The plan of one step returns that of the next (plan.Result.Rest), and
// the same Operation goes through the queue again (docs/design/log-and-writer.md#steps-are-pipelined).
//
// An operation has either a Request with Decide, or a Name with Plan or Control.
type Operation struct {
	// Ctx ends with the client's connection. It is nil for the controller's own work.
	Ctx    context.Context
	Caller access.Caller
	// Source says whose turns the operation takes in the queue.
	Source fair.Source
	// Arrived is when the request came in. If it is zero, the wait in the queue does not count in the metrics.
	Arrived time.Time

	// Request is a request of Kafka's protocol.
	Request kmsg.Request
	// Decide plans the first step of the Request.
	Decide func(*plan.View, kmsg.Request) plan.Result
	// Name stands for an operation without a Request, in logs and as the author of its records.
	Name string
	// Plan plans the next step. The writer also sets it, for the later steps of any operation.
	Plan func(*plan.View) plan.Result
	// Control has control records, which the writer appends instead of planning anything.
	Control []records.ControlRecord

	// Done is called exactly once, when the last step has ended. It may be nil.
	Done func(Outcome)
	// OnPanic is told when the plan of one of the controller's own operations panics, which is then refused like a caller's
	// request. With nil, that ends the process.
	OnPanic func(value any)

	// response is that of the latest plan.
	response kmsg.Response
	// begun says that the first of several steps is planned, so that a part of the work may be done.
	begun bool
	// begin is the end offset of the image on which the first step was planned.
	begin int64
	// end is the end offset of the first image that has the records of the latest step.
	end int64
	// refusal is set if the plan has panicked, or its records could not be written.
	refusal *plan.Refusal
	// unsettledSteps counts the steps that have not ended, not including the latest one.
	unsettledSteps int
	// firstErr is the error of the first step that failed.
	firstErr error
	// earlierChanges counts the partitions that the steps before the last one have changed.
	earlierChanges partitionCounts
	// fromSlowClient says that the latest plan for the same client or connection was slow. See
	// yieldsToQuickChange.
	fromSlowClient bool
	// lastPlanTime is how long the writer needed for the latest step.
	lastPlanTime time.Duration
	// lastStepRecords is the number of records in the latest step that another one follows.
	lastStepRecords int
	// reservedHolds has the topics that count in Writer.reservedHolds until the next step is planned.
	reservedHolds []records.UUID
	// isDeparture says that a plan of the operation has taken a broker out of an ISR (departures.go).
	isDeparture bool
	// leavingBroker is that broker, and leavingReplicas is the number of replicas that it had then.
	leavingBroker   int32
	leavingReplicas int
}

// Outcome is how an operation has ended.
type Outcome struct {
	// Response is that of the operation's last plan.
	Response kmsg.Response
	// Begin is the end offset of the last image that has none of the operation's records.
	Begin int64
	// End is the end offset of the first image that has the operation's records.
	End int64
	// Err is nil if everything that the response depends on is committed.
	Err error

	// inSteps says that the operation had several steps, so that some may be committed although it has failed.
	inSteps bool
}

// decide plans the next step. After a failed step the operation ends without further records: the next plan would
// continue behind the lost work, and the last one could store that all of it is done.
func (op *Operation) decide(v *plan.View) plan.Result {
	switch {
	case op.firstErr != nil:
		return plan.Result{}
	case op.Plan != nil:
		return op.Plan(v)
	}
	return op.Decide(v, op.Request)
}

// continuesAfter reports whether another step follows the one that has just been planned.
func (op *Operation) continuesAfter(step plan.Result) bool {
	return step.Rest != nil && op.refusal == nil
}

// fromCaller reports whether the operation is somebody's request, and not the controller's own work.
func (op *Operation) fromCaller() bool { return op.Ctx != nil }

// clientLeft reports whether the client left before the writer began with its request. Later steps go
// on without the client, because work that is only partly done may be harmful.
func (op *Operation) clientLeft() bool {
	return !op.begun && op.fromCaller() && op.Ctx.Err() != nil
}

// finish ends one step. Once all steps have ended, it calls Done with the first failure of any of them.
//
// It counts the calls instead of relying on their order. After a loss of leadership, the call for a
// waiting step can come before the calls for steps in flight.
func (op *Operation) finish(err error) {
	if op.firstErr == nil {
		op.firstErr = err
	}
	if op.unsettledSteps > 0 {
		op.unsettledSteps--
		return
	}

	outcome := Outcome{Response: op.response, Begin: op.begin, End: op.end, Err: op.firstErr, inSteps: op.begun}
	if outcome.Err == nil && op.refusal != nil {
		outcome.Err = op.refusal
	}
	if op.Done != nil {
		op.Done(outcome)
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
