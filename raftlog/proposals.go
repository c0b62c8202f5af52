package raftlog

import (
	"errors"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/raft"
)

// proposal is a batch or a barrier.
type proposal struct {
	data, author []byte // data nil: a barrier
	future       raft.Future
	err          error // refused before raft saw it
	done         func(error)
	begun        time.Time // a batch: when it was proposed
}

// proposals brings proposals through raft in order:
//
//	Append ──► toPropose ──► raft.ApplyLog ──► toSettle ──► future ──► done
//
// Two goroutines move it. The proposer may block in raft, which may wait for the disk. The settler
// blocks until the oldest proposal has a result. So Append never blocks, and the results come in
// the order of the calls.
type proposals struct {
	log                 *Log
	toPropose, toSettle *queue[*proposal]
	toVerify            *queue[func(error)]
	running             sync.WaitGroup
}

func newProposals(l *Log) *proposals {
	return &proposals{
		log: l, toPropose: newQueue[*proposal](), toSettle: newQueue[*proposal](), toVerify: newQueue[func(error)](),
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

func (p *proposals) propose(one *proposal) {
	if !p.toPropose.push(one) {
		go one.done(ErrClosed) // the settler has ended, and done must not run inside the call
	}
}

func (p *proposals) proposer() {
	for {
		one, ok := p.toPropose.pop()
		if !ok {
			p.toSettle.close()
			return
		}
		switch {
		case one.err != nil:
		case p.log.stopped():
			one.err = ErrClosed
		case one.data == nil:
			one.future = p.log.raft.Barrier(0)
		case p.log.isHandingBack():
			one.err = errHandingBack
		default:
			one.future = p.log.raft.ApplyLog(raft.Log{Data: one.data, Extensions: one.author}, 0)
		}
		p.toSettle.push(one)
	}
}

func (p *proposals) settler() {
	for {
		one, ok := p.toSettle.pop()
		if !ok {
			return
		}
		err := one.err
		if one.future != nil {
			err = p.log.wait(one.future)
			if errors.Is(err, syscall.ENOSPC) {
				err = ErrClosed // the disk was full during the write, so the result is unknown
			}
			if f, ok := one.future.(raft.ApplyFuture); ok && err == nil && one.data != nil {
				err, _ = f.Response().(error)
			}
		}
		if err == nil && one.data != nil {
			p.log.counters.commits.ObserveTime(time.Since(one.begun))
		}
		one.done(err)
	}
}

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

// queue is an unbounded queue: push never blocks, and pop waits.
type queue[T any] struct {
	mu     sync.Mutex
	more   sync.Cond
	items  []T
	closed bool
}

func newQueue[T any]() *queue[T] {
	q := &queue[T]{}
	q.more.L = &q.mu
	return q
}

// push returns false if the line is closed.
func (q *queue[T]) push(item T) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed {
		return false
	}
	q.items = append(q.items, item)
	q.more.Signal()
	return true
}

// pop returns false if the line is closed and empty.
func (q *queue[T]) pop() (item T, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.items) == 0 {
		if q.closed {
			return item, false
		}
		q.more.Wait()
	}
	var none T
	item, q.items[0] = q.items[0], none
	q.items = q.items[1:]
	return item, true
}

func (q *queue[T]) popAll() (items []T, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.items) == 0 {
		if q.closed {
			return nil, false
		}
		q.more.Wait()
	}
	items, q.items = q.items, nil
	return items, true
}

// close refuses new items. Those in the line can still be taken.
func (q *queue[T]) close() {
	q.mu.Lock()
	q.closed = true
	q.more.Broadcast()
	q.mu.Unlock()
}
