package quorum

// This file sends one request about the quorum to another controller, and follows a reply that names the leader.
// The callers repeat the request where they need to.

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"yakt/raftlog/internal/protocol/phrases"
)

// AskTimeout bounds one request. It is long, because the leader may first wait for another change of the members,
// and then for a sign of life from a member that the caller would replace.
const AskTimeout = 30 * time.Second

// A peerReply is a reply together with its sender.
type peerReply struct {
	from Peer
	// cluster is the cluster id of the sender. It is empty if the sender's directory is empty.
	cluster string
	reply   Reply
}

// askForApproval sends a request to the leader, through one peer. If the leader approves, it returns the cluster id.
// Any other reply becomes an error: a refusedError, a consentError or a retryableError.
func (q *Quorum) askForApproval(ctx context.Context, peer Peer, kind RequestKind, self Self) (cluster string, _ error) {
	got, err := q.askLeader(ctx, peer, kind, self)
	if err != nil {
		return "", err
	}

	// A node that waits for an operator, as the reply advises, needs nothing but the cluster id.
	followsAdvice := q.config.Wait && strings.Contains(got.reply.Why, phrases.AdviceToWait)
	if followsAdvice && kind == MayJoin && got.cluster != "" {
		return got.cluster, nil
	}

	why := fmt.Sprintf("node %v says: %s", got.from, got.reply.Why)
	switch got.reply.Outcome {
	case Done:
		return got.cluster, nil
	case Refused:
		return "", refusedError{why}
	case Waiting:
		return "", consentError{peer: got.from, cluster: got.reply.Cluster}
	}
	return "", retryableError{why}
}

// askLeader asks one peer. If that names the leader, it asks the leader, but follows no further redirection.
func (q *Quorum) askLeader(ctx context.Context, peer Peer, kind RequestKind, self Self) (peerReply, error) {
	first, err := q.askPeer(ctx, peer, kind, self)
	if err != nil || first.reply.Outcome != AskLeader {
		return first, err
	}

	// With the peer's cluster id in the handshake, a node of another cluster at the leader's address refuses.
	self.Cluster = first.cluster
	leader := Peer{NodeID: first.reply.Leader.ID, Addr: first.reply.Address}
	second, err := q.askPeer(ctx, leader, kind, self)

	// The peer has accepted this node's login, so the leader's rejection must not count as the peer's. All peers name
	// the same leader, and that one controller would otherwise make a joining node give up. Only the text is kept.
	if errors.Is(err, ErrLoginRejected) {
		return peerReply{}, errors.New(err.Error())
	}
	return second, err
}

// askPeer sends one request to one peer, and returns its reply. It notes if the peer belongs to a cluster.
func (q *Quorum) askPeer(ctx context.Context, peer Peer, kind RequestKind, self Self) (peerReply, error) {
	afterHandshake := func(answering Self) (Request, error) {
		if answering.Cluster != "" {
			q.startup.recordCluster(answering.Cluster)
		}
		return q.requestFor(peer, answering, kind)
	}
	reply, answering, err := q.network.Ask(ctx, peer.Addr, self, afterHandshake)

	// Only the handshake tells the cluster id. An approval without one is of no use, so the caller asks again.
	if err == nil && reply.Outcome == Done && answering.Cluster == "" {
		err = errors.New("the peer joined a quorum during this request, so its cluster id is still unknown; try again")
	}
	if err != nil {
		return peerReply{}, fmt.Errorf("node %v: %w", peer, err)
	}
	return peerReply{from: peer, cluster: answering.Cluster, reply: reply}, nil
}

// requestFor returns the request for the node that has answered at a peer's address, or why that node is not asked.
func (q *Quorum) requestFor(peer Peer, answering Self, kind RequestKind) (Request, error) {
	req := Request{Kind: kind, Address: q.config.Advertise}

	isAnotherNode := peer.NodeID != AnyNode && answering.ID != peer.NodeID
	if isAnotherNode {
		return req, fmt.Errorf("server %s answers there", answering.ReplicaKey)
	}
	if answering.Cluster != "" {
		return req, nil
	}

	// The peer's directory is empty. That only matters to a node that has no cluster either. If this node may start
	// a quorum, it asks for the peer's consent instead.
	if kind != MayJoin {
		return req, errors.New("its directory is empty")
	}
	if len(q.config.Voters) > 0 || q.config.Standalone {
		req.Kind = Bootstrap
		req.Voters = q.config.voterNames()
	}
	return req, nil
}
