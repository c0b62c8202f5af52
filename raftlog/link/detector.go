package link

import (
	"context"
	"errors"
	"io"
	"syscall"
	"time"

	"github.com/hashicorp/raft"
)

// The detector finds a leader whose process has ended. raft waits for missing heartbeats, because
// silence alone does not tell a dead leader from a slow one. But if a process ends, its connections
// end too, and its port refuses new ones. So when a connection from the leader ends, a voter probes
// the leader's port. If the port refuses, the voter stands for election at once. A lost machine, a
// paused process and a cut network refuse nothing; silence.go handles those.
//
// A wrong guess costs an election and never data, because votes are counted as always. See
// docs/decisions/0011.

const (
	// portProbes is how often a port is tried. A dying process may still listen when its first
	// connection ends.
	portProbes = 4
	// probePause is the time between two probes.
	probePause = 20 * time.Millisecond
	// probeTimeout bounds one probe. A machine that answers refuses at once.
	probeTimeout = 200 * time.Millisecond
	// turn is the head start of each voter over the next one, in the order of their ids.
	turn = 200 * time.Millisecond
)

// detect stands for election each time the leader's process has ended, or a majority finds it silent.
func (t *Transport) detect() {
	var handled int32 // the last epoch whose leader is gone; there are several signs of that
	for {
		select {
		case from := <-t.conns.lost:
			leader, epoch := t.node.LastLeader()
			if leader == from && from != t.node.ID() && epoch > handled && t.leaderProcessEnded(leader, epoch, portProbes) {
				handled = epoch
				t.succeed(leader, epoch)
			}
		case <-t.silence.due:
			if leader, epoch, silent := t.silentLeader(); silent && epoch > handled && t.supported(leader, epoch) {
				handled = epoch
				t.logger.Warn("raftlog: leader is silent; standing for election", "leader", string(leader), "epoch", epoch)
				t.Elect()
			}
		case <-t.done:
			return
		}
	}
}

// leaderProcessEnded reports whether the leader of an epoch refuses connections. It probes the port several
// times, with pauses.
func (t *Transport) leaderProcessEnded(leader raft.ServerID, epoch int32, tries int) bool {
	address := t.Address(leader)
	if address == "" || t.conns.dial == nil {
		return false
	}
	for try := range tries {
		if try > 0 && !t.pause(probePause) {
			return false
		}
		if _, now := t.node.LastLeader(); now != epoch {
			return false
		}
		ctx, cancel := context.WithTimeout(context.Background(), probeTimeout)
		c, err := t.conns.dial(ctx, address)
		cancel()
		switch {
		case err == nil:
			c.Close()
		case errors.Is(err, syscall.ECONNREFUSED):
			return true
		case !errors.Is(err, syscall.ECONNRESET) && !errors.Is(err, io.EOF):
			return false // while a process ends, new connections end too, with TLS during the handshake
		}
	}
	return false
}

// succeed makes this node a candidate, unless another one has stood before its turn.
func (t *Transport) succeed(leader raft.ServerID, epoch int32) {
	since := time.Now().Add(-turn) // another voter may have noticed the end sooner
	before, stands := t.place(leader)
	if !stands || !t.pause(time.Duration(before)*turn) || t.yields(epoch, since) {
		return
	}
	_, now := t.node.LastLeader()
	if _, leads := t.node.Leading(); leads || now > epoch {
		return
	}
	t.logger.Info("raftlog: leader's process ended; standing for election", "leader", string(leader), "epoch", epoch)
	t.announceCandidacy(leader, epoch)
	t.Elect()
}

// place returns the number of voters that stand before this node to replace a leader, and whether
// it stands at all.
func (t *Transport) place(leader raft.ServerID) (before int, stands bool) {
	for _, s := range t.node.Servers() {
		stands = stands || s.ID == t.node.ID() && s.Suffrage == raft.Voter
		if s.Suffrage == raft.Voter && s.ID != leader && s.ID < t.node.ID() {
			before++
		}
	}
	return before, stands && !t.node.Removed()
}

// pause waits. It returns false when the transport is closed.
func (t *Transport) pause(d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-t.done:
		return false
	}
}
