package controller

// This file has the manual operations: changes that Kafka has no request for, and that HTTP offers. They take the same
// way through the writer's queue as a client's request, and package plan decides on their records.
//
// Each method here returns once the change is committed. A refusal is part of the response. An error means that ctx
// ended first. The change may still happen then.

import (
	"context"
	"fmt"

	"yakt/controller/access"
	"yakt/controller/internal/writer"
	"yakt/controller/plan"
)

// Run runs an operation with all its steps. Preview tells what it would do.
func (c *Controller) Run(ctx context.Context, from access.Caller, op plan.Operation) (plan.ManualResponse, error) {
	return c.runManual(ctx, from, op.OperationName(), op.Plan)
}

// RegisterManually registers a broker that has no process.
func (c *Controller) RegisterManually(
	ctx context.Context, from access.Caller, b plan.ManualBroker,
) (plan.ManualResponse, error) {
	return c.runManual(ctx, from, "RegisterManually", planOf(plan.RegisterManually, b))
}

// ChangeRegistration changes the state of a registered broker, and elects leaders if necessary.
func (c *Controller) ChangeRegistration(
	ctx context.Context, from access.Caller, r plan.RegistrationChange,
) (plan.ManualResponse, error) {
	return c.runManual(ctx, from, "ChangeRegistration", planOf(plan.ChangeRegistration, r))
}

// UnregisterManually removes a broker from the cluster, after other brokers lead its partitions.
func (c *Controller) UnregisterManually(
	ctx context.Context, from access.Caller, broker int32,
) (plan.ManualResponse, error) {
	return c.runManual(ctx, from, "UnregisterManually", planOf(plan.UnregisterManually, broker))
}

// RetireBroker is UnregisterManually, unless the broker runs or a partition depends on it.
func (c *Controller) RetireBroker(ctx context.Context, from access.Caller, broker int32) (plan.ManualResponse, error) {
	return c.runManual(ctx, from, "UnregisterManually", planOf(plan.RetireBroker, broker))
}

// ResumeQueries lets the controller query a broker again, after two unanswered requests have made it stop.
func (c *Controller) ResumeQueries(ctx context.Context, from access.Caller, broker int32) (plan.ManualResponse, error) {
	return c.runManual(ctx, from, "ResumeQueries", planOf(plan.ResumeQueries, broker))
}

// CreatePartition adds the next partition to a topic.
func (c *Controller) CreatePartition(
	ctx context.Context, from access.Caller, r plan.NewPartition,
) (plan.ManualResponse, error) {
	return c.runManual(ctx, from, "CreatePartition", planOf(plan.CreatePartition, r))
}

// AllocateProducerIDsFor assigns the next block of producer ids to a broker, without a check of its
// epoch.
func (c *Controller) AllocateProducerIDsFor(
	ctx context.Context, from access.Caller, broker int32,
) (plan.ManualResponse, error) {
	return c.runManual(ctx, from, "AllocateProducerIDsFor", planOf(plan.AllocateProducerIDsFor, broker))
}

// manualPlan decides on one step of a manual operation.
type manualPlan func(*plan.View) (plan.ManualResponse, plan.Result)

// planOf binds a request to its plan, and so returns the first step of a manual operation.
func planOf[Req any](decide func(*plan.View, Req) (plan.ManualResponse, plan.Result), req Req) manualPlan {
	return func(v *plan.View) (plan.ManualResponse, plan.Result) { return decide(v, req) }
}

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
