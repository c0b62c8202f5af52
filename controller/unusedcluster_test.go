package controller

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
)

func TestOnlyAnUnusedClusterYieldsToAnOlderOne(t *testing.T) {
	ofCluster := func(id string, req *kmsg.FetchRequest) *kmsg.FetchRequest {
		req.ClusterID = &id
		return req
	}
	const broker, controller = "broker 101 at 192.0.2.1", "the Apache controller 2 at 192.0.2.1"
	requests := []struct {
		name    string
		from    access.Caller
		req     kmsg.Request
		witness string
	}{
		{"a longer log", kafkaNode, fetchRequest(17, 1, 1000, 1), broker},
		{"a later epoch", kafkaNode, fetchRequest(18, 7, 2, 7), broker},
		{"the log of another cluster id", kafkaNode, ofCluster("other", fetchRequest(18, 1, 2, 1)), broker},
		{"a vote", kafkaNode, voteRequest(7, 1000), controller},
		{"a new broker with a mistyped cluster id", kafkaNode, ofCluster("other", fetchRequest(18, 0, 0, 0)), ""},
		{"a broker of this cluster", kafkaNode, fetchRequest(18, 1, 2, 1), ""},
		{"a tool with a wrong offset", access.Caller{ClientID: "tool"}, fetchRequest(18, 1, 1000, 1), ""},
	}
	for state, prepare := range map[string]func(*Controller, *fakeLog){
		"unused": func(*Controller, *fakeLog) {},
		"with dummies": func(c *Controller, _ *fakeLog) {
			if err := c.AwaitDummyBrokers(t.Context()); err != nil || c.Image().NumBrokers() != 3 {
				t.Fatalf("%d dummies, and %v", c.Image().NumBrokers(), err)
			}
		},
		"with brokers": func(c *Controller, _ *fakeLog) { makeUsed(t, c) },
		"restored":     func(c *Controller, l *fakeLog) { continueLog(t, c, l, 0) },
		"with voters": func(_ *Controller, l *fakeLog) {
			l.setOthers(fakeMember{voter: fakeVoter(2, "other.example"), votes: true})
		},
		"with an authorizer": nil,
	} {
		witness := ""
		c, l := startWith(t, func(cfg *Config) {
			cfg.OlderCluster = func(w string) { witness = w }
			if state == "with dummies" {
				cfg.DummyBrokers = 3
				cfg.Settings.Self = &kmsg.ControllerRegistrationRequest{
					Listeners: []kmsg.ControllerRegistrationRequestListener{{Name: "CONTROLLER", Host: "controller.example", Port: 1}},
				}
			}
			if prepare == nil {
				cfg.Settings.Authorizer, _ = access.New("User:admin", "")
			}
		})
		if prepare != nil {
			prepare(c, l)
		}
		for _, r := range requests {
			witness = ""
			if _, err := c.Handle(t.Context(), r.from, r.req); err != nil {
				t.Fatal(err)
			}
			if want := map[bool]string{true: r.witness}[state == "unused" || state == "with dummies"]; witness != want {
				t.Errorf("%s, cluster %s: the witness is %q, want %q", r.name, state, witness, want)
			}
		}
	}
}
