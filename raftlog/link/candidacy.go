package link

// After the leader's process has ended, the voters stand for election in turns (detector.go). This file keeps the
// next voter from standing while the one before it is still busy.
//
// raft asks for votes only after two synced writes. On a slow disk that takes longer than a turn, so
// the next voter would stand too, and split the vote. A candidate therefore announces itself with a
// request for a pre-vote, which needs no write. Nobody waits for the answer. An epoch is the term of a leader.

import (
	"time"

	"github.com/hashicorp/raft"
)

// announceDelay is how long a candidate waits before it announces itself. With a quick disk it has won by then.
const announceDelay = turnLength / 4

// A candidacy is what this node remembers of another one's request for a vote or a pre-vote.
type candidacy struct {
	// term is the term that the candidate wants to lead.
	term uint64
	// isBehind is set if the candidate's log is older than this node's, so that it will not get this node's vote.
	isBehind bool
	// receivedAt is when the request has arrived.
	receivedAt time.Time
}

// announceCandidacy tells the other voters that this node stands to replace the leader of an epoch. It does not wait.
func (t *Transport) announceCandidacy(leader raft.ServerID, epoch int32) {
	req := t.preVoteRequest(epoch)
	for _, server := range t.node.Servers() {
		if server.Suffrage != raft.Voter || server.ID == leader || server.ID == t.node.ID() {
			continue
		}
		t.goroutines.Go(func() { t.announceUnlessElected(server, req) })
	}
}

// announceUnlessElected sends a voter the request for a pre-vote after announceDelay, unless this node leads by then.
func (t *Transport) announceUnlessElected(voter raft.Server, req *raft.RequestPreVoteRequest) {
	if !t.sleep(announceDelay) {
		return
	}
	if _, leads := t.node.Leading(); leads {
		return
	}

	// The voter only has to see the request, so neither its response nor a failure matters.
	_ = t.sendWithRetries(voter.ID, func() error {
		return t.inner.RequestPreVote(voter.ID, voter.Address, req, new(raft.RequestPreVoteResponse))
	})
}

// noteCandidacy remembers a request for a vote or a pre-vote. It gets each request before raft does, which may be
// busy with its disk.
func (t *Transport) noteCandidacy(request any) {
	switch req := request.(type) {
	case *raft.RequestVoteRequest:
		t.storeCandidacy(req.Term, req.LastLogIndex, req.LastLogTerm)
	case *raft.RequestPreVoteRequest:
		t.storeCandidacy(req.Term, req.LastLogIndex, req.LastLogTerm)
	}
}

// storeCandidacy remembers a candidate for a term, whose log ends with the entry of lastIndex and lastTerm.
func (t *Transport) storeCandidacy(term, lastIndex, lastTerm uint64) {
	isBehind := !t.isAsNewAsOwnLog(lastIndex, lastTerm)
	t.latestCandidacy.Store(&candidacy{term: term, isBehind: isBehind, receivedAt: time.Now()})
}

// yieldToEarlierCandidate reports whether this node leaves the election after an epoch to a voter that has stood since
// a time. It may wait before it returns false. After Close, it gives up that wait and returns true.
func (t *Transport) yieldToEarlierCandidate(epoch int32, since time.Time) bool {
	other := t.latestCandidacy.Load()
	if other == nil {
		return false
	}
	isForThisElection := other.term > uint64(epoch) && !other.receivedAt.Before(since)
	if !isForThisElection {
		return false
	}
	if !other.isBehind {
		return true
	}

	// This node does not yield to a candidate with an older log. But that one votes for itself in the next term, so
	// its vote is lost to this node there. This node waits until that term has begun, and stands in the one after it.
	for t.node.Term() < other.term && time.Since(other.receivedAt) < t.leaderTimeout {
		if !t.sleep(probeInterval) {
			return true
		}
	}
	return false
}
