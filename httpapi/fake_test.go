package httpapi

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller"
	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/controller/query"
	"yakt/records"
)

// fakeController returns fixed responses and stores the last request. The zero value is the active
// controller of an empty cluster.
type fakeController struct {
	idleAdmin

	image    *image.Image
	standby  bool
	leader   int32
	response plan.ManualResponse
	created  kmsg.CreateTopicsResponseTopic
	changes  controller.Changes
	block    bool // wait until the request is canceled
	behind   bool // WaitFor never succeeds
	err      error

	from   access.Caller
	asked  any   // the last request
	waited int64 // the last offset of WaitFor
}

func (f *fakeController) Image() *image.Image {
	if f.image == nil {
		return emptyImage()
	}
	return f.image
}

// emptyImage returns the image of an empty cluster, after one record.
func emptyImage() *image.Image {
	e := new(image.Image).Edit()
	e.Replay(new(records.NoOp), 0)
	return e.Image()
}

func (f *fakeController) Active() bool { return !f.standby }

func (f *fakeController) Leader() (int32, int32) { return f.leader, 1 }

func (f *fakeController) WaitFor(ctx context.Context, end int64) error {
	f.waited = end
	if !f.behind {
		return nil
	}
	if _, ok := ctx.Deadline(); !ok {
		<-ctx.Done() // the test hangs, because the caller would
	}
	return context.DeadlineExceeded
}

func (f *fakeController) take(ctx context.Context, from access.Caller, request any) (plan.ManualResponse, error) {
	f.from = from
	f.asked = request
	if f.block {
		<-ctx.Done()
		return plan.ManualResponse{}, ctx.Err()
	}
	return f.response, f.err
}

func (f *fakeController) Handle(ctx context.Context, from access.Caller, req kmsg.Request) (kmsg.Response, error) {
	_, err := f.take(ctx, from, req)
	q := &query.Context{Image: f.Image(), Authorizer: new(access.Authorizer)}
	switch req := req.(type) {
	case *kmsg.DescribeACLsRequest:
		return query.DescribeACLs(q, req), err
	case *kmsg.IncrementalAlterConfigsRequest:
		return &kmsg.IncrementalAlterConfigsResponse{Resources: make([]kmsg.IncrementalAlterConfigsResponseResource, 1)}, err
	case *kmsg.DeleteTopicsRequest:
		return &kmsg.DeleteTopicsResponse{Topics: make([]kmsg.DeleteTopicsResponseTopic, 1)}, err
	}
	resp := req.ResponseKind().(*kmsg.CreateTopicsResponse)
	resp.Topics = append(resp.Topics, f.created)
	return resp, err
}

func (f *fakeController) Run(ctx context.Context, from access.Caller, op plan.Operation) (plan.ManualResponse, error) {
	switch op.(type) {
	case plan.Retirement, plan.QueryResumption, plan.Reassignments, plan.UserChange, *plan.CreationPreview, *controller.Elections:
		return plan.ManualResponse{}, errIdle
	}
	return f.take(ctx, from, op)
}

func (f *fakeController) Preview(ctx context.Context, from access.Caller, op plan.Operation) (controller.Preview, error) {
	response, err := f.Run(ctx, from, op)
	return controller.Preview{ManualResponse: response, Before: f.Image()}, err
}

// changesRequest holds the arguments of ChangesSince.
type changesRequest struct {
	since int64
	limit int
}

func (f *fakeController) ChangesSince(_ context.Context, since int64, limit int) (controller.Changes, error) {
	f.asked = changesRequest{since, limit}
	changes := f.changes
	if changes.All == nil {
		changes.All = yielding(nil)
	}
	return changes, f.err
}
