package httpapi

import (
	"reflect"
	"testing"
	"time"

	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/records"
)

func TestEnvelopeAcceptsStringsAndEmptyFields(t *testing.T) {
	fake := new(fakeController)
	w := send(serverOf(fake), "POST", "/register_broker", `{"fields": {"brokerId": "7", "brokerHost": "10", "brokerPort": "9092",
		"securityProtocol": "", "rackId": "", "timestamp": "2026-07-01_12:00:00"}, "timestamp": 5}`)
	if want := (plan.ManualBroker{BrokerID: 7, Host: "10", Port: 9092}); w.Code != 200 || !reflect.DeepEqual(fake.asked, want) {
		t.Errorf("%d %s; the controller got %+v, want %+v", w.Code, w.Body, fake.asked, want)
	}
}

func TestInvalidEnvelopesAreExplained(t *testing.T) {
	for route, bodies := range map[string][]invalid{
		"POST /register_broker": {
			{`{"fields": null}`, 400, "must be a JSON object"},
			{`{"fields": []}`, 400, "must be a JSON object"},
			{`{"fields": {}}`, 400, "brokerId is missing"},
			{`{"fields": {}, "fields": {}}`, 400, "fields occurs twice"},
			{`{"fields": {}, "brokerId": 1}`, 400, `"brokerId"`},
			{`{"fields": {"brokerId": ""}}`, 400, `brokerId must be an integer of 32 bits, not ""`},
			{`{"fields": {"brokerId": 1, "brokerId": "1"}}`, 400, "brokerId occurs twice"},
			{`{"fields": {"brokerPort": "65536"}}`, 400, "0 to 65535"},
			{`{"fields": {"brokerPort": "http"}}`, 400, `not "http"`},
			{`{"fields": {"brokerStatus": 1}}`, 400, "brokerStatus must be ALIVE, INIT or CLOSED"},
			{`{"fields": {"brokerStatus": "DEAD"}}`, 400, `not "DEAD"`},
			{`{"fields": {"rack": "a"}}`, 400, `"rack"`},
		},
		"POST /create_partition": {
			{`{"fields": {"topicUUID": "123"}}`, 400, "22 characters"},
			{`{"fields": {"topicUUID": "AAAAAAAAAAAAAAAAAAAAAA"}}`, 400, "topicUUID is zero"},
			{`{"fields": {"replicas": [1, ""]}}`, 400, "Entry 2 of replicas must be an integer"},
			{`{"fields": {"replicas": [1, null]}}`, 400, "Entry 2 of replicas must be an integer"},
		},
		"PUT /delete_broker/7":      {{`{"fields": {"brokerId": "8"}}`, 400, "names broker 7, but the field brokerId is 8"}},
		"POST /register_producer/7": {{`{"fields": {"brokerId": 8}}`, 400, "names broker 7, but the field brokerId is 8"}},
		"POST /v1/topics":           {{`{"name": "TopicRecord", "fields": {"name": "t"}}`, 400, `"fields"`}},
	} {
		for _, test := range bodies {
			checkInvalid(t, route, test)
		}
	}
}

func TestEnvelopeDoesNotReplaceARealBroker(t *testing.T) {
	e := new(image.Image).Edit()
	e.Replay(&records.RegisterBroker{
		BrokerID: 7, IncarnationID: id(7), Fenced: true,
		EndPoints: []records.Endpoint{{Name: "A", Host: "a", Port: 1}, {Name: "B", Host: "b", Port: 2}},
	}, 0)
	fake := &fakeController{image: e.Image()}
	s := serverOf(fake)

	checkProblem(t, send(s, "PUT", "/broker_registration_change", `{"fields": {"brokerId": 7, "brokerHost": "c"}}`), 409)
	if fake.asked != nil {
		t.Errorf("the controller got %+v", fake.asked)
	}

	send(s, "PUT", "/broker_registration_change", `{"fields": {"brokerId": 7, "brokerHost": "b", "brokerStatus": "Closed "}}`)
	if want := (plan.RegistrationChange{BrokerID: 7, Fenced: new(true)}); !reflect.DeepEqual(fake.asked, want) {
		t.Errorf("the controller got %+v, want %+v", fake.asked, want)
	}
}

func TestRackInAnEnvelopeIsTrimmed(t *testing.T) {
	fake := &fakeController{image: new(image.Image)}
	send(serverOf(fake), "POST", "/register_broker", `{"fields": {"brokerId": 7, "brokerHost": "b", "brokerPort": 1, "rackId": "a "}}`)
	if want := (plan.ManualBroker{BrokerID: 7, Host: "b", Port: 1, Rack: new("a")}); !reflect.DeepEqual(fake.asked, want) {
		t.Errorf("the controller got %+v, want %+v", fake.asked, want)
	}
}

func TestOriginalTimeIsLocalAndIncludesItsSecond(t *testing.T) {
	justBefore := time.Date(2026, 7, 1, 8, 5, 9, 0, time.Local).UnixMilli() - 1
	for path, want := range map[string]int64{
		"/broker_mgmt/2026-07-01_08:05:09":     justBefore,
		"/client_mgmt/2026-07-01_08%3A05%3A09": justBefore,
		"/client_mgmt/2026-7-1_8:5:9":          justBefore,
		"/client_mgmt/1900-01-01_00:00:00":     0,
	} {
		fake := new(fakeController)
		w := get(serverOf(fake), path)
		if asked, _ := fake.asked.(changesRequest); w.Code != 200 || asked.since != want {
			t.Errorf("%s: status %d, changes after %d, want %d", path, w.Code, asked.since, want)
		}
	}
	checkInvalid(t, "GET /broker_mgmt/2026-02-30_00:00:00", invalid{"", 400, `"2026-02-30_00:00:00"`})
}
