package httpapi

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/plan"
	"yakt/httpapi/internal/rest"
	"yakt/records"
)

func pointer[T any](v T) *T { return &v }

// Each change is sent with all fields and with the required ones only.
func TestChangesReachTheController(t *testing.T) {
	response := plan.ManualResponse{
		BrokerEpoch: 7, Offset: 12, TopicID: id(5), PartitionID: 3, ProducerIDStart: 4000, ProducerIDLength: 1000,
	}
	const (
		broker    = `{"brokerId":101,"brokerEpoch":7,"offset":12}`
		deleted   = `{"brokerId":101,"offset":12}`
		partition = `{"topicId":"EAAAAAAAAAAAAAAAAAAABQ","partitionId":3,"offset":12}`
	)
	for name, test := range map[string]struct {
		method, path, body string
		asked              any
		status             int
		response           string
	}{
		"register a broker": {
			"POST", "/register_broker",
			`{"brokerId":101,"brokerHost":"h","brokerPort":9092,"securityProtocol":"SASL_SSL","rackId":"r"}`,
			plan.ManualBroker{BrokerID: 101, Host: "h", Port: 9092, SecurityProtocol: 3, Rack: text("r")},
			200, broker,
		},
		"register a broker, protocol as a number": {
			"POST", "/register_broker",
			`{"brokerId":101,"brokerHost":"h","brokerPort":9092,"securityProtocol":1,"rackId":null}`,
			plan.ManualBroker{BrokerID: 101, Host: "h", Port: 9092, SecurityProtocol: 1},
			200, broker,
		},
		"register a broker, required fields": {
			"POST", "/register_broker", `{"brokerId":101,"brokerHost":"h","brokerPort":9092}`,
			plan.ManualBroker{BrokerID: 101, Host: "h", Port: 9092},
			200, broker,
		},
		"delete a broker":               {"PUT", "/delete_broker/101", ``, plan.Unregistration(101), 200, deleted},
		"delete a broker, empty object": {"PUT", "/delete_broker/101", ` {} `, plan.Unregistration(101), 200, deleted},
		"delete a broker, escaped id":   {"PUT", "/delete_broker/%31%301", ``, plan.Unregistration(101), 200, deleted},
		"change a registration": {
			"PUT", "/broker_registration_change",
			`{"brokerId":101,"fenced":true,"inControlledShutdown":false,"logDirs":["EAAAAAAAAAAAAAAAAAAABA"]}`,
			plan.RegistrationChange{
				BrokerID: 101, Fenced: pointer(true), InControlledShutdown: pointer(false),
				LogDirs: []records.UUID{id(4)},
			},
			200, broker,
		},
		"change a registration, required field": {
			"PUT", "/broker_registration_change", `{"brokerId":101}`,
			plan.RegistrationChange{BrokerID: 101},
			200, broker,
		},
		"create a partition by topic name": {
			"POST", "/create_partition", `{"topicName":"t","partitionId":3,"replicas":[2,1]}`,
			plan.NewPartition{TopicName: "t", PartitionID: pointer(int32(3)), Replicas: []int32{2, 1}},
			201, partition,
		},
		"create a partition by topic id": {
			"POST", "/create_partition", `{"topicId":"EAAAAAAAAAAAAAAAAAAABQ"}`,
			plan.NewPartition{TopicID: id(5)},
			201, partition,
		},
		"create a partition, empty replicas": {
			"POST", "/create_partition", `{"topicName":"t","replicas":[]}`,
			plan.NewPartition{TopicName: "t", Replicas: []int32{}},
			201, partition,
		},
		"register a producer": {
			"POST", "/register_producer/101", ``, plan.ProducerIDAllocation(101),
			200, `{"brokerId":101,"producerIdStart":4000,"producerIdLen":1000,"offset":12}`,
		},
	} {
		t.Run(name, func(t *testing.T) {
			fake := &fakeController{response: response}
			w := send(serverOf(fake), test.method, test.path, test.body)
			checkJSON(t, w, test.status, test.response)
			if !reflect.DeepEqual(fake.asked, test.asked) {
				t.Errorf("the controller got %+v, want %+v", fake.asked, test.asked)
			}
			want := access.Caller{Principal: "User:ANONYMOUS", Host: "192.0.2.1", Port: 1234, Listener: "HTTP"}
			if fake.from != want {
				t.Errorf("the caller is %+v, want %+v", fake.from, want)
			}
		})
	}
}

func TestCreateTopicSendsAKafkaRequest(t *testing.T) {
	fake := &fakeController{
		image:   fullImage(),
		created: kmsg.CreateTopicsResponseTopic{Topic: "t", TopicID: id(5), NumPartitions: 3, ReplicationFactor: 2},
	}
	w := send(serverOf(fake), "POST", "/create_topic",
		`{"name":"t","numPartitions":3,"replicationFactor":2,"configs":{"b":"2","a":"1"}}`)
	checkJSON(t, w, 201,
		`{"name":"t","topicId":"EAAAAAAAAAAAAAAAAAAABQ","numPartitions":3,"replicationFactor":2,"offset":17}`)
	req := fake.asked.(*kmsg.CreateTopicsRequest)
	if req.Version != 7 || len(req.Topics) != 1 || req.ValidateOnly {
		t.Fatalf("the controller got %+v", req)
	}
	topic := req.Topics[0]
	if topic.Topic != "t" || topic.NumPartitions != 3 || topic.ReplicationFactor != 2 {
		t.Errorf("the controller got %+v", topic)
	}
	if c := topic.Configs; len(c) != 2 || c[0].Name != "a" || *c[0].Value != "1" || c[1].Name != "b" {
		t.Errorf("configs %+v", c)
	}
	send(serverOf(fake), "POST", "/create_topic", `{"name":"t"}`)
	topic = fake.asked.(*kmsg.CreateTopicsRequest).Topics[0]
	if topic.NumPartitions != -1 || topic.ReplicationFactor != -1 || topic.Configs != nil {
		t.Errorf("missing fields became %+v", topic)
	}
}

// changing has one request for each route that changes metadata.
var changing = []struct{ method, path, body string }{
	{"POST", "/register_broker", `{"brokerId":101,"brokerHost":"h","brokerPort":9092}`},
	{"PUT", "/delete_broker/101", ``},
	{"PUT", "/broker_registration_change", `{"brokerId":101,"fenced":true}`},
	{"POST", "/create_topic", `{"name":"t"}`},
	{"POST", "/create_partition", `{"topicName":"t"}`},
	{"POST", "/register_producer/101", ``},
}

// refusing returns a controller that refuses all changes.
func refusing(e *kerr.Error, message string) *fakeController {
	return &fakeController{
		response: plan.ManualResponse{Refusal: &plan.Refusal{Err: e, Message: message}},
		created:  kmsg.CreateTopicsResponseTopic{ErrorCode: e.Code, ErrorMessage: text(message)},
	}
}

func TestRefusalsNameTheKafkaError(t *testing.T) {
	for _, route := range changing {
		fake := refusing(kerr.DuplicateBrokerRegistration, "Use another id.")
		w := send(serverOf(fake), route.method, route.path, route.body)
		if detail := checkProblem(t, w, 409); detail != "Use another id." {
			t.Errorf("%s: detail %q", route.path, detail)
		}
		if !strings.Contains(w.Body.String(), `"error":"DUPLICATE_BROKER_REGISTRATION"`) {
			t.Errorf("%s: %s", route.path, w.Body)
		}
	}
}

func TestRefusalWithoutMessageUsesItsDescription(t *testing.T) {
	fake := &fakeController{created: kmsg.CreateTopicsResponseTopic{ErrorCode: kerr.InvalidPartitions.Code}}
	w := send(serverOf(fake), "POST", "/create_topic", `{"name":"t"}`)
	if detail := checkProblem(t, w, 400); detail != kerr.InvalidPartitions.Description {
		t.Errorf("detail %q", detail)
	}
}

func TestLostLeadershipLeavesTheOutcomeUnknown(t *testing.T) {
	for _, route := range changing {
		w := send(serverOf(refusing(kerr.NotController, "Refresh the metadata.")), route.method, route.path, route.body)
		detail := checkProblem(t, w, 504)
		if !strings.Contains(detail, rest.CheckOutcome) || w.Header().Get("Retry-After") != "" {
			t.Errorf("%s: %q, %v", route.path, detail, w.Header())
		}
	}
}

func TestSlowCommitLeavesTheOutcomeUnknown(t *testing.T) {
	for _, route := range changing {
		s := testServer(func(c *Config) {
			c.Controller = &fakeController{block: true}
			c.CommitTimeout = time.Millisecond
		})
		w := send(s, route.method, route.path, route.body)
		detail := checkProblem(t, w, 504)
		if !strings.Contains(detail, rest.CheckOutcome) || errorNameOf(t, w) != "REQUEST_TIMED_OUT" {
			t.Errorf("%s: %s", route.path, w.Body)
		}
	}
}

func TestReadOnlyNodeRefusesChanges(t *testing.T) {
	for _, route := range changing {
		fake := new(fakeController)
		s := testServer(func(c *Config) {
			c.Controller = fake
			c.ReadOnly = true
		})
		w := send(s, route.method, route.path, route.body)
		if detail := checkProblem(t, w, 403); !strings.Contains(detail, "--http=read") {
			t.Errorf("%s: %q", route.path, detail)
		}
		if fake.asked != nil {
			t.Errorf("%s: the controller got %+v", route.path, fake.asked)
		}
	}
	s := testServer(func(c *Config) { c.ReadOnly = true })
	if w := get(s, "/get_metadata"); w.Code != 200 {
		t.Errorf("/get_metadata returned %d", w.Code)
	}
}

// A new Kafka error must not become a 500, which means a bug in this program.
func TestEveryKafkaErrorHasAStatus(t *testing.T) {
	for code := int16(1); code < 200; code++ {
		e := kerr.TypedErrorForCode(code)
		if e == kerr.UnknownServerError {
			continue
		}
		if s := rest.HTTPStatus(e); s < 400 || s == 500 || s > 599 {
			t.Errorf("%s has status %d", e.Message, s)
		}
	}
	for e, want := range map[*kerr.Error]int{
		kerr.InvalidConfig:           400,
		kerr.InvalidPartitions:       400,
		kerr.InvalidRequest:          400,
		kerr.PolicyViolation:         400,
		kerr.BrokerIDNotRegistered:   404,
		kerr.UnknownTopicOrPartition: 404,
		kerr.BrokerNotAvailable:      409,
		kerr.TopicAlreadyExists:      409,
		kerr.RequestTimedOut:         503,
		kerr.NotController:           504,
	} {
		if got := rest.HTTPStatus(e); got != want {
			t.Errorf("%s has status %d, want %d", e.Message, got, want)
		}
	}
}
