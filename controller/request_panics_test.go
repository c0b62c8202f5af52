package controller

import (
	"slices"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/internal/writer"
	"yakt/controller/plan"
	"yakt/controller/query"
	"yakt/records"
)

// The tests of this file change the table of APIs, so they must not call t.Parallel.

// caughtPanics collects the requests whose panics a controller reports.
type caughtPanics struct {
	mu       sync.Mutex
	requests []string
}

func (p *caughtPanics) attach(cfg *Config) {
	cfg.OnPanic = func(request, _, _ string, _ any) {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.requests = append(p.requests, request)
	}
}

func (p *caughtPanics) expect(t *testing.T, requests ...string) {
	t.Helper()
	p.mu.Lock()
	defer p.mu.Unlock()
	if !slices.Equal(p.requests, requests) {
		t.Errorf("panics were reported for %q, want %q", p.requests, requests)
	}
}

// breakAPI makes an API panic at the end of its plan or query, until the result is called.
func breakAPI(t *testing.T, key kmsg.Key) (repair func()) {
	sound := apis[key.Int16()]
	broken := *sound
	if sound.plan != nil {
		broken.plan = func(v *plan.View, req kmsg.Request) plan.Result {
			sound.plan(v, req)
			panic("bug")
		}
	} else {
		broken.query = func(*query.Context, kmsg.Request) kmsg.Response { panic("bug") }
	}

	apis[key.Int16()] = &broken
	repair = func() { apis[key.Int16()] = sound }
	t.Cleanup(repair)
	return repair
}

func handleAs[R kmsg.Response](t *testing.T, c *Controller, req kmsg.Request) R {
	t.Helper()
	resp, err := c.Handle(t.Context(), access.Caller{}, req)
	if err != nil {
		t.Fatal(err)
	}
	return resp.(R)
}

func userQuota(user string) *kmsg.AlterClientQuotasRequest {
	req := kmsg.NewPtrAlterClientQuotasRequest()
	req.Entries = []kmsg.AlterClientQuotasRequestEntry{{
		Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "user", Name: &user}},
		Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: "producer_byte_rate", Value: 1000}},
	}}
	return req
}

func TestPanicInAPlanSparesTheOtherRequestsOfItsRound(t *testing.T) {
	var caught caughtPanics
	c, _ := startWith(t, caught.attach)
	register(t, c, 101)
	breakAPI(t, kmsg.UnregisterBroker)

	var finishes []func() (kmsg.Response, error)
	onLoop(c, func() { // the writer finds all three in its queue
		for _, req := range []kmsg.Request{userQuota("before"), unregisterRequest(101), userQuota("after")} {
			finish, _ := c.Begin(t.Context(), access.Caller{}, req)
			finishes = append(finishes, finish)
		}
	})

	var codes []int16
	for _, finish := range finishes {
		resp, err := finish()
		switch resp := resp.(type) {
		case *kmsg.AlterClientQuotasResponse:
			codes = append(codes, resp.Entries[0].ErrorCode)
		case *kmsg.UnregisterBrokerResponse:
			codes = append(codes, resp.ErrorCode)
		default:
			t.Fatal(err)
		}
	}

	want := []int16{0, kerr.UnknownServerError.Code, 0}
	if !slices.Equal(codes, want) {
		t.Errorf("error codes %d, want %d", codes, want)
	}
	if _, registered := c.Image().Broker(101); !registered {
		t.Error("the request that panicked has taken effect")
	}
	caught.expect(t, "UnregisterBroker")
}

func TestPanicInAHeartbeatLeavesNoHoldAndNoShutdown(t *testing.T) {
	var caught caughtPanics
	c, _ := startWith(t, caught.attach)
	register(t, c, 101)
	broker, _ := c.Image().Broker(101)
	beat := kmsg.BrokerHeartbeatRequest{BrokerID: 101, BrokerEpoch: broker.Epoch, CurrentMetadataOffset: 1 << 40}
	handleAs[*kmsg.BrokerHeartbeatResponse](t, c, &beat)
	breakAPI(t, kmsg.BrokerHeartbeat)

	stop := beat
	stop.WantShutdown = true
	resp := handleAs[*kmsg.BrokerHeartbeatResponse](t, c, &stop)
	if resp.ErrorCode != kerr.UnknownServerError.Code || resp.ShouldShutdown {
		t.Errorf("after a panic: %+v", resp)
	}

	// A held broker's heartbeat would go to the plan, which is still broken.
	resp = handleAs[*kmsg.BrokerHeartbeatResponse](t, c, &beat)
	if resp.ErrorCode != 0 || resp.IsFenced {
		t.Errorf("the next heartbeat: %+v", resp)
	}
	caught.expect(t, "BrokerHeartbeat")
}

func TestPanicInsideAnEnvelopeIsAnsweredToTheBroker(t *testing.T) {
	var caught caughtPanics
	c, _ := startWith(t, caught.attach)
	env := forward(kmsg.NewPtrListPartitionReassignmentsRequest())

	repair := breakAPI(t, kmsg.ListPartitionReassignments)
	if resp := send(t, c, env); resp.ErrorCode != kerr.UnknownServerError.Code {
		t.Errorf("after a panic: %+v", resp)
	}

	repair()
	if resp := send(t, c, env); resp.ErrorCode != 0 {
		t.Errorf("the next envelope: %+v", resp)
	}
	caught.expect(t, "Envelope")
}

func TestPanicInALaterStepEndsTheOperation(t *testing.T) {
	var caught caughtPanics
	c, _ := startWith(t, caught.attach)
	second := func(*plan.View) (plan.ManualResponse, plan.Result) { panic("bug") }
	first := func(*plan.View) (plan.ManualResponse, plan.Result) {
		return plan.ManualResponse{Rest: second}, plan.Result{Records: []records.Record{&records.NoOp{}}}
	}

	resp, err := c.runManual(t.Context(), access.Caller{}, "TwoSteps", first)

	if err != nil || resp.Refusal != writer.ErrPanicked {
		t.Errorf("%+v, %v", resp, err)
	}
	caught.expect(t, "TwoSteps")
}

func TestSomePanicsStillEndTheRunLoop(t *testing.T) {
	bug := func(*plan.View) plan.Result { panic("bug") }
	nilRecord := func(*plan.View) plan.Result {
		return plan.Result{Records: []records.Record{(*records.PartitionChange)(nil)}}
	}
	var caught caughtPanics

	for name, test := range map[string]struct {
		configure func(*Config)
		op        *writer.Operation
	}{
		"own operation":   {caught.attach, &writer.Operation{Plan: bug}},
		"after the plan":  {caught.attach, &writer.Operation{Ctx: t.Context(), Plan: nilRecord}},
		"without OnPanic": {func(*Config) {}, &writer.Operation{Ctx: t.Context(), Plan: bug}},
	} {
		t.Run(name, func(t *testing.T) {
			c, _ := startWith(t, test.configure)

			var value any
			onLoop(c, func() {
				defer func() { value = recover() }()
				c.writer.Schedule(test.op)
				for c.Step() {
				}
			})

			if value == nil {
				t.Error("the writer has gone on")
			}
		})
	}
	caught.expect(t)
}
