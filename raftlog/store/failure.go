package store

// This file decides what happens when the Pebble database fails. The first failure is final: the store writes nothing
// after it. How the failure is reported depends on the phase:
//
//   - During the start, until ReportFailures, it is an error of the function that starts the store or raft.
//   - After that, Store.onFail receives it, and the goroutine of raft that made the write ends. With an error, raft
//     would continue with an election on the same disk, or panic.
//
// Pebble reports failures in three ways: as the error of a call, to its event listener, and to its logger's Fatalf.
// Those of the write-ahead log come from its files (walerrors.go). Store.fail records the first one, whichever way it takes.

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2"
)

// ReportFailures marks the end of the start. Before it, the first failure is an error of the
// function that starts the store or raft. After it, onFail receives the failure.
//
// The caller must check Err right afterwards. If the store has failed before, onFail is never called.
func (s *Store) ReportFailures() { s.started.Store(true) }

// Err returns the first failure of the database, or nil.
func (s *Store) Err() error {
	failure := s.failure.Load()
	if failure == nil {
		return nil
	}
	return *failure
}

// fail marks the store as failed, and returns err. After the start, it passes the first failure to onFail.
func (s *Store) fail(err error) error {
	isFirst := s.failure.CompareAndSwap(nil, &err)
	if isFirst && s.started.Load() {
		s.onFail(err)
	}
	return err
}

// explainFailedRead returns the error for a read that Pebble has refused. If a table is damaged, Pebble has already reported
// that to the store, whose failure names the file and gives advice.
func (s *Store) explainFailedRead(err error) error {
	if pebble.IsCorruptionError(err) && s.Err() != nil {
		return s.Err()
	}
	return err
}

// exitOnError ends the calling goroutine if err is not nil. Only raft's goroutines may call it. Their
// deferred functions still run, so raft can shut down. During the start, it returns err instead.
func (s *Store) exitOnError(err error) error {
	if err != nil && s.started.Load() {
		runtime.Goexit()
	}
	return err
}

// CatchPanic calls f and returns its panic as an error. raft and Pebble panic if a write fails
// while they start. A recovery and a migration, which run without raft, wrap their writes in it too.
func CatchPanic(f func() error) (err error) {
	defer func() {
		recovered := recover()
		switch cause := recovered.(type) {
		case nil:
			// f has not panicked, so its result stands.
		case error:
			err = fmt.Errorf("raftlog: aborted: %w", cause)
		default:
			err = fmt.Errorf("raftlog: aborted: %v", cause)
		}
	}()
	return f()
}

// openDatabase is pebble.Open, except that it returns after a failed flush. Pebble waits for a flush while it opens,
// and repeats one that fails forever, as on a full disk. Nothing can cancel that. So pebble.Open runs on a goroutine
// of its own. After such a failure the database is abandoned, and holds its lock until the process ends.
func openDatabase(s *Store, dir string, opts *pebble.Options) (*pebble.DB, error) {
	outcome := make(chan error, 1)
	s.pendingOpen.Store(&outcome)
	s.closing = make(chan struct{})

	var db *pebble.DB
	go func() {
		err := CatchPanic(func() (err error) {
			db, err = pebble.Open(dir, opts)
			return err
		})
		s.finishOpen(err)
	}()

	// The outcome comes from that goroutine, or from one on which Pebble reports a failure, whichever is first.
	if err := <-outcome; err != nil {
		return nil, err
	}
	return db, nil
}

// finishOpen makes a waiting openDatabase return, with err if that is not nil. It returns false, and does nothing, if
// none waits.
func (s *Store) finishOpen(err error) (wasWaiting bool) {
	outcome := s.pendingOpen.Swap(nil)
	if outcome == nil {
		return false
	}
	*outcome <- err
	return true
}

// eventListener returns the callbacks that receive the failures which Pebble encounters on its own goroutines.
func eventListener(s *Store, dir string, logger *slog.Logger) *pebble.EventListener {
	var flush, compaction latestError

	return &pebble.EventListener{
		WALCreated:    s.recordWALCreated,
		FlushEnd:      func(info pebble.FlushInfo) { flush.set(info.Err) },
		CompactionEnd: func(info pebble.CompactionInfo) { compaction.set(info.Err) },
		BackgroundError: func(err error) {
			if errors.Is(err, errTableRefused) {
				logger.Debug("raftlog: postponed a flush or a compaction", "err", err)
				return
			}

			isFailedFlush := flush.is(err)
			isFailedWrite := isFailedFlush || compaction.is(err)

			// Pebble also asks for the free disk space in the background. A system that refuses that call has lost no data.
			isRefusedCall := errors.Is(err, syscall.ENOSYS) || errors.Is(err, syscall.EPERM)
			if isRefusedCall && !isFailedWrite {
				logger.Warn("raftlog: cannot read the free disk space", "dir", dir, "err", err)
				return
			}
			s.failInBackground(dir, err, isFailedFlush)
		},
		// Without this function Pebble calls Fatalf, with a page of stack. The call that has read the damaged
		// data returns the error too.
		DataCorruption: func(info pebble.DataCorruptionInfo) {
			s.fail(fmt.Errorf("raftlog: %s is damaged: %w. %s", info.Path, firstLine(info.Details), AdviceOnDamage()))
		},
	}
}

// latestError holds the error with which Pebble's latest flush, or its latest compaction, has ended. That alone is no
// failure, because Pebble also gives a flush without data an error. After a real failure it calls BackgroundError with
// the same error, so this tells where a background error comes from.
type latestError struct{ err atomic.Pointer[error] }

func (l *latestError) set(err error) { l.err.Store(&err) }

func (l *latestError) is(err error) bool {
	latest := l.err.Load()
	return latest != nil && errors.Is(err, *latest)
}

// retryBackoff slows Pebble's retries down in a process that stays after it has lost files. It is short, because Pebble
// holds its lock meanwhile.
const retryBackoff = 50 * time.Millisecond

// failInBackground fails the store after a failed flush or compaction. Pebble would retry that at once and
// forever, and writes would stall. If a flush fails while the database opens, this function never returns.
func (s *Store) failInBackground(dir string, err error, isFailedFlush bool) {
	s.fail(fmt.Errorf("raftlog: the database in %s failed: %w", dir, err))
	if s.lostFile.Load() != nil {
		<-time.After(retryBackoff)
	}
	if !isFailedFlush {
		return
	}

	wasOpening := s.finishOpen(err)
	if wasOpening {
		// The database is abandoned. This goroutine blocks forever, because a return would start the next flush.
		select {}
	}
}

// pebbleLogger passes Pebble's log lines to slog, and its fatal errors to the store.
type pebbleLogger struct {
	logger *slog.Logger
	store  *Store
}

// pebbleInfoLevel is the level of Pebble's routine messages. It is one step below debug, so a debug log omits them.
const pebbleInfoLevel = slog.LevelDebug - 4

// Infof logs a routine message of Pebble. It formats nothing unless that level is enabled.
func (l pebbleLogger) Infof(format string, args ...any) {
	if l.logger.Enabled(context.Background(), pebbleInfoLevel) {
		l.logger.Log(context.Background(), pebbleInfoLevel, "pebble: "+fmt.Sprintf(format, args...))
	}
}

// Errorf logs an error of Pebble as a warning. It does not fail the store.
func (l pebbleLogger) Errorf(format string, args ...any) {
	l.logger.Warn("pebble: " + fmt.Sprintf(format, args...))
}

// Fatalf fails the store, and never returns. Pebble calls it after a failed write to its manifest, and would
// continue as if the write had succeeded.
func (l pebbleLogger) Fatalf(format string, args ...any) {
	// An error among the arguments stays the cause, so that errors.Is still finds a full disk, for example.
	err := fmt.Errorf("raftlog: the database failed: "+format, args...)
	for _, arg := range args {
		if cause, ok := arg.(error); ok {
			err = &rewordedError{text: err.Error(), cause: cause}
		}
	}

	l.store.fail(err)
	wasOpening := l.store.finishOpen(err)

	// Pebble calls this on the goroutine that writes, or on one of its own that flushes or compacts. By phase:
	//
	//   - While the database opens, openDatabase has just got the failure, so the goroutine only has to end.
	//   - From then until ReportFailures, the code that starts raft gets it as a panic, through CatchPanic. A goroutine
	//     of Pebble has no CatchPanic, so there the panic ends the process.
	//   - After that, onFail has got it, so the goroutine only has to end.
	if !wasOpening && !l.store.started.Load() {
		panic(err)
	}
	runtime.Goexit()
}

// firstLine shortens the text of one of Pebble's errors, which adds details on further lines.
func firstLine(err error) error {
	text, _, hasMoreLines := strings.Cut(err.Error(), "\n")
	if !hasMoreLines {
		return err
	}
	return &rewordedError{text: text, cause: err}
}

// rewordedError wraps an error, and replaces its text.
type rewordedError struct {
	text  string
	cause error
}

func (e *rewordedError) Error() string { return e.text }
func (e *rewordedError) Unwrap() error { return e.cause }
