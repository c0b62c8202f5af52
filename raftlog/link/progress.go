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
	// Answered is when the follower's last response has arrived.
	Answered time.Time
	// CaughtUp is when the leader sent the last request whose response showed that the follower had the whole log.
	CaughtUp time.Time
	// Followed is when the leader sent the last request whose response showed that the follower accepted its term.
	Followed time.Time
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
}

// noteResponse takes a follower's response to a request that was sent at a time.
func (p *progressTracker) noteResponse(id raft.ServerID, sentAt time.Time, req *raft.AppendEntriesRequest,
	resp *raft.AppendEntriesResponse) {
	now := time.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	if req.Term < p.term {
		return
	}
	p.enterTerm(req.Term)

	progress := p.known[id]
	progress.Answered = now

	// The time of the request counts, since the follower may have voted for another node right after its response.
	// Heartbeats and entries travel apart, so responses can arrive out of order.
	acceptedTerm := resp.Term == req.Term
	if acceptedTerm && sentAt.After(progress.Followed) {
		progress.Followed = sentAt
	}

	lastSent := req.PrevLogEntry + uint64(len(req.Entries)) // This is 0 for a heartbeat, which names no entry.
	if resp.Success && lastSent > 0 {
		progress.Match = max(progress.Match, lastSent)
		if progress.Match >= p.lastIndex() {
			progress.CaughtUp = sentAt
		}
	}

	p.known[id] = progress
}

// enterTerm forgets the responses to earlier terms. Entries that matched then may have been replaced
// since. The caller holds the lock.
func (p *progressTracker) enterTerm(term uint64) {
	if term > p.term {
		p.term = term
		clear(p.known)
	}
}

// Progress returns how far a follower is. ok is false if it has not answered in this term.
func (t *Transport) Progress(id raft.ServerID) (p Progress, ok bool) {
	t.progress.mu.Lock()
	defer t.progress.mu.Unlock()
	p, ok = t.progress.known[id]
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
func (t *Transport) Confirmed() time.Time {
	// There is one time for each voter. It is zero for this node, and for a voter that has not answered.
	var followed []time.Time
	for _, server := range t.node.Servers() {
		if server.Suffrage == raft.Voter {
			progress, _ := t.Progress(server.ID)
			followed = append(followed, progress.Followed)
		}
	}

	followersNeeded := len(followed) / 2 // These make a majority together with this node.
	if followersNeeded == 0 {
		return time.Now()
	}

	latestFirst := func(a, b time.Time) int { return b.Compare(a) }
	slices.SortFunc(followed, latestFirst)
	return followed[followersNeeded-1]
}
