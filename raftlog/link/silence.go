package link

// This file replaces a leader that has fallen silent, as when its machine is lost, sooner than raft would.
//
// raft looks for a silent leader only every one to two timeouts, and each voter refuses candidates
// until its own look. So the transport measures the silence itself. A voter whose leader is silent
// votes as if it had none, and asks the others for their pre-votes. It stands only if a majority
// grants them. A voter of an older release grants one only after raft's timeout.
//
// Silence is counted in ticks, and only while raft waits for a request. So a pause of this process,
// a slow disk and a long snapshot add nothing to it. An epoch is the term of a leader.
// See docs/decisions/0011-a-dead-leader-is-replaced-at-once.md.

import (
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// ticksToStand is the silence after which the first voter stands. It is the limit that WatchLeader gets.
	ticksToStand = 20
	// ticksToVote is the silence after which a voter supports a candidate. It is shorter, because the last requests
	// of a leader reach its followers at different times.
	ticksToVote = 16
	// ticksPerTurn is the head start of each voter over the next one, in the order of their ids.
	ticksPerTurn = 4
)

// leaderSilence measures the time since the last request of a leader.
type leaderSilence struct {
	// ticks counts the ticks since that request.
	ticks atomic.Int64
	// raftIsBusy is set while raft works on a request. No tick counts then.
	raftIsBusy atomic.Bool
	// skipTurn is set once this node has granted a pre-vote. It then leaves its next turn to that candidate.
	skipTurn atomic.Bool
	// ownTurn holds a token for the detector when it is this node's turn to stand.
	ownTurn chan struct{}
}

// reset ends the silence, because there is a leader.
func (s *leaderSilence) reset() {
	s.ticks.Store(0)
	s.skipTurn.Store(false)
}

// WatchLeader lets this node stand for election once a majority has not heard its leader for so
// long. Call it once, after Start.
func (t *Transport) WatchLeader(limit time.Duration) {
	tick := limit / ticksToStand
	t.goroutines.Go(func() {
		for t.sleep(tick) {
			t.countSilence()
			t.checkDelivery(tick)
		}
	})
}

// countSilence adds one tick to the leader's silence, and wakes the detector if that makes it this node's turn to stand.
func (t *Transport) countSilence() {
	if _, leads := t.node.Leading(); leads {
		t.silence.reset()
		return
	}
	if t.silence.raftIsBusy.Load() {
		return
	}

	ticks := t.silence.ticks.Add(1)
	leader, _, silent := t.silentLeader()
	if !silent || !t.isOwnTurn(leader, ticks) {
		return
	}

	skips := t.silence.skipTurn.Swap(false)
	if skips {
		return
	}
	select {
	case t.silence.ownTurn <- struct{}{}:
	default: // The detector has not taken the last token yet.
	}
}

// isOwnTurn reports whether this node stands after so many ticks of a leader's silence. The turn of the first voter
// comes after ticksToStand, and that of each further one ticksPerTurn later. All turns repeat every ticksToStand.
func (t *Transport) isOwnTurn(leader raft.ServerID, ticks int64) bool {
	votersBefore, mayStand := t.placeInTurns(leader)
	if !mayStand {
		return false
	}

	ownTicks := ticks - int64(votersBefore*ticksPerTurn)
	return ownTicks > 0 && ownTicks%ticksToStand == 0
}

// silentLeader returns the leader of the present term. silent is set if that is another node, and has not been heard
// for ticksToVote.
func (t *Transport) silentLeader() (leader raft.ServerID, epoch int32, silent bool) {
	if t.silence.ticks.Load() < ticksToVote {
		return "", 0, false
	}

	leader, epoch = t.node.LastLeader()
	isAnotherNode := epoch > 0 && leader != t.node.ID()
	if !isAnotherNode {
		return leader, epoch, false
	}

	// Once an election has begun, only raft's timeouts count: with slow disks it may take longer than any silence.
	electionHasBegun := uint64(epoch) != t.node.Term()
	return leader, epoch, !electionHasBegun
}

// collectPreVotes asks the other voters, and reports whether a majority would elect this node in place of the silent
// leader of an epoch. That must come before Elect, which skips raft's own pre-vote. Its new term would depose a leader
// that the others still hear.
func (t *Transport) collectPreVotes(leader raft.ServerID, epoch int32) bool {
	if !t.majorityGrantsPreVote(leader, epoch) {
		return false
	}

	// The leader may have been heard meanwhile, or another election may have begun.
	_, currentEpoch, silent := t.silentLeader()
	return silent && currentEpoch == epoch
}

// majorityGrantsPreVote asks all other voters except a leader for their pre-votes in the term after an epoch.
func (t *Transport) majorityGrantsPreVote(leader raft.ServerID, epoch int32) bool {
	req := t.preVoteRequest(epoch)
	servers := t.node.Servers()

	// The channel has room for all answers, since the late ones are not read.
	answers := make(chan bool, len(servers))
	voters := 0
	asked := 0
	for _, server := range servers {
		if server.Suffrage != raft.Voter {
			continue
		}
		voters++
		if server.ID == leader || server.ID == t.node.ID() {
			continue
		}

		asked++
		t.goroutines.Go(func() {
			var resp raft.RequestPreVoteResponse
			err := t.RequestPreVote(server.ID, server.Address, req, &resp)
			answers <- err == nil && resp.Granted
		})
	}

	needed := voters / 2 // These make a majority together with this node.
	return t.awaitGrants(answers, asked, needed)
}

// awaitGrants reads the answers to a number of pending requests, and reports whether as many as needed grant a
// pre-vote. It gives up as soon as too few are left, and after half of the leader timeout.
func (t *Transport) awaitGrants(answers <-chan bool, pending, needed int) bool {
	timeout := time.After(t.leaderTimeout / 2)
	for needed > 0 {
		if pending < needed {
			return false
		}

		select {
		case granted := <-answers:
			pending--
			if granted {
				needed--
			}
		case <-timeout:
			return false
		case <-t.done:
			return false
		}
	}
	return true
}

// preVoteRequest returns the request of this node for a pre-vote in the term after an epoch.
func (t *Transport) preVoteRequest(epoch int32) *raft.RequestPreVoteRequest {
	lastIndex, lastTerm := t.node.LastEntry()
	return &raft.RequestPreVoteRequest{
		RPCHeader:    t.rpcHeader(),
		Term:         uint64(epoch) + 1,
		LastLogIndex: lastIndex,
		LastLogTerm:  lastTerm,
	}
}

// grantPreVoteIfLeaderSilent grants a pre-vote that raft would refuse only because it still knows a silent leader.
// It reports whether it has answered the request. Any other request is left to raft.
func (t *Transport) grantPreVoteIfLeaderSilent(rpc raft.RPC) (answered bool) {
	req, ok := rpc.Command.(*raft.RequestPreVoteRequest)
	if !ok {
		return false
	}
	_, epoch, silent := t.silentLeader()
	if !silent {
		return false
	}

	// raft's other conditions hold here too: the candidate needs a later term, and a log that is no older.
	deservesVote := req.Term > uint64(epoch) && t.isAsNewAsOwnLog(req.LastLogIndex, req.LastLogTerm)
	if !deservesVote {
		return false
	}

	t.silence.skipTurn.Store(true)
	// If the leader returns now, the candidate's term deposes it anyway. So the real vote must follow even then, as
	// if the leader had announced a transfer to this candidate.
	t.transfer.Store(&announcement{successor: raft.ServerID(req.ID), term: uint64(epoch)})

	rpc.Respond(&raft.RequestPreVoteResponse{RPCHeader: t.rpcHeader(), Term: req.Term, Granted: true}, nil)
	return true
}
