package controller

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/internal/balance"
	"yakt/controller/internal/writer"
	"yakt/controller/plan"
	"yakt/records"
)

// Manual operations are changes that Kafka has no request for. HTTP offers them. Each method here
// returns once the change is committed. An error means that ctx ended first. The change may still
// happen then.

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

// PlanElections returns the response and the records of a request that names its partitions, and
// changes nothing. It checks no permission.
func (c *Controller) PlanElections(
	ctx context.Context, from access.Caller, req *kmsg.ElectLeadersRequest,
) (*kmsg.ElectLeadersResponse, []records.Record, error) {
	planned, err := c.elect(ctx, from, "PlanElections", req, balance.Choices{}, true)
	return planned.Response, planned.Records, err
}

// CreatePartition adds the next partition to a topic.
func (c *Controller) CreatePartition(
	ctx context.Context, from access.Caller, r plan.NewPartition,
) (plan.ManualResponse, error) {
	return c.runManual(ctx, from, "CreatePartition", planOf(plan.CreatePartition, r))
}

// ChangeTopic changes the configs of a topic and adds partitions, all or nothing.
func (c *Controller) ChangeTopic(
	ctx context.Context, from access.Caller, r plan.TopicChange,
) (plan.ManualResponse, error) {
	return c.runManual(ctx, from, "ChangeTopic", planOf(plan.ChangeTopic, r))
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

// planOf returns the first step of a manual operation.
func planOf[Q any](decide func(*plan.View, Q) (plan.ManualResponse, plan.Result), req Q) manualPlan {
	return func(v *plan.View) (plan.ManualResponse, plan.Result) { return decide(v, req) }
}

// runManual runs an operation with all its steps, and waits for the commit.
func (c *Controller) runManual(
	ctx context.Context, from access.Caller, name string, first manualPlan,
) (plan.ManualResponse, error) {
	var resp plan.ManualResponse // of the latest step; only the run loop uses it until the outcome
	var step func(manualPlan) func(*plan.View) plan.Result
	step = func(decide manualPlan) func(*plan.View) plan.Result {
		return func(v *plan.View) plan.Result {
			var result plan.Result
			resp, result = decide(v)
			if resp.Rest != nil {
				result.Rest = step(resp.Rest)
			}
			return result
		}
	}
	outcomes := make(chan writer.Outcome, 1)
	done := func(o writer.Outcome) { outcomes <- o }
	op := writer.Operation{Ctx: ctx, Caller: from, Name: name, Plan: step(first), Done: done, Arrived: c.clock()}
	c.submit(op, writer.ShareClients)
	select {
	case o := <-outcomes:
		if o.Err == nil {
			resp.Offset = o.End
			return resp, nil
		}
		if o.Err != writer.ErrGone {
			return plan.ManualResponse{Refusal: o.Refusal()}, nil
		}
	case <-ctx.Done():
	}
	return plan.ManualResponse{}, fmt.Errorf("controller: %s: %w", name, ctx.Err())
}
