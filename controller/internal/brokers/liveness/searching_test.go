package liveness

import (
	"testing"
	"time"

	"yakt/controller/internal/writer"
)

func TestSilentBrokerGetsMoreTimeOnlyIfTheFaultMayBeThisNodes(t *testing.T) {
	const search = maxSearchSessions * testSession
	for name, test := range map[string]struct {
		story func(b, other *broker) (alive []*broker)
		want  time.Duration
	}{
		"another broker is heard": {func(_, other *broker) []*broker { return []*broker{other} }, testSession},
		"all are silent":          {func(_, _ *broker) []*broker { return nil }, search},
		"it proves who it is":     {func(b, _ *broker) []*broker { b.answersPings = "with proof"; return nil }, maxProvenSearch},
		"it answers no ping":      {func(b, _ *broker) []*broker { b.answersPings = ""; return nil }, testSession},
		"this node is cut off":    {func(b, other *broker) []*broker { b.cutOff = true; return []*broker{other} }, search},
		"a failover":              {func(b, other *broker) []*broker { b.Activate(b.now); return []*broker{other} }, search},
		"the other is fenced":     {func(_, other *broker) []*broker { other.setFenced(true); return nil }, testSession},
		"the other has no process": {func(b, _ *broker) []*broker {
			b.register(2, withoutProcess)
			b.Activate(b.now)
			b.beat(nil)
			return nil
		}, testSession},
		"it has been heard since the fault": {func(b, other *broker) []*broker {
			b.pass(testSession)
			b.pass(time.Second, b, other)
			return []*broker{other}
		}, testSession},
		"this node stalls after an answer": {func(b, other *broker) []*broker {
			b.pass(testSession + tick)
			b.answersPings = ""
			b.now = b.now.Add(time.Hour)
			b.tick()
			return nil
		}, testSession/2 - testSession/ticksPerSession},
		"this node stalls after a proof": {func(b, _ *broker) []*broker {
			b.answersPings = "with proof"
			b.pass(search + testSession + tick)
			b.answersPings = ""
			b.now = b.now.Add(time.Hour)
			b.tick()
			return nil
		}, testSession/2 - testSession/ticksPerSession},
		"it was short of CPU in an earlier term": {func(b, other *broker) []*broker {
			b.now = b.now.Add(Stall)
			b.tick()
			b.Activate(b.now)
			b.beat(nil)
			return []*broker{other}
		}, testSession},
		"a second one is silent, but a third is heard": {func(b, _ *broker) []*broker {
			third := b.register(3, nil)
			third.beat(nil)
			return []*broker{third}
		}, testSession},
		"this node was short of CPU": {func(b, other *broker) []*broker {
			b.now = b.now.Add(Stall)
			b.tick()
			return []*broker{other}
		}, search - testSession/ticksPerSession},
		"another broker asks to stop": {func(b, other *broker) []*broker {
			other.answersPings = "plainly"
			b.pass(testSession + time.Second)
			other.beat(wantsShutdown)
			return nil
		}, tick},
		"a fenced broker asks to stop": {func(b, other *broker) []*broker {
			b.pass(testSession)
			other.setFenced(true)
			other.beat(wantsShutdown)
			return nil
		}, search - testSession},
		"a broker that asked to stop is dead": {func(b, other *broker) []*broker {
			other.beat(wantsShutdown)
			b.blocked = true
			b.pass(time.Second, b)
			b.pass(testSession)
			b.blocked = false
			return nil
		}, search - testSession},
	} {
		c := newCluster(t, 2)
		b, other := c.processes[1], c.processes[2]
		b.answersPings = "plainly"
		c.pass(time.Second, b, other)
		alive := test.story(b, other)
		if got := b.fencedAfter(alive...); got != test.want {
			t.Errorf("%s: the broker is fenced after %v, expected %v", name, got, test.want)
		}
	}
}

func TestPingsBeginAfterHalfASessionAndAreFew(t *testing.T) {
	c := newCluster(t, 1)
	b := c.processes[1]
	b.answersPings = "plainly"
	for i, step := range []time.Duration{testSession / 2, testSession / pingsPerSession, testSession / pingsPerSession} {
		c.pass(step - tick)
		before := b.pinged
		if c.pass(tick); before != i || b.pinged != i+1 {
			t.Errorf("%d pings before and %d at the time of ping %d", before, b.pinged, i+1)
		}
	}
}

func TestOnlyAFencedBrokerKeepsItsSessionWhileItsHeartbeatWaits(t *testing.T) {
	for _, fenced := range []bool{false, true} {
		c, b, second, third := serving(t)
		b.setFenced(fenced)
		release := c.Hold(1, b.registered().Epoch, func(writer.Outcome) {})
		if !b.beat(nil) {
			t.Error("a later heartbeat may overtake the one that waits")
		}
		b.setFenced(false)
		c.pass(2*testSession, second, third)
		if c.anyFencingOwed(c.writer.Head(), c.now) {
			t.Errorf("fenced: %v, and shutdowns wait", fenced)
		}

		release(writer.Outcome{})
		want := map[bool]time.Duration{true: testSession / 2}[fenced]
		if got := b.fencedAfter(second, third); got != want {
			t.Errorf("fenced: %v, and the session ends %v after the response, expected %v", fenced, got, want)
		}
	}
}

func TestUnfencedBrokerThatNeverSendsAHeartbeatIsFenced(t *testing.T) {
	c := newCluster(t, 0)
	if got := c.register(1, nil).fencedAfter(); got != tick+testSession || c.Expired.Load() != 1 {
		t.Errorf("the broker is fenced after %v, with %d expiries", got, c.Expired.Load())
	}
}

func TestHeartbeatCallsOffAQueuedExpiry(t *testing.T) {
	c, b, second, third := serving(t)
	c.fillWriter()
	c.pass(testSession+time.Second, second, third)
	b.beat(nil)
	c.blocked = false
	c.settle()
	if b.registered().Fenced || c.Expired.Load() != 0 || c.logged("session expired") != 1 || b.beat(nil) {
		t.Errorf("the broker is %+v, and the log has: %s", b.registered(), &c.log)
	}

	if got := b.fencedAfter(second, third); got != testSession || c.logged("session expired") != 2 {
		t.Errorf("its next silence is fenced after %v, and the log has: %s", got, &c.log)
	}
}
