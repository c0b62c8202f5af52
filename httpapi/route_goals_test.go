package httpapi

import (
	"context"
	"encoding/json"
	"reflect"
	"strings"
	"testing"

	"yakt/controller/access"
	"yakt/controller/plan"
	"yakt/controller/report"
	"yakt/httpapi/api"
)

// fakeBalancer adds a balancer to a fakeController.
type fakeBalancer struct {
	*fakeController
	progress *report.Progress
	preview  report.Preview
}

func (f *fakeBalancer) ChangeGoals(
	_ context.Context, _ access.Caller, c report.GoalChange,
) (report.Preview, *plan.Refusal, error) {
	f.asked = c
	return f.preview, nil, nil
}

func (f *fakeBalancer) GoalProgress() *report.Progress { return f.progress }

func (f *fakeBalancer) BrokerLoads() []report.BrokerLoad { return []report.BrokerLoad{{Broker: 101}} }

func TestGoalsAreOnlyStoredOnRequestAndReadStrictly(t *testing.T) {
	fake := &fakeBalancer{fakeController: new(fakeController)}
	s := serverOf(fake)
	w := send(s, "POST", "/v1/goals", `{"add":[{"kind":"drain","broker":0}],"rate":2048}`)
	want := report.GoalChange{Add: []report.Goal{{Kind: report.GoalDrain, Broker: new(int32(0))}}, Rate: 2048}
	if w.Code != 200 || !reflect.DeepEqual(fake.asked, want) || strings.Contains(w.Body.String(), "null") {
		t.Errorf("%d %s after %+v", w.Code, w.Body, fake.asked)
	}
	for body, cause := range map[string]string{
		`{"add":[{"kind":"drain","brokers":[1]}]}`: "kind, broker",
		`{"add":{"kind":"rebalance"}}`:             "must be a list",
		`{"rate":0}`:                               "bytes/s",
		`{"rate":"100MiB"}`:                        "integer",
		`{"diskLimit":0}`:                          "percentage",
		`{"yes":true}`:                             "store",
	} {
		fake.asked = nil
		if detail := checkProblem(t, send(s, "POST", "/v1/goals", body), 400); !strings.Contains(detail, cause) || fake.asked != nil {
			t.Errorf("%s: %s", body, detail)
		}
	}
	checkProblem(t, get(s, "/v1/goals?brokers=no"), 400)
}

func TestStandbyAsksTheActiveControllerForGoals(t *testing.T) {
	leader := &fakeBalancer{fakeController: new(fakeController), progress: &report.Progress{State: report.GoalsMoving}}
	leader.preview.Assignments = make([]report.PartitionOrder, 100_000) // several MiB
	standby := &fakeBalancer{fakeController: &fakeController{
		standby: true, leader: 1, image: votersAt(t, serving(t, serverOf(leader))),
	}}
	s := testServer(func(c *Config) { c.NodeID, c.Controller = 2, standby })
	t.Cleanup(s.leaderTransport.CloseIdleConnections)
	for path, brokers := range map[string]int{"/v1/goals": 1, "/v1/goals?brokers=false": 0} {
		var got api.GoalProgress
		if w := get(s, path); json.Unmarshal(w.Body.Bytes(), &got) != nil || got.State != report.GoalsMoving ||
			len(got.Brokers) != brokers {
			t.Errorf("%s: %d %s", path, w.Code, w.Body)
		}
	}
	var p report.Preview
	w := send(s, "POST", "/v1/goals", `{"listMoves":true}`)
	if err := json.Unmarshal(w.Body.Bytes(), &p); err != nil || len(p.Assignments) != 100_000 {
		t.Errorf("status %d with %d moves: %v", w.Code, len(p.Assignments), err)
	}
	standby.leader = -1
	if detail := checkProblem(t, get(s, "/v1/goals"), 503); !strings.Contains(detail, "no active controller") {
		t.Error(detail)
	}
}

func TestGoalsNameOnlyVisibleTopics(t *testing.T) {
	blocked := report.NamedPartitions{Count: 2, First: []report.NamedPartition{{Topic: "secret"}, {Topic: "orders"}}}
	s := guarded(t, entry(access.Cluster, access.Describe), entry(access.Topic("orders"), access.Describe))
	fake := &fakeBalancer{s.config.Controller.(*fakeController), &report.Progress{
		Goals:   []report.Goal{{Kind: report.GoalReplicas, Topic: "secret", Replicas: 3}},
		Running: []report.RunningMove{{Topic: "secret"}}, Blocked: blocked,
	}, report.Preview{Blocked: blocked, Stalling: blocked}}
	s.config.Controller, s.config.Admin = fake, fake
	for _, body := range []string{get(s, "/v1/goals").Body.String(), send(s, "POST", "/v1/goals", "{}").Body.String()} {
		if strings.Contains(body, "secret") || !strings.Contains(body, `{"count":2,"first":[{"topic":"orders"`) {
			t.Error(body)
		}
	}
	if fake.progress.Goals[0].Topic != "secret" || blocked.First[0].Topic != "secret" {
		t.Error("the response has changed the controller's data")
	}
}
