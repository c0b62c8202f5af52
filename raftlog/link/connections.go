package link

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"yakt/records/histogram"
)

const (
	maxOpening  = 64 // connections in their handshake
	maxRequests = 64 // connections with a request about the quorum
	maxLost     = 64 // ended connections that the detector has not seen yet
)

// Sender says what the other end of an accepted connection may do. It holds decisions, and no
// identity.
type Sender struct {
	Stranger error // why it is not a controller; only controllers may join, vote and send entries
	Operator bool  // it may transfer leadership
	Unknown  bool  // it is unauthenticated, so it learns nothing and may ask nothing

	// Trusted is set if the caller needs no ACL: it is a controller or a super user, or there is no authorizer.
	Trusted bool
}

// A Doubt is a Sender.Stranger that can take a closer, slower look. That happens only if the caller
// introduces itself as a server, so tools do not wait for it.
type Doubt interface {
	error
	Resolve() Sender
}

// ErrUndecided starts a Sender.Stranger if a later connection may be recognized. The caller then
// tries again.
var ErrUndecided = errors.New("not known yet")

// Anyone is the Sender of all connections without authentication.
func Anyone(net.Conn) Sender { return Sender{Operator: true, Trusted: true} }

// A Guard decides with which servers this node speaks raft, once their ids are right.
type Guard interface {
	// CheckCaller returns the reason for refusing a server that has opened a connection.
	CheckCaller(ctx context.Context, caller Hello) error
	// CheckCallee returns the reason for hanging up on a server that has answered at an address.
	CheckCallee(callee Hello, address string) error
}

// Dialer opens a connection to a host:port.
type Dialer func(ctx context.Context, address string) (net.Conn, error)

// Connections accepts and dials the connections between controllers. Every connection opens with a
// handshake, beside the accept loop. Any goroutine may use it.
type Connections struct {
	listener net.Listener // nil: other nodes cannot connect
	dial     Dialer       // nil: this node cannot connect to others
	serve    func(ctx context.Context, c net.Conn, from Hello)
	sender   func(net.Conn) Sender
	guard    Guard // nil: none
	logger   *slog.Logger
	self     atomic.Pointer[Hello]
	mistaken atomic.Pointer[func(by raft.ServerID, from net.Addr)]

	ready   chan net.Conn      // for raft
	lost    chan raft.ServerID // the other end of a raft connection that has ended
	ctx     context.Context
	cancel  context.CancelFunc
	stopped sync.WaitGroup

	// speaksVersion2 has a key for each dialed address that has last answered in version 2 of the handshake.
	speaksVersion2 sync.Map

	opening  connLimit
	requests connLimit
	traffic  traffic

	mu   sync.Mutex
	open map[*conn]struct{}
}

// Listen starts to accept connections. sender recognizes the other end of each. serve answers one
// request about the quorum; its connection is closed when it returns.
func Listen(l net.Listener, dial Dialer, self Hello, serve func(context.Context, net.Conn, Hello),
	sender func(net.Conn) Sender, logger *slog.Logger) *Connections {
	return ListenGuarded(l, dial, self, serve, sender, nil, logger)
}

// ListenGuarded is Listen for a node that speaks raft only with the servers that a guard admits.
func ListenGuarded(l net.Listener, dial Dialer, self Hello, serve func(context.Context, net.Conn, Hello),
	sender func(net.Conn) Sender, guard Guard, logger *slog.Logger) *Connections {
	s := &Connections{
		listener: l, dial: dial, serve: serve, sender: sender, guard: guard, logger: logger,
		ready: make(chan net.Conn), lost: make(chan raft.ServerID, maxLost), open: map[*conn]struct{}{},
		opening: connLimit{capacity: maxOpening}, requests: connLimit{capacity: maxRequests},
	}
	s.Become(self)
	s.ctx, s.cancel = context.WithCancel(context.Background())
	if l != nil {
		s.stopped.Go(s.accept)
	}
	return s
}

// Become changes how this node introduces itself from now on.
func (s *Connections) Become(self Hello) { s.self.Store(&self) }

// OnMistaken sets the function to call after a controller has asked for another server than this one.
func (s *Connections) OnMistaken(f func(by raft.ServerID, from net.Addr)) { s.mistaken.Store(&f) }

// accept ends with the listener, which retries failed attempts itself.
func (s *Connections) accept() {
	for {
		accepted, err := s.listener.Accept()
		if err != nil {
			return
		}
		c := s.track(accepted)
		s.stopped.Go(func() { s.handshake(c) })
	}
}

// handshake does the handshake on an accepted connection. Then raft or serve gets it.
func (s *Connections) handshake(c *conn) {
	leave := s.opening.enter(func() { c.Close() })
	defer leave()
	self := *s.self.Load()
	peer, err := acceptHandshake(s.ctx, c, self, s.sender(c.Conn), s.guard)
	if err != nil {
		s.logger.Warn("raftlog: refused a connection", "from", c.RemoteAddr(), "peer", string(peer.From), "err", err)
		c.Close()
		if tell := s.mistaken.Load(); tell != nil && peer.expectsAnother(self) {
			(*tell)(peer.From, c.RemoteAddr())
		}
		return
	}
	if peer.to == "" {
		leave()
		s.serveRequest(c, peer)
		return
	}
	s.mu.Lock()
	c.peer, c.address, c.process = peer.From, peer.Address, peer.Process
	s.mu.Unlock()
	select {
	case s.ready <- c:
	case <-s.ctx.Done():
		c.Close()
	}
}

func (s *Connections) serveRequest(c *conn, from Hello) {
	defer c.Close()
	ctx, cancel := context.WithCancel(s.ctx)
	defer cancel()
	evict := func() {
		cancel()
		c.Close()
	}
	defer s.requests.enter(evict)()
	s.serve(ctx, c, from)
}

// Accept implements net.Listener for raft.
func (s *Connections) Accept() (net.Conn, error) {
	select {
	case c := <-s.ready:
		return c, nil
	case <-s.ctx.Done():
		return nil, net.ErrClosed
	}
}

// openedBy returns the raft connections that a server has opened to this node.
func (s *Connections) openedBy(id raft.ServerID) []*conn {
	return s.matching(func(c *conn) bool { return c.peer == id })
}

func (s *Connections) matching(match func(*conn) bool) (all []*conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.open {
		if match(c) {
			all = append(all, c)
		}
	}
	return all
}

// closeIf closes the connections that match.
func (s *Connections) closeIf(match func(*conn) bool) {
	for _, c := range s.matching(match) {
		c.Close()
	}
}

// hangUpIf closes the raft connections with a server that match.
func (s *Connections) hangUpIf(id raft.ServerID, match func(*conn) bool) {
	s.closeIf(func(c *conn) bool { return (c.peer == id || c.target == id) && match(c) })
}

// HangUp closes all raft connections. The guard decides about new ones.
func (s *Connections) HangUp() {
	s.closeIf(func(c *conn) bool { return c.peer != "" || c.target != "" })
}

// track makes Close end a connection, too. It closes a connection that comes after Close.
func (s *Connections) track(opened net.Conn) *conn {
	c := &conn{Conn: opened, from: s}
	s.traffic.opened.Add(1)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ctx.Err() != nil {
		opened.Close()
	} else {
		s.open[c] = struct{}{}
	}
	return c
}

// Close ends the listener and every connection, and waits for their goroutines.
func (s *Connections) Close() error {
	s.cancel()
	var err error
	if s.listener != nil {
		err = s.listener.Close()
	}
	s.mu.Lock()
	conns := s.open
	s.open = map[*conn]struct{}{}
	s.mu.Unlock()
	for c := range conns {
		c.Close()
	}
	s.stopped.Wait()
	return err
}

// Addr implements net.Listener.
func (s *Connections) Addr() net.Addr {
	if s.listener != nil {
		return s.listener.Addr()
	}
	return &net.TCPAddr{}
}

// conn is a tracked connection.
type conn struct {
	net.Conn
	from   *Connections
	dialed bool          // by this node
	peer   raft.ServerID // opened it and speaks raft on it; empty for others. Guarded by from.mu
	target raft.ServerID // this node opened it to speak raft with that server. Guarded by from.mu
	// These are of the peer or the target; empty for a peer of version 1. Guarded by from.mu.
	address, process string
}

// Close implements net.Conn. raft closes a connection that another node opened only after a read
// failed.
func (c *conn) Close() error {
	c.from.mu.Lock()
	_, was := c.from.open[c]
	delete(c.from.open, c)
	peer := c.peer
	c.from.mu.Unlock()
	err := c.Conn.Close()
	if was && peer != "" {
		select {
		case c.from.lost <- peer:
		default: // the detector has been busy for long
		}
	}
	return err
}

// connLimit bounds the connections whose purpose is not known yet. When it is full, it closes the
// oldest one and admits the new one. Silent clients therefore cannot keep others out. A real peer
// is done long before its turn.
type connLimit struct {
	capacity int
	mu       sync.Mutex
	open     []*admitted // oldest first
}

type admitted struct{ evict func() }

// enter admits a connection. evict must close it. The caller calls leave, once or more, when the
// connection has ended or needs no limit any more.
func (l *connLimit) enter(evict func()) (leave func()) {
	a := &admitted{evict}
	l.mu.Lock()
	var oldest *admitted
	if len(l.open) >= l.capacity {
		oldest = l.open[0]
		l.open = slices.Delete(l.open, 0, 1)
	}
	l.open = append(l.open, a)
	l.mu.Unlock()
	if oldest != nil {
		oldest.evict()
	}
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.open = slices.DeleteFunc(l.open, func(one *admitted) bool { return one == a })
	}
}

// Metrics counts the traffic between this controller and the others since its start.
type Metrics struct {
	Open, Opened uint64 // connections, of both directions
	BytesIn      uint64
	BytesOut     uint64
	Requests     histogram.Values // lengths of the writes on connections that this node has opened
	Responses    uint64           // followers' responses to entries and heartbeats
}

// traffic holds the values behind Metrics.
type traffic struct {
	opened, bytesIn, bytesOut, responses atomic.Uint64
	requests                             histogram.Histogram
}

// Read implements net.Conn.
func (c *conn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.from.traffic.bytesIn.Add(uint64(n))
	return n, err
}

// Write implements net.Conn. raft writes each request and each response in one call, unless it is
// large.
func (c *conn) Write(b []byte) (int, error) {
	n, err := c.Conn.Write(b)
	c.from.traffic.bytesOut.Add(uint64(n))
	if c.dialed {
		c.from.traffic.requests.Observe(int64(n))
	}
	return n, err
}

// Metrics returns the present counts.
func (t *Transport) Metrics() Metrics {
	s := t.conns
	s.mu.Lock()
	open := len(s.open)
	s.mu.Unlock()
	return Metrics{
		Open: uint64(open), Opened: s.traffic.opened.Load(),
		BytesIn: s.traffic.bytesIn.Load(), BytesOut: s.traffic.bytesOut.Load(),
		Requests: s.traffic.requests.Values(), Responses: s.traffic.responses.Load(),
	}
}
