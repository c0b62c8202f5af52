package controller

import (
	"context"
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/plan"
)

var script = access.Caller{Principal: "User:script", Host: "192.0.2.1"}

// manualBroker returns a registration without a process.
func manualBroker(id int32, port uint16) plan.ManualBroker {
	return plan.ManualBroker{BrokerID: id, Host: "manual.example", Port: port}
}

func registerManually(t *testing.T, c *Controller, id int32, port uint16) plan.ManualResponse {
	t.Helper()
	resp, err := c.Run(t.Context(), script, manualBroker(id, port))
	if err != nil || resp.Refusal != nil {
		t.Fatalf("broker %d: %+v, %v", id, resp, err)
	}
	return resp
}

func TestManualChangesArePublishedWithTheResponse(t *testing.T) {
	c, _ := start(t)
	first := registerManually(t, c, 11, 9092)
	again := registerManually(t, c, 11, 9092)
	if again.BrokerEpoch != first.BrokerEpoch || again.Offset != first.Offset {
		t.Errorf("the same registration again: %+v, at first %+v", again, first)
	}
	b, ok := c.Image().Broker(11)
	if !ok || b.Epoch != first.BrokerEpoch || !b.Active() || !b.Manual() || c.Image().EndOffset() != first.Offset {
		t.Fatalf("%+v at %d, response %+v", b, c.Image().EndOffset(), first)
	}
	if code := create(t, c, "orders"); code != 0 {
		t.Fatal(kerr.ErrorForCode(code))
	}
	added, err := c.Run(t.Context(), script, plan.NewPartition{TopicName: "orders"})
	topic, ok := c.Image().TopicByName("orders")
	if err != nil || !ok || added.PartitionID != 2 || added.TopicID != topic.ID || topic.NumPartitions() != 3 {
		t.Fatalf("%+v, %v", added, err)
	}
	block, err := c.Run(t.Context(), script, plan.ProducerIDAllocation(11))
	next := c.Image().NextProducerID()
	if err != nil || block.ProducerIDStart != 0 || block.ProducerIDLength != 1000 || next != 1000 {
		t.Errorf("producer ids %d+%d, next %d, %v", block.ProducerIDStart, block.ProducerIDLength, next, err)
	}
	yes := true
	change := plan.RegistrationChange{BrokerID: 11, Fenced: &yes}
	if resp, err := c.Run(t.Context(), script, change); err != nil || resp.Refusal != nil {
		t.Fatalf("%+v, %v", resp, err)
	}
	if b, _ := c.Image().Broker(11); !b.Fenced {
		t.Error("the broker is not fenced")
	}
	resp, err := c.Run(t.Context(), script, plan.Unregistration(11))
	if err != nil || resp.Refusal != nil || c.Image().NumBrokers() != 0 {
		t.Errorf("%+v, %v, %d brokers", resp, err, c.Image().NumBrokers())
	}
	resp, err = c.Run(t.Context(), script, plan.Unregistration(11))
	if err != nil || resp.Refusal == nil || resp.Refusal.Err != kerr.BrokerIDNotRegistered {
		t.Errorf("%+v, %v", resp, err)
	}
}

// TestManualBrokerHasNoSession has a broker without a process. It sends no heartbeats and still
// stays unfenced. It gets no session after a change of leadership either, so a process can take
// its id.
func TestManualBrokerHasNoSession(t *testing.T) {
	clock := &testClock{}
	c, _ := startWith(t, func(cfg *Config) { cfg.Clock = clock.now })
	registerManually(t, c, 11, 9092)
	beat := kmsg.NewPtrBrokerHeartbeatRequest()
	beat.BrokerID, beat.BrokerEpoch, beat.CurrentMetadataOffset = 12, register(t, c, 12).BrokerEpoch, 1000
	if resp := handle[*kmsg.BrokerHeartbeatResponse](t, c, beat); resp.IsFenced {
		t.Fatalf("%+v", resp)
	}
	for range 100 { // the ticks are a second apart, so the process was running
		clock.add(1000)
		onLoop(c, c.maintain)
	}
	registerManually(t, c, 13, 9092) // runs after the maintenance
	if b, _ := c.Image().Broker(11); b.Fenced {
		t.Error("the broker without a process is fenced")
	}
	if b, _ := c.Image().Broker(12); !b.Fenced {
		t.Error("the silent broker is not fenced")
	}
	onLoop(c, c.activated)
	if epoch := register(t, c, 11).BrokerEpoch; epoch < 0 {
		t.Error(epoch)
	}
	if b, _ := c.Image().Broker(11); b.Manual() || !b.Fenced {
		t.Errorf("after the registration of a process: %+v", b)
	}
}

func TestStandbyRefusesManualChanges(t *testing.T) {
	c, l := start(t)
	l.depose()
	onLoop(c, c.leadershipChanged)
	resp, err := c.Run(t.Context(), script, manualBroker(11, 1))
	if err != nil || resp.Refusal == nil || resp.Refusal.Err != kerr.NotController {
		t.Errorf("%+v, %v", resp, err)
	}
}

// TestLostManualChangeIsNotController loses the leadership before the commit. The log drops the
// batch.
func TestLostManualChangeIsNotController(t *testing.T) {
	c, l := start(t)
	l.mu.Lock()
	l.epoch++
	l.mu.Unlock()
	resp, err := c.Run(t.Context(), script, manualBroker(11, 1))
	if err != nil || resp.Refusal == nil || resp.Refusal.Err != kerr.NotController {
		t.Errorf("%+v, %v", resp, err)
	}
	if _, ok := c.Image().Broker(11); ok {
		t.Error("the broker is registered")
	}
}

func TestManualChangeEndsWithItsContext(t *testing.T) {
	c, l := start(t)
	block := make(chan struct{})
	l.work <- func() { <-block }
	defer close(block)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if resp, err := c.Run(ctx, script, manualBroker(11, 1)); !errors.Is(err, context.Canceled) {
		t.Errorf("%+v, %v", resp, err)
	}
}
