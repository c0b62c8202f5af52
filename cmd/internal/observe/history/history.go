// Package history keeps the events of a cluster, such as "topic t was deleted by alice", for longer than
// its metadata log lasts. Each node derives the same events from the committed log, and stores them in files.
//
//	history.go     the entry points, and the queue of committed batches
//	follow.go      the goroutine that takes batches from that queue, and stores their events
//	derive.go      turns batches into events; replay.go has the metadata before each record
//	records.go     the event for each kind of record, with brokers.go, security.go and values.go
//	partitions.go  records the changes of partitions, and summary.go makes their events
//	authors.go     says who has sent the records of a batch
//	store.go       the list of segments, and its limits
//	thin.go        makes room by dropping old changes of ISRs and leaders
//	load.go        reads the files of the segments, and save.go writes them
//	segment.go     one segment, with its formats in frames.go, codec.go and bloom.go
//	read.go        answers queries, with scan.go, fold.go and turns.go
//	fill.go        fetches the events that this node lacks from other nodes, and export.go sends them
//
// A row is an event as it is stored, a frame holds some kilobytes of rows, and a segment is a file of frames.
// A span is a range of offsets whose events are all known, and a gap is a range whose events are not.
//
// The history must never delay or stop the controller. So the goroutine that applies the log only adds each
// batch to a bounded queue, and no failure leaves the package: what is lost becomes a gap.
package history

import (
	"context"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"yakt/controller/image"
	"yakt/records"
)

const (
	// Folder is the name of the history in a data directory.
	Folder = "history"

	// maxQueued limits the bytes of the batches that wait in the queue. The largest transaction fits.
	maxQueued = 96 << 20
	// closeTimeout limits how long a disk that does not answer can delay the shutdown of the node.
	closeTimeout = 3 * time.Second
)

// Config has the settings of a History.
type Config struct {
	// DataDir is the node's data directory.
	DataDir string
	// Fresh says that the directory had no log, so any history in it is left over from another one.
	Fresh bool
	// MaxAge is how long events are kept.
	MaxAge time.Duration
	// MaxBytes limits the size of all files of the history.
	MaxBytes int64
	// Image returns the committed image.
	Image func() *image.Image
	// Logger gets all failures, since the history returns none to the node.
	Logger *slog.Logger
	// OnTask is told the outcome of each attempt to derive, write or compact events. It is optional.
	OnTask func(task string, err error)
}

// Log is the metadata log, as the history uses it.
type Log interface {
	// ClusterID returns the id of the cluster that the log belongs to.
	ClusterID() string
	// FreeBytes returns the free space of the disk, if it is known.
	FreeBytes() (uint64, bool)
}

// History implements events.History for one node. Any goroutine may call its methods.
//
// It runs two goroutines: the follower, which is in follow.go, and one that fills gaps.
type History struct {
	config Config
	store  store

	// mu guards the four fields below it.
	mu sync.Mutex
	// queue has the committed batches whose events the follower has not derived yet.
	queue []entry
	// queuedBytes is the size of all entries of the queue.
	queuedBytes int
	// nextOffset is the offset after the last batch that was queued, or -1 before the first.
	nextOffset int64
	// sawLargeBatch says that a large batch has been queued since the follower last looked.
	sawLargeBatch bool

	// arrived holds a token while the queue may have entries.
	arrived chan struct{}
	// urgent holds a token while a query waits for the follower.
	urgent chan struct{}

	// stuckView is a view of the store beyond which a query has waited in vain. While it is the current
	// view, the follower hangs, and further queries do not wait for it.
	stuckView atomic.Pointer[view]
	// turns limits the segments that queries scan at once.
	turns scanTurns
	// givenUpGaps has the gaps for which the other nodes were asked in vain. No query waits for these.
	givenUpGaps atomic.Pointer[[]span]

	// image is the metadata before the first entry of the queue. Only the follower uses it.
	image *image.Image
	// scratch is memory that the follower reuses.
	scratch scratch
	// lastFreeBytes is the free space of the disk when the follower last set the limits of the store.
	lastFreeBytes uint64

	// stop ends the two goroutines, and running waits for them.
	stop    context.CancelFunc
	running sync.WaitGroup
}

// entry is an element of the queue.
type entry struct {
	// batch is a committed batch.
	batch records.Batch
	// authors is the JSON in which the batch's raft entry names those who have sent its records.
	authors []byte
	// before is the image before the batch. It is nil if the batch continues the one that was queued before it.
	before *image.Image
}

// size returns the bytes that an entry takes in the queue.
func (e entry) size() int { return len(e.batch) + len(e.authors) }

// New returns a history that collects batches until Start. It does not touch the disk.
func New(config Config) *History {
	if config.OnTask == nil {
		config.OnTask = func(string, error) {}
	}
	h := &History{
		config: config,
		store: store{
			dir:    filepath.Join(config.DataDir, Folder),
			logger: config.Logger,
			onTask: config.OnTask,
			limits: limits{bytes: config.MaxBytes, age: config.MaxAge},
		},
		nextOffset: -1,
		arrived:    make(chan struct{}, 1),
		urgent:     make(chan struct{}, 1),
		// Queries get half of the processors at most, so that they cannot starve the controller.
		turns: newScanTurns(),
		image: new(image.Image),
	}
	h.store.publish()
	return h
}

// Start begins to follow the log, and to fill gaps from the peers.
func (h *History) Start(log Log, peers Peers) {
	ctx, cancel := context.WithCancel(context.Background())
	h.stop = cancel
	h.store.sum = checksumOf(log.ClusterID())

	h.running.Go(func() { h.follow(ctx, log) })
	h.running.Go(func() { h.fillGaps(ctx, peers) })
}

// Close stores the last events, and ends the goroutines of the history.
func (h *History) Close() {
	h.stop()

	done := make(chan struct{})
	go func() {
		h.running.Wait()
		close(done)
	}()

	select {
	case <-done:
	case <-time.After(closeTimeout):
		h.config.Logger.Warn("stopping before the event history is fully written",
			"advice", "only the newest events of `yakt events` are affected")
	}
}

// Committed takes a batch just before the controller applies it. It never waits for the follower. If the queue is
// full, it drops the batch and leaves a gap, so that a slow disk can neither delay the controller nor fill its memory.
func (h *History) Committed(b records.Batch, authors []byte) {
	h.mu.Lock()
	defer h.mu.Unlock()

	e := entry{batch: b, authors: authors}
	if h.queuedBytes+e.size() > maxQueued {
		return
	}

	// After a snapshot or a dropped batch, the follower cannot compute the state before this batch itself.
	if b.BaseOffset() != h.nextOffset {
		e.before = h.config.Image()
		if e.before.EndOffset() != b.BaseOffset() {
			return // This batch is in the middle of a transaction, and events from another state would be wrong.
		}
	}

	h.queue = append(h.queue, e)
	h.queuedBytes += e.size()
	h.nextOffset = b.EndOffset()
	if len(b) >= largeBatch {
		h.sawLargeBatch = true
	}
	signal(h.arrived)
}

// take removes the entries that end at or before an offset from the queue, and returns them.
func (h *History) take(end int64) []entry {
	h.mu.Lock()
	defer h.mu.Unlock()

	n := 0
	for n < len(h.queue) && h.queue[n].batch.EndOffset() <= end {
		h.queuedBytes -= h.queue[n].size()
		n++
	}
	taken := h.queue[:n]
	h.queue = slices.Clone(h.queue[n:]) // The copy lets the garbage collector free the batches that were taken.

	if len(h.queue) > 0 {
		signal(h.arrived) // The controller is still applying these, so the follower has to come back for them.
	}
	return taken
}

// signal puts a token into a channel, unless one is there already.
func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
