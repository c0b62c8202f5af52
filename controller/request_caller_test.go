package controller

import (
	"context"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/plan"
	"yakt/controller/query"
)

var alice = access.Caller{Principal: "User:alice", Host: "192.0.2.7", ClientID: "adminclient-1", Listener: "CONTROLLER"}

// recordCallers replaces every decision in the table of APIs until the test ends. The new ones only
// write the caller that they see to seen.
func recordCallers(t *testing.T, seen map[int16]access.Caller) {
	served := apis
	t.Cleanup(func() { apis = served })
	apis = map[int16]*api{}
	for key, original := range served {
		row := *original
		switch {
		case row.plan != nil:
			row.plan = func(v *plan.View, req kmsg.Request) plan.Result {
				seen[key] = v.Caller
				return plan.Result{Response: req.ResponseKind()}
			}
		case row.query != nil:
			row.query = func(q *query.Context, req kmsg.Request) kmsg.Response {
				seen[key] = q.Caller
				return req.ResponseKind()
			}
		case key != kmsg.Envelope.Int16():
			row.begin = func(_ *Controller, _ context.Context, from access.Caller, req kmsg.Request) finishFunc {
				return func() (answer, error) {
					seen[key] = from
					return answer{response: req.ResponseKind()}, nil
				}
			}
		}
		apis[key] = &row
	}
}

func TestEveryDecisionKnowsItsCaller(t *testing.T) {
	c, _ := start(t)
	direct, forwarded := map[int16]access.Caller{}, map[int16]access.Caller{}
	recordCallers(t, direct)
	for key, row := range apis {
		req := kmsg.RequestForKey(key)
		req.SetVersion(row.maxVersion)
		if key == kmsg.Envelope.Int16() {
			continue // it decides nothing itself
		}
		if _, err := c.Handle(t.Context(), alice, req); err != nil {
			t.Fatal(err)
		}
		if direct[key] != alice {
			t.Errorf("%s: the caller is %+v", kmsg.NameForKey(key), direct[key])
		}
	}

	recordCallers(t, forwarded)
	broker := access.Caller{
		Principal: "User:broker", Host: "192.0.2.1", Port: 40001, ClientID: "broker-1", Listener: alice.Listener,
	}
	want := alice
	want.Port, want.Forwarder, want.TokenAuthenticated = broker.Port, broker.Host, true
	want.ForwarderPrincipal = broker.Principal
	for key, row := range apis {
		if !row.forwardable {
			continue
		}
		req := kmsg.RequestForKey(key)
		req.SetVersion(row.maxVersion)
		envelope := forward(req)
		envelope.RequestPrincipal = append(append([]byte{0, 0, 5}, "User\x06alice"...), 1, 0)
		envelope.ClientHostAddress = []byte{192, 0, 2, 7}
		if _, err := c.Handle(t.Context(), broker, envelope); err != nil {
			t.Fatal(err)
		}
		if forwarded[key] != want {
			t.Errorf("%s in an envelope: the caller is %+v", kmsg.NameForKey(key), forwarded[key])
		}
	}
}

// TestManualOperationsKnowTheirCaller covers the requests that have no API of Kafka's.
func TestManualOperationsKnowTheirCaller(t *testing.T) {
	c, _ := start(t)
	var first, rest access.Caller
	_, err := c.runManual(t.Context(), alice, "Test", func(v *plan.View) (plan.ManualResponse, plan.Result) {
		first = v.Caller
		return plan.ManualResponse{Rest: func(v *plan.View) (plan.ManualResponse, plan.Result) {
			rest = v.Caller
			return plan.ManualResponse{}, plan.Result{}
		}}, plan.Result{}
	})
	if err != nil || first != alice || rest != alice {
		t.Errorf("the callers are %+v and %+v, %v", first, rest, err)
	}
}
