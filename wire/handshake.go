package wire

// This file does the server's side of a TLS handshake. The Mux runs it before it reads the first bytes of a
// protocol, under one deadline for both. Until then, the connection counts as one that has sent nothing.
//
// Anybody can start a handshake, and it costs far more processor time than a request. So its bytes are
// limited, and each of its steps first waits for a processor, in two stages:
//
//  1. In the queue of the Mux, hosts take turns, and all handshakes together get half of the processors.
//  2. shares.TakeProcessor shares that half with password checks and large responses.
//
// A step is the computing between two reads. A handshake holds no processor while it waits to read.

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"yakt/wire/internal/frame"
	"yakt/wire/shares"
	"yakt/wire/ssl"
)

const (
	// maxHandshakeBytes limits the bytes from a peer during a TLS handshake. Java allows 32 KiB for one
	// message, and the largest one has the certificates.
	maxHandshakeBytes = 64 << 10

	// processorTimeout is how long a step waits for the processors that it shares with other work. Then it
	// goes on without one: a large response holds one for seconds, and an election may depend on the handshake.
	processorTimeout = 10 * time.Millisecond

	// floodRestFactor slows down a host that floods the port. After each of its steps, the processor stays
	// reserved in the queue, and idle, for this many times as long as the step took. An unbroken series of
	// handshakes would keep Go's scheduler from looking at other connections.
	floodRestFactor = 4
	// maxFloodRest is the longest such rest.
	maxFloodRest = 10 * time.Millisecond
)

// newHandshakeQueue returns the limit of the handshakes that compute at the same time. A flood of new
// connections leaves half of the processors to other work. Hosts take turns.
//
// The newest connection of a host comes first. The oldest ones are evicted when there are too many, and
// that would otherwise happen just before their turn.
func newHandshakeQueue() *shares.Shares {
	queue := shares.Processors()
	queue.NewestFirst = true
	return queue
}

// handshake does the TLS handshake of a new connection. Afterwards c reads and writes through TLS, and its
// Peer has the client's certificate.
//
// A connection that does not begin with TLS is closed without a response. Java clients would take a
// TLS alert for the length of a frame, and run out of memory.
func (c *muxConn) handshake(ctx context.Context, config *ssl.TLS, queue *shares.Shares) error {
	limited := &handshakeConn{
		Conn:       c.raw,
		ctx:        ctx,
		queue:      queue,
		host:       c.waiting.Host(),
		hostFloods: c.waiting.HostFloods,
	}

	// With a context that cannot be cancelled, the handshake needs no second goroutine. It still stops in
	// time, because whatever ends ctx also ends the connection.
	encrypted, err := config.Server(context.WithoutCancel(ctx), limited)
	if err == nil {
		c.Conn = encrypted
		c.peer.Encrypted = true

		// The check of a certificate can take long. So it runs here, while the handshake still has its processor.
		c.peer.Certificate, err = encrypted.Principal()
		chain := encrypted.ConnectionState().PeerCertificates
		if len(chain) > 0 {
			c.peer.Leaf = chain[0]
		}
	}
	limited.end()

	if err != nil {
		return classifyHandshakeError(err)
	}
	return nil
}

// handshakeError is a failure of a TLS handshake of which the Mux warns.
type handshakeError struct{ error }

// classifyHandshakeError returns the error of a handshake as a handshakeError, unless it is no reason for a
// warning.
func classifyHandshakeError(err error) error {
	var notTLS tls.RecordHeaderError
	if errors.As(err, &notTLS) {
		// `yakt quorum status` connects without TLS on purpose, see AcceptsPlaintext.
		if isProbe(notTLS.RecordHeader[:]) {
			return err
		}
		return handshakeError{fmt.Errorf("first bytes %q; this port only accepts TLS", notTLS.RecordHeader)}
	}

	// A connection just ends after a port scan, or when this node stops.
	connectionEnded := errors.Is(err, io.EOF) || errors.Is(err, net.ErrClosed) || errors.Is(err, context.Canceled)
	if connectionEnded {
		return err
	}
	return handshakeError{err}
}

// handshakeConn is the connection below TLS. During the handshake, each Read also waits for a processor
// before it returns, because the TLS library computes next. One goroutine uses it until end is called.
type handshakeConn struct {
	net.Conn
	// ctx ends the waits for a processor.
	ctx context.Context
	// queue is the one of newHandshakeQueue.
	queue *shares.Shares
	// host is the peer's host, for which the handshake takes turns.
	host string
	// hostFloods reports whether that host floods the port with connections.
	hostFloods func() bool

	// held is the number of processors that the queue has granted to the current step: one, or zero between steps.
	held int64
	// heldSince is when the current step began.
	heldSince time.Time
	// holdsProcessor is set while the step also has a processor from shares.TakeProcessor.
	holdsProcessor bool
	// received is the number of bytes that the peer has sent.
	received int
	// done is set once the handshake has ended. From then on, nothing is limited.
	done bool
}

// Read implements net.Conn. During the handshake it ends one step, waits for the peer, and begins the next.
func (c *handshakeConn) Read(p []byte) (int, error) {
	if c.done {
		return c.Conn.Read(p)
	}

	c.release()
	n, err := c.Conn.Read(p)
	if err != nil {
		return n, err
	}

	c.received += n
	if c.received > maxHandshakeBytes {
		return n, frame.Malformed(fmt.Sprintf("the peer sent more than %d bytes before the end of the TLS handshake", maxHandshakeBytes))
	}
	return n, c.acquire()
}

// Write implements net.Conn. During the handshake it first returns the shared processor, because a peer that
// reads nothing must not hold up other kinds of work.
func (c *handshakeConn) Write(p []byte) (int, error) {
	if !c.done {
		c.returnProcessor()
	}
	return c.Conn.Write(p)
}

// acquire begins a step. It waits for the host's turn in the queue, and then briefly for a shared processor.
func (c *handshakeConn) acquire() error {
	held, err := c.queue.Claim(c.ctx, c.host, 1)
	if err != nil {
		return err
	}
	c.held = held

	ctx, cancel := context.WithTimeout(c.ctx, processorTimeout)
	defer cancel()
	c.holdsProcessor = shares.TakeProcessor(ctx) == nil

	c.heldSince = time.Now()
	return nil
}

// release ends the current step, if there is one. If the host floods the port, the next handshake gets the
// processor from the queue only after a rest, see floodRestFactor.
func (c *handshakeConn) release() {
	c.returnProcessor()
	if c.held == 0 {
		return
	}

	held := c.held
	c.held = 0
	if !c.hostFloods() {
		c.queue.Release(c.host, held)
		return
	}

	stepTime := time.Since(c.heldSince)
	rest := min(floodRestFactor*stepTime, maxFloodRest)
	time.AfterFunc(rest, func() { c.queue.Release(c.host, held) })
}

// returnProcessor gives back the processor from shares.TakeProcessor, if the step has one.
func (c *handshakeConn) returnProcessor() {
	if c.holdsProcessor {
		c.holdsProcessor = false
		shares.ReturnProcessor()
	}
}

// end ends the last step of the handshake. Reads and writes then pass through without a limit.
func (c *handshakeConn) end() {
	c.release()
	c.done = true
}
