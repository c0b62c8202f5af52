package sim

import (
	"math/rand/v2"
	"time"
)

// After a real outage, little works at once. This file has what makes it hard to compare the logs in the scenarios
// Outages and Elections: controllers that went down too or keep crashing, and brokers that take minutes to recover their
// logs, cannot be reached yet, or answer slowly. Each seed has any combination of these.

const (
	longestLogRecovery = 150 * time.Second
	longestLackOfRoute = 90 * time.Second
	// longestLoginTrouble is less than the ten seconds after which a controller may believe a broker's refusals.
	longestLoginTrouble = 8 * time.Second
	longestCrashLoop    = 4 * time.Minute
)

// obstacles make it harder to compare the logs of a run.
type obstacles struct {
	unorderedTimestamps bool // producers choose them at random
	noFetch             bool // the controller can send only ListOffsets
	shortRetention      bool // the acknowledged records are deleted in place of each flush
	segmentsStay        bool // it does so as DeleteRecords does, which only moves the start of the log

	blackout     bool          // all brokers and controllers crash at the same moment
	crashLoop    time.Duration // the active controller crashes at this interval; 0: it does not
	silentRoutes bool          // a request without a route times out, instead of failing at once

	// These are the shares of restarted brokers that have each handicap.
	slowRecovery, lateRoute, lateLogins, overload, coldDisk float64
}

// handicaps slow down one process of a broker.
type handicaps struct {
	logRecovery time.Duration // from when it has caught up with the metadata until it asks to be unfenced
	noRoute     time.Duration // controllers cannot reach it until so long after it has opened its listener
	noLogins    time.Duration // it rejects their credentials for so long, as before it has loaded them
	overload    time.Duration // for each request
	coldDisk    time.Duration // in addition, to find the highest timestamp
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
	o.slowRecovery = share(8)
	o.lateRoute = share(5)
	o.lateLogins = share(10)
	o.overload = share(5)
	o.coldDisk = share(5)
	if choices.IntN(6) == 0 {
		o.crashLoop = time.Duration(6+choices.IntN(25)) * time.Second
	}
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
		h.logRecovery = draw(o.slowRecovery, time.Minute, longestLogRecovery)
	}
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
	}
	return !b.recoversLogs()
}

func (b *broker) recoversLogs() bool { return b.w.now < b.recoversUntil }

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
	const limit = longestAbsence + longestLogRecovery + longestCrashLoop
	w.within(limit, w.missingBroker)
	w.within(limit, w.missingElection)

	w.hardTimes = false
	for _, b := range w.brokers {
		b.handicaps = handicaps{}
	}
}

// blackOut ends all brokers at the same moment, and with them the active controller or all three. The machine of one
// broker loses power, so the guarantee still applies with min.insync.replicas=2.
func (w *world) blackOut() {
	w.count("blackouts")
	powerless := w.brokers[w.plot.IntN(len(w.brokers))]
	w.tell("all brokers crash, and broker %d loses power", powerless.id)
	for _, b := range w.brokers {
		down := w.upToOneOf(w.pace.session, 3*w.pace.session)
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
}
