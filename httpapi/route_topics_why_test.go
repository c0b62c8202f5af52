package httpapi

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/httpapi/api"
	"yakt/httpapi/health"
	"yakt/records"
)

func TestTopicsHaveTheStateThatWhyGives(t *testing.T) {
	change := func(name string, leader int32, isr ...int32) records.Record {
		r := records.NewPartitionChange(topicID(name), 1)
		r.Leader, r.ISR = leader, isr
		return r
	}
	img := with(emptyImage(), slices.Concat(
		[]records.Record{brokerIn(1, "a"), brokerIn(2, "a")},
		[]records.Record{&records.RegisterBroker{BrokerID: 3, IncarnationID: id(3)}}, // it has a process
		topicOn("below", 2, 1, 2), topicOn("fine", 2, 1, 2), topicOn("none", 2, 1, 2), topicOn("silent", 2, 1, 3),
		topicOn("under", 2, 1, 2),
		[]records.Record{
			change("below", 1, 1), change("under", 1, 1), change("none", records.NoLeader, 1),
			&records.Config{
				ResourceType: image.ConfigTopic, ResourceName: "below", Name: "min.insync.replicas", Value: new("2"),
			},
		})...)
	leader := health.Member{Node: &health.Node{Active: true, Brokers: map[int32]report.BrokerStatus{
		1: {Condition: report.Serving}, 2: {Condition: report.Serving}, 3: {Condition: report.Silent},
	}}}
	leader.Role, leader.Reachable, leader.CaughtUp = "leader", true, true
	s := newServer(Config{Controller: &fakeController{image: img}, Facts: func(context.Context) (health.Facts, error) {
		return health.Facts{Source: health.Source{Time: time.Now()}, Members: []health.Member{leader}}, nil
	}})

	for _, listed := range read[api.TopicPage](t, s, "/v1/topics").Topics {
		why := read[health.Why](t, s, "/v1/why/"+listed.Name+"?partition=1").Partitions[0].State
		detail := read[api.TopicDetail](t, s, "/v1/topics/"+listed.Name)
		if listed.State != why || detail.State != why || detail.Partitions[1].State != why {
			t.Errorf("%s is %s in the list, %s alone, and %s for why", listed.Name, listed.State, detail.State, why)
		}
	}
	for query, want := range map[string]string{
		"state=below-min-isr": "below", "state=under-replicated": "under", "state=uncertain": "silent", "state=ok": "fine",
		"state=offline,below-min-isr": "below none", "state=offline,below-min-isr&search=o&limit=2": "below none",
		"state=reassigning": "", "broker=3": "silent", "broker=2&state=ok,uncertain": "fine",
	} {
		page := read[api.TopicPage](t, s, "/v1/topics?"+query)
		if got := strings.Join(namesOf(page), " "); got != want || page.Total != len(page.Topics) || page.Next != nil {
			t.Errorf("%s finds %q of %d, want %q", query, got, page.Total, want)
		}
	}
}
