package wire

// This file has what a Mux hands to the servers of Kafka, raft and HTTP: a net.Listener for each protocol,
// and connections that read as if the Mux had not looked at their first bytes.

import (
	"context"
	"net"
	"sync"

	"yakt/wire/internal/connlimit"
)

// protocolListener is the net.Listener of one protocol.
type protocolListener struct {
	mux *Mux
	// conns passes connections from offer to Accept. It has no buffer, so none is left in it at the end.
	conns chan *muxConn

	// done is closed once the listener has ended.
	done chan struct{}
	// err is what Accept returns after that.
	err error
	// once lets only the first call of end set err and close done.
	once sync.Once
}

func newProtocolListener(m *Mux) *protocolListener {
	return &protocolListener{mux: m, conns: make(chan *muxConn), done: make(chan struct{})}
}

// offer waits until Accept takes the connection. It returns an error if the listener or ctx ends first.
func (l *protocolListener) offer(ctx context.Context, c *muxConn) error {
	select {
	case l.conns <- c:
		return nil
	case <-l.done:
		return l.err
	case <-ctx.Done():
		// A node that is starting does not accept all protocols yet. Without this limit, the goroutines of
		// the connections that wait for it could fill its memory.
		return ctx.Err()
	}
}

// Accept returns the next connection of this protocol, or net.ErrClosed after Close.
func (l *protocolListener) Accept() (net.Conn, error) {
	for {
		// The select below chooses at random if both cases are ready. This one lets the end come first.
		select {
		case <-l.done:
			return nil, l.err
		default:
		}

		select {
		case c := <-l.conns:
			if l.takeOver(c) {
				return c, nil
			}
		case <-l.done:
			return nil, l.err
		}
	}
}

// takeOver stops counting a connection towards MuxConfig.MaxWaiting, as its server has a limit of its own. It
// returns false if the connection has been evicted meanwhile.
func (l *protocolListener) takeOver(c *muxConn) bool {
	// A Kafka client still counts until it has authenticated, so that it displaces no client that has. See
	// conn.answerSASL.
	awaitsLogin := l == l.mux.kafka && c.peer.Principal() == ""
	if awaitsLogin {
		return true
	}
	return c.waiting.Leave()
}

// Close ends Accept. The port stays open for the other protocols.
func (l *protocolListener) Close() error {
	l.end(net.ErrClosed)
	return nil
}

// Addr returns the address of the shared port.
func (l *protocolListener) Addr() net.Addr { return l.mux.listener.Addr() }

// end makes Accept and offer return err from now on, unless the listener has ended before.
func (l *protocolListener) end(err error) {
	l.once.Do(func() {
		l.err = err
		close(l.done)
	})
}

// muxConn is a connection whose first bytes can be read again.
type muxConn struct {
	// Conn is the connection with TLS, if it has that.
	net.Conn
	// raw is the connection below TLS. It is nil in the inner muxConn that peekForTLS creates.
	raw net.Conn
	// waiting counts the connection towards MuxConfig.MaxWaiting. That ends when Accept returns it, or for a
	// Kafka client when it has authenticated.
	waiting *connlimit.Conn
	// unconsumed has the bytes that the Mux has looked at, and that Read has yet to return.
	unconsumed []byte
	peer       Peer
	// onFailedLogin is MuxConfig.OnFailedLogin, and may be nil.
	onFailedLogin func(FailedLogin)
}

// Read returns the first bytes before it reads from the network.
func (c *muxConn) Read(p []byte) (int, error) {
	if len(c.unconsumed) == 0 {
		return c.Conn.Read(p)
	}

	n := copy(p, c.unconsumed)
	c.unconsumed = c.unconsumed[n:]
	return n, nil
}

// SetWriteBuffer makes the method of net.TCPConn available, which this wrapper would otherwise hide. A server
// limits with it what the kernel holds for a client that does not read.
func (c *muxConn) SetWriteBuffer(bytes int) error {
	below := c.raw
	if below == nil {
		below = c.Conn
	}
	return connlimit.SetWriteBuffer(below, bytes)
}

// muxConnOf returns the muxConn that a connection is, or that LimitConnections has wrapped. It returns nil if
// the connection does not come from a Mux.
func muxConnOf(netConn net.Conn) *muxConn {
	for {
		switch c := netConn.(type) {
		case *connlimit.Conn:
			netConn = c.Conn
		case *muxConn:
			return c
		default:
			return nil
		}
	}
}

// abort closes a connection at once, below TLS. A Close with TLS first sends an alert, so a peer that reads
// nothing could delay it.
func abort(netConn net.Conn) {
	fromMux := muxConnOf(netConn)
	if fromMux != nil {
		netConn = fromMux.raw
	}
	netConn.Close()
}
