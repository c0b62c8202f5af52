// Package store keeps the durable state of one controller: raft's log, term and vote, and the
// identity of the data directory.
//
// A data directory holds:
//
//	meta.properties         whose directory this is, in Kafka's format
//	raft/                   the Pebble database behind Store, and its LOCK file
//	__cluster_metadata-0/   the snapshots, see package snapshot
//
// [Store] is raft's LogStore and StableStore:
//
//	store.go         opens and closes the database; makes, counts and times synced writes
//	log.go           appends, truncates and compacts raft's log
//	read.go          reads entries; entry.go has their bytes
//	stable.go        the term, the vote and a few other values
//	committed.go     how much of the log is known to be committed
//	snapshotrows.go  raft's metadata of the snapshots
//	bootstrap.go     the first entry of a new quorum, or of a recovered one
//	failure.go       ends the store after a failed write
//	waltail.go       works around Pebble 2.1.7, which can overlook damage
//
// Other files are about the data directory:
//
//	identity.go        the cluster and the node that it belongs to
//	metaproperties.go  reads and writes the identity in Kafka's format
//	dir.go             creates directories durably
//	lock.go            keeps a second process out
//
// # Failures
//
// The first failed write or sync ends the store for good, and then the process. The store never
// repeats a failed sync. The kernel may have dropped the data, and the next sync would succeed
// without it. At start, Open distinguishes an interrupted last write from damage, and refuses a
// damaged database.
//
// # Goroutines
//
// raft's main goroutine writes entries, terms and votes. raft's snapshot goroutine compacts the log
// and writes the rows of snapshots. Any goroutine may read. After Close, reads return ErrClosed.
// The package starts no lasting goroutine.
package store

import (
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"yakt/records/histogram"
)

// A Store is raft's LogStore and StableStore in one Pebble database. The first byte of a key is
// the kind of its row:
//
//	'e' index uint64 big-endian    one raft entry, see entry.go
//	'i'                            the identity; "iwas" has the one before a recovery
//	'p' file name                  raft's metadata of one snapshot
//	's' name                       a stable value, such as CurrentTerm
//
// The store begins no write before the previous one is durable. checkWALTail relies on that.
type Store struct {
	db     *pebble.DB
	onFail func(error) // receives the first failure after ReportFailures

	// OnTerm, if set, receives each new term once it is durable, on raft's main goroutine.
	OnTerm func(term uint64)
	// OnTrim, if set, runs before old entries are deleted.
	OnTrim func()
	// Slow is a test hook around each write that raft's main goroutine waits for.
	Slow func()

	failure      atomic.Pointer[error]           // the first failure
	started      atomic.Bool                     // set by ReportFailures
	pendingOpen  atomic.Pointer[chan openResult] // set until openDatabase has its result
	blockedSince atomic.Pointer[time.Time]       // when raft's main goroutine began to wait for the disk, or nil

	writeMu sync.Mutex // held during one synced write

	openMu sync.RWMutex // held for reading while the database must stay open
	closed bool

	mu                    sync.Mutex
	firstIndex, lastIndex uint64 // the ends of the log; 0 and 0 if it is empty
	keepFrom              uint64 // compaction deletes no entry from here on; 0: it deletes none at all
	term                  uint64
	pendingVoteTerm       uint64 // a LastVoteTerm that waits for its LastVoteCand, see SetUint64
	votePending           bool

	committed       uint64 // All entries up to this index are committed, see committed.go.
	storedCommitted uint64 // The database has this value of committed.

	counters writeCounters
}

// The first bytes of the keys.
const (
	keyEntry          = 'e'
	keyIdentity       = 'i'
	keyFormerIdentity = "iwas"
	keySnapshot       = 'p'
	keyStable         = 's'
)

// ErrClosed means that the store was closed.
var ErrClosed = errors.New("raftlog: closed")

// DamageAdvice ends each error about a damaged log.
const DamageAdvice = "This node must not vote with an incomplete log. Start it with an empty directory, as a new member"

// Open opens or creates the database in dir, the DatabaseDir of a locked data directory. onFail
// receives the first failure after ReportFailures, on the goroutine that encounters it.
func Open(fs vfs.FS, dir string, lock *pebble.Lock, logger *slog.Logger, onFail func(error)) (*Store, error) {
	s := &Store{onFail: onFail}
	return s.open(dir, s.options(fs, dir, lock, logger))
}

// OpenReporting is Open for the goroutine of a command. onFail receives the first failure, which
// can end this goroutine.
func OpenReporting(
	fs vfs.FS, dir string, lock *pebble.Lock, logger *slog.Logger, onFail func(error),
) (*Store, error) {
	s := &Store{onFail: onFail}
	s.ReportFailures()
	return s.open(dir, s.options(fs, dir, lock, logger))
}

// OpenReadOnly is Open for an existing database, and changes no file.
func OpenReadOnly(fs vfs.FS, dir string, lock *pebble.Lock) (*Store, error) {
	s := &Store{}
	opts := s.options(fs, dir, lock, slog.New(slog.DiscardHandler))
	opts.ReadOnly = true
	return s.open(dir, opts)
}

func (s *Store) options(fs vfs.FS, dir string, lock *pebble.Lock, logger *slog.Logger) *pebble.Options {
	opts := &pebble.Options{
		FS:                 fs,
		Lock:               lock,
		FormatMajorVersion: pebbleFormat,
		Logger:             pebbleLogger{logger, s},
		EventListener:      s.eventListener(dir, logger),

		// A controller is idle most of the time, and its log is short. Brokers read new entries at
		// once, from the memtable.
		MemTableSize:                4 << 20,
		MemTableStopWritesThreshold: 4,
		CacheSize:                   8 << 20,
		MaxOpenFiles:                100,
		CompactionConcurrencyRange:  func() (int, int) { return 1, 1 },
	}
	opts.Experimental.ReadSamplingMultiplier = -1 // reads cause no compactions
	return opts
}

func (s *Store) open(dir string, opts *pebble.Options) (*Store, error) {
	if err := checkWALTail(opts.FS, dir); err != nil {
		return nil, err
	}
	if !opts.ReadOnly {
		if err := checkManifest(opts.FS, dir); err != nil {
			return nil, err
		}
		if err := s.upgradeFormat(dir, opts); err != nil {
			return nil, fmt.Errorf("raftlog: prepare the database in %s: %w", dir, err)
		}
	}
	db, err := s.openDatabase(dir, opts)
	if pebble.IsCorruptionError(err) {
		return nil, fmt.Errorf("raftlog: the database in %s is damaged: %w. %s", dir, firstLine(err), DamageAdvice)
	}
	if err != nil {
		return nil, fmt.Errorf("raftlog: open the database in %s: %w", dir, err)
	}
	s.db = db
	if err := s.load(); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return s, nil
}

// load reads the ends of the log and the current term.
func (s *Store) load() error {
	it, err := s.db.NewIter(&pebble.IterOptions{LowerBound: []byte{keyEntry}, UpperBound: []byte{keyEntry + 1}})
	if err != nil {
		return fmt.Errorf("raftlog: read the log: %w", err)
	}
	if it.First() {
		s.firstIndex = entryIndex(it.Key())
	}
	if it.Last() {
		s.lastIndex = entryIndex(it.Key())
	}
	if err := it.Close(); err != nil {
		return fmt.Errorf("raftlog: read the log: %w", err)
	}
	if err := s.loadCommitted(); err != nil {
		return err
	}
	s.term, err = s.GetUint64([]byte(currentTermName))
	if err == ErrNotFound {
		return nil
	}
	return err
}

// Close closes the database. Later reads return ErrClosed. Only the first call has an effect.
func (s *Store) Close() error {
	s.openMu.Lock()
	defer s.openMu.Unlock()
	if s.closed {
		return nil
	}
	s.closed = true
	return s.db.Close()
}

// keepOpen keeps the database open until the caller calls done. Pebble panics if a closed database is
// read.
func (s *Store) keepOpen() (done func(), err error) {
	s.openMu.RLock()
	if s.closed {
		s.openMu.RUnlock()
		return nil, ErrClosed
	}
	return s.openMu.RUnlock, nil
}

// writeSynced writes b and returns once it is durable. The error names the operation.
func (s *Store) writeSynced(b *pebble.Batch, operation string) error {
	defer b.Close()
	s.writeMu.Lock()
	defer s.writeMu.Unlock()
	if s.Err() != nil {
		return errors.New("raftlog: an earlier write failed")
	}
	s.counters.syncs.Add(1)
	start := time.Now()
	if err := s.db.Apply(b, pebble.Sync); err != nil {
		return s.fail(fmt.Errorf("raftlog: %s: %w", operation, err))
	}
	s.counters.times.ObserveTime(time.Since(start))
	if s.Err() != nil { // Pebble reports a failed write to its logger, and Apply returns nil
		return fmt.Errorf("raftlog: %s: the database failed", operation)
	}
	return nil
}

// must panics on an error that only wrong use of a batch can cause.
func must(err error) {
	if err != nil {
		panic(err)
	}
}

// markBlocked marks the beginning of a write on raft's main goroutine. The caller calls done after
// it.
func (s *Store) markBlocked() (done func()) {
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

// Blocked returns how long raft's main goroutine has waited for its current write, or 0.
func (s *Store) Blocked() time.Duration {
	since := s.blockedSince.Load()
	if since == nil {
		return 0
	}
	return time.Since(*since)
}

// pebbleFormat is the format of the database. Pebble raises a database to the format that it is
// asked for and can never lower it again. So this is a fixed format and not pebble.FormatNewest:
// otherwise an update of Pebble would lock every earlier release out of the directory.
const pebbleFormat = pebble.FormatValueSeparation

// Metrics describes the synced writes since Open, and the files of the database.
type Metrics struct {
	Syncs     int64            // synced writes
	Entries   int64            // raft entries, including raft's own
	Bytes     int64            // size of these entries
	SyncTimes histogram.Values // of synced writes, in microseconds
	Files     int64            // of the write-ahead log and the tables
	DiskBytes uint64           // in these files
}

// written holds the counters behind Metrics.
type writeCounters struct {
	syncs, entries, bytes atomic.Int64
	times                 histogram.Histogram
}

// Metrics returns the present counts. After Close it knows nothing of the files.
func (s *Store) Metrics() Metrics {
	w := &s.counters
	m := Metrics{
		Syncs: w.syncs.Load(), Entries: w.entries.Load(), Bytes: w.bytes.Load(), SyncTimes: w.times.Values(),
	}
	if done, err := s.keepOpen(); err == nil {
		defer done()
		db := s.db.Metrics()
		m.Files, m.DiskBytes = db.WAL.Files+db.Total().TablesCount, db.WAL.Size+db.Table.Local.LiveSize
	}
	return m
}
