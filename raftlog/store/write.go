package store

// This file has the one function through which the store writes to its Pebble database, and the measurements of
// those writes. Each write is a Pebble batch, which is atomic, and is synced before the next one begins.

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"yakt/records/histogram"
)

// writeSynced writes a batch, returns once it is durable, and closes it. operation names the write in the error.
// A failed write is final: the store refuses all later ones.
func writeSynced(s *Store, batch *pebble.Batch, operation string) error {
	defer batch.Close()

	// With one write at a time, an intact write proves that all earlier ones were synced. That is how the next start
	// tells damage from an interrupted write (docs/design/log-and-writer.md#one-synced-write-at-a-time).
	s.writeMu.Lock()
	defer s.writeMu.Unlock()

	// After a failed sync the kernel may have dropped the data, and this sync would succeed without it.
	if failure := s.Err(); failure != nil {
		return fmt.Errorf("an earlier write failed: %w", failure)
	}

	var wal fileNumber
	if current := s.currentWAL.Load(); current != nil {
		wal = current.number
	}

	s.counters.syncs.Add(1)
	start := time.Now()
	s.isApplying.Store(true)
	err := database(s).Apply(batch, pebble.Sync)
	s.isApplying.Store(false)
	if err != nil {
		return s.fail(fmt.Errorf("raftlog: %s: %w", operation, err))
	}
	s.counters.times.ObserveTime(time.Since(start))

	// Apply also returns nil if the write-ahead log has failed (walerrors.go). After a later loss of a file, no start
	// may demand such a write.
	if s.Err() == nil {
		rememberWrite(s, wal, batch)
	}
	// This check comes after that, so that a loss knows each acknowledged write.
	if failure := s.Err(); failure != nil {
		return failure
	}

	err = s.wals.recordWrite(s.fs, s.dir)
	if damage, found := errors.AsType[*Damage](err); found {
		s.failForLoss(damage)
	}
	if err != nil {
		return s.fail(fmt.Errorf("raftlog: %s: list the write-ahead log: %w", operation, err))
	}
	return nil
}

// must panics on an error that only wrong use of a Pebble batch can cause.
func must(err error) {
	if err != nil {
		panic(err)
	}
}

// markBlocked notes for Blocked that raft's main goroutine begins to wait for a write. The caller calls unblock after
// the write.
func (s *Store) markBlocked() (unblock func()) {
	now := time.Now()
	s.blockedSince.Store(&now)
	if s.Slow != nil {
		s.Slow()
	}

	return func() {
		if s.Slow != nil {
			s.Slow()
		}
		s.blockedSince.Store(nil)
	}
}

// Blocked returns how long raft's main goroutine has waited for its current write, or 0. That shows a disk that
// hangs, which returns no error.
func (s *Store) Blocked() time.Duration {
	since := s.blockedSince.Load()
	if since == nil {
		return 0
	}
	return time.Since(*since)
}

// Metrics describes the synced writes since Open, and the files of the database.
type Metrics struct {
	// Syncs is the number of synced writes.
	Syncs int64
	// Entries is the number of appended entries, including those that raft writes for itself.
	Entries int64
	// Bytes is the size of the appended entries.
	Bytes int64
	// SyncTimes has the durations of the synced writes, in microseconds.
	SyncTimes histogram.Values
	// Files is the number of Pebble's write-ahead logs and tables.
	Files int64
	// DiskBytes is the size of Pebble's write-ahead logs and tables.
	DiskBytes uint64
}

// writeCounters holds the current values of Syncs, Entries, Bytes and SyncTimes in Metrics.
type writeCounters struct {
	syncs   atomic.Int64
	entries atomic.Int64
	bytes   atomic.Int64
	times   histogram.Histogram
}

// Metrics returns the present counts. After Close, Files and DiskBytes are 0.
func (s *Store) Metrics() Metrics {
	metrics := Metrics{
		Syncs:     s.counters.syncs.Load(),
		Entries:   s.counters.entries.Load(),
		Bytes:     s.counters.bytes.Load(),
		SyncTimes: s.counters.times.Values(),
	}

	release, err := s.keepOpen()
	if err != nil {
		return metrics
	}
	defer release()

	ofPebble := database(s).Metrics()
	metrics.Files = ofPebble.WAL.Files + ofPebble.Total().TablesCount
	metrics.DiskBytes = ofPebble.WAL.Size + ofPebble.Table.Local.LiveSize
	return metrics
}
