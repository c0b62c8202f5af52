// Package raftlog keeps Kafka's metadata log, __cluster_metadata, on hashicorp/raft and Pebble.
//
// The unit is a Kafka record batch. The same bytes are one raft entry, one value in Pebble and the
// payload of a Fetch. An offset counts records, the leader epoch is raft's term, and the high
// watermark is the end of the committed and applied log. Raft's indexes and terms stay inside.
//
//	log.go          Log: configuration, read, wait
//	open.go         start and stop
//	append.go       append a batch; proposals.go brings it through raft
//	fsm.go          committed entries: which batches count, their delivery, and the replay after a start
//	offsets.go      maps offsets to raft entries and epochs to offsets
//	leadership.go   which leader and epoch brokers may see
//	members.go      the members for quorum, link and the controller
//	voters.go       the voters' addresses in records
//	readmit.go      ends the verdict that a node is a copy, for an operator
//	contacts.go     the calls between members, and the verdict that sets a directory aside
//	committed.go    refuses a leader that lacks committed entries; terms.go lets a snapshot show that
//	fingerprint.go  refuses a leader that has another entry with the same index and term
//	requests.go     requests about the quorum on a connection
//	origin.go       keeps nodes with different logs apart
//	maintenance.go  snapshots by size and age; a nearly full disk
//	handback.go     the last entry, after which Apache's controllers continue the log
//	metrics.go      values for metrics
//
//	store/          raft's log, term and vote on Pebble; the identity of the data directory
//	snapshot/       Kafka checkpoints as raft's snapshots
//	link/           the connections between controllers
//	quorum/         the members: bootstrap, join, add, remove, leadership transfer
//	internal/contact/  which process runs at a member's address, and whether it has the same log
//	offline/        reads or recovers the directory of a stopped node
//	migrate/        migrates the log between Apache's directories and YAKt's
//
// Goroutines: raft has one for entries and votes, one that applies and one that writes snapshots.
// This package has the proposer, the settler, the verifier, the notifier, the maintenance and the
// watch for rivals. No callback runs inside the call that registers it, or under a lock.
//
// The process must end after Config.Fatal was called. Until then the log accepts nothing.
package raftlog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"yakt/raftlog/internal/contact"
	"yakt/raftlog/link"
	"yakt/raftlog/quorum"
	"yakt/raftlog/snapshot"
	"yakt/raftlog/store"
	"yakt/records"
)

// StateMachine receives the committed log.
type StateMachine interface {
	// Apply takes the batches that count, in order, on one goroutine. It returns after their
	// effects are published.
	Apply(batches []records.Batch)
	// Checkpoint captures the applied state. write may run later on another goroutine, beside
	// Apply.
	Checkpoint() (id records.SnapshotID, write func(io.Writer) error, err error)
	// Restore replaces the state with a checkpoint.
	Restore(id records.SnapshotID, checkpoint io.Reader) error
}

// Peer is another controller, as this node was told of it.
type Peer = quorum.Peer

// Sender says what the other end of an accepted connection may do.
type Sender = link.Sender

// ErrUndecided starts a Sender.Stranger if a later connection may be recognized.
var ErrUndecided = link.ErrUndecided

// AnyNode is the NodeID of a peer of which only the address is known.
const AnyNode = quorum.AnyNode

// DefaultMinFreeBytes is the reserve of the disk. Other files on the same disk should leave it free.
const DefaultMinFreeBytes = 64 << 20

// Config has the settings of a log. NodeID, Dir, Advertise and Machine are required.
type Config struct {
	NodeID    int32
	ClusterID string // empty: the directory's; a new directory gets a random one
	Dir       string
	FS        vfs.FS       // default: the disk
	Listener  net.Listener // for raft's connections; retries Accept itself; nil: none. The log closes it
	Dial      link.Dialer  // nil: this node connects to no other
	// Sender recognizes the other end of an accepted connection. Nil: it may do everything.
	Sender func(net.Conn) Sender
	// Committed gets each batch that counts, with the authors that Append was given, just before the
	// Machine does. It must not block, or change them. Optional.
	Committed func(b records.Batch, authors []byte)
	// Questions answers the kinds of questions from 128 on, also while Open waits. Optional.
	Questions map[byte]Answerer

	Advertise    string // host:port where brokers and other nodes reach this node
	ListenerName string // default CONTROLLER
	Machine      StateMachine
	Logger       *slog.Logger // must limit the rate of warnings, which peers can cause
	Fatal        func(error)  // called once, on its own goroutine; the process must end

	// An empty directory joins the quorum of Peers, or starts one together with all Voters. Without
	// either it becomes a new cluster. With Wait, Open returns early, and an operator adds the node
	// later.
	Peers  []Peer
	Voters []Peer
	Wait   bool
	InUse  func(nodeID int32) bool // reports whether a broker uses this id; optional
	// HasBrokers reports whether a broker has used this node, or has registered at this offset or later. A
	// restored node gives way to no other from then on. Optional.
	HasBrokers func(since int64) bool
	// Standalone lets an empty directory become a new cluster if none of Peers belongs to one.
	Standalone bool
	// Mistaken is called when a controller takes this node for another member of its quorum, such as
	// the one whose directory was lost. It gets the id and the host of that controller. Optional.
	Mistaken func(by int32, host string)
	// Context ends Open while it waits for Peers or Voters. Default: no end.
	Context context.Context
	// Awaits is told which nodes Open waits for, and an empty reason when that wait is over. Optional.
	Awaits func(reason string)

	// HandedBack is called when the last entry is applied, see Log.HandBack. It must not block. Optional.
	HandedBack func(*records.HandBack)

	// LeaderTimeout is how long a majority waits for a silent leader, and a leader for its majority or
	// its disk. Default: 1 s for the first, and 2 s for the others. A leader whose process ends is
	// replaced at once (docs/decisions/0011).
	LeaderTimeout time.Duration

	SnapshotBytes    int64         // default 20 MiB
	SnapshotInterval time.Duration // default 1 h
	MinFreeBytes     int64         // the reserve, see Full; default DefaultMinFreeBytes, negative: none
	DiskInterval     time.Duration // between checks of the disk; default 10 s

	silenceTimeout time.Duration // after which a leader is replaced
	slowWrite      func()        // for tests: runs before and after each write that raft waits for
}

var discard = slog.New(slog.DiscardHandler)

func (c *Config) setDefaults() error {
	switch {
	case c.Dir == "":
		return errors.New("raftlog: no directory given")
	case c.Machine == nil:
		return errors.New("raftlog: no state machine given")
	case c.NodeID < 0:
		return fmt.Errorf("raftlog: node id %d is negative", c.NodeID)
	}
	if _, _, err := splitHostPort(c.Advertise); err != nil {
		return err
	}
	c.Context = cmp.Or(c.Context, context.Background())
	c.FS = cmp.Or(c.FS, vfs.Default)
	c.ListenerName = cmp.Or(c.ListenerName, "CONTROLLER")
	c.Logger = cmp.Or(c.Logger, discard)
	c.MinFreeBytes = cmp.Or(c.MinFreeBytes, DefaultMinFreeBytes)
	if c.Sender == nil {
		c.Sender = link.Anyone
	}
	if c.Awaits == nil {
		c.Awaits = func(string) {}
	}
	if c.Fatal == nil {
		c.Fatal = func(err error) {
			c.Logger.Error("raftlog: fatal error; exiting", "err", err)
			os.Exit(1)
		}
	}
	c.silenceTimeout = cmp.Or(c.silenceTimeout, c.LeaderTimeout)
	if c.LeaderTimeout <= 0 {
		c.LeaderTimeout, c.silenceTimeout = 2*time.Second, time.Second
	}
	if c.SnapshotBytes <= 0 {
		c.SnapshotBytes = 20 << 20
	}
	if c.SnapshotInterval <= 0 {
		c.SnapshotInterval = time.Hour
	}
	if c.DiskInterval <= 0 {
		c.DiskInterval = 10 * time.Second
	}
	return nil
}

// Log is an open metadata log. Any goroutine may use it.
type Log struct {
	config       Config
	logger       *slog.Logger
	machine      StateMachine
	identity     store.Identity
	self         records.ReplicaKey
	processID    string               // see link.Hello
	votersAtOpen *records.KRaftVoters // in the log at start; nil: none
	termAtOpen   int32                // the term at start
	restoreRank  *contact.RestoreRank // nil unless it may have rivals
	contacts     *contact.Monitor
	lock         *pebble.Lock
	store        *store.Store
	snapshots    *snapshot.Store
	offsets      *offsets
	fsm          *fsm
	conns        *link.Connections
	transport    *link.Transport
	quorum       *quorum.Quorum
	raft         *raft.Raft
	published    publishedLeader
	replay       replay
	proposals    *proposals
	handBack     handBackState

	// lastCommitted saves committedFor a read of the store for each request. Nothing else uses it.
	lastCommitted entryID

	notifyDue      chan struct{} // something for the notifier
	snapshotDue    chan struct{}
	diskDue        chan struct{}
	started        chan struct{}   // closed once the store and raft are open
	closing        chan struct{}   // Close was called
	waitsAborted   chan struct{}   // raft answers no more: the log has failed or is closed
	ctx            context.Context // ends when the log is closing or has failed
	cancel         context.CancelCauseFunc
	abortWaitsOnce sync.Once
	shutdownOnce   sync.Once
	shutdownFuture raft.Future
	closeOnce      sync.Once
	closeErr       error
	running        sync.WaitGroup

	unsnapped         atomic.Int64              // bytes applied since the last snapshot
	snappedAt         atomic.Pointer[time.Time] // with its monotonic clock
	snapping          chan struct{}             // one snapshot at a time; a mutex would stop virtual time
	unlooked          atomic.Int64              // bytes applied since the last look at the disk
	diskLow           atomic.Bool               // only the reserve is free
	diskFull          atomic.Bool               // the reserve is used up too
	handedOver        time.Time                 // when a low disk last moved leadership; only checkDisk uses it
	freeBytes         atomic.Pointer[uint64]    // at the last look at the disk; nil: unknown
	counters          counters
	recordedAddress   atomic.Pointer[string]    // this node's address in the last KRaftVoters record; nil: none
	retiredAddressEnd atomic.Int64              // the end of the last such record that lacks an address of the one before
	lastDroppedIndex  atomic.Uint64             // the index of the last entry whose batch has not counted
	resigned          atomic.Bool               // it led when it began to close
	verdict           atomic.Pointer[string]    // see Verdict
	usedByBroker      atomic.Bool               // see contacted.MarkInUse
	pendingFutures    atomic.Int64              // raft's futures that have not answered yet
	diskHangs         atomic.Bool               // a write has blocked for too long
	confirmedAt       atomic.Pointer[time.Time] // a majority followed this leader then; Confirmed renews it

	// endingVerdict lets one EndVerdict run at a time.
	endingVerdict sync.Mutex

	mu             sync.Mutex
	notify         func()
	members        raft.Configuration // committed
	membersVersion uint64             // its index
	changed        chan struct{}      // closed when the end offset or the leader changes; nil: not needed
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

// Read returns committed batches without a gap. The first one contains the offset. More follow
// while they fit into maxBytes. At the end of the log it returns nothing. For an offset outside the
// log it returns ErrOutOfRange.
func (l *Log) Read(offset int64, maxBytes int) ([]byte, error) {
	var room [256]uint64
	var out []byte
	for {
		indexes, next, err := l.offsets.indexesFrom(offset, room[:0])
		if err != nil || len(indexes) == 0 {
			return out, err
		}
		var taken int
		out, taken, err = l.store.Read(out, indexes, maxBytes)
		if errors.Is(err, raft.ErrLogNotFound) && offset < l.StartOffset() {
			err = fmt.Errorf("%w: %d was just compacted", ErrOutOfRange, offset)
		}
		if err != nil {
			return nil, err
		}
		if taken < len(indexes) || len(out) >= maxBytes {
			return out, nil
		}
		offset = next
	}
}

// Wait returns nil once EndOffset is above offset or Leader differs from the given pair. It returns
// the error of ctx if that ends first, and ErrClosed if the log is closed first.
func (l *Log) Wait(ctx context.Context, offset int64, leader, epoch int32) error {
	for {
		l.mu.Lock()
		if l.changed == nil {
			l.changed = make(chan struct{})
		}
		changed := l.changed
		l.mu.Unlock()
		if nowLeader, nowEpoch := l.Leader(); nowLeader != leader || nowEpoch != epoch || l.EndOffset() > offset {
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

// wakeWaiters wakes the callers of Wait.
func (l *Log) wakeWaiters() {
	l.mu.Lock()
	if l.changed != nil {
		close(l.changed)
		l.changed = nil
	}
	l.mu.Unlock()
}

// LatestSnapshot returns the newest snapshot.
func (l *Log) LatestSnapshot() (records.SnapshotID, bool) {
	c, ok := l.snapshots.Newest()
	return c.ID, ok
}

// OldestSnapshot returns the oldest snapshot that is not below the log's start.
func (l *Log) OldestSnapshot() (records.SnapshotID, bool) {
	start := l.StartOffset()
	for _, c := range l.snapshots.All() {
		if c.ID.EndOffset >= start {
			return c.ID, true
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
	r, err := l.snapshots.OpenFile(id)
	if err != nil {
		return nil, err
	}
	return r, nil
}
