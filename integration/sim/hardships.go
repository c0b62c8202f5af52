package sim

import (
	"math/rand/v2"
	"slices"
	"time"

	"yakt/integration/sim/invariant"
)

// After a real outage, little works at once. This file has what makes it hard to compare the logs in the scenarios
// Outages and Elections: controllers that went down too or keep crashing, and brokers that take minutes to recover their
// logs, cannot be reached yet, or answer slowly. Each seed has any combination of these.

const (
	longestLogRecovery = 5 * time.Minute
	longestLackOfRoute = 90 * time.Second
	// longestLoginTrouble is less than the ten seconds after which a controller may believe a broker's refusals.
	longestLoginTrouble = 8 * time.Second
	longestCrashLoop    = 4 * time.Minute
	longestLateReturn   = 3 * time.Minute
)

// breakdown is a fault of a broker that shows at its next start, and lasts until an operator repairs it.
type breakdown int8

const (
	noBreakdown breakdown = iota
	staysDown
	neverFinishesStart // It registers, and then recovers its logs for ever.
)

// obstacles make it harder to compare the logs of a run.
type obstacles struct {
	unorderedTimestamps bool // producers choose them at random
	noFetch             bool // the controller can send only ListOffsets
	shortRetention      bool // the acknowledged records are deleted in place of each flush
	segmentsStay        bool // it does so as DeleteRecords does, which only moves the start of the log

	blackout     bool          // all brokers and controllers crash at the same moment
	lateReturns  bool          // after a blackout, one broker returns late, and another restarts meanwhile
	breakdown    breakdown     // of the first broker
	crashLoop    time.Duration // the active controller crashes at this interval; 0: it does not
	silentRoutes bool          // a request without a route times out, instead of failing at once

	// These are the shares of restarted brokers that have each handicap.
	slowRecovery, lateRoute, lateLogins, overload, coldDisk float64
}

// handicaps slow down one process of a broker.
type handicaps struct {
	logRecovery  time.Duration // from when it has caught up with the metadata until it asks to be unfenced
	noHeartbeats bool          // during that recovery, it only fetches metadata
	noRoute      time.Duration // controllers cannot reach it until so long after it has opened its listener
	noLogins     time.Duration // it rejects their credentials for so long, as before it has loaded them
	overload     time.Duration // for each request
	coldDisk     time.Duration // in addition, to find the highest timestamp
}

// hasHardships reports whether the scenario has the faults of this file.
func (w *world) hasHardships() bool { return w.scenario == Outages || w.scenario == Elections }

// chooseHardships draws those of a run.
func (w *world) chooseHardships(choices *rand.Rand) {
	share := func(oneIn int) float64 {
		if choices.IntN(oneIn) > 0 {
			return 0
		}
		return []float64{0.5, 1}[choices.IntN(2)]
	}

	o := &w.obstacles
	o.segmentsStay = choices.IntN(2) == 0
	o.silentRoutes = choices.IntN(2) == 0
	o.blackout = choices.IntN(4) == 0
	o.lateReturns = choices.IntN(3) > 0
	o.slowRecovery = share(6)
	o.lateRoute = share(5)
	o.lateLogins = share(10)
	o.overload = share(5)
	o.coldDisk = share(5)
	if choices.IntN(6) == 0 {
		o.crashLoop = time.Duration(6+choices.IntN(25)) * time.Second
	}
	if choices.IntN(10) == 0 {
		o.breakdown = []breakdown{staysDown, neverFinishesStart}[choices.IntN(2)]
	}
}

// hasBreakdown reports whether the broker has a certain breakdown now.
func (b *broker) hasBreakdown(kind breakdown) bool {
	return b.w.hardTimes && b.id == firstBroker && b.w.obstacles.breakdown == kind
}

// drawHandicaps draws those of a process that starts. Each has a random stream of its own, so the order in which
// brokers start changes nothing.
func (b *broker) drawHandicaps() (h handicaps) {
	w := b.w
	if !w.hardTimes {
		return h
	}
	choices := rand.New(rand.NewPCG(w.seed, uint64(b.id)<<32|uint64(b.incarnation)))
	draw := func(share float64, limits ...time.Duration) time.Duration {
		d := time.Duration(choices.Int64N(int64(limits[choices.IntN(len(limits))])))
		if choices.Float64() >= share {
			return 0
		}
		return d.Round(time.Millisecond)
	}

	o := &w.obstacles
	h.noRoute = draw(o.lateRoute, 30*time.Second, 30*time.Second, longestLackOfRoute)
	h.noLogins = draw(o.lateLogins, longestLoginTrouble)
	h.overload = draw(o.overload, time.Second, 5*time.Second, 8*time.Second)
	h.coldDisk = draw(o.coldDisk, 12*time.Second)
	if crashed := b.previousEpoch < 0; crashed {
		h.logRecovery = draw(o.slowRecovery, time.Minute, 2*time.Minute, longestLogRecovery)
	}
	h.logRecovery = max(h.logRecovery, b.nextLogRecovery)
	if b.hasBreakdown(neverFinishesStart) {
		h.logRecovery = forever
	}
	h.noHeartbeats = h.logRecovery > 0 && choices.IntN(4) > 0
	if h != (handicaps{}) {
		w.tell("broker %d starts with a log recovery of %v, no route for %v, no logins for %v, %v for a request and %v for a timestamp",
			b.id, h.logRecovery, h.noRoute, h.noLogins, h.overload, h.coldDisk)
	}
	return h
}

// lacksRoute reports whether the controllers cannot reach a broker that reaches them, as while its name does not resolve.
func (b *broker) lacksRoute() bool {
	return b.handicaps.noRoute > 0 && (b.listensFrom == 0 || b.w.now < b.listensFrom+b.handicaps.noRoute)
}

func (b *broker) rejectsLogins() bool { return b.w.now < b.listensFrom+b.handicaps.noLogins }

// recoverLogs begins or continues the recovery of the logs, and reports whether it is over. The thread that applies
// metadata does that work in Apache's broker, so the offset in its heartbeats stands still meanwhile.
func (b *broker) recoverLogs() (over bool) {
	if b.handicaps.logRecovery == 0 {
		return true
	}
	if b.recoversUntil == 0 {
		b.w.count("slow log recoveries")
		b.recoversUntil = b.w.now + b.handicaps.logRecovery
		b.recoversAtOffset = b.follower.image.EndOffset() - 1
		if b.handicaps.noHeartbeats {
			b.w.count("log recoveries without heartbeats")
			b.w.tell("broker %d sends no heartbeats while it recovers its logs", b.id)
			b.silentUntil = max(b.silentUntil, b.recoversUntil)
			b.after(2*b.w.pace.session, b.checkNotCalledDown)
		}
	}
	return !b.recoversLogs()
}

func (b *broker) recoversLogs() bool { return b.w.now < b.recoversUntil }

// checkNotCalledDown checks the status while only the fetches of a broker show that it is starting.
func (b *broker) checkNotCalledDown() {
	w := b.w
	if !b.recoversLogs() {
		return
	}
	b.after(2*w.pace.session, b.checkNotCalledDown)

	n := w.workingController()
	if n == nil || !n.sessions.active || n.clock().Sub(n.sessions.since) < w.pace.session {
		return // A new controller has yet to get a fetch.
	}
	if b.stopping || b.delay > 0 || w.now < max(b.troubledUntil, b.cutUntil, n.pausedUntil)+w.pace.session {
		return
	}

	w.count("statuses during a start without heartbeats")
	for _, check := range w.status().Checks {
		for _, step := range check.Steps {
			if step.Action == "start" && slices.Contains(step.IDs, b.id) {
				violate(invariant.FetchingBrokersAreNotDown, "broker %d is starting, but the status says: %s %s",
					b.id, check.Summary, check.Remedy)
			}
		}
	}
}

// beginHardTimes gives handicaps to the brokers that start from now on, and begins the controllers' crash loop.
func (w *world) beginHardTimes() {
	w.hardTimes = true
	if w.obstacles.crashLoop == 0 {
		return
	}

	end := w.now + longestCrashLoop
	var crash func()
	crash = func() {
		if w.hardTimes && w.now < end {
			w.failOver(time.Second)
			w.after(w.obstacles.crashLoop, crash)
		}
	}
	w.after(w.obstacles.crashLoop, crash)
}

// outlastHardTimes runs until all brokers are back and no election waits for logs, and then ends the hardships.
func (w *world) outlastHardTimes() {
	const limit = 2*longestLateReturn + longestLogRecovery + longestCrashLoop
	if w.obstacles.breakdown != noBreakdown {
		w.within(limit, func() string { return w.missingAmong(w.brokers[1:]) })
		w.repairBreakdown()
	}
	w.within(limit, w.missingBroker)
	w.within(limit, w.missingElection)

	w.hardTimes = false
	for _, b := range w.brokers {
		b.handicaps = handicaps{}
	}
}

// repairBreakdown is the operator who finds that the first broker does not return. If partitions stay offline, half of
// the operators elect leaders without it.
func (w *world) repairBreakdown() {
	const operatorDelay = 3 * time.Minute // No timeout is that long.
	b := w.brokers[0]
	w.runFor(w.pace.session + w.pace.heartbeat) // The latest fault has shown by then.
	if w.within(operatorDelay, w.missingLeader) != "" {
		w.needOperator("a broker does not return")
		if w.plot.IntN(2) == 0 {
			w.electUntilAllLead()
		}
	}

	w.tell("the operator repairs broker %d", b.id)
	w.obstacles.breakdown = noBreakdown
	if b.handicaps.logRecovery == forever {
		b.kill(forever)
	}
	w.startNode(b.id)
}

// electUntilAllLead asks for unclean elections with Kafka's tool. They must end any wait.
func (w *world) electUntilAllLead() {
	const attempts = 5 // A controller may crash while it holds the request.
	for range attempts {
		w.tell("an operator asks for unclean elections with Kafka's tool")
		w.do("elect-unclean", nil)
		if w.within(time.Minute, w.missingLeader) == "" {
			return
		}
	}
	violate(invariant.OperatorsEndAnyWait, "after %d requests for unclean elections, %s", attempts, w.missingLeader())
}

// needOperator counts a run in which a partition stays offline until an operator acts.
func (w *world) needOperator(reason string) {
	w.stats["seeds that need an operator"] = 1
	w.stats["seeds that need an operator because "+reason] = 1
}

// blackOut ends all brokers at the same moment, and with them the active controller or all three. The machine of one
// broker loses power, so the guarantee still applies with min.insync.replicas=2.
func (w *world) blackOut() {
	w.count("blackouts")
	order := w.plot.Perm(len(w.brokers))
	powerless, late, restarting := w.brokers[order[0]], w.brokers[order[1]], w.brokers[order[2]]
	if w.plot.IntN(3) == 0 {
		late = powerless
	}

	w.tell("all brokers crash, and broker %d loses power", powerless.id)
	for _, b := range w.brokers {
		down := w.upToOneOf(w.pace.session, 3*w.pace.session)
		if b == late && w.obstacles.lateReturns {
			down = b.delayReturn(down)
		}
		if b == powerless {
			b.losePower(down)
		} else {
			b.kill(down)
		}
	}

	all, down := w.plot.IntN(2) == 0, w.upToOneOf(3*w.pace.session)
	for _, n := range w.nodes {
		if n.up && (all || n.leading) {
			w.tell("controller %d crashes with them (%v)", n.id, down.Round(time.Millisecond))
			n.crash()
			n.bootAfter(down)
		}
	}

	if w.obstacles.lateReturns {
		w.runFor(2*w.pace.session + w.upToOneOf(3*w.pace.session))
		restarting.restartSlowly()
	}
}

// delayReturn makes a broker late, either by a long downtime or by a slow log recovery. It returns the downtime.
func (b *broker) delayReturn(down time.Duration) time.Duration {
	delay := b.w.upToOneOf(longestLateReturn)
	b.w.tell("broker %d will be late by %v", b.id, delay.Round(time.Millisecond))
	if b.w.plot.IntN(2) == 0 {
		return down + delay
	}
	b.nextLogRecovery = delay
	return down
}

// restartSlowly stops the broker, cleanly or not, at a time when elections may have its answers and wait for others.
func (b *broker) restartSlowly() {
	w := b.w
	clean, down := w.plot.IntN(2) == 0, w.upToOneOf(longestLateReturn)
	w.tell("broker %d restarts (%v), clean shutdown %v", b.id, down.Round(time.Millisecond), clean)
	if clean {
		b.shutDown(down)
	} else {
		b.kill(down)
	}
}
