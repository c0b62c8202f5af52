package sim

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"syscall"
	"time"

	"yakt/controller"
	"yakt/integration/sim/invariant"
	"yakt/records"
)

// This file is the metadata log above the model of raft. It keeps the promises of raftlog and no
// others. It reports results in the order of Append, and never from inside a call. Signals may be
// lost.

var (
	errNotLeader      = errors.New("model: not the leader")
	errTransferring   = errors.New("model: leadership transfer in progress")
	errLeadershipLost = errors.New("model: leadership lost while committing")
	errFixed          = errors.New("model: requests cannot change the quorum")
)

var _ controller.Log = (*node)(nil)

// proposal is a batch or barrier that the controller has passed to the log.
type proposal struct {
	node        *node
	incarnation int
	kind        entryKind
	batch       records.Batch
	authors     []byte
	serial      uint64 // the world's serial at the time of the proposal
	done        func(error)
	resolved    bool // err is final
	err         error
}

// boot starts the process from its newest checkpoint. It applies the rest of the log once raft
// knows that it is committed.
func (n *node) boot() {
	w := n.w
	n.incarnation++
	n.up, n.impostor = true, nil
	n.process = process{pending: map[string]bool{}, guesses: newGuesses()}
	n.tasks = &scheduler{node: n}
	n.ctl = controller.New(controller.Config{
		NodeID:       n.id,
		ListenerName: "CONTROLLER",
		Settings:     w.settings,
		Clock:        n.clock,
		Rand:         rand.New(rand.NewPCG(w.seed, uint64(n.id)<<32|uint64(n.incarnation))),
		Logger:       slog.New(traceLog{n}),
		MaxBatch:     w.maxBatch,
		OlderCluster: n.olderCluster,
		EarlyFencing: !w.lateFencing,
		Brokers:      n.brokerClient(),

		Scheduler:              n.tasks,
		RecoveryTimeout:        w.recoveryTimeout,
		RecoveryStartupTimeout: w.startupTimeout,
	})
	w.tracef("node %d: boots, incarnation %d, log %d, checkpoints %d",
		n.id, n.incarnation, len(n.log), len(n.snapshots))
	if len(n.snapshots) > 0 {
		n.loadCheckpoint(n.snapshots[len(n.snapshots)-1])
	}
	n.startRaft()
	n.ctl.Attach(n)
	n.stepSoon()
	n.tickTimer()
}

// bootAfter starts the process after some time, unless it runs by then or has left the quorum.
func (n *node) bootAfter(d time.Duration) {
	n.w.after(d, func() {
		if !n.up && !n.removed {
			n.boot()
		}
	})
}

// crash ends the process. The data on disk stays.
func (n *node) crash() {
	n.w.tracef("node %d: crashes", n.id)
	n.w.count("crashes")
	n.up, n.leading, n.leader.id = false, false, -1
	for _, p := range n.unreported {
		p.done = nil // releases memory
	}
	n.w.calls = slices.DeleteFunc(n.w.calls, func(k *call) bool {
		if k.node == n {
			n.w.histories.unknown(k)
		}
		return k.node == n
	})
}

// stepSoon schedules steps of the controller's writer.
func (n *node) stepSoon() {
	d := n.w.between(0, 2*time.Millisecond)
	if n.w.inject(stepLate) {
		d = n.w.between(0, 300*time.Millisecond)
	}
	n.once("step", max(d, n.busyUntil-n.w.now), func() {
		for range n.w.upTo(3) {
			more := n.ctl.Step()
			n.recordSessions()
			n.checkPublished()
			if !more {
				n.checkIdle()
				return
			}
		}
		n.stepSoon()
	})
}

func (n *node) tickTimer() {
	d := n.w.around(n.w.pace.tick)
	if n.w.inject(tickLate) {
		d = n.w.between(0, 3*time.Second)
	}
	n.after(max(d, n.busyUntil-n.w.now), func() {
		n.tick()
		n.tickTimer()
	})
}

func (n *node) tick() {
	n.learnServedBrokers()
	n.ctl.Tick()
	n.w.runTasks()
	n.recordTick()
	if n.retry == retryAtTick {
		n.retry = noRetry
	}
	n.recordSessions()
	n.checkPublished()
	n.stepSoon()
}

// ClusterID implements controller.Log.
func (n *node) ClusterID() string { return n.w.settings.ClusterID }

// Append implements controller.Log.
func (n *node) Append(b records.Batch, authors []byte, done func(error)) {
	n.w.tracef("node %d: appends [%d,%d) of epoch %d, %d bytes",
		n.id, b.BaseOffset(), b.EndOffset(), b.LeaderEpoch(), len(b))
	n.checkFencing(b, authors)
	n.checkReserve(b, authors)
	p := &proposal{
		node: n, incarnation: n.incarnation, kind: entryBatch, batch: b, authors: authors,
		serial: n.w.serial, done: done,
	}
	n.unreported = append(n.unreported, p)
	if n.w.now < n.fullUntil && !b.Control() {
		n.w.count("batches refused by full disks")
		n.resolve(p, syscall.ENOSPC)
		return
	}
	n.proposals = append(n.proposals, p)
	n.proposeSoon(n.w.between(0, 3*time.Millisecond))
}

// Barrier implements controller.Log. As in raft, a barrier is an entry of its own.
func (n *node) Barrier(done func(error)) {
	p := &proposal{node: n, incarnation: n.incarnation, kind: entryBarrier, done: done}
	n.proposals = append(n.proposals, p)
	n.proposeSoon(n.w.between(0, 3*time.Millisecond))
}

// proposeSoon schedules the hand-over of proposals to raft.
func (n *node) proposeSoon(d time.Duration) { n.once("propose", d, n.propose) }

func (n *node) propose() {
	if n.w.now < n.slowDiskUntil && n.w.chance(0.7) {
		n.proposeSoon(n.w.between(0, n.w.pace.election))
		return
	}
	for len(n.proposals) > 0 {
		p := n.proposals[0]
		switch {
		case !n.leading:
			if n.w.inject(proposalBuffered) {
				n.w.count("proposals buffered")
				n.proposeSoon(n.w.between(20*time.Millisecond, 400*time.Millisecond)) // perhaps into a later term
				return
			}
			n.resolve(p, errNotLeader)
		case n.transferring && n.w.chance(0.8) || n.w.inject(proposalRefused):
			n.w.tracef("node %d: refuses a proposal in term %d", n.id, n.term)
			n.w.count("proposals refused")
			n.resolve(p, errTransferring)
		default:
			n.appendEntry(&entry{kind: p.kind, batch: p.batch, authors: p.authors, proposal: p})
		}
		n.proposals = n.proposals[1:]
		if n.w.chance(0.3) {
			n.proposeSoon(n.w.between(0, 4*time.Millisecond))
			return
		}
	}
}

// resolve sets the result of a proposal. Only the first result counts.
func (n *node) resolve(p *proposal, err error) {
	if p.resolved {
		return
	}
	p.resolved, p.err = true, err
	if err != nil {
		n.w.count("proposals failed")
	}
	if p.kind == entryBarrier {
		n.after(n.w.between(0, 3*time.Millisecond), func() {
			p.done(p.err)
			n.stepSoon()
		})
		return
	}
	n.reportSoon()
}

// reportSoon schedules the report of results to the controller, in the order of Append.
func (n *node) reportSoon() {
	if len(n.unreported) == 0 || !n.unreported[0].resolved {
		return
	}
	d := n.w.between(0, 2*time.Millisecond)
	if n.w.inject(resultLate) {
		d = n.w.between(0, 600*time.Millisecond) // perhaps into a later term
	}
	n.once("report", d, func() {
		for len(n.unreported) > 0 && n.unreported[0].resolved {
			p := n.unreported[0]
			n.unreported = n.unreported[1:]
			n.w.tracef("node %d: result of the append at %d of epoch %d: %v",
				n.id, p.batch.BaseOffset(), p.batch.LeaderEpoch(), p.err)
			n.recordResult(p.err)
			p.done(p.err)
			p.done = nil // releases memory
			n.stepSoon()
			if n.w.chance(0.3) {
				break
			}
		}
		n.reportSoon()
	})
}

func (n *node) applySoon() {
	d := n.w.between(0, 2*time.Millisecond)
	if n.w.inject(applyLate) {
		d = n.w.between(0, 100*time.Millisecond)
	}
	n.once("apply", d, n.apply)
}

// apply passes the next committed entries to the controller and resolves the node's own proposals.
func (n *node) apply() {
	if n.applied >= n.committed {
		return
	}
	var batches []records.Batch
	var results []func()
	to := n.applied + n.w.upTo(n.committed-n.applied)
	for i := n.applied; i < to; i++ {
		e := n.log[i]
		var err error
		switch {
		case e.kind == entryBatch:
			var counted []records.Batch
			counted, err = n.sequence(e, i)
			batches = append(batches, counted...)
			if err == nil && n.leading && e.term == n.term && n.leader.id != n.id && e.batch.Control() {
				n.leader = leaderAndEpoch{n.id, n.term}
				results = append(results, n.signal)
			}
		case !n.leading || e.term != n.term:
			err = errLeadershipLost
		}
		if n.isOwn(e) {
			results = append(results, func() { n.resolve(e.proposal, err) })
		}
	}
	n.applied = to
	if len(batches) > 0 {
		n.w.tracef("node %d: applies %d batches up to offset %d", n.id, len(batches), n.endOffset)
		n.applyBatches(batches)
		n.answerWaitingFetches()
		n.checkPublished()
		n.stepSoon()
	}
	for _, report := range results {
		report()
	}
	if n.applied < n.committed {
		n.applySoon()
	}
}

// sequence returns the batches that count from an entry on, or an error if its batch must be
// dropped. It returns none while the batch is part of an unfinished transaction.
func (n *node) sequence(e *entry, index int) ([]records.Batch, error) {
	whole, err := n.seq.Next(e.batch, e.term)
	if accepted, want := err == nil, n.w.oracle.accepted[index]; accepted != want {
		violate(invariant.NodesAgree,
			"node %d accepts the batch in raft's entry %d: %v, expected %v", n.id, index, accepted, want)
	}
	if err != nil {
		return nil, err
	}
	var entries []*entry
	n.held, entries = records.Hold(n.held, e, whole)
	var batches []records.Batch
	for _, counted := range entries {
		batches = append(batches, counted.batch)
		n.appliedBatches++
		n.endOffset = counted.batch.EndOffset()
	}
	return batches, nil
}

// Verify implements controller.Log.
func (n *node) Verify(result func(error)) {
	n.verifying++
	done := func(err error) {
		n.verifying--
		n.recordResult(err)
		result(err)
	}
	if !n.leading {
		n.after(n.w.between(0, 5*time.Millisecond), func() {
			done(errNotLeader)
			n.stepSoon()
		})
		return
	}
	n.verify(n.term, n.w.between(time.Millisecond, 15*time.Millisecond), done)
}

func (n *node) verify(term int32, d time.Duration, done func(error)) {
	n.after(d, func() {
		confirmed := n.majority(func(m *node) bool {
			if n.leading && n.connected(m) && m.term > n.term {
				n.adoptTerm(m.term)
			}
			return n.leading && n.connected(m)
		})
		var err error
		switch {
		case !n.leading || n.term != term || n.w.inject(verifyFailed):
			err = errLeadershipLost
			n.w.count("verifications failed")
		case !confirmed:
			n.verify(term, n.w.between(10*time.Millisecond, 60*time.Millisecond), done)
			return
		}
		done(err)
		n.stepSoon()
	})
}

// Confirmed implements controller.Log.
func (n *node) Confirmed(within time.Duration) bool {
	return n.leading && n.majority(func(m *node) bool { return n.w.now-n.lastResponse[m.id] <= within })
}

// Replayed implements controller.Log. Only ACLs depend on it, and the simulation has none.
func (n *node) Replayed() bool { return true }

// Leading implements controller.Log.
func (n *node) Leading() (int32, bool) {
	if !n.leading {
		return 0, false
	}
	return n.term, true
}

// Leader implements controller.Log.
func (n *node) Leader() (int32, int32) { return n.leader.id, n.leader.epoch }

// Notify implements controller.Log.
func (n *node) Notify(f func()) {
	n.notify = f
	n.after(n.w.between(0, 5*time.Millisecond), func() {
		f()
		n.stepSoon()
	})
}

// signal tells the controller that leadership or membership may have changed. Signals can be lost.
func (n *node) signal() {
	if n.notify == nil || !n.up {
		return
	}
	if n.w.inject(signalLost) || n.w.now < n.noSignalsUntil {
		n.w.count("signals lost")
		return
	}
	d := n.w.between(0, 4*time.Millisecond)
	if n.w.inject(signalLate) {
		d = n.w.between(0, 200*time.Millisecond)
	}
	f := n.notify
	n.after(d, func() {
		f()
		n.stepSoon()
	})
}

// StartOffset implements controller.Log.
func (n *node) StartOffset() int64 { return n.startOffset }

// EndOffset implements controller.Log.
func (n *node) EndOffset() int64 { return n.endOffset }

// Read implements controller.Log.
func (n *node) Read(offset int64, maxBytes int) ([]byte, error) {
	if offset < n.startOffset || offset > n.endOffset {
		return nil, fmt.Errorf("model: offset %d is outside %d..%d", offset, n.startOffset, n.endOffset)
	}
	var out []byte
	for i := n.w.oracle.batchAfter(offset); i < n.appliedBatches; i++ {
		b := n.w.oracle.batches[i]
		if len(out) > 0 && len(out)+len(b) > maxBytes {
			break
		}
		out = append(out, b...)
	}
	return out, nil
}

// Wait implements controller.Log. The simulation has one goroutine, so no request may wait.
func (n *node) Wait(context.Context, int64, int32, int32) error {
	violate(invariant.NeverBlocks, "node %d: a request waits", n.id)
	return nil
}

// EpochEnd implements controller.Log.
func (n *node) EpochEnd(epoch int32) (found int32, end int64, ok bool) {
	for i := n.appliedBatches - 1; i >= 0; i-- {
		b := n.w.oracle.batches[i]
		if b.EndOffset() <= n.startOffset {
			break
		}
		if b.LeaderEpoch() <= epoch {
			return b.LeaderEpoch(), b.EndOffset(), true
		}
	}
	return 0, 0, false
}

// StartsWithOldVoters implements controller.Log. The model lets no new reader wait.
func (n *node) StartsWithOldVoters() bool { return false }

// KeepForReaders implements controller.Log. The model postpones no checkpoint.
func (n *node) KeepForReaders(func(int64) bool) {}

// Seats implements controller.Log. The model keeps no seat for a replaced voter.
func (n *node) Seats() []records.Voter { return nil }

// Progress implements controller.Log. The model has no progress to report.
func (n *node) Progress(func(int32, records.UUID, bool, int64, time.Time, time.Time)) {}

// AddVoter implements controller.Log.
func (n *node) AddVoter(context.Context, int32, records.UUID, string) error { return errFixed }

// RemoveVoter implements controller.Log.
func (n *node) RemoveVoter(context.Context, int32, records.UUID) error { return errFixed }

// Voters implements controller.Log.
func (n *node) Voters() []records.Voter {
	var out []records.Voter
	for _, m := range n.appliedMembers().voters {
		out = append(out, n.w.voters[m])
	}
	return out
}
