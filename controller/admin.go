package controller

// This file runs the manual operations: changes that Kafka has no request for, and that HTTP offers. They take the same
// way through the writer's queue as a client's request, and package plan decides on their records.

import (
	"context"
	"fmt"

	"yakt/controller/access"
	"yakt/controller/internal/writer"
	"yakt/controller/plan"
)

// Run runs an operation with all its steps, and returns once it is committed. A refusal is part of the response. An error
// means that ctx ended first. The change may still happen then.
func (c *Controller) Run(ctx context.Context, from access.Caller, op plan.Operation) (plan.ManualResponse, error) {
	return c.runManual(ctx, from, op.OperationName(), op.Plan)
}

// manualPlan decides on one step of a manual operation.
type manualPlan func(*plan.View) (plan.ManualResponse, plan.Result)

// manualSteps keeps the response of a manual operation while the writer runs its steps, since the writer
// itself knows only responses of Kafka's protocol.
type manualSteps struct {
	// response is that of the latest step. Only the run loop uses it until the operation has ended.
	response plan.ManualResponse
}

// forWriter returns a step in the form that the writer runs. The steps after it get that form in turn.
func (s *manualSteps) forWriter(step manualPlan) func(*plan.View) plan.Result {
	return func(v *plan.View) plan.Result {
		response, result := step(v)
		s.response = response
		if response.Rest != nil {
			result.Rest = s.forWriter(response.Rest)
		}
		return result
	}
}

// runManual runs an operation with all its steps, and waits for the commit.
func (c *Controller) runManual(
	ctx context.Context, from access.Caller, name string, first manualPlan,
) (plan.ManualResponse, error) {
	responses := make(chan plan.ManualResponse, 1)
	c.SubmitManual(ctx, from, name, first, func(response plan.ManualResponse) { responses <- response })

	select {
	case response := <-responses:
		return response, nil
	case <-ctx.Done():
		return plan.ManualResponse{}, fmt.Errorf("controller: %s: %w", name, ctx.Err())
	}
}

// SubmitManual is Run without the wait. name stands for the operation in logs, and as the author of its records. respond must not
// block. It is not called if the writer skips the operation because ctx has ended.
func (c *Controller) SubmitManual(
	ctx context.Context, from access.Caller, name string, first manualPlan, respond func(plan.ManualResponse),
) {
	var steps manualSteps
	done := func(outcome writer.Outcome) {
		if outcome.Err == nil {
			steps.response.Offset = outcome.End
			respond(steps.response)
		} else if outcome.Err != writer.ErrGone {
			respond(plan.ManualResponse{Refusal: outcome.Refusal()})
		}
	}
	op := writer.Operation{Ctx: ctx, Caller: from, Name: name, Plan: steps.forWriter(first), Done: done, Arrived: c.clock()}
	c.submit(op, writer.ShareClients)
}
