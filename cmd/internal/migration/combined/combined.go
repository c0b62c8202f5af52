// Package combined takes over from nodes of Apache Kafka that are broker and controller in one, and gives the log
// back to them. Those combined nodes keep running, and YAKt never touches their directories.
//
// A node of YAKt has an id and a port of its own. While it waits, it keeps a copy of their metadata log, the local log.
// On the operator's command it wins an election among them, and retires them: it makes them store a record that names
// it as the only voter. Then it writes its own data directory from the local log, and YAKt's other nodes join it.
// Package election has the rules, and docs/design/migration.md#an-election-among-combined-nodes the reasons.
//
//	combined.go    a waiting node: its start, its end, and how it follows the log
//	join.go        when it joins a peer that has taken over
//	status.go      what that node tells others about itself
//	locallog.go    its copy of the log, whose end is also in memory
//	rehearse.go    the rehearsal on each node
//	check.go       the checks before the election
//	retire.go      the election, the retirement of the voters, and the new data directory
//	giveback.go    the way back
//	unregister.go  the removal of YAKt's registrations after that
//	command.go     the side of `yakt migrate take-over`
//	term.go        one epoch as the leader of the old voters, in either direction
//	ballot.go      one election among the old voters, in either direction
//	voters.go      the requests of Apache's Raft
//	announce.go    keeps the former voters with YAKt's leader
package combined

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/connect/security"
	"yakt/cmd/internal/datadir"
	"yakt/cmd/internal/migration/samelog"
	"yakt/cmd/internal/migration/takeover"
	"yakt/controller/image"
	"yakt/raftlog"
	"yakt/raftlog/link"
	"yakt/raftlog/migrate"
	"yakt/raftlog/store"
	"yakt/records/sleep"
)

const (
	// pollInterval is the usual time between two requests that ask or tell another node the same thing.
	pollInterval = 500 * time.Millisecond
	// fastPollInterval takes its place while changes of the metadata wait for the answer.
	fastPollInterval = pollInterval / 10
)

// A Node waits beside combined nodes until it has taken over, or can join a peer that has. Any goroutine
// may call its methods.
type Node struct {
	// requestHandler gives the node its method Begin, which answers Kafka's protocol.
	*requestHandler

	settings config.Settings
	security *security.Node
	logger   *slog.Logger

	// localLog is the copy of Apache's log. Apart from its image and its folder, only the goroutine of Run uses it.
	localLog *localLog
	// retries spaces out the attempts to finish a retirement that has stopped halfway. Only that goroutine uses it.
	retries backoff

	// rehearsing is held during a rehearsal, since all of them use the same folder.
	rehearsing sync.Mutex
	// rehearsedBytes counts the progress of all rehearsals.
	rehearsedBytes atomic.Int64

	// mu guards shared.
	mu     sync.Mutex
	shared sharedState
}

// New returns a node that has not begun. The settings must have the advertised address.
func New(s config.Settings, secure *security.Node, logger *slog.Logger) *Node {
	n := &Node{
		settings: s,
		security: secure,
		logger:   logger,
		localLog: &localLog{listener: s.ListenerName},
		shared: sharedState{
			fetchErr:     errors.New("this node is copying the metadata log"),
			rehearsalErr: errors.New("this node is rehearsing the migration (a dry run)"),
		},
	}
	n.localLog.image.Store(new(image.Image))
	n.localLog.caughtUp = n.caughtUp
	n.requestHandler = newRequestHandler(s.Authorizer, n.localLog.image.Load)
	return n
}

// Run returns once the data directory has a log, or a quorum runs that the node can join. Until then it
// answers the requests of other nodes and of commands at port, and closes that afterwards.
func (n *Node) Run(ctx context.Context, port net.Listener) (takeover.Result, error) {
	defer n.update(func(s *sharedState) { s.finished = true })
	result := takeover.Result{Cluster: n.settings.ClusterID, Peers: n.settings.Peers}

	hasData, err := n.open()
	if err != nil || hasData {
		return result, errors.Join(err, port.Close())
	}

	identify := func(c net.Conn) raftlog.Sender { return n.security.QuorumSender(c, n.localLog.image.Load()) }
	answers := raftlog.ServeRPCs(map[byte]raftlog.Answerer{
		byte(takeover.StatusRPC): takeover.Answer(n.Status, func() {}),
		byte(Kind):               Kind.Handler(n.answer),
	})
	server := link.Listen(port, nil, n.security.Newcomer().Hello, answers, identify, n.logger)
	defer server.Close()

	won, runningPeer := n.awaitTakeOver(ctx)
	result.Cluster = cmp.Or(n.localLog.cluster, result.Cluster)
	closeErr := n.localLog.closeIfOpen()

	if !won {
		if runningPeer == nil {
			return result, cmp.Or(closeErr, ctx.Err()) // The local log stays, since it may hold a retirement to finish.
		}
		n.logger.Info("YAKt has taken over the cluster; joining it", "through", runningPeer.Addr)
		result.Peers = moveToFront(result.Peers, *runningPeer)
	}
	return result, cmp.Or(closeErr, n.localLog.remove())
}

// Wait returns at once, because no goroutine outlasts Run.
func (*Node) Wait() {}

// moveToFront returns a copy of a list of peers that begins with one of them.
func moveToFront(all []raftlog.Peer, first raftlog.Peer) []raftlog.Peer {
	reordered := []raftlog.Peer{first}
	for _, p := range all {
		if p != first {
			reordered = append(reordered, p)
		}
	}
	return reordered
}

// open reports whether the data directory has a log, so that there is nothing to take over. Otherwise it opens
// the local log of an earlier process, if there is one.
func (n *Node) open() (hasData bool, err error) {
	dir, _ := filepath.Abs(n.settings.DataDir)
	n.localLog.dir = migrate.CopyInside(dir)

	if migrate.BelongsToYakt(dir) && datadir.Exists(dir, store.MetaFile) {
		n.describeData(dir)
		return true, migrate.RemoveCopy(n.localLog.dir)
	}

	if found := datadir.InspectLayout(dir); found.Kind == datadir.Damaged {
		return false, found.Problem
	}

	// The combined node on this machine keeps running, so nothing may be written into its log directory.
	for _, place := range []string{dir, filepath.Dir(dir)} {
		if datadir.Exists(place, store.MetaFile) {
			return false, fmt.Errorf("%s is a log directory of Apache Kafka, which this node never touches; "+
				"give it its own directory or volume with --data-dir", place)
		}
	}
	if err := migrate.ClearAbandonedJoin(dir); err != nil {
		return false, err
	}
	if err := migrate.CheckMove(nil, dir); err != nil {
		return false, err
	}
	return false, n.openEarlierLocalLog()
}

// openEarlierLocalLog opens the local log that an earlier process has left, if there is one. It may hold a retirement
// after which the old voters have no leader, so the node cannot wait for one to tell it the cluster.
func (n *Node) openEarlierLocalLog() error {
	id, _, err := migrate.ReadIdentity(n.localLog.dir)
	if err != nil {
		return nil // There is no local log yet.
	}

	// A local log that opens but cannot be read does not stop the node. The first fetch tries again, and reports it.
	err = n.localLog.Begin(id.Cluster)
	if n.localLog.Copy == nil {
		return datadir.WithStopAdvice(err)
	}
	n.publish()
	return nil
}

// describeData makes Status show the cluster and the epoch of a data directory that this node has written after
// it won. If the node restarts before its peers have joined, its log only opens once they have, and they only join
// once they have seen these two.
func (n *Node) describeData(dir string) {
	id, _, err := migrate.ReadIdentity(dir)
	if err != nil || id.Listed == "" {
		return // Only a node that has bootstrapped the quorum has a list of its voters. The others have joined it.
	}

	data, err := datadir.OpenStopped(dir)
	if err != nil {
		return // The node reports this when it opens its log.
	}
	defer data.Close()

	n.update(func(s *sharedState) {
		s.cluster = data.ClusterID()
		s.epoch = data.Term()
	})
}

// awaitTakeOver follows Apache's log until this node has won, a peer has, or ctx ends. If it finds a peer that runs
// YAKt's quorum, it returns that.
func (n *Node) awaitTakeOver(ctx context.Context) (won bool, runningPeer *raftlog.Peer) {
	ctx, stop := context.WithCancel(ctx)
	var background sync.WaitGroup

	running := make(chan raftlog.Peer, len(n.settings.Peers))
	for _, p := range n.settings.Peers {
		background.Go(func() {
			if n.awaitQuorum(ctx, p.Addr) {
				running <- p
				stop()
			}
		})
	}
	background.Go(func() { n.rehearseUntilReady(ctx) })

	won = n.follow(ctx)
	stop()
	background.Wait()

	select {
	case p := <-running:
		return won, &p
	default:
		return won, nil
	}
}

// apacheClient returns a client for the combined nodes. It starts from the addresses in the node's file alone, so
// that a copy of a cluster does not follow its original.
func (n *Node) apacheClient() *client.Client {
	return &client.Client{
		Servers:   n.settings.Beside.Servers,
		Timeout:   brokerCallTimeout,
		TLS:       n.security.TLS,
		Login:     n.security.LoginAtApache(),
		HasConfig: true,
	}
}

// follow keeps the local log up to date, and tries to take over whenever that is due. It returns true once the data
// directory has the log, and false if ctx ends first.
func (n *Node) follow(ctx context.Context) (won bool) {
	var loggedReason string
	for ctx.Err() == nil {
		err := n.fetch(ctx)

		// An attempt does not depend on the fetch: after a retirement has stopped halfway, there may be no leader.
		if n.attemptDue() {
			if won := n.attempt(ctx); won {
				return true
			}
		}

		if err == nil || ctx.Err() != nil {
			continue
		}
		if reason := firstFailure(err); reason != loggedReason {
			n.logger.Warn("cannot follow the metadata log of the combined nodes", "err", err)
			loggedReason = reason
		}
		sleep.For(ctx, pollInterval)
	}
	return false
}

// fetch copies the log of Apache's leader into the local log. It returns nil once the local log is up to date and an attempt
// is due, and an error if it cannot go on.
func (n *Node) fetch(ctx context.Context) error {
	err := n.localLog.reopenIfBroken()
	if err == nil {
		err = n.apacheClient().Follow(ctx, samelog.Verify(n.localLog))
	}

	n.publish()
	if err != nil {
		n.update(func(s *sharedState) {
			s.fetchErr = fmt.Errorf("this node cannot follow the metadata log: %w", err)
		})
	}
	return err
}

// attemptDue reports whether the command has asked for an attempt to take over, or this node has to finish a
// retirement that it has begun.
func (n *Node) attemptDue() bool {
	if n.snapshot().attemptsLeft > 0 {
		return true
	}
	return n.localLog.electorate.NamesSuccessor(n.settings.NodeID) && n.retries.due()
}

// caughtUp is called whenever the local log has all committed records. It publishes that, and reports whether the fetch
// should end so that an attempt can begin.
func (n *Node) caughtUp() (stopFetching bool) {
	n.publish()
	if n.localLog.image.Load().InTransaction() {
		return false // YAKt cannot continue a log in the middle of a transaction, and that ends within moments.
	}

	unusable := n.localLog.checkUsable()
	n.update(func(s *sharedState) { s.fetchErr = unusable })
	return n.attemptDue()
}
