package wire

import (
	"context"
	"fmt"
	"net"
	"time"

	"yakt/wire/internal/frame"
	"yakt/wire/shares"
)

// maxHandshakeBytes limits the bytes from a peer during a TLS handshake. Java allows 32 KiB for one
// message, and the largest one has the certificates.
const maxHandshakeBytes = 64 << 10

// After each step for a host that floods the port, the processor rests floodRest times as long. An
// unbroken series of handshakes would keep Go's scheduler from looking at other connections.
const (
	floodRestFactor = 4
	maxFloodRest    = 10 * time.Millisecond
)

// processorTimeout is how long a step waits for the processors that it shares with other work. A
// large response holds one for seconds, and an election may depend on the handshake.
const processorTimeout = 10 * time.Millisecond

// newHandshakeQueue returns the limit of the handshakes that compute at the same time. A flood of new
// connections leaves half of the processors to the others. Hosts take turns.
//
// The newest connection of a host comes first. The oldest ones close when there are too many, and
// would otherwise do so just before their turn.
func newHandshakeQueue() *shares.Shares {
	s := shares.Processors()
	s.NewestFirst = true
	return s
}

// handshakeConn is a connection in its TLS handshake. After each wait for the peer, it also waits
// for a processor. One goroutine uses it until done is set.
type handshakeConn struct {
	net.Conn
	ctx            context.Context
	queue          *shares.Shares
	host           string
	hostFloods     func() bool
	held           int64     // processors
	holdsProcessor bool      // it has taken a processor of the whole process too
	heldSince      time.Time // it holds them
	received       int
	done           bool
}

// Read implements net.Conn.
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
		return n, frame.Malformed(fmt.Sprintf("more than %d bytes before the end of the handshake", maxHandshakeBytes))
	}
	c.held, err = c.queue.Claim(c.ctx, c.host, 1)
	if err == nil {
		ctx, cancel := context.WithTimeout(c.ctx, processorTimeout)
		defer cancel()
		c.holdsProcessor = shares.TakeProcessor(ctx) == nil
	}
	c.heldSince = time.Now()
	return n, err
}

// Write implements net.Conn. A peer that reads nothing must not hold up other kinds of work.
func (c *handshakeConn) Write(p []byte) (int, error) {
	if !c.done {
		c.returnProcessor()
	}
	return c.Conn.Write(p)
}

func (c *handshakeConn) returnProcessor() {
	if c.holdsProcessor {
		c.holdsProcessor = false
		shares.ReturnProcessor()
	}
}

func (c *handshakeConn) release() {
	c.returnProcessor()
	held := c.held
	if held == 0 {
		return
	}
	c.held = 0
	release := func() { c.queue.Release(c.host, held) }
	if !c.hostFloods() {
		release()
		return
	}
	time.AfterFunc(min(floodRestFactor*time.Since(c.heldSince), maxFloodRest), release)
}

// end makes the connection transparent.
func (c *handshakeConn) end() {
	c.release()
	c.done = true
}
