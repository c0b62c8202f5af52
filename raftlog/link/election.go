package link

// All voters notice at about the same time that their leader is gone (detector.go, silence.go). If two of them stood,
// they would split the vote, and the quorum would wait for raft's timeout. No fixed head start prevents that on every
// network and disk. So each voter first polls the others with a pre-vote, which writes nothing and changes no term.
// Only the best candidate stands: the voter with the newest log, and of equal logs the one with the lowest id.
//
// An epoch is the term of a leader. See docs/design/raft-quorum.md#a-lost-leader-is-replaced-quickly.

import (
	"time"

	"github.com/hashicorp/raft"
)

const (
	// answerGrace is how long a poll that has its majority, or a better candidate, waits for the other voters,
	// in addition to their distance.
	answerGrace = 200 * time.Millisecond
	// firstPollBackoff is the pause before a voter that still follows the leader is asked again. It doubles each time.
	firstPollBackoff = 2 * time.Millisecond

	// headStart is how long a voter leaves the election to each better candidate. That one may be unable to stand.
	headStart = time.Second
	// termPollInterval is how often the voter looks meanwhile whether the election has begun.
	termPollInterval = 20 * time.Millisecond

	// candidacyTime is how long a candidate keeps other voters from standing. raft asks for votes only after up to
	// three synced writes, and a disk counts as hung once a write takes a second.
	candidacyTime = 3 * time.Second
)

// An answer is what a poll has shown about one voter.
type answer int

const (
	// abstains means that the voter is unreachable, or still follows the leader.
	abstains answer = iota
	// grants means that it would vote for this node.
	grants
	// goesFirst means that it is a better candidate, or that an election has begun.
	goesFirst
)

// A tieRule says who is the better of two candidates with equal logs.
type tieRule int

const (
	lowerIDFirst tieRule = iota
	thisNodeFirst
)

// A poll sums up the answers of the other voters.
type poll struct {
	// hasMajority is set if a majority would elect this node.
	hasMajority bool
	// betterCandidates counts the voters that go first.
	betterCandidates int
}

// awaitOwnTurn returns the poll by which this node decides whether to replace the leader of an epoch. If there are
// better candidates, it gives them a head start and polls again. isOwnTurn is false if the election is another voter's.
func (t *Transport) awaitOwnTurn(leader raft.ServerID, epoch int32) (result poll, isOwnTurn bool) {
	if !t.MayStand() {
		return poll{}, false
	}

	result = t.pollVoters(leader, epoch, lowerIDFirst)
	if result.betterCandidates > 0 {
		if !t.termStays(epoch, time.Duration(result.betterCandidates)*headStart) {
			return result, false
		}
		result = t.pollVoters(leader, epoch, thisNodeFirst)
	}

	// A new term would depose a voter that has stood or won meanwhile.
	return result, result.betterCandidates == 0 && t.node.Term() == uint64(epoch)
}

// A candidacy is this node's own attempt to become the leader.
type candidacy struct {
	// after is the epoch of the last leader that this node knew then.
	after int32
	began time.Time
}

// stand makes raft stand for election, and keeps other voters from doing so meanwhile.
func (t *Transport) stand() {
	t.recordCandidacy()
	t.Elect()
}

// standAfter is stand for a node that may have lost an election up to a term, and would still be its candidate.
func (t *Transport) standAfter(term uint64) {
	t.recordCandidacy()
	t.becomeFollower(term + 1)
	t.Elect()
}

func (t *Transport) recordCandidacy() {
	_, epoch := t.node.LastLeader()
	t.latestCandidacy.Store(&candidacy{after: epoch, began: time.Now()})
}

// knowsLeaderAfter reports whether this node leads, or has learned of another leader than that of an epoch.
func (t *Transport) knowsLeaderAfter(epoch int32) bool {
	_, latestEpoch := t.node.LastLeader()
	_, leads := t.node.Leading()
	return leads || latestEpoch != epoch
}

// hasStoodAfter reports whether this node has stood to replace the leader of an epoch.
func (t *Transport) hasStoodAfter(epoch int32) bool {
	latest := t.latestCandidacy.Load()
	return latest != nil && latest.after >= epoch
}

// isCandidate reports whether this node has just stood, and knows of no winner yet.
func (t *Transport) isCandidate() bool {
	_, epoch := t.node.LastLeader()
	return t.hasStoodAfter(epoch) && time.Since(t.latestCandidacy.Load().began) < candidacyTime
}

// MayStand reports whether this node is a voter, and has not been told of its removal.
func (t *Transport) MayStand() bool {
	for _, server := range t.node.Servers() {
		if server.ID == t.node.ID() {
			return server.Suffrage == raft.Voter && !t.node.Removed()
		}
	}
	return false
}

// termStays waits for a time, and reports whether no election has followed an epoch. It returns as soon as one has.
func (t *Transport) termStays(epoch int32, wait time.Duration) bool {
	for waited := time.Duration(0); waited < wait; waited += termPollInterval {
		if t.node.Term() != uint64(epoch) || !t.sleep(termPollInterval) {
			return false
		}
	}
	return true
}

// pollVoters asks all other voters except a leader for their pre-votes in the term after an epoch.
func (t *Transport) pollVoters(leader raft.ServerID, epoch int32, ties tieRule) poll {
	var others []raft.Server
	numVoters := 0
	for _, server := range t.node.Servers() {
		if server.Suffrage != raft.Voter {
			continue
		}
		numVoters++
		if server.ID != leader && server.ID != t.node.ID() {
			others = append(others, server)
		}
	}

	grantedBefore := t.preVotesGranted.Load()
	answers := make(chan answer, len(others)) // There is room for all, since the late ones are not read.
	var distance time.Duration
	for _, voter := range others {
		distance = max(distance, t.RequestDelay(t.Address(voter.ID)))
		req := t.preVoteRequest(epoch, voter.ID, ties)
		t.goroutines.Go(func() { answers <- t.askForPreVote(voter, req) })
	}

	grantsNeeded := numVoters / 2 // These make a majority together with this node.
	result := t.collectAnswers(answers, len(others), grantsNeeded, distance)

	// A candidate that this node has just supported may be one whose own answer has not arrived.
	if t.preVotesGranted.Load() != grantedBefore {
		result.betterCandidates = max(result.betterCandidates, 1)
	}
	return result
}

// preVoteRequest returns the request of this node for the pre-vote of a voter, in the term after an epoch.
func (t *Transport) preVoteRequest(epoch int32, voter raft.ServerID, ties tieRule) *raft.RequestPreVoteRequest {
	lastIndex, lastTerm := t.node.LastEntry()

	// raft of any release refuses a candidate whose log is shorter. So a voter that wins a tie is told of one entry less.
	if ties == lowerIDFirst && voter < t.node.ID() && lastIndex > 0 {
		lastIndex--
	}
	return &raft.RequestPreVoteRequest{
		RPCHeader:    t.rpcHeader(),
		Term:         uint64(epoch) + 1,
		LastLogIndex: lastIndex,
		LastLogTerm:  lastTerm,
	}
}

// askForPreVote returns the answer of one voter. If that still follows the leader, it may be about to notice the
// failure too, and is asked again.
func (t *Transport) askForPreVote(voter raft.Server, req *raft.RequestPreVoteRequest) answer {
	for backoff := firstPollBackoff; ; backoff *= 2 {
		var resp raft.RequestPreVoteResponse
		err := t.RequestPreVote(voter.ID, voter.Address, req, &resp)
		switch {
		case err != nil:
			return abstains
		case resp.Granted:
			return grants
		case resp.Term >= req.Term: // A voter that follows the leader responds with the leader's term.
			return goesFirst
		}

		// An election may have been won meanwhile. Another request could then close the new leader's connections.
		if backoff > answerGrace || !t.sleep(backoff) || t.node.Term() >= req.Term {
			return abstains
		}
	}
}

// collectAnswers reads the answers to some pending requests, of which the slowest usually takes the time distance.
//
// A majority alone does not end the poll: among five voters, two candidates can each have one. But a lost machine
// must not delay the election for long.
func (t *Transport) collectAnswers(answers <-chan answer, pending, grantsNeeded int, distance time.Duration) poll {
	graceEnd := time.After(distance + answerGrace)
	timeout := time.After(distance + t.leaderTimeout/2)

	var result poll
	granted := 0
	graceIsOver := false
	for {
		result.hasMajority = granted >= grantsNeeded
		hasOutcome := result.hasMajority || result.betterCandidates > 0
		if pending == 0 || (hasOutcome && graceIsOver) {
			return result
		}

		select {
		case received := <-answers:
			pending--
			switch received {
			case grants:
				granted++
			case goesFirst:
				result.betterCandidates++
			}
		case <-graceEnd:
			graceIsOver = true
		case <-timeout:
			return result
		case <-t.done:
			return result
		}
	}
}

// answerPreVote answers a request for a pre-vote if this node is a candidate, or if raft would refuse it only because it
// still knows the leader. It reports whether it has. Any other request is left to raft.
func (t *Transport) answerPreVote(rpc raft.RPC) (answered bool) {
	req, ok := rpc.Command.(*raft.RequestPreVoteRequest)
	if !ok {
		return false
	}
	resp := &raft.RequestPreVoteResponse{RPCHeader: t.rpcHeader(), Term: req.Term}

	epoch, leaderIsGone := t.goneLeader()
	switch {
	case t.isCandidate():
		// raft would grant it. With a slow disk, the other voter would then stand before it is asked for its vote.
	case !leaderIsGone || req.Term <= uint64(epoch):
		return false
	case t.isAsNewAsOwnLog(req.LastLogIndex, req.LastLogTerm):
		resp.Granted = true
		t.preVotesGranted.Add(1)
		t.preVotedAfter.Store(epoch)
	}

	rpc.Respond(resp, nil)
	return true
}

// goneLeader reports whether this node has found the leader of the present term silent, or its process ended.
func (t *Transport) goneLeader() (epoch int32, isGone bool) {
	if _, epoch, silent := t.silentLeader(); silent {
		return epoch, true
	}

	// While a connection from the leader is open, its last entries may still change this node's log. A new connection
	// shows that a firewall has refused the probe.
	leader, epoch := t.node.LastLeader()
	hasEnded := epoch > 0 && t.endedEpoch.Load() == epoch && len(t.conns.openedBy(leader)) == 0
	return epoch, hasEnded && t.node.Term() == uint64(epoch)
}
