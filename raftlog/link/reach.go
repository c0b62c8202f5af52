package link

// This file works around hashicorp/raft 1.8.0 (replication.go, backoff in replicateTo). Delete it
// when raft resumes replication with the first heartbeat that a follower answers.
//
// After each failed attempt to send entries, raft waits longer, up to ten seconds, and nothing ends the wait early.
// In a rolling restart that can cost the majority: one node is back but lacks entries while the
// next one stops. Heartbeats pause for half an election timeout at most. So replication to a
// follower that missed the last heartbeat does not fail. It blocks here until the follower answers
// one.

import (
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// blockedCheckInterval is how often a blocked request checks that this node still leads, and that the follower is
// still a member.
const blockedCheckInterval = 100 * time.Millisecond

// errNotMember ends the wait for a follower that has been removed.
var errNotMember = errors.New("raftlog: that follower has been removed from the quorum")

// unreachableFollowers knows the followers that did not answer the last heartbeat.
type unreachableFollowers struct {
	mu sync.Mutex
	// recovered has a channel for each of those followers. It is closed and removed when the follower answers again.
	recovered map[raft.ServerID]chan struct{}
}

// recordOutcome takes the outcome of a request. A failed heartbeat makes a follower unreachable, and any response
// ends that.
func (u *unreachableFollowers) recordOutcome(id raft.ServerID, req *raft.AppendEntriesRequest, err error) {
	u.mu.Lock()
	defer u.mu.Unlock()

	recovered, wasUnreachable := u.recovered[id]
	switch {
	case err == nil && wasUnreachable:
		close(recovered)
		delete(u.recovered, id)
	case err != nil && !wasUnreachable && isHeartbeat(req):
		u.recovered[id] = make(chan struct{})
	}
}

// recovery returns a channel that is closed when an unreachable follower answers again. It returns nil for
// other followers.
func (u *unreachableFollowers) recovery(id raft.ServerID) chan struct{} {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.recovered[id]
}

// waitUntilMaySendTo blocks while a follower is unreachable. It returns an error as soon as this node may not send as
// the leader of the term, and if the unreachable follower is no longer a member. After a wait, raft's request may be stale.
func (t *Transport) waitUntilMaySendTo(id raft.ServerID, term uint64) (hasWaited bool, _ error) {
	recovered := t.unreachable.recovery(id)
	if recovered == nil {
		return false, t.checkMaySend(term)
	}

	ticker := time.NewTicker(blockedCheckInterval)
	defer ticker.Stop()
	for {
		if err := t.checkMaySend(term); err != nil {
			return true, err
		}
		if !t.isMember(id) {
			return true, errNotMember
		}

		select {
		case <-recovered:
			return true, t.checkMaySend(term)
		case <-ticker.C:
		case <-t.done:
			return true, errClosed
		}
	}
}

// isMember reports whether raft's newest configuration has a server.
func (t *Transport) isMember(id raft.ServerID) bool {
	return slices.ContainsFunc(t.node.Servers(), func(server raft.Server) bool { return server.ID == id })
}
