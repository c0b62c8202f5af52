package combined

// This file decides when a waiting node stops waiting, and joins a peer that runs YAKt's quorum.
//
// A peer with a log is not enough. It may have been down while its quorum gave the log back to Apache, and then never
// gets a leader again. A node that joins does not return to its wait, so it first needs evidence that the peer's log is
// the one that the cluster uses.

import (
	"context"
	"slices"
	"time"

	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/connect/peers"
	"yakt/cmd/internal/migration/combined/election"
	"yakt/cmd/internal/migration/takeover"
	"yakt/records"
	"yakt/records/sleep"
)

// awaitQuorum returns true once the peer at an address continues this cluster's log, or false if ctx ends first.
func (n *Node) awaitQuorum(ctx context.Context, addr string) bool {
	var pause time.Duration
	for sleep.For(ctx, pause) {
		asking, cancel := context.WithTimeout(ctx, voterTimeout)
		peer, _ := takeover.Ask(asking, n.security.Newcomer(), addr, false) // A peer that fails is asked again.
		cancel()
		if n.mayJoin(ctx, addr, peer) {
			return true
		}

		// A peer that is taking over cannot serve until a majority has joined it.
		pause = pollInterval
		if peer.Combined != nil && peer.Combined.Step != "" {
			pause = fastPollInterval
		}
	}
	return false
}

// mayJoin reports whether the peer at an address runs the quorum that continues the log of the combined nodes.
func (n *Node) mayJoin(ctx context.Context, addr string, peer takeover.Status) bool {
	own := n.snapshot()
	if peer.Role != takeover.RoleYAKt || peer.Cluster == "" {
		return false
	}
	if own.cluster != "" && own.cluster != peer.Cluster {
		return false
	}

	// The epoch jumps when the log goes back to Apache. To join a peer from before that would revive a log that the
	// cluster has left.
	voters := n.askVoters(ctx, own.voters)
	wentBack := func(epoch int32) bool { return epoch-peer.Epoch >= records.RestoredGap }
	if wentBack(own.epoch) || slices.ContainsFunc(voters, func(v voterConn) bool { return wentBack(v.epoch) }) {
		return false
	}

	// A winner has no quorum until its peers have joined, so only the combined nodes can speak for it. Once they are
	// plain brokers, none of them answers, and only the quorum itself can.
	return slices.ContainsFunc(voters, voterConn.mayBeRetired) || n.knowsLeader(ctx, addr)
}

// askVoters asks the combined nodes for their epochs: those in the node's file, and the voters of its local log. The
// connections in the result are closed.
//
// It returns as soon as a majority has answered. That includes a node which has taken part in each election, and
// changes of the metadata need not wait for a machine that is down.
func (n *Node) askVoters(ctx context.Context, ofLocalLog []records.Voter) (answered []voterConn) {
	caller := Caller{Security: n.security}
	voters := slices.Clone(ofLocalLog)
	for _, addr := range n.settings.Beside.Servers {
		isKnown := slices.ContainsFunc(ofLocalLog, func(v records.Voter) bool { return caller.addrOf(v) == addr })
		if !isKnown {
			endpoints := []records.VoterEndpoint{endpoint(n.security.ListenerName, addr)}
			voters = append(voters, records.Voter{ID: anyVoter, Endpoints: endpoints})
		}
	}

	ctx, cancel := context.WithTimeout(ctx, voterTimeout)
	defer cancel()
	ask := func(ctx context.Context, v records.Voter) voterConn {
		conn := caller.connect(ctx, v)
		if conn.err == nil {
			conn.Close()
		}
		return conn
	}

	for conn := range peers.Staggered(ctx, &voters, 0, ask) {
		if conn.err == nil {
			answered = append(answered, conn)
		}
		if election.Majority(len(answered), len(voters)) {
			break
		}
	}
	return answered
}

// knowsLeader reports whether the peer at an address knows a leader of its quorum. One that has missed a rollback
// knows none, because a majority has stopped for good.
func (n *Node) knowsLeader(ctx context.Context, addr string) bool {
	ctx, cancel := context.WithTimeout(ctx, voterTimeout)
	defer cancel()

	view, err := client.ViewOf(peers.Request(ctx, n.security.Dial, addr, peers.ClientID, client.NewDescribeQuorum()))
	return err == nil && view.Leader >= 0
}
