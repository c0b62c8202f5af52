package liveness

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
	"yakt/controller/report"
	"yakt/records"
)

// withLaggingReplica returns a cluster in which broker 3 is outside the ISR of "orders", which needs two replicas.
func withLaggingReplica(t *testing.T) (c *cluster, leader, lagging *broker) {
	c, leader, _, lagging = serving(t)
	c.write(goals.MaxShutdownDelay.Record(time.Minute.Milliseconds()))
	c.createTopic("orders", 1, 1, 2)
	return c, leader, lagging
}

func TestShutdownWaitsOnlyForAReplicaThatCanReturn(t *testing.T) {
	failDisk := func(req *kmsg.BrokerHeartbeatRequest) { req.OfflineLogDirs = [][16]byte{{9}} }
	both := []int32{1, 2}
	for name, test := range map[string]struct {
		story func(leader, lagging *broker)
		dead  []int32
		want  []int32
	}{
		"it runs":               {func(_, _ *broker) {}, nil, both},
		"it counts as dead":     {func(_, _ *broker) {}, []int32{3}, nil},
		"a member is dead":      {func(_, _ *broker) {}, []int32{2}, nil},
		"it is unheard":         {func(_, b *broker) { b.Activate(b.now) }, nil, both},
		"it starts":             {func(_, b *broker) { b.setFenced(true); b.beat(nil) }, nil, both},
		"it recovers its logs":  {func(_, b *broker) { b.setFenced(true); b.Activate(b.now); b.fetch() }, nil, both},
		"it is down":            {func(_, b *broker) { b.setFenced(true); b.Activate(b.now) }, nil, nil},
		"it asks to stop":       {func(_, b *broker) { b.beat(wantsShutdown) }, nil, nil},
		"it is stopping":        {func(_, b *broker) { b.beginShutdown() }, nil, nil},
		"it is disconnected":    {func(_, b *broker) { b.disconnect() }, nil, both},
		"it has crashed":        {func(a, b *broker) { b.crash(); b.pass(time.Second, a, b.processes[2]) }, nil, nil},
		"it has no session yet": {func(_, b *broker) { b.register(3, nil) }, nil, both},
		"it hangs":              {func(_, b *broker) { b.hangs = true }, nil, nil},
		"it has no process":     {func(_, b *broker) { b.register(3, withoutProcess) }, nil, nil},
		"it has another disk":   {func(_, b *broker) { b.register(3, func(r *records.RegisterBroker) { r.LogDirs[0][0]++ }) }, nil, nil},
		"its session is over":   {func(a, b *broker) { b.blocked = true; b.pass(testSession, a, b.processes[2]) }, nil, nil},
		"its fencing waits":     {func(a, b *broker) { b.fillWriter(); b.pass(testSession, a, b.processes[2]) }, nil, nil},
		"it applies nothing": {func(a, b *broker) {
			for range report.StallThreshold(1)/tick + 2 {
				b.pass(tick, a, b.processes[2])
				b.fetch()
				b.beat(appliesNothing)
			}
		}, nil, nil},
		"its disk has failed": {func(_, b *broker) {
			b.beat(func(req *kmsg.BrokerHeartbeatRequest) { req.OfflineLogDirs = [][16]byte{directoryOf(3)} })
			b.write(&records.BrokerRegistrationChange{BrokerID: 3, BrokerEpoch: b.registered().Epoch, LogDirs: []records.UUID{{8}}})
		}, nil, nil},
		"the other member is disconnected": {func(a, _ *broker) { a.processes[2].disconnect() }, nil, nil},
		"a third member may have lost its disk": {func(a, b *broker) {
			a.write(&records.RemoveTopic{TopicID: records.UUID{'o', 'r', 'd', 'e', 'r', 's'}})
			a.write(&records.Partition{TopicID: a.createTopic("wide", 1, 1, 2, 3), Replicas: []int32{1, 2, 3, 4}, ISR: []int32{1, 2, 3},
				Leader: 1, Directories: []records.UUID{directoryOf(1), directoryOf(2), records.DirectoryUnassigned, directoryOf(4)}})
			a.register(4, nil).beat(nil)
			b.beat(failDisk)
		}, nil, both},
		"the leader is sick":                       {func(a, _ *broker) { a.beat(failDisk) }, nil, []int32{2}},
		"the leader has no process":                {func(a, _ *broker) { a.register(1, withoutProcess); a.Activate(a.now) }, nil, []int32{2}},
		"the leader is cut off from two followers": {func(a, _ *broker) { a.createTopic("other", 1, 1) }, nil, []int32{2}},
		"the leader has lost one running follower": {func(a, _ *broker) {
			a.createTopic("other", 1, 1)
			a.processes[2].beat(wantsShutdown)
		}, nil, both},
		"the leader is alone where one replica is enough": {func(a, _ *broker) {
			a.createTopic("other", 1, 1)
			a.write(&records.Config{ResourceType: image.ConfigTopic, ResourceName: "other", Name: "min.insync.replicas", Value: new("1")})
		}, nil, both},
		"the leader lags": {func(a, b *broker) {
			for range testSession / tick {
				a.pass(tick, a.processes[2], b)
				a.beat(appliesNothing)
			}
		}, nil, nil},
		"the other member is cut off": {func(a, _ *broker) { a.createTopic("other", 2, 2) }, nil, []int32{1}},
	} {
		c, leader, lagging := withLaggingReplica(t)
		test.story(leader, lagging)
		if got := c.wouldDelay(c.writer.Head(), test.dead, c.now); !slices.Equal(got, test.want) {
			t.Errorf("%s: the brokers %v would wait, expected %v", name, got, test.want)
		}
	}
}

// Writes are refused already, so only a restart of the other replicas promises that they will catch up.
func TestLastMemberWaitsOnlyForARestartedReplica(t *testing.T) {
	dropped := func(c *cluster, topic records.UUID, isr []int32) {
		change := records.NewPartitionChange(topic, 0)
		change.ISR = isr
		c.RecordISRChanges([]records.Record{&records.NoOp{}, change}, c.writer.Head())
	}
	for name, test := range map[string]struct {
		story func(c *cluster, healthy records.UUID)
		waits bool
	}{
		"it has just restarted":        {func(*cluster, records.UUID) {}, true},
		"that is long ago":             {func(c *cluster, _ records.UUID) { c.brokers[3].session.lastFencedHeartbeat = c.now.Add(-restartPeriod) }, false},
		"a leader has dropped it":      {func(c *cluster, id records.UUID) { dropped(c, id, []int32{1, 2}) }, false},
		"a leader has dropped another": {func(c *cluster, id records.UUID) { dropped(c, id, []int32{1, 3}) }, true},
		"a leader has dropped a former broker": {func(c *cluster, id records.UUID) {
			c.write(&records.UnregisterBroker{BrokerID: 2, BrokerEpoch: c.processes[2].registered().Epoch})
			dropped(c, id, []int32{1, 3})
		}, true},
		"a failover":                {func(c *cluster, _ records.UUID) { c.Activate(c.now) }, false},
		"a leader has kept its ISR": {func(c *cluster, id records.UUID) { dropped(c, id, nil) }, true},
	} {
		c, _, restarted := withLaggingReplica(t)
		c.write(&records.RemoveTopic{TopicID: records.UUID{'o', 'r', 'd', 'e', 'r', 's'}})
		c.createTopic("refusing", 1, 1)
		restarted.setFenced(true)
		restarted.beat(nil)
		restarted.setFenced(false)

		test.story(c, c.createTopic("healthy", 1, 1, 2, 3))
		if got := c.wouldDelay(c.writer.Head(), nil, c.now); slices.Contains(got, 1) != test.waits {
			t.Errorf("%s: the brokers %v would wait", name, got)
		}
	}
}

// The partition needs three replicas. Beside an impaired member of its ISR, the one that catches up would not be enough.
func TestShutdownWaitsOnlyIfEnoughServingReplicasWouldRemain(t *testing.T) {
	for _, impaired := range []bool{false, true} {
		c, _, restarted := withLaggingReplica(t)
		c.write(&records.RemoveTopic{TopicID: records.UUID{'o', 'r', 'd', 'e', 'r', 's'}})
		c.register(4, nil).beat(nil)
		c.write(&records.Partition{TopicID: c.createTopic("wide", 1, 1, 2), Replicas: []int32{1, 2, 3, 4}, ISR: []int32{1, 2, 4},
			Leader: 1, Directories: []records.UUID{directoryOf(1), directoryOf(2), directoryOf(3), directoryOf(4)}})
		c.write(&records.Config{ResourceType: image.ConfigTopic, ResourceName: "wide", Name: "min.insync.replicas", Value: new("3")})
		restarted.setFenced(true)
		restarted.beat(nil)
		restarted.setFenced(false)

		c.processes[2].hangs = impaired
		if got := c.wouldDelay(c.writer.Head(), nil, c.now); slices.Contains(got, 1) == impaired {
			t.Errorf("broker 2 is impaired: %t; the brokers %v would wait", impaired, got)
		}
	}
}

func TestDelayEndsWithItsTime(t *testing.T) {
	for name, test := range map[string]struct {
		jump    time.Duration
		delayed bool
	}{"within it": {time.Minute - tick, true}, "at its end": {time.Minute, false}, "the clock goes back": {-time.Second, false}} {
		c, leader, lagging := withLaggingReplica(t)
		isDelayed := func() bool {
			leader.beat(wantsShutdown)
			_, delayed := c.delayShutdown(c.writer.Head(), leader.registered(), c.now)
			return delayed
		}
		first, second := isDelayed(), isDelayed()
		if !first || !second || c.logged("delaying a controlled shutdown that") != 1 {
			t.Fatalf("the shutdown is not delayed once: %s", &c.log)
		}
		if status := c.Describe(leader.registered(), c.now); status.ShutdownAwaits != 3 || status.ShutdownDelaySeconds != 60 {
			t.Errorf("the account is %+v", status)
		}
		if condition := leader.condition(); condition != report.Serving {
			t.Errorf("a broker whose shutdown is delayed is %v", condition)
		}

		c.now = c.now.Add(test.jump)
		for _, b := range c.processes {
			b.fetch()
		}
		c.processes[2].beat(nil)
		lagging.beat(nil)
		first, second = isDelayed(), isDelayed()
		if first != test.delayed || second != test.delayed || (c.logged("no longer delaying") == 1) == test.delayed {
			t.Errorf("%s: delayed is %v, and the log has: %s", name, isDelayed(), &c.log)
		}

		leader.setFenced(true)
		if status := c.Describe(leader.registered(), c.now); status.ShutdownDelaySeconds != 0 {
			t.Errorf("%s: a fenced broker has the account %+v", name, status)
		}
	}
}

func TestStoredDelayAwaitsAnUnheardBrokerForAWhileAfterAFailover(t *testing.T) {
	c, leader, lagging := withLaggingReplica(t)
	lagging.setFenced(true)
	c.write(stored.ShutdownDelay{Epoch: leader.registered().Epoch, At: c.now, Awaited: 3}.Record(1))
	c.Activate(c.now)
	for _, step := range []time.Duration{report.LongPause - tick, tick} {
		c.pass(step, leader, c.processes[2])
		if _, delayed := c.delayShutdown(c.writer.Head(), leader.registered(), c.now); delayed != (step > tick) {
			t.Errorf("%v after the failover, delayed is %v", c.now.Sub(c.activatedAt), delayed)
		}
	}
}

// TestDelayCountsFromTheFirstRequestOfItsBroker prevents a delay that begins anew after each failover or silence. The broker
// would then stop without a handover.
func TestDelayCountsFromTheFirstRequestOfItsBroker(t *testing.T) {
	const earlier = 8 * time.Second
	for name, test := range map[string]struct {
		story  func(*broker)
		waited time.Duration
	}{
		"it has only just asked":  {func(b *broker) { b.now = b.now.Add(time.Second) }, 0},
		"nobody has heard it ask": {func(b *broker) { b.now = b.now.Add(earlier) }, earlier},
		"no controller was active": {func(b *broker) {
			b.Elected(b.now.Add(-earlier).UnixMilli())
			b.Activate(b.now)
		}, earlier},
		"the previous controller has stored the delay": {func(b *broker) {
			b.write(stored.ShutdownDelay{Epoch: b.registered().Epoch, Waited: earlier, At: b.now, Awaited: 3}.Record(b.id))
			b.Elected(b.now.UnixMilli())
			b.Activate(b.now)
		}, earlier},
	} {
		c, leader, _ := withLaggingReplica(t)
		test.story(leader)
		leader.beat(wantsShutdown)
		if delay, _ := c.delayShutdown(c.writer.Head(), leader.registered(), c.now); delay.Waited != test.waited {
			t.Errorf("%s: the broker has waited for %v, expected %v", name, delay.Waited, test.waited)
		}
	}
}

// TestEndOfADelayIsLoggedWithItsReason prevents an operator who cannot tell why a shutdown has gone ahead.
func TestEndOfADelayIsLoggedWithItsReason(t *testing.T) {
	for reason, story := range map[string]func(leader, lagging *broker){
		"the policy is off":          func(a, _ *broker) { a.write(goals.MaxShutdownDelay.Record(0)) },
		"max.shutdown.delay is over": func(a, _ *broker) { a.now = a.now.Add(time.Minute) },
		"the broker is not healthy":  func(a, _ *broker) { a.hangs = true },
		"no partition that needs":    func(_, b *broker) { b.beat(wantsShutdown) },
	} {
		c, leader, lagging := withLaggingReplica(t)
		c.delayShutdown(c.writer.Head(), leader.registered(), c.now)
		story(leader, lagging)
		for range 2 {
			c.delayShutdown(c.writer.Head(), leader.registered(), c.now)
		}
		if c.logged(reason) != 1 || c.logged("delaying a controlled shutdown that") != 1 {
			t.Errorf("the log does not have %q once: %s", reason, &c.log)
		}
	}
}

// TestDryRunSaysWhoseShutdownWouldBeDelayed prevents an operator who turns the policy on or off on a wrong forecast.
func TestDryRunSaysWhoseShutdownWouldBeDelayed(t *testing.T) {
	set := func(value string) map[string]string { return map[string]string{goals.MaxShutdownDelay.String(): value} }
	for name, test := range map[string]struct {
		policy  time.Duration
		assumed report.TrialAssumptions
		want    string
	}{
		"on":                      {time.Minute, report.TrialAssumptions{}, "would delay a shutdown of broker 1 or 2, while"},
		"on, with none to await":  {time.Minute, report.TrialAssumptions{Dead: []int32{3}}, "would delay no shutdown"},
		"assumed to be off":       {time.Minute, report.TrialAssumptions{Set: set("0")}, ""},
		"off":                     {0, report.TrialAssumptions{}, "if it were on, it would delay a shutdown of broker 1 or 2"},
		"off, with none to await": {0, report.TrialAssumptions{Dead: []int32{3}}, ""},
		"assumed to be on":        {0, report.TrialAssumptions{Set: set("1m")}, "would delay a shutdown of broker 1 or 2, while"},
	} {
		c, _, _ := withLaggingReplica(t)
		c.write(goals.MaxShutdownDelay.Record(test.policy.Milliseconds()))
		got := strings.Join(c.TryShutdownDelay(c.writer.Head(), c.now, test.assumed), " ")
		if !strings.Contains(got, test.want) || (got == "") != (test.want == "") {
			t.Errorf("%s: the note is %q, expected %q in it", name, got, test.want)
		}
	}
}

// asksToStop sends a heartbeat that asks to shut down, and reports whether that is delayed.
func (b *broker) asksToStop(change func(*kmsg.BrokerHeartbeatRequest)) (delayed bool) {
	b.beat(func(req *kmsg.BrokerHeartbeatRequest) {
		wantsShutdown(req)
		if change != nil {
			change(req)
		}
	})
	_, delayed = b.delayShutdown(b.writer.Head(), b.registered(), b.now)
	return delayed
}

// TestDelayOutlastsAPauseOfTheStartingBroker prevents refused writes on a busy machine, and a wait for a start that has failed.
func TestDelayOutlastsAPauseOfTheStartingBroker(t *testing.T) {
	nothing := func(*broker) {}
	unfence := func(b *broker) { b.beat(nil); b.setFenced(false); b.beat(nil) }
	for name, test := range map[string]struct{ before, during func(*broker) }{
		"its fetches pause":     {(*broker).fetch, nothing},
		"a Fetch has timed out": {func(b *broker) { b.fetch(); b.disconnect() }, nothing},
		"its heartbeats pause":  {func(b *broker) { b.beat(nil) }, nothing},
		"it is fenced again":    {func(b *broker) { unfence(b); b.setFenced(true) }, nothing},
		"it applies nothing":    {unfence, func(b *broker) { b.fetch(); b.beat(appliesNothing) }},
	} {
		c, leader, _ := withLaggingReplica(t)
		starting := c.register(3, asFenced)
		test.before(starting)

		var waited time.Duration
		for ; waited < time.Minute && leader.asksToStop(nil); waited += tick {
			c.pass(tick, c.processes[2])
			leader.fetch()
			test.during(starting)
		}
		if waited.Truncate(time.Second) != report.LongPause {
			t.Errorf("%s: the delay has ended after %v, expected %v", name, waited, report.LongPause)
		}
	}
}

// TestSickBrokerStopsAtOnce prevents a delay that keeps clients on a broker which cannot serve them.
func TestSickBrokerStopsAtOnce(t *testing.T) {
	for name, test := range map[string]struct {
		heartbeat      func(*kmsg.BrokerHeartbeatRequest)
		hangs, delayed bool
	}{"healthy": {delayed: true}, "hung": {hangs: true}, "stalled": {heartbeat: appliesNothing}} {
		c, leader, lagging := withLaggingReplica(t)
		leader.hangs = test.hangs
		for range time.Minute / tick {
			c.pass(tick, c.processes[2], lagging)
			leader.fetch()
			leader.beat(test.heartbeat)
		}
		if delayed := leader.asksToStop(test.heartbeat); delayed != test.delayed {
			t.Errorf("the shutdown of a %s broker is delayed: %v", name, delayed)
		}
	}
}

// TestDelayGoesByTheBrokersFiles prevents a delay of the restart that would end an outage, where no minimum is stored.
func TestDelayGoesByTheBrokersFiles(t *testing.T) {
	for name, test := range map[string]struct {
		static  map[int32]int
		isr     []int32
		delayed bool
	}{
		"writes need the broker":       {map[int32]int{1: 2, 2: 2}, []int32{1, 2}, true},
		"one replica is enough":        {map[int32]int{1: 1, 2: 1}, []int32{1, 2}, false},
		"its successor has not told":   {map[int32]int{1: 1}, []int32{1, 2}, true},
		"writes are refused already":   {map[int32]int{1: 2}, []int32{1}, false},
		"only a follower would refuse": {map[int32]int{1: 1, 2: 2}, []int32{1}, true},
	} {
		c, leader, _, _ := serving(t)
		c.write(goals.MaxShutdownDelay.Record(time.Minute.Milliseconds()))
		c.createTopic("orders", 1, test.isr...)
		c.write(&records.Config{ResourceType: image.ConfigTopic, ResourceName: "orders", Name: "min.insync.replicas"})
		c.write(&records.Config{ResourceType: image.ConfigBroker, Name: "min.insync.replicas"})
		c.staticMinISRs = test.static
		if delayed := leader.asksToStop(nil); delayed != test.delayed {
			t.Errorf("%s: delayed is %v", name, delayed)
		}
	}
}

// Writes are refused already, so the delay may outlast a failover only for a broker that could be starting.
func TestWhichFencedBrokerIsAwaitedAfterAFailover(t *testing.T) {
	for name, test := range map[string]struct {
		story   func(*broker)
		delayed bool
	}{
		"it is unheard":     {func(*broker) {}, true},
		"it only fetches":   {func(b *broker) { b.ensureSession(b.id, b.registered().Epoch); b.fetch() }, true},
		"it asks to stop":   {func(b *broker) { b.beat(wantsShutdown) }, false},
		"it has shut down":  {(*broker).beginShutdown, false},
		"it has no process": {func(b *broker) { b.register(3, withoutProcess).setFenced(true) }, false},
	} {
		c, leader, _, fenced := serving(t)
		c.write(goals.MaxShutdownDelay.Record(time.Minute.Milliseconds()))
		c.write(stored.ShutdownDelay{Epoch: leader.registered().Epoch, At: c.now, Awaited: 3}.Record(1))
		c.createTopic("refusing", 1, 1)
		fenced.setFenced(true)
		c.Activate(c.now)

		test.story(fenced)
		if delayed := leader.asksToStop(nil); delayed != test.delayed {
			t.Errorf("%s: delayed is %v", name, delayed)
		}
	}
}
