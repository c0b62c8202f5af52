// Package store keeps the durable state of one controller: raft's log, term and vote, and the
// identity of the data directory.
//
// A data directory holds:
//
//	meta.properties         whose directory this is, in Kafka's format
//	raft/                   the Pebble database behind Store, and its LOCK file
//	__cluster_metadata-0/   the snapshots, see package snapshot
//
// [Store] is the LogStore and StableStore of hashicorp/raft:
//
//	store.go         opens and closes the database
//	write.go         makes, counts and times synced writes
//	log.go           appends, truncates and compacts raft's log
//	read.go          reads entries; entry.go has their bytes, and recent.go the latest ones
//	stable.go        the term, the vote and a few other values
//	maxterm.go       the highest term that a node accepts
//	committed.go     how much of the log is known to be committed
//	snapshotrows.go  raft's metadata of the snapshots
//	bootstrap.go     the first entry of a new quorum, or of a recovered one
//	failure.go       ends the store after a failed write
//	waltail.go       works around Pebble 2.1.7, which can overlook damage
//	usedwals.go      lists the write-ahead logs that must exist; manifest.go says until when
//	pebblefs.go      guards the steps in which Pebble begins a new file
//	room.go          keeps SSTables from taking the last bytes of the disk
//	walerrors.go     keeps the errors of a write-ahead log from Pebble
//	lostfiles.go     notices files that vanish while the database is open; lastwrite.go tells the next start
//
// Other files are about the data directory:
//
//	identity.go        the cluster and the node that it belongs to
//	metaproperties.go  reads and writes the identity in Kafka's format
//	dir.go             notices a lost or migrated log; creates directories and small files durably
//	damage.go          finds missing and emptied files
//	remains.go         reads what is left of a damaged log
//	lock.go            keeps a second process out
//
// # Failures
//
// The first failed write or sync ends the store for good, and then the process. The store never
// repeats a failed sync. The kernel may have dropped the data, and the next sync would succeed
// without it. At start, Open distinguishes an interrupted last write from damage, and refuses a
// damaged database. A file that vanishes later ends the store, but not the process.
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

	"yakt/records"
)

// A Store is raft's LogStore and StableStore in one Pebble database. A row is a key with its value, and the first
// byte of the key is the kind of the row:
//
//	'e' index uint64 big-endian    one raft entry, see entry.go
//	'i'                            the identity; "iwas" has the one before a recovery
//	'p' file name                  raft's metadata of one snapshot
//	's' name                       a value of the StableStore, such as CurrentTerm
//
// The store begins no write before the previous one is durable. checkWALTail relies on that.
type Store struct {
	// db is a *pebble.DB. Use the function database, which says why the type is hidden.
	db any
	// fs and dir say where the database is.
	fs  vfs.FS
	dir string
	// wals lists the write-ahead logs that have acknowledged writes.
	wals walList
	// currentWAL is the one that gets the next write. It is nil in a store that is open for reading.
	currentWAL atomic.Pointer[openWAL]
	// lastWrite is the latest synced write, or nil. lastWriteAtLoss is its value when a lost file failed the store.
	lastWrite, lastWriteAtLoss atomic.Pointer[writePosition]
	// directoryID is the id of the data directory, once Identity.Claim has confirmed it.
	directoryID atomic.Pointer[records.UUID]
	// onFail receives the first failure of the database, if that happens after ReportFailures.
	onFail func(error)

	// OnTerm, if set, receives each new term once it is durable, on raft's main goroutine.
	OnTerm func(term uint64)
	// OnTrim, if set, runs before a compaction deletes old entries.
	OnTrim func()
	// Slow is a hook for tests. It runs before and after each write that raft's main goroutine waits for.
	Slow func()

	// failure is the first failure of the database, or nil. Once it is set, the store refuses all writes.
	failure atomic.Pointer[error]
	// lostFile is the file whose loss has been noticed, or nil. It may be the cause of an earlier failure.
	lostFile atomic.Pointer[Damage]
	// started is set by ReportFailures. From then on a failure goes to onFail, and can end a goroutine of raft.
	started atomic.Bool
	// pendingOpen is the channel on which openDatabase waits for its outcome. It is nil at all other times.
	pendingOpen atomic.Pointer[chan error]
	// blockedSince is when raft's main goroutine began to wait for the disk. It is nil while that does not wait.
	blockedSince atomic.Pointer[time.Time]

	// roomCheck is the function of LimitGrowth, or nil.
	roomCheck atomic.Pointer[func(bytes int64) error]
	// tableWasRefused is set from a refusal by that function until the next SSTable is created.
	tableWasRefused atomic.Bool

	// writeMu is held during one synced write, so that no two of them overlap.
	writeMu sync.Mutex
	// isApplying is set while Pebble applies the batch of that write.
	isApplying atomic.Bool
	// walIsNotDurable is set once a failed store has given Pebble a write-ahead log in memory, or one whose name is not synced.
	walIsNotDurable atomic.Bool

	// A reader of the database holds openMu for reading, so that Close waits for it.
	openMu sync.RWMutex
	// closing is closed by Close, with openMu held, before the database is.
	closing chan struct{}

	// mu guards the fields from here to storedCommitted.
	mu sync.Mutex
	// firstIndex and lastIndex are the indexes of the first and the last entry. Both are 0 if the log is empty.
	firstIndex, lastIndex uint64
	// keepFrom is the first index that a compaction must not delete. While it is 0, a compaction deletes nothing.
	keepFrom uint64
	// term is the current term that the database has, or 0 if it has none.
	term uint64
	// pendingVoteTerm is the term of a vote whose candidate raft has yet to store. See SetUint64.
	pendingVoteTerm uint64
	// votePending says that pendingVoteTerm is valid, and not in the database yet.
	votePending bool
	// committed is an index up to which all entries are committed. See committed.go.
	committed uint64
	// storedCommitted is the value of committed that the database has, or gets with the current write.
	storedCommitted uint64

	// recent has the latest entries.
	recent recentEntries

	// counters has the figures that Metrics reports about writes.
	counters writeCounters
}

// database returns the store's Pebble database.
//
// No field or method of Store, not even a private one, may have a type that leads to pebble.DB, such as pebble.Batch.
// Go would compile all of Pebble's generic types again in each package that can reach a Store, which takes minutes in
// all. Code that needs such a type in its signature is therefore a function with the store as its first parameter.
// TestGenericsDoNotLeak checks the result.
func database(s *Store) *pebble.DB { return s.db.(*pebble.DB) }

// These are the beginnings of the keys. The comment on Store describes their rows.
const (
	keyEntry          = 'e'
	keyIdentity       = 'i'
	keyFormerIdentity = "iwas"
	keySnapshot       = 'p'
	keyStable         = 's'
)

// pebbleFormat is the format of the database. Pebble raises a database to the format that it is
// asked for and can never lower it again. So this is a fixed format and not pebble.FormatNewest:
// otherwise an update of Pebble would lock every earlier release out of the directory.
const pebbleFormat = pebble.FormatValueSeparation

// ErrClosed means that the store was closed.
var ErrClosed = errors.New("raftlog: closed")

// AdviceOnDamage ends each error about a damaged log. The node cannot know whether another one has its records.
func AdviceOnDamage() string {
	return "This node must not vote with an incomplete log. Keep its directory, which may have the last copy of some changes. " +
		"If the other controllers have a leader, move the directory elsewhere, and start the node " +
		"with an empty directory and with the other controllers listed, as in --peers. " +
		"If not, first see docs/recover/disasters.md for logs that may be newer; `yakt backup FILE --dir DIR` saves what is left for `yakt restore`"
}

// Open opens or creates the database in dir, the DatabaseDir of a locked data directory. onFail
// receives the first failure after ReportFailures, on the goroutine that encounters it.
func Open(fs vfs.FS, dir string, lock *pebble.Lock, logger *slog.Logger, onFail func(error)) (*Store, error) {
	s := &Store{fs: fs, dir: dir, onFail: onFail}
	opts := pebbleOptions(s, lock, logger)
	return openStore(s, opts)
}

// OpenReporting is Open with ReportFailures in effect from the beginning, for a command that writes a database
// without raft. onFail receives the first failure, which can end the calling goroutine.
func OpenReporting(
	fs vfs.FS, dir string, lock *pebble.Lock, logger *slog.Logger, onFail func(error),
) (*Store, error) {
	s := &Store{fs: fs, dir: dir, onFail: onFail}
	s.ReportFailures()
	opts := pebbleOptions(s, lock, logger)
	return openStore(s, opts)
}

// OpenReadOnly is Open for an existing database, and changes no file.
func OpenReadOnly(fs vfs.FS, dir string, lock *pebble.Lock) (*Store, error) {
	s := &Store{fs: fs, dir: dir}
	opts := pebbleOptions(s, lock, slog.New(slog.DiscardHandler))
	opts.ReadOnly = true
	return openStore(s, opts)
}

// pebbleOptions returns Pebble's options for this store. Through them, Pebble reports its failures to the store.
func pebbleOptions(s *Store, lock *pebble.Lock, logger *slog.Logger) *pebble.Options {
	opts := &pebble.Options{
		FS:                 pebbleFS{FS: s.fs, store: s},
		Lock:               lock,
		FormatMajorVersion: pebbleFormat,
		Logger:             pebbleLogger{logger: logger, store: s},
		EventListener:      eventListener(s, s.dir, logger),

		// These limits are small, because a controller is idle most of the time, and its log is short. Brokers
		// read new entries at once, from the memtable.
		MemTableSize:                4 << 20,
		MemTableStopWritesThreshold: 4,
		CacheSize:                   8 << 20,
		MaxOpenFiles:                100,
		CompactionConcurrencyRange:  func() (int, int) { return 1, 1 },
	}
	opts.Experimental.ReadSamplingMultiplier = -1 // With this value, reads cause no compactions.
	opts.Experimental.SpanPolicyFunc = oneKindPerTable
	return opts
}

// oneKindPerTable makes Pebble end an SSTable after each kind of row. Appends also write the committed index, whose key sorts
// after all entries. SSTables with both would all overlap, and compactions would keep rewriting entries that never change.
func oneKindPerTable(firstKey []byte) (_ pebble.SpanPolicy, endKey []byte, _ error) {
	kind := firstKey[0]
	return pebble.SpanPolicy{}, []byte{kind + 1}, nil
}

// openStore checks the files of the database, opens it, and loads the values that the store keeps in memory.
func openStore(s *Store, opts *pebble.Options) (*Store, error) {
	dir := s.dir

	// The checks come before Pebble opens the database, because it would drop the damaged or orphaned data.
	if err := checkWALTail(opts.FS, dir); err != nil {
		return nil, err
	}
	neededWALs, err := checkBeforeOpen(s.fs, dir)
	if err != nil {
		return nil, err
	}
	for _, number := range neededWALs {
		if err := checkRows(s.fs, dir, number); err != nil {
			return nil, err
		}
	}
	if !opts.ReadOnly {
		if err := upgradeFormat(s, dir, opts); err != nil {
			return nil, fmt.Errorf("raftlog: prepare the database in %s: %w", dir, err)
		}
	}

	s.db, err = openDatabase(s, dir, opts)
	if err != nil {
		return nil, s.explainFailedOpen(err)
	}
	if err := s.load(); err != nil {
		return nil, errors.Join(err, s.Close())
	}

	if !opts.ReadOnly {
		if err := s.wals.begin(s.fs, dir, neededWALs); err != nil {
			return nil, errors.Join(fmt.Errorf("raftlog: list the write-ahead logs in %s: %w", dir, err), s.Close())
		}
	}
	return s, nil
}

// explainFailedOpen returns the error for a database that Pebble has refused.
func (s *Store) explainFailedOpen(err error) error {
	if damage := refusedTable(s.fs, s.dir, err); damage != nil {
		return damage
	}
	if pebble.IsCorruptionError(err) {
		return fmt.Errorf("raftlog: the database in %s is damaged: %w. %s", s.dir, firstLine(err), AdviceOnDamage())
	}
	return fmt.Errorf("raftlog: open the database in %s: %w", s.dir, err)
}

// load reads the ends of the log, the committed index and the current term into memory.
func (s *Store) load() error {
	if err := s.loadEndsOfLog(); err != nil {
		return fmt.Errorf("raftlog: read the log: %w", err)
	}
	if err := s.loadCommitted(); err != nil {
		return err
	}

	term, err := s.GetUint64([]byte(currentTermName))
	if err == ErrNotFound {
		return nil // A new database has no term yet.
	}
	s.term = term
	return err
}

// loadEndsOfLog reads the indexes of the first and the last entry into memory.
func (s *Store) loadEndsOfLog() error {
	it, err := iterateKind(s, keyEntry)
	if err != nil {
		return err
	}

	if it.First() {
		s.firstIndex = entryIndex(it.Key())
	}
	if it.Last() {
		s.lastIndex = entryIndex(it.Key())
	}
	return it.Close()
}

// iterateKind returns an iterator over all rows whose key begins with this byte.
func iterateKind(s *Store, kind byte) (*pebble.Iterator, error) {
	return database(s).NewIter(&pebble.IterOptions{LowerBound: []byte{kind}, UpperBound: []byte{kind + 1}})
}

// Close closes the database. Later reads return ErrClosed. Only the first call has an effect.
func (s *Store) Close() error {
	s.openMu.Lock()
	defer s.openMu.Unlock()

	if s.isClosed() {
		return nil
	}
	close(s.closing)
	s.writeLastWriteMarker()
	return errors.Join(database(s).Close(), s.wals.close())
}

// isClosed reports whether Close has been called.
func (s *Store) isClosed() bool {
	select {
	case <-s.closing:
		return true
	default:
		return false
	}
}

// keepOpen keeps the database open until the caller calls release, or returns ErrClosed. Pebble panics if a closed
// database is read.
func (s *Store) keepOpen() (release func(), err error) {
	s.openMu.RLock()
	if s.isClosed() {
		s.openMu.RUnlock()
		return nil, ErrClosed
	}
	return s.openMu.RUnlock, nil
}
