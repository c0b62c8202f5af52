package quorum

import (
	"errors"
	"fmt"
	"time"

	"yakt/records"
)

// A standalone node with an empty directory starts a new quorum as its only voter, unless there
// may be one already. It asks its peers like any other node:
//
//   - Once a peer has named a cluster, the node only joins, even if that peer goes away.
//   - A peer with an empty directory agrees, unless it has heard of a cluster, or a node with a
//     lower id is standalone too. A node that has just agreed starts no quorum itself.
//   - A peer that does not run has no say, after a short wait for nodes that start together.
//   - Any other failure, such as a timeout, may hide a cluster. The node keeps asking.

// ErrAbsent marks an error of Network.Ask which shows that no other node runs at the address.
var ErrAbsent = errors.New("no other node runs there")

// mayStartAlone decides from a round of replies whether this node starts the quorum, and under
// which given cluster id. The first round was at since, and this one at asked.
func (q *Quorum) mayStartAlone(cluster string, replies []error, since, asked time.Time) (string, bool, error) {
	var present []error
	for _, err := range replies {
		if !errors.Is(err, ErrAbsent) || asked.Sub(since) < livenessTimeout {
			present = append(present, err)
		}
	}
	cluster, agreed, err := agreedCluster(cluster, present)
	w := &q.waiting
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.met != "" {
		return "", false, fmt.Errorf("cluster %s exists, so this node starts no new one", w.met)
	}
	for _, at := range w.asked {
		agreed = agreed && asked.Sub(at) > livenessTimeout
	}
	w.starts = agreed
	return cluster, agreed, err
}

// answerStandalone answers a standalone node while this node's directory is empty. The caller holds
// the lock of q.waiting.
func (q *Quorum) answerStandalone(from records.ReplicaKey) Reply {
	w := &q.waiting
	switch {
	case w.met != "":
		return notNow("its directory is empty, but it has heard of cluster %s", w.met)
	case w.starts, q.config.Standalone && q.config.NodeID < from.ID:
		return notNow("it has --standalone too, and starts the cluster")
	}
	w.onlyOne(from)
	for other := range w.asked {
		if other != from && other.ID <= from.ID {
			return notNow("node %s has --standalone too", other)
		}
	}
	return Reply{Outcome: Waiting, Cluster: q.config.ClusterID}
}

// meet notes that a peer belongs to a cluster.
func (w *waiting) meet(cluster string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.met = cluster
}

// adviceOnStandalone returns the attributes for the log line of a node that waits for its peers.
func (q *Quorum) adviceOnStandalone(kind RequestKind) []any {
	q.waiting.mu.Lock()
	defer q.waiting.mu.Unlock()
	switch {
	case kind != MayJoin || len(q.config.Voters) > 0 || q.waiting.met != "":
		return nil
	case q.config.Standalone:
		return []any{"advice", "--standalone starts a new cluster once each peer agrees or refuses connections; " +
			"start a silent peer, or leave it out of the list"}
	}
	return []any{"advice", "for a new cluster, start one of the nodes with --standalone"}
}
