package sim

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"yakt/controller/image"
	"yakt/integration/sim/invariant"
	"yakt/records"
)

// The controller takes a broker for crashed when its connections have ended and its listener
// refuses. Here both signs are often wrong, for brokers that run and for those that do not.

// crashFaults end the connections of running brokers.
var crashFaults = []fault{
	{"the connections of a broker end", 1500 * time.Millisecond, func(w *world) {
		if b := w.randomBroker(); b.state == brokerRunning && b.connection != nil {
			b.cutOff(w.between(0, w.pace.session/2))
		}
	}},
}

// cutOff ends the connections of a broker to the controllers. For some time it opens no others, and
// its listener refuses them.
func (b *broker) cutOff(d time.Duration) {
	b.disconnect()
	b.cutUntil = b.w.now + d
	b.onlyOutboundCut = false
	b.silentUntil = max(b.silentUntil, b.cutUntil)
	b.w.tracef("broker %d: has no connections until %v", b.id, b.cutUntil)
}

// refusesControllers reports whether the listener of a running broker seems to be closed.
func (b *broker) refusesControllers() bool { return b.w.now < b.cutUntil && !b.onlyOutboundCut }

// rarity multiplies the time between two faults of a kind. A controller guesses little in its first
// session, so every sixth simulation has few faults other than those of brokers.
func (w *world) rarity(f fault) float64 {
	switch {
	case !w.calm():
		return 1
	case f.name == "a broker dies", f.name == crashFaults[0].name:
		return 0.4 / w.faultInterval
	}
	return 8 / w.faultInterval
}

func (w *world) calm() bool { return w.seed%6 == 1 }

// sendStranger lets a process with other directories ask for the id of a broker.
func (n *node) sendStranger(b *broker) {
	w := n.w
	if registered, ok := w.oracle.head.Broker(b.id); ok && w.oracle.awaits(registered) && !w.faultsOver {
		req := b.registration()
		req.IncarnationID, req.LogDirs, req.PreviousBrokerEpoch = w.uuid(), [][16]byte{w.uuid()}, -1
		w.count("strangers at the id of a crashed broker")
		newConn(w, fmt.Sprint(stranger, w.step)).send(n, req, nil)
	}
}

// stranger begins the client id of a process that lacks the directories of its broker id.
const stranger = "stranger-"

// connection is the one on which a broker fetches.
type connection struct {
	ctx context.Context
	end context.CancelFunc
	to  processKey // see fetchAndWait
}

func (b *broker) connect() context.Context {
	if b.connection == nil {
		b.connection = new(connection)
		b.connection.ctx, b.connection.end = context.WithCancel(context.Background())
	}
	return b.connection.ctx
}

func (b *broker) disconnect() {
	c := b.connection
	if c == nil {
		return
	}
	b.connection = nil
	b.recordVanished()
	end := func() {
		c.end()
		if n := b.w.leader(); n != nil {
			n.tickSoon()
		}
	}
	if b.w.ledger == nil {
		end()
	} else {
		b.w.after(b.latency(), end) // after the requests that are on their way
	}
}

// tickSoon stands in for the goroutines and timers that wake a running controller.
func (n *node) tickSoon() {
	n.once("wake", max(n.w.between(0, 2*time.Millisecond), n.busyUntil-n.w.now), n.tick)
}

// guesses has what a process of a node may know about crashes, and what it has done about them.
type guesses struct {
	accepted, refused map[int32]bool
	fenced            map[registration]bool
	lastBroker        int32 // fenced early
	lastAt            time.Duration
	lastTick          time.Duration
	watchesUntil      time.Duration // a Fetch may be the proof that a fencing waits for
	awaitsUntil       time.Duration // unclean elections may wait until a tick after this time; 0: they may not
}

func newGuesses() guesses {
	return guesses{accepted: map[int32]bool{}, refused: map[int32]bool{}, fenced: map[registration]bool{}}
}

// Probe implements transport.Brokers.
func (w brokerClient) Probe(_ context.Context, addr string, done func(string, error)) {
	n := w.sender
	i := slices.IndexFunc(w.brokers, func(b *broker) bool { return addr == fmt.Sprintf("broker%d:9092", b.id) })
	if i < 0 {
		violate(invariant.ProbesGoToBrokers, "node %d probes %s, expected a registered listener", n.id, addr)
	}
	n.after(w.between(100*time.Microsecond, 20*time.Millisecond), func() {
		b := w.brokers[i]
		var err error
		switch {
		case w.ledger == nil && !w.faultsOver && w.chance(0.5):
			err = []error{nil, os.ErrDeadlineExceeded, syscall.ECONNREFUSED, syscall.ECONNREFUSED}[w.rand.IntN(4)]
		case b.powerless, b.lacksRoute():
			err = os.ErrDeadlineExceeded
		case b.state == brokerDown, b.refusesControllers():
			err = syscall.ECONNREFUSED
		}
		w.tracef("node %d: probes broker %d: %v", n.id, b.id, err)
		switch g := &n.guesses; {
		case err == nil:
			g.accepted[b.id], w.life(b.processID).reachedIn = true, n.term
		case err == syscall.ECONNREFUSED && g.accepted[b.id]:
			g.refused[b.id] = true
			n.mayAwait()
			if w.ledger != nil {
				g.watchesUntil = w.now + w.pace.session/4
				n.after(3*time.Millisecond, n.answerWaitingFetches)
			}
		}
		done(addr, err)
		n.tickSoon()
	})
}

// mayAwait records a reason for unclean elections to wait. A request in the writer prolongs that.
func (n *node) mayAwait() { n.guesses.awaitsUntil = n.w.now + 2*n.w.pace.session }

// recordTick ends the wait of unclean elections. A late tick prolongs all sessions.
func (n *node) recordTick() {
	g := &n.guesses
	switch {
	case g.awaitsUntil > 0 && n.w.now-g.lastTick > 2*time.Second:
		n.mayAwait()
	case g.awaitsUntil > 0 && n.w.now-g.lastTick > n.w.pace.session/10:
		g.awaitsUntil += n.w.now - g.lastTick
	case n.w.now > g.awaitsUntil && len(n.unreported) == 0:
		g.awaitsUntil = 0
	}
	g.lastTick = n.w.now
}

// checkEarlyFencing checks a proposed record that fences a broker within its session.
func (n *node) checkEarlyFencing(key registration, inTransaction bool) {
	w, g := n.w, &n.guesses
	switch {
	case !g.refused[key.broker]:
		violate(invariant.EarlyFencingNeedsARefusal, "node %d fences broker %d, expected a refusal of its listener first",
			n.id, key.broker)
	case g.fenced[key]:
		violate(invariant.EarlyFencingIsLimited, "node %d fences broker %d early again in epoch %d, expected once",
			n.id, key.broker, key.epoch)
	case w.rackOf(key.broker) != "" && w.rackOf(key.broker) == w.rackOf(g.lastBroker): // a rack fails as one
	case g.lastAt > 0 && g.lastBroker != key.broker && w.now-g.lastAt < w.pace.session:
		violate(invariant.EarlyFencingIsLimited, "node %d fences broker %d early, %v after broker %d; expected %v",
			n.id, key.broker, w.now-g.lastAt, g.lastBroker, w.pace.session)
	}
	g.fenced[key], g.lastBroker, g.lastAt = true, key.broker, w.now
	w.count("brokers fenced early")
	b := w.broker(key.broker)
	if w.ledger == nil {
		w.after(w.between(0, w.pace.session/10), func() { n.sendStranger(b) })
	}
	if b.state == brokerRunning && b.epoch == key.epoch {
		w.count("running brokers fenced early")
		if w.ledger == nil && !w.faultsOver && w.chance(0.4) { // a supervisor takes it for dead, too
			b.stop(false, w.between(0, w.pace.session/2))
		}
	}
	if last, ok := n.sessions.lastHeartbeat[key]; ok && !inTransaction {
		w.oracle.sessionEnds[key] = w.now + w.pace.session - n.clock().Sub(last)
	}
}

// recordCrashes follows the brokers that were fenced early through a committed record.
func (o *oracle) recordCrashes(now *image.Image, r records.Record, by author) {
	switch r := r.(type) {
	case *records.BrokerRegistrationChange:
		switch {
		case r.Fenced > 0 && by.API == "BrokerCrash":
			o.crashed[r.BrokerID] = crashed{o.sessionEnds[registration{r.BrokerID, r.BrokerEpoch}], now.Epoch()}
		case r.Fenced < 0:
			delete(o.crashed, r.BrokerID)
		}
	case *records.UnregisterBroker:
		delete(o.crashed, r.BrokerID)
	case *records.RegisterBroker:
		old, ok := now.Broker(r.BrokerID)
		c := o.crashed[r.BrokerID]
		if !ok || !o.awaits(old) || c.leaderEpoch != now.Epoch() || old.IncarnationID == r.IncarnationID {
			return
		}
		if strings.HasPrefix(by.Client, stranger) {
			violate(invariant.CrashedBrokersKeepTheirID,
				"%s registers as broker %d, %v before the end of its session; expected a refusal",
				by.Client, r.BrokerID, c.sessionEnd-o.w.now)
		}
		o.w.count("registrations within the session of a crashed broker")
		o.crashed[r.BrokerID] = crashed{sessionEnd: c.sessionEnd} // the new epoch has no session yet
	}
}

// crashed is a broker that was fenced early.
type crashed struct {
	sessionEnd  time.Duration
	leaderEpoch int32 // in which its session keeps other processes out
}

// awaits reports whether a broker was fenced early, and its session lasts.
func (o *oracle) awaits(b *image.Broker) bool {
	return b.Fenced && !b.InControlledShutdown && o.w.now < o.crashed[b.ID].sessionEnd
}

// checkAwaited checks an election that may lose records. The last known leader need not wait,
// because no replica is known to have more. Neither need a replica with a better log than that one, nor
// one that has kept its claim in a new directory, since all replicas have answered by then.
func (c *changeCheck) checkAwaited(now *image.Image) {
	if slices.Equal(c.before.LastKnownELR, []int32{c.record.Leader}) {
		return
	}
	if c.displacesLastKnownLeader(now) {
		c.o.w.count("last known leaders displaced by " + c.api)
		return
	}
	if c.electsMovedReplica(now) && !c.rules.unclean {
		return
	}
	for _, id := range c.before.Replicas {
		if b, ok := now.Broker(id); ok && c.o.awaits(b) {
			c.fail(invariant.UncleanElectionsAwaitTheSession, fmt.Sprintf("no election while broker %d may return", id))
		}
	}
}
