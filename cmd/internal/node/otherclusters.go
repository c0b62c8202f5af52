package node

import (
	"context"
	"fmt"
	"slices"
	"time"

	"yakt/cmd/internal/peers"
	"yakt/raftlog"
	"yakt/records"
)

const (
	// otherClustersTimeout is short, because the settings may name machines that are gone for good.
	otherClustersTimeout = time.Second
	otherClustersPause   = 2 * time.Second
)

// watchOtherClusters keeps a node from being ready while it is a cluster of its own by mistake. That
// ends with the first broker: of several clusters, the one with brokers is the one to keep.
func (n *Node) watchOtherClusters(ctx context.Context) {
	defer n.isolated.Store(false)
	if len(n.settings.Voters)+len(n.settings.Peers) == 0 {
		return
	}
	for n.controller.Image().NumBrokers() == 0 {
		others, _ := n.otherClusters(ctx)
		n.isolated.Store(len(others) > 0)
		if !peers.Pause(ctx, otherClustersPause) {
			return
		}
	}
}

// otherClusters returns the controllers that the settings name, but that belong to another cluster,
// by address. That happens if nodes were first started without the list of voters: each has then
// begun a cluster of its own, and ignores the list. aside has the verdicts of those that have given way.
func (n *Node) otherClusters(ctx context.Context) (found map[string]string, aside map[int32]string) {
	voters := n.voters()
	if len(voters) >= max(n.settings.NamedVoters(), 2) || !n.log.Member() {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, otherClustersTimeout)
	defer cancel()
	others := slices.DeleteFunc(slices.Concat(n.settings.Voters, n.settings.Peers), func(p raftlog.Peer) bool {
		return slices.ContainsFunc(voters, func(v records.Voter) bool { return v.ID == p.NodeID })
	})
	found, aside = map[string]string{}, map[int32]string{}
	for i, a := range peers.All(others, func(p raftlog.Peer) viewWithFacts {
		a, _ := n.askFacts(ctx, raftlog.AnyNode, p.Addr)
		return a
	}) {
		switch addr := others[i].Addr; {
		case a.facts == nil:
		case a.facts.ClusterID != n.log.ClusterID():
			found[addr] = fmt.Sprintf("node %d of cluster %.40s answers there", a.facts.ID, a.facts.ClusterID)
		case slices.ContainsFunc(voters, func(v records.Voter) bool { return v.ID == a.facts.ID }):
		case a.facts.SetAside != "":
			aside[a.facts.ID] = a.facts.SetAside
		case a.Leader == a.facts.ID:
			found[addr] = fmt.Sprintf("node %d leads a quorum of its own there, with the same cluster id", a.facts.ID)
		}
	}
	return found, aside
}
