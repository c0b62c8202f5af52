package controller

import (
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/internal/writer"
	"yakt/controller/internal/writer/fair"
	"yakt/controller/plan"
	"yakt/records"
)

// inSteps returns the plan of an operation with n steps, each of which writes one record.
func inSteps(n int) manualPlan {
	return func(*plan.View) (plan.ManualResponse, plan.Result) {
		resp := plan.ManualResponse{PartitionID: int32(n)}
		if n > 1 {
			resp.Rest = inSteps(n - 1)
		}
		return resp, plan.Result{Records: []records.Record{&records.NoOp{}}}
	}
}

// startTimeless is start with a clock that stands still. On a busy machine, a plan could otherwise
// count as slow. The next step would then wait for a commit, see writer.yieldsToQuickChange.
func startTimeless(t *testing.T) (*Controller, *fakeLog) {
	return startWith(t, func(cfg *Config) { cfg.Clock = new(testClock).now })
}

// begin starts a manual operation while the log hangs, and returns when the writer can do no more.
// The log continues after a call of release. The controller must come from startTimeless.
func begin(
	t *testing.T, c *Controller, l *fakeLog, decide manualPlan,
) (responses chan plan.ManualResponse, release func()) {
	hangs, block := make(chan struct{}), make(chan struct{})
	l.work <- func() {
		close(hangs)
		<-block
	}
	<-hangs
	responses = make(chan plan.ManualResponse, 1)
	go func() {
		resp, err := c.runManual(t.Context(), alice, "test", decide)
		if err != nil {
			t.Error(err)
		}
		responses <- resp
	}()
	for len(l.work) < writer.MaxInFlight {
		onLoop(c, func() {})
	}
	release = sync.OnceFunc(func() { close(block) })
	t.Cleanup(release)
	return responses, release
}

func TestStepsDoNotWaitForEachOther(t *testing.T) {
	c, l := startTimeless(t)
	before := c.Image().EndOffset()
	responses, release := begin(t, c, l, inSteps(writer.MaxInFlight+2))
	if end := c.Image().EndOffset(); end != before {
		t.Errorf("the image ends at %d without a commit, want %d", end, before)
	}
	release()
	resp := <-responses
	if resp.Refusal != nil || resp.PartitionID != 1 || resp.Offset != before+writer.MaxInFlight+2 {
		t.Errorf("%+v, at first %d", resp, before)
	}
	if end := c.Image().EndOffset(); end < resp.Offset {
		t.Errorf("the image ends at %d, before the offset %d of the response", end, resp.Offset)
	}
}

func TestOtherOperationsRunBetweenSteps(t *testing.T) {
	c, l := startTimeless(t)
	before := c.Image().EndOffset()
	responses, release := begin(t, c, l, inSteps(3*writer.MaxInFlight))
	other := make(chan plan.ManualResponse, 1)
	go func() { other <- registerManually(t, c, 11, 9092) }()
	for waiting := false; !waiting; {
		onLoop(c, func() { waiting = c.writer.Waiting() == 2 })
	}
	release()
	short, long := <-other, <-responses
	if long.Refusal != nil || short.Offset >= long.Offset || long.Offset != before+3*writer.MaxInFlight+1 {
		t.Errorf("%+v, the other operation %+v, at first %d", long, short, before)
	}
}

// TestLostStepsHaveOneResponse loses the leadership after some steps are committed. The operation
// has failed all the same.
func TestLostStepsHaveOneResponse(t *testing.T) {
	for name, lose := range map[string]func(*Controller, *fakeLog){
		"steps in flight are dropped": func(_ *Controller, l *fakeLog) {
			l.mu.Lock()
			defer l.mu.Unlock()
			l.epoch++
		},
		"the waiting step is refused": func(c *Controller, l *fakeLog) {
			l.depose()
			onLoop(c, c.leadershipChanged)
		},
	} {
		t.Run(name, func(t *testing.T) {
			c, l := startTimeless(t)
			responses, release := begin(t, c, l, inSteps(writer.MaxInFlight+2))
			lose(c, l)
			release()
			if resp := <-responses; resp.Refusal == nil || resp.Refusal.Err != kerr.NotController {
				t.Errorf("%+v", resp)
			}
			onLoop(c, func() {}) // a second response would block the run loop
		})
	}
}

// TestBusyClientLeavesPlacesForOthers has a client that sends requests while the log hangs, until
// the queue refuses them. Other clients, brokers and the controller still get in.
func TestBusyClientLeavesPlacesForOthers(t *testing.T) {
	c, l := startTimeless(t)
	broker := register(t, c, 101)
	_, release := begin(t, c, l, inSteps(writer.MaxInFlight+1))
	answered := make(chan kmsg.Response, fair.Capacity+2)
	ask := func(from access.Caller, req kmsg.Request) {
		if err := c.Submit(from, req, func(r kmsg.Response) { answered <- r }); err != nil {
			t.Fatal(err)
		}
	}
	for range fair.Capacity / 2 {
		ask(access.Caller{}, unregisterRequest(77))
	}
	if len(answered) > 0 {
		t.Fatalf("the client has a response while the log hangs: %+v", <-answered)
	}
	ask(access.Caller{Port: 7}, unregisterRequest(77))
	if len(answered) != 1 {
		t.Fatal("a further request has no response")
	}
	if r := (<-answered).(*kmsg.UnregisterBrokerResponse); r.ErrorCode != kerr.RequestTimedOut.Code {
		t.Fatalf("a further request: %+v", r)
	}

	ask(access.Caller{Host: "192.0.2.8"}, unregisterRequest(78))
	ids := kmsg.NewPtrAllocateProducerIDsRequest()
	ids.BrokerID, ids.BrokerEpoch = 101, broker.BrokerEpoch
	ask(access.Caller{}, ids)
	if len(answered) > 0 {
		t.Fatalf("another client or a broker is refused: %+v", <-answered)
	}
	release()
	for range fair.Capacity/2 + 2 {
		switch r := (<-answered).(type) {
		case *kmsg.UnregisterBrokerResponse:
			if r.ErrorCode != kerr.BrokerIDNotRegistered.Code {
				t.Fatalf("%+v", r)
			}
		case *kmsg.AllocateProducerIDsResponse:
			if r.ErrorCode != 0 {
				t.Fatalf("%+v", r)
			}
		}
	}
}
