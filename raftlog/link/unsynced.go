package link

// raft sends new entries only after the leader has synced them, so a commit would wait for two fsyncs in a row. This file
// sends them during the leader's write, so that the followers write at the same time (Ongaro's thesis, 10.2.1).
//
//	leader     ── offer ── write, fsync ────── raft's own request is dropped ──┐
//	follower        └── request ── write, fsync ── response ───────────────────┴── raft counts it
//
// The requests are the same as raft's, so followers of any release accept them. Two rules keep this safe:
//
//   - A response waits until the leader has synced the entries too. So a leader has every entry that it has committed, even
//     after a crash. The checks for reset and cloned disks compare only committed and acknowledged entries, and rely on that.
//   - A leader never gives an index to a second entry in one term. A failed write ends its store, and a restart its term.

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// slowWrite is the time after which a write has kept the followers' responses back for long. It is the shortest interval of
// raft's empty requests.
const slowWrite = 50 * time.Millisecond

// An unsyncedWrite is the leader's write of some entries, while it is under way.
type unsyncedWrite struct {
	entries []*raft.Log
	begunAt time.Time
	// commitIndex is raft's. It cannot change during the write, which raft's main goroutine makes.
	commitIndex uint64
	// synced is closed when the write has succeeded.
	synced chan struct{}
}

// leaderWrites shows the pipelines what the leader is writing. raft makes one write at a time.
type leaderWrites struct {
	mu sync.Mutex
	// current is nil between two writes.
	current *unsyncedWrite
	// begun is closed and replaced when a write begins.
	begun chan struct{}
}

// OfferEntries lets the pipelines send entries that this leader is about to write. It does not wait for them. The caller calls
// synced after the write, and only if that has succeeded.
func (t *Transport) OfferEntries(entries []*raft.Log, commitIndex uint64) (synced func()) {
	write := &unsyncedWrite{entries: entries, begunAt: time.Now(), commitIndex: commitIndex, synced: make(chan struct{})}
	w := &t.writes
	w.mu.Lock()
	defer w.mu.Unlock()
	w.current = write
	close(w.begun)
	w.begun = make(chan struct{})

	return func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.current = nil
		close(write.synced)
	}
}

// underWay returns the current write, or nil.
func (w *leaderWrites) underWay() *unsyncedWrite {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.current
}

// nextBegun returns a channel that is closed when the next write begins.
func (w *leaderWrites) nextBegun() <-chan struct{} {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.begun
}

// followWrites sends the entries of each write that begins, until Close.
func (p *pipeline) followWrites() {
	for {
		begun := p.transport.writes.nextBegun()
		p.sending <- struct{}{}
		p.sendUnsynced()
		<-p.sending

		select {
		case <-begun:
		case <-p.done:
			return
		}
	}
}

// sendUnsynced sends the entries that the leader is writing, if they directly follow the pipeline's last request. A follower
// that is further behind gets them from raft, in fewer and larger requests. The caller holds the pipeline's token.
func (p *pipeline) sendUnsynced() {
	write := p.transport.writes.underWay()
	if write == nil || p.next == nil || write.entries[0].Index != p.next.PrevLogEntry+1 {
		return
	}
	// The pipeline of an earlier term must not send the entries of a later one. So this follows the look at the write.
	if err := p.transport.checkMaySend(p.next.Term); err != nil {
		return
	}

	req := *p.next
	req.Entries = write.entries
	req.LeaderCommitIndex = write.commitIndex
	// A failure closes the connection, which raft notices with its own request for these entries.
	_, _ = p.send(&req, new(raft.AppendEntriesResponse))
}

// unsentPart returns a request of raft without the entries that sendUnsynced has sent, or nil if it has sent all of them. A large
// entry would otherwise cross a slow link twice. The caller holds the pipeline's token.
func (p *pipeline) unsentPart(req *raft.AppendEntriesRequest) *raft.AppendEntriesRequest {
	if p.next == nil || req.PrevLogEntry >= p.next.PrevLogEntry {
		return req
	}
	lastSent := p.next.PrevLogEntry
	if lastIndexOf(req) <= lastSent {
		return nil
	}

	rest := *req
	rest.PrevLogEntry = lastSent
	rest.PrevLogTerm = p.next.PrevLogTerm
	rest.Entries = req.Entries[lastSent-req.PrevLogEntry:]
	return &rest
}

// awaitOwnSync waits until the leader has synced the entries that a request names. It returns false after Close.
func (p *pipeline) awaitOwnSync(req *raft.AppendEntriesRequest) bool {
	write := p.transport.writes.underWay()
	if write == nil || lastIndexOf(req) < write.entries[0].Index {
		return true
	}

	select {
	case <-write.synced:
		return true
	case <-p.done:
		return false
	}
}

// keepInTouch sends a heartbeat beside one of raft's empty requests, if the pipeline's responses wait for a slow write. raft's own
// heartbeats can be seconds apart. The leader would take a working follower for silent meanwhile, and might even replace it.
func (p *pipeline) keepInTouch(empty *raft.AppendEntriesRequest) {
	write := p.transport.writes.underWay()
	if write == nil || time.Since(write.begunAt) < slowWrite {
		return
	}

	heartbeat := *empty
	heartbeat.PrevLogEntry = 0
	heartbeat.PrevLogTerm = 0
	heartbeat.LeaderCommitIndex = 0
	// A failure leaves the follower silent, as it should.
	_ = p.transport.sendHeartbeat(p.follower.ID, p.follower.Address, &heartbeat, new(raft.AppendEntriesResponse))
}
