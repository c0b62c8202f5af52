package client

// This file opens connections to the addresses that controllers advertise. Behind `ssh -L` or `kubectl port-forward`, a
// command reaches only the servers that the user has given. So if it cannot dial an address, it takes a detour:
//
//   - A given server relays the connection; see peers/relay.go.
//   - A given server is itself the leader that advertises the address. This also works with Apache's controllers.
//
// Without a detour, the error is an *UnreachableError, which says nothing about the health of the quorum. HTTP needs no
// detours, because each node forwards its requests.

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"yakt/cmd/internal/connect/dialer"
	"yakt/cmd/internal/connect/peers"
	"yakt/cmd/internal/connect/security"
	"yakt/controller/query"
	"yakt/wire"
)

const (
	// directHeadStart is how long an address is dialed before detours are tried too.
	directHeadStart = 300 * time.Millisecond
	// advertisedDialTimeout limits the TCP connection to an advertised address, whose packets may be dropped on the way.
	advertisedDialTimeout = 3 * time.Second
	// detourTimeout limits the search for a detour through one server.
	detourTimeout = 4 * time.Second
	// detourBackoff is the time after a failed search in which an address gets no new one. Without it, a controller that is
	// down would delay each request.
	detourBackoff = 3 * time.Second
)

// errNoDetour means that a server neither relays a connection to an address nor advertises it.
var errNoDetour = errors.New("no detour")

// An UnreachableError says that this command cannot dial an advertised address. The controller there may be healthy.
type UnreachableError struct {
	Addr string
	// err is the error of the dial.
	err error
	// relayDenied says that a relay would have been possible with more permissions.
	relayDenied bool
}

func (e *UnreachableError) Error() string {
	text := fmt.Sprintf("cannot reach %s from here: %v", e.Addr, e.err)
	if e.relayDenied {
		text += "; " + peers.ErrRelayDenied.Error()
	}
	return text
}

func (e *UnreachableError) Unwrap() error { return e.err }

// routes has what a client knows about the ways to its servers. The copies of a client share it, and any goroutine may use it.
type routes struct {
	// given has the servers that the user has named. It never changes.
	given  []string
	probes probes
	// detoured is set once a connection has needed a detour.
	detoured atomic.Bool
	// localLoopbacks has as its keys the advertised loopback addresses for which no given server has stood in.
	localLoopbacks sync.Map

	mu sync.Mutex
	// failedSearches has the latest search for a detour that has failed, by address.
	failedSearches map[string]failedSearch
}

type failedSearch struct {
	at  time.Time
	err error
}

func newRoutes(given []string) *routes {
	return &routes{
		given:          slices.Clone(given),
		probes:         probes{latest: map[string]*probe{}},
		failedSearches: map[string]failedSearch{},
	}
}

// givenExcept returns the given servers without one address. r may be nil.
func (r *routes) givenExcept(addr string) []string {
	if r == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(r.given), func(given string) bool { return given == addr })
}

// recentFailure returns the error of a search for a detour that has failed within detourBackoff, or nil.
func (r *routes) recentFailure(addr string) error {
	r.mu.Lock()
	defer r.mu.Unlock()

	if search := r.failedSearches[addr]; time.Since(search.at) < detourBackoff {
		return search.err
	}
	return nil
}

func (r *routes) recordFailure(addr string, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.failedSearches[addr] = failedSearch{at: time.Now(), err: err}
}

// DisableDetours makes this client dial each address itself, and contact no other server for that.
func (c *Client) DisableDetours() { c.routes = nil }

// ForNode returns the client for a request that only the node at an address can answer. No other server can stand in for
// that node, so it is never skipped, even if it is among the given servers.
func (c *Client) ForNode(addr string) *Client {
	forNode := *c
	if c.routes != nil {
		forNode.routes = newRoutes(c.routes.givenExcept(addr))
	}
	return &forNode
}

// Detoured reports whether this client has reached a controller that it could not dial. It then runs outside the
// controllers' network, and an *UnreachableError is no sign that a controller is down.
func (c *Client) Detoured() bool { return c.routes != nil && c.routes.detoured.Load() }

// openDirect opens a connection with the TLS of the client, and sends nothing. It takes no detour.
func (c *Client) openDirect(ctx context.Context, addr string) (net.Conn, error) {
	if err := c.awaitReaction(ctx, addr); err != nil {
		return nil, c.withConnectHint(err)
	}
	conn, err := security.Connect(ctx, addr, c.TLS)
	return conn, c.withConnectHint(c.explain(addr, err))
}

// open is like openDirect, but takes a detour if it cannot dial the address.
func (c *Client) open(ctx context.Context, addr string) (net.Conn, error) {
	others := c.routes.givenExcept(addr)
	if len(others) == 0 {
		return c.openDirect(ctx, addr)
	}
	if slices.Contains(c.routes.given, addr) {
		return c.openGiven(ctx, addr)
	}

	if conn := c.openIfForwardedLoopback(ctx, addr); conn != nil {
		return conn, nil
	}
	return c.openAdvertised(ctx, addr)
}

// openIfForwardedLoopback connects to the given server that leads and advertises addr, if that is a loopback address. It
// returns nil otherwise. Such an address means the controller's own machine. Dialed here, it could lead to another
// cluster, which the command would then back up or change.
func (c *Client) openIfForwardedLoopback(ctx context.Context, addr string) net.Conn {
	host, _, _ := net.SplitHostPort(addr)
	if _, isLocal := c.routes.localLoopbacks.Load(addr); isLocal || !query.IsLoopback(host) {
		return nil
	}

	conn, err := c.viaAnyServer(ctx, addr, c.openIfLeaderAt)
	if err != nil {
		c.routes.localLoopbacks.Store(addr, true)
	}
	return conn
}

// openGiven opens a connection to one of several given servers, which may be an advertised address too.
func (c *Client) openGiven(ctx context.Context, addr string) (net.Conn, error) {
	conn, err := c.openDirect(ctx, addr)

	// If the address accepts connections, a detour would only lead to the same server, which may hang.
	if err == nil || c.routes.probes.of(addr, c.TLS).accepted.Load() {
		return conn, err
	}
	if conn, detourErr := c.openDetour(ctx, addr); detourErr == nil {
		c.routes.detoured.Store(true)
		return conn, nil
	}
	return nil, err
}

// openAdvertised dials an address that a controller has named, and searches for a detour meanwhile.
func (c *Client) openAdvertised(ctx context.Context, addr string) (net.Conn, error) {
	var directErr, detourErr error
	direct := func(ctx context.Context) net.Conn {
		tcp := &net.Dialer{Timeout: advertisedDialTimeout}
		dial := func(ctx context.Context, addr string) (net.Conn, error) { return tcp.DialContext(ctx, "tcp", addr) }
		conn, err := security.ConnectWith(ctx, addr, c.TLS, dial)
		directErr = c.explain(addr, err)
		return conn
	}
	detour := func(ctx context.Context) (conn net.Conn) {
		conn, detourErr = c.openDetour(ctx, addr)
		return conn
	}

	conn := firstConnection(ctx, directHeadStart, direct, detour)
	switch {
	case conn != nil:
		if directErr != nil {
			c.routes.detoured.Store(true)
		}
		return conn, nil
	case errors.Is(detourErr, peers.ErrVoterDown):
		return nil, directErr // The address is dead inside the controllers' network too.
	}
	return nil, &UnreachableError{Addr: addr, err: directErr, relayDenied: errors.Is(detourErr, peers.ErrRelayDenied)}
}

// openDetour connects to an address through any given server.
func (c *Client) openDetour(ctx context.Context, addr string) (net.Conn, error) {
	if err := c.routes.recentFailure(addr); err != nil {
		return nil, err
	}

	// The relay comes first, because a server may be a load balancer, whose next connection leads to another node.
	conn, err := c.viaAnyServer(ctx, addr, func(ctx context.Context, server, addr string) (net.Conn, error) {
		conn, relayErr := c.openRelayed(ctx, server, addr)
		if relayErr == nil {
			return conn, nil
		}
		conn, err := c.openIfLeaderAt(ctx, server, addr)
		if err != nil {
			return nil, relayErr
		}
		return conn, nil
	})
	if err != nil && ctx.Err() == nil {
		c.routes.recordFailure(addr, err)
	}
	return conn, err
}

// viaAnyServer tries a way to an address through all other given servers at once.
func (c *Client) viaAnyServer(
	ctx context.Context, addr string, way func(ctx context.Context, server, addr string) (net.Conn, error),
) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, detourTimeout)
	defer cancel()

	servers := c.routes.givenExcept(addr)
	failures := make([]error, len(servers))
	var attempts []func(context.Context) net.Conn
	for i, server := range servers {
		attempts = append(attempts, func(ctx context.Context) (conn net.Conn) {
			conn, failures[i] = way(ctx, server, addr)
			return conn
		})
	}

	const noHeadStart = 0
	if conn := firstConnection(ctx, noHeadStart, attempts...); conn != nil {
		return conn, nil
	}
	return nil, errors.Join(failures...)
}

// openRelayed asks a server for a connection to a voter, and then makes the TLS handshake with that voter.
func (c *Client) openRelayed(ctx context.Context, server, voter string) (net.Conn, error) {
	// Apache's controllers log a warning for YAKt's protocol.
	if isApache, err := security.ProbeApacheWith(ctx, c.openDirect, server); isApache || err != nil {
		return nil, errNoDetour
	}

	return security.ConnectWith(ctx, voter, c.TLS, func(ctx context.Context, voter string) (net.Conn, error) {
		open := func() (net.Conn, error) { return c.openDirect(ctx, server) }
		conn, err := dialer.LogIn(ctx, open, c.Login, wire.LoginMagic)
		if err != nil {
			return nil, err
		}
		if err := peers.RequestRelay(ctx, conn, voter); err != nil {
			conn.Close()
			return nil, err
		}
		return conn, nil
	})
}

// openIfLeaderAt connects to a server if that is the leader, and advertises addr.
func (c *Client) openIfLeaderAt(ctx context.Context, server, addr string) (net.Conn, error) {
	dial := func(ctx context.Context, server string) (net.Conn, error) {
		open := func() (net.Conn, error) { return c.openDirect(ctx, server) }
		return dialer.LogIn(ctx, open, c.Login, "")
	}
	view, _ := ViewOf(peers.Request(ctx, dial, server, clientID, NewDescribeQuorum()))
	if view.Quorum == nil {
		return nil, errNoDetour
	}

	isAddr := func(endpoint string) bool { return strings.HasSuffix(endpoint, "://"+addr) }
	leadsAtAddr := func(m Member) bool { return m.Leads && slices.ContainsFunc(m.Endpoints, isAddr) }
	if !slices.ContainsFunc(view.Quorum.Members, leadsAtAddr) {
		return nil, errNoDetour
	}
	return c.openDirect(ctx, server)
}

// firstConnection runs attempts as peers.Staggered does, and returns the first connection, or nil. An attempt that fails
// returns nil. All attempts have ended when it returns.
func firstConnection(ctx context.Context, headStart time.Duration, attempts ...func(context.Context) net.Conn) net.Conn {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	// The attempts store their connections themselves, because Staggered drops the results that come after a break.
	opened := make(chan net.Conn, len(attempts))
	run := func(ctx context.Context, attempt func(context.Context) net.Conn) bool {
		conn := attempt(ctx)
		if conn != nil {
			opened <- conn
		}
		return conn != nil
	}
	for succeeded := range peers.Staggered(ctx, &attempts, headStart, run) {
		if succeeded {
			break
		}
	}
	close(opened)

	first := <-opened
	for late := range opened {
		late.Close()
	}
	return first
}
