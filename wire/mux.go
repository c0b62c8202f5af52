package wire

// This file accepts the connections of a port, and finds out which protocol each of them speaks. muxconn.go
// has the listeners at which the servers of these protocols then get them.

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

	"yakt/records/sleep"
	"yakt/wire/internal/connlimit"
	"yakt/wire/internal/frame"
	"yakt/wire/sasl"
	"yakt/wire/shares"
	"yakt/wire/ssl"
)

// raftMagic starts every connection of raft.
const raftMagic = "YAKtraft"

// LoginMagic starts a connection that authenticates with SASL before it speaks another protocol
// than Kafka's. The same requests follow as on a Kafka connection, then the first bytes of that
// protocol.
const LoginMagic = "YAKtsasl"

// These are the defaults of Deadline, MaxWaiting and Name in MuxConfig.
const (
	defaultDeadline   = 10 * time.Second
	defaultMaxWaiting = 1024
	defaultListener   = "CONTROLLER"
)

// acceptBackoff is the time between two attempts to accept while the process has no file descriptor left.
const acceptBackoff = 250 * time.Millisecond

const (
	// errFirstPort closes a connection of raft that has arrived at a port from Mux.Add.
	errFirstPort = frame.Malformed("raft connection on a secondary listener; " +
		"controllers must use the first one of controller.listener.names")
)

// Mux shares one port between three protocols. It reads the first bytes of each connection:
//
//	00              Kafka: the length of a frame below 16 MiB
//	"YAKtraft"      raft
//	"YAKtsasl"      SASL, and then another protocol, see authentication.go
//	'A' to 'Z'      HTTP: a method
//
// With TLS, the handshake comes first, see handshake.go.
//
// The connection then appears at the listener of its protocol, where these bytes can be read again.
// The Mux closes a connection that starts with other bytes, or with too few before the deadline.
// Any goroutine may call the methods.
type Mux struct {
	// listener is the port itself.
	listener net.Listener
	config   MuxConfig
	log      *slog.Logger

	// waiting applies MuxConfig.MaxWaiting. It counts the connections that no Accept has returned yet, and
	// the Kafka clients that still have to authenticate.
	waiting *connlimit.Limit
	// handshakes is the queue in which the TLS handshakes of new connections wait for a processor.
	handshakes *shares.Shares

	// kafka, raft and http are the listeners of the three protocols.
	kafka, raft, http *protocolListener
	// otherPorts has a Mux for each port from Add. They share the limits and the listeners of this one,
	// except that for raft.
	otherPorts []*Mux

	// ctx ends with Close.
	ctx    context.Context
	cancel context.CancelFunc
	// goroutines counts the accept loop, and one goroutine for each connection that is not delivered yet.
	goroutines sync.WaitGroup

	// mu guards closed. It is held while a connection is added to waiting, so that Close misses none.
	mu     sync.Mutex
	closed bool
}

// MuxConfig configures a Mux. A zero value means plain text without authentication.
type MuxConfig struct {
	// Name is the name of the listener. The default in NewMux is CONTROLLER. Mux.Add has no default.
	Name string
	// TLS encrypts the connections. With nil, they are plain text.
	TLS *ssl.TLS
	// SASL authenticates the clients. With nil, connections need no login.
	SASL *sasl.Server
	// Cleartext accepts passwords without encryption from other machines, and not only from this one.
	Cleartext bool
	// CleartextPlain accepts such passwords only in the SASL mechanism PLAIN, and not in HTTP.
	CleartextPlain bool
	// User is the name with which this node authenticates to other controllers. The Mux tells it to
	// clients that call LogInAtController.
	User string
	// AcceptPlaintext lets a port with TLS also accept connections without it. They need no authentication,
	// see plaintext.go.
	AcceptPlaintext bool
	// Controller reports whether a peer has proved to be another controller. With nil, no peer is one.
	Controller func(Peer) bool

	// Deadline limits the time for the handshake and the first bytes together. The default is 10 seconds.
	Deadline time.Duration
	// MaxWaiting limits the connections that wait for their first bytes, authentication or an
	// Accept. One more closes an older one, so that silent connections cannot block others. The
	// default is 1024.
	MaxWaiting int
	// Logger gets the reasons why connections were closed. The default discards everything.
	Logger *slog.Logger
	// OnFailedLogin gets each refusal of TLS, and of a login within Kafka's protocol. It may be nil, and must not block.
	OnFailedLogin func(FailedLogin)
}

// NewMux starts to accept connections from l, and owns l from now on.
func NewMux(l net.Listener, config MuxConfig) *Mux {
	config.Deadline = cmp.Or(config.Deadline, defaultDeadline)
	config.MaxWaiting = cmp.Or(config.MaxWaiting, defaultMaxWaiting)
	config.Name = cmp.Or(config.Name, defaultListener)
	config.Logger = cmp.Or(config.Logger, slog.New(slog.DiscardHandler))

	m := &Mux{
		listener:   l,
		config:     config,
		log:        config.Logger,
		waiting:    connlimit.New("new", config.MaxWaiting, config.Logger),
		handshakes: newHandshakeQueue(),
	}
	m.ctx, m.cancel = context.WithCancel(context.Background())
	m.kafka = newProtocolListener(m)
	m.raft = newProtocolListener(m)
	m.http = newProtocolListener(m)

	m.startAccepting()
	return m
}

// Add accepts connections from another port too, and owns l from now on. config must have the name and
// the security of that port; its Deadline, MaxWaiting, Logger and OnFailedLogin are ignored. The
// connections appear at the listeners of m and count towards the same limits. Connections of raft are
// closed there. Call Add before any other method.
func (m *Mux) Add(l net.Listener, config MuxConfig) {
	config.Deadline = m.config.Deadline
	config.Logger = m.log
	config.OnFailedLogin = m.config.OnFailedLogin

	other := &Mux{
		listener:   l,
		config:     config,
		log:        m.log,
		waiting:    m.waiting,
		handshakes: m.handshakes,
		kafka:      m.kafka,
		http:       m.http,
	}
	other.ctx, other.cancel = context.WithCancel(m.ctx)

	// Controllers reach each other only by the first port. A listener that has ended refuses each connection.
	other.raft = newProtocolListener(other)
	other.raft.end(errFirstPort)

	m.otherPorts = append(m.otherPorts, other)
	other.startAccepting()
}

// Kafka returns the listener for connections of the Kafka protocol.
func (m *Mux) Kafka() net.Listener { return m.kafka }

// Raft returns the listener for connections of raft. They still start with raftMagic.
func (m *Mux) Raft() net.Listener { return m.raft }

// HTTP returns the listener for connections of HTTP.
func (m *Mux) HTTP() net.Listener { return m.http }

// Close closes the ports, the three listeners, and the connections that no Accept has returned. To
// refuse the new connections of one protocol only, close its listener instead.
func (m *Mux) Close() error {
	m.endListeners(net.ErrClosed)

	m.mu.Lock()
	m.closed = true
	m.cancel()
	err := m.listener.Close()
	m.waiting.CloseAll()
	m.mu.Unlock()
	m.goroutines.Wait()

	for _, other := range m.otherPorts {
		otherErr := other.Close()
		err = errors.Join(err, otherErr)
	}
	return err
}

// endListeners makes the Accept of all three protocols return err, unless they have ended before.
func (m *Mux) endListeners(err error) {
	m.kafka.end(err)
	m.raft.end(err)
	m.http.end(err)
}

// startAccepting accepts connections in a goroutine, until Close or until the port fails. The servers learn
// of a failure from the Accept of their listeners.
func (m *Mux) startAccepting() {
	m.goroutines.Go(func() {
		err := m.acceptLoop()
		m.endListeners(fmt.Errorf("wire: accept on %s: %w", m.listener.Addr(), err))
	})
}

// acceptsPerTurn is the number of new connections after which the other goroutines have their turn. The rest of a
// burst waits in the kernel, or hundreds of new connections would come before the clients that are there already.
//
// With one for each turn, a busy node would take so long over the connections of a thousand brokers that the other
// controllers' calls time out behind them. It would then count as cut off.
const acceptsPerTurn = 32

// acceptLoop accepts connections, and returns the error that ends the port. After a temporary error, such as
// a lack of file descriptors, it backs off and tries again.
func (m *Mux) acceptLoop() error {
	for accepted := 1; ; accepted++ {
		netConn, err := m.listener.Accept()
		if err == nil {
			m.start(netConn)
			if accepted%acceptsPerTurn == 0 {
				runtime.Gosched()
			}
			continue
		}
		if !isTemporary(err) {
			return err
		}

		m.log.Warn("cannot accept connections; retrying", "err", err)
		if !sleep.For(m.ctx, acceptBackoff) {
			return err
		}
	}
}

// isTemporary reports whether Accept may succeed later, after this error.
func isTemporary(err error) bool {
	var temporary interface{ Temporary() bool }
	return errors.As(err, &temporary) && temporary.Temporary()
}

// start counts a new connection towards MuxConfig.MaxWaiting, and delivers it in a goroutine of its own.
func (m *Mux) start(netConn net.Conn) {
	m.mu.Lock()
	defer m.mu.Unlock()

	if m.closed {
		netConn.Close()
		return
	}

	ctx, cancel := context.WithTimeout(m.ctx, m.config.Deadline)
	evict := func() {
		cancel()
		netConn.Close()
	}
	c := &muxConn{
		Conn:    netConn,
		raw:     netConn,
		waiting: m.waiting.Add(netConn, evict),
		peer:    m.newPeer(netConn.RemoteAddr()),

		onFailedLogin: m.config.OnFailedLogin,
	}

	m.goroutines.Go(func() {
		defer cancel()
		m.deliver(ctx, c)
	})
}

// deliver passes a connection to the listener of its protocol, or closes it.
func (m *Mux) deliver(ctx context.Context, c *muxConn) {
	listener, err := m.route(ctx, c)
	if err != nil {
		m.drop(c, err)
		return
	}
	if err := listener.offer(ctx, c); err != nil {
		m.drop(c, err)
	}
}

// route takes a new connection through TLS and its first bytes, within MuxConfig.Deadline. It returns the
// listener of the connection's protocol.
func (m *Mux) route(ctx context.Context, c *muxConn) (*protocolListener, error) {
	err := c.SetDeadline(time.Now().Add(m.config.Deadline))
	if err == nil && m.config.TLS != nil {
		err = m.secure(ctx, c)
	}
	m.updateController(c)
	if err != nil {
		return nil, err
	}

	return m.detectProtocol(ctx, c)
}

// drop closes a connection that could not be delivered, and logs the reason.
func (m *Mux) drop(c *muxConn, reason error) {
	stillCounted := c.waiting.Leave()
	if !stillCounted {
		return // An eviction or Mux.Close has closed the connection, and the error only follows from that.
	}
	c.Close()
	c.reportFailedTLS(reason)

	peer := c.RemoteAddr()
	switch {
	case isMalformed(reason):
		m.log.Warn("connection closed: unknown protocol", "peer", peer, "err", reason)
	case isAuthFailure(reason):
		m.log.Warn(authFailedMessage, "peer", peer, "err", causeForLog(reason))
	case errors.As(reason, new(handshakeError)):
		m.log.Warn("connection closed: TLS handshake failed", "peer", peer, "err", reason)
	default:
		m.log.Debug("connection closed before its first request", "peer", peer, "err", reason)
	}
}

// secure does the TLS handshake, unless the port still accepts plain text and the connection has no
// TLS.
func (m *Mux) secure(ctx context.Context, c *muxConn) error {
	if m.config.AcceptPlaintext {
		usesTLS, err := c.peekForTLS()
		if err != nil {
			return err
		}
		if !usesTLS {
			// Such a client is treated as on a port without any security, so it needs no SASL either.
			c.peer.saslServer = nil
			return nil
		}
	}
	return c.handshake(ctx, m.config.TLS, m.handshakes)
}

// updateController sets Peer.Controller from what the peer has proved so far, by a certificate or a login.
func (m *Mux) updateController(c *muxConn) {
	c.peer.Controller = m.config.Controller != nil && m.config.Controller(c.peer)
}

// detectProtocol reads as many bytes as it needs to tell the protocol, and returns its listener. After
// LoginMagic it authenticates the client, and starts again with the bytes that follow.
func (m *Mux) detectProtocol(ctx context.Context, c *muxConn) (*protocolListener, error) {
	// Both magic strings have this length, so no byte of a SASL request is read too early.
	first := make([]byte, 0, len(raftMagic))
	for {
		n, readErr := c.Conn.Read(first[len(first):cap(first)])
		first = first[:len(first)+n]

		// The bytes come before the error of the read, since they may already decide.
		listener, err := m.listenerFor(first)
		if err != nil {
			return nil, err
		}

		if string(first) == LoginMagic {
			if err := c.authenticate(ctx); err != nil {
				return nil, err
			}
			m.updateController(c)
			first = first[:0]
			continue
		}

		if listener != nil {
			c.SetDeadline(time.Time{}) // An error here appears again in the next Read.
			c.unconsumed = first
			return listener, nil
		}

		if readErr != nil {
			return nil, m.explainShortStart(first, readErr)
		}
	}
}

// explainShortStart returns the reason to close a connection on which a read has failed before the first bytes
// told its protocol.
func (m *Mux) explainShortStart(first []byte, readErr error) error {
	switch {
	case len(first) == 0:
		return readErr
	case errors.Is(readErr, os.ErrDeadlineExceeded):
		return frame.Malformed(fmt.Sprintf("peer has sent only %q within %v, too little to tell its protocol",
			first, m.config.Deadline))
	case errors.Is(readErr, io.EOF):
		return io.ErrUnexpectedEOF
	default:
		return readErr
	}
}

// listenerFor returns the listener for a connection that starts with these bytes. It returns nil if more bytes
// have to decide, as after LoginMagic, and an error if no protocol starts like this.
func (m *Mux) listenerFor(first []byte) (*protocolListener, error) {
	switch {
	case len(first) == 0:
		return nil, nil
	case first[0] == 0:
		return m.kafka, nil
	case string(first) == raftMagic:
		return m.raft, nil
	case bytes.HasPrefix([]byte(raftMagic), first), bytes.HasPrefix([]byte(LoginMagic), first):
		return nil, nil
	case startsHTTPMethod(first[0]):
		return m.http, nil
	case first[0] == tlsHandshake:
		return nil, errUnexpectedTLS
	default:
		return nil, frame.Malformed(fmt.Sprintf("first bytes %q", first))
	}
}

// startsHTTPMethod reports whether a byte may be the first one of an HTTP request. No method starts with the
// Y of the magic strings.
func startsHTTPMethod(b byte) bool {
	upperCase := 'A' <= b && b <= 'Z'
	return upperCase && b != raftMagic[0]
}
