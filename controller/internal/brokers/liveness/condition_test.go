package liveness

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/internal/observers"
	"yakt/controller/internal/writer"
	"yakt/controller/plan"
	"yakt/controller/report"
	"yakt/records"
)

// every repeats something for some time, at an interval.
func (b *broker) every(interval, d time.Duration, do func()) {
	for range d / interval {
		b.pass(interval)
		do()
	}
}

// lag lets the broker fetch and send heartbeats, but apply nothing.
func (b *broker) lag(d time.Duration) {
	b.every(tick, d, func() {
		b.fetch()
		b.beat(appliesNothing)
	})
}

func TestConditionFollowsTheEvidence(t *testing.T) {
	const limit = testSession / 2
	beatsRarely := func(b *broker) { b.every(6*time.Second, 12*time.Second, func() { b.beat(nil) }) }
	fetches := func(b *broker, d time.Duration) { b.every(tick, d, b.fetch) }
	for name, test := range map[string]struct {
		story func(*broker)
		want  report.Condition
	}{
		"no heartbeat yet":         {func(b *broker) {}, report.Unheard},
		"no session yet":           {func(b *broker) { b.register(1, nil) }, report.Unheard},
		"a heartbeat":              {func(b *broker) { b.beat(nil) }, report.Serving},
		"a heartbeat at a standby": {func(b *broker) { b.standby = true; b.beat(nil) }, report.Unheard},
		"behind from the start":    {func(b *broker) { b.lag(time.Second) }, report.Unheard},
		"a short silence":          {func(b *broker) { b.beat(nil); b.pass(limit) }, report.Serving},
		"a longer silence":         {func(b *broker) { b.beat(nil); b.pass(limit + tick) }, report.Silent},
		"silent, but it fetches":   {func(b *broker) { b.beat(nil); fetches(b, testSession-tick) }, report.Serving},
		"so for a whole session":   {func(b *broker) { b.beat(nil); b.fillWriter(); fetches(b, testSession) }, report.Silent},
		"its own rare interval":    {func(b *broker) { beatsRarely(b); b.pass(7500 * time.Millisecond) }, report.Serving},
		"beyond that interval":     {func(b *broker) { beatsRarely(b); b.pass(7600 * time.Millisecond) }, report.Silent},
		"rare, and no more Fetch":  {func(b *broker) { beatsRarely(b); b.fetch(); b.pass(limit + tick) }, report.Silent},
		"overdue, but it fetches":  {func(b *broker) { b.pass(time.Second, b); fetches(b, limit+tick) }, report.Silent},
		"slow, but within the limit": {func(b *broker) {
			b.beat(nil)
			b.write(&records.NoOp{})
			b.beat(appliesNothing)
			b.write(&records.NoOp{})
			b.beat(func(req *kmsg.BrokerHeartbeatRequest) { req.CurrentMetadataOffset-- })
		}, report.Serving},
		"its only connection has ended": {func(b *broker) { b.beat(nil); b.disconnect() }, report.Disconnected},
		"only that of its heartbeats has ended": {func(b *broker) {
			b.fetches = b.t.Context()
			b.pass(time.Second, b)
			b.disconnect()
		}, report.Serving},
		"a proxy ends each connection": {func(b *broker) {
			for range 2 {
				b.connect()
				b.beat(nil)
				b.disconnect()
			}
		}, report.Serving},
		"a short lag":      {func(b *broker) { b.beat(nil); b.lag(limit) }, report.Serving},
		"a longer lag":     {func(b *broker) { b.beat(nil); b.lag(limit + tick) }, report.Lagging},
		"it has caught up": {func(b *broker) { b.lag(2 * limit); b.beat(nil) }, report.Serving},
		"it is one step behind": {func(b *broker) {
			b.lag(2 * limit)
			b.write(&records.NoOp{})
			b.beat(func(req *kmsg.BrokerHeartbeatRequest) { req.CurrentMetadataOffset-- })
		}, report.Lagging},
		"it keeps up, one step behind": {func(b *broker) {
			b.lag(2 * limit)
			for range 2 {
				b.write(&records.NoOp{})
				b.beat(func(req *kmsg.BrokerHeartbeatRequest) { req.CurrentMetadataOffset-- })
			}
		}, report.Serving},
		"a short gap in Fetches":  {func(b *broker) { b.pass(time.Second, b); b.every(time.Second, limit, func() { b.beat(nil) }) }, report.Serving},
		"a longer gap in Fetches": {func(b *broker) { b.pass(time.Second, b); b.every(tick, limit+tick, func() { b.beat(nil) }) }, report.Lagging},
		"it fetches on a new connection": {func(b *broker) {
			b.pass(time.Second, b)
			b.connect()
			b.pass(2*limit, b)
		}, report.Serving},
		"another process fetched first": {func(b *broker) { b.fetch(); b.connect(); b.pass(limit + tick) }, report.Silent},
		"a Fetch before any heartbeat":  {func(b *broker) { fetches(b, limit+tick) }, report.Silent},
		"its connections have ended":    {func(b *broker) { b.pass(time.Second, b); b.disconnect() }, report.Disconnected},
		"it has crashed":                {func(b *broker) { b.pass(time.Second, b); b.crash(); b.fillWriter(); b.pass(2 * tick) }, report.Crashed},
		"it hangs":                      {func(b *broker) { b.beat(nil); b.hangs = true }, report.Hung},
		"it asks to stop":               {func(b *broker) { b.beat(wantsShutdown) }, report.Stopping},
		"it is stopping":                {func(b *broker) { b.beat(nil); b.beginShutdown() }, report.Stopping},
		"it is fenced":                  {func(b *broker) { b.setFenced(true) }, report.Fenced},
		"it starts":                     {func(b *broker) { b.setFenced(true); b.beat(nil) }, report.Starting},
		"it starts, and lags":           {func(b *broker) { b.setFenced(true); b.lag(2 * limit) }, report.Lagging},
		"it has no process":             {func(b *broker) { b.register(1, withoutProcess); b.pass(2 * testSession) }, report.Serving},
	} {
		b := newCluster(t, 1).processes[1]
		test.story(b)
		if got := b.condition(); got != test.want {
			t.Errorf("%s: the condition is %v, expected %v", name, got, test.want)
		}

		healthy := test.want == report.Serving || test.want == report.Unheard
		outOfElections := test.want == report.Stopping || test.want == report.Fenced || test.want == report.Starting
		if view := b.writer.View(b.now); view.Impaired(1) == (healthy || outOfElections) || view.Impaired(9) {
			t.Errorf("%s: elections avoid the broker: %v", name, view.Impaired(1))
		}
	}
}

func TestBrokerThatKnowsLostRecordsNeitherLeadsNorHoldsUpAShutdown(t *testing.T) {
	c, b, _, _ := serving(t)
	b.lag(time.Second)
	// A stored broker has no time of a Fetch, so it counts as waiting at the zero time.
	c.cfg.Observers = observers.New(observers.Config{SessionTimeout: time.Hour, Waiting: map[int32]records.SnapshotID{1: {}}})
	c.now = time.Time{}

	if b.condition() != report.KnowsLostRecords || !c.impaired(c.writer.Head(), 1, c.now) {
		t.Errorf("the condition is %v", b.condition())
	}
	if status := c.Describe(b.registered(), c.now); status.MayCatchUp() || !status.MayNeedRestart() {
		t.Error("the broker is expected to catch up, or its shutdown may be delayed")
	}
	if stall := c.pausedFor(b.registered(), c.now); stall != 0 {
		t.Errorf("the broker is stalled for %v, although it has nothing to apply", stall)
	}
	b.beat(appliesNothing)
	if offset := c.MetadataOffset(1, b.registered().Epoch); offset < c.writer.Image().EndOffset() {
		t.Errorf("other brokers' shutdowns wait for it at offset %d", offset)
	}
}

func TestStallOfThisNodeCountsAgainstNoBroker(t *testing.T) {
	stall := func(c *cluster) {
		c.now = c.now.Add(time.Hour)
		c.tick()
	}

	c, b, _, _ := serving(t)
	b.lag(time.Second)
	c.Hold(9, 1, func(writer.Outcome) {}) // This record has no session.
	stall(c)
	if c.isAwaited(b.id) || c.isAwaited(9) {
		t.Error("unclean elections wait for a broker that has not crashed")
	}
	b.beat(appliesNothing)
	if b.condition() != report.Serving || c.pausedFor(b.registered(), c.now) > 2*time.Second {
		t.Errorf("the condition is %v, and the broker stalled for %v", b.condition(), c.pausedFor(b.registered(), c.now))
	}

	c, b, _, _ = serving(t)
	b.connect()
	b.every(time.Second, 4*time.Second, func() { b.beat(nil) })
	b.fetch()
	stall(c)
	c.pass(time.Second)
	if b.beat(nil); b.condition() != report.Serving {
		t.Errorf("after a Fetch on a new connection, the condition is %v", b.condition())
	}
}

func TestSessionAnswersOnlyForItsOwnProcess(t *testing.T) {
	c := newCluster(t, 2)
	b, dir := c.processes[1], directoryOf(1)
	epoch := b.registered().Epoch
	if c.directoriesWork(1, epoch) || c.AllHeard(c.writer.Head()) || c.HeardAny() || c.MetadataOffset(1, epoch) != noOffset {
		t.Error("there is evidence before the first heartbeat")
	}

	b.beat(appliesNothing)
	b.beat(func(req *kmsg.BrokerHeartbeatRequest) { req.CurrentMetadataOffset = -1 })
	if !c.directoriesWork(1, epoch) || !c.HeardAny() || c.MetadataOffset(1, epoch) != 0 || c.AllHeard(c.writer.Head()) {
		t.Error("the heartbeats of one broker have the wrong effect")
	}
	if c.directoriesWork(1, epoch+1) || c.MetadataOffset(1, epoch+1) != noOffset || c.Alive(1, epoch+1, c.now) || c.isAwaited(9) {
		t.Error("the heartbeats count for another process")
	}
	if c.AnyDirectoryFailed(1, epoch) || c.directoryFailed(1, epoch+1, dir) {
		t.Error("a directory has failed, although no heartbeat has named one")
	}

	b.beat(func(req *kmsg.BrokerHeartbeatRequest) { req.OfflineLogDirs = [][16]byte{dir} })
	b.beat(nil)
	if c.directoriesWork(1, epoch) || !c.directoryFailed(1, epoch, dir) || c.directoryFailed(1, epoch, directoryOf(2)) {
		t.Error("the failed directory is forgotten, or another one counts as failed")
	}
	if status := c.Describe(b.registered(), c.now); status.FailedDirs != 1 || !c.AnyDirectoryFailed(1, epoch) {
		t.Errorf("the account lacks the failed directory: %+v", status)
	}

	c.processes[2].setFenced(true)
	c.register(3, withoutProcess)
	if !c.AllHeard(c.writer.Head()) {
		t.Error("a heartbeat is expected of a broker that is fenced or has no process")
	}
}

func TestHostCountsOnlyWhileItsBrokerIsAlive(t *testing.T) {
	c, b, _, _ := serving(t)
	c.Hold(9, 1, func(writer.Outcome) {}) // This record has no session.
	if !c.HasHost("b1", c.now) || c.HasHost("b9", c.now) || c.HasHost("b1", c.now.Add(testSession)) {
		t.Error("the host of broker 1 does not count exactly while its session lasts")
	}
	if silences := c.Silences(c.now.Add(time.Second)); len(silences) != 3 || silences[b.id] != time.Second {
		t.Errorf("the silences are %v", silences)
	}
	if c.pass(testSession); c.HasHost("b1", c.now) {
		t.Error("the host of a fenced broker counts")
	}
}

func TestPlansChangeOnlyTheSessionThatTheyName(t *testing.T) {
	c, b, _, _ := serving(t)
	epoch := b.registered().Epoch
	c.ChangeSession(&plan.SessionChange{BrokerID: 1, Epoch: epoch, BeginShutdown: true}, 70)
	c.ChangeSession(&plan.SessionChange{BrokerID: 1, Epoch: epoch - 1, End: true}, 71)
	if offset, stopping := c.ShutdownOffset(1, epoch); offset != 70 || !stopping {
		t.Errorf("the shutdown is at %d: %v", offset, stopping)
	}
	c.ChangeSession(&plan.SessionChange{BrokerID: 1, Epoch: epoch, EndShutdown: true}, 72)
	if _, stopping := c.ShutdownOffset(1, epoch); stopping || !c.Alive(1, epoch, c.now) {
		t.Error("the end of the shutdown has the wrong effect")
	}
	if _, stopping := c.ShutdownOffset(1, epoch+1); stopping {
		t.Error("a process without a session is shutting down")
	}
}

func TestRefusedBrokersAreListedForAMinuteAndLoggedOnce(t *testing.T) {
	c := newCluster(t, 1)
	refusal := &plan.Refusal{Err: kerr.DuplicateBrokerRegistration}
	refuse := func(id int32, host string) { c.Refuse(id, host, refusal) }
	expect := func(state string, listed, logged int) {
		t.Helper()
		if got := c.RefusedBrokers(); len(got) != listed || c.logged("broker refused") != logged {
			t.Errorf("%s: the list has %d brokers and the log %d, expected %d and %d", state, len(got), c.logged("broker refused"), listed, logged)
		}
	}

	refuse(1, "a")
	c.now = c.now.Add(RefusalShown)
	expect("after a minute", 1, 1)
	refuse(1, "a")
	refuse(1, "b")
	refuse(2, "a")
	expect("with another host and another id", 3, 3)
	if want := kerr.DuplicateBrokerRegistration; c.RefusedBrokers()[0].Reason != want.Message+": "+want.Description {
		t.Errorf("the reason is %q", c.RefusedBrokers()[0].Reason)
	}
	c.register(1, nil)
	expect("after a registration", 1, 3)
	c.now = c.now.Add(RefusalShown + time.Second)
	expect("later", 0, 3)
	refuse(2, "a")
	expect("when it returns", 1, 4)
	for id := range int32(2 * MaxRefused) {
		refuse(100+id, "a")
	}
	expect("with many ids", MaxRefused, 4+2*MaxRefused)
}

func TestOnlyStartingBrokersTakeTurnsForTheirResponses(t *testing.T) {
	c := newCluster(t, 0)
	answeredAtOnce := func(resp kmsg.BrokerHeartbeatResponse) bool {
		answered := make(chan struct{}, 2)
		c.AnswerHeartbeat(&resp, func(writer.Outcome) { answered <- struct{}{} })
		return len(answered) == 1
	}
	for range 2 * maxStartingDelay / startingSpacing {
		c.reserveStartingTurn(c.now)
	}
	if delay := c.reserveStartingTurn(c.now); delay != maxStartingDelay {
		t.Errorf("in a crowd the delay is %v", delay)
	}

	starting := kmsg.BrokerHeartbeatResponse{IsFenced: true}
	if !answeredAtOnce(starting) {
		t.Error("a Tracker without timers delays a response")
	}
	c.UseTimers(context.Background())
	if !answeredAtOnce(kmsg.BrokerHeartbeatResponse{IsFenced: true, IsCaughtUp: true}) || !answeredAtOnce(kmsg.BrokerHeartbeatResponse{}) {
		t.Error("a broker that is not starting waits")
	}
}

// TestStartingBrokerGetsItsResponseAtItsTurn prevents a broker that never starts, because its delayed response is dropped.
func TestStartingBrokerGetsItsResponseAtItsTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 0)
		c.UseTimers(t.Context())
		answered := make(chan struct{}, 4)
		for range 2 {
			c.AnswerHeartbeat(&kmsg.BrokerHeartbeatResponse{IsFenced: true}, func(writer.Outcome) { answered <- struct{}{} })
		}
		synctest.Wait()
		atOnce := len(answered)

		time.Sleep(maxStartingDelay)
		if atOnce != 1 || len(answered) != 2 {
			t.Errorf("%d responses leave at once and %d in all, expected 1 and 2", atOnce, len(answered))
		}
	})
}

// TestAccountShowsABrokerThatAppliesNothing prevents a hung metadata disk that operators cannot see.
func TestAccountShowsABrokerThatAppliesNothing(t *testing.T) {
	b := newCluster(t, 1).processes[1]
	b.lag(tick + time.Minute)
	if status := b.Describe(b.registered(), b.now); status.StalledSeconds != 60 {
		t.Errorf("the account is %+v", status)
	}

	b.hangs = true
	b.setFenced(true)
	if status := b.Describe(b.registered(), b.now); status.Fault == report.Hung {
		t.Errorf("a fenced broker, which serves no logs, has the account %+v", status)
	}
}

// TestFencedBrokerMayRunUntilItHasHadTimeToBeHeard covers the brokers for which an unclean election waits.
func TestFencedBrokerMayRunUntilItHasHadTimeToBeHeard(t *testing.T) {
	failOver := func(b *broker) { b.Activate(b.now) }
	stall := func(b *broker) {
		b.now = b.now.Add(2 * testSession)
		b.Tick(b.now, false)
	}
	for name, test := range map[string]struct {
		story  func(*broker)
		mayRun bool
	}{
		"a failover":                {func(b *broker) { failOver(b); b.pass(testSession - tick) }, true},
		"a session after that":      {func(b *broker) { failOver(b); b.pass(testSession) }, false},
		"a stall after that":        {func(b *broker) { failOver(b); stall(b) }, true},
		"a stall after a session":   {func(b *broker) { failOver(b); b.pass(testSession); stall(b) }, false},
		"heard, and silent since":   {func(b *broker) { failOver(b); b.beat(nil); b.pass(testSession - tick) }, false},
		"unfenced, and silent":      {func(b *broker) { b.setFenced(false); failOver(b); b.pass(testSession - tick) }, false},
		"it has shut down":          {func(b *broker) { b.beginShutdown(); failOver(b) }, false},
		"it has no process":         {func(b *broker) { b.register(1, withoutProcess).setFenced(true); failOver(b) }, false},
		"it gives up a connection":  {func(b *broker) { b.beat(nil); stall(b); b.disconnect() }, true},
		"it does not connect again": {func(b *broker) { b.beat(nil); b.disconnect(); b.pass(testSession - tick) }, false},
	} {
		c := newCluster(t, 1)
		b := c.register(1, asFenced)
		test.story(b)
		if got := c.Describe(b.registered(), c.now).MayRun(); got != test.mayRun {
			t.Errorf("%s: the broker may run: %v", name, got)
		}
	}
}
