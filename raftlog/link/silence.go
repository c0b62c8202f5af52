package link

// This file replaces a leader that has fallen silent, as when its machine is lost, sooner than raft would.
//
// raft looks for a silent leader only every one to two timeouts, and each voter refuses candidates
// until its own look. So the transport measures the silence itself. A voter whose leader is silent
// votes as if it had none, and asks the others for their pre-votes (election.go). It stands only if a majority
// grants them.
//
// Silence is counted in ticks, and only while raft waits for a request. So a pause of this process,
// a slow disk and a long snapshot add nothing to it. An epoch is the term of a leader.
// See docs/design/raft-quorum.md#a-lost-leader-is-replaced-quickly.

import (
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// ticksToStand is the silence after which a voter polls the others. It is the limit that WatchLeader gets.
	ticksToStand = 20
	// ticksToVote is the silence after which a voter supports a candidate. It is shorter, because the last requests
	// of a leader reach its followers at different times.
	ticksToVote = 16
)

// leaderSilence measures the time since the last request of a leader.
type leaderSilence struct {
	// ticks counts the ticks since that request.
	ticks atomic.Int64
	// raftIsBusy is set while raft works on a request. No tick counts then.
	raftIsBusy atomic.Bool
	// limitReached holds a token for the detector after each ticksToStand of silence.
	limitReached chan struct{}
}

// reset ends the silence, because there is a leader.
func (s *leaderSilence) reset() { s.ticks.Store(0) }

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

// countSilence adds one tick to the leader's silence, and wakes the detector each time it reaches its limit.
func (t *Transport) countSilence() {
	if _, leads := t.node.Leading(); leads {
		t.silence.reset()
		return
	}
	if t.silence.raftIsBusy.Load() {
		return
	}

	ticks := t.silence.ticks.Add(1)
	if ticks%ticksToStand != 0 {
		return
	}
	select {
	case t.silence.limitReached <- struct{}{}:
	default: // The detector has not taken the last token yet.
	}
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

// replaceIfSilent stands for election in the place of a silent leader, unless another voter is the better candidate.
func (t *Transport) replaceIfSilent() {
	leader, epoch, silent := t.silentLeader()
	if !silent || t.hasStoodAfter(epoch) {
		return
	}

	// Elect skips raft's own pre-vote. Without a majority, its new term would depose a leader that the others still hear.
	result, isOwnTurn := t.awaitOwnTurn(leader, epoch)
	if !isOwnTurn || !result.hasMajority {
		return
	}

	// The leader may have been heard meanwhile.
	if _, _, silent := t.silentLeader(); silent {
		t.logger.Warn("raftlog: leader is silent; standing for election", "leader", string(leader), "epoch", epoch)
		t.stand()
	}
}
