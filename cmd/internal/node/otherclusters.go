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
		n.isolated.Store(len(n.otherClusters(ctx)) > 0)
		if !peers.Pause(ctx, otherClustersPause) {
			return
		}
	}
}

// otherClusters returns the controllers that the settings name, but that belong to another cluster,
// by address. That happens if nodes were first started without the list of voters: each has then
// begun a cluster of its own, and ignores the list.
func (n *Node) otherClusters(ctx context.Context) map[string]string {
	voters := n.voters()
	if len(voters) >= max(n.settings.NamedVoters(), 2) || !n.log.Member() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, otherClustersTimeout)
	defer cancel()
	others := slices.DeleteFunc(slices.Concat(n.settings.Voters, n.settings.Peers), func(p raftlog.Peer) bool {
		return slices.ContainsFunc(voters, func(v records.Voter) bool { return v.ID == p.NodeID })
	})
	found := map[string]string{}
	for i, detail := range peers.All(others, func(p raftlog.Peer) string { return n.foreignAt(ctx, p.Addr, voters) }) {
		if detail != "" {
			found[others[i].Addr] = detail
		}
	}
	return found
}

// foreignAt describes the node at an address if it belongs to another cluster. Two clusters can have
// the same id; then each has its own leader.
func (n *Node) foreignAt(ctx context.Context, addr string, voters []records.Voter) string {
	resp, facts, err := n.askFacts(ctx, raftlog.AnyNode, addr)
	switch {
	case err != nil || facts == nil:
	case facts.ClusterID != n.log.ClusterID():
		return fmt.Sprintf("node %d of cluster %.40s answers there", facts.ID, facts.ClusterID)
	case leaderIn(resp) == facts.ID &&
		!slices.ContainsFunc(voters, func(v records.Voter) bool { return v.ID == facts.ID }):
		return fmt.Sprintf("node %d leads a quorum of its own there, with the same cluster id", facts.ID)
	}
	return ""
}
