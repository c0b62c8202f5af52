package quorum

// A new quorum starts from one list of voters that all nodes were given, as in Kafka's controller.quorum.voters.
// Exactly one history may start, even if nodes crash or disks are erased. So the nodes do not start it on their own:
//
//  1. A node with an empty directory asks all others on the list. If one of them is in a cluster,
//     it joins that one (join.go).
//  2. Meanwhile it answers the others. It consents to a new quorum if its own list is the same.
//  3. The voter with the lowest id starts the quorum alone, once all others have consented in one
//     round of requests. From that moment on it names its cluster id.
//  4. The others find it, join and become voters. The first node does not serve before a majority
//     of the list votes. Otherwise a single disk could acknowledge changes.
//
// A second start is impossible while anything is left of the first one, because a node that has
// joined says so. The first node stores the list with its identity, and later that a majority has
// voted. After a crash it keeps waiting. See docs/design/raft-quorum.md#one-node-bootstraps-a-new-quorum.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"yakt/records"
)

// maxVoters limits the list of voters, because a request has one byte for their number.
const maxVoters = 255

// startupState is what a node with an empty directory knows about the others that it was told of.
type startupState struct {
	mu sync.Mutex
	// isEmpty is set while this node's directory is empty, and its cluster is not decided.
	isEmpty bool

	// knownCluster is the cluster id that a peer has named. It is empty while none has.
	knownCluster string
	// startsAlone is set once this node has decided to start a quorum as a standalone node.
	startsAlone bool

	// askers has the servers that have lately asked for consent to start a quorum, and when. Two directories
	// under one node id could otherwise both get the consent of all.
	askers map[records.ReplicaKey]time.Time
}

// recordAsker records a server that asks for consent, and forgets those that have stopped asking. The caller holds the lock.
func (s *startupState) recordAsker(server records.ReplicaKey) {
	if s.askers == nil {
		s.askers = map[records.ReplicaKey]time.Time{}
	}

	maps.DeleteFunc(s.askers, func(_ records.ReplicaKey, askedAt time.Time) bool {
		return time.Since(askedAt) > livenessTimeout
	})
	s.askers[server] = time.Now()
}

// recordCluster records that a peer belongs to a cluster.
func (s *startupState) recordCluster(cluster string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.knownCluster = cluster
}

// isEmptyBesideCluster reports whether this node's directory is empty, although a peer belongs to a cluster.
func (s *startupState) isEmptyBesideCluster() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.isEmpty && s.knownCluster != ""
}

// SetVoters checks the list of voters, if there is one, and sorts it by id. The others on it become the peers.
func (c *Config) SetVoters() error {
	if len(c.Voters) == 0 {
		return nil
	}
	c.Standalone = false // The voters start together.

	if len(c.Peers) > 0 {
		return errors.New("raftlog: both peers to join and the voters of a new quorum are configured; configure only one of the two")
	}
	if len(c.Voters) > maxVoters {
		return fmt.Errorf("raftlog: %d voters are given; the limit is 255", len(c.Voters))
	}

	byID := func(a, b Peer) int { return cmp.Compare(a.NodeID, b.NodeID) }
	c.Voters = slices.SortedFunc(slices.Values(c.Voters), byID)

	isSelf := func(voter Peer) bool { return voter.NodeID == c.NodeID }
	c.Peers = slices.DeleteFunc(slices.Clone(c.Voters), isSelf)
	return nil
}

// voterNames returns the listed voters in the form of the properties file.
func (c *Config) voterNames() []string {
	var names []string
	for _, voter := range c.Voters {
		names = append(names, fmt.Sprintf("%d@%s", voter.NodeID, voter.Addr))
	}
	return names
}

// SetEmpty says whether this node's directory is empty and its cluster undecided. became runs under
// the same lock, so that no request sees one change without the other.
func (q *Quorum) SetEmpty(empty bool, became func()) {
	q.startup.mu.Lock()
	defer q.startup.mu.Unlock()
	q.startup.isEmpty = empty
	became()
}

// mayBootstrap decides from one round of replies whether this node starts the quorum of the listed voters.
// Its arguments and results are otherwise those of allConsent.
func (q *Quorum) mayBootstrap(
	ownCluster string, replies []error, roundBegan time.Time,
) (cluster string, bootstrap bool, err error) {
	isFirstVoter := len(q.config.Voters) > 0 && q.config.Voters[0].NodeID == q.config.NodeID
	if !isFirstVoter {
		return "", false, nil
	}

	// A peer remembers its consent only for this long, and may then give it to another directory with this node id.
	if time.Since(roundBegan) > livenessTimeout {
		return "", false, nil
	}
	return allConsent(ownCluster, replies)
}

// allConsent reports whether each reply consents to a new quorum. A majority is not enough: the one node that does not
// answer may have the data of an earlier start. ownCluster is the cluster id that this node was given, if any.
//
// The result cluster is the id that this node or one of the others was given, or empty. The error says that two were
// given different ones.
func allConsent(ownCluster string, replies []error) (cluster string, consented bool, _ error) {
	cluster = ownCluster
	givenTo := "this node"
	for _, reply := range replies {
		consent, ok := errors.AsType[consentError](reply)
		if !ok {
			return "", false, nil
		}
		if consent.cluster == "" {
			continue
		}

		if cluster != "" && consent.cluster != cluster {
			return "", false, fmt.Errorf("node %v was given cluster id %s, but %s was given %s: give all nodes the same id, "+
				"or set it on only one", consent.peer, consent.cluster, givenTo, cluster)
		}
		cluster = consent.cluster
		givenTo = "node " + consent.peer.String()
	}
	return cluster, true, nil
}

// answerIfEmpty answers a request while this node's directory is empty. answered is false if it is not.
func (q *Quorum) answerIfEmpty(caller Self, req Request) (reply Reply, answered bool) {
	q.startup.mu.Lock()
	defer q.startup.mu.Unlock()
	if !q.startup.isEmpty {
		return Reply{}, false
	}

	if caller.ID < 0 {
		return refuse("the request has no node id"), true
	}
	if caller.ID == q.config.NodeID {
		return refuse("node id %d is already used by this node", caller.ID), true
	}
	if len(q.config.Voters) > 0 {
		return q.answerAsListedVoter(caller, req), true
	}

	// This node has no list of voters, so it can only consent to a caller that has none either.
	callerIsStandalone := req.Kind == Bootstrap && len(req.Voters) == 0
	if callerIsStandalone {
		return q.answerStandalone(caller.ReplicaKey), true
	}
	peers := strings.Join(peerNames(q.config.Peers), ",")
	return notNow("its directory is empty, and it waits to join the quorum of %s", peers), true
}

// answerAsListedVoter answers a request while this node has an empty directory and a list of voters. It consents only
// to a new quorum of exactly those voters. The caller holds the lock of q.startup.
func (q *Quorum) answerAsListedVoter(caller Self, req Request) Reply {
	ownVoters := q.config.voterNames()
	if req.Kind != Bootstrap || len(req.Voters) == 0 {
		return notNow("its directory is empty, and it waits for the voters %s", strings.Join(ownVoters, ","))
	}

	// With different lists, two nodes could each take themselves for the first voter.
	if !slices.Equal(req.Voters, ownVoters) {
		return notNow("its list of voters is %s, and the list of node %d is %s: make them the same",
			strings.Join(ownVoters, ","), caller.ID, strings.Join(req.Voters, ","))
	}

	ownCluster := q.config.ClusterID
	bothHaveCluster := ownCluster != "" && caller.Cluster != ""
	if bothHaveCluster && ownCluster != caller.Cluster {
		return notNow("it was given cluster id %s, but node %d was given %s: give all nodes the same id, or set it on only one",
			ownCluster, caller.ID, caller.Cluster)
	}

	// Only the first voter acts on the consent. If two nodes have its id, each would start a quorum.
	if caller.ID == q.config.Voters[0].NodeID {
		q.startup.recordAsker(caller.ReplicaKey)
		if len(q.startup.askers) > 1 {
			return notNow("node %d is connecting with two different directory ids: if it was not just restarted, stop one of the two nodes",
				caller.ID)
		}
	}
	return Reply{Outcome: Waiting, Cluster: ownCluster}
}

// AwaitVoters returns when a majority of the listed voters votes, or did so once. Until then, the node that has started
// the quorum must not serve: its disk alone would acknowledge changes. listed is empty unless this is that node.
func (q *Quorum) AwaitVoters(ctx context.Context, listed []int32) error {
	if len(listed) == 0 {
		return nil
	}
	bootstrapped, err := q.log.HasFlag(Bootstrapped)
	if err != nil || bootstrapped {
		return err
	}

	ticker := time.NewTicker(progressPollInterval)
	defer ticker.Stop()
	defer q.reportWait("")

	lastLogged := time.Now()
	for {
		missing := q.notVoting(listed)
		majorityVotes := 2*len(missing) < len(listed)
		if majorityVotes {
			q.logger.Info("raftlog: a majority of the listed voters has joined", "missing", missing)
			return q.log.SetFlag(Bootstrapped)
		}

		q.reportWait(fmt.Sprintf("this node has started the quorum and waits for the voters %v to join", missing))
		if time.Since(lastLogged) > waitLogInterval {
			lastLogged = time.Now()
			q.logger.Warn("raftlog: waiting for a majority of the listed voters", "listed", listed, "missing", missing)
		}

		select {
		case <-ticker.C:
		case <-q.ctx.Done():
			return context.Cause(q.ctx)
		case <-ctx.Done():
			return fmt.Errorf("raftlog: stopped before a majority of the listed voters had joined: %w", context.Cause(ctx))
		}
	}
}

// notVoting returns those of some nodes that are not committed voters.
func (q *Quorum) notVoting(nodes []int32) []int32 {
	members, _ := q.log.Members()
	votes := func(id int32) bool {
		return slices.ContainsFunc(members, func(m Member) bool { return m.Voter && m.ID == id })
	}
	return slices.DeleteFunc(slices.Clone(nodes), votes)
}
