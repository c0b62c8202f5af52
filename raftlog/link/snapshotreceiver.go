package link

// This file works around hashicorp/raft 1.8.0 (raft.go, installSnapshot). Delete it when raft installs a snapshot beside its
// main goroutine, and reads it with a deadline.
//
// raft handles no other request while it receives and loads a snapshot, which can take minutes. That causes two failures:
//
//   - The leader gets no response to its heartbeats, and ends the transfer. So the transport answers them, for as long as the
//     snapshot makes progress.
//   - If the leader is paused or cut off in the middle, the follower does not vote until TCP gives up. A quorum of three could
//     then elect no leader. So the transport closes the leader's connections if the data stops, or only trickles.
//
// All times here are sums of ticks, because after a pause of this process all others seem silent.

import (
	"bytes"
	"errors"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"yakt/wire/minrate"
)

// stallTicks is the number of ticks in the timeout for a silent leader. So many in a row without progress are a stall.
const stallTicks = 8

// maxPostponed limits the requests that wait for an installation. Each holds a connection and its buffer, even after its sender
// has given up, and a voter without a leader sends several a second.
const maxPostponed = 16

// errInstalling tells another node why its request was refused.
var errInstalling = errors.New("raftlog: this node is installing a snapshot")

// An installation is a snapshot that raft is receiving or loading.
type installation struct {
	req    *raft.InstallSnapshotRequest
	stream Meter

	// received and loaded are the counts of bytes at the last tick.
	received, loaded int64
	// idleTicks counts the ticks since either has grown.
	idleTicks int
	// blockedTicks counts the ticks since the last byte that have found raft waiting for the leader, and not for its disk.
	blockedTicks int
	// behind is how far the transfer has fallen behind the minimum rate.
	behind time.Duration

	// lastHeartbeat is the latest one that the transport has answered in raft's place, or nil.
	lastHeartbeat *raft.AppendEntriesRequest
}

// measure adds a tick of some length. loaded is the count of Node.LoadedBytes.
func (s *installation) measure(tick time.Duration, loaded int64) {
	received := s.stream.BytesRead()
	waitsForLeader := s.stream.IsReading()

	s.idleTicks++
	if received != s.received || loaded != s.loaded {
		s.idleTicks = 0
	}

	s.blockedTicks++
	if received != s.received || !waitsForLeader {
		s.blockedTicks = 0
	}

	if waitsForLeader {
		s.behind += tick
	}
	s.behind = max(s.behind-minrate.TimeFor(received-s.received), 0)

	s.received, s.loaded = received, loaded
}

// makesProgress reports whether the snapshot has lately grown or been loaded further.
func (s *installation) makesProgress() bool { return s.idleTicks < stallTicks }

// senderFails reports whether the leader sends a snapshot too slowly, or has stopped.
//
// A new transfer starts from the beginning, so a short pause of the network must not end this one. It ends after the timeout for
// a silent leader only if another node waits for this one, as for its vote.
func (t *Transport) senderFails(s *installation) bool {
	isOfAnotherNode := func(rpc raft.RPC) bool {
		req, hasHeader := rpc.Command.(raft.WithRPCHeader)
		return hasHeader && !bytes.Equal(req.GetRPCHeader().ID, s.req.ID)
	}
	holdsUpOthers := s.blockedTicks >= stallTicks && slices.ContainsFunc(t.postponed, isOfAnotherNode)
	return holdsUpOthers || s.behind > max(rpcTimeout, t.leaderTimeout)
}

// installSnapshot is passToRaft for a snapshot. Requests that arrive meanwhile are answered or postponed.
func (t *Transport) installSnapshot(rpc raft.RPC, req *raft.InstallSnapshotRequest) (open bool) {
	s := &installation{req: req, loaded: t.node.LoadedBytes()}
	t.installing.Store(s)
	defer t.installing.Store(nil)

	responses := make(chan raft.RPCResponse, 1)
	select {
	case t.toRaft <- raft.RPC{Command: req, Reader: s.stream.Reader(rpc.Reader), RespChan: responses}:
	case <-t.done:
		return false
	}

	tick := t.leaderTimeout / stallTicks
	ticker := time.NewTicker(tick)
	defer ticker.Stop()
	hasHungUp := false
	for {
		select {
		case resp := <-responses:
			if s.lastHeartbeat != nil {
				// The leader's lease rests on that response. After a failed transfer, raft would otherwise take the leader for
				// long silent, and vote at once.
				t.passOwnRequest(s.lastHeartbeat)
			}
			t.relayResponse(rpc, resp)
			return true

		case other := <-t.inner.Consumer():
			t.postpone(other)

		case <-ticker.C:
			s.measure(tick, t.node.LoadedBytes())
			if t.senderFails(s) && !hasHungUp {
				hasHungUp = true
				t.hangUpOnSender(s)
			}

		case <-t.done:
			return false
		}

		// A node whose disk hangs must not keep a leader in office that cannot commit without it.
		if s.makesProgress() {
			t.answerHeartbeats(s)
		}
	}
}

// IncomingSnapshot returns the size of the snapshot that this node is receiving or loading, and how much of it has
// arrived. The size is 0 without one.
func (t *Transport) IncomingSnapshot() (received, size int64) {
	s := t.installing.Load()
	if s == nil {
		return 0, 0
	}
	return s.stream.BytesRead(), s.req.Size
}

// postpone keeps a request until the installation has ended. Beyond maxPostponed, it refuses the oldest one.
func (t *Transport) postpone(rpc raft.RPC) {
	if len(t.postponed) == maxPostponed {
		t.postponed[0].Respond(nil, errInstalling)
		t.postponed = slices.Delete(t.postponed, 0, 1)
	}
	t.postponed = append(t.postponed, rpc)
}

// hangUpOnSender closes the connections of a snapshot's leader, which ends raft's read.
func (t *Transport) hangUpOnSender(s *installation) {
	leader := raft.ServerID(s.req.ID)
	t.logger.Warn("raftlog: snapshot stalled or too slow; closing the leader's connections, so that the leader sends the snapshot again",
		"leader", string(leader), "received", s.received, "size", s.req.Size, "minBytesPerSecond", minrate.BytesPerSecond)
	t.conns.closeOpenedBy(leader)
}

// answerHeartbeats answers the postponed heartbeats of a snapshot's leader, in the snapshot's term. raft would give the same
// response, because it can neither vote nor enter another term during the installation.
func (t *Transport) answerHeartbeats(s *installation) {
	// raft also reads the snapshot of a deposed leader to its end, which must not prolong that leader's lease.
	if s.req.Term != t.node.Term() {
		return
	}

	t.postponed = slices.DeleteFunc(t.postponed, func(rpc raft.RPC) bool {
		req, ok := rpc.Command.(*raft.AppendEntriesRequest)
		if !ok || !isHeartbeat(req) || req.Term != s.req.Term || !bytes.Equal(req.ID, s.req.ID) {
			return false
		}

		s.lastHeartbeat = req
		resp := &raft.AppendEntriesResponse{RPCHeader: t.rpcHeader(), Term: req.Term, Success: true}
		t.relayResponse(rpc, raft.RPCResponse{Response: resp})
		return true
	})
}
