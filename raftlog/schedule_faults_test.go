package raftlog

// This file has the faults of a random schedule. Each runs on a goroutine of its own, and returns when it has ended.

import (
	"context"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

// A fault is one injection.
type fault struct {
	*schedule
	dice   *dice
	victim *host
	length time.Duration
}

type faultKind struct {
	name string
	run  func(fault)
}

var faultKinds = []faultKind{
	{"partition", fault.partition},
	{"one-way partition", fault.oneWayPartition},
	{"firewall", fault.firewall},
	{"one-way firewall", fault.oneWayFirewall},
	{"packet loss", fault.packetLoss},
	{"slow link", fault.slowLink},
	{"MTU black hole", fault.blackHole},
	{"late data", fault.lateData},
	{"connection reset", fault.connectionReset},
	{"crash", fault.crash},
	{"power failure", fault.powerFailure},
	{"graceful stop", fault.gracefulStop},
	{"slow disk", fault.slowDisk},
	{"database error", fault.databaseError},
	{"snapshot error", fault.snapshotError},
	{"compaction", fault.compaction},
	{"long absence", fault.longAbsence},
	{"disk loss", fault.diskLoss},
	{"removal", fault.removal},
	{"transfers", fault.transfers},
}

// faultBeforeSync has a probability of its own in each schedule.
var faultBeforeSync = faultKind{"fault before the leader's sync", fault.beforeSync}

// drawFaultKinds returns a subset of the kinds, so that each combination is frequent in some schedules.
func drawFaultKinds(d *dice) (drawn []faultKind) {
	for len(drawn) < 2 {
		drawn = slices.DeleteFunc(slices.Clone(faultKinds), func(faultKind) bool { return d.chance(0.65) })
	}
	return drawn
}

func (s *schedule) inject(kind faultKind) {
	f := fault{schedule: s, dice: s.plan.fork()}
	f.length = f.dice.between(s.FaultInterval/10, 2*s.FaultInterval)
	f.victim = s.drawVictim(f.dice.fork())
	s.lastVictim = f.victim

	s.note("%s at node %d for %v", kind.name, f.victim.id, f.length.Round(time.Millisecond))
	startsAfter := f.dice.between(10*time.Microsecond, s.RoundTrip+s.DiskWrite)
	writesAfter := f.dice.between(10*time.Microsecond, s.RoundTrip+s.DiskWrite)
	s.faults.Go(func() {
		elapse(startsAfter)
		kind.run(f)
	})
	// By chance alone, a fault would rarely meet a write in flight.
	time.AfterFunc(writesAfter, s.writeThroughLeaders)
}

// drawVictim spares the leader in some schedules, because a new term makes all late requests harmless.
func (s *schedule) drawVictim(d *dice) *host {
	leaders := s.leaders()
	switch {
	case s.lastVictim != nil && d.chance(s.SameVictim):
		return s.lastVictim
	case len(leaders) == 0:
		return pick(d, s.hosts...)
	case d.chance(s.LeaderVictim):
		return leaders[0].host
	}
	followers := slices.DeleteFunc(slices.Clone(s.hosts), func(h *host) bool { return h == leaders[0].host })
	return pick(d, followers...)
}

// oneDirection chooses the routes from the victim or those to it, and returns the function that changes them.
func (f fault) oneDirection() (changeRoutes func(change func(*route))) {
	isOutgoing := f.dice.chance(0.5)
	return func(change func(*route)) {
		for _, other := range f.hosts {
			if isOutgoing {
				f.net.change(f.victim.address, other.address, change)
			} else {
				f.net.change(other.address, f.victim.address, change)
			}
		}
	}
}

func (s *schedule) changeRoutesOf(h *host, change func(*route)) {
	for _, other := range s.hosts {
		s.net.changeBothWays(h.address, other.address, change)
	}
}

// dropPackets makes a route silent until the fault ends.
func (f fault) dropPackets(r *route) { r.downUntil = later(r.downUntil, time.Now().Add(f.length)) }

// partition cuts the victim off from most or all of the others.
func (f fault) partition() {
	for _, other := range f.hosts {
		if f.dice.chance(0.8) {
			f.net.changeBothWays(f.victim.address, other.address, f.dropPackets)
		}
	}
	elapse(f.length)
}

func (f fault) oneWayPartition() {
	changeRoutes := f.oneDirection()
	changeRoutes(f.dropPackets)
	elapse(f.length)
}

// oneWayFirewall lets only one side open connections, which then work both ways.
func (f fault) oneWayFirewall() {
	changeRoutes := f.oneDirection()
	changeRoutes(func(r *route) { r.rejects++ })
	f.net.reset(f.victim.address)
	elapse(f.length)
	changeRoutes(func(r *route) { r.rejects-- })
}

// firewall makes the victim's port look closed to one node, as if its process had ended.
func (f fault) firewall() {
	caller := pick(f.dice, f.hosts...)
	f.net.change(caller.address, f.victim.address, func(r *route) { r.rejects++ })
	f.net.reset(f.victim.address)
	elapse(f.length)
	f.net.change(caller.address, f.victim.address, func(r *route) { r.rejects-- })
}

func (f fault) packetLoss() {
	loss := pick(f.dice, 0.05, 0.2, 0.5)
	f.changeRoutesOf(f.victim, func(r *route) { r.loss = loss })
	elapse(f.length)
	f.changeRoutesOf(f.victim, func(r *route) { r.loss = 0 })
}

func (f fault) slowLink() {
	f.changeRoutesOf(f.victim, func(r *route) { r.bytesPerSecond = slowRate })
	elapse(f.length)
	f.changeRoutesOf(f.victim, func(r *route) { r.bytesPerSecond = 0 })
}

// blackHole lets heartbeats pass, but hardly any entries. It lasts long, because nobody notices it.
func (f fault) blackHole() {
	end := time.Now().Add(2 * f.length)
	changeRoutes := f.oneDirection()
	changeRoutes(func(r *route) { r.dropsLargeUntil = later(r.dropsLargeUntil, end) })
	elapse(time.Until(end))
}

// lateData holds back what a returning node is sent first, until after its sender has given up and sent it again.
func (f fault) lateData() {
	f.longAbsence()

	const longestHold = 30 * time.Second
	holds := make([]time.Duration, 1+f.dice.intN(2))
	for i := range holds {
		holds[i] = f.dice.between(longestHold/3, longestHold)
	}
	setHolds := func(holds []time.Duration) {
		for _, other := range f.hosts {
			f.net.change(other.address, f.victim.address, func(r *route) { r.holds = holds })
		}
	}
	setHolds(holds)
	elapse(longestHold)
	setHolds(nil)
}

func (f fault) connectionReset() { f.net.reset(f.victim.address) }

func (f fault) crash() {
	f.victim.kill(f.length)
	elapse(f.length)
}

func (f fault) powerFailure() {
	for _, h := range f.hosts {
		h.kill(f.dice.between(f.length/10, f.length))
	}
	elapse(f.length)
}

// beforeSync strikes the leader when a follower has stored an entry that the leader has sent early, and not yet synced.
func (f fault) beforeSync() {
	leaders := f.leaders()
	if len(leaders) == 0 {
		return
	}
	leader := leaders[0]
	if f.dice.chance(0.5) { // Some followers do not get the entry.
		for _, other := range f.hosts {
			if f.dice.chance(0.5) {
				f.net.changeBothWays(leader.host.address, other.address, f.dropPackets)
			}
		}
	}
	if !leader.reachWindowBeforeSync(pick(f.dice, 1, 2, 8)) {
		return
	}

	downtime := pick(f.dice, time.Millisecond, time.Millisecond, f.length)
	switch pick(f.dice, "crash", "power failure", "failed write", "transfer") {
	case "crash":
		leader.host.kill(downtime)
	case "power failure":
		leader.host.kill(downtime) // It is often the first to be back.
		for _, h := range f.hosts {
			h.kill(f.dice.between(time.Millisecond, 2*f.length))
		}
	case "failed write":
		failure := &diskError{pathPart: ".log", access: errorfs.OpIsWrite}
		failure.countdown.Store(int64(1 + f.dice.intN(2)))
		leader.host.diskError.Store(failure)
		defer leader.host.diskError.CompareAndSwap(failure, nil)
	case "transfer":
		f.transfers()
	}
	elapse(f.length)
}

// reachWindowBeforeSync proposes some writes, and delays the leader's own. It reports whether a follower has been quicker.
func (p *process) reachWindowBeforeSync(writes int) bool {
	const delay = 900 * time.Millisecond // A disk that takes a second counts as hung.
	// A disk that another fault has slowed down stays as it is.
	if p.host.writeDelay.CompareAndSwap(0, int64(delay)) {
		defer p.host.writeDelay.CompareAndSwap(int64(delay), 0)
	}

	go p.writeRound(writes)
	for end := time.Now().Add(delay); p.isAlive() && time.Now().Before(end); elapse(5 * time.Millisecond) {
		if p.isBeforeSync() {
			return true
		}
	}
	return false
}

func (f fault) gracefulStop() {
	if p := f.victim.running(); p != nil {
		p.Resign()
	}
	f.crash()
}

// slowDisk may also be so slow that the disk counts as hung.
func (f fault) slowDisk() {
	f.victim.writeDelay.Store(int64(f.dice.between(100*time.Millisecond, 20*time.Second)))
	elapse(f.length)
	f.victim.writeDelay.Store(0)
}

// databaseError fails a write to Pebble's WAL.
func (f fault) databaseError() { f.failOperation(".log", errorfs.OpIsWrite) }

// snapshotError fails an operation on a snapshot. Half of the time the victim is absent first, so that it needs the leader's.
func (f fault) snapshotError() {
	if f.dice.chance(0.5) {
		f.longAbsence()
	}
	f.failOperation(".checkpoint", pick(f.dice, errorfs.OpIsRead, errorfs.OpIsWrite))
}

// failOperation fails one of the victim's next operations on some files.
func (f fault) failOperation(pathPart string, access errorfs.OpReadWrite) {
	failure := &diskError{pathPart: pathPart, access: access}
	failure.countdown.Store(int64(1 + f.dice.intN(12)))
	f.victim.diskError.Store(failure)
	elapse(f.length)
	f.victim.diskError.CompareAndSwap(failure, nil)
}

// compaction twice writes a change and takes a snapshot on most nodes, even if a follower still needs the entries.
func (f fault) compaction() {
	for range 2 {
		for _, p := range f.leaders() {
			go p.writeRound(1)
		}
		elapse(f.length / 4)
		for _, p := range f.running() {
			if f.dice.chance(0.9) {
				go p.Snapshot()
			}
		}
		elapse(f.length / 4)
	}
}

// longAbsence keeps the victim down while the others compact their logs.
func (f fault) longAbsence() {
	f.victim.kill(f.length)
	f.compaction()
}

func (f fault) diskLoss() { f.replaceDirectory(func() {}) }

// removal lets the removed node run on for a while. A removal that returns an error may still happen.
func (f fault) removal() {
	f.replaceDirectory(func() {
		p := f.victim.running()
		if p == nil {
			return
		}
		for _, leader := range f.leaders() {
			err := leader.RemoveVoter(context.Background(), p.self.ID, p.self.DirectoryID)
			f.note("the removal of node %d returns %v", p.self.ID, err)
		}
		elapse(f.length)
	})
}

// replaceDirectory runs a first step, and then restarts the victim on an empty disk. It does nothing unless the quorum can spare it.
func (f fault) replaceDirectory(first func()) {
	select {
	case f.replacing <- struct{}{}:
		defer func() { <-f.replacing }()
	default:
		return
	}
	if !f.allVote() {
		return
	}

	first()
	f.victim.erase(f.length)
	elapse(f.length)
}

// transfers is an operator who tries again after a failure.
func (f fault) transfers() {
	for attempt := 0; attempt < 4 && !f.askTransfer(f.victim); attempt++ {
		elapse(f.dice.between(10*time.Millisecond, time.Second))
	}
}

// askTransfer does what `yakt quorum transfer ID` does.
func (s *schedule) askTransfer(to *host) (done bool) {
	leaders := s.leaders()
	if len(leaders) == 0 {
		return false
	}
	conn, err := s.net.dial(context.Background(), "tool", leaders[0].host.address)
	if err != nil {
		return false
	}
	defer conn.Close()

	answer, err := AskTransfer(conn, to.id)
	s.trace.Info("a transfer has ended", "to", to.id, "answer", answer, "err", err)
	return answer.Done
}
