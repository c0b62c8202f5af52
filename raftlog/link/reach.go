package link

import (
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// This file works around hashicorp/raft 1.8.0 (replication.go, backoff in replicateTo). Delete it
// when raft resumes replication with the first heartbeat that a follower answers.
//
// After each failed attempt raft waits longer, up to ten seconds, and nothing ends the wait early.
// In a rolling restart that can cost the majority: one node is back but lacks entries while the
// next one stops. Heartbeats pause for half an election timeout at most. So replication to a
// follower that missed the last heartbeat does not fail. It blocks here until the follower answers
// one.

// reachPause is how often a blocked request checks that this node still leads.
const reachPause = 100 * time.Millisecond

var errNotMember = errors.New("raftlog: not a member of the quorum anymore")

// reach knows the followers that did not answer the last heartbeat.
type reach struct {
	mu     sync.Mutex
	silent map[raft.ServerID]chan struct{} // closed when the follower answers
}

// note stores the outcome of a request.
func (r *reach) note(id raft.ServerID, req *raft.AppendEntriesRequest, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	answers, silent := r.silent[id]
	switch {
	case err == nil && silent:
		close(answers)
		delete(r.silent, id)
	case err != nil && !silent && isHeartbeat(req):
		r.silent[id] = make(chan struct{})
	}
}

// answering returns a channel that is closed when a silent follower answers. It returns nil for
// other followers.
func (r *reach) answering(id raft.ServerID) chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.silent[id]
}

// maySendTo waits until the follower can be reached and then returns maySend. It does not wait for
// a removed member.
func (t *Transport) maySendTo(id raft.ServerID, term uint64) error {
	answers := t.reach.answering(id)
	if answers == nil {
		return t.maySend(term)
	}
	tick := time.NewTicker(reachPause)
	defer tick.Stop()
	for {
		if err := t.maySend(term); err != nil {
			return err
		}
		if !t.isMember(id) {
			return errNotMember
		}
		select {
		case <-answers:
			return t.maySend(term)
		case <-tick.C:
		case <-t.done:
			return errClosed
		}
	}
}

func (t *Transport) isMember(id raft.ServerID) bool {
	return slices.ContainsFunc(t.node.Servers(), func(s raft.Server) bool { return s.ID == id })
}

// isHeartbeat reports whether raft sends a request only to be heard.
func isHeartbeat(req *raft.AppendEntriesRequest) bool {
	return req.PrevLogEntry == 0 && req.PrevLogTerm == 0 && len(req.Entries) == 0 && req.LeaderCommitIndex == 0
}
