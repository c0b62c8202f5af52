package raftlog

// This file starts a log, in these steps:
//
//  1. openDirectory locks and checks the data directory. An empty one first finds out which cluster it belongs to.
//  2. openRaft starts raft, which restores the newest snapshot, but takes no requests yet.
//  3. start starts the goroutines, and lets raft take requests.
//  4. enterQuorum joins the quorum, or waits for the other voters of a new one.
//
// A new directory gets its identity first, then a term, and last the directory of the snapshots. So a start that has
// crashed can be continued, and a snapshot directory without a term proves that the log is lost.

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"math"
	"net"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"yakt/raftlog/internal/contact"
	"yakt/raftlog/link"
	"yakt/raftlog/quorum"
	"yakt/raftlog/snapshot"
	"yakt/raftlog/store"
	"yakt/records"
)

// Open opens the log in config.Dir:
//
//	Dir/meta.properties            the identity of the directory
//	Dir/raft/                      the Pebble database; its LOCK keeps a second process out
//	Dir/__cluster_metadata-0/      the snapshots
//
// An empty directory becomes the first voter of a new cluster. With config.Peers it joins their
// quorum, and Open returns once the node is admitted. With config.Voters it joins or starts their
// quorum, and Open returns once a majority votes. On return only the latest snapshot is sure to be
// applied; use Barrier to wait for the rest.
func Open(config Config) (*Log, error) {
	if err := config.validate(); err != nil {
		return nil, errors.Join(err, config.closeListener())
	}
	config.setDefaults()

	l := newLog(config)
	if err := l.setUpMembership(); err != nil {
		return nil, errors.Join(err, config.closeListener())
	}

	// raft and Pebble panic if a write fails while they start.
	err := store.CatchPanic(l.openDirectory)
	if err == nil {
		err = store.CatchPanic(l.openRaft)
	}
	if err != nil {
		l.cancel(ErrClosed)
		return nil, errors.Join(err, l.closeRaft(), l.closeDirectory())
	}

	if config.Opened != nil {
		config.Opened(l)
	}
	l.start()
	if err := l.enterQuorum(); err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return l, nil
}

// newLog returns a log that has opened nothing yet.
func newLog(config Config) *Log {
	l := &Log{
		config:       config,
		logger:       config.Logger,
		machine:      config.Machine,
		processID:    rand.Text(),
		offsets:      &offsets{},
		started:      make(chan struct{}),
		closing:      make(chan struct{}),
		waitsAborted: make(chan struct{}),
		published:    publishedLeader{id: noLeader},
		handingOver:  make(chan struct{}, 1),
		notifyDue:    make(chan struct{}, 1),
		schedule: snapshotSchedule{
			due:        make(chan struct{}, 1),
			inProgress: make(chan struct{}, 1),
		},
		disk: diskState{checkDue: make(chan struct{}, 1)},
	}
	l.ctx, l.cancel = context.WithCancelCause(context.Background())
	l.fsm = &fsm{log: l}
	l.proposals = newProposals(l)
	l.schedule.lastAt.Store(new(time.Now()))
	return l
}

// setUpMembership creates the parts that deal with other controllers. It fails if Config.Voters is not a valid list.
func (l *Log) setUpMembership() error {
	quorumConfig := quorum.Config{
		NodeID:     l.config.NodeID,
		ClusterID:  l.config.ClusterID,
		Dir:        l.config.Dir,
		Advertise:  l.config.Advertise,
		Peers:      l.config.Peers,
		Voters:     l.config.Voters,
		Wait:       l.config.Wait,
		InUse:      l.config.InUse,
		Logger:     l.config.Logger,
		Awaits:     l.config.Awaits,
		Standalone: l.config.Standalone,
		Move:       l.changeAddress,

		Expected:       l.config.Expected,
		CheckRecipient: l.config.CheckRecipient,
	}
	if err := quorumConfig.SetVoters(); err != nil {
		return err
	}
	l.config.Peers = quorumConfig.Peers // SetVoters has made peers of the other listed voters.

	l.quorum = quorum.New(l.ctx, quorumConfig, localNode{l}, localNode{l})
	l.contacts = contact.New(contact.Config{
		Node:        contactNode{l},
		Address:     l.config.Advertise,
		ProcessID:   l.processID,
		ListedPeers: l.config.Peers,
		Logger:      l.config.Logger,
	})
	return nil
}

// openDirectory opens the data directory and checks it. Then the node accepts connections.
func (l *Log) openDirectory() error {
	if err := l.openIdentity(); err != nil {
		return err
	}
	if err := l.openStore(); err != nil {
		return err
	}
	l.lastIndexAtOpen, _ = l.store.LastIndex() // It never fails.
	l.termAtOpen = int32(l.store.Term())

	l.loadUsedByBroker()
	l.loadSuperseded()

	// Neither step needs the other's result. Both run, and the errors of both are reported.
	quarantineErr := l.loadQuarantine()
	snapshotsErr := l.openSnapshots()
	if err := errors.Join(quarantineErr, snapshotsErr); err != nil {
		return err
	}

	return l.listenAndResolveRestore()
}

// openIdentity locks the directory and reads its identity. An empty directory gets a new one.
func (l *Log) openIdentity() error {
	fs := l.config.FS
	dir := l.config.Dir

	err := store.MakeDir(fs, fs.PathJoin(dir, store.DatabaseDir))
	if err != nil {
		return fmt.Errorf("raftlog: %w", err)
	}
	l.lock, err = store.Lock(fs, dir)
	if err != nil {
		return err
	}

	// An empty directory asks its peers before it stores an identity. Without peers it begins a cluster of its own.
	var completeNewIdentity func(store.Identity) (store.Identity, error)
	if len(l.config.Peers) > 0 {
		completeNewIdentity = l.discoverCluster
	}
	l.identity, _, err = store.OpenIdentity(fs, dir, l.config.ClusterID, l.config.NodeID, completeNewIdentity)
	return err
}

// discoverCluster asks the peers which cluster an empty directory belongs to from now on. It returns the identity with
// that cluster, and with whether this node joins the quorum or starts it.
func (l *Log) discoverCluster(identity store.Identity) (store.Identity, error) {
	key := records.ReplicaKey{ID: identity.Node, DirectoryID: identity.Directory}

	// The peers may be empty too, and then need this node's answer. It names no cluster while that is undecided.
	// SetEmpty runs the callback under its lock, so that no peer sees the flag and the Hello disagree.
	l.quorum.SetEmpty(true, func() {
		l.listen(link.Hello{From: serverID(key)})
	})

	self := quorum.Self{Cluster: identity.Cluster, ReplicaKey: key}
	newClusterID := func() string { return store.NewIdentity("", identity.Node).Cluster }
	cluster, startsQuorum, err := l.quorum.Enter(l.config.Context, self, newClusterID)
	if err != nil {
		return identity, err
	}

	identity.Cluster = cluster
	identity.Joined = !startsQuorum // It is set before the admission, and for good: another node has started the quorum.
	if startsQuorum {
		identity.Listed = store.FormatIDs(sortedNodeIDs(l.config.Voters))
	}

	// From now on no peer may hear that this directory is empty, though it still is. That answer would count as
	// consent to another new quorum.
	l.quorum.SetEmpty(false, func() {
		l.listen(link.Hello{Cluster: cluster, From: serverID(key)})
	})
	return identity, nil
}

func sortedNodeIDs(peers []Peer) []int32 {
	var ids []int32
	for _, peer := range peers {
		ids = append(ids, peer.NodeID)
	}
	slices.Sort(ids)
	return ids
}

// openStore opens the database. It belongs to the identity of the directory from then on.
func (l *Log) openStore() error {
	fs := l.config.FS
	dir := l.config.Dir

	var err error
	l.store, err = store.Open(fs, fs.PathJoin(dir, store.DatabaseDir), l.lock, l.logger, l.fail)
	if err != nil {
		return err
	}
	l.store.Slow = l.config.slowWrite

	// The other nodes refuse the requests of a term that no quorum can have reached yet. Whatever the clock says,
	// some 16 million terms pass; see store.MaxTerm.
	if err := store.CheckTerm(l.store.Term(), time.Now()); err != nil {
		return fmt.Errorf("%w. A forged vote request has raised the term (leader epoch) stored in %s. Move that directory elsewhere, "+
			"and start this node with --peers listing the other controllers; "+
			"if no quorum is left, preview a recovery with `yakt quorum recover DIR`", err, dir)
	}

	// The database has the ids too, so this notices if the files of two directories were mixed.
	l.identity, err = l.identity.Claim(fs, l.store, dir)
	if err != nil {
		return err
	}
	l.self = records.ReplicaKey{ID: l.identity.Node, DirectoryID: l.identity.Directory}
	l.quorum.Become(quorum.Self{Cluster: l.identity.Cluster, ReplicaKey: l.self})
	return nil
}

// openSnapshots opens the snapshots and checks the log that follows them. A new cluster gets its
// first configuration instead.
func (l *Log) openSnapshots() error {
	fs := l.config.FS
	dir := l.config.Dir
	snapshotDir := fs.PathJoin(dir, store.MetadataDir)

	hadLog, err := l.store.HadLog(fs, dir)
	if err != nil {
		return err
	}
	if !hadLog {
		startsQuorum := !l.identity.Joined
		if startsQuorum {
			return l.bootstrap(snapshotDir)
		}
		if err := l.prepareToJoin(snapshotDir); err != nil {
			return err
		}
	}

	l.snapshots, err = snapshot.Open(fs, snapshotDir, l.store, l.logger)
	if err != nil {
		return err
	}
	l.votersAtOpen, err = snapshot.CheckLog(dir, l.store, l.snapshots)
	return err
}

// bootstrap begins the log of a new cluster with a configuration in which this node is the only voter.
func (l *Log) bootstrap(snapshotDir string) error {
	l.snapshots = snapshot.New(l.config.FS, snapshotDir, l.store, l.logger)

	// Store.Bootstrap writes the term and the configuration atomically, unlike raft's own. So with a term, an earlier
	// start has written both, and has crashed before it made the directory.
	if l.store.Term() == 0 {
		self := raft.Server{ID: serverID(l.self), Address: raft.ServerAddress(l.config.Advertise)}
		if err := l.store.Bootstrap(raft.Configuration{Servers: []raft.Server{self}}); err != nil {
			return err
		}
	}
	return l.makeSnapshotDir(snapshotDir)
}

// currentTermKey is the name under which raft stores its term.
const currentTermKey = "CurrentTerm"

// prepareToJoin readies a new directory for the log that its leader will send.
func (l *Log) prepareToJoin(snapshotDir string) error {
	// The stored term shows later that this database is not new. It does no harm, because a quorum that exists is
	// beyond term 1.
	if err := l.store.SetUint64([]byte(currentTermKey), 1); err != nil {
		return err
	}
	return l.makeSnapshotDir(snapshotDir)
}

// makeSnapshotDir makes the directory of the snapshots. The database must have a term by then. If a later start finds
// this directory but no term, it concludes that the log is lost, and refuses to run under the same name.
func (l *Log) makeSnapshotDir(snapshotDir string) error {
	if err := store.MakeDir(l.config.FS, snapshotDir); err != nil {
		return fmt.Errorf("raftlog: %w", err)
	}
	return nil
}

// raftParts has what raft calls to reach the disk and the network.
type raftParts struct {
	logs      raft.LogStore
	snapshots raft.SnapshotStore
	transport raft.Transport
}

// openRaft starts raft. It applies entries and votes after Transport.Start. Later failures of the
// database go to fail.
func (l *Log) openRaft() error {
	l.publish(noLeader, int32(l.store.Term()))
	l.store.OnTerm = l.enterTerm
	l.store.OnTrim = l.beforeCompaction
	l.limitFiles()
	l.transport = link.NewTransport(l.conns, l.config.Advertise, localNode{l}, l.config.LeaderTimeout, l.logger)

	withTerms := snapshotsWithTerms{Store: l.snapshots, log: l}
	snapshots := stagingSnapshots{SnapshotStore: withTerms, log: l}
	logs := offeringLogs{LogStore: l.store, log: l}

	parts := raftParts{logs: logs, snapshots: snapshots, transport: l.transport}
	if l.config.wrapRaft != nil {
		l.config.wrapRaft(&parts)
	}

	var err error
	l.raft, err = raft.NewRaft(l.raftConfig(), l.fsm, parts.logs, l.store, parts.snapshots, parts.transport)
	if err != nil {
		return fmt.Errorf("raftlog: start raft: %w", err)
	}
	l.learnVoters(l.votersAtOpen, nil)
	l.observeRaft()

	// A failure before ReportFailures does not reach fail, so it must end Open.
	l.store.ReportFailures()
	if err := l.store.Err(); err != nil {
		return fmt.Errorf("raftlog: the database failed while opening: %w", err)
	}
	return nil
}

// maxEntriesPerRequest is the most entries that raft puts into one AppendEntries request.
const maxEntriesPerRequest = 64

// raftConfig returns the settings of hashicorp/raft.
func (l *Log) raftConfig() *raft.Config {
	config := raft.DefaultConfig()
	config.LocalID = serverID(l.self)
	config.Logger = link.NewRaftLogger(l.logger)
	config.NoLegacyTelemetry = true

	// Proposals wait in a buffer, so that raft can write several of them at once.
	config.BatchApplyCh = true
	config.MaxAppendEntries = maxEntriesPerRequest

	// A leader that was removed becomes a follower, instead of shutting raft down.
	config.ShutdownOnRemove = false

	config.HeartbeatTimeout = l.config.LeaderTimeout
	config.ElectionTimeout = l.config.LeaderTimeout
	config.LeaderLeaseTimeout = l.config.LeaderTimeout

	// raft never takes a snapshot by itself, because snapshot_schedule.go decides when one is due. It need not keep entries
	// behind a snapshot either, because the store keeps enough, see its DeleteRange.
	config.SnapshotThreshold = math.MaxUint64
	config.SnapshotInterval = 24 * time.Hour
	config.TrailingLogs = 0

	// A restart with RestoreCommittedLogs forgets configuration entries and can block forever.
	config.RestoreCommittedLogs = false
	return config
}

// enterTerm is called once raft has stored a new term. The leader of that term is not known yet.
func (l *Log) enterTerm(term uint64) {
	l.publish(noLeader, int32(term))
	l.transport.EnterTerm(term)
}

// beforeCompaction is called before the store deletes the entries that the oldest snapshot replaces. It saves their
// terms while they can still be read, and moves the log's start beyond them.
func (l *Log) beforeCompaction() {
	kept := l.snapshots.All()
	if len(kept) == 0 {
		return
	}

	oldest := kept[0]
	l.rememberTerms(oldest.Row.Index)
	l.offsets.trim(oldest.ID, oldest.Row.Index)
}

// observeRaft wakes the notifier at each change of raft's state. It uses an observer without a channel, whose filter
// does the work: the filter runs inside the change, so unlike a channel it cannot miss one.
func (l *Log) observeRaft() {
	filter := func(*raft.Observation) bool {
		l.wakeNotifier()
		return false
	}
	l.raft.RegisterObserver(raft.NewObserver(nil, false, filter))
}

// start starts the goroutines of the log. From here on raft answers requests.
func (l *Log) start() {
	l.contacts.Run(l.ctx, serverID(l.self), l.transport, l.running.Go)
	close(l.started)

	l.transport.Start()
	l.transport.WatchLeader(l.config.silenceTimeout)

	l.proposals.start()
	l.running.Go(l.notifier)
	l.running.Go(l.maintenance)
	l.running.Go(l.watchDisk)
	l.running.Go(l.watchFiles)
	l.running.Go(func() { l.contacts.WatchRivals(l.ctx) })
	l.quorum.Run(l.running.Go)

	// With the default timeout, raft itself ends a time without a leader within seconds.
	if l.config.LeaderTimeout > defaultLeaderTimeout {
		l.running.Go(func() { l.contacts.WatchLeaderless(l.ctx, l.config.LeaderTimeout) })
	}
}

// enterQuorum returns when this node may serve: as a member, or as a node that waits to be added.
func (l *Log) enterQuorum() error {
	// A node that is quarantined (see guard_quarantine.go) takes no part in the quorum. It only runs to report that.
	if l.QuarantineReason() != "" {
		return nil
	}

	justAdmitted := false
	startedByOtherNode := l.identity.Joined
	if startedByOtherNode {
		var err error
		justAdmitted, err = l.quorum.Join(l.config.Context)
		if err != nil {
			return err
		}
	}
	// A node that was just admitted has yet to learn from the log that it is a member.
	if !justAdmitted && !l.Member() {
		l.logger.Warn("raftlog: not a member of the quorum; waiting to be added",
			"node", l.self.String(), "advice", "run `"+quorum.AddCommand(l.self.ID, l.config.Advertise)+"`")
	}

	// The only voter need not wait for an election timeout, because no other leader can exist.
	if l.quorum.OnlyVoter() {
		l.transport.Elect()
	}
	return l.awaitListedVoters()
}

// awaitListedVoters returns when a majority of the listed voters votes, or did so once. It returns at once unless this
// node has started a quorum for such a list.
func (l *Log) awaitListedVoters() error {
	if l.identity.Listed == "" {
		return nil
	}

	listed, err := store.ParseIDs(l.identity.Listed)
	if err != nil {
		return err
	}
	return l.quorum.AwaitVoters(l.config.Context, listed)
}

// hello returns how this node introduces itself in a handshake, once it has an identity.
func (l *Log) hello() link.Hello {
	return link.Hello{
		Cluster: l.identity.Cluster,
		From:    serverID(l.self),
		Address: l.config.Advertise,
		Process: l.processID,
	}
}

// listen accepts connections from now on. A later call only changes how this node introduces itself.
func (l *Log) listen(self link.Hello) {
	self.Address = l.config.Advertise
	self.Process = l.processID
	if l.conns != nil {
		l.conns.Become(self)
		return
	}

	config := &l.config
	l.conns = link.ListenGuarded(config.Listener, config.Dial, self, l.serveRequest, config.Sender, l.contacts, l.logger)
	l.conns.OnMistaken(l.reportMistaken)
}

// reportMistaken tells Config.Mistaken of a controller that expects another node at this address.
func (l *Log) reportMistaken(by raft.ServerID, from net.Addr) {
	caller, err := records.ParseReplicaKey(string(by))
	if err != nil || l.config.Mistaken == nil {
		return
	}

	host, _, _ := net.SplitHostPort(from.String())
	l.config.Mistaken(caller.ID, host)
}
