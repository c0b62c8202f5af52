// Package combined takes over from nodes that are broker and controller in one, and gives the log back to
// them. Those nodes keep running, and YAKt never touches their directories. A node of YAKt has an id and a
// port of its own, and wins an election among them. Package election has the decisions.
//
//	combined.go  a waiting node: it follows the log, watches its peers, and answers the command
//	mirror.go    its copy of the log, whose end is also in memory
//	check.go     the rehearsal on each node, and the checks before the election
//	retire.go    the election, the retirement of the voters, and the new data directory
//	giveback.go  the way back
//	command.go   the side of `yakt migrate take-over`
//	term.go      one epoch as the leader of the old voters, in either direction
//	voters.go    the requests of Apache's Raft
//	announce.go  keeps the former voters with YAKt's leader
package combined

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"yakt/cmd/internal/client"
	"yakt/cmd/internal/config"
	"yakt/cmd/internal/datadir"
	"yakt/cmd/internal/migration/agreement"
	"yakt/cmd/internal/migration/takeover"
	"yakt/cmd/internal/peers"
	"yakt/cmd/internal/security"
	"yakt/controller/image"
	"yakt/raftlog"
	"yakt/raftlog/link"
	"yakt/raftlog/migrate"
	"yakt/raftlog/store"
	"yakt/records"
)

// A Node waits beside combined nodes until it has taken over, or can join a peer that has. Any goroutine
// may call its methods.
type Node struct {
	*requestHandler
	settings config.Settings
	security *security.Node
	logger   *slog.Logger
	mirror   *mirror // belongs to Run, as does retries
	retries  backoff
	watching sync.WaitGroup

	rehearsing sync.Mutex

	mu     sync.Mutex
	shared sharedState
}

// sharedState are what the node tells others.
type sharedState struct {
	cluster  string
	voters   []records.Voter // of Apache's quorum
	epoch    int32           // of the mirror, or the first one of YAKt's log
	finished bool            // Run has returned

	fetchTried   bool  // to follow, so epoch is as new as it can be
	fetchErr     error // why the mirror is not up to date
	rehearsalErr error
	retired      bool   // the mirror ends with a retirement
	attemptsLeft int    // that the command has left
	step         string // of the attempt that is running
	attemptErr   error  // of the last attempt
}

// New returns a node that has not begun. The settings must have the advertised address.
func New(s config.Settings, secure *security.Node, logger *slog.Logger) *Node {
	n := &Node{settings: s, security: secure, logger: logger, mirror: &mirror{listener: s.ListenerName}}
	n.shared.fetchErr = errors.New("this node is copying the metadata log")
	n.shared.rehearsalErr = errors.New("this node is rehearsing the migration")
	n.mirror.image.Store(new(image.Image))
	n.mirror.caughtUp = n.caughtUp
	n.requestHandler = newRequestHandler(s.Authorizer, n.mirror.image.Load)
	return n
}

// Run returns once the data directory has a log, or a quorum runs that the node can join. Until then it
// answers questions at port, and closes that afterwards.
func (n *Node) Run(ctx context.Context, port net.Listener) (r takeover.Result, err error) {
	defer n.update(func(f *sharedState) { f.finished = true })
	r.Cluster, r.Peers = n.settings.ClusterID, n.settings.Peers
	if hasData, err := n.open(); err != nil || hasData {
		return r, errors.Join(err, port.Close())
	}
	sender := func(c net.Conn) raftlog.Sender { return n.security.QuorumSender(c, n.mirror.image.Load()) }
	answers := raftlog.ServeQuestions(map[byte]raftlog.Answerer{
		byte(takeover.Question): takeover.Answer(n.Status, func() {}),
		byte(Kind):              Kind.Answerer(n.answer),
	})
	defer link.Listen(port, nil, n.security.Newcomer().Hello, answers, sender, n.logger).Close()

	waiting, end := context.WithCancel(ctx)
	running := make(chan raftlog.Peer, len(r.Peers))
	for _, p := range r.Peers {
		n.watching.Go(func() {
			if n.awaitQuorum(waiting, p.Addr) {
				running <- p
				end()
			}
		})
	}
	n.watching.Go(func() { n.rehearseUntilReady(waiting) })
	won := n.follow(waiting)
	end()
	n.watching.Wait()
	r.Cluster = cmp.Or(n.mirror.cluster, r.Cluster)
	if n.mirror.Copy != nil {
		err = n.mirror.Close()
	}
	if !won && len(running) == 0 {
		return r, cmp.Or(err, ctx.Err())
	}
	if !won {
		first := <-running
		n.logger.Info("YAKt has taken over the cluster; joining it", "through", first.Addr)
		r.Peers = append([]raftlog.Peer{first}, slices.DeleteFunc(slices.Clone(r.Peers), func(p raftlog.Peer) bool { return p == first })...)
	}
	n.mirror.tail = tail{}
	n.mirror.image.Store(new(image.Image))
	return r, cmp.Or(err, migrate.RemoveCopy(n.mirror.dir))
}

// Wait returns at once, because no goroutine outlasts Run.
func (*Node) Wait() {}

// open reports whether the data directory has a log, and otherwise opens the mirror of an earlier process.
func (n *Node) open() (hasData bool, err error) {
	dir, _ := filepath.Abs(n.settings.DataDir)
	n.mirror.dir = migrate.CopyInside(dir)
	if migrate.BelongsToYakt(dir) && datadir.Exists(dir, store.MetaFile) {
		n.describeData(dir)
		return true, migrate.RemoveCopy(n.mirror.dir)
	}
	for _, place := range []string{dir, filepath.Dir(dir)} {
		if datadir.Exists(place, store.MetaFile) {
			return false, fmt.Errorf("%s is a log directory of Apache Kafka, which this node never touches; "+
				"give it a directory or a volume of its own with -d", place)
		}
	}
	if err := migrate.ClearAbandonedJoin(dir); err != nil {
		return false, err
	}
	if err := migrate.CheckMove(nil, dir); err != nil {
		return false, err
	}
	id, _, err := migrate.ReadIdentity(n.mirror.dir)
	if err != nil { // there is none yet
		return false, nil
	}
	if err := n.mirror.Begin(id.Cluster); n.mirror.Copy == nil {
		return false, datadir.StopFirst(err)
	}
	n.publish()
	return false, nil
}

// describeData lets peers join a winner that has restarted, and whose log only opens once they have.
func (n *Node) describeData(dir string) {
	if id, _, err := migrate.ReadIdentity(dir); err != nil || id.Listed == "" {
		return
	}
	if d, err := datadir.OpenStopped(dir); err == nil { // otherwise the log reports it
		n.update(func(f *sharedState) { f.cluster, f.epoch = d.ClusterID(), d.Term() })
		d.Close()
	}
}

// apacheClient returns a client for the combined nodes. It starts from the addresses in the file alone, so that a
// copy of a cluster does not follow its original.
func (n *Node) apacheClient() *client.Client {
	return &client.Client{
		Servers: n.settings.Beside.Servers, Timeout: brokerCallTimeout, TLS: n.security.TLS, Login: n.security.LoginAtApache(), HasConfig: true,
	}
}

// follow keeps the mirror up to date, and stands when that is due. It returns true once the data directory
// has the log, and false if ctx ends first.
func (n *Node) follow(ctx context.Context) (won bool) {
	for said := ""; ctx.Err() == nil; {
		err := n.fetch(ctx)
		if n.attemptDue() && n.attempt(ctx) {
			return true
		}
		if err != nil && ctx.Err() == nil {
			if reason := firstLine(err); reason != said {
				n.logger.Warn("cannot follow the metadata log of the combined nodes", "err", err)
				said = reason
			}
			peers.Pause(ctx, pollInterval)
		}
	}
	return false
}

// fetch follows Apache's leader until an attempt is due, or no leader answers.
func (n *Node) fetch(ctx context.Context) error {
	err := n.mirror.reopenIfBroken()
	if err == nil {
		err = n.apacheClient().Follow(ctx, n.mirror)
	}
	n.publish()
	if err != nil {
		n.update(func(f *sharedState) {
			f.fetchTried, f.fetchErr = true, fmt.Errorf("this node cannot follow the metadata log: %w", err)
		})
	}
	return err
}

// attemptDue reports whether the command has asked for an attempt, or one has to be finished.
func (n *Node) attemptDue() bool {
	return n.snapshot().attemptsLeft > 0 || n.mirror.electorate.NamesSuccessor(n.settings.NodeID) && n.retries.due()
}

func (n *Node) caughtUp() bool {
	n.publish()
	unfit := n.mirror.checkUsable()
	if n.mirror.image.Load().InTransaction() { // it ends within moments
		return false
	}
	n.update(func(f *sharedState) { f.fetchTried, f.fetchErr = true, unfit })
	return n.attemptDue()
}

// publish shows the state of the mirror to other goroutines.
func (n *Node) publish() {
	m := n.mirror
	n.security.Users.SetStandIn(m.image.Load())
	n.update(func(f *sharedState) {
		f.cluster, f.voters, f.epoch = m.cluster, m.electorate.Voters, m.tail.last().Epoch
		f.retired = m.electorate.Successor != nil
	})
}

// awaitQuorum returns true once a peer continues this cluster's log, or false if ctx ends first.
func (n *Node) awaitQuorum(ctx context.Context, addr string) bool {
	for pause := time.Duration(0); peers.Pause(ctx, pause); {
		asking, cancel := context.WithTimeout(ctx, voterTimeout)
		s, _ := takeover.Ask(asking, n.security.Newcomer(), addr, false)
		cancel()
		f := n.snapshot()
		// A node that has missed a hand-back still runs, in an epoch far below Apache's.
		if s.Role == takeover.Running && s.Cluster != "" && s.Cluster == cmp.Or(f.cluster, s.Cluster) &&
			f.fetchTried && f.epoch-s.Epoch < records.RestoredGap {
			return true
		}
		if pause = pollInterval; s.Combined != nil && s.Combined.Step != "" {
			pause = pollInterval / 10
		}
	}
	return false
}

// Ready reports whether Run is still waiting. If so, the error is nil while the node could take over.
func (n *Node) Ready() (waits bool, err error) {
	f := n.snapshot()
	if f.step != "" {
		return !f.finished, errors.New("this node takes over, and " + f.step)
	}
	return !f.finished, cmp.Or(f.fetchErr, f.rehearsalErr)
}

// Status returns the answer of this node to takeover.Question, until its log is open.
func (n *Node) Status() takeover.Status {
	f := n.snapshot()
	s := takeover.Status{Role: takeover.Running, NodeID: n.settings.NodeID, Cluster: f.cluster, Epoch: f.epoch}
	s.Combined = Describe(n.settings, slices.DeleteFunc(slices.Clone(f.voters), func(v records.Voter) bool {
		_, isBroker := n.mirror.image.Load().Broker(v.ID)
		return !isBroker
	}))
	if waits, err := n.Ready(); waits {
		s.Role, s.Combined.Step, s.Combined.Retired = takeover.Waiting, f.step, f.retired
		if err != nil {
			s.WhyNot = oneLine(err)
		}
		if f.attemptErr != nil {
			s.Combined.Failure = oneLine(f.attemptErr)
		}
		if f.attemptsLeft > 0 {
			s.Combined.Step = cmp.Or(f.step, "waits for its next attempt")
		}
	}
	return s
}

// Describe returns what a node with these settings knows of the nodes of a take-over.
func Describe(s config.Settings, former []records.Voter) *takeover.Combined {
	c := &takeover.Combined{Peers: []agreement.Voter{{ID: s.NodeID, Address: s.Advertise}}}
	c.Listeners = map[int32][]string{s.Beside.NodeID: s.Beside.Listeners}
	for _, p := range s.Peers {
		c.Peers = append(c.Peers, agreement.Voter{ID: p.NodeID, Address: p.Addr})
	}
	for _, v := range former {
		e, _ := v.Endpoint(s.ListenerName, false)
		c.Nodes = append(c.Nodes, agreement.Voter{ID: v.ID, Address: peers.Addr(e.Host, e.Port)})
	}
	return c
}

func (n *Node) snapshot() sharedState {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.shared
}

func (n *Node) update(change func(*sharedState)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	change(&n.shared)
}
