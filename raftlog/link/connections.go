package link

// This file accepts connections, and keeps track of all that are open, in both directions. After its handshake
// (handshake.go), a connection is one of two kinds. A raft connection names the server that it wants, and goes to
// raft. Any other carries one request about the quorum, such as that of a node which wants to join.

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"yakt/raftlog/internal/protocol/phrases"
)

const (
	// maxHandshakes limits the accepted connections that are in their handshake.
	maxHandshakes = 64
	// maxRequests limits the accepted connections that have a request about the quorum.
	maxRequests = 64
	// maxDisconnects limits the ended connections that wait for the detector to look at them.
	maxDisconnects = 64
)

// Sender says what the other end of an accepted connection may do. It holds decisions, and no
// identity.
type Sender struct {
	// Stranger says why the caller is not a controller, and is nil if it is one. Only controllers may join, vote and
	// send entries.
	Stranger error
	// Operator is set if the caller may transfer leadership.
	Operator bool
	// Unknown is set if the caller is unauthenticated, so that it learns nothing and may ask nothing.
	// Stranger must then be set too.
	Unknown bool

	// Trusted is set if the caller needs no ACL: it is a controller or a super user, or there is no authorizer.
	Trusted bool

	// FetchDenied says why the caller may not begin to get the log, and AddDenied why it may not add a node id to the
	// quorum. They are nil if it may. Neither affects a member.
	FetchDenied, AddDenied error
}

// A Doubt is a Sender.Stranger that a slower check may still clear, such as one that dials the voters' addresses.
// That check runs only if the caller introduces itself as a server, so tools do not wait for it.
type Doubt struct {
	// Refusal stands unless Resolve is called.
	Refusal error
	// Resolve runs the check, and returns the final decision.
	Resolve func() Sender
}

func (d *Doubt) Error() string { return d.Refusal.Error() }

// ErrUndecided begins the text of a Sender.Stranger if a later connection may be recognized. The caller then
// tries again.
var ErrUndecided = errors.New(phrases.Undecided)

// Anyone is the Sender of all connections to a node without authentication. It allows everything.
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
// handshake, which runs beside the accept loop. Any goroutine may use it.
type Connections struct {
	// listener is nil if other nodes cannot connect to this one.
	listener net.Listener
	// dial is nil if this node cannot connect to others.
	dial Dialer
	// serve answers one request about the quorum.
	serve func(ctx context.Context, c net.Conn, from Hello)
	// senderOf decides what the other end of an accepted connection may do.
	senderOf func(net.Conn) Sender
	// guard is nil if the right ids are enough for a raft connection.
	guard  Guard
	logger *slog.Logger

	// self is how this node introduces itself.
	self atomic.Pointer[Hello]
	// onMistaken has the function that OnMistaken has set, if any.
	onMistaken atomic.Pointer[func(by raft.ServerID, from net.Addr)]

	// forRaft passes accepted raft connections to Accept, after their handshake.
	forRaft chan net.Conn
	// disconnects tells the detector which server has opened a raft connection that has now ended.
	disconnects chan raft.ServerID

	// ctx ends with Close.
	ctx    context.Context
	cancel context.CancelFunc
	// goroutines has the accept loop, and the goroutine of each accepted connection.
	goroutines sync.WaitGroup

	setUpTimes setUpTimes

	handshakeLimit connLimit
	requestLimit   connLimit
	traffic        traffic

	// mu guards open, and the fields of each conn that say so.
	mu sync.Mutex
	// open has the accepted connections and the dialed raft connections, until they are closed.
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
		listener:       l,
		dial:           dial,
		serve:          serve,
		senderOf:       sender,
		guard:          guard,
		logger:         logger,
		forRaft:        make(chan net.Conn),
		disconnects:    make(chan raft.ServerID, maxDisconnects),
		handshakeLimit: connLimit{capacity: maxHandshakes},
		requestLimit:   connLimit{capacity: maxRequests},
		open:           map[*conn]struct{}{},
	}
	s.Become(self)
	s.ctx, s.cancel = context.WithCancel(context.Background())

	if l != nil {
		s.goroutines.Go(s.acceptLoop)
	}
	return s
}

// Become changes how this node introduces itself from now on.
func (s *Connections) Become(self Hello) { s.self.Store(&self) }

// OnMistaken sets the function to call after a controller has asked for another server than this one.
func (s *Connections) OnMistaken(f func(by raft.ServerID, from net.Addr)) { s.onMistaken.Store(&f) }

// acceptLoop starts a goroutine for each new connection. Any error ends it, because the listener retries failed
// attempts itself.
func (s *Connections) acceptLoop() {
	for {
		accepted, err := s.listener.Accept()
		if err != nil {
			return
		}

		c := s.track(accepted)
		s.goroutines.Go(func() { s.handleAccepted(c) })
	}
}

// handleAccepted does the handshake on an accepted connection. It then hands the connection to raft, or serves the
// request about the quorum that follows.
func (s *Connections) handleAccepted(c *conn) {
	leaveHandshakes := s.handshakeLimit.enter(func() { c.Close() })
	defer leaveHandshakes()

	self := *s.self.Load()
	sender := s.senderOf(c.Conn)
	caller, err := acceptHandshake(s.ctx, c, self, sender, s.guard)
	if err != nil {
		s.logger.Warn("raftlog: refused a connection", "from", c.RemoteAddr(), "peer", string(caller.From), "err", err)
		c.Close()

		onMistaken := s.onMistaken.Load()
		if onMistaken != nil && caller.expectsAnother(self) {
			(*onMistaken)(caller.From, c.RemoteAddr())
		}
		return
	}

	if caller.wantsRaft() {
		s.handToRaft(c, caller)
		return
	}

	leaveHandshakes() // A request may take long, and has a limit of its own.
	s.serveRequest(c, caller)
}

// handToRaft records who has opened a raft connection, and waits until raft accepts it.
func (s *Connections) handToRaft(c *conn, caller Hello) {
	s.mu.Lock()
	c.caller = caller.From
	c.address = caller.Address
	c.process = caller.Process
	s.mu.Unlock()

	select {
	case s.forRaft <- c:
	case <-s.ctx.Done():
		c.Close()
	}
}

// serveRequest answers one request about the quorum, and closes its connection. The request is cancelled if too many
// newer ones arrive meanwhile.
func (s *Connections) serveRequest(c *conn, caller Hello) {
	defer c.Close()
	ctx, cancel := context.WithCancel(s.ctx)
	defer cancel()

	evict := func() {
		cancel()
		c.Close()
	}
	leaveRequests := s.requestLimit.enter(evict)
	defer leaveRequests()

	s.serve(ctx, c, caller)
}

// Accept implements net.Listener for raft. It returns the next raft connection whose handshake has succeeded.
func (s *Connections) Accept() (net.Conn, error) {
	select {
	case c := <-s.forRaft:
		return c, nil
	case <-s.ctx.Done():
		return nil, net.ErrClosed
	}
}

// Addr implements net.Listener.
func (s *Connections) Addr() net.Addr {
	if s.listener != nil {
		return s.listener.Addr()
	}
	return &net.TCPAddr{}
}

// track adds a new connection to the open ones, so that Close ends it too. It closes one that comes after Close.
func (s *Connections) track(opened net.Conn) *conn {
	c := &conn{Conn: opened, owner: s, openedAt: time.Now()}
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

// matching returns the open connections that meet a condition, which runs under the lock.
func (s *Connections) matching(match func(*conn) bool) []*conn {
	s.mu.Lock()
	defer s.mu.Unlock()

	var matches []*conn
	for c := range s.open {
		if match(c) {
			matches = append(matches, c)
		}
	}
	return matches
}

// openedBy returns the raft connections that a server has opened to this node.
func (s *Connections) openedBy(id raft.ServerID) []*conn {
	return s.matching(func(c *conn) bool { return c.caller == id })
}

// closeIf closes the connections that meet a condition.
func (s *Connections) closeIf(match func(*conn) bool) {
	for _, c := range s.matching(match) {
		c.Close()
	}
}

// hangUpIf closes those raft connections with a server, of both directions, that meet a condition.
func (s *Connections) hangUpIf(id raft.ServerID, match func(*conn) bool) {
	s.closeIf(func(c *conn) bool {
		isWithServer := c.caller == id || c.callee == id
		return isWithServer && match(c)
	})
}

// HangUpOn closes the raft connections that a server has opened to this node, so that it has to be admitted again.
func (s *Connections) HangUpOn(id raft.ServerID) {
	s.closeIf(func(c *conn) bool { return c.caller == id })
}

// HangUp closes all raft connections. The guard decides about new ones.
func (s *Connections) HangUp() {
	s.closeIf(func(c *conn) bool { return c.caller != "" || c.callee != "" })
}

// Close ends the listener and every connection, and waits for their goroutines.
func (s *Connections) Close() error {
	s.cancel()
	var err error
	if s.listener != nil {
		err = s.listener.Close()
	}

	// The connections leave the set first, so the detector is not told that they have ended.
	s.mu.Lock()
	conns := s.open
	s.open = map[*conn]struct{}{}
	s.mu.Unlock()
	for c := range conns {
		c.Close()
	}

	s.goroutines.Wait()
	return err
}

// A conn is a connection that Connections keeps track of. metrics.go has its Read and Write.
type conn struct {
	net.Conn
	owner *Connections
	// dialed is set if this node has opened the connection.
	dialed   bool
	openedAt time.Time

	// The lock of the owner guards the fields below. They are empty unless this is a raft connection.

	// caller is the server that has opened the connection to this node. It is empty if this node has dialed.
	caller raft.ServerID
	// callee is the server that this node has dialed. It is empty if this node has accepted the connection.
	callee raft.ServerID
	// address is the address that this node has dialed, or else the one that the caller advertises. A caller that
	// speaks version 1 of the handshake names none.
	address string
	// process is the id of the process at the other end. It is empty after version 1 of the handshake.
	process string
}

// Close implements net.Conn. If another server has opened this raft connection, Close also tells the detector. That
// is a sign that the server's process may have ended, since raft closes such a connection only after a read has failed.
func (c *conn) Close() error {
	c.owner.mu.Lock()
	_, wasOpen := c.owner.open[c]
	delete(c.owner.open, c)
	caller := c.caller
	c.owner.mu.Unlock()

	err := c.Conn.Close()

	if wasOpen && caller != "" {
		select {
		case c.owner.disconnects <- caller:
		default: // The detector has been busy for long, and Close must not wait for it.
		}
	}
	return err
}
