package wire

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"runtime"
	"sync"
	"time"

	"yakt/wire/internal/connlimit"
	"yakt/wire/internal/frame"
	"yakt/wire/sasl"
	"yakt/wire/shares"
	"yakt/wire/ssl"
)

// RaftMagic starts every connection of raft.
const RaftMagic = "YAKtraft"

// LoginMagic starts a connection that authenticates with SASL before it speaks another protocol
// than Kafka's. The same requests follow as on a Kafka connection, then the first bytes of that
// protocol.
const LoginMagic = "YAKtsasl"

const (
	defaultDeadline   = 10 * time.Second
	defaultMaxWaiting = 1024
	defaultListener   = "CONTROLLER"
	// acceptBackoff is the time between two attempts while the process has no file descriptor left.
	acceptBackoff = 250 * time.Millisecond
)

// Mux shares one port between three protocols. It reads the first bytes of each connection:
//
//	00              Kafka: the length of a frame below 16 MiB
//	"YAKtraft"      raft
//	"YAKtsasl"      SASL, and then another protocol, see authentication.go
//	'A' to 'Z'      HTTP: a method
//
// With TLS, the handshake comes first, see peer.go.
//
// The connection then appears at the listener of its protocol, where these bytes can be read again.
// The Mux closes a connection that starts with other bytes, or with too few before the deadline.
// Any goroutine may call the methods.
type Mux struct {
	listener          net.Listener
	config            MuxConfig
	waiting           *connlimit.Limit // the connections that no Accept has returned, or that must authenticate
	handshakes        *shares.Shares   // the processors for them
	log               *slog.Logger
	kafka, raft, http *protocolListener
	ctx               context.Context
	cancel            context.CancelFunc
	goroutines        sync.WaitGroup
	otherPorts        []*Mux // see Add

	mu     sync.Mutex
	closed bool
}

// MuxConfig configures a Mux. A zero value means plain text without authentication.
type MuxConfig struct {
	Name string       // of the listener; default CONTROLLER
	TLS  *ssl.TLS     // nil: plain text
	SASL *sasl.Server // nil: connections need no authentication
	// Cleartext accepts passwords without encryption from other machines too.
	Cleartext bool
	// CleartextPlain does so only for the mechanism PLAIN, and not for HTTP.
	CleartextPlain bool
	// User is the name with which this node authenticates to other controllers. See
	// LogInAtController.
	User string
	// AcceptPlaintext also accepts connections without TLS. They need no authentication, see
	// plaintext.go.
	AcceptPlaintext bool
	// Controller reports whether another controller has proved to be one. Nil: none has.
	Controller func(Peer) bool

	Deadline time.Duration // for the handshake and the first bytes together; default 10 s
	// MaxWaiting limits the connections that wait for their first bytes, authentication or an
	// Accept. One more closes an older one, so that silent connections cannot block others. The
	// default is 1024.
	MaxWaiting int
	Logger     *slog.Logger // discards by default
}

// NewMux starts to accept connections from l, and owns l from now on.
func NewMux(l net.Listener, config MuxConfig) *Mux {
	config.Deadline = cmp.Or(config.Deadline, defaultDeadline)
	config.MaxWaiting = cmp.Or(config.MaxWaiting, defaultMaxWaiting)
	config.Name = cmp.Or(config.Name, defaultListener)
	config.Logger = cmp.Or(config.Logger, slog.New(slog.DiscardHandler))
	m := &Mux{listener: l, config: config, log: config.Logger}
	m.waiting, m.handshakes = connlimit.New("new", config.MaxWaiting, m.log), newHandshakeQueue()
	m.ctx, m.cancel = context.WithCancel(context.Background())
	m.kafka, m.raft, m.http = newProtocolListener(m), newProtocolListener(m), newProtocolListener(m)
	m.startAccepting()
	return m
}

// Add accepts connections from another port too, and owns l from now on. config has the name and
// the security of that port. The connections appear at the listeners of m and count towards the
// same limits. Those of raft close. Call Add before any other method.
func (m *Mux) Add(l net.Listener, config MuxConfig) {
	config.Deadline, config.Logger = m.config.Deadline, m.log
	other := &Mux{
		listener: l, config: config, log: m.log, waiting: m.waiting, handshakes: m.handshakes,
		kafka: m.kafka, http: m.http,
	}
	other.ctx, other.cancel = context.WithCancel(m.ctx)
	other.raft = newProtocolListener(other)
	other.raft.end(errFirstPort)
	m.otherPorts = append(m.otherPorts, other)
	other.startAccepting()
}

// errFirstPort closes the connections of raft on other ports.
const errFirstPort = frame.Malformed("raft connection on another listener; controllers must use the first one")

// startAccepting accepts connections until Close.
func (m *Mux) startAccepting() {
	m.goroutines.Go(func() {
		err := m.acceptLoop()
		m.endAll(fmt.Errorf("wire: accept on %s: %w", m.listener.Addr(), err))
	})
}

// Kafka returns the listener for connections of the Kafka protocol.
func (m *Mux) Kafka() net.Listener { return m.kafka }

// Raft returns the listener for connections of raft. They still start with RaftMagic.
func (m *Mux) Raft() net.Listener { return m.raft }

// HTTP returns the listener for connections of HTTP.
func (m *Mux) HTTP() net.Listener { return m.http }

// Close closes the ports, the three listeners, and the connections that no Accept has returned. To
// refuse the new connections of one protocol only, close its listener instead.
func (m *Mux) Close() error {
	m.endAll(net.ErrClosed)
	m.mu.Lock()
	m.closed = true
	m.cancel()
	err := m.listener.Close()
	m.waiting.CloseAll()
	m.mu.Unlock()
	m.goroutines.Wait()
	for _, other := range m.otherPorts {
		err = errors.Join(err, other.Close())
	}
	return err
}

func (m *Mux) endAll(err error) {
	for _, sub := range []*protocolListener{m.kafka, m.raft, m.http} {
		sub.end(err)
	}
}

// acceptLoop returns the error that ends the port. While the process has no file descriptor left,
// it tries again.
func (m *Mux) acceptLoop() error {
	for {
		nc, err := m.listener.Accept()
		if err == nil {
			m.start(nc)
			runtime.Gosched() // a burst waits in the kernel, not before other goroutines
			continue
		}
		var temporary interface{ Temporary() bool }
		if !errors.As(err, &temporary) || !temporary.Temporary() {
			return err
		}
		m.log.Warn("cannot accept connections; retrying", "err", err)
		select {
		case <-time.After(acceptBackoff):
		case <-m.ctx.Done():
			return err
		}
	}
}

// start reads the first bytes of a connection in a new goroutine.
func (m *Mux) start(nc net.Conn) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed {
		nc.Close()
		return
	}
	ctx, cancel := context.WithTimeout(m.ctx, m.config.Deadline)
	evict := func() {
		cancel()
		nc.Close()
	}
	c := &muxConn{Conn: nc, raw: nc, waiting: m.waiting.Add(nc, evict), peer: m.newPeer(nc.RemoteAddr())}
	m.goroutines.Go(func() {
		defer cancel()
		m.deliver(ctx, c)
	})
}

// deliver passes a connection to the listener of its protocol, or closes it.
func (m *Mux) deliver(ctx context.Context, c *muxConn) {
	err := c.SetDeadline(time.Now().Add(m.config.Deadline))
	if err == nil && m.config.TLS != nil {
		err = m.secure(ctx, c)
	}
	m.checkController(c)
	var sub *protocolListener
	if err == nil {
		sub, err = m.detectProtocol(ctx, c)
	}
	if err == nil {
		select {
		case sub.conns <- c:
			return
		case <-sub.done:
			err = sub.err
		case <-ctx.Done(): // a node that is starting does not accept all protocols yet
			err = ctx.Err()
		}
	}
	if !c.waiting.Leave() {
		return
	}
	c.Close()
	switch {
	case errors.As(err, new(frame.Malformed)):
		m.log.Warn("connection closed: unknown protocol", "peer", c.RemoteAddr(), "err", err)
	case isAuthFailure(err):
		m.log.Warn(authFailedMessage, "peer", c.RemoteAddr(), "err", err)
	case errors.As(err, new(handshakeError)):
		m.log.Warn("connection closed: TLS handshake failed", "peer", c.RemoteAddr(), "err", err)
	default:
		m.log.Debug("connection closed before its first request", "peer", c.RemoteAddr(), "err", err)
	}
}

// secure does the handshake, unless the port still accepts plain text and the connection has no
// TLS.
func (m *Mux) secure(ctx context.Context, c *muxConn) error {
	if m.config.AcceptPlaintext {
		encrypted, err := c.peekForTLS()
		if err != nil {
			return err
		}
		if !encrypted {
			c.peer.saslServer = nil
			return nil
		}
	}
	return c.handshake(ctx, m.config.TLS, m.handshakes)
}

// checkController sets whether the other end is a controller.
func (m *Mux) checkController(c *muxConn) {
	c.peer.Controller = m.config.Controller != nil && m.config.Controller(c.peer)
}

// detectProtocol reads as many bytes as it needs to tell the protocol. Then it removes the deadline.
func (m *Mux) detectProtocol(ctx context.Context, c *muxConn) (*protocolListener, error) {
	buf := make([]byte, 0, len(RaftMagic))
	for {
		n, err := c.Conn.Read(buf[len(buf):cap(buf)])
		buf = buf[:len(buf)+n]
		sub, invalid := m.listenerFor(buf)
		switch {
		case invalid != nil:
			return nil, invalid
		case string(buf) == LoginMagic:
			if err := c.authenticate(ctx); err != nil {
				return nil, err
			}
			m.checkController(c)
			buf = buf[:0]
			continue
		case sub == m.http && c.peer.Login != nil && !c.peer.Controller:
			return nil, errHTTPAfterSASL
		case sub != nil:
			c.SetDeadline(time.Time{}) // an error here appears again in the next Read
			c.unconsumed = buf
			return sub, nil
		case err == nil:
		case errors.Is(err, os.ErrDeadlineExceeded) && len(buf) > 0:
			return nil, frame.Malformed(fmt.Sprintf("only %q within %v", buf, m.config.Deadline))
		case errors.Is(err, io.EOF) && len(buf) > 0:
			return nil, io.ErrUnexpectedEOF
		default:
			return nil, err
		}
	}
}

// errHTTPAfterSASL closes connections that could outlive their session. The credentials of each
// request are checked again.
const errHTTPAfterSASL = frame.Malformed("HTTP after SASL authentication; send the credentials with each request")

// listenerFor returns the listener for a connection that starts with b, or nil if more bytes have to
// decide.
func (m *Mux) listenerFor(b []byte) (*protocolListener, error) {
	switch {
	case len(b) == 0:
		return nil, nil
	case b[0] == 0:
		return m.kafka, nil
	case string(b) == RaftMagic:
		return m.raft, nil
	case bytes.HasPrefix([]byte(RaftMagic), b), bytes.HasPrefix([]byte(LoginMagic), b):
		return nil, nil
	case b[0] >= 'A' && b[0] <= 'Z' && b[0] != RaftMagic[0]: // no HTTP method starts with a Y
		return m.http, nil
	case b[0] == tlsHandshake:
		return nil, frame.Malformed("first byte 0x16 starts a TLS handshake, and this port has no TLS")
	}
	return nil, frame.Malformed(fmt.Sprintf("first bytes %q", b))
}

// protocolListener is the net.Listener of one protocol.
type protocolListener struct {
	mux   *Mux
	conns chan *muxConn
	done  chan struct{}
	once  sync.Once
	err   error // returned by Accept after done is closed
}

func newProtocolListener(m *Mux) *protocolListener {
	return &protocolListener{mux: m, conns: make(chan *muxConn), done: make(chan struct{})}
}

func (l *protocolListener) end(err error) {
	l.once.Do(func() {
		l.err = err
		close(l.done)
	})
}

// Accept returns the next connection of this protocol, or net.ErrClosed after Close.
func (l *protocolListener) Accept() (net.Conn, error) {
	for {
		select {
		case <-l.done:
			return nil, l.err
		default:
		}
		select {
		case c := <-l.conns:
			// A Kafka client waits until it has authenticated, see conn.answerSASL.
			if l == l.mux.kafka && c.peer.Principal() == "" || c.waiting.Leave() {
				return c, nil
			}
		case <-l.done:
			return nil, l.err
		}
	}
}

// Close ends Accept. The port stays open for the other protocols.
func (l *protocolListener) Close() error {
	l.end(net.ErrClosed)
	return nil
}

// Addr returns the address of the shared port.
func (l *protocolListener) Addr() net.Addr { return l.mux.listener.Addr() }

// muxConn is a connection whose first bytes can be read again.
type muxConn struct {
	net.Conn
	raw        net.Conn        // below TLS
	waiting    *connlimit.Conn // until Accept returns the connection, or until authentication
	unconsumed []byte
	peer       Peer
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

// SetWriteBuffer passes on the method of net.TCPConn. A server limits with it what the kernel holds
// for a client that does not read.
func (c *muxConn) SetWriteBuffer(bytes int) error {
	return connlimit.SetWriteBuffer(cmp.Or(c.raw, c.Conn), bytes)
}
