package http

import (
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"testing"

	"yakt/integration/harness"
)

// object is a broker or a partition as a route has returned it.
type object map[string]any

// with returns the object as a body, with a changed field.
func (o object) with(name string, value any) string {
	changed := maps.Clone(o)
	changed[name] = value
	text, _ := json.Marshal(changed)
	return string(text)
}

// recordsOf returns the records of one type in the changes.
func recordsOf(t *testing.T, y *harness.Yakt, since int64, recordType string) (all []object) {
	type change struct {
		Type string
		Data object
	}
	for _, c := range must[struct{ Changes []change }](t, y, "GET", fmt.Sprint("/broker_mgmt/", since), "").Changes {
		if c.Type == recordType {
			all = append(all, c.Data)
		}
	}
	return all
}

func TestReturnedBrokerCanBeRegistered(t *testing.T) {
	t.Parallel()
	y := harness.StartYakt(t)
	since := must[struct{ Timestamp int64 }](t, y, "GET", "/broker_mgmt/0", "").Timestamp
	read := func(id int) object { return must[object](t, y, "GET", fmt.Sprint("/get_broker/", id), "") }
	must[any](t, y, "POST", "/register_broker", `{"brokerId": 7, "brokerHost": "a", "brokerPort": 1, "securityProtocol": "SSL", "rackId": "left"}`)

	expectCopy := func(of object, body string, id int) {
		t.Helper()
		must[any](t, y, "POST", "/register_broker", body)
		got := read(id)
		for _, field := range []string{"endPoints", "rack", "fenced", "inControlledShutdown"} {
			if !reflect.DeepEqual(got[field], of[field]) {
				t.Errorf("broker %d has %s %v, want %v", id, field, got[field], of[field])
			}
		}
	}
	active := read(7)
	expectCopy(active, recordsOf(t, y, since, "RegisterBrokerRecord")[0].with("brokerId", 10), 10)

	for i, change := range []string{`"fenced": false`, `"inControlledShutdown": true`, `"fenced": true`} {
		must[any](t, y, "PUT", "/broker_registration_change", `{"brokerId": 7, `+change+`}`)
		original := read(7)
		expectCopy(original, original.with("brokerId", 20+i), 20+i)

		must[any](t, y, "POST", "/register_broker", original.with("brokerId", 7))
		if got := read(7); !reflect.DeepEqual(got, original) {
			t.Errorf("sending back\n%v\nhas made it\n%v", original, got)
		}
	}

	// An edited field takes effect, also on a fenced broker.
	for field, value := range map[string]any{
		"inControlledShutdown": false, "rack": "right", "fenced": false,
		"endPoints": []any{map[string]any{"name": "SSL", "host": "b", "port": 1.0, "securityProtocol": 1.0}},
	} {
		must[any](t, y, "PUT", "/broker_registration_change", `{"brokerId": 7, "fenced": true, "inControlledShutdown": true}`)
		edited := read(7)
		edited[field] = value
		expectCopy(edited, edited.with("brokerId", 7), 7)
	}

	expect(t, y, "POST", "/register_broker", active.with("brokerHost", "b"), 400, "give the address once")
	expect(t, y, "POST", "/register_broker", active.with("rackId", "right"), 400, "give the rack once")
	expect(t, y, "POST", "/register_broker", active.with("endPoints", []any{}), 400, "endPoints is empty")
}

func TestReturnedRealBrokerDoesNotReplaceItself(t *testing.T) {
	t.Parallel()
	y := harness.StartYakt(t)
	harness.StartFakeBroker(t, y, 7).Stop()
	must[any](t, y, "PUT", "/broker_registration_change", `{"brokerId": 7, "fenced": true}`)
	stopped := must[object](t, y, "GET", "/get_broker/7", "")

	expect(t, y, "POST", "/register_broker", stopped.with("brokerId", 7), 409, "registers itself")
	expect(t, y, "POST", "/register_broker", stopped.with("brokerId", 8), 200, `"brokerId":8`)
	if got := must[object](t, y, "GET", "/get_broker/7", ""); !reflect.DeepEqual(got, stopped) {
		t.Errorf("the broker has changed from\n%v\nto\n%v", stopped, got)
	}
}

func TestReturnedPartitionCanBeCreated(t *testing.T) {
	t.Parallel()
	y := harness.StartYakt(t, "--dummy-brokers", "3")
	since := must[struct{ Timestamp int64 }](t, y, "GET", "/broker_mgmt/0", "").Timestamp
	must[any](t, y, "POST", "/create_topic", `{"name": "orders", "replicationFactor": 2}`)
	partitions := func(path string) []object {
		return must[struct{ Partitions []object }](t, y, "GET", path, "").Partitions
	}

	first := partitions("/get_partitions")[0]
	ofTopic := partitions("/get_topic/orders")[0]
	ofTopic["topicName"] = "orders"
	for i, returned := range []object{first, ofTopic, recordsOf(t, y, since, "PartitionRecord")[0]} {
		expect(t, y, "POST", "/create_partition", returned.with("partitionId", 0), 201, `"partitionId":0`)
		expect(t, y, "POST", "/create_partition", returned.with("partitionId", i+1), 201, fmt.Sprint(`"partitionId":`, i+1))
		if got := partitions("/get_partitions")[i+1]; !reflect.DeepEqual(got["replicas"], first["replicas"]) {
			t.Errorf("the copy of %v is %v", returned, got)
		}
	}
	expect(t, y, "POST", "/create_partition", first.with("replicas", []int{101, 102, 103}), 409, "INVALID_UPDATE_VERSION")
}
