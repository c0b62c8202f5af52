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
	floodRest = 4
	maxRest   = 10 * time.Millisecond
)

// handshakePatience is how long a step waits for the processors that it shares with other work. A
// large response holds one for seconds, and an election may depend on the handshake.
const handshakePatience = 10 * time.Millisecond

// newHandshakes returns the limit of the handshakes that compute at the same time. A flood of new
// connections leaves half of the processors to the others. Hosts take turns.
//
// The newest connection of a host comes first. The oldest ones close when there are too many, and
// would otherwise do so just before their turn.
func newHandshakes() *shares.Shares {
	s := shares.Processors()
	s.NewestFirst = true
	return s
}

// handshakeConn is a connection in its TLS handshake. After each wait for the peer, it also waits
// for a processor. One goroutine uses it until done is set.
type handshakeConn struct {
	net.Conn
	ctx        context.Context
	processors *shares.Shares
	host       string
	floods     func() bool
	held       int64     // processors
	computing  bool      // it has taken a processor of the whole process too
	since      time.Time // it holds them
	received   int
	done       bool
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
	c.held, err = c.processors.Claim(c.ctx, c.host, 1)
	if err == nil {
		ctx, cancel := context.WithTimeout(c.ctx, handshakePatience)
		defer cancel()
		c.computing = shares.TakeProcessor(ctx) == nil
	}
	c.since = time.Now()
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
	if c.computing {
		c.computing = false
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
	release := func() { c.processors.Release(c.host, held) }
	if !c.floods() {
		release()
		return
	}
	time.AfterFunc(min(floodRest*time.Since(c.since), maxRest), release)
}

// end makes the connection transparent.
func (c *handshakeConn) end() {
	c.release()
	c.done = true
}
