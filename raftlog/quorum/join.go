package quorum

// A node with an empty directory enters an existing quorum in four steps:
//
//  1. It makes up a directory id. It asks its peers for their cluster id and whether they would
//     admit it. It stores nothing before that, so a refusal leaves no trace. This is Enter.
//  2. It stores its identity with a flag that it joined. Such a directory never starts a new
//     history.
//  3. raft starts with an empty log and stands for no election. The node asks to be admitted and
//     becomes a non-voter. This is Join.
//  4. The leader sends the log or a snapshot, and makes the node a voter once it has caught up.
//
// After a crash the node continues from its stored state with the same directory id, so a repeated
// request is harmless. It also stores that it was admitted. A removed node therefore does not come
// back by itself. Entries in the log do not prove the admission, because a leader sends them before
// the change of members is committed.
//
// In step 1 the node may find that there is no quorum yet. bootstrap.go and standalone.go decide whether it starts one.

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"yakt/records/sleep"
)

const (
	// maxRetryBackoff is the longest pause between two rounds of requests.
	maxRetryBackoff = time.Second
	// firstRetryBackoff is the pause after the first round. It doubles with each further one.
	firstRetryBackoff = maxRetryBackoff / 16
)

// Enter asks the peers about a node with an empty directory. It returns the id of the cluster that
// the node belongs to from now on. bootstrap is true if this node starts the quorum. newCluster
// makes up an id for that, which is used unless one of the nodes was given an id.
func (q *Quorum) Enter(ctx context.Context, self Self,
	newCluster func() string) (cluster string, bootstrap bool, err error) {
	q.logger.Info("raftlog: empty directory; asking to join a quorum", "dir", q.config.Dir,
		"peers", peerNames(q.config.Peers))
	cluster, bootstrap, err = q.askUntilDecided(ctx, MayJoin, self)
	if err != nil {
		return "", false, err
	}
	if !bootstrap {
		return cluster, false, nil
	}

	madeUp := newCluster()
	if cluster == "" {
		cluster = madeUp
	}
	if q.config.Standalone {
		q.logger.Info("raftlog: no peer belongs to a cluster; starting a new one", "cluster", cluster)
	} else {
		q.logger.Info("raftlog: all voters agree; starting the quorum", "cluster", cluster)
	}
	return cluster, true, nil
}

// Join asks the quorum to admit this node, unless it did so before. It reports whether the quorum
// has admitted the node now.
func (q *Quorum) Join(ctx context.Context) (admitted bool, err error) {
	admittedBefore, err := q.log.HasFlag(Admitted)
	if err != nil || admittedBefore {
		return false, err
	}

	// A node that waits for an operator never asks by itself, not even after a restart with other settings.
	if q.config.Wait {
		return false, q.log.SetFlag(Admitted)
	}

	if len(q.config.Peers) == 0 {
		if q.log.LastIndex() > 0 {
			return false, nil // There is nobody to ask, but its log may say that it is a member.
		}
		return false, fmt.Errorf("raftlog: %s belongs to a node that has not joined cluster %s yet: "+
			"start it with --peers and the addresses of that cluster's controllers", q.config.Dir, q.self.Load().Cluster)
	}

	if _, _, err := q.askUntilDecided(ctx, Join, *q.self.Load()); err != nil {
		return false, err
	}
	q.logger.Info("raftlog: joined the quorum; will vote after catching up", "cluster", q.self.Load().Cluster)
	return true, q.log.SetFlag(Admitted)
}

// A joinAttempt is the state of askUntilDecided from one round of requests to the next.
type joinAttempt struct {
	// kind is MayJoin, Join or Rejoin. Join becomes Rejoin once this node has entries.
	kind RequestKind
	self Self
	// began is the time of the first round.
	began time.Time
}

// A roundResult is the outcome of asking each peer once.
type roundResult struct {
	// decided is set if the quorum approves the request, or if this node starts the quorum.
	decided bool
	// bootstrap is set if this node starts the quorum.
	bootstrap bool
	// cluster is the cluster id after a decision. It is empty for a new quorum whose nodes were given none.
	cluster string
	// failures says why there is no decision yet. It has the error for each peer.
	failures []error
}

// askUntilDecided asks the peers in rounds, until the quorum approves or refuses the request, or until this node may
// start the quorum. It gives up when ctx or the log ends.
func (q *Quorum) askUntilDecided(
	ctx context.Context, kind RequestKind, self Self,
) (cluster string, bootstrap bool, _ error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stopCancelling := context.AfterFunc(q.ctx, func() { cancel(context.Cause(q.ctx)) })
	defer stopCancelling()

	q.reportWait(q.waitReason(nil))
	defer q.reportWait("")

	attempt := &joinAttempt{kind: kind, self: self, began: time.Now()}
	backoff := firstRetryBackoff
	var lastLogged time.Time
	for {
		round, err := q.askEachPeer(ctx, attempt)
		if err != nil {
			return "", false, err
		}
		if round.decided {
			return round.cluster, round.bootstrap, nil
		}

		q.reportWait(q.waitReason(round.failures))
		if ctx.Err() == nil && time.Since(lastLogged) > waitLogInterval {
			lastLogged = time.Now()
			attrs := []any{"err", errors.Join(round.failures...)}
			attrs = append(attrs, q.adviceOnStandalone(attempt.kind)...)
			q.logger.Warn("raftlog: not in the quorum yet; asking again", attrs...)
		}

		if !sleep.For(ctx, backoff) {
			return "", false, fmt.Errorf("raftlog: stopped before joining the quorum: %w", context.Cause(ctx))
		}
		backoff = min(2*backoff, maxRetryBackoff)
	}
}

// askEachPeer asks one peer after another, until one decides. The error is a refusal that a retry cannot fix.
func (q *Quorum) askEachPeer(ctx context.Context, attempt *joinAttempt) (roundResult, error) {
	q.switchToRejoin(attempt)

	// A node that leads was admitted, and only the reply was lost. The others would just tell it to ask itself.
	if attempt.kind != MayJoin && q.isLeader() {
		return roundResult{decided: true, cluster: attempt.self.Cluster}, nil
	}

	roundBegan := time.Now()
	var failures []error
	for _, peer := range q.config.Peers {
		cluster, err := q.askForApproval(ctx, peer, attempt.kind, attempt.self)
		if err == nil {
			return roundResult{decided: true, cluster: cluster}, nil
		}

		// The leader refuses a voter that says that its log is empty. If entries have come during the request, such a
		// refusal no longer counts.
		switched := q.switchToRejoin(attempt)

		// A rejected login speaks for one peer only, so it is judged after the round.
		isFinal := errors.Is(err, os.ErrInvalid) && !errors.Is(err, ErrLoginRejected)
		if isFinal && !switched {
			return roundResult{}, fmt.Errorf("raftlog: not admitted to the quorum: %w", err)
		}
		failures = append(failures, err)
	}

	if allRejectLogin(failures) {
		return roundResult{}, fmt.Errorf("raftlog: not admitted to the quorum: %w", errors.Join(failures...))
	}

	if attempt.kind != MayJoin {
		return roundResult{failures: failures}, nil
	}
	return q.decideNewQuorum(attempt, failures, roundBegan), nil
}

// ErrLoginRejected matches the error of a link.Dialer whose credentials a peer does not accept.
var ErrLoginRejected = errors.New("the login was rejected")

// allRejectLogin reports whether every peer has rejected this node's credentials. One rejection proves nothing,
// because that peer may be the one with the wrong password. If it ended this node, one such peer would keep a healthy
// node out of the quorum.
func allRejectLogin(failures []error) bool {
	for _, err := range failures {
		if !errors.Is(err, ErrLoginRejected) {
			return false
		}
	}
	return len(failures) > 0
}

// switchToRejoin changes the request from Join to Rejoin once the leader has sent entries. It reports whether it has
// just done so.
func (q *Quorum) switchToRejoin(attempt *joinAttempt) (switched bool) {
	if attempt.kind != Join || q.log.LastIndex() == 0 {
		return false
	}
	attempt.kind = Rejoin
	return true
}

// decideNewQuorum ends a round in which no peer has offered a quorum to join. It decides from the peers' replies
// whether this node starts one.
func (q *Quorum) decideNewQuorum(attempt *joinAttempt, replies []error, roundBegan time.Time) roundResult {
	var cluster string
	var bootstrap bool
	var blocker error
	if q.config.Standalone {
		cluster, bootstrap, blocker = q.decideStandalone(attempt.self.Cluster, replies, attempt.began, roundBegan)
	} else {
		cluster, bootstrap, blocker = q.mayBootstrap(attempt.self.Cluster, replies, roundBegan)
	}

	if bootstrap {
		return roundResult{decided: true, bootstrap: true, cluster: cluster}
	}
	if blocker != nil {
		replies = append(replies, blocker)
	}
	return roundResult{failures: replies}
}

// waitReason names the peers that this node waits for after a round of replies. A voter that has consented
// to a new quorum is not among them.
func (q *Quorum) waitReason(replies []error) string {
	if q.startup.isEmptyBesideCluster() {
		return "this node has an empty directory, and waits to join the quorum of " + peerList(q.config.Peers) +
			"; only a leader can admit it, so run `yakt status` against a controller that still has its data"
	}
	if len(q.config.Voters) == 0 {
		return "this node waits to join the quorum of " + peerList(q.config.Peers) + "; its server log has the details"
	}

	missing := slices.Clone(q.config.Peers)
	for _, err := range replies {
		if consent, ok := errors.AsType[consentError](err); ok {
			missing = slices.DeleteFunc(missing, func(peer Peer) bool { return peer == consent.peer })
		}
	}
	if len(missing) == 0 {
		missing = q.config.Voters[:1] // All consent, so it is up to the first voter to start the quorum.
	}
	return "this node waits for the voters " + peerList(missing) + "; its server log has the details"
}

// String returns ID/HOST:PORT, or the address alone.
func (p Peer) String() string {
	if p.NodeID == AnyNode {
		return p.Addr
	}
	return fmt.Sprintf("%d/%s", p.NodeID, p.Addr)
}

// peerNames returns each peer as text.
func peerNames(peers []Peer) []string {
	var names []string
	for _, peer := range peers {
		names = append(names, peer.String())
	}
	return names
}

// peerList returns the peers as one text, for a sentence.
func peerList(peers []Peer) string { return strings.Join(peerNames(peers), ", ") }
