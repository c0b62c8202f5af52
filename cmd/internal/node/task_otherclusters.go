package node

// This file notices controllers that the settings name, but that belong to another cluster. That happens if nodes
// were first started without the list of voters: each has then begun a cluster of its own, and ignores the list.
// `yakt status` reports them, and the node is not ready as long as it has no broker.

import (
	"context"
	"fmt"
	"slices"
	"time"

	"yakt/cmd/internal/connect/peers"
	"yakt/raftlog"
	"yakt/records"
	"yakt/records/sleep"
)

const (
	// otherClustersInterval is the pause between two checks of watchOtherClusters.
	otherClustersInterval = 2 * time.Second
	// minSharedQuorum is the smallest number of voters with which a node is not alone.
	minSharedQuorum = 2
)

// watchOtherClusters keeps a node from being ready while it is a cluster of its own by mistake. That
// ends with the first broker: of several clusters, the one with brokers is the one to keep.
func (n *Node) watchOtherClusters(ctx context.Context) {
	defer n.isolated.Store(false)
	if !n.settings.ListsControllers() {
		return
	}

	for n.controller.Image().NumBrokers() == 0 {
		others, _ := n.otherClusters(ctx)
		n.isolated.Store(len(others) > 0)
		if !sleep.For(ctx, otherClustersInterval) {
			return
		}
	}
}

// otherClusters asks the controllers that the settings name, but that are no voters of this node's quorum. found
// describes those that belong to another cluster, by address. setAside has, by id, the stored reasons of those that
// are quarantined: they keep their data, but take part in no quorum.
func (n *Node) otherClusters(ctx context.Context) (found map[string]string, setAside map[int32]string) {
	// Nobody is missing from a quorum that has as many voters as the settings name. A node that is alone always asks.
	voters := n.voters()
	quorumComplete := len(voters) >= minSharedQuorum && len(voters) >= n.settings.NamedVoters()
	if quorumComplete || !n.log.Member() {
		return nil, nil
	}

	named := slices.Concat(n.settings.Voters, n.settings.Peers)
	outsiders := slices.DeleteFunc(named, func(peer raftlog.Peer) bool { return hasVoter(voters, peer.NodeID) })
	views := n.askAtAddresses(ctx, outsiders)

	found = map[string]string{}
	setAside = map[int32]string{}
	for i, view := range views {
		addr := outsiders[i].Addr
		facts := view.facts
		switch {
		case facts == nil:
			// Without an answer there is no evidence.
		case facts.ClusterID != n.log.ClusterID():
			found[addr] = fmt.Sprintf("that address belongs to node %d of cluster %.40s", facts.ID, facts.ClusterID)
		case hasVoter(voters, facts.ID):
			// It is one of this quorum's voters, which the settings name without its id, or with another.
		case facts.SetAside != "":
			setAside[facts.ID] = facts.SetAside
		case view.Leader == facts.ID:
			found[addr] = fmt.Sprintf("node %d at that address leads a separate quorum with the same cluster id (split brain)", facts.ID)
		}
	}
	return found, setAside
}

// askAtAddresses asks whichever node answers at the address of each peer for its facts. The results are in the order
// of the peers. One without an answer has no facts.
func (n *Node) askAtAddresses(ctx context.Context, named []raftlog.Peer) []viewWithFacts {
	ctx, cancel := context.WithTimeout(ctx, peers.ShortTimeout) // The settings may name machines that are gone for good.
	defer cancel()

	return peers.All(named, func(peer raftlog.Peer) viewWithFacts {
		view, _ := n.askFacts(ctx, raftlog.AnyNode, peer.Addr)
		return view
	})
}

// hasVoter reports whether one of the voters has this node id.
func hasVoter(voters []records.Voter, id int32) bool {
	return slices.ContainsFunc(voters, func(voter records.Voter) bool { return voter.ID == id })
}
