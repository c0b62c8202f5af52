package liveness

import (
	"testing"
	"time"

	"yakt/controller/internal/writer"
	"yakt/controller/plan"
	"yakt/controller/report"
	"yakt/records"
)

// TestRequestsWithUnknownIDsLeaveNoRecord has a stranger whose heartbeats wait for the writer.
func TestRequestsWithUnknownIDsLeaveNoRecord(t *testing.T) {
	s := New(Config{})
	first, second := s.Hold(7, 1, func(writer.Outcome) {}), s.Hold(7, 1, func(writer.Outcome) {})
	if first(writer.Outcome{}); len(s.brokers) != 1 {
		t.Error("the end of one operation releases the other")
	}
	if second(writer.Outcome{}); len(s.brokers) != 0 {
		t.Errorf("%d records remain", len(s.brokers))
	}
}

// TestLostBatchDoesNotBringBackAnOldSession prevents the fencing of a healthy broker for a silence that it has returned from.
func TestLostBatchDoesNotBringBackAnOldSession(t *testing.T) {
	c, b, second, third := serving(t)
	b.fencedAfter(second, third)
	b.beat(nil)
	b.setFenced(false)

	c.fillWriter()
	c.loseBatchesInFlight()
	c.unblock()
	if got := b.fencedAfter(second, third); got != testSession {
		t.Errorf("the broker is fenced %v after its heartbeat, expected %v", got, testSession)
	}
}

// TestQuickUnfencingKeepsTheWholeSession prevents a broker that is fenced again after half a session.
func TestQuickUnfencingKeepsTheWholeSession(t *testing.T) {
	c, b, second, third := serving(t)
	b.setFenced(true)
	unfenced := c.Hold(b.id, b.registered().Epoch, func(writer.Outcome) {})
	b.setFenced(false)
	unfenced(writer.Outcome{})
	if got := b.fencedAfter(second, third); got != testSession {
		t.Errorf("the broker is fenced %v after its heartbeat, expected %v", got, testSession)
	}
}

// TestRequestsOfAFormerRegistrationAreAnswered has requests that were under way while their registration ended. They must
// neither crash the controller nor stay without a response.
func TestRequestsOfAFormerRegistrationAreAnswered(t *testing.T) {
	for name, story := range map[string]func(*broker){
		"it is still registered": func(*broker) {},
		"it is unregistered":     func(b *broker) { b.write(&records.UnregisterBroker{BrokerID: b.id, BrokerEpoch: b.registered().Epoch}) },
		"a later process has overtaken it": func(b *broker) {
			later := *b.registered()
			later.Epoch++
			b.recordEpochRequest(b.beats, &later, true)
		},
	} {
		c, b, _, _ := serving(t)
		epoch := b.registered().Epoch
		story(b)

		responses := 0
		respond := c.TrackRequest(b.beats, b.id, epoch, true, func(writer.Outcome) { responses++ })
		c.Hold(b.id, epoch, respond)(writer.Outcome{})
		b.fetch()
		if responses != 1 {
			t.Errorf("%s: the heartbeat has %d responses", name, responses)
		}
	}
}

// TestTrackerWorksWithoutItsOptionalFunctions prevents a crash of a controller that has no probes or log checks.
func TestTrackerWorksWithoutItsOptionalFunctions(t *testing.T) {
	for name, remove := range map[string]func(*Config){
		"Probe":   func(cfg *Config) { cfg.Probe = nil },
		"CutOff":  func(cfg *Config) { cfg.CutOff = nil },
		"Queries": func(cfg *Config) { cfg.Queries = nil },
	} {
		c := newCluster(t, 2)
		remove(&c.cfg)
		b := c.processes[1]
		if unfenced := c.Activate(c.now); unfenced != 2 {
			t.Errorf("without %s, the term begins with %d unfenced brokers", name, unfenced)
		}
		c.pass(time.Second, b)
		if condition := b.condition(); condition != report.Serving {
			t.Errorf("without %s, the condition is %v", name, condition)
		}
		if got := b.fencedAfter(); got != testSession {
			t.Errorf("without %s, the broker is fenced after %v", name, got)
		}
	}
}

// TestLostBatchBringsBackNoSessionOfAFencedBroker prevents a new process that is refused, because its predecessor seems alive.
func TestLostBatchBringsBackNoSessionOfAFencedBroker(t *testing.T) {
	c, b, second, third := serving(t)
	fence := func(v *plan.View) plan.Result { return plan.FenceBroker(v, b.id) }
	c.writer.Schedule(&writer.Operation{Name: "test", Plan: fence})
	c.settle()

	c.fillWriter()
	c.loseBatchesInFlight()
	c.unblock()
	c.pass(tick, second, third)
	if c.Alive(b.id, b.registered().Epoch, c.now) {
		t.Error("the fenced broker has a session")
	}
}

// TestNewTermWaitsForNoBrokerThatHasReturned prevents unclean elections that wait because of a crash in an earlier term.
func TestNewTermWaitsForNoBrokerThatHasReturned(t *testing.T) {
	c, b, second, third := serving(t)
	b.crash()
	b.fencedAfter(second, third)
	c.register(b.id, nil)
	c.Activate(c.now)
	if c.isAwaited(b.id) {
		t.Error("the broker is still awaited")
	}
}
