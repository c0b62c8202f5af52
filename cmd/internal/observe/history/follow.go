package history

// This file has the follower: the goroutine that takes committed batches from the queue, derives their events and
// stores them. It also adapts the limits of the store to the free space of the disk.

import (
	"context"
	"fmt"
	"runtime/debug"
	"time"

	"yakt/raftlog"
)

const (
	// batchDelay is the follower's pause after each pass over the queue, so that many batches share the next pass.
	batchDelay = 50 * time.Millisecond
	// maintenanceInterval is how often the follower checks the free space of the disk and the age of the events.
	maintenanceInterval = time.Second

	// largeBatch is the size from which a batch counts as a part of a large operation, such as the fencing of a
	// broker. Clients wait for those, so the follower leaves them the processors. The shortest step of such an
	// operation has 1,000 records of about 40 bytes.
	largeBatch = 32 << 10
	// quietPeriod is how long no large batch must have arrived before the follower goes on.
	quietPeriod = 250 * time.Millisecond
	// maxQuietPeriods is how often in a row the follower waits for that.
	maxQuietPeriods = 12

	// maxRows is the number of events at which the follower stores those that it holds.
	maxRows = 4096
	// maxStates is the number of changed partitions in these events at which it does the same.
	maxStates = 2048

	// logReserve is the space on the disk that the metadata log keeps for the requests of brokers.
	logReserve = raftlog.DefaultMinFreeBytes
	// minBytes is how much the history keeps even when something else fills the disk.
	minBytes = 16 << 20
)

// follow runs the follower until the context ends.
func (h *History) follow(ctx context.Context, log Log) {
	h.store.load(h.config.Fresh)
	defer h.store.close()

	maintenance := time.NewTicker(maintenanceInterval)
	defer maintenance.Stop()

	h.maintain(log)
	for ctx.Err() == nil {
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
		case <-maintenance.C:
			h.maintain(log)
		case <-ctx.Done():
		}
	}
	h.processQueue()
}

// maintain adapts the limits of the store to the free space of the disk. Like each change of the store, it also
// drops the events that have expired, and retries writes that have failed.
func (h *History) maintain(log Log) {
	free, known := log.FreeBytes()
	h.store.change(func() {
		// A value that has not changed may be an old one, which says nothing about the present size of the store.
		if known && free != h.lastFreeBytes {
			h.lastFreeBytes = free
			h.store.limits = h.limitsFor(int64(free), h.store.size())
		}
	})
}

// limitsFor returns the limits for a store of some size on a disk with some free bytes. They leave the metadata log
// its reserve, and half of the space above that, so that the history is not what fills the log's disk.
func (h *History) limitsFor(free, size int64) limits {
	aboveReserve := size + free - logReserve
	share := max(minBytes, aboveReserve/2)
	return limits{
		bytes:    min(h.config.MaxBytes, share),
		age:      h.config.MaxAge,
		readOnly: free < logReserve,
	}
}

// yieldToLargeBatches waits while large batches arrive, unless a query needs them or the queue fills up.
func (h *History) yieldToLargeBatches(ctx context.Context) {
	for range maxQuietPeriods {
		h.mu.Lock()
		sawLargeBatch := h.sawLargeBatch
		queueHasRoom := h.queuedBytes < maxQueued/4
		h.sawLargeBatch = false
		h.mu.Unlock()

		if !sawLargeBatch || !queueHasRoom {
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

// processQueue stores the events up to the controller's image. The next pass starts from that image, so
// the history needs no copy of the metadata.
func (h *History) processQueue() {
	img := h.config.Image()
	entries := h.take(img.EndOffset())
	if len(entries) > 0 {
		h.record(entries)
	}
	h.image = img

	// If a snapshot has skipped batches, or some were dropped, the store gets a gap up to the image.
	if h.store.view.Load().end().to < img.EndOffset() {
		end := span{to: img.EndOffset(), epoch: img.Epoch(), maxTime: img.Timestamp()}
		h.store.change(func() { h.store.extendTo(end) })
	}
}

// record derives and stores the events of some entries.
func (h *History) record(entries []entry) {
	// A fault in the history must not end the controller, nor end it again at each start.
	defer func() {
		var err error
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v", p)
			h.config.Logger.Error("cannot derive events from metadata records; the event history will have a gap",
				"advice", "only `yakt events` is affected; report this line as a bug",
				"err", p, "stack", string(debug.Stack()))
		}
		h.config.OnTask("derive the event history", err)
	}()

	r := recorder{history: h, rows: h.scratch.rows}
	for len(entries) > 0 {
		if !r.findStateBefore(entries[0]) {
			entries = entries[1:] // This is the rest of a transaction of which a batch was dropped.
			continue
		}

		stored := h.store.view.Load().end()
		newest := entries[len(entries)-1].batch
		if newest.EndOffset() <= stored.to && newest.LeaderEpoch() <= stored.epoch {
			break // After a restart, the log replays batches whose events are stored already.
		}

		// Stored offsets can come again in a later epoch, as after a restore. Their old events never happened in this log.
		next := entries[0].batch
		if next.BaseOffset() < stored.to && next.LeaderEpoch() > stored.epoch {
			h.config.Logger.Warn("the metadata log has lost records; removing their events from `yakt events`", "offset", next.BaseOffset(),
				"advice", "this is expected after a restore from a backup; otherwise run `yakt status`")
			h.store.change(func() { h.store.truncate(next.BaseOffset()) })
		}

		entries = r.deriveFirst(entries)
	}
	r.flush()
}

// recorder collects the events of consecutive batches, so that they are stored together.
type recorder struct {
	history *History
	// state is the metadata before the next batch, or nil if that is not known.
	state *replayState
	// rows has the events that are not stored yet.
	rows []row
	// covers is the span of the batches that these events come from.
	covers span
}

// findStateBefore makes sure that the recorder's state is the one before an entry. It returns false if
// that state is not known.
func (r *recorder) findStateBefore(e entry) bool {
	h := r.history
	switch {
	case e.before != nil:
		r.flush() // Batches may be missing before this one, and a span must not claim to cover those.
		r.state = h.newState(e.before)
	case r.state == nil && h.image.EndOffset() == e.batch.BaseOffset():
		r.state = h.newState(h.image)
	}
	return r.state != nil
}

// deriveFirst collects the events of the first entry, or of the transaction that it begins. It returns the
// entries after those.
func (r *recorder) deriveFirst(entries []entry) (rest []entry) {
	var taken int
	r.rows, taken = derive(r.rows, r.state, entries)
	if taken == 0 {
		r.state = nil // The end of the transaction is missing, so the state after it is not known.
		return entries[1:]
	}

	first := entries[0].batch
	last := entries[taken-1].batch
	r.covers = r.covers.extendedBy(span{
		from:    first.BaseOffset(),
		to:      last.EndOffset(),
		epoch:   last.LeaderEpoch(),
		minTime: first.Timestamp(),
		maxTime: last.Timestamp(),
	})

	if len(r.rows) >= maxRows || len(r.history.scratch.states) >= maxStates {
		r.flush()
	}
	return entries[taken:]
}

// flush stores the events that have been collected, and hands their memory back to the history.
func (r *recorder) flush() {
	h := r.history
	if r.covers.from < r.covers.to {
		h.store.change(func() { h.store.append(r.covers, r.rows) })
	}

	clear(r.rows)
	r.rows = r.rows[:0]
	r.covers = span{}

	h.scratch.rows = r.rows
	h.scratch.states = h.scratch.states[:0]
	if cap(r.rows) > 4*maxRows || cap(h.scratch.states) > 2*maxStates {
		h.scratch = scratch{} // One large operation must not leave large buffers behind for ever.
	}
}
