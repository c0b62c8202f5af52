package controller

// This file previews operations. A preview runs the plan of the real operation, with its checks and permissions, and returns
// the records instead of writing them.

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/internal/balance/workplan"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/internal/writer"
	"yakt/controller/plan"
	"yakt/controller/report"
	"yakt/records"
)

// Preview is what an operation would do.
//
// Only its response follows the caller's permissions. The images and the records have all metadata, including secrets,
// so a route must show no more of them than the caller may see.
type Preview struct {
	plan.ManualResponse
	// Before is the committed metadata on which the operation was planned.
	Before *image.Image
	// Records are those that the operation would write, in all its steps.
	Records []records.Record
}

// After returns the metadata as the operation would leave it. Each call replays the records.
func (p Preview) After() *image.Image { return p.Before.With(p.Records) }

// Preview returns what Run would do now, and changes nothing. An error means that ctx ended first.
func (c *Controller) Preview(ctx context.Context, from access.Caller, op plan.Operation) (Preview, error) {
	_, imageOnly := op.(plan.UserChange)
	return c.preview(ctx, from, op.OperationName(), op.Plan, imageOnly)
}

// PreviewRequest is Preview for a request that Handle would pass to the writer. The field Kafka has the response, also after a refusal.
func (c *Controller) PreviewRequest(ctx context.Context, from access.Caller, req kmsg.Request) (Preview, error) {
	key := kmsg.Key(req.Key())
	row, ok := apis[req.Key()]
	if !ok || row.plan == nil || !row.forwardable {
		return Preview{}, fmt.Errorf("controller: %s is no change that a client can request", key.Name())
	}

	p := Preview{Before: c.Image()}
	p.Refusal = c.checkClusterPermission(row, from)
	if p.Refusal == nil {
		first := kafkaStep(func(v *plan.View) plan.Result { return row.plan(v, req) })
		imageOnly := key == kmsg.CreateACLs || key == kmsg.DeleteACLs
		var err error
		if p, err = c.preview(ctx, from, key.Name(), first, imageOnly); err != nil {
			return Preview{}, err
		}
	}
	if p.Refusal != nil {
		p.Kafka = row.refuse(req, p.Refusal)
	}
	return p, nil
}

// kafkaStep returns a step of a request's plan in the form of a manual operation.
func kafkaStep(step func(*plan.View) plan.Result) manualPlan {
	return func(v *plan.View) (plan.ManualResponse, plan.Result) {
		result := step(v)
		return plan.ManualResponse{Kafka: result.Response}, result
	}
}

// preview plans all steps of an operation, each on the image that the earlier ones would leave. imageOnly says that the plan
// reads nothing but the caller, the image, the time and the settings. It then runs beside the writer, and delays no other operation.
func (c *Controller) preview(
	ctx context.Context, from access.Caller, name string, step manualPlan, imageOnly bool,
) (Preview, error) {
	var p Preview
	for step != nil {
		var planned *image.Image // It is nil in the first step, which takes the image of its view.
		if p.Before != nil {
			planned = p.After()
		}

		var result plan.Result
		decide := func(v *plan.View) (response plan.ManualResponse) {
			v.Caller = from
			v.Image = cmp.Or(planned, v.Image)
			v.NextOffset = v.Image.EndOffset()
			planned = v.Image
			response, result = step(v)
			writer.LogDenial(c.logger, from, name, v.Denied)
			return response
		}

		var err error
		if imageOnly {
			p.ManualResponse = c.decideBesideWriter(decide)
		} else if p.ManualResponse, err = c.decideInWriter(ctx, from, name, decide); err != nil {
			return Preview{}, err
		}
		if p.Refusal != nil {
			return Preview{ManualResponse: p.ManualResponse, Before: cmp.Or(p.Before, c.Image())}, nil
		}

		p.Before = cmp.Or(p.Before, planned)
		p.Records = append(p.Records, result.Records...)
		step = p.Rest
		if step == nil && result.Rest != nil {
			step = kafkaStep(result.Rest)
		}
	}
	return p, nil
}

// decideBesideWriter runs a plan that needs no state of the writer on the published image, in the caller's goroutine.
func (c *Controller) decideBesideWriter(decide func(*plan.View) plan.ManualResponse) plan.ManualResponse {
	img := c.Image()
	response := decide(&plan.View{
		Image:    img,
		Now:      c.clock(),
		Rand:     rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64())),
		Settings: c.settings,
	})
	response.Offset = img.EndOffset()
	return response
}

// decideInWriter runs a plan as an operation that writes nothing. It returns once the image of the plan is committed.
func (c *Controller) decideInWriter(
	ctx context.Context, from access.Caller, name string, decide func(*plan.View) plan.ManualResponse,
) (plan.ManualResponse, error) {
	var rest func(*plan.View) (plan.ManualResponse, plan.Result)
	response, err := c.runManual(ctx, from, name, func(round *plan.View) (plan.ManualResponse, plan.Result) {
		// The round's image changes in place with the next plan, so a preview must not keep it. The head is immutable.
		view := c.writer.View(round.Now)
		view.Tokens = round.Tokens
		response := decide(&view)
		rest, response.Rest = response.Rest, nil // The writer would write the records of the next step.
		return response, plan.Result{Refusal: response.Refusal}
	})
	if err == nil && response.Refusal == nil {
		response.Rest = rest
	}
	return response, err
}

// ForecastReassignments applies the balancer's checks of disks, racks and stalls to some reassignments. It runs beside the
// writer, waits only a few seconds for a broker, and checks no permission.
func (c *Controller) ForecastReassignments(ctx context.Context, orders []report.PartitionOrder) report.Forecast {
	cluster := c.cluster()
	return cluster.Forecast(orders, func() *brokerinfo.Sizes {
		if cluster.Statuses == nil {
			return new(brokerinfo.Sizes) // Only the active controller may query the brokers' logs.
		}
		const wait = true
		return c.collector.SizesSoFar(ctx, cluster.SizesQuery(workplan.ScanInterval(cluster.Image), wait))
	})
}
