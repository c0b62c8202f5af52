package liveness

import (
	"slices"
	"testing"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/writer"
	"yakt/controller/plan"
	"yakt/records"
)

// TestHeartbeatBetweenFencingStepsRestoresLeaders has a broker with five partitions that no other
// broker has. Its session ends, and it sends a heartbeat between two steps of its fencing.
func TestHeartbeatBetweenFencingStepsRestoresLeaders(t *testing.T) {
	e := new(image.Image).Edit()
	topic, directories := records.UUID{15: 200}, []records.UUID{{15: 201}}
	level := int16(records.DefaultMetadataVersion)
	e.Replay(&records.FeatureLevel{Name: records.FeatureMetadataVersion, Level: level}, 0)
	e.Replay(&records.RegisterBroker{BrokerID: 1, BrokerEpoch: 1, LogDirs: directories}, 1)
	e.Replay(&records.Topic{Name: "orders", TopicID: topic}, 2)
	for id := range int32(5) {
		e.Replay(&records.Partition{TopicID: topic, PartitionID: id, Leader: 1,
			Replicas: []int32{1}, ISR: []int32{1}, Directories: directories}, 3)
	}
	led := func() (n int) {
		e.View().EachPartitionOfBroker(1, func(_ *image.Topic, _ int32, p *image.Partition) bool {
			if p.Leader == 1 {
				n++
			}
			return true
		})
		return n
	}
	now, s := time.UnixMilli(0), New(Config{SessionTimeout: time.Second})
	step := func(decide func(*plan.View) plan.Result) plan.Result {
		result := decide(&plan.View{Image: e.View(), Now: now, Sessions: s, Settings: &plan.Settings{StepRecords: 2}})
		for _, r := range result.Records {
			e.Replay(r, e.View().EndOffset())
		}
		return result
	}
	fence := func(v *plan.View) plan.Result { return plan.FenceBroker(v, 1) }
	s.Attach(new(writer.Writer))
	r := step(s.expiryFencing(1, 1).guardedPlan(fence, false))
	r = step(r.Rest)
	if led() != 1 || r.Rest == nil {
		t.Fatalf("the broker leads %d partitions after two steps; another step: %v", led(), r.Rest != nil)
	}
	s.ensureSession(1, 1).lastContact = now
	for r.Rest != nil {
		r = step(r.Rest)
	}
	if led() != 5 {
		t.Errorf("the broker leads %d partitions after its heartbeat", led())
	}
	if r = step(s.expiryFencing(1, 0).guardedPlan(fence, false)); len(r.Records) != 0 {
		t.Error("the end of an earlier session fences the broker")
	}
}

// noOpSteps returns the plan of an operation that writes a batch in each of its steps.
func noOpSteps(steps int) planStep {
	return func(*plan.View) plan.Result {
		result := plan.Result{Records: []records.Record{&records.NoOp{}}}
		if steps > 1 {
			result.Rest = noOpSteps(steps - 1)
		}
		return result
	}
}

// TestBrokersAreFencedInTheOrderOfTheirDeaths prevents a broker that has died first from staying last in an ISR. It would
// lead later, without the records that the other one has acknowledged. In each story broker 2 dies before broker 1.
func TestBrokersAreFencedInTheOrderOfTheirDeaths(t *testing.T) {
	for name, story := range map[string]func(c *cluster, later, earlier, alive *broker){
		"both sessions end at one tick": func(c *cluster, later, earlier, _ *broker) {
			c.now = c.now.Add(time.Millisecond)
			earlier.beat(nil)
			c.now = c.now.Add(time.Millisecond)
			later.beat(nil)
		},
		"a failover interrupts the first fencing": func(c *cluster, _, _, _ *broker) {
			c.createTopic("orders", 1, 1, 3)
			c.Activate(c.now)
		},
		"the log loses the first fencing": func(c *cluster, later, _, alive *broker) {
			c.pass(tick, later, alive)
			c.blocked = true
			c.pass(testSession-tick, alive)
			c.loseBatchesInFlight()
			c.unblock()
		},
		"the log loses a batch while the first fencing waits": func(c *cluster, later, _, alive *broker) {
			c.pass(tick, later, alive)
			c.blocked = true
			c.writer.ScheduleFencing(&writer.Operation{Name: "test", Plan: noOpSteps(3 * writer.MaxInFlight)})
			c.pass(testSession-tick, alive)
			c.loseBatchesInFlight()
			c.settle()
			c.pass(tick, alive)
			c.unblock()
		},
		"the log loses a plan that has ended the first session": func(c *cluster, later, earlier, alive *broker) {
			c.pass(time.Second, later, alive)
			c.blocked = true
			fence := func(v *plan.View) plan.Result { return plan.FenceBroker(v, earlier.id) }
			c.writer.Schedule(&writer.Operation{Name: "test", Plan: fence})
			c.pass(tick, alive)
			c.loseBatchesInFlight()
			c.unblock()
		},
		"it has returned from an expiry that still waits": func(c *cluster, later, earlier, alive *broker) {
			c.fillWriter()
			c.pass(testSession, later, alive)
			earlier.beat(nil)
			c.pass(tick, later, alive)
			c.pass(testSession, alive)
			c.unblock()
		},
		"the other has returned from an expiry that still waits": func(c *cluster, later, earlier, alive *broker) {
			c.fillWriter()
			c.pass(testSession, earlier, alive)
			c.pass(tick, later, alive)
			c.pass(testSession, alive)
			c.unblock()
		},
	} {
		c, later, earlier, alive := serving(t)
		story(c, later, earlier, alive)
		c.pass(testSession+2*retryDelay, alive)
		if !slices.Equal(c.fenced, []int32{2, 1}) || c.Expired.Load() != 2 {
			t.Errorf("%s: the brokers %v are fenced with %d expiries, expected 2 before 1", name, c.fenced, c.Expired.Load())
		}
	}
}

// TestLostFencingIsRepeatedAfterAPause prevents a dead broker that stays unfenced, and a plan at each tick while a disk is full.
func TestLostFencingIsRepeatedAfterAPause(t *testing.T) {
	c, b, second, third := serving(t)
	c.losesBatches = true
	c.pass(testSession, second, third)
	c.losesBatches = false
	if got := b.fencedAfter(second, third); got != retryDelay {
		t.Errorf("the broker is fenced %v after the loss, expected %v", got, retryDelay)
	}
	if warnings := c.logged("session expired"); warnings != 1 {
		t.Errorf("the log has %d warnings for one expiry", warnings)
	}
}

// TestOnlyALostFencingDelaysTheNextExpiry prevents partitions that keep a dead leader for longer than its session.
func TestOnlyALostFencingDelaysTheNextExpiry(t *testing.T) {
	for name, meanwhile := range map[string]func(first *broker){
		"the first is committed":  func(*broker) {},
		"the first is called off": func(first *broker) { first.beat(nil) },
	} {
		c, first, second, third := serving(t)
		c.pass(tick, second, third)
		c.fillWriter()
		c.pass(testSession-tick, third)
		meanwhile(first)
		c.unblock()
		if got := second.fencedAfter(third); got != tick {
			t.Errorf("%s: the next broker is fenced after %v, expected %v", name, got, tick)
		}
	}
}

// TestShutdownsWaitOnlyWhileAFencingIsOwed prevents a shutdown that leaves a dead broker as the last member of an ISR, and one
// that waits for a fencing which will never come.
func TestShutdownsWaitOnlyWhileAFencingIsOwed(t *testing.T) {
	queueExpiry := func(b *broker) {
		b.fillWriter()
		b.pass(testSession)
	}
	for name, test := range map[string]struct {
		story func(*broker)
		wait  bool
	}{
		"its session lasts":        {func(b *broker) { b.now = b.now.Add(testSession - tick) }, false},
		"no tick has seen its end": {func(b *broker) { b.now = b.now.Add(testSession) }, true},
		"it answers pings":         {func(b *broker) { b.cutOff = true; b.answersPings = "plainly"; b.pass(testSession) }, true},
		"its fencing is queued":    {queueExpiry, false},
		"a loss has called it off": {func(b *broker) {
			b.writer.ScheduleFencing(&writer.Operation{Name: "test", Plan: noOpSteps(3 * writer.MaxInFlight)})
			queueExpiry(b)
			b.loseBatchesInFlight()
			b.settle()
		}, true},
		"it is fenced":          {func(b *broker) { b.setFenced(true); b.now = b.now.Add(testSession) }, false},
		"it has no session yet": {func(b *broker) { b.register(1, nil) }, false},
		"it has no process": {func(b *broker) {
			b.register(1, withoutProcess)
			b.Activate(b.now)
			b.pass(testSession)
		}, false},
	} {
		c := newCluster(t, 1)
		b := c.processes[1]
		c.pass(time.Second, b)
		test.story(b)
		if got := c.writer.View(c.now).ShutdownsWait(); got != test.wait {
			t.Errorf("%s: shutdowns wait: %v", name, got)
		}
	}
}

// TestHeartbeatWaitsForAFencingExactlyWhileThatMayWrite prevents a heartbeat that is answered with "unfenced" while the records
// that fence its broker are on their way. It also prevents heartbeats that queue up behind a fencing that was called off.
func TestHeartbeatWaitsForAFencingExactlyWhileThatMayWrite(t *testing.T) {
	for _, due := range []bool{true, false} {
		c, b, _, _ := serving(t)
		epoch := b.registered().Epoch
		heldDuringCheck := false
		stillDue := func(*plan.View, bool) bool {
			heldDuringCheck = b.beat(nil)
			return due
		}

		c.blocked = true
		c.queueFencing("test", c.newFencing(b.id, epoch, plan.FenceBroker, stillDue), func(fencingResult) {})
		c.settle()
		if heldInFlight := b.beat(nil); !heldDuringCheck || heldInFlight != due {
			t.Errorf("due: %v; heartbeats wait during the check: %v, and for the log: %v", due, heldDuringCheck, heldInFlight)
		}

		c.unblock()
		if b.beat(nil) {
			t.Errorf("due: %v; heartbeats wait after the end of the fencing", due)
		}
		c.Hold(b.id, epoch, func(writer.Outcome) {})
		if !b.beat(nil) {
			t.Errorf("due: %v; a heartbeat overtakes the next operation of its broker", due)
		}
	}
}

// TestDiscardedPlanDoesNotCountAsAFencing has a step that the writer plans twice, as it does when a batch is full. The broker
// returns in between, and must not be reported as fenced.
func TestDiscardedPlanDoesNotCountAsAFencing(t *testing.T) {
	for begun, want := range map[bool]fencingResult{false: notBegun, true: unfinished} {
		c, b, _, _ := serving(t)
		c.now = c.now.Add(testSession)
		f := c.expiryFencing(b.id, b.registered().Epoch)
		step := f.guardedPlan(noOpSteps(1), begun)
		view := c.writer.View(c.now)

		step(&view)
		b.beat(nil)
		step(&view)
		if f.result != want {
			t.Errorf("begun: %v, and the result is %d, expected %d", begun, f.result, want)
		}
	}
}

// TestQueuedFencingSparesWhatFollowsItsRegistration prevents the fencing of a new process for the silence of its predecessor,
// and a crash of the controller after an unregistration.
func TestQueuedFencingSparesWhatFollowsItsRegistration(t *testing.T) {
	for name, replace := range map[string]func(*broker){
		"a new process":     func(b *broker) { b.register(b.id, nil) },
		"an unregistration": func(b *broker) { b.write(&records.UnregisterBroker{BrokerID: b.id, BrokerEpoch: b.registered().Epoch}) },
	} {
		c, b, second, third := serving(t)
		c.fillWriter()
		replace(b)
		c.pass(testSession, second, third)
		c.unblock()
		if len(c.fenced) > 0 || c.Expired.Load() != 0 {
			t.Errorf("%s: the brokers %v are fenced, with %d expiries", name, c.fenced, c.Expired.Load())
		}
	}
}

// TestFencingThatIsCalledOffBetweenStepsIsNoExpiry prevents an alarm about a broker that has never been fenced.
func TestFencingThatIsCalledOffBetweenStepsIsNoExpiry(t *testing.T) {
	c, b, second, third := serving(t)
	c.makeFencingLong()
	c.blocked = true
	c.pass(testSession, second, third)
	if !b.beat(nil) {
		t.Error("a heartbeat overtakes the steps in flight")
	}

	c.unblock()
	if b.registered().Fenced || c.Expired.Load() != 0 {
		t.Errorf("the broker is %+v, with %d expiries", b.registered(), c.Expired.Load())
	}
}
