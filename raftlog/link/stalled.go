package link

// This file works around hashicorp/raft 1.8.0 (raft.go, installSnapshot). Delete it when raft reads
// a snapshot with a deadline or beside its main goroutine.
//
// raft's main goroutine reads a snapshot from the connection without a deadline. If the leader is
// paused or cut off in the middle, the follower does not vote until TCP gives up. A quorum of three
// could then elect no leader. So this file watches the reads, and closes the leader's connections
// if no data arrives within the timeout for a silent leader.

import (
	"io"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// stallTicks is the number of ticks in a row that must find the same read blocked. It counts ticks
// and not time, because after a pause of this process all others seem silent.
const stallTicks = 8

// A watchedReader is a reader whose progress another goroutine can see.
type watchedReader struct {
	io.Reader
	// readsBegun counts the calls of Read.
	readsBegun atomic.Int64
	// isReading is set during a call of Read. Between two calls, raft does not wait for the leader.
	isReading atomic.Bool
}

// Read implements io.Reader.
func (r *watchedReader) Read(p []byte) (int, error) {
	r.readsBegun.Add(1)
	r.isReading.Store(true)
	defer r.isReading.Store(false)
	return r.Reader.Read(p)
}

// waitForStall returns true once one read has blocked for as long as a timeout, or false when done is closed.
func (r *watchedReader) waitForStall(timeout time.Duration, done <-chan struct{}) bool {
	ticker := time.NewTicker(timeout / stallTicks)
	defer ticker.Stop()

	var readsAtLastTick int64
	blockedTicks := 0
	for blockedTicks < stallTicks {
		select {
		case <-ticker.C:
		case <-done:
			return false
		}

		reads := r.readsBegun.Load()
		sameReadBlocks := reads == readsAtLastTick && r.isReading.Load()
		if sameReadBlocks {
			blockedTicks++
		} else {
			blockedTicks = 0
		}
		readsAtLastTick = reads
	}
	return true
}

// watchSnapshotTransfer replaces the reader of an InstallSnapshot by one that is watched. It does nothing for any other
// request. The caller calls end once raft has answered.
func (t *Transport) watchSnapshotTransfer(rpc *raft.RPC) (end func()) {
	req, ok := rpc.Command.(*raft.InstallSnapshotRequest)
	if !ok {
		return func() {}
	}

	reader := &watchedReader{Reader: rpc.Reader}
	rpc.Reader = reader

	done := make(chan struct{})
	t.goroutines.Go(func() {
		stalled := reader.waitForStall(t.leaderTimeout, done)
		if !stalled {
			return
		}

		leader := raft.ServerID(req.ID)
		t.logger.Warn("raftlog: snapshot stalled; closing the leader's connections, so that the leader sends the snapshot again",
			"leader", string(leader))
		t.conns.closeIf(func(c *conn) bool { return c.caller == leader })
	})
	return func() { close(done) }
}
