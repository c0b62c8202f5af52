package raftlog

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
	if err := config.setDefaults(); err != nil {
		return nil, errors.Join(err, closeListener(config))
	}
	l := &Log{
		config: config, logger: config.Logger, machine: config.Machine, offsets: &offsets{}, published: publishedLeader{id: -1},
		notifyDue: make(chan struct{}, 1), snapshotDue: make(chan struct{}, 1), diskDue: make(chan struct{}, 1),
		closing: make(chan struct{}), waitsAborted: make(chan struct{}), snapping: make(chan struct{}, 1),
		started: make(chan struct{}), processID: rand.Text(),
	}
	l.ctx, l.cancel = context.WithCancelCause(context.Background())
	l.fsm = &fsm{log: l}
	l.proposals = newProposals(l)
	l.snappedAt.Store(new(time.Now()))
	voters := quorum.Config{
		NodeID: config.NodeID, ClusterID: config.ClusterID, Dir: config.Dir, Advertise: config.Advertise,
		Peers: config.Peers, Voters: config.Voters, Wait: config.Wait, InUse: config.InUse, Logger: config.Logger,
		Awaits: config.Awaits, Standalone: config.Standalone, Move: l.changeAddress,
	}
	if err := voters.SetVoters(); err != nil {
		return nil, errors.Join(err, closeListener(config))
	}
	l.config.Peers = voters.Peers
	l.quorum = quorum.New(l.ctx, voters, localNode{l}, localNode{l})
	l.contacts = contact.New(contact.Config{
		Node: contactNode{l}, Address: config.Advertise, ProcessID: l.processID, ListedPeers: voters.Peers, Logger: config.Logger,
	})
	err := store.CatchPanic(l.openDirectory)
	if err == nil {
		err = store.CatchPanic(l.openRaft)
	}
	if err != nil {
		l.cancel(ErrClosed)
		return nil, errors.Join(err, l.closeRaft(), l.closeDirectory())
	}
	l.start()
	if err := l.enterQuorum(); err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return l, nil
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
	l.running.Go(func() { l.contacts.WatchRivals(l.ctx) })
	l.quorum.Run(l.running.Go)
}

// enterQuorum returns when this node may serve: as a member, or as a node that waits to be added.
func (l *Log) enterQuorum() error {
	if l.Verdict() != "" {
		return nil
	}
	admitted := false
	if l.identity.Joined {
		var err error
		if admitted, err = l.quorum.Join(l.config.Context); err != nil {
			return err
		}
	}
	if !admitted && !l.Member() { // a node that was just admitted learns from the log that it is a member
		l.logger.Warn("raftlog: not a member of the quorum; waiting to be added", "node", l.self.String())
	}
	if l.quorum.OnlyVoter() {
		l.transport.Elect()
	}
	if l.identity.Listed == "" {
		return nil
	}
	listed, err := store.ParseIDs(l.identity.Listed)
	if err != nil {
		return err
	}
	return l.quorum.AwaitVoters(l.config.Context, listed)
}

func closeListener(c Config) error {
	if c.Listener == nil {
		return nil
	}
	return c.Listener.Close()
}

// openDirectory opens the data directory and checks it. Then the node accepts connections.
func (l *Log) openDirectory() error {
	if err := l.openIdentity(); err != nil {
		return err
	}
	if err := l.openStore(); err != nil {
		return err
	}
	l.counters.old, _ = l.store.LastIndex()
	l.termAtOpen = int32(l.store.Term())
	if err := errors.Join(l.loadVerdict(), l.openSnapshots()); err != nil {
		return err
	}
	return l.contest()
}

// openIdentity locks the directory and reads its identity. An empty directory gets a new one.
func (l *Log) openIdentity() error {
	fs, dir := l.config.FS, l.config.Dir
	err := store.MakeDir(fs, fs.PathJoin(dir, store.DatabaseDir))
	if err != nil {
		return fmt.Errorf("raftlog: %w", err)
	}
	if l.lock, err = store.Lock(fs, dir); err != nil {
		return err
	}
	var learn func(store.Identity) (store.Identity, error)
	if len(l.config.Peers) > 0 {
		learn = l.discoverCluster
	}
	l.identity, _, err = store.OpenIdentity(fs, dir, l.config.ClusterID, l.config.NodeID, learn)
	return err
}

// openStore opens the database. It belongs to the identity of the directory from then on.
func (l *Log) openStore() error {
	fs, dir := l.config.FS, l.config.Dir
	var err error
	if l.store, err = store.Open(fs, fs.PathJoin(dir, store.DatabaseDir), l.lock, l.logger, l.fail); err != nil {
		return err
	}
	l.store.Slow = l.config.slowWrite
	if err := store.CheckTerm(l.store.Term(), time.Now()); err != nil {
		return fmt.Errorf("%w. A forged vote has raised the term of %s. Start this node with an empty directory, "+
			"as a new member; if no quorum is left, run \"yakt quorum recover\"", err, dir)
	}
	if l.identity, err = l.identity.Claim(fs, l.store, dir); err != nil {
		return err
	}
	l.self = records.ReplicaKey{ID: l.identity.Node, DirectoryID: l.identity.Directory}
	l.quorum.Become(quorum.Self{Cluster: l.identity.Cluster, ReplicaKey: l.self})
	return nil
}

// openSnapshots opens the snapshots and checks the log that follows them. A new cluster gets its
// first configuration instead.
func (l *Log) openSnapshots() error {
	fs, dir := l.config.FS, l.config.Dir
	metadata := fs.PathJoin(dir, store.MetadataDir)
	hadLog, err := l.store.HadLog(fs, dir)
	switch {
	case err != nil:
		return err
	case !hadLog && !l.identity.Joined:
		return l.bootstrap(metadata)
	case !hadLog:
		// A quorum that exists is beyond term 1. The stored term shows later that this database is
		// not new.
		if err := l.store.SetUint64([]byte("CurrentTerm"), 1); err != nil {
			return err
		}
		if err := store.MakeDir(fs, metadata); err != nil {
			return fmt.Errorf("raftlog: %w", err)
		}
	}
	if l.snapshots, err = snapshot.Open(fs, metadata, l.store, l.logger); err != nil {
		return err
	}
	l.votersAtOpen, err = snapshot.CheckLog(dir, l.store, l.snapshots)
	return err
}

// bootstrap writes the first configuration into a new log and then makes the directory of the
// snapshots.
func (l *Log) bootstrap(metadata string) error {
	fs := l.config.FS
	l.snapshots = snapshot.New(fs, metadata, l.store, l.logger)
	self := raft.Server{ID: serverID(l.self), Address: raft.ServerAddress(l.config.Advertise)}
	if l.store.Term() == 0 { // else a crash came before the directory was made
		if err := l.store.Bootstrap(raft.Configuration{Servers: []raft.Server{self}}); err != nil {
			return err
		}
	}
	if err := store.MakeDir(fs, metadata); err != nil {
		return fmt.Errorf("raftlog: %w", err)
	}
	return nil
}

func (l *Log) raftConfig() *raft.Config {
	c := raft.DefaultConfig()
	c.LocalID = serverID(l.self)
	c.Logger = link.NewRaftLogger(l.logger)
	c.BatchApplyCh = true
	c.MaxAppendEntries = 64
	c.ShutdownOnRemove = false
	patience := l.config.LeaderTimeout
	c.HeartbeatTimeout, c.ElectionTimeout, c.LeaderLeaseTimeout = patience, patience, patience
	c.TrailingLogs = 0 // the store keeps enough entries, see DeleteRange
	c.SnapshotThreshold = math.MaxUint64
	c.SnapshotInterval = 24 * time.Hour
	c.NoLegacyTelemetry = true
	// A restart with RestoreCommittedLogs forgets configuration entries and can block forever.
	c.RestoreCommittedLogs = false
	return c
}

// openRaft starts raft. It applies entries and votes after Transport.Start. Later failures of the
// database go to fail.
func (l *Log) openRaft() error {
	l.publish(-1, int32(l.store.Term()))
	l.store.OnTerm = func(term uint64) {
		l.publish(-1, int32(term))
		l.transport.EnterTerm(term)
	}
	l.store.OnTrim = func() {
		if c := l.snapshots.All(); len(c) > 0 {
			l.rememberTerms(c[0].Row.Index)
			l.offsets.trim(c[0].ID, c[0].Row.Index)
		}
	}
	l.transport = link.NewTransport(l.conns, l.config.Advertise, localNode{l}, l.config.LeaderTimeout, l.logger)
	snapshots := snapshotsWithTerms{l.snapshots, l}
	var err error
	if l.raft, err = raft.NewRaft(l.raftConfig(), l.fsm, l.store, l.store, snapshots, l.transport); err != nil {
		return fmt.Errorf("raftlog: start raft: %w", err)
	}
	l.learnVoters(l.votersAtOpen, nil)
	// An observer's filter runs inside raft's change of state. Unlike a channel, it cannot miss
	// one.
	l.raft.RegisterObserver(raft.NewObserver(nil, false, func(*raft.Observation) bool {
		l.wakeNotifier()
		return false
	}))
	l.store.ReportFailures()
	if err := l.store.Err(); err != nil {
		return fmt.Errorf("raftlog: the database failed while opening: %w", err)
	}
	return nil
}

func (l *Log) hello() link.Hello {
	return link.Hello{Cluster: l.identity.Cluster, From: serverID(l.self), Address: l.config.Advertise, Process: l.processID}
}

// listen accepts connections from now on, or changes how this node introduces itself.
func (l *Log) listen(self link.Hello) {
	self.Address, self.Process = l.config.Advertise, l.processID
	if l.conns == nil {
		c := l.config
		l.conns = link.ListenGuarded(c.Listener, c.Dial, self, l.serveRequest, c.Sender, l.contacts, l.logger)
		l.conns.OnMistaken(l.reportMistaken)
		return
	}
	l.conns.Become(self)
}

// reportMistaken passes a controller that expects another node here to Config.Mistaken.
func (l *Log) reportMistaken(by raft.ServerID, from net.Addr) {
	key, err := records.ParseReplicaKey(string(by))
	if err == nil && l.config.Mistaken != nil {
		host, _, _ := net.SplitHostPort(from.String())
		l.config.Mistaken(key.ID, host)
	}
}

// discoverCluster asks the peers which cluster an empty directory belongs to from now on.
func (l *Log) discoverCluster(id store.Identity) (store.Identity, error) {
	self := quorum.Self{Cluster: id.Cluster, ReplicaKey: records.ReplicaKey{ID: id.Node, DirectoryID: id.Directory}}
	l.quorum.SetEmpty(true, func() { l.listen(link.Hello{From: serverID(self.ReplicaKey)}) })
	newCluster := func() string { return store.NewIdentity("", id.Node).Cluster }
	cluster, bootstrap, err := l.quorum.Enter(l.config.Context, self, newCluster)
	if err != nil {
		return id, err
	}
	id.Cluster, id.Joined = cluster, !bootstrap
	if bootstrap {
		var listed []int32
		for _, v := range l.config.Voters {
			listed = append(listed, v.NodeID)
		}
		slices.Sort(listed)
		id.Listed = store.FormatIDs(listed)
	}
	// From now on no peer may hear that this directory is empty, though it still is.
	l.quorum.SetEmpty(false, func() { l.listen(link.Hello{Cluster: cluster, From: serverID(self.ReplicaKey)}) })
	return id, nil
}

// fail is called once, for the first failed write or damaged entry. raft stops there.
func (l *Log) fail(err error) {
	l.logger.Error("raftlog: the log has failed", "err", err)
	l.abortWaits()
	l.cancel(ErrClosed)
	l.shutdown()
	go l.config.Fatal(err)
}

// stopTimeout is how long a leader that stops waits for a silent majority. raft itself waits for
// LeaderTimeout, which may be minutes.
const stopTimeout = 5 * time.Second

// abandonWithoutMajority ends the waits of a leader whose majority is silent. A slow disk does not
// count.
func (l *Log) abandonWithoutMajority() {
	if l.config.LeaderTimeout <= stopTimeout { // raft steps down in time, and answers all futures
		return
	}
	if _, leads := l.Leading(); leads && !l.Confirmed(stopTimeout/2) {
		l.abortWaits()
	}
}

// abortWaits ends all present and later waits for raft with ErrClosed.
func (l *Log) abortWaits() { l.abortWaitsOnce.Do(func() { close(l.waitsAborted) }) }

// shutdown stops raft. Only the first call gets a future that waits for it, so it is kept.
func (l *Log) shutdown() raft.Future {
	l.shutdownOnce.Do(func() { l.shutdownFuture = l.raft.Shutdown() })
	return l.shutdownFuture
}

// stopped reports whether raft takes nothing more.
func (l *Log) stopped() bool {
	select {
	case <-l.waitsAborted:
		return true
	case <-l.closing:
		return true
	default:
		return false
	}
}

// Close transfers leadership if another voter can take it, settles all proposals, stops raft and
// closes the directory. Call nothing after it.
func (l *Log) Close() error {
	l.closeOnce.Do(func() {
		defer time.AfterFunc(stopTimeout, l.abandonWithoutMajority).Stop()
		l.resign()
		l.awaitAckToNextLeader()
		// raft forgets its queues when it stops, and a caller would wait forever. So all proposals
		// are settled first.
		l.proposals.close()
		close(l.closing)
		l.cancel(ErrClosed)
		l.awaitPendingFutures()
		l.abortWaits()
		l.running.Wait()
		l.wakeWaiters()
		l.closeErr = errors.Join(l.closeRaft(), l.store.SyncCommitted(), l.closeDirectory())
	})
	return l.closeErr
}

// awaitAckToNextLeader lets a node that has resigned stay until it has acknowledged an entry of the next leader.
// Only a leader that knows its position admits it at another address.
func (l *Log) awaitAckToNextLeader() {
	var stored time.Time // when it had that entry; the next request shows that the response has left
	for start := time.Now(); l.resigned.Load() && time.Since(start) < leaderContactWindow/2; <-time.After(time.Millisecond) {
		_, term := localNode{l}.LastEntry()
		switch leader, epoch := l.Leader(); {
		case leader < 0, leader == l.self.ID:
			return
		case term != uint64(epoch):
		case stored.IsZero():
			stored = time.Now()
		case l.raft.LastContact().After(stored):
			return
		}
	}
}

// closeRaft stops raft and ends all connections, as far as Open has got with them.
func (l *Log) closeRaft() error {
	var err error
	if l.raft != nil {
		err = l.shutdown().Error()
	}
	if l.transport != nil {
		return errors.Join(err, l.transport.Close())
	}
	if l.conns != nil {
		return l.conns.Close()
	}
	return closeListener(l.config)
}

func (l *Log) closeDirectory() error {
	var err error
	if l.store != nil {
		err = l.store.Close()
	}
	if l.lock != nil {
		err = errors.Join(err, l.lock.Close())
	}
	return err
}

// rebuildOffsets rebuilds the offsets up to the end of the snapshot c, which is all committed.
func (l *Log) rebuildOffsets(c snapshot.Snapshot) error {
	base, ok := l.snapshots.Base(c.Row.Index)
	if !ok {
		return fmt.Errorf("raftlog: the log does not continue after snapshot %s", c.ID.FileName())
	}
	o := offsetsAfter(base.ID)
	seq := records.Sequence{End: base.ID.EndOffset, Epoch: base.ID.Epoch}
	var held, counts []batchPosition
	err := l.store.Scan(base.Row.Index+1, c.Row.Index, func(index, term uint64, kind raft.LogType, data []byte) error {
		if kind != raft.LogCommand {
			return nil
		}
		b, n, err := seq.NextBytes(data, int32(term))
		if err != nil {
			return nil
		}
		held, counts = records.Hold(held, positionOf(b, index), n)
		for _, p := range counts { // held back and let go together, they are of one epoch
			o.add(b.LeaderEpoch(), p)
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("raftlog: index the log: %w", err)
	}
	if at := (records.SnapshotID{EndOffset: seq.End, Epoch: seq.Epoch}); at != c.ID {
		return fmt.Errorf("raftlog: entries up to %d lead to offset %d of epoch %d, but snapshot %s does not",
			c.Row.Index, at.EndOffset, at.Epoch, c.ID.FileName())
	}
	o.advance(seq.End)
	l.offsets.replace(o)
	return nil
}
