package link

import (
	"io"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// This file works around hashicorp/raft 1.8.0 (raft.go, installSnapshot). Delete it when raft reads
// a snapshot with a deadline or beside its main goroutine.
//
// raft's main goroutine reads a snapshot from the connection without a deadline. If the leader is
// paused or cut off in the middle, the follower does not vote until TCP gives up. A quorum of three
// could then elect no leader. So this file watches the reads, and closes the leader's connections
// if no data arrives for as long as a silent leader gets.

// stallTicks is the number of ticks in a row that must find the same read blocked. It counts ticks
// and not time, because after a pause of this process all others seem silent.
const stallTicks = 8

// watchedReader counts its reads and knows whether one is blocked.
type watchedReader struct {
	io.Reader
	reads   atomic.Int64
	reading atomic.Bool
}

// Read implements io.Reader.
func (r *watchedReader) Read(p []byte) (int, error) {
	r.reads.Add(1)
	r.reading.Store(true)
	defer r.reading.Store(false)
	return r.Reader.Read(p)
}

// watch calls stalled once if a read blocks for as long as patience. It returns when done is
// closed.
func (r *watchedReader) watch(patience time.Duration, done <-chan struct{}, stalled func()) {
	ticker := time.NewTicker(patience / stallTicks)
	defer ticker.Stop()
	var last int64
	for same := 0; same < stallTicks; {
		select {
		case <-ticker.C:
		case <-done:
			return
		}
		now := r.reads.Load()
		if now == last && r.reading.Load() {
			same++
			continue
		}
		last, same = now, 0
	}
	stalled()
}

// watchInstall watches the snapshot that comes with a request. The caller ends the watch with the
// returned function.
func (t *Transport) watchInstall(rpc *raft.RPC) (end func()) {
	req, ok := rpc.Command.(*raft.InstallSnapshotRequest)
	if !ok {
		return func() {}
	}
	r := &watchedReader{Reader: rpc.Reader}
	rpc.Reader = r
	done := make(chan struct{})
	t.stopped.Go(func() {
		r.watch(t.leaderTimeout, done, func() {
			t.logger.Warn("raftlog: snapshot stalled; closing the leader's connections", "leader", string(req.ID))
			t.conns.closeIf(func(c *conn) bool { return c.peer == raft.ServerID(req.ID) })
		})
	})
	return func() { close(done) }
}
