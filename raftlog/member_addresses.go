package raftlog

// A node may admit a caller because it runs at the address of a controller. This file says which addresses those are.
// The members in the node's own log are not enough: a node that joins, or was down, may not know its leader as a member, and
// would refuse the very entries that make it one. So the leader that other controllers have named counts too.

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"yakt/raftlog/quorum"
)

const (
	// seekTimeout limits the requests of SeekLeader.
	seekTimeout = 3 * time.Second
	// seekBackoff is the least pause between two searches, because any refused caller can cause one.
	seekBackoff = 500 * time.Millisecond
)

// leaderHint is what other controllers have said about the leader.
type leaderHint struct {
	// named is the leader that a controller has last named, or nil.
	named atomic.Pointer[Peer]
	// seeking is set while SeekLeader's search runs, and during the pause after it.
	seeking atomic.Bool
}

// observe learns who leads from the reply of the server at an address.
func (h *leaderHint) observe(reply quorum.Reply, from quorum.Self, address string) {
	switch reply.Outcome {
	case quorum.AskLeader:
		h.named.Store(&Peer{NodeID: reply.Leader.ID, Addr: reply.Address})
	case quorum.Done: // Only a leader replies so.
		h.named.Store(&Peer{NodeID: from.ID, Addr: address})
	}
}

// Controllers returns the other members by the newest entry of the log, with or without a vote, and the leader that one of
// the known controllers has last named.
func (l *Log) Controllers() []Peer {
	var others []Peer
	for _, member := range (localNode{l}).Latest() {
		if member.ID != l.self.ID {
			others = append(others, Peer{NodeID: member.ID, Addr: member.Address})
		}
	}

	named := l.leaderHint.named.Load()
	if named == nil {
		return others
	}

	// A leader may be removed once it has a successor, and must then no longer count.
	if leader, _ := l.Leader(); leader >= 0 && leader != named.NodeID {
		l.leaderHint.named.CompareAndSwap(named, nil)
		return others
	}
	return append(others, *named)
}

// SeekLeader asks the known controllers who leads, unless this node has heard a leader lately. It does not block.
// Controllers has the result.
func (l *Log) SeekLeader() {
	_, leads := l.Leading()
	hearsLeader := leads || time.Since(l.raft.LastContact()) < leaderContactWindow
	if hearsLeader || !l.leaderHint.seeking.CompareAndSwap(false, true) {
		return
	}

	known := slices.Concat(l.Controllers(), l.config.Peers)
	go func() {
		defer time.AfterFunc(seekBackoff, func() { l.leaderHint.seeking.Store(false) })
		ctx, cancel := context.WithTimeout(l.ctx, seekTimeout)
		defer cancel()

		// This request changes nothing, and a follower replies to it with its leader.
		self := quorum.Self{Cluster: l.identity.Cluster, ReplicaKey: l.self}
		request := func(quorum.Self) (quorum.Request, error) {
			return quorum.Request{Kind: quorum.AmIMember, Address: l.config.Advertise}, nil
		}
		var requests sync.WaitGroup
		for _, peer := range known {
			requests.Go(func() { localNode{l}.Ask(ctx, peer.Addr, self, request) })
		}
		requests.Wait()
	}()
}
