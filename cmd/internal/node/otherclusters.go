package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"yakt/cmd/internal/peers"
	"yakt/raftlog"
	"yakt/raftlog/migrate"
	"yakt/records"
)

const (
	// otherClustersTimeout is short, because the settings may name machines that are gone for good.
	otherClustersTimeout  = time.Second
	otherClustersInterval = 2 * time.Second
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
		if !peers.Pause(ctx, otherClustersInterval) {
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

// A node that has started a new cluster in the place of an older one stops, see
// controller/unused.go. A note keeps it from starting again. Otherwise each restart by a supervisor
// would be another chance for a broker or a client to join the wrong cluster.

// olderClusterFile is the note in a data directory that has an olderCluster.
const olderClusterFile = "older-cluster.json"

type olderCluster struct {
	Node string `json:"witness"` // the broker or controller that belongs to it
}

func (o olderCluster) err(dir string) error {
	return fmt.Errorf(`this node started a new, empty cluster in %s, but %s belongs to an older one; it serves neither
if the real data directory exists, mount it, or name it with -d
if other YAKt controllers run, empty %[1]s and start this node with -e ID/HOST:PORT of one of them
if the controllers are Apache's, use "yakt migrate"
if all controllers are lost, empty %[1]s, leave the brokers running, and see
  "Start again without controllers" in docs/recovery.md
if you do want a new cluster, stop that node or format it again, and delete %[3]s`,
		dir, o.Node, filepath.Join(dir, olderClusterFile))
}

// checkNoOlderCluster refuses a directory on which a node has stopped for an older cluster.
func checkNoOlderCluster(dir string) error {
	var older olderCluster
	switch err := migrate.ReadNote(filepath.Join(dir, olderClusterFile), &older); {
	case errors.Is(err, os.ErrNotExist):
		return nil
	case err != nil:
		return err
	}
	return older.err(dir)
}

// stopForOlderCluster returns the function that ends the node. Only its first call counts.
func (n *Node) stopForOlderCluster() func(node string) {
	dir, logger := n.settings.DataDir, n.logger
	var once sync.Once
	return func(node string) {
		once.Do(func() {
			logger.Error("a node of an older cluster expects its controller here; stopping", "node", node)
			older := olderCluster{node}
			err := errors.Join(older.err(dir), migrate.WriteNote(filepath.Join(dir, olderClusterFile), older))
			select {
			case n.failed <- err:
			default: // the node is ending already
			}
		})
	}
}
