package link

// This file lets a leader know how far each follower is, and when a majority last followed it. It reads that from the
// responses to raft's AppendEntries, on their way to raft.

import (
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// Progress is how far a follower is, by its responses to the leader of the current term.
type Progress struct {
	// Match is the index of the last entry that the follower is known to have. It is 0 if none is known.
	Match uint64
	// Answered is when the follower's last response has arrived, except those during the installation of a snapshot.
	Answered time.Time
	// CaughtUp is when the leader sent the last request whose response showed that the follower had the whole log. It
	// is zero during the installation of a snapshot.
	CaughtUp time.Time
	// Followed is when the leader sent the last request whose response showed that the follower accepted its term.
	Followed time.Time
	// SnapshotSize is the size of the snapshot that the follower is receiving or loading, or 0. SnapshotSent is how much of
	// that the leader has sent.
	SnapshotSize, SnapshotSent int64

	// sentSnapshotIndex is the last entry of the latest snapshot that the leader has sent completely, or 0.
	sentSnapshotIndex uint64
	// refusesConnections is set if the follower's port has refused a connection since its last response.
	refusesConnections bool
}

// A progressTracker keeps the Progress of each follower.
type progressTracker struct {
	// lastIndex returns the index of the last entry of the leader's own log.
	lastIndex func() uint64

	mu sync.Mutex
	// term is the term of the requests from which all of known comes.
	term uint64
	// known has the followers that have answered in that term.
	known map[raft.ServerID]Progress
	// snapshots has the transfers of that term that are under way.
	snapshots map[raft.ServerID]*outgoingSnapshot
}

// recordResponse takes a follower's response to a request that was sent at a time.
func (p *progressTracker) recordResponse(id raft.ServerID, sentAt time.Time, req *raft.AppendEntriesRequest,
	resp *raft.AppendEntriesResponse) {
	now := time.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	if req.Term < p.term {
		return
	}
	p.enterTerm(req.Term)

	progress := p.known[id]
	progress.refusesConnections = false

	// A follower that installs a snapshot counts for the lease, because it grants no vote meanwhile. But it can neither store
	// entries nor elect a leader, so nothing else may rely on it.
	if p.snapshots[id] == nil {
		progress.Answered = now
	}

	// The time of the request counts, since the follower may have voted for another node right after its response.
	// Heartbeats and entries travel apart, so responses can arrive out of order.
	acceptedTerm := resp.Term == req.Term
	if acceptedTerm && sentAt.After(progress.Followed) {
		progress.Followed = sentAt
	}

	lastSent := lastIndexOf(req)
	if resp.Success && lastSent > 0 {
		progress.Match = max(progress.Match, lastSent)
		if progress.Match >= p.lastIndex() {
			progress.CaughtUp = sentAt
		}
	}

	p.known[id] = progress
}

// recordRefusal records that the port of a follower has refused a connection.
func (p *progressTracker) recordRefusal(id raft.ServerID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if progress, hasAnswered := p.known[id]; hasAnswered {
		progress.refusesConnections = true
		p.known[id] = progress
	}
}

// beginSnapshot records that the leader of a term sends a follower a snapshot, until end is called.
func (p *progressTracker) beginSnapshot(id raft.ServerID, term uint64, snapshot *outgoingSnapshot) (end func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.enterTerm(term)
	if term == p.term {
		p.snapshots[id] = snapshot
	}

	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.snapshots[id] != snapshot { // A later term may be sending its own by now.
			return
		}
		delete(p.snapshots, id)

		progress, hasAnswered := p.known[id]
		if hasAnswered && snapshot.stream.BytesRead() == snapshot.size {
			progress.sentSnapshotIndex = snapshot.lastIndex
			p.known[id] = progress
		}
	}
}

// enterTerm forgets the responses to earlier terms. Entries that matched then may have been replaced
// since. The caller holds the lock.
func (p *progressTracker) enterTerm(term uint64) {
	if term > p.term {
		p.term = term
		clear(p.known)
		clear(p.snapshots)
	}
}

// Progress returns how far a follower is. ok is false if it has not answered in this term.
func (t *Transport) Progress(id raft.ServerID) (p Progress, ok bool) {
	t.progress.mu.Lock()
	defer t.progress.mu.Unlock()
	p, ok = t.progress.known[id]
	if snapshot := t.progress.snapshots[id]; snapshot != nil {
		p.CaughtUp = time.Time{} // However recent that was, it must not let an operator stop another voter now.
		p.SnapshotSize = snapshot.size
		p.SnapshotSent = snapshot.stream.BytesRead()
	}
	return p, ok
}

// EnterTerm forgets the progress of followers in earlier terms.
func (t *Transport) EnterTerm(term uint64) {
	t.progress.mu.Lock()
	defer t.progress.mu.Unlock()
	t.progress.enterTerm(term)
}

// Confirmed returns the latest time at which a majority followed this node. Their responses belong
// to requests that it sent at that time or later.
//
// A follower whose port refuses connections has confirmed nothing. Either its process has ended, and the next one may vote
// at once. Or a firewall rejects the traffic between the two nodes, so that the follower takes this node's process for ended.
func (t *Transport) Confirmed() time.Time {
	// There is one time for each voter. It is zero for this node, and for a voter that has not answered.
	var followed []time.Time
	for _, server := range t.node.Servers() {
		if server.Suffrage != raft.Voter {
			continue
		}
		progress, _ := t.Progress(server.ID)
		if progress.refusesConnections {
			progress.Followed = time.Time{}
		}
		followed = append(followed, progress.Followed)
	}

	followersNeeded := len(followed) / 2 // These make a majority together with this node.
	if followersNeeded == 0 {
		return time.Now()
	}

	latestFirst := func(a, b time.Time) int { return b.Compare(a) }
	slices.SortFunc(followed, latestFirst)
	return followed[followersNeeded-1]
}
