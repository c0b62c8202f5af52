package quorum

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

// A new quorum starts from one list of voters that all nodes were given. Exactly one history may
// start, even if nodes crash or disks are erased. So the nodes do not start it on their own:
//
//  1. A node with an empty directory asks all others on the list. If one of them is in a cluster,
//     it joins that one.
//  2. Meanwhile it answers the others: its directory is empty, and its list is the same or not.
//  3. The voter with the lowest id starts the quorum alone, once all others have agreed in one
//     round of requests. From that moment on it names its cluster id.
//  4. The others find it, join and become voters. The first node does not serve before a majority
//     of the list votes. Otherwise a single disk could acknowledge changes.
//
// A second start is impossible while anything is left of the first one, because a node that has
// joined says so. The first node stores the list with its identity, and later that a majority has
// voted. After a crash it keeps waiting.

// livenessTimeout is how long a node may take to answer before it counts as down. A follower answers
// several heartbeats a second.
const livenessTimeout = 3 * time.Second

// waiting is the state of a node with an empty directory that was told of others.
type waiting struct {
	mu    sync.Mutex
	empty bool // until its cluster is decided

	met    string // the cluster that a peer has named, or empty
	starts bool   // this node has decided to start a quorum alone

	// asked has the servers that asked for consent to start a quorum, and when. Two directories
	// under one id could otherwise both get the consent of all.
	asked map[records.ReplicaKey]time.Time
}

// onlyOne notes a server that asks for consent. It reports whether no other one has asked lately.
func (w *waiting) onlyOne(server records.ReplicaKey) bool {
	if w.asked == nil {
		w.asked = map[records.ReplicaKey]time.Time{}
	}
	maps.DeleteFunc(w.asked, func(_ records.ReplicaKey, at time.Time) bool { return time.Since(at) > livenessTimeout })
	w.asked[server] = time.Now()
	return len(w.asked) == 1
}

// SetVoters checks the list of voters. The others on it become the peers.
func (c *Config) SetVoters() error {
	if len(c.Voters) == 0 {
		return nil
	}
	c.Standalone = false // the voters start together
	if len(c.Peers) > 0 {
		return errors.New("raftlog: both peers and a list of voters are given; give one of them")
	}
	if len(c.Voters) > 255 {
		return fmt.Errorf("raftlog: %d voters are given; the limit is 255", len(c.Voters))
	}
	byID := func(a, b Peer) int { return cmp.Compare(a.NodeID, b.NodeID) }
	c.Voters = slices.SortedFunc(slices.Values(c.Voters), byID)
	c.Peers = slices.DeleteFunc(slices.Clone(c.Voters), func(p Peer) bool { return p.NodeID == c.NodeID })
	return nil
}

// voterNames returns the listed voters in the form of the properties file.
func (c *Config) voterNames() (names []string) {
	for _, v := range c.Voters {
		names = append(names, fmt.Sprintf("%d@%s", v.NodeID, v.Addr))
	}
	return names
}

// Enter asks the peers about a node with an empty directory. It returns the id of the cluster that
// the node belongs to from now on. bootstrap is true if this node starts the quorum. newCluster
// makes up an id for that.
func (q *Quorum) Enter(ctx context.Context, self Self,
	newCluster func() string) (cluster string, bootstrap bool, err error) {
	q.logger.Info("raftlog: empty directory; asking to join a quorum", "dir", q.config.Dir,
		"peers", peerNames(q.config.Peers))
	cluster, bootstrap, err = q.ask(ctx, MayJoin, self)
	if err != nil {
		return "", false, err
	}
	if bootstrap {
		cluster = cmp.Or(cluster, newCluster())
		if q.config.Standalone {
			q.logger.Info("raftlog: no peer belongs to a cluster; starting a new one", "cluster", cluster)
		} else {
			q.logger.Info("raftlog: all voters agree; starting the quorum", "cluster", cluster)
		}
	}
	return cluster, bootstrap, nil
}

// SetEmpty says whether this node's directory is empty and its cluster undecided. became runs under
// the same lock, so that no request sees one without the other.
func (q *Quorum) SetEmpty(empty bool, became func()) {
	q.waiting.mu.Lock()
	defer q.waiting.mu.Unlock()
	q.waiting.empty = empty
	became()
}

// mayBootstrap decides from a round of replies whether this node starts the quorum, and under which
// given cluster id.
func (q *Quorum) mayBootstrap(cluster string, replies []error, asked time.Time) (of string, bootstrap bool, err error) {
	c := q.config
	if len(c.Voters) == 0 || c.Voters[0].NodeID != c.NodeID || time.Since(asked) > livenessTimeout {
		return "", false, nil
	}
	return agreedCluster(cluster, replies)
}

// agreedCluster reports whether all replies agree to a new quorum. It returns the cluster id that
// this node or one of the others was given.
func agreedCluster(cluster string, replies []error) (of string, agreed bool, err error) {
	from := "this node"
	for _, err := range replies {
		var w consentError
		if !errors.As(err, &w) {
			return "", false, nil
		}
		if cluster != "" && w.cluster != "" && w.cluster != cluster {
			return "", false, fmt.Errorf("node %v was given cluster id %s, and %s %s: "+
				"give all the same id, or give it to one of them", w.peer, w.cluster, from, cluster)
		}
		if w.cluster != "" {
			cluster, from = w.cluster, "node "+w.peer.String()
		}
	}
	return cluster, true, nil
}

// answerEmpty answers a request while this node's directory is empty. ok is false if it is not.
func (q *Quorum) answerEmpty(from Self, req Request) (reply Reply, ok bool) {
	w := &q.waiting
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.empty {
		return reply, false
	}
	own, given := q.config.voterNames(), q.config.ClusterID
	switch {
	case from.ID < 0:
		return refuse("the caller gave no server id"), true
	case from.ID == q.config.NodeID:
		return refuse("node id %d is this node's own", from.ID), true
	case len(own) == 0 && req.Kind == Bootstrap && len(req.Voters) == 0:
		return q.answerStandalone(from.ReplicaKey), true
	case len(own) == 0:
		peers := strings.Join(peerNames(q.config.Peers), ",")
		return notNow("its directory is empty, and it waits to join the quorum of %s", peers), true
	case req.Kind != Bootstrap, len(req.Voters) == 0:
		return notNow("its directory is empty, and it waits for the voters %s", strings.Join(own, ",")), true
	case !slices.Equal(req.Voters, own):
		return notNow("its list of voters is %s, and the list of node %d is %s: make them the same",
			strings.Join(own, ","), from.ID, strings.Join(req.Voters, ",")), true
	case given != "" && from.Cluster != "" && given != from.Cluster:
		return notNow("it was given cluster id %s, and node %d %s: give all the same id, or give it to one of them",
			given, from.ID, from.Cluster), true
	case from.ID == q.config.Voters[0].NodeID && !w.onlyOne(from.ReplicaKey):
		return notNow("node %d asks from two directories: if it was not just restarted, stop one of the two nodes",
			from.ID), true
	}
	return Reply{Outcome: Waiting, Cluster: given}, true
}

// AwaitVoters returns when a majority of the listed voters votes, or did so once. listed is empty
// unless this node started the quorum.
func (q *Quorum) AwaitVoters(ctx context.Context, listed []int32) error {
	if len(listed) == 0 {
		return nil
	}
	done, err := q.log.Marked(Bootstrapped)
	if err != nil || done {
		return err
	}
	check := time.NewTicker(progressPollInterval)
	defer check.Stop()
	defer q.awaits("")
	for logged := time.Now(); ; {
		missing := q.notVoting(listed)
		if 2*len(missing) < len(listed) {
			q.logger.Info("raftlog: a majority of the listed voters has joined", "missing", missing)
			return q.log.SetMark(Bootstrapped)
		}
		q.awaits(fmt.Sprintf("this node has started the quorum and waits for the voters %v to join", missing))
		if time.Since(logged) > waitLogInterval {
			logged = time.Now()
			q.logger.Warn("raftlog: waiting for a majority of the listed voters", "listed", listed, "missing", missing)
		}
		select {
		case <-check.C:
		case <-q.ctx.Done():
			return context.Cause(q.ctx)
		case <-ctx.Done():
			return fmt.Errorf("raftlog: stopped before a majority of the listed voters had joined: %w", context.Cause(ctx))
		}
	}
}

// notVoting returns the nodes that are not committed voters.
func (q *Quorum) notVoting(nodes []int32) []int32 {
	members, _ := q.log.Members()
	return slices.DeleteFunc(slices.Clone(nodes), func(id int32) bool {
		return slices.ContainsFunc(members, func(m Member) bool { return m.Voter && m.ID == id })
	})
}
