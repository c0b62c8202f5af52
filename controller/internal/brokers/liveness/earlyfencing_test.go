package liveness

import (
	"context"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/writer"
	"yakt/records"
)

// atOnce is the time for a probe and for the examination after it.
const atOnce = 2 * tick

func TestCrashIsFencedEarlyOnlyOnSoundEvidence(t *testing.T) {
	for name, test := range map[string]struct {
		story func(*broker)
		want  time.Duration
	}{
		"a crash":              {(*broker).crash, atOnce},
		"one listener accepts": {func(b *broker) { b.crash(); delete(b.listeners, "2") }, tick + reconnectTime},
		"one accepts, and the other is far away": {func(b *broker) {
			b.crash()
			delete(b.listeners, "2")
			b.FenceDue(b.now)
			b.now = b.now.Add(tick)
			b.answerProbes()
		}, reconnectTime + (reconnectRoundTrips-1)*tick},
		"no listener refuses": {func(b *broker) { b.disconnect() }, testSession},
		"a listener that never accepted": {func(b *broker) {
			b = b.register(1, nil)
			b.listeners["2"] = errNoRoute
			b.pass(time.Second, b)
			b.crash()
			b.listeners["2"] = errNoRoute
		}, atOnce},
		"only an ignored listener refuses": {func(b *broker) {
			b.cfg.IgnoredListeners = []string{"B"}
			b = b.register(1, nil)
			b.pass(time.Second, b)
			b.crash()
			delete(b.listeners, "1")
		}, testSession},
		"only an ignored listener accepts": {func(b *broker) {
			b.cfg.IgnoredListeners = []string{"B"}
			b = b.register(1, nil)
			b.pass(time.Second, b)
			b.crash()
			delete(b.listeners, "2")
		}, atOnce},
		"only Fetches have come": {func(b *broker) {
			b.Activate(b.now)
			b.every(tick, time.Second, b.fetch)
			b.crash()
		}, testSession - time.Second},
		"it was only heard in an earlier term": {func(b *broker) { b.Activate(b.now); b.crash() }, testSession},
		"only an earlier process has sent heartbeats": {func(b *broker) {
			b.Activate(b.now)
			b.TrackRequest(b.beats, 1, b.registered().Epoch-1, true, func(writer.Outcome) {})
			b.pass(time.Second)
			b.crash()
		}, testSession - time.Second},
		"its requests came while this node had no majority": {func(b *broker) {
			b.Activate(b.now)
			b.standby = true
			b.pass(time.Second, b)
			b.standby = false
			b.crash()
		}, testSession},
		"its connections cannot end": {func(b *broker) {
			b.Activate(b.now)
			b.beats, b.fetches = context.Background(), context.Background()
			b.pass(time.Second, b)
			b.crash()
		}, testSession},
		"this node had sent it away": {func(b *broker) { b.Tick(b.now, true); b.crash() }, Stall + tick},
		"this node was stalled":      {func(b *broker) { b.now = b.now.Add(Stall + tick); b.crash(); b.tick() }, Stall + tick},
		"this node was only slow":    {func(b *broker) { b.now = b.now.Add(Stall); b.crash(); b.tick() }, tick},
		"no tick has noticed the stall": {func(b *broker) {
			b.crash()
			b.pass(tick)
			b.now = b.now.Add(Stall + tick)
			b.examineSoon(1)
			b.settle()
			b.tick()
		}, Stall},
		"a refusal from before its last request": {func(b *broker) {
			b.crash()
			b.pass(tick)
			b.connect()
			b.listeners = nil
			b.beat(nil)
			b.disconnect()
		}, testSession},
		"a refusal that its last request has overtaken": {func(b *broker) {
			b.crash()
			b.FenceDue(b.now)
			b.connect()
			b.beat(nil)
			b.disconnect()
			b.answerProbes()
			b.listeners = nil
		}, testSession},
		"only its previous process has crashed": {func(b *broker) {
			b.crash()
			b.pass(atOnce)
			b.register(1, nil)
		}, tick + testSession},
		"its previous process was fenced early too": {func(b *broker) {
			b.crash()
			b.pass(atOnce)
			b = b.register(1, nil)
			b.pass(time.Second, b)
			b.crash()
		}, atOnce},
		"this node had sent it away in an earlier term": {func(b *broker) {
			b.Tick(b.now, true)
			b.Activate(b.now)
			b.pass(atOnce, b)
			b.crash()
		}, atOnce},
		"its listeners accepted during an earlier disconnection": {func(b *broker) {
			b.disconnect()
			b.pass(4 * time.Second)
			b.connect()
			b.beat(nil)
			b.crash()
		}, atOnce},
		"it has returned from an early fencing": {func(b *broker) {
			b.crash()
			b.pass(atOnce)
			b.connect()
			b.beat(nil)
			b.setFenced(false)
			b.crash()
		}, testSession},
		"a lost batch has called its fencing off": {func(b *broker) {
			b.fillWriter()
			b.crash()
			b.pass(atOnce)
			b.loseBatchesInFlight()
			b.unblock()
		}, tick},
		"it was disconnected long ago too": {func(b *broker) {
			b.disconnect()
			b.pass(4 * time.Second)
			b.connect()
			b.beat(nil)
			b.crash()
			delete(b.listeners, "2")
		}, tick + reconnectTime},
	} {
		c := newCluster(t, 1)
		b := c.processes[1]
		c.pass(time.Second, b)
		test.story(b)
		if got := b.fencedAfter(); got != test.want {
			t.Errorf("%s: the broker is fenced after %v, expected %v", name, got, test.want)
		}
	}
}

func TestProbesAreFew(t *testing.T) {
	for name, test := range map[string]struct {
		story func(*broker)
		most  int
	}{
		"it serves":          {func(b *broker) { b.pass(time.Minute, b) }, 2},
		"it is fenced":       {func(b *broker) { b.setFenced(true); b.pass(time.Minute, b) }, 0},
		"it has no process":  {func(b *broker) { *b = *b.register(1, withoutProcess); b.processes[1] = b; b.pass(time.Second, b) }, 0},
		"it is out of reach": {func(b *broker) { b.listeners["1"] = errNoRoute; b.pass(time.Minute, b) }, 13},
		"it is disconnected": {func(b *broker) { b.pass(time.Second, b); b.disconnect(); b.pass(9 * time.Second) }, 40},
		"a probe for a crash has no end": {func(b *broker) {
			b.pass(time.Second, b)
			b.crash()
			for range 9 {
				b.FenceDue(b.now)
			}
		}, 4},
		"a probe has no end": {func(b *broker) {
			b.beat(nil)
			for range 9 {
				b.FenceDue(b.now)
			}
		}, 2},
	} {
		b := newCluster(t, 1).processes[1]
		test.story(b)
		if b.probed > test.most {
			t.Errorf("%s: %d probes, expected at most %d", name, b.probed, test.most)
		}
	}
}

func TestBrokerIsOutOfReachUntilOneListenerAccepts(t *testing.T) {
	c := newCluster(t, 1)
	b := c.processes[1]
	b.listeners = map[string]error{"1": errNoRoute, "2": syscall.ECONNREFUSED}
	unreachableAfter := func(d time.Duration) bool {
		c.pass(d, b)
		return c.Describe(b.registered(), c.now).Unreachable
	}
	if unreachableAfter(discoveryTimeout) || !unreachableAfter(tick) || !unreachableAfter(time.Second) || c.logged("cannot reach") != 1 {
		t.Errorf("the broker is not reported once after %v: %s", discoveryTimeout, &c.log)
	}
	delete(b.listeners, "1")
	if unreachableAfter(time.Minute) {
		t.Error("the broker is still out of reach")
	}
}

func TestOnlyOneFailureDomainIsFencedEarly(t *testing.T) {
	fencedIn := func(rack string) func(*records.RegisterBroker) {
		return func(r *records.RegisterBroker) { r.Rack, r.Fenced = &rack, true }
	}
	type others = []func(*records.RegisterBroker)
	for name, test := range map[string]struct {
		fenced others
		early  bool
	}{
		"two of its own rack":   {others{fencedIn("a"), fencedIn("a")}, true},
		"one of another rack":   {others{fencedIn("b")}, false},
		"one of each":           {others{fencedIn("b"), fencedIn("a")}, false},
		"one of each, reversed": {others{fencedIn("a"), fencedIn("b")}, false},
		"one without a rack":    {others{asFenced}, false},
		"one that shut down":    {others{func(r *records.RegisterBroker) { r.Fenced, r.InControlledShutdown = true, true }}, true},
		"one without a process": {others{func(r *records.RegisterBroker) { asFenced(r); withoutProcess(r) }}, true},
	} {
		c := newCluster(t, 0)
		b := c.register(1, inRack("a"))
		for i, other := range test.fenced {
			c.register(int32(2+i), other)
		}
		c.Activate(c.now)
		c.pass(time.Second, b)
		b.crash()
		if got := b.fencedAfter(); (got == atOnce) != test.early {
			t.Errorf("%s was fenced before a failover, and the crash is fenced after %v", name, got)
		}
	}

	c, first, second, third := serving(t)
	c.fillWriter()
	first.crash()
	c.pass(atOnce, second, third)
	second.crash()
	c.pass(atOnce, third)
	c.blocked = false
	c.pass(time.Second, third)
	if !first.registered().Fenced || second.registered().Fenced || c.FencedEarly.Load() != 1 {
		t.Errorf("%d early fencings, while the first was still in the writer", c.FencedEarly.Load())
	}
}

// TestEarlyFencingReservesItsRackForOneSession prevents wrong guesses in two racks at once, and a limit that never ends.
func TestEarlyFencingReservesItsRackForOneSession(t *testing.T) {
	for name, test := range map[string]struct {
		rack  string
		pause time.Duration
		want  time.Duration
	}{
		"the same rack":                {"a", 0, atOnce},
		"another rack":                 {"b", time.Second, testSession - time.Second},
		"another rack a session later": {"b", testSession, atOnce},
	} {
		c := newCluster(t, 0)
		first := c.register(1, inRack("a"))
		second := c.register(2, inRack(test.rack))
		c.pass(time.Second, first, second)
		first.crash()
		c.pass(atOnce+test.pause, second)

		second.crash()
		if got := second.fencedAfter(); got != test.want {
			t.Errorf("%s: the second crash is fenced after %v, expected %v", name, got, test.want)
		}
	}
}

// TestBrokerThatIsLeavingAnywayIsNotTakenForCrashed prevents a normal stop from raising the alarm of a crash, and from
// keeping a real crash in another rack from being fenced early.
func TestBrokerThatIsLeavingAnywayIsNotTakenForCrashed(t *testing.T) {
	for name, leave := range map[string]func(b, other *broker){
		"it is fenced":           func(b, _ *broker) { b.setFenced(true) },
		"it is shutting down":    func(b, _ *broker) { b.beginShutdown() },
		"its session ends first": func(b, other *broker) { b.pass(testSession-atOnce, other) },
	} {
		c := newCluster(t, 2)
		b, other := c.processes[1], c.processes[2]
		c.pass(time.Second, b, other)
		leave(b, other)
		b.crash()
		c.pass(time.Second, other)
		if c.FencedEarly.Load() != 0 || c.isAwaited(b.id) {
			t.Errorf("%s: %d early fencings, and unclean elections wait: %v", name, c.FencedEarly.Load(), c.isAwaited(b.id))
		}

		other.crash()
		if got := other.fencedAfter(); got != atOnce {
			t.Errorf("%s: the crash of another broker is fenced after %v", name, got)
		}
	}
}

// TestSuccessorsAreCheckedAgainAtTheTurnOfAFencing has a partition that appears while an early fencing is queued. One of its
// in-sync replicas may have died before, and must not become the last one.
func TestSuccessorsAreCheckedAgainAtTheTurnOfAFencing(t *testing.T) {
	c, crashed, successor, third := serving(t)
	c.fillWriter()
	c.createTopic("orders", 1, 1, 2, 3)
	crashed.crash()
	c.pass(atOnce, third)
	c.unblock()
	c.pass(time.Second, third)
	if crashed.registered().Fenced {
		t.Fatal("the broker is fenced, although its successor is silent")
	}

	if got := crashed.fencedAfter(successor, third); got != atOnce {
		t.Errorf("the broker is fenced %v after its successor has returned, expected %v", got, atOnce)
	}
}

// TestSuccessorsAreSearchedBehindAnotherEarlyFencing has two crashes in one rack. While the first fencing is in the writer,
// the partitions of the second are not searched. They must not go to a silent broker for that.
func TestSuccessorsAreSearchedBehindAnotherEarlyFencing(t *testing.T) {
	c := newCluster(t, 3)
	crashed, neighbour := c.register(1, inRack("a")), c.register(4, inRack("a"))
	alive, silent := c.processes[2], c.processes[3]
	c.createTopic("orders", 1, 1, alive.id, silent.id)
	c.pass(time.Second, crashed, neighbour, alive, silent)

	c.blocked = true
	crashed.crash()
	neighbour.crash()
	c.pass(atOnce)
	c.pass(time.Second, alive)
	c.unblock()
	if !slices.Equal(c.fenced, []int32{neighbour.id}) || c.writer.Image().NumLed(crashed.id) != 1 || c.PartlyFenced.Load() != 0 {
		t.Errorf("the brokers %v are fenced, expected no change but for the one without partitions: %s", c.fenced, &c.log)
	}
}

// TestCrashedBrokerKeepsItsSession prevents a second process from taking the id of one that was wrongly taken for crashed.
func TestCrashedBrokerKeepsItsSession(t *testing.T) {
	c, b, second, third := serving(t)
	b.crash()
	if b.fencedAfter(second, third) != atOnce || !c.Alive(b.id, b.registered().Epoch, c.now) {
		t.Error("the broker is not fenced early, or its session has ended with that")
	}
}

// TestCrashIsFencedWithoutATick follows a broker from its unfencing to its crash. Each step must start the next one, or the
// partitions of a crashed broker would wait for ticks.
func TestCrashIsFencedWithoutATick(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 0)
		c.UseTimers(t.Context())
		runTimers := func() {
			for range 3 {
				time.Sleep(tick)
				c.now = c.now.Add(tick)
				c.settle()
				c.answerProbes()
			}
		}
		b := c.register(1, asFenced)
		b.beat(nil)
		runTimers()

		unfenced := c.Hold(b.id, b.registered().Epoch, func(writer.Outcome) {})
		b.setFenced(false)
		unfenced(writer.Outcome{})
		runTimers()

		// The listeners outlast the connections for a moment.
		b.disconnect()
		runTimers()
		b.crash()
		runTimers()
		if !b.registered().Fenced {
			t.Errorf("the broker is not fenced after %d probes", b.probed)
		}
	})
}

// TestFencingInStepsEndsAlthoughItsProofsGetOld prevents a crashed broker that keeps leading a part of its partitions.
func TestFencingInStepsEndsAlthoughItsProofsGetOld(t *testing.T) {
	c, crashed, second, third := serving(t)
	c.makeFencingLong()
	c.blocked = true
	crashed.crash()
	c.pass(2*atOnce, second, third)
	c.pass(maxProofAge)

	c.unblock()
	if !crashed.registered().Fenced {
		t.Errorf("the broker is not fenced: %s", &c.log)
	}
}

// TestLastProofStartsTheFencingWithoutATick prevents partitions that stay without a working leader until the next tick.
func TestLastProofStartsTheFencingWithoutATick(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, crashed, second, third := serving(t)
		c.createTopic("orders", 1, 1, 2, 3)
		crashed.crash()
		c.pass(atOnce)
		if c.logged("the brokers [2 3] would take over") != 1 {
			t.Errorf("the log does not name the awaited brokers: %s", &c.log)
		}

		c.UseTimers(t.Context())
		for _, successor := range []*broker{second, third} {
			for range 2 {
				successor.fetch()
				time.Sleep(time.Millisecond)
				c.settle()
			}
			if fenced := crashed.registered().Fenced; fenced != (successor == third) {
				t.Errorf("after the proof of broker %d, fenced is %v", successor.id, fenced)
			}
		}
	})
}

// TestUncleanElectionFollowsTheWaitForACrashedBroker has a failover, after which no record marks the end of the session.
// The partition must not stay offline then.
func TestUncleanElectionFollowsTheWaitForACrashedBroker(t *testing.T) {
	c, crashed, second, third := serving(t)
	c.createTopic("orders", 1, 1)
	c.write(&records.Config{
		ResourceType: image.ConfigTopic, ResourceName: "orders", Name: "unclean.leader.election.enable", Value: new("true"),
	})
	crashed.crash()
	crashed.fencedAfter(second, third)
	c.Activate(c.now)

	c.pass(testSession-tick, second, third)
	if c.writer.Image().NumLeaderless() != 1 {
		t.Fatal("the partition has a leader, although its last in-sync replica may still run")
	}
	c.pass(tick, second, third)
	if c.writer.Image().NumLeaderless() != 0 {
		t.Error("the partition has no leader after the wait")
	}
}

// TestWaitForACrashedBrokerOutlastsItsQueuedFencing prevents an unclean election by a fencing that was decided on while the
// broker still had a session.
func TestWaitForACrashedBrokerOutlastsItsQueuedFencing(t *testing.T) {
	c, crashed, second, third := serving(t)
	c.fillWriter()
	crashed.crash()
	c.pass(testSession+time.Second, second, third)
	if !c.isAwaited(crashed.id) {
		t.Error("the wait ends before the fencing")
	}

	c.unblock()
	c.pass(tick, second, third)
	if c.isAwaited(crashed.id) {
		t.Error("the wait goes on after the fencing")
	}
}

// TestCrashCountsAsOneFencing prevents metrics that also show an expiry when the session of the crashed broker ends.
func TestCrashCountsAsOneFencing(t *testing.T) {
	c, crashed, second, third := serving(t)
	crashed.crash()
	c.pass(2*testSession, second, third)
	if c.FencedEarly.Load() != 1 || c.Expired.Load() != 0 || c.logged("broker has crashed") != 1 || c.logged("session expired") != 0 {
		t.Errorf("%d early fencings and %d expiries: %s", c.FencedEarly.Load(), c.Expired.Load(), &c.log)
	}
}

func TestProcessThatReturnedFromASeemingCrashIsNotFencedEarlyAgain(t *testing.T) {
	c, b, second, third := serving(t)
	c.fillWriter()
	b.crash()
	c.pass(atOnce, second, third)
	b.connect()
	if b.beat(nil) || c.logged("seemed to have crashed is alive") != 1 {
		t.Errorf("its heartbeat waits for a fencing that has not begun, or is not logged: %s", &c.log)
	}
	c.blocked = false
	c.settle()

	b.crash()
	if got := b.fencedAfter(second, third); got != testSession || c.logged("is not fenced yet") != 1 {
		t.Errorf("the second crash is fenced after %v: %s", got, &c.log)
	}
}

func TestUncleanElectionsWaitUntilTheSessionOfACrashedBrokerWouldHaveEnded(t *testing.T) {
	for name, test := range map[string]struct {
		meanwhile func(*broker)
		want      time.Duration
	}{
		"nothing happens":      {func(*broker) {}, testSession - atOnce},
		"a failover":           {func(b *broker) { b.pass(time.Second); b.Activate(b.now) }, testSession},
		"a stall of this node": {func(b *broker) { b.now = b.now.Add(3 * time.Second); b.tick() }, 8900 * time.Millisecond},
		"its heartbeat waits":  {func(b *broker) { b.Hold(1, 0, func(writer.Outcome) {}) }, time.Minute},
	} {
		c := newCluster(t, 1)
		b := c.processes[1]
		c.pass(time.Second, b)
		b.crash()
		c.pass(atOnce)
		test.meanwhile(b)

		var waited time.Duration
		for ; c.isAwaited(1) && waited < time.Minute; waited += tick {
			c.pass(tick)
		}
		if (waited - test.want).Abs() > 3*tick {
			t.Errorf("%s: elections wait for %v, expected about %v", name, waited, test.want)
		}
	}
}

func TestWhatCountsAsAProofOfLife(t *testing.T) {
	beat := func(b *broker) { b.beat(nil) }
	for name, test := range map[string]struct {
		after    func(*broker)
		survived bool
	}{
		"one heartbeat":                    {beat, false},
		"two heartbeats":                   {func(b *broker) { beat(b); beat(b) }, true},
		"two Fetches":                      {func(b *broker) { b.fetch(); b.fetch() }, true},
		"two on a new connection":          {func(b *broker) { b.connect(); beat(b); beat(b) }, false},
		"two, and a disconnection":         {func(b *broker) { beat(b); beat(b); b.disconnect() }, false},
		"two, a second ago":                {func(b *broker) { beat(b); beat(b); b.now = b.now.Add(maxProofAge) }, false},
		"two, and another process fetches": {func(b *broker) { b.fetch(); b.fetch(); b.connect(); b.fetch() }, false},
		"two, and the registered process fetches elsewhere": {func(b *broker) {
			b.fetch()
			b.fetch()
			b.connect()
			b.fetch()
			beat(b)
			beat(b)
		}, false},
		"two, in turns with another process": {func(b *broker) {
			own := b.fetches
			b.connect()
			b.fetch()
			b.fetches = own
			b.fetch()
			b.fetch()
		}, false},
	} {
		c, crashed, successor, third := serving(t)
		c.createTopic("orders", 1, 1, 2, 3)
		epoch := crashed.registered().Epoch
		if got := c.survivors(1, epoch); got != nil {
			t.Errorf("%v have survived a broker that runs", got)
		}
		crashed.crash()
		c.pass(atOnce)
		test.after(successor)
		third.beat(nil)
		third.beat(nil)

		view := c.writer.View(c.now)
		if awaited := c.awaitedSuccessors(&view, 1, epoch); (awaited == nil) != test.survived {
			t.Errorf("%s: %v are awaited", name, awaited)
		}
		if awaited := c.awaitedSuccessors(&view, 1, epoch+1); (awaited == nil) != test.survived {
			t.Errorf("%s: %v are awaited for an unknown process", name, awaited)
		}
	}
}

func TestCrashEndsTheWaitOfOneFetchOnEachOlderConnection(t *testing.T) {
	c, crashed, waiting, between := serving(t)
	fetchEnds := func(b *broker) bool {
		wait, answered := c.TrackFetch(b.fetches, b.id)
		defer answered()
		return wait.Err() != nil
	}
	c.register(5, nil).beat(nil) // This one has never fetched.
	wait, answered := c.TrackFetch(waiting.fetches, waiting.id)
	crashed.crash()
	c.pass(atOnce)

	if wait.Err() == nil || !fetchEnds(between) {
		t.Error("a proof has to wait for records")
	}
	answered()
	late := c.register(4, nil)
	if fetchEnds(waiting) || fetchEnds(between) || fetchEnds(late) {
		t.Error("a Fetch returns at once, although no proof needs that")
	}
}

func TestChecksOfManyCrashedBrokersAreSpreadOut(t *testing.T) {
	c := newCluster(t, 0)
	for id := range int32(3 * fewCrashes) {
		c.postponeCheck(id, c.now)
	}
	c.postponeCheck(0, c.now)
	if c.nextCheck[fewCrashes] != c.now || c.nextCheck[0] != c.nextCheck[3*fewCrashes-1] || !c.nextCheck[0].After(c.now) {
		t.Errorf("the next checks are at %v", c.nextCheck)
	}
	c.pass(testSession + time.Second)
	if len(c.nextCheck) > 0 {
		t.Errorf("%d brokers are remembered after their sessions", len(c.nextCheck))
	}
}

func TestNothingRemainsOfAnUnregisteredBroker(t *testing.T) {
	c, b, second, third := serving(t)
	b.fencedAfter(second, third)
	b.fetch()
	c.write(&records.UnregisterBroker{BrokerID: 1, BrokerEpoch: b.registered().Epoch})
	c.pass(tick)
	if record := c.brokers[1]; record != nil {
		t.Errorf("the record is %+v", record)
	}
}
