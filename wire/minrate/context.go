package minrate

// The code that sets a timeout is often far from the code that moves the bytes. A context connects the two: the first
// calls WithTimeout, and the second uses MeterReader or MeterWriter.

import (
	"context"
	"io"
	"sync"
	"time"
)

// WithTimeout is context.WithTimeout, except that the progress of transfers within the context moves its deadline.
//
// Do not use it around a loop that polls, because the responses could keep that loop alive for ever.
func WithTimeout(parent context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	c := &timeoutContext{done: make(chan struct{}), deadline: NewDeadline(timeout)}
	c.Context = withListener(parent, c.recordProgress)

	timer := time.AfterFunc(timeout, func() { c.end(context.DeadlineExceeded) })
	c.timer = timer
	stopWatching := context.AfterFunc(parent, func() { c.end(parent.Err()) })
	return c, func() {
		stopWatching()
		c.end(context.Canceled)
		timer.Stop()
	}
}

// A timeoutContext ends at a Deadline. It cannot be built on context.WithCancel, whose error would not be a timeout.
type timeoutContext struct {
	// Context is the parent.
	context.Context
	done  chan struct{}
	timer *time.Timer

	// mu guards the fields below.
	mu       sync.Mutex
	deadline Deadline
	err      error
}

// Deadline implements context.Context. Unlike with other contexts, a later call may return a later time.
func (c *timeoutContext) Deadline() (time.Time, bool) {
	c.mu.Lock()
	own := c.deadline.at
	c.mu.Unlock()

	if inherited, ok := c.Context.Deadline(); ok && inherited.Before(own) {
		return inherited, true
	}
	return own, true
}

// Done implements context.Context.
func (c *timeoutContext) Done() <-chan struct{} { return c.done }

// Err implements context.Context.
func (c *timeoutContext) Err() error {
	// The callback for the parent's end runs in a goroutine of its own, and may not have run yet.
	if err := c.Context.Err(); err != nil {
		c.end(err)
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	return c.err
}

// end ends the context, unless it has ended before.
func (c *timeoutContext) end(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err == nil {
		c.err = err
		close(c.done)
	}
}

func (c *timeoutContext) recordProgress(received, sent int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err != nil {
		return
	}

	c.deadline.Received(received)
	c.deadline.Sent(sent)
	c.timer.Reset(time.Until(c.deadline.at))
}

// A listener is told of the progress within a context.
type listener func(received, sent int)

type listenerKey struct{}

// withListener returns a context whose progress goes to a listener, and also to those of its parent.
func withListener(parent context.Context, own listener) context.Context {
	outer := listenerOf(parent)
	return context.WithValue(parent, listenerKey{}, listener(func(received, sent int) {
		own(received, sent)
		outer(received, sent)
	}))
}

func listenerOf(ctx context.Context) listener {
	if l, ok := ctx.Value(listenerKey{}).(listener); ok {
		return l
	}
	return func(int, int) {}
}

// OnProgress returns a context that calls f with the bytes of all progress within it. Several goroutines may call f at once.
func OnProgress(parent context.Context, f func(bytes int)) context.Context {
	return withListener(parent, func(received, sent int) { f(received + sent) })
}

// Progress counts other work within a context as if that many bytes had arrived.
func Progress(ctx context.Context, bytes int) { listenerOf(ctx)(bytes, 0) }

// MeterReader returns a reader whose bytes count as progress within a context.
func MeterReader(ctx context.Context, r io.Reader) io.Reader {
	return meteredReader{r, listenerOf(ctx)}
}

type meteredReader struct {
	source io.Reader
	notify listener
}

func (r meteredReader) Read(p []byte) (int, error) {
	n, err := r.source.Read(p[:min(len(p), MaxReadBytes)])
	r.notify(n, 0)
	return n, err
}

// MeterWriter returns a writer whose bytes count as progress within a context.
func MeterWriter(ctx context.Context, w io.Writer) io.Writer {
	return meteredWriter{w, listenerOf(ctx)}
}

type meteredWriter struct {
	target io.Writer
	notify listener
}

func (w meteredWriter) Write(p []byte) (int, error) {
	return writeAndReport(w.target, p, func(bytes int) { w.notify(0, bytes) })
}
