package link

import (
	"time"

	"github.com/hashicorp/raft"
)

// raft asks for votes only after two synced writes. On a slow disk that takes longer than a turn, so
// the next voter would stand too, and split the vote. A candidate therefore announces itself with a
// request for a pre-vote, which needs no write. Nobody waits for the answer.

// candidacy is a request for a vote or a pre-vote.
type candidacy struct {
	term   uint64
	behind bool // its log is older than this node's
	at     time.Time
}

// announceCandidacy tells the other voters that this node stands to replace the leader of an epoch.
func (t *Transport) announceCandidacy(leader raft.ServerID, epoch int32) {
	req := t.preVote(epoch)
	for _, s := range t.node.Servers() {
		if s.Suffrage != raft.Voter || s.ID == leader || s.ID == t.node.ID() {
			continue
		}
		t.stopped.Go(func() {
			if !t.pause(turn / 4) {
				return
			}
			if _, won := t.node.Leading(); !won { // as it has with a quick disk
				_ = t.deliver(s.ID, func() error {
					return t.inner.RequestPreVote(s.ID, s.Address, req, new(raft.RequestPreVoteResponse))
				})
			}
		})
	}
}

// noteCandidate takes each request before raft does, which may be busy with its disk.
func (t *Transport) noteCandidate(request any) {
	switch req := request.(type) {
	case *raft.RequestVoteRequest:
		t.candidate.Store(&candidacy{req.Term, !t.isAtMost(req.LastLogIndex, req.LastLogTerm), time.Now()})
	case *raft.RequestPreVoteRequest:
		t.candidate.Store(&candidacy{req.Term, !t.isAtMost(req.LastLogIndex, req.LastLogTerm), time.Now()})
	}
}

// yields reports whether this node leaves the election after an epoch to a voter that has stood since
// a time. It does not yield to one with an older log. But that one votes for itself in the next term,
// so yields waits for that term, and this node stands in the one after it.
func (t *Transport) yields(epoch int32, since time.Time) bool {
	c := t.candidate.Load()
	if c == nil || c.term <= uint64(epoch) || c.at.Before(since) {
		return false
	}
	for c.behind && t.node.Term() < c.term && time.Since(c.at) < t.leaderTimeout {
		if !t.pause(probePause) {
			return true
		}
	}
	return !c.behind
}
