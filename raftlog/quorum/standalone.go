package quorum

// A standalone node (Config.Standalone) with an empty directory starts a new quorum as its only voter, unless there
// may be one already. It must not start a second history after it has lost its disk, or beside another standalone
// node. So it asks its peers in rounds, like any other node (join.go):
//
//   - Once a peer has named a cluster, the node only joins, even if that peer goes away.
//   - A peer with an empty directory consents, unless it has heard of a cluster, or a node with a
//     lower id is standalone too. A node that has just consented starts no quorum itself.
//   - A peer that does not run has no say, after a short wait for nodes that start together.
//   - Any other failure, such as a timeout, may hide a cluster. The node keeps asking.

import (
	"errors"
	"fmt"
	"time"

	"yakt/records"
)

// ErrAbsent marks an error of Network.Ask which shows that no other node runs at the address.
var ErrAbsent = errors.New("no other node runs there")

// decideStandalone decides from one round of replies whether this node starts the quorum, and stores that decision.
// ownCluster is the cluster id that this node was given, if any. The result cluster is the id that it or a peer was
// given, or empty. The error names an obstacle, for the log.
func (q *Quorum) decideStandalone(
	ownCluster string, replies []error, firstRoundBegan, roundBegan time.Time,
) (cluster string, starts bool, err error) {
	peersHadTimeToStart := roundBegan.Sub(firstRoundBegan) >= livenessTimeout
	var counted []error
	for _, reply := range replies {
		hasNoSay := peersHadTimeToStart && errors.Is(reply, ErrAbsent)
		if !hasNoSay {
			counted = append(counted, reply)
		}
	}
	cluster, starts, err = allConsent(ownCluster, counted)

	// The rest runs under the lock of answerStandalone, so this node cannot both start and consent to another's start.
	state := &q.startup
	state.mu.Lock()
	defer state.mu.Unlock()

	if state.knownCluster != "" {
		return "", false, fmt.Errorf("cluster %s exists, so this node starts no new one", state.knownCluster)
	}

	// A node that has lately asked for this node's consent may be about to act on it.
	for _, askedAt := range state.askers {
		if roundBegan.Sub(askedAt) <= livenessTimeout {
			starts = false
		}
	}

	state.startsAlone = starts
	return cluster, starts, err
}

// answerStandalone answers a standalone node that asks for consent, while this node's directory is empty. The caller
// holds the lock of q.startup.
func (q *Quorum) answerStandalone(asker records.ReplicaKey) Reply {
	state := &q.startup
	if state.knownCluster != "" {
		return notNow("its directory is empty, but it has discovered the existing cluster %s", state.knownCluster)
	}

	hasPrecedence := q.config.Standalone && q.config.NodeID < asker.ID
	if state.startsAlone || hasPrecedence {
		return notNow("it has --standalone too, and starts the cluster itself; the other nodes then join it")
	}

	// Of several standalone nodes that ask, only the one with the lowest id gets the consent. If two have that id,
	// neither does.
	state.recordAsker(asker)
	for other := range state.askers {
		if other != asker && other.ID <= asker.ID {
			return notNow("node %s has --standalone too", other)
		}
	}
	return Reply{Outcome: Waiting, Cluster: q.config.ClusterID}
}

// adviceOnStandalone returns further attributes for the log line of a node that waits for its peers. There are none
// unless the node may be waiting for a new cluster that nobody starts.
func (q *Quorum) adviceOnStandalone(kind RequestKind) []any {
	q.startup.mu.Lock()
	defer q.startup.mu.Unlock()

	clusterExists := kind != MayJoin || q.startup.knownCluster != ""
	if clusterExists || len(q.config.Voters) > 0 {
		return nil
	}

	if q.config.Standalone {
		return []any{"advice", "--standalone waits until each peer confirms that it has no cluster, or has a closed port; " +
			"start any peer that does not respond, or remove it from the list"}
	}
	return []any{"advice", "for a new cluster, start one of the nodes with --standalone; " +
		"do that only for a new cluster, never during a restore"}
}
