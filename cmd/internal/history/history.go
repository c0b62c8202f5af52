// Package history keeps the events of a cluster beyond the life of its log.
//
//	history.go     History: follows the committed log
//	derive.go      from a batch and the image before it to events, with records.go, brokers.go
//	               and partitions.go
//	authors.go     who has sent the records of a batch
//	store.go       the folder of segments, and its limits
//	thin.go        makes room by dropping old changes of ISRs and leaders
//	segment.go     one file, with frames.go and codec.go
//	read.go        queries
//	fill.go        fetches what this node lacks from the others
//
// The log's apply goroutine only adds each batch to a bounded queue. All other work has goroutines
// of its own, and no failure leaves the package: what is lost becomes a gap.
package history

import (
	"context"
	"log/slog"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"yakt/controller/image"
	"yakt/raftlog"
	"yakt/records"
)

const (
	// Folder is the name of the history in a data directory.
	Folder = "history"

	// maxQueued limits the batches that wait for the follower. The largest transaction fits.
	maxQueued = 96 << 20
	// batchDelay is the pause between two rounds of the follower, so that many batches share one.
	batchDelay = 50 * time.Millisecond
	// Large batches come from operations such as the fencing of a broker, for which clients wait. The
	// follower leaves them the processors until none has come for a lull, but at most maxLulls times.
	largeBatch      = 128 << 10
	quietPeriod     = 250 * time.Millisecond
	maxQuietPeriods = 12
	// maintenanceInterval is the time between two looks at the disk and at the age of events.
	maintenanceInterval = time.Second
	// maxRows and maxStates limit the events and their partitions that the follower holds before it
	// stores them.
	maxRows   = 4096
	maxStates = 2048
	// closeTimeout limits the wait for a disk that does not answer.
	closeTimeout = 3 * time.Second

	// logReserve is the space that the log keeps for brokers.
	logReserve = raftlog.DefaultMinFreeBytes
	// minBytes is what the history keeps when something else fills the disk.
	minBytes = 16 << 20
)

// Config has the settings of a History.
type Config struct {
	DataDir  string
	Fresh    bool // the directory had no log, so any history in it is left over from another one
	MaxAge   time.Duration
	MaxBytes int64
	Image    func() *image.Image // returns the committed image
	Logger   *slog.Logger
}

// Log is the metadata log, as the history uses it.
type Log interface {
	ClusterID() string
	// FreeBytes returns the free space of the disk, if it is known.
	FreeBytes() (uint64, bool)
}

// History implements events.History for one node. Any goroutine may call its methods.
type History struct {
	config      Config
	store       store
	givenUpGaps atomic.Pointer[[]span] // the gaps that the peers were asked for in vain

	mu            sync.Mutex
	queue         []entry
	queuedBytes   int   // bytes
	nextOffset    int64 // the offset after the queue's last batch; -1: the next entry needs an image
	sawLargeBatch bool  // such a batch has arrived since the follower last looked

	arrived   chan struct{} // holds a token while the queue may have entries
	urgent    chan struct{} // holds a token while a query waits for them
	stuckView atomic.Pointer[view]
	scanSlots chan struct{} // holds a token for each running scan of a segment

	// Only the follower uses these.
	image   *image.Image // before the queue's first entry
	scratch scratch

	stop    context.CancelFunc
	running sync.WaitGroup
}

// New returns a history that collects batches until Start. It does not touch the disk.
func New(config Config) *History {
	h := &History{
		config: config, nextOffset: -1, image: new(image.Image),
		arrived: make(chan struct{}, 1), urgent: make(chan struct{}, 1),
		scanSlots: make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2)),
	}
	h.store.dir, h.store.logger = filepath.Join(config.DataDir, Folder), config.Logger
	h.store.limits = limits{bytes: config.MaxBytes, age: config.MaxAge}
	h.store.publish()
	return h
}

// Committed takes a batch just before the controller applies it. It never waits for the follower.
func (h *History) Committed(b records.Batch, authors []byte) {
	h.mu.Lock()
	defer h.mu.Unlock()
	e, size := entry{batch: b, authors: authors}, len(b)+len(authors)
	if h.queuedBytes+size > maxQueued {
		return
	}
	if b.BaseOffset() != h.nextOffset { // after a snapshot, or after batches that had no room
		if e.before = h.config.Image(); e.before.EndOffset() != b.BaseOffset() {
			return
		}
	}
	h.queue, h.queuedBytes, h.nextOffset = append(h.queue, e), h.queuedBytes+size, b.EndOffset()
	h.sawLargeBatch = h.sawLargeBatch || len(b) >= largeBatch
	signal(h.arrived)
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Start begins to follow the log, and to fill gaps from the peers.
func (h *History) Start(log Log, peers Peers) {
	ctx, cancel := context.WithCancel(context.Background())
	h.stop = cancel
	h.store.sum = checksumOf(log.ClusterID())
	h.running.Go(func() { h.follow(ctx, log) })
	h.running.Go(func() { h.fillGaps(ctx, peers) })
}

// Close stores the last events.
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
		h.config.Logger.Warn("the history is still being written; stopping without it")
	}
}

func (h *History) follow(ctx context.Context, log Log) {
	h.store.load(h.config.Fresh)
	defer h.store.close()
	ticker := time.NewTicker(maintenanceInterval)
	defer ticker.Stop()
	var free uint64
	checkDisk := func() {
		now, known := log.FreeBytes()
		h.store.change(func() {
			if known && now != free { // an old value says nothing about the present size
				free = now
				h.store.limits = h.limitsFor(int64(free), h.store.size())
			}
		})
	}
	for checkDisk(); ctx.Err() == nil; {
		h.processQueue()
		select {
		case <-time.After(batchDelay):
		case <-h.urgent:
			continue
		case <-ctx.Done():
		}
		select {
		case <-h.arrived:
			h.yieldToLargeBatches(ctx)
		case <-h.urgent:
		case <-ticker.C:
			checkDisk()
		case <-ctx.Done():
		}
	}
	h.processQueue()
}

// yieldToLargeBatches waits while large batches arrive, unless a query needs them or the queue fills up.
func (h *History) yieldToLargeBatches(ctx context.Context) {
	for range maxQuietPeriods {
		h.mu.Lock()
		busy := h.sawLargeBatch && h.queuedBytes < maxQueued/4
		h.sawLargeBatch = false
		h.mu.Unlock()
		if !busy {
			return
		}
		select {
		case <-time.After(quietPeriod):
		case <-h.urgent:
			return
		case <-ctx.Done():
			return
		}
	}
}

// limitsFor leaves the log its reserve, and at least half of the space above that.
func (h *History) limitsFor(free, size int64) limits {
	share := max(minBytes, (size+free-logReserve)/2)
	return limits{bytes: min(h.config.MaxBytes, share), age: h.config.MaxAge, readOnly: free < logReserve}
}

// take removes the entries below an offset from the queue.
func (h *History) take(end int64) []entry {
	h.mu.Lock()
	defer h.mu.Unlock()
	n := 0
	for ; n < len(h.queue) && h.queue[n].batch.EndOffset() <= end; n++ {
		h.queuedBytes -= len(h.queue[n].batch) + len(h.queue[n].authors)
	}
	taken := h.queue[:n]
	if h.queue = slices.Clone(h.queue[n:]); len(h.queue) > 0 {
		signal(h.arrived) // the controller is applying them
	}
	return taken
}

// processQueue stores the events up to the controller's image. The next round starts from that image, so
// the history needs no copy of the metadata.
func (h *History) processQueue() {
	img := h.config.Image()
	entries := h.take(img.EndOffset())
	if len(entries) > 0 {
		h.record(entries)
	}
	h.image = img
	if end := img.EndOffset(); end > h.store.view.Load().end().to { // a snapshot has skipped batches
		h.store.change(func() { h.store.extendTo(span{to: end, epoch: img.Epoch(), maxTime: img.Timestamp()}) })
	}
}

// record derives and stores the events of some entries.
func (h *History) record(entries []entry) {
	defer func() {
		if p := recover(); p != nil {
			h.config.Logger.Error("cannot derive events; the history will have a gap",
				"err", p, "stack", string(debug.Stack()))
		}
	}()
	var s *state
	var covers span
	rows := h.scratch.rows
	flush := func() {
		if covers.to > covers.from {
			h.store.change(func() { h.store.append(covers, rows) })
		}
		clear(rows)
		covers, rows = span{}, rows[:0]
		h.scratch.rows, h.scratch.states = rows, h.scratch.states[:0]
		if cap(rows) > 4*maxRows || cap(h.scratch.states) > 2*maxStates {
			h.scratch = scratch{} // a large operation leaves no large memory behind
		}
	}
	for len(entries) > 0 {
		b := entries[0].batch
		switch {
		case entries[0].before != nil:
			flush()
			s = h.newState(entries[0].before)
		case s == nil && h.image.EndOffset() == b.BaseOffset():
			s = h.newState(h.image)
		case s == nil: // the rest of a transaction that had no room
			entries = entries[1:]
			continue
		}
		end, newest := h.store.view.Load().end(), entries[len(entries)-1].batch
		if newest.EndOffset() <= end.to && newest.LeaderEpoch() <= end.epoch {
			break // a start replays batches whose events are stored
		}
		if b.BaseOffset() < end.to && b.LeaderEpoch() > end.epoch {
			h.config.Logger.Warn("the log has lost records; removing their events", "offset", b.BaseOffset())
			h.store.change(func() { h.store.truncate(b.BaseOffset()) })
		}
		var n int
		if rows, n = derive(rows, s, entries); n == 0 {
			entries, s = entries[1:], nil
			continue
		}
		last := entries[n-1].batch
		passed := span{
			from: b.BaseOffset(), to: last.EndOffset(), epoch: last.LeaderEpoch(),
			minTime: b.Timestamp(), maxTime: last.Timestamp(),
		}
		covers = covers.extendedBy(passed)
		if entries = entries[n:]; len(rows) >= maxRows || len(h.scratch.states) >= maxStates {
			flush()
		}
	}
	flush()
}
