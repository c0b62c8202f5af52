package raftlog

// This file stops a log: in order with Close, or at once after a failure. In both cases each caller must get an
// answer, although raft forgets the calls in its queues when it stops.

import (
	"errors"
	"time"

	"github.com/hashicorp/raft"

	"yakt/records"
)

const (
	// stopTimeout is how long a leader that stops waits for a silent majority. raft itself waits for
	// LeaderTimeout, which may be minutes.
	stopTimeout = 5 * time.Second
	// majoritySilentAfter is the time without a response after which that majority counts as silent.
	majoritySilentAfter = stopTimeout / 2

	// nextLeaderAckTimeout is how long a node that has resigned keeps running to get an entry of the next leader,
	// in addition to that leader's distance.
	nextLeaderAckTimeout = leaderContactWindow / 2
	// nextLeaderPollInterval is how often it looks whether it has acknowledged one.
	nextLeaderPollInterval = time.Millisecond
)

// Close transfers leadership if another voter can take it, settles all proposals, stops raft and
// closes the directory. Call nothing after it.
func (l *Log) Close() error {
	l.closeOnce.Do(func() { l.closeErr = l.stopInOrder() })
	return l.closeErr
}

// stopInOrder does the work of Close.
func (l *Log) stopInOrder() error {
	watchdog := time.AfterFunc(stopTimeout, l.abandonWithoutMajority)
	defer watchdog.Stop()

	l.resign()
	l.awaitAckToNextLeader()

	// raft forgets its queues when it stops, and a caller would wait forever. So all proposals
	// are settled first.
	l.proposals.close()

	// The log's own goroutines are told to end. raft still runs, so the calls that they have made get their answers.
	close(l.closing)
	l.cancel(ErrClosed)
	l.awaitPendingFutures()
	l.abortWaits()
	l.running.Wait()
	l.wakeWaiters()

	// The stored commit index tells the next start which entries no leader may replace.
	raftErr := l.closeRaft()
	syncErr := l.store.SyncCommitted()
	directoryErr := l.closeDirectory()
	return errors.Join(raftErr, syncErr, directoryErr)
}

// Resign lets another voter lead, if one can. It returns when the next leader is known, or the
// transfer has failed. Close does it too; a server calls it before it stops serving requests.
func (l *Log) Resign() {
	watchdog := time.AfterFunc(stopTimeout, l.abandonWithoutMajority)
	defer watchdog.Stop()

	l.resign()
}

// resign lets another voter lead. After the last entry of a rollback to Apache's controllers there is nothing to
// lead, so the leader only stays until the followers that answer have that entry.
func (l *Log) resign() {
	rollbackIndex := l.rollback.index.Load()
	if rollbackIndex != 0 {
		l.lingerAfterRollback(rollbackIndex)
		return
	}

	// After Resign, Close gets here as a follower, and must still wait for the next leader.
	if _, leads := l.Leading(); leads {
		l.resigned.Store(true)
	}
	l.quorum.Resign()
}

// awaitAckToNextLeader lets a node that has resigned stay until it has acknowledged an entry of the next leader.
// The node may come back at another address. A leader then admits it only if it knows how far the node's log was,
// because an outdated copy of the directory has the same ids
// (docs/design/raft-quorum.md#a-member-is-its-id-its-directory-and-its-address).
func (l *Log) awaitAckToNextLeader() {
	// storedAt is when this node was first seen to have an entry of the next leader.
	var storedAt time.Time

	start := time.Now()
	for l.resigned.Load() && time.Since(start) < nextLeaderAckTimeout+l.leaderRequestDelay() {
		_, lastTerm := localNode{l}.LastEntry()
		leader, epoch := l.Leader()

		switch {
		case leader < 0, leader == l.self.ID:
			return // No other leader is known.
		case lastTerm != uint64(epoch):
			// No entry of that leader has arrived yet.
		case storedAt.IsZero():
			storedAt = time.Now()
		case l.raft.LastContact().After(storedAt):
			return // The leader's next request shows that the acknowledgment has left.
		}

		<-time.After(nextLeaderPollInterval)
	}
}

// leaderRequestDelay returns the time that the network adds to the leader's first request, which needs a new connection.
func (l *Log) leaderRequestDelay() time.Duration {
	_, leader := l.raft.LeaderWithID()
	return l.transport.RequestDelay(l.transport.Address(leader))
}

// abandonWithoutMajority ends the waits of a leader that cannot commit, so that it can stop. A slow disk is no reason.
func (l *Log) abandonWithoutMajority() {
	// With a short timeout, raft steps down in time and answers all futures. But a voter that installs a snapshot keeps
	// this leader in office, although it stores no entry, perhaps for minutes.
	stepsDownInTime := l.config.LeaderTimeout <= stopTimeout && len(l.SnapshotTransfers()) == 0
	isAlone := !stepsDownInTime && !l.majorityStoresEntries()

	// A voter with a full disk keeps this leader in office too: it answers heartbeats, and refuses entries until it has room.
	_, leads := l.Leading()
	if leads && (isAlone || l.contacts.MajorityLacksRoom()) {
		l.abortWaits()
	}
}

// majorityStoresEntries reports whether a majority of the voters has answered lately, other than during a snapshot.
func (l *Log) majorityStoresEntries() bool {
	voters, working := 0, 0
	l.Progress(func(_ int32, _ records.UUID, voter bool, _ int64, answered, _ time.Time) {
		if !voter {
			return
		}
		voters++
		if time.Since(answered) < majoritySilentAfter {
			working++
		}
	})
	return working > voters/2
}

// fail stops the log for good, and calls Config.Fatal unless files are lost. It is called for the first failed write,
// damaged entry or lost file, or for an entry which shows that the quorum has another log. raft stops there.
func (l *Log) fail(err error) {
	l.abortWaits()
	l.cancel(ErrClosed)
	l.shutdown()
	l.failOnce.Do(func() { go l.endUnlessFilesLost(err) })
}

// abortWaits ends all present and later waits for raft with ErrClosed.
func (l *Log) abortWaits() {
	l.abortWaitsOnce.Do(func() { close(l.waitsAborted) })
}

// shutdown tells raft to stop, and returns a future that waits for that. raft returns such a future only from its
// first Shutdown, so it is kept.
func (l *Log) shutdown() raft.Future {
	l.shutdownOnce.Do(func() { l.shutdownFuture = l.raft.Shutdown() })
	return l.shutdownFuture
}

// stopped reports whether raft takes nothing more.
func (l *Log) stopped() bool {
	select {
	case <-l.waitsAborted:
		return true
	case <-l.closing:
		return true
	default:
		return false
	}
}

// closeRaft stops raft and ends all connections, as far as Open has got with them.
func (l *Log) closeRaft() error {
	var err error
	if l.raft != nil {
		stopped := l.shutdown()
		// raft waits for a snapshot that it sends or receives, which can take minutes. Only the end of the connection stops that.
		l.transport.Close()
		err = stopped.Error()
	}

	// The transport closes the connections, and those close the listener. So only the outermost one is closed here.
	switch {
	case l.transport != nil:
		return errors.Join(err, l.transport.Close())
	case l.conns != nil:
		return l.conns.Close()
	default:
		return l.config.closeListener()
	}
}

// closeDirectory closes the database and unlocks the directory, as far as Open has got with them.
func (l *Log) closeDirectory() error {
	var err error
	if l.store != nil {
		err = l.store.Close()
	}
	if l.lock != nil {
		err = errors.Join(err, l.lock.Close())
	}
	return err
}
