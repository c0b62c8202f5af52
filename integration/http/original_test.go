package http

import (
	"fmt"
	"slices"
	"testing"

	"yakt/integration/harness"
)

// envelope returns a body as the clients of the original YAKt write it.
func envelope(record, fields string, args ...any) string {
	return fmt.Sprintf(`{"type": "metadata", "name": %q, "fields": {%s}, "timestamp": ""}`, record, fmt.Sprintf(fields, args...))
}

func TestOriginalClientManagesBrokers(t *testing.T) {
	t.Parallel()
	y := harness.StartYakt(t)
	register := func(id int, status string) string {
		return envelope("RegisterBrokerRecord", `"internalUUID": "", "brokerId": %d, "brokerHost": "a", "brokerPort": "9092",
			"securityProtocol": "", "brokerStatus": %q, "rackId": "left", "epoch": 0`, id, status)
	}
	change := func(id int, port, status string) string {
		return envelope("RegistrationChangeBrokerRecord", `"brokerId": "%d", "brokerHost": "a", "brokerPort": %q,
			"securityProtocol": "PLAINTEXT", "brokerStatus": %q, "epoch": 0`, id, port, status)
	}
	type broker struct {
		BrokerEpoch int64
		Fenced      bool
		Rack        string
		EndPoints   []struct{ Port int }
	}

	var epoch int64
	for _, step := range []struct {
		method, path, body string
		port               int
		fenced, newEpoch   bool
	}{
		{"POST", "/register_broker", register(7, ""), 9092, false, true},
		{"PUT", "/broker_registration_change", change(7, "9092", "CLOSED"), 9092, true, false},
		{"PUT", "/broker_registration_change", change(7, "9093", ""), 9093, true, true},
		{"PUT", "/broker_registration_change", change(7, "9093", "ALIVE"), 9093, false, false},
		{"PUT", "/broker_registration_change", change(7, "9094", "ALIVE"), 9094, false, true},
		{"POST", "/register_broker", register(7, "CLOSED"), 9092, true, true},
	} {
		expect(t, y, step.method, step.path, step.body, 200, `"brokerId":7`)
		got := must[broker](t, y, "GET", "/get_broker/7", "")
		isNew := got.BrokerEpoch != epoch
		if got.EndPoints[0].Port != step.port || got.Fenced != step.fenced || isNew != step.newEpoch || got.Rack != "left" {
			t.Errorf("the broker is %+v after epoch %d, want %+v", got, epoch, step)
		}
		epoch = got.BrokerEpoch
	}

	expect(t, y, "PUT", "/broker_registration_change", change(8, "9092", "ALIVE"), 404, "BROKER_ID_NOT_REGISTERED")
	expect(t, y, "PUT", "/delete_broker/7", register(7, "CLOSED"), 200, `"brokerId":7`)
	expect(t, y, "GET", "/get_broker/7", "", 404, "BROKER_ID_NOT_REGISTERED")
}

func TestOriginalClientCreatesTopicsAndProducers(t *testing.T) {
	t.Parallel()
	y := harness.StartYakt(t)
	registerBrokers(t, y, 101)
	topic := must[struct{ TopicID string }](t, y, "POST", "/create_topic", envelope("TopicRecord", `"topicUUID": "", "name": "5"`))
	registerBrokers(t, y, 102)

	partition := func(id int, replicas string) string {
		return envelope("PartitionRecord", `"partitionId": %d, "topicUUID": %q, "replicas": %s, "ISR": [],
			"removingReplicas": [], "addingReplicas": [], "leader": "", "partitionEpoch": 0`, id, topic.TopicID, replicas)
	}
	expect(t, y, "POST", "/create_partition", partition(0, "[101]"), 201, `"partitionId":0`)
	expect(t, y, "POST", "/create_partition", partition(0, "[]"), 201, `"partitionId":0`)
	expect(t, y, "POST", "/create_partition", partition(0, "[102]"), 409, "INVALID_UPDATE_VERSION")
	expect(t, y, "POST", "/create_partition", partition(2, "[]"), 409, "INVALID_UPDATE_VERSION")
	expect(t, y, "POST", "/create_partition", partition(-1, "[]"), 409, "INVALID_UPDATE_VERSION")
	expect(t, y, "POST", "/create_partition", partition(1, `["102"]`), 201, `"partitionId":1`)

	type leader struct{ Leader int }
	got := must[struct{ Partitions []leader }](t, y, "GET", "/get_topic/5", "")
	if want := []leader{{101}, {102}}; !slices.Equal(got.Partitions, want) {
		t.Errorf("the partitions are %+v, want %+v", got.Partitions, want)
	}

	producer := envelope("ProducerIdsRecord", `"brokerId": "", "brokerEpoch": 0, "producerId": 5`)
	expect(t, y, "POST", "/register_producer/101", producer, 200, `"producerIdStart":0`)
}
