package controller

// This file tests what a client sees while no broker serves. The requests are those of the real libraries, which
// TestClientsRideOutAnOutage in integration/apache runs.

import (
	"net/netip"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/clients"
)

// askNodes returns the first request of Java's clients and of kafka-python's.
func askNodes() *kmsg.MetadataRequest {
	return &kmsg.MetadataRequest{Version: 12, Topics: []kmsg.MetadataRequestTopic{}, AllowAutoTopicCreation: true}
}

func askOrders() *kmsg.MetadataRequest {
	req := askNodes()
	req.Topics = []kmsg.MetadataRequestTopic{{Topic: new("orders")}}
	return req
}

func askCoordinator() *kmsg.FindCoordinatorRequest {
	return &kmsg.FindCoordinatorRequest{CoordinatorKey: "readers"}
}

// expectListed checks the nodes in a response, and that it names the controller, node 1, if it lists it.
func (v *visitor) expectListed(req *kmsg.MetadataRequest, when string, want ...int32) {
	v.t.Helper()
	controller := int32(-1)
	if len(want) > 0 {
		controller = want[0]
	}
	v.expectNodesIn(req, when, controller, want...)
}

func TestNodesInAnOutage(t *testing.T) {
	controller := []int32{1}
	for name, tc := range map[string]struct {
		software string
		earlier  []kmsg.Request
		request  *kmsg.MetadataRequest
		// The nodes that the client must see by default before the first broker, and in an outage with a setting that lists the
		// controller for it.
		atFirst, withSetting []int32
	}{
		"Java's first request": {clients.Java, nil, askNodes(), nil, controller},
		"Java's admin client":  {clients.Java, []kmsg.Request{askNodes()}, askNodes(), controller, controller},
		"Java's idle producer": {clients.Java, []kmsg.Request{askNodes(), new(kmsg.InitProducerIDRequest)}, askNodes(), nil, controller},
		"Java's transactions":  {clients.Java, []kmsg.Request{askNodes(), askCoordinator()}, askNodes(), nil, controller},
		"Java with a topic":    {clients.Java, []kmsg.Request{askNodes()}, askOrders(), nil, nil},

		"librdkafka's consumer":     {"librdkafka", []kmsg.Request{askCoordinator()}, askNodes(), nil, nil},
		"librdkafka's admin client": {"librdkafka", nil, &kmsg.MetadataRequest{Version: 12}, controller, controller},
		"kcat with a topic":         {"librdkafka", nil, askOrders(), controller, controller},

		// These send a call to any listed node, and fail if that is down.
		"kafka-python's admin client":  {"kafka-python", nil, askNodes(), controller, controller},
		"an admin client of version 1": {"unknown", nil, &kmsg.MetadataRequest{Version: 1}, controller, controller},
		"sarama":                       {"sarama", nil, &kmsg.MetadataRequest{Version: 10}, controller, controller},
		"sarama without full metadata": {"sarama", nil, askNodes(), controller, controller},

		"franz-go, which has all roles in one client": {"kgo", []kmsg.Request{askCoordinator()}, askOrders(), controller, controller},
	} {
		expect := func(t *testing.T, c *Controller, when string, want []int32) {
			t.Helper()
			client := visit(t, c, elsewhere, "app", tc.software)
			for _, req := range tc.earlier {
				client.ask(req)
			}
			client.expectListed(tc.request, when, want...)
		}
		expectWith := func(t *testing.T, change func(*Config), when string, beforeFirstBroker, inOutage []int32) {
			t.Helper()
			c, _ := startWith(t, change)
			expect(t, c, when+", before the first broker", beforeFirstBroker)
			register(t, c, 101)
			expect(t, c, when+", with a fenced broker", inOutage)
		}

		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				network := []netip.Prefix{netip.MustParsePrefix(elsewhere + "/32")}
				expectWith(t, func(*Config) {}, "by default", tc.atFirst, nil)
				expectWith(t, func(cfg *Config) { cfg.ListController = ListNever }, "never listed", nil, nil)
				expectWith(t, func(cfg *Config) { cfg.ListController = ListAlways }, "always listed", controller, tc.withSetting)
				expectWith(t, func(cfg *Config) { cfg.ListControllerFor = network }, "in a network", controller, tc.withSetting)
			})
		})
	}
}

func TestDefaultClientIDShowsAProducerBeforeTheFirstBroker(t *testing.T) {
	c, _ := start(t)
	for _, tc := range []struct {
		clientID, software string
		want               []int32
	}{
		{"producer-1", clients.Java, nil},
		{"kafka-python-producer-1", "kafka-python", nil},
		{"producer-1", "kgo", []int32{1}},
		{"producer-of-orders", clients.Java, []int32{1}},
		{"kafka-python-3.0.13", "kafka-python", []int32{1}},
	} {
		client := visit(t, c, elsewhere, tc.clientID, tc.software)
		client.ask(askNodes())
		client.expectListed(askNodes(), tc.clientID+" of "+tc.software, tc.want...)
	}
}

// The consumer's next connection begins with Metadata, whose response makes it leave the controller before it joins its group.
func TestLibrdkafkaConsumerMustReconnectAfterAnOutage(t *testing.T) {
	for name, tc := range map[string]struct {
		software, version string
		inOutage          []kmsg.Request
		mustReconnect     bool
	}{
		"it asked for the nodes":       {"librdkafka", "2.10.0", []kmsg.Request{askNodes()}, true},
		"it asked for its coordinator": {"librdkafka", "2.10.0", []kmsg.Request{askCoordinator(), askCoordinator()}, true},
		"it asked nothing":             {"librdkafka", "2.10.0", nil, false},
		"an old release":               {"librdkafka", "2.8.0", []kmsg.Request{askNodes(), askCoordinator()}, false},
		"another library":              {"kgo", "2.10.0", []kmsg.Request{askNodes(), askCoordinator()}, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, _ := start(t)
				consumer := visitWithVersion(t, c, elsewhere, "app", tc.software, tc.version)
				for _, req := range tc.inOutage {
					consumer.ask(req)
				}
				heartbeatWith(t, c, register(t, c, 101).BrokerEpoch, false)
				handle[*kmsg.CreateTopicsResponse](t, c, &kmsg.CreateTopicsRequest{
					Version: 7, Topics: []kmsg.CreateTopicsRequestTopic{{Topic: image.OffsetsTopic, NumPartitions: 1, ReplicationFactor: 1}},
				})

				finish, _ := c.Begin(consumer.ctx, consumer.from, askCoordinator())
				resp, closeReason := finish()
				isNamed := resp.(*kmsg.FindCoordinatorResponse).NodeID == 101
				if isNamed == tc.mustReconnect || (closeReason != nil) != tc.mustReconnect {
					t.Errorf("got %+v and the error %v", resp, closeReason)
				}

				again := visit(t, c, elsewhere, "app", tc.software)
				again.expectListed(askNodes(), "on a new connection", 101)
				if got := again.ask(askCoordinator()).(*kmsg.FindCoordinatorResponse).NodeID; got != 101 {
					t.Errorf("on a new connection, the coordinator is %d", got)
				}
			})
		})
	}
}

// A connection reads no further request during a response that claims to be ready.
func TestLibrdkafkaConsumerIsRecognizedBeforeTheFirstBroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := start(t)
		consumer := visit(t, c, elsewhere, "app", "librdkafka")
		if _, ready := c.Begin(consumer.ctx, consumer.from, askNodes()); ready {
			t.Error("the response cannot wait for the request for the coordinator")
		}
	})
}
