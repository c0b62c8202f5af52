package link

// The detector finds a leader whose process has ended. raft waits for missing heartbeats, because
// silence alone does not tell a dead leader from a slow one. But if a process ends, its connections
// end too, and its port refuses new ones. So when a connection from the leader ends, a voter probes
// the leader's port. If the port refuses, the voter stands for election at once. A lost machine, a
// paused process and a cut network refuse nothing; silence.go handles those.
//
// All voters notice the end at the same time. They stand in turns, in the order of their ids, so that they do not
// split the vote. An epoch is the term of a leader.
//
// A wrong guess costs an election and never data, because votes are counted as always.
// See docs/decisions/0011-a-dead-leader-is-replaced-at-once.md.

import (
	"context"
	"errors"
	"io"
	"syscall"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// portProbes is how often the leader's port is tried. A dying process may still listen when its first
	// connection ends.
	portProbes = 4
	// probeInterval is the time between two probes.
	probeInterval = 20 * time.Millisecond
	// probeTimeout bounds one probe. A machine that answers refuses at once.
	probeTimeout = 200 * time.Millisecond
	// turnLength is the head start of each voter over the next one, in the order of their ids.
	turnLength = 200 * time.Millisecond
)

// detectLoop stands for election each time the leader's process has ended, a majority finds the leader silent, or
// ProposeElection asks for it. It runs until Close.
func (t *Transport) detectLoop() {
	// There are several signs that a leader is gone, and only the first may start an election. If that fails,
	// raft's own timeouts take over.
	var handledEpoch int32

	for {
		select {
		case disconnected := <-t.conns.disconnects:
			leader, epoch := t.node.LastLeader()
			wasLeader := disconnected == leader && disconnected != t.node.ID()
			if !wasLeader || epoch <= handledEpoch {
				continue
			}
			if t.leaderProcessEnded(leader, epoch, portProbes) {
				handledEpoch = epoch
				t.standInTurn(leader, epoch)
			}

		case <-t.silence.ownTurn:
			leader, epoch, silent := t.silentLeader()
			if !silent || epoch <= handledEpoch {
				continue
			}
			if t.collectPreVotes(leader, epoch) {
				handledEpoch = epoch
				t.logger.Warn("raftlog: leader is silent; standing for election", "leader", string(leader), "epoch", epoch)
				t.Elect()
			}

		case newestTerm := <-t.proposedElection:
			t.standIfSupported(newestTerm)

		case <-t.done:
			return
		}
	}
}

// ProposeElection lets this node stand for election if a majority would vote for it. The caller must have found that
// no voter leads, and that none knows a term above newestTerm. It does not wait, and has no effect while the detector
// is busy with another election.
func (t *Transport) ProposeElection(newestTerm uint64) {
	select {
	case t.proposedElection <- newestTerm:
	default:
	}
}

// standIfSupported does the work of ProposeElection.
func (t *Transport) standIfSupported(newestTerm uint64) {
	const noLeader = raft.ServerID("")
	if _, mayStand := t.placeInTurns(noLeader); !mayStand {
		return
	}

	termBefore := t.node.Term()
	_, epochBefore := t.node.LastLeader()
	if !t.majorityGrantsPreVote(noLeader, int32(newestTerm)) {
		return
	}

	// A new term would depose a voter that has stood or won meanwhile.
	_, epoch := t.node.LastLeader()
	_, leads := t.node.Leading()
	hasLeader := leads || epoch != epochBefore || uint64(epoch) > newestTerm
	if hasLeader || t.node.Term() != termBefore {
		return
	}

	t.logger.Info("raftlog: no voter reports that it is the leader; standing for election", "epoch", termBefore)
	t.becomeFollower(newestTerm + 1)
	t.Elect()
}

// leaderProcessEnded dials the port of the leader of an epoch up to a number of times, with pauses, and reports
// whether it refuses a connection. The answer is false once this node knows of another epoch.
func (t *Transport) leaderProcessEnded(leader raft.ServerID, epoch int32, probes int) bool {
	address := t.Address(leader)
	if address == "" || t.conns.dial == nil {
		return false
	}

	for probe := range probes {
		if probe > 0 && !t.sleep(probeInterval) {
			return false
		}
		_, currentEpoch := t.node.LastLeader()
		if currentEpoch != epoch {
			return false
		}

		err := t.probePort(address)
		if errors.Is(err, syscall.ECONNREFUSED) {
			return true
		}

		// While a process ends, new connections end too: by a reset, or with TLS during the handshake. The next probe
		// then shows more. Any other error, such as a timeout, says nothing about the process.
		mayBeEnding := err == nil || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, io.EOF)
		if !mayBeEnding {
			return false
		}
	}
	return false
}

// probePort dials an address, and closes the connection at once. It returns the error of the dial.
func (t *Transport) probePort(address string) error {
	ctx, cancel := context.WithTimeout(context.Background(), probeTimeout)
	c, err := t.conns.dial(ctx, address)
	cancel()
	if err != nil {
		return err
	}

	c.Close()
	return nil
}

// standInTurn waits for this node's turn to replace a leader whose process has ended. It then makes this node a
// candidate, unless another voter has stood or won meanwhile.
func (t *Transport) standInTurn(leader raft.ServerID, epoch int32) {
	// Another voter may have noticed the end sooner, so a candidacy from just before now counts too.
	since := time.Now().Add(-turnLength)

	votersBefore, mayStand := t.placeInTurns(leader)
	if !mayStand {
		return
	}
	if !t.sleep(time.Duration(votersBefore) * turnLength) {
		return
	}
	if t.yieldToEarlierCandidate(epoch, since) {
		return
	}

	_, currentEpoch := t.node.LastLeader()
	_, leads := t.node.Leading()
	hasNewLeader := leads || currentEpoch > epoch
	if hasNewLeader {
		return
	}

	t.logger.Info("raftlog: leader's process ended; standing for election", "leader", string(leader), "epoch", epoch)
	t.announceCandidacy(leader, epoch)
	t.Elect()
}

// placeInTurns returns how many voters have their turn to replace a leader before this node, and whether this node may
// stand at all. Only a voter may, unless it has been told of its removal.
func (t *Transport) placeInTurns(leader raft.ServerID) (votersBefore int, mayStand bool) {
	self := t.node.ID()
	isVoter := false
	for _, server := range t.node.Servers() {
		if server.Suffrage != raft.Voter {
			continue
		}
		if server.ID == self {
			isVoter = true
		}
		if server.ID != leader && server.ID < self {
			votersBefore++
		}
	}
	return votersBefore, isVoter && !t.node.Removed()
}
