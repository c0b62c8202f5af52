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

// runManual runs an operation with all its steps, and waits for the commit. name stands for the operation
// in logs, and as the author of its records.
func (c *Controller) runManual(
	ctx context.Context, from access.Caller, name string, first manualPlan,
) (plan.ManualResponse, error) {
	var steps manualSteps
	outcomes := make(chan writer.Outcome, 1)
	op := writer.Operation{
		Ctx:     ctx,
		Caller:  from,
		Name:    name,
		Plan:    steps.forWriter(first),
		Done:    func(o writer.Outcome) { outcomes <- o },
		Arrived: c.clock(),
	}
	c.submit(op, writer.ShareClients)

	select {
	case outcome := <-outcomes:
		if outcome.Err == nil {
			response := steps.response
			response.Offset = outcome.End
			return response, nil
		}
		if outcome.Err != writer.ErrGone {
			return plan.ManualResponse{Refusal: outcome.Refusal()}, nil
		}
		// The writer has skipped the operation because ctx had ended, which is the same as the case below.
	case <-ctx.Done():
	}
	return plan.ManualResponse{}, fmt.Errorf("controller: %s: %w", name, ctx.Err())
}
