package link

// This file tells the followers of a commit at once. raft does so only with its next entries, or after 50 to 100 ms
// without any. Until then a client would not find its change at a standby.
//
// A commit notice is the empty AppendEntries that raft would send after that time, so each release understands it. It
// follows the entries in the follower's pipeline, and names the last of them both as its previous entry and as the
// commit index. A follower refuses it unless it has that entry, and with it the leader's log up to there. So it never
// commits an entry that the leader does not have. See docs/design/clients.md#standbys-are-told-of-a-commit.

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// busyInterval is the time from a commit to the next entries below which a leader counts as busy. Its next notice then waits
// for as long, because entries will probably follow as soon again, and carry the commit index for free. The time that a commit
// takes does not count: it is longest when the controllers are short of CPU, and can least afford further requests.
const busyInterval = 2 * time.Millisecond

// commitNotices decides when each pipeline sends a notice. Its lock is never held while a request is sent, so a
// follower that hangs delays neither a commit nor the notices to the others.
type commitNotices struct {
	mu sync.Mutex
	// commitIndex is the last entry that this node knows to be committed.
	commitIndex uint64
	// committedAt is when it has learned that.
	committedAt time.Time
	// sentAt is when a request last named an entry that was not committed yet.
	sentAt time.Time
	// delay is how long a notice of the latest commit waits.
	delay time.Duration
	// pending has a notice for each pipeline whose follower has not been told that the last entry in it is committed.
	pending map[*pipeline]*raft.AppendEntriesRequest
}

// AnnounceCommit tells the followers that all entries up to an index are committed. It does not wait for them, and
// sends nothing unless this node leads.
func (t *Transport) AnnounceCommit(index uint64) {
	n := &t.notices
	n.mu.Lock()
	defer n.mu.Unlock()

	n.delay = 0
	if n.sentAt.Sub(n.committedAt) < busyInterval {
		n.delay = busyInterval
	}
	n.commitIndex = index
	n.committedAt = time.Now()

	for p := range n.pending {
		if n.isDue(p) {
			p.noticeTimer.Reset(n.delay)
		}
	}
}

// recordRequest takes a request that leaves in a pipeline. It replaces the pipeline's notice by one that follows it.
func (n *commitNotices) recordRequest(p *pipeline, req *raft.AppendEntriesRequest) {
	notice := noticeAfter(req)
	n.mu.Lock()
	defer n.mu.Unlock()

	requestTellsAll := req.LeaderCommitIndex >= notice.LeaderCommitIndex
	if requestTellsAll {
		delete(n.pending, p)
		return
	}

	if notice.LeaderCommitIndex > n.commitIndex {
		n.sentAt = time.Now()
	}

	n.pending[p] = notice
	// Other followers may have made a majority while the request waited for this one.
	if n.isDue(p) {
		p.noticeTimer.Reset(n.delay)
	}
}

// noticeAfter returns the notice that the last entry which a request names is committed.
func noticeAfter(req *raft.AppendEntriesRequest) *raft.AppendEntriesRequest {
	notice := emptyRequestAfter(req)
	notice.LeaderCommitIndex = notice.PrevLogEntry
	return notice
}

// isDue reports whether a pipeline has a notice of exactly the latest commit. The caller holds the lock.
//
// A notice of a later entry is not true yet. One of an earlier entry is needless: raft has more entries to send, and
// they carry the commit index.
func (n *commitNotices) isDue(p *pipeline) bool {
	notice, isPending := n.pending[p]
	return isPending && notice.LeaderCommitIndex == n.commitIndex
}

// takeDue removes the notice of a pipeline and returns it. It returns nil if none is due.
func (n *commitNotices) takeDue(p *pipeline) *raft.AppendEntriesRequest {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.isDue(p) {
		return nil
	}

	notice := n.pending[p]
	delete(n.pending, p)
	return notice
}

// forget drops the notice of a pipeline that is closed.
func (n *commitNotices) forget(p *pipeline) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.pending, p)
	p.noticeTimer.Stop()
}

// sendNotice sends the pipeline's notice, if that is still due. raft gets the response as if it had sent the request.
func (p *pipeline) sendNotice() {
	p.sending <- struct{}{}
	defer func() { <-p.sending }()

	notice := p.transport.notices.takeDue(p)
	if notice == nil {
		return
	}

	// This check must follow the look at the commit index. A deposed leader learns the commits of its successor, which
	// may have another entry at that index. A follower of the old term would then commit the entry that was replaced.
	if err := p.transport.checkMaySend(notice.Term); err != nil {
		return
	}

	// A failure closes the connection, which raft notices with its next request.
	_, _ = p.AppendPipeline.AppendEntries(notice, new(raft.AppendEntriesResponse))
}
