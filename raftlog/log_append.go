package raftlog

// This file has the calls with which the active controller writes to the log, and makes sure that it still leads.
// None of them blocks: each queues its work for the goroutines of log_proposals.go, and a callback gets the result. The
// file also has the wait for a future, which is what raft returns from a call that is still under way.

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
	// ErrDiskFull means that a write was refused because it would use up the reserve of the disk.
	// Nothing of a batch was written.
	ErrDiskFull = fmt.Errorf("raftlog: the disk is nearly full: %w", syscall.ENOSPC)
)

// Append proposes a batch and returns at once. The caller must not change b any more. The author is
// stored beside the batch.
//
// done is called once, in the order of Append and Barrier, on another goroutine. It gets nil after
// the batch was committed, has become a part of the metadata log, and was applied here. A batch of a metadata
// transaction gets nil when it is committed, even if the log still holds it back until the transaction ends. An error
// means that the batch was refused or dropped, or that its result is unknown.
func (l *Log) Append(b records.Batch, author []byte, done func(error)) {
	p := &proposal{data: b, author: author, done: done, proposedAt: time.Now()}

	// A write that fails on a full disk would end the process, so the batch is refused before that. Control batches
	// still pass: without its LeaderChange, no new leader could open its epoch.
	if l.disk.full.Load() && !b.Control() {
		p.err = fmt.Errorf("%w: %s has less than %d bytes left; nothing is written until space is freed",
			ErrDiskFull, l.config.Dir, l.criticalFreeBytes())
	}

	// A refused batch is queued too, so that its result keeps its place in the order.
	l.proposals.propose(p)
}

// Barrier calls done(nil) once every change that was committed before the call is applied here and
// this node still leads. It keeps its place among the calls of Append.
func (l *Log) Barrier(done func(error)) { l.proposals.propose(&proposal{done: done}) }

// Verify calls done(nil) once a majority has confirmed, after the call, that this node still leads.
// Calls during one confirmation share the next one.
func (l *Log) Verify(done func(error)) {
	queued := l.proposals.toVerify.push(done)
	if !queued {
		go done(ErrClosed) // No callback may run inside the call that registers it.
	}
}

// wait returns the result of a future, or ErrClosed if the log has failed. raft never answers the
// futures that are in its queues when it shuts down, so the blocking call has a goroutine of its own.
func (l *Log) wait(future raft.Future) error {
	result := make(chan error, 1)
	l.pendingFutures.Add(1)
	go func() {
		err := future.Error()
		l.pendingFutures.Add(-1) // This comes first, so that a caller who then closes the log does not wait for its own future.
		result <- err
	}()

	select {
	case err := <-result:
		if err != nil {
			return fmt.Errorf("raftlog: %w", err)
		}
		return nil
	case <-l.waitsAborted:
		return ErrClosed
	}
}

// futuresPollInterval is how often a log that closes looks whether raft has answered all futures.
const futuresPollInterval = 5 * time.Millisecond

// awaitPendingFutures returns when raft has answered all futures, or when the log has failed.
func (l *Log) awaitPendingFutures() {
	ticker := time.NewTicker(futuresPollInterval)
	defer ticker.Stop()

	for l.pendingFutures.Load() > 0 {
		select {
		case <-ticker.C:
		case <-l.waitsAborted:
			return
		}
	}
}
