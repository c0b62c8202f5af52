package link

// The detector finds a leader whose process has ended. raft waits for missing heartbeats, because
// silence alone does not tell a dead leader from a slow one. But if a process ends, its connections
// end too, and its port refuses new ones. So when a connection from the leader ends, a voter probes
// the leader's port. If the port refuses, the voters elect a new leader at once (election.go). A lost machine, a
// paused process and a cut network refuse nothing; silence.go handles those. An epoch is the term of a leader.
//
// A wrong guess costs an election and never data, because votes are counted as always.
// See docs/design/raft-quorum.md#a-lost-leader-is-replaced-quickly.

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
	portProbes = 6
	// firstProbeBackoff is the time between the first two probes. It doubles with each further one.
	firstProbeBackoff = 2 * time.Millisecond
	// probeTimeout bounds one probe, in addition to the leader's distance. A machine that answers refuses at once.
	probeTimeout = 200 * time.Millisecond

	// drainTimeout is how long the connections of an ended process may stay open while raft is idle. It must end well
	// within answerGrace, in which the other voters wait for this one.
	drainTimeout = answerGrace / 2
	// drainPollInterval is how often they are counted meanwhile.
	drainPollInterval = time.Millisecond
)

// detectLoop starts an election each time the leader's process has ended, a majority finds the leader silent, or
// ProposeElection asks for it. It runs until Close.
func (t *Transport) detectLoop() {
	for {
		select {
		case disconnected := <-t.conns.disconnects:
			t.replaceIfEnded(disconnected)
		case <-t.silence.limitReached:
			t.replaceIfSilent()
		case newestTerm := <-t.proposedElection:
			t.standIfSupported(newestTerm)
		case <-t.done:
			return
		}
	}
}

// replaceIfEnded takes a server whose connection has ended. If that is the leader and its process has ended too, this
// node stands for election, unless another voter is the better candidate.
func (t *Transport) replaceIfEnded(server raft.ServerID) {
	leader, epoch := t.node.LastLeader()
	if server != leader || server == t.node.ID() {
		return
	}
	// There are several signs that a leader is gone, and only the first may start an election. If that fails,
	// raft's own timeouts take over.
	isHandled := epoch <= t.endedEpoch.Load() || t.hasStoodAfter(epoch)
	if isHandled || !t.leaderProcessEnded(leader, epoch, portProbes) {
		return
	}

	t.endedEpoch.Store(epoch)
	if !t.drainConnections(leader) {
		return
	}

	// No majority is needed, because a voter that has not noticed the end refuses a pre-vote, but probes the port before a vote.
	if _, isOwnTurn := t.awaitOwnTurn(leader, epoch); isOwnTurn {
		t.logger.Info("raftlog: leader's process ended; standing for election", "leader", string(leader), "epoch", epoch)
		t.stand()
	}
}

// drainConnections waits until raft has stored the last entries of a leader whose process has ended. If the logs still
// grew during the polls, two voters could each take their own for the newest. It returns false after Close.
func (t *Transport) drainConnections(leader raft.ServerID) bool {
	for idle := time.Duration(0); idle < drainTimeout && len(t.conns.openedBy(leader)) > 0; {
		if !t.sleep(drainPollInterval) {
			return false
		}
		if !t.silence.raftIsBusy.Load() {
			idle += drainPollInterval
		}
	}

	// A connection is left if the packet that ended it was lost.
	t.conns.closeOpenedBy(leader)
	return true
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
	if !t.MayStand() || t.isCandidate() {
		return
	}

	termBefore := t.node.Term()
	_, epochBefore := t.node.LastLeader()
	if !t.pollVoters(noLeader, int32(newestTerm), thisNodeFirst).hasMajority {
		return
	}

	// A new term would depose a voter that has stood or won meanwhile.
	hasLeader := t.knowsLeaderAfter(epochBefore) || uint64(epochBefore) > newestTerm
	if hasLeader || t.node.Term() != termBefore {
		return
	}

	t.logger.Info("raftlog: no voter reports that it is the leader; standing for election", "epoch", termBefore)
	t.standAfter(newestTerm)
}

// leaderProcessEnded dials the port of the leader of an epoch up to a number of times, with pauses, and reports
// whether it refuses a connection. The answer is false once this node knows of another epoch.
func (t *Transport) leaderProcessEnded(leader raft.ServerID, epoch int32, probes int) bool {
	address := t.Address(leader)
	if address == "" || t.conns.dial == nil {
		return false
	}

	for probe := range probes {
		if probe > 0 && !t.sleep(firstProbeBackoff<<(probe-1)) {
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
	ctx, cancel := context.WithTimeout(context.Background(), probeTimeout+t.RequestDelay(address))
	c, err := t.conns.dial(ctx, address)
	cancel()
	if err != nil {
		return err
	}

	c.Close()
	return nil
}
