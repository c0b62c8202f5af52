package main

// This file keeps the log and the standard output of a server from blocking. A log shipper that stalls would otherwise
// stop whichever goroutine logs next. So each write goes into one queue, and one goroutine passes the writes on in
// their order. While the queue is full, further writes are dropped and counted.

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

// output has the log and the standard output of a server, and the queue behind both.
type output struct {
	// logger writes to standard error, through the queue.
	logger *slog.Logger
	// stdout writes to standard output, through the queue.
	stdout io.Writer
	// dropped counts the lines that were dropped since the start, for a metric.
	dropped atomic.Uint64

	// mu guards the fields below.
	mu sync.Mutex
	// queue has the writes that wait, oldest first.
	queue []queuedWrite
	// unwrittenBytes is the size of the writes in the queue, and of the one in progress.
	unwrittenBytes int
	// unreportedDrops counts the dropped lines that the log does not mention yet.
	unreportedDrops int
	// drained is closed when the goroutine that empties the queue ends. It is nil while none runs.
	drained chan struct{}
}

// queuedWrite is one call of Write that waits in the queue.
type queuedWrite struct {
	to    io.Writer
	bytes []byte
}

// newOutput returns the output of a server, for the values of --log-level and --log-format.
func newOutput(stdout, stderr io.Writer, level, format string) *output {
	o := new(output)
	o.logger = newLogger(queuedStream{output: o, to: stderr}, level, format)
	o.stdout = queuedStream{output: o, to: stdout}
	return o
}

// queuedStream is a stream behind the queue of an output.
type queuedStream struct {
	output *output
	to     io.Writer
}

// Write implements io.Writer. It never blocks, and never fails.
func (s queuedStream) Write(text []byte) (int, error) {
	s.output.enqueue(s.to, text)
	return len(text), nil
}

// enqueue adds a copy of a text to the queue, or drops it if the queue is full.
func (o *output) enqueue(to io.Writer, text []byte) {
	o.mu.Lock()
	defer o.mu.Unlock()

	if o.unwrittenBytes > maxUnwritten {
		o.unreportedDrops++
		o.dropped.Add(1)
		return
	}
	o.queue = append(o.queue, queuedWrite{to: to, bytes: bytes.Clone(text)})
	o.unwrittenBytes += len(text)

	if o.drained == nil {
		o.drained = make(chan struct{})
		go o.drain()
	}
}

// drain writes until the queue is empty. It holds the lock, except while it writes or logs.
func (o *output) drain() {
	o.mu.Lock()
	defer o.mu.Unlock()

	for len(o.queue) > 0 {
		next := o.queue[0]
		o.queue[0] = queuedWrite{} // The array behind the queue must not keep the bytes alive.
		o.queue = o.queue[1:]

		o.mu.Unlock()
		_, _ = next.to.Write(next.bytes) // An error ends nothing: a server outlives the reader of its output.
		o.mu.Lock()

		o.unwrittenBytes -= len(next.bytes)
		o.reportDrops()
	}

	close(o.drained)
	o.queue = nil
	o.drained = nil
}

// reportDrops logs how many lines were dropped. The warning goes through the same queue, so it does nothing until that
// is half empty. The caller holds o.mu, which reportDrops releases while it logs.
func (o *output) reportDrops() {
	lines := o.unreportedDrops
	if lines == 0 || o.unwrittenBytes >= maxUnwritten/2 {
		return
	}
	o.unreportedDrops = 0

	o.mu.Unlock()
	o.logger.Warn("log lines dropped; the process that reads the log has stalled", "lines", lines)
	o.mu.Lock()
}

// flush waits until the queue is empty. It returns false if the reader takes longer than flushTimeout.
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

// exit flushes the output, and ends the process without any other cleanup. Each acknowledged change is on disk.
func (o *output) exit() {
	o.flush()
	os.Exit(exitFailure)
}

// end flushes the output of a server that ends with err, which may be nil. It returns the error for main, as a
// loggedError if main must not print it.
func (o *output) end(format string, err error) error {
	if err == nil {
		o.flush()
		return nil
	}

	// A collector must get nothing but JSON, so the error becomes the last line of the log.
	if format == jsonFormat {
		o.logger.Error("exiting", "err", withRemedy(err))
		o.flush()
		return loggedError{err}
	}

	// If the reader has stalled, main would block on the error, and the process would never end.
	if !o.flush() {
		return loggedError{err}
	}
	return err
}

// loggedError wraps an error that main does not print. It still decides the exit code.
type loggedError struct{ error }

func (e loggedError) Unwrap() error { return e.error }
