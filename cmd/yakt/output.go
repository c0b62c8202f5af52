package main

import (
	"bytes"
	"io"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// maxUnwritten limits the bytes that wait for the reader of a server's output.
	maxUnwritten = 4 << 20
	// flushTimeout is how long that reader can delay the end of the process.
	flushTimeout = 2 * time.Second
)

// output has the log and the standard output of a server. No write to them blocks, because a log
// shipper that stalls would otherwise stop whichever goroutine logs next. One goroutine writes the
// texts in their order, and those beyond maxUnwritten are dropped.
type output struct {
	logger  *slog.Logger
	stdout  io.Writer
	dropped atomic.Uint64 // lines, since the start

	mu              sync.Mutex
	queue           []queuedWrite
	unwrittenBytes  int           // of the texts that are not written yet
	unreportedDrops int           // dropped lines that the log does not mention yet
	drained         chan struct{} // closed when the goroutine ends; nil: none runs
}

// queuedWrite is one write.
type queuedWrite struct {
	to    io.Writer
	bytes []byte
}

func newOutput(stdout, stderr io.Writer, level, format string) *output {
	o := new(output)
	o.logger, o.stdout = newLogger(queuedStream{o, stderr}, level, format), queuedStream{o, stdout}
	return o
}

// queuedStream is a stream behind the queue of an output.
type queuedStream struct {
	*output
	to io.Writer
}

// Write implements io.Writer. It never fails.
func (q queuedStream) Write(b []byte) (int, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.unwrittenBytes > maxUnwritten {
		q.unreportedDrops++
		q.dropped.Add(1)
		return len(b), nil
	}
	q.queue = append(q.queue, queuedWrite{q.to, bytes.Clone(b)})
	q.unwrittenBytes += len(b)
	if q.drained == nil {
		q.drained = make(chan struct{})
		go q.drain()
	}
	return len(b), nil
}

// drain writes until no text waits.
func (o *output) drain() {
	o.mu.Lock()
	defer o.mu.Unlock()
	for len(o.queue) > 0 {
		next := o.queue[0]
		o.queue[0] = queuedWrite{}
		o.queue = o.queue[1:]
		o.mu.Unlock()
		_, _ = next.to.Write(next.bytes) // a server outlives the reader of its output
		o.mu.Lock()
		o.unwrittenBytes -= len(next.bytes)
		if lines := o.unreportedDrops; lines > 0 && o.unwrittenBytes < maxUnwritten/2 {
			o.unreportedDrops = 0
			o.mu.Unlock()
			o.logger.Warn("log lines dropped; the reader of the log has stalled", "lines", lines)
			o.mu.Lock()
		}
	}
	close(o.drained)
	o.queue, o.drained = nil, nil
}

// flush waits for the texts so far. It returns false if their reader takes too long.
func (o *output) flush() bool {
	o.mu.Lock()
	drained := o.drained
	o.mu.Unlock()
	if drained == nil {
		return true
	}
	select {
	case <-drained:
		return true
	case <-time.After(flushTimeout):
		return false
	}
}

// exit ends the process without any cleanup. Each acknowledged change is on disk.
func (o *output) exit() {
	o.flush()
	os.Exit(1)
}

// end takes the error with which a server ends. In JSON it becomes the last line of the log. Otherwise
// main prints it, unless that would block.
func (o *output) end(format string, err error) error {
	if err != nil && format == jsonFormat {
		o.logger.Error("exiting", "err", withRemedy(err))
	}
	if read := o.flush(); err != nil && (format == jsonFormat || !read) {
		return loggedError{err}
	}
	return err
}

// loggedError is an error that main does not print.
type loggedError struct{ error }

func (e loggedError) Unwrap() error { return e.error }
