package store

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"strings"
	"sync/atomic"
	"syscall"

	"github.com/cockroachdb/pebble/v2"
)

// The first failure of the database is final. After the start, it also ends the goroutine of raft
// that made the write. raft itself would continue with an election on the same disk, or panic.

// ReportFailures marks the end of the start. Before it, the first failure is an error of the
// function that starts the store or raft. After it, onFail receives the failure.
func (s *Store) ReportFailures() { s.started.Store(true) }

// Err returns the first failure of the database, or nil.
func (s *Store) Err() error {
	if failure := s.failure.Load(); failure != nil {
		return *failure
	}
	return nil
}

// fail marks the store as failed. It returns err.
func (s *Store) fail(err error) error {
	if s.failure.CompareAndSwap(nil, &err) && s.started.Load() {
		s.onFail(err)
	}
	return err
}

// exitOnError ends the calling goroutine if err is not nil. Only raft's goroutines may call it. Their
// deferred functions still run, so raft can shut down. During the start, stop returns err instead.
func (s *Store) exitOnError(err error) error {
	if err != nil && s.started.Load() {
		runtime.Goexit()
	}
	return err
}

// CatchPanic calls f and returns its panic as an error. raft and Pebble panic if a write fails
// while they start.
func CatchPanic(f func() error) (err error) {
	defer func() {
		switch p := recover().(type) {
		case nil:
		case error:
			err = fmt.Errorf("raftlog: open: %w", p)
		default:
			err = fmt.Errorf("raftlog: open: %v", p)
		}
	}()
	return f()
}

// openResult is the result of openDatabase.
type openResult struct {
	db  *pebble.DB
	err error
}

// openDatabase is pebble.Open, except that it returns after a failed flush. Pebble
// waits for a flush while it opens, and repeats one that fails forever, as on a full disk. Nothing
// can cancel that. So the database is abandoned, and holds its lock until the process ends.
func (s *Store) openDatabase(dir string, opts *pebble.Options) (*pebble.DB, error) {
	result := make(chan openResult, 1)
	s.pendingOpen.Store(&result)
	go func() {
		var o openResult
		o.err = CatchPanic(func() (err error) {
			o.db, err = pebble.Open(dir, opts)
			return err
		})
		s.finishOpen(o)
	}()
	o := <-result
	return o.db, o.err
}

// finishOpen reports whether openDatabase was still waiting.
func (s *Store) finishOpen(o openResult) bool {
	result := s.pendingOpen.Swap(nil)
	if result != nil {
		*result <- o
	}
	return result != nil
}

// eventListener receives the failures that Pebble encounters on its own goroutines.
func (s *Store) eventListener(dir string, logger *slog.Logger) *pebble.EventListener {
	var flushErr atomic.Pointer[error] // of the latest flush; it may also say that there was no data
	return &pebble.EventListener{
		FlushEnd: func(info pebble.FlushInfo) { flushErr.Store(&info.Err) },
		// Pebble would retry a failed flush or compaction at once and forever. Then writes would
		// stall.
		BackgroundError: func(err error) {
			if errors.Is(err, syscall.ENOSYS) || errors.Is(err, syscall.EPERM) {
				logger.Warn("raftlog: cannot read the free disk space", "dir", dir, "err", err)
				return
			}
			s.fail(fmt.Errorf("raftlog: the database in %s failed: %w", dir, err))
			if flush := flushErr.Load(); flush != nil && errors.Is(err, *flush) && s.finishOpen(openResult{err: err}) {
				select {} // to return would start the next attempt
			}
		},
		// Without this function Pebble calls Fatalf, with a page of stack. The reader gets the
		// error too.
		DataCorruption: func(info pebble.DataCorruptionInfo) {
			s.fail(fmt.Errorf("raftlog: %s is damaged: %w. %s", info.Path, firstLine(info.Details), DamageAdvice))
		},
	}
}

// pebbleLogger passes Pebble's log lines to slog.
type pebbleLogger struct {
	logger *slog.Logger
	store  *Store
}

func (l pebbleLogger) Infof(format string, args ...any) {
	const level = slog.LevelDebug - 4
	if l.logger.Enabled(context.Background(), level) {
		l.logger.Log(context.Background(), level, "pebble: "+fmt.Sprintf(format, args...))
	}
}

func (l pebbleLogger) Errorf(format string, args ...any) {
	l.logger.Warn("pebble: " + fmt.Sprintf(format, args...))
}

// Fatalf ends the goroutine. Pebble calls it after a failed write to its log or manifest, and would
// continue as if the write had succeeded.
func (l pebbleLogger) Fatalf(format string, args ...any) {
	err := fmt.Errorf("raftlog: the database failed: "+format, args...)
	for _, arg := range args {
		if cause, ok := arg.(error); ok {
			err = &rewordedError{err.Error(), cause}
		}
	}
	l.store.fail(err)
	if !l.store.finishOpen(openResult{err: err}) && !l.store.started.Load() {
		panic(err) // for CatchPanic
	}
	runtime.Goexit()
}

// firstLine shortens the text of one of Pebble's errors, which adds details on further lines.
func firstLine(err error) error {
	text, _, more := strings.Cut(err.Error(), "\n")
	if !more {
		return err
	}
	return &rewordedError{text, err}
}

// rewordedError is an error with another text.
type rewordedError struct {
	text string
	error
}

func (s *rewordedError) Error() string { return s.text }
func (s *rewordedError) Unwrap() error { return s.error }
