package quorum

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"
)

// A node with an empty directory enters an existing quorum in four steps:
//
//  1. It makes up a directory id. It asks its peers for their cluster id and whether they would
//     admit it. It stores nothing before that, so a refusal leaves no trace.
//  2. It stores its identity with a mark that it joined. Such a directory never starts a new
//     history.
//  3. raft starts with an empty log and stands for no election. The node asks to be admitted and
//     becomes a non-voter.
//  4. The leader sends the log or a snapshot, and makes the node a voter once it has caught up.
//
// After a crash the node continues from its stored state with the same directory id, so a repeated
// request is harmless. It also stores that it was admitted. A removed node therefore does not come
// back by itself. Entries in the log do not prove the admission, because a leader sends them before
// the change of members is committed.

const (
	// AskTimeout bounds one request. The leader may wait that long for a sign of life from an old
	// member.
	AskTimeout = 30 * time.Second
	// maxRetryBackoff is the longest pause between two rounds of requests.
	maxRetryBackoff = time.Second
	// waitLogInterval is how often a waiting node logs why it waits.
	waitLogInterval = 10 * time.Second
	// adviceToWait is in the reply to a node that only an operator can add. A node that follows the
	// advice needs nothing but the cluster id.
	adviceToWait = "--wait"
)

// Join asks the quorum to admit this node, unless it did so before. It reports whether the quorum
// has admitted the node now.
func (q *Quorum) Join(ctx context.Context) (admitted bool, err error) {
	done, err := q.log.Marked(Admitted)
	if err != nil || done {
		return false, err
	}
	hasPeers := len(q.config.Peers) > 0
	switch {
	case q.config.Wait:
		return false, q.log.SetMark(Admitted)
	case q.log.LastIndex() > 0 && !hasPeers:
		return false, nil // perhaps its log says that it is a member
	case !hasPeers:
		return false, fmt.Errorf("raftlog: %s belongs to a node that has not joined cluster %s yet: "+
			"start it with -e and members of that quorum", q.config.Dir, q.self.Load().Cluster)
	}
	if _, _, err := q.ask(ctx, Join, *q.self.Load()); err != nil {
		return false, err
	}
	q.logger.Info("raftlog: joined the quorum; will vote after catching up", "cluster", q.self.Load().Cluster)
	return true, q.log.SetMark(Admitted)
}

func peerNames(peers []Peer) (names []string) {
	for _, p := range peers {
		names = append(names, p.String())
	}
	return names
}

// String returns ID/HOST:PORT, or the address alone.
func (p Peer) String() string {
	if p.NodeID == AnyNode {
		return p.Addr
	}
	return fmt.Sprintf("%d/%s", p.NodeID, p.Addr)
}

// ask asks one peer after another until one decides, or until all agree that this node starts the
// quorum.
func (q *Quorum) ask(ctx context.Context, kind RequestKind, self Self) (cluster string, bootstrap bool, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(q.ctx, func() { cancel(context.Cause(q.ctx)) })()
	q.awaits(q.awaited(nil))
	defer q.awaits("")
	var logged time.Time
	since := time.Now()
	for pause := maxRetryBackoff / 16; ; pause = min(2*pause, maxRetryBackoff) {
		if kind == Join && q.log.LastIndex() > 0 {
			kind = Rejoin
		}
		if kind != MayJoin {
			if _, leads := q.log.Leading(); leads { // the reply was lost, and the others would name this node
				return self.Cluster, false, nil
			}
		}
		asked := time.Now()
		var errs []error
		for _, p := range q.config.Peers {
			cluster, err := q.askThrough(ctx, p, kind, self)
			switch {
			case err == nil:
				return cluster, false, nil
			case kind == Join && q.log.LastIndex() > 0:
				kind = Rejoin // entries came meanwhile: a refusal of an empty log no longer counts
			case errors.Is(err, os.ErrInvalid):
				return "", false, fmt.Errorf("raftlog: not admitted to the quorum: %w", err)
			}
			errs = append(errs, err)
		}
		if kind == MayJoin {
			cluster, bootstrap, err := q.mayBootstrap(self.Cluster, errs, asked)
			if q.config.Standalone {
				cluster, bootstrap, err = q.mayStartAlone(self.Cluster, errs, since, asked)
			}
			if bootstrap {
				return cluster, true, nil
			}
			errs = append(errs, err)
		}
		q.awaits(q.awaited(errs))
		if ctx.Err() == nil && time.Since(logged) > waitLogInterval {
			logged = time.Now()
			q.logger.Warn("raftlog: not in the quorum yet; asking again",
				append([]any{"err", errors.Join(errs...)}, q.adviceOnStandalone(kind)...)...)
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return "", false, fmt.Errorf("raftlog: stopped before joining the quorum: %w", context.Cause(ctx))
		}
	}
}

// awaited names the peers that this node waits for after a round of replies. A peer that has agreed
// to a new quorum is not among them.
func (q *Quorum) awaited(replies []error) string {
	peers := slices.Clone(q.config.Peers)
	for _, err := range replies {
		if w, ok := errors.AsType[consentError](err); ok {
			peers = slices.DeleteFunc(peers, func(p Peer) bool { return p == w.peer })
		}
	}
	if len(q.config.Voters) == 0 {
		return "this node waits to join the quorum of " + peerList(q.config.Peers) + "; its log has the details"
	}
	if len(peers) == 0 { // all agree, and the first one starts the quorum
		peers = q.config.Voters[:1]
	}
	return "this node waits for the voters " + peerList(peers) + "; its log has the details"
}

func peerList(peers []Peer) string { return strings.Join(peerNames(peers), ", ") }

// askLeader asks one peer, and the leader if the peer names one. It returns the node that answered
// and its cluster id.
func (q *Quorum) askLeader(ctx context.Context, p Peer, kind RequestKind, self Self) (Peer, string, Reply, error) {
	cluster, reply, err := q.askPeer(ctx, p, kind, self)
	if err == nil && reply.Outcome == AskLeader {
		p = Peer{reply.Leader.ID, reply.Address}
		self.Cluster = cluster
		cluster, reply, err = q.askPeer(ctx, p, kind, self)
	}
	return p, cluster, reply, err
}

// askThrough asks the leader, through one peer.
func (q *Quorum) askThrough(ctx context.Context, p Peer, kind RequestKind, self Self) (cluster string, err error) {
	p, cluster, reply, err := q.askLeader(ctx, p, kind, self)
	if err != nil {
		return "", err
	}
	if q.config.Wait && kind == MayJoin && cluster != "" && strings.Contains(reply.Why, adviceToWait) {
		return cluster, nil
	}
	why := fmt.Sprintf("node %v says: %s", p, reply.Why)
	switch reply.Outcome {
	case Done:
		return cluster, nil
	case Refused:
		return "", refusedError{why}
	case Waiting:
		return "", consentError{p, reply.Cluster}
	}
	return "", retryableError{why}
}

func (q *Quorum) askPeer(ctx context.Context, p Peer, kind RequestKind,
	self Self) (cluster string, _ Reply, err error) {
	request := func(peer Self) (Request, error) {
		req := Request{Kind: kind, Address: q.config.Advertise}
		if peer.Cluster != "" {
			q.waiting.meet(peer.Cluster)
		}
		switch {
		case peer.ID != p.NodeID && p.NodeID != AnyNode:
			return req, fmt.Errorf("server %s answers there", peer.ReplicaKey)
		case peer.Cluster != "": // it is in a quorum
		case kind != MayJoin:
			return req, errors.New("its directory is empty")
		case len(q.config.Voters) > 0, q.config.Standalone:
			req.Kind, req.Voters = Bootstrap, q.config.voterNames()
		}
		return req, nil
	}
	reply, peer, err := q.network.Ask(ctx, p.Addr, self, request)
	if err == nil && reply.Outcome == Done && peer.Cluster == "" { // only the handshake has the cluster id
		err = errors.New("it has started the quorum while it was being asked")
	}
	if err != nil {
		return "", reply, fmt.Errorf("node %v: %w", p, err)
	}
	return peer.Cluster, reply, nil
}
