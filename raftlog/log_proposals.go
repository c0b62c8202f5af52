package raftlog

// This file has the goroutines behind Log.Append, Log.Barrier and Log.Verify. They wait for raft, so that the callers
// never have to.

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"yakt/records"
)

// noEnqueueTimeout lets a call of raft wait for as long as it takes until raft accepts it.
const noEnqueueTimeout = 0

// A proposal is a batch or a barrier on its way through raft. A barrier carries nothing, and succeeds once all entries
// before it are applied.
type proposal struct {
	// data is the batch. It is nil for a barrier.
	data []byte
	// author is stored beside the batch.
	author []byte
	// proposedAt is when Append was called. It is zero for a barrier.
	proposedAt time.Time
	// done gets the result.
	done func(error)
	// resumed is only set for a pause, which raft never sees. Later proposals wait until it is closed.
	resumed chan struct{}

	// future gives raft's result. It is nil until raft has the proposal, and stays so if err is set.
	future raft.Future
	// err is the reason why the proposal was refused before raft saw it.
	err error
}

func (p *proposal) isBarrier() bool { return p.data == nil }

// proposals brings proposals through raft in order:
//
//	Append ──► toPropose ──► raft.ApplyLog ──► toSettle ──► future ──► done
//
// Two goroutines move them. The proposer may block in raft, which may wait for the disk. The settler
// blocks until the oldest proposal has a result. So Append never blocks, and the results come in
// the order of the calls. A third goroutine, the verifier, serves Verify, which needs no entry.
type proposals struct {
	log *Log
	// toPropose has the proposals that raft has not seen yet.
	toPropose *queue[*proposal]
	// toSettle has the proposals whose callers still wait for the result.
	toSettle *queue[*proposal]
	// toVerify has the callbacks that wait for a majority to confirm this leader.
	toVerify *queue[func(error)]
	// running counts the three goroutines.
	running sync.WaitGroup
}

func newProposals(l *Log) *proposals {
	return &proposals{
		log:       l,
		toPropose: newQueue[*proposal](),
		toSettle:  newQueue[*proposal](),
		toVerify:  newQueue[func(error)](),
	}
}

func (p *proposals) start() {
	p.running.Go(p.proposer)
	p.running.Go(p.settler)
	p.running.Go(p.verifier)
}

// close refuses new proposals and returns when all others have a result.
func (p *proposals) close() {
	p.toPropose.close()
	p.toVerify.close()
	p.running.Wait()
}

// propose queues a proposal. If the log is closed, the proposal gets ErrClosed.
func (p *proposals) propose(next *proposal) {
	queued := p.toPropose.push(next)
	if !queued {
		go next.done(ErrClosed) // The settler takes no more, and done must not run inside the call.
	}
}

// pause keeps later proposals from raft until resume is called. isSettled reports whether all earlier ones have their results.
func (p *proposals) pause() (isSettled func() bool, resume func()) {
	var settled atomic.Bool
	resumed := make(chan struct{})
	p.propose(&proposal{resumed: resumed, done: func(error) { settled.Store(true) }})
	return settled.Load, func() { close(resumed) }
}

// proposer passes each proposal to raft, and then to the settler. When it ends, it lets the settler end too.
func (p *proposals) proposer() {
	for {
		next, ok := p.toPropose.pop()
		if !ok {
			p.toSettle.close()
			return
		}

		if next.resumed != nil {
			p.toSettle.push(next)
			<-next.resumed
			continue
		}
		p.submit(next)
		p.toSettle.push(next)
	}
}

// submit passes a proposal to raft or refuses it. Afterwards the proposal has either a future or an error.
func (p *proposals) submit(next *proposal) {
	switch {
	case next.err != nil:
		// Append has refused it already.
	case p.log.stopped():
		next.err = ErrClosed
	case next.isBarrier():
		// A barrier also passes during a rollback, which needs one itself.
		next.future = p.log.raft.Barrier(noEnqueueTimeout)
	case p.log.isHandingBack():
		// Apache's controllers are to continue the log from where it ends now.
		next.err = errHandingBack
	default:
		next.future, next.err = p.apply(next)
	}
}

// apply passes a batch to raft, if the disk has room for it.
func (p *proposals) apply(next *proposal) (raft.Future, error) {
	if err := p.log.checkRoomForProposal(next.data); err != nil {
		return nil, err
	}

	p.log.counters.appended.Add(uint64(records.Batch(next.data).Count()))
	entry := raft.Log{Data: next.data, Extensions: next.author}
	return p.log.raft.ApplyLog(entry, noEnqueueTimeout), nil
}

// settler gives each proposal its result, oldest first.
func (p *proposals) settler() {
	for {
		oldest, ok := p.toSettle.pop()
		if !ok {
			return
		}

		err := p.awaitResult(oldest)
		if err == nil && !oldest.isBarrier() {
			p.log.counters.commits.ObserveTime(time.Since(oldest.proposedAt))
		}
		p.reportCommit(oldest, err)
		oldest.done(err)
	}
}

// CommitTask is the task of Config.OnTask that fails while this node leads, but its proposals end with errors.
const CommitTask = "commit a change"

// reportCommit passes the result of a proposal to Config.OnTask. A refusal by this package, as for a full disk, has its own report.
func (p *proposals) reportCommit(settled *proposal, err error) {
	_, leads := p.log.Leading()
	if !leads || settled.future == nil {
		return
	}

	// Each attempt to become active commits a barrier and a control batch, even if its changes fail every time.
	isChange := !settled.isBarrier() && !records.Batch(settled.data).Control()
	if err != nil || isChange {
		p.log.config.OnTask(CommitTask, err)
	}
}

// awaitResult waits until raft has decided about a proposal, and returns what its caller is to get.
func (p *proposals) awaitResult(submitted *proposal) error {
	if submitted.future == nil {
		return submitted.err
	}

	err := p.log.wait(submitted.future)
	if errors.Is(err, syscall.ENOSPC) {
		// The disk was full during the write, so the result is unknown. With ENOSPC the caller could take it for
		// ErrDiskFull, which promises that nothing was written.
		return ErrClosed
	}
	if err != nil {
		return err
	}

	applied, hasResponse := submitted.future.(raft.ApplyFuture)
	if !hasResponse || submitted.isBarrier() {
		return nil
	}
	// The entry is committed, but its batch may have been dropped. fsm.ApplyBatch then responds with the reason.
	whyDropped, _ := applied.Response().(error)
	return whyDropped
}

// verifier lets a majority confirm this leader, once for all callers of Verify that are waiting. A caller that comes
// meanwhile waits for the next confirmation, because this one may rest on responses from before its call.
func (p *proposals) verifier() {
	for {
		waiting, ok := p.toVerify.popAll()
		if !ok {
			return
		}

		err := ErrClosed
		if !p.log.stopped() {
			err = p.log.confirm()
		}
		for _, done := range waiting {
			done(err)
		}
	}
}

// A queue has no limit, unlike a channel: push never blocks, and pop waits. Any goroutine may use it.
type queue[T any] struct {
	mu sync.Mutex
	// changed is signaled when an item arrives or the queue is closed.
	changed sync.Cond
	items   []T
	closed  bool
}

func newQueue[T any]() *queue[T] {
	q := &queue[T]{}
	q.changed.L = &q.mu
	return q
}

// push adds an item at the end. It returns false if the queue is closed.
func (q *queue[T]) push(item T) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed {
		return false
	}

	q.items = append(q.items, item)
	q.changed.Signal()
	return true
}

// pop waits for an item and takes the oldest. It returns false if the queue is closed and empty.
func (q *queue[T]) pop() (item T, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	var zero T
	if !q.awaitItems() {
		return zero, false
	}

	item = q.items[0]
	q.items[0] = zero // The array must not keep the item from the garbage collector.
	q.items = q.items[1:]
	return item, true
}

// popAll waits for an item and takes all. It returns false if the queue is closed and empty.
func (q *queue[T]) popAll() (items []T, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.awaitItems() {
		return nil, false
	}

	items = q.items
	q.items = nil
	return items, true
}

// awaitItems waits until the queue has an item. It returns false if none will come. The caller holds mu.
func (q *queue[T]) awaitItems() bool {
	for len(q.items) == 0 {
		if q.closed {
			return false
		}
		q.changed.Wait()
	}
	return true
}

// close refuses new items. Those in the queue can still be taken.
func (q *queue[T]) close() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closed = true
	q.changed.Broadcast()
}

// The next part lets the followers write a change while the leader does. link/unsynced.go says how, and why that is safe.

// offeringLogs is a store of entries that offers a leader's changes to the followers before it writes them.
type offeringLogs struct {
	raft.LogStore
	log *Log
}

// StoreLogs implements raft.LogStore.
func (s offeringLogs) StoreLogs(entries []*raft.Log) error {
	if !s.mayOffer(entries) {
		return s.LogStore.StoreLogs(entries)
	}

	synced := s.log.transport.OfferEntries(entries, s.log.raft.CommitIndex())
	if err := s.LogStore.StoreLogs(entries); err != nil {
		return err
	}
	synced()
	return nil
}

// mayOffer reports whether some entries are changes that this node has made as the leader.
func (s offeringLogs) mayOffer(entries []*raft.Log) bool {
	// raft adopts a new list of members only after its write. It would count early responses by the old list.
	isRaftsOwn := func(entry *raft.Log) bool { return entry.Type != raft.LogCommand }
	if len(entries) == 0 || slices.ContainsFunc(entries, isRaftsOwn) {
		return false
	}
	_, leads := s.log.Leading()
	return leads
}
