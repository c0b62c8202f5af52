package raftlog

// This file has the type Log, and the methods with which the controller serves the log to brokers. Readers see only
// what is committed and applied. An offset counts Kafka's records, and an index counts raft's entries.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/hashicorp/raft"

	"yakt/raftlog/internal/contact"
	"yakt/raftlog/link"
	"yakt/raftlog/quorum"
	"yakt/raftlog/snapshot"
	"yakt/raftlog/store"
	"yakt/records"
)

// Log is an open metadata log. Any goroutine may use it.
type Log struct {
	config  Config
	logger  *slog.Logger
	machine StateMachine

	// Who this node is, and what it found at its start. Only Open writes these fields.

	// identity has the ids that are stored in the data directory.
	identity store.Identity
	// self is the node id with the directory id. Together they name a member of the quorum.
	self records.ReplicaKey
	// processID is random, and new at each start. It tells this process from one that runs on a copy of the directory.
	processID string
	// votersAtOpen is the last KRaftVoters record that the log had at the start. It is nil if there was none.
	votersAtOpen *records.KRaftVoters
	// termAtOpen is the term that was stored at the start.
	termAtOpen int32
	// lastIndexAtOpen is the index of the last entry that was stored at the start.
	lastIndexAtOpen uint64
	// restoreRank ranks this node among others that may have been restored for the same cluster. It is nil unless
	// there may be such rivals.
	restoreRank *contact.RestoreRank

	// The parts of the log.

	// lock keeps a second process out of the data directory.
	lock *pebble.Lock
	// store has raft's entries, term and vote.
	store *store.Store
	// snapshots has the checkpoint files.
	snapshots *snapshot.Store
	// raft replicates the entries.
	raft *raft.Raft
	// proposals brings new batches to raft, and their results back.
	proposals *proposals
	// fsm takes the committed entries from raft.
	fsm *fsm
	// offsets finds the entry that has an offset.
	offsets *offsets
	// conns has the connections to and from other controllers.
	conns *link.Connections
	// transport carries raft's RPCs over those connections.
	transport *link.Transport
	// contacts calls each member regularly, to see which process runs at its address and whether the logs agree.
	contacts *contact.Monitor
	// quorum adds and removes members, and transfers leadership.
	quorum *quorum.Quorum
	// leaderHint has the leader that other controllers have named.
	leaderHint leaderHint

	// The goroutines, and their end.

	// running counts the goroutines that Close waits for.
	running sync.WaitGroup
	// started is closed once the store and raft are open.
	started chan struct{}
	// closing is closed by Close, once all proposals have their results.
	closing chan struct{}
	// waitsAborted is closed, through abortWaitsOnce, when no answer of raft is to be expected any more: the log has
	// failed or is closed, or a leader stops without a majority.
	waitsAborted   chan struct{}
	abortWaitsOnce sync.Once
	// pendingFutures counts the calls of raft that have no result yet.
	pendingFutures atomic.Int64
	// ctx ends, through cancel, when the log is closing or has failed.
	ctx    context.Context
	cancel context.CancelCauseFunc
	// shutdownFuture waits until raft has stopped. shutdownOnce sets it.
	shutdownFuture raft.Future
	shutdownOnce   sync.Once
	// failOnce lets only the first failure decide whether the process ends.
	failOnce sync.Once
	// closeErr is the result of each call of Close. closeOnce sets it.
	closeErr  error
	closeOnce sync.Once

	// Leadership.

	// published is the leader and the epoch that brokers may see.
	published publishedLeader
	// notifyDue has a token while the function of Notify is to be called.
	notifyDue chan struct{}
	// lastConfirmation is the cache of Confirmed.
	lastConfirmation atomic.Pointer[confirmation]
	// diskHangs is set while a write has blocked for too long, so that this is logged once.
	diskHangs atomic.Bool
	// loading counts the bytes of snapshots that the state machine has read.
	loading link.Meter
	// handingOver has a token while this leader hands over to a successor, so that there is one at a time.
	handingOver chan struct{}
	// resigned is set once this node has resigned as the leader, as it does when it stops.
	resigned atomic.Bool
	// rollback says how far the quorum is in handing its log back to Apache's controllers.
	rollback rollbackState

	// What the applied entries have shown.

	// replay tracks whether this node has caught up after its start.
	replay replay
	// recordedAddress is this node's address in the last KRaftVoters record that has one. It is nil before that.
	recordedAddress atomic.Pointer[string]
	// retiredAddressEnd is the offset after the last KRaftVoters record that lacks an address of the one before it.
	retiredAddressEnd atomic.Int64
	// lastDroppedIndex is the index of the last entry whose batch was left out of the metadata log.
	lastDroppedIndex atomic.Uint64

	// Whether this node may take part in its quorum.

	// quarantineReason is the reason why this node is quarantined, and takes no part. It is nil unless it is.
	quarantineReason atomic.Pointer[string]
	// lostFile is the file whose loss has stopped the log, or nil.
	lostFile atomic.Pointer[store.Damage]
	// endingQuarantine lets one EndQuarantine run at a time.
	endingQuarantine sync.Mutex
	// recordedVoters is the latest KRaftVoters record that this node knows, or nil.
	recordedVoters atomic.Pointer[records.KRaftVoters]
	// superseded has the directories that this quorum has replaced.
	superseded supersededDirectories
	// usedByBroker is set once MarkInUse has noted that a broker has used this directory, also before a restart.
	usedByBroker atomic.Bool
	// lastCommitted saves committedFor a read of the store for each request. Nothing else uses it.
	lastCommitted entryID

	// Snapshots, disk space and metrics.

	// schedule decides when the next snapshot is due.
	schedule snapshotSchedule
	// disk is what the last check of the free disk space has found.
	disk diskState
	// counters has the values that the log counts for Metrics.
	counters counters

	// mu protects the fields below.
	mu sync.Mutex
	// notify is the function that Notify has set, or nil.
	notify func()
	// members is the last committed configuration of raft.
	members raft.Configuration
	// membersVersion is the index of the entry with that configuration.
	membersVersion uint64
	// seats has the last committed server of each node id, which may have been removed since; see member_seats.go.
	seats map[int32]raft.Server
	// changed is closed when the end offset or the leader changes. It is nil until a caller of Wait needs it.
	changed chan struct{}
}

// ClusterID returns the id of the cluster.
func (l *Log) ClusterID() string { return l.identity.Cluster }

// DirectoryID returns the id of the data directory.
func (l *Log) DirectoryID() records.UUID { return l.identity.Directory }

// StartOffset returns the log start offset: 0, or the end of the oldest snapshot from which the log
// is complete.
func (l *Log) StartOffset() int64 {
	start, _ := l.offsets.bounds()
	return start
}

// EndOffset returns the high watermark: the end of the committed and applied log.
func (l *Log) EndOffset() int64 {
	_, end := l.offsets.bounds()
	return end
}

// EpochEnd returns the largest epoch up to the given one that has batches, and the offset after its
// last batch.
func (l *Log) EpochEnd(epoch int32) (found int32, end int64, ok bool) {
	return l.offsets.epochEnd(epoch)
}

// batchesPerLookup is how many batches Read looks up at a time.
const batchesPerLookup = 256

// Read returns committed batches without a gap. The first one contains the offset. More follow
// while they fit into maxBytes. At the end of the log it returns nothing. For an offset outside the
// log it returns ErrOutOfRange.
func (l *Log) Read(offset int64, maxBytes int) ([]byte, error) {
	var indexBuffer [batchesPerLookup]uint64
	var batches []byte
	for {
		indexes, nextOffset, err := l.offsets.indexesFrom(offset, indexBuffer[:0])
		if err != nil {
			return batches, err
		}
		if len(indexes) == 0 {
			return batches, nil
		}

		var taken int
		batches, taken, err = l.store.Read(batches, indexes, maxBytes)
		if errors.Is(err, raft.ErrLogNotFound) && offset < l.StartOffset() {
			// No lock is held between the lookup and the read, so a snapshot can have replaced the entries.
			return nil, fmt.Errorf("%w: %d was just compacted", ErrOutOfRange, offset)
		}
		if err != nil {
			return nil, err
		}

		isFull := taken < len(indexes) || len(batches) >= maxBytes
		if isFull {
			return batches, nil
		}
		offset = nextOffset
	}
}

// Wait returns nil once EndOffset is above offset or Leader differs from the given pair. It returns
// the error of ctx if that ends first, and ErrClosed if the log is closed first.
func (l *Log) Wait(ctx context.Context, offset int64, leader, epoch int32) error {
	for {
		// The channel is taken before the state is read, so that no change between the two is missed.
		changed := l.nextChange()

		nowLeader, nowEpoch := l.Leader()
		leaderChanged := nowLeader != leader || nowEpoch != epoch
		if leaderChanged || l.EndOffset() > offset {
			return nil
		}

		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		case <-l.closing:
			return ErrClosed
		}
	}
}

// nextChange returns the channel that the next wakeWaiters closes, and makes it if there is none.
func (l *Log) nextChange() <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.changed == nil {
		l.changed = make(chan struct{})
	}
	return l.changed
}

// wakeWaiters lets the callers of Wait look at the end offset and the leader again.
func (l *Log) wakeWaiters() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.changed != nil {
		close(l.changed)
		l.changed = nil
	}
}

// LatestSnapshot returns the newest snapshot.
func (l *Log) LatestSnapshot() (records.SnapshotID, bool) {
	newest, found := l.snapshots.Newest()
	return newest.ID, found
}

// OldestSnapshot returns the oldest snapshot that is not below the log's start.
func (l *Log) OldestSnapshot() (records.SnapshotID, bool) {
	start := l.StartOffset()
	for _, kept := range l.snapshots.All() {
		if kept.ID.EndOffset >= start {
			return kept.ID, true
		}
	}
	return records.SnapshotID{}, false
}

// OpenSnapshot opens the file of a snapshot. The file stays until the caller closes it. The error
// is os.ErrNotExist if the snapshot is not kept.
func (l *Log) OpenSnapshot(id records.SnapshotID) (interface {
	io.ReaderAt
	io.Closer
	Size() int64
}, error) {
	file, err := l.snapshots.OpenFile(id)
	if err != nil {
		return nil, err // Returning file would put a nil pointer into an interface that is not nil.
	}
	return file, nil
}
