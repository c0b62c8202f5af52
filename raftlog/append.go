package raftlog

import (
	"fmt"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"yakt/raftlog/store"
	"yakt/records"
)

var (
	// ErrClosed means that the log was closed, or has failed.
	ErrClosed = store.ErrClosed
	// ErrInUse means that another process has the directory open.
	ErrInUse = store.ErrInUse
	// ErrDiskFull means that a batch was refused because the reserve of the disk is used up.
	// Nothing was written.
	ErrDiskFull = fmt.Errorf("raftlog: the disk is nearly full: %w", syscall.ENOSPC)
)

// Append proposes a batch and returns at once. The caller must not change b any more. The author is
// stored beside the batch.
//
// done is called once, in the order of Append and Barrier, on another goroutine. It gets nil after
// the batch was committed, counted and applied here. A batch of a metadata transaction gets nil
// when it is committed, even if the log still holds it back. An error means that the batch was
// refused or dropped, or that its result is unknown.
func (l *Log) Append(b records.Batch, author []byte, done func(error)) {
	p := &proposal{data: b, author: author, done: done, begun: time.Now()}
	if l.diskFull.Load() && !b.Control() {
		p.err = fmt.Errorf("%w: %s has less than %d bytes left; nothing is written until space is freed",
			ErrDiskFull, l.config.Dir, l.criticalFreeBytes())
	} else {
		l.counters.appended.Add(uint64(b.Count()))
	}
	l.proposals.propose(p)
}

// Barrier calls done(nil) once every change that was committed before the call is applied here and
// this node still leads. It keeps its place among the calls of Append.
func (l *Log) Barrier(done func(error)) { l.proposals.propose(&proposal{done: done}) }

// wait returns the result of a future, or ErrClosed if the log has failed. raft never answers the
// futures that are in its queues when it shuts down.
func (l *Log) wait(f raft.Future) error {
	answer := make(chan error, 1)
	l.pendingFutures.Add(1)
	go func() {
		answer <- f.Error()
		l.pendingFutures.Add(-1)
	}()
	select {
	case err := <-answer:
		if err != nil {
			return fmt.Errorf("raftlog: %w", err)
		}
		return nil
	case <-l.waitsAborted:
		return ErrClosed
	}
}

// awaitPendingFutures returns when raft has answered all futures, or when the log has failed.
func (l *Log) awaitPendingFutures() {
	ticker := time.NewTicker(5 * time.Millisecond)
	defer ticker.Stop()
	for l.pendingFutures.Load() > 0 {
		select {
		case <-ticker.C:
		case <-l.waitsAborted:
			return
		}
	}
}

// Verify calls done(nil) once a majority has confirmed, after the call, that this node still leads.
// Calls during one confirmation share the next one.
func (l *Log) Verify(done func(error)) {
	if !l.proposals.toVerify.push(done) {
		go done(ErrClosed)
	}
}
