package brokerclient

// This file opens a connection from the controller to a broker, for a request about sizes or offsets. A broker may have
// several listeners, so it tries those that the settings allow, and takes the first one at which that very broker
// answers. Every answer that the controller believes arrives on such a connection.

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/connect/dialer"
	"yakt/cmd/internal/connect/peers"
	"yakt/controller/image"
	"yakt/controller/transport"
	"yakt/raftlog/link"
	"yakt/wire"
)

const (
	// maxListeners is how many listeners of a broker are tried. It limits the connections that one registration can
	// cause.
	maxListeners = 8
	// headStart is how long one listener is tried before the next one is tried too. Without that limit, a firewall
	// that drops the packets to the first listener would use up all the time.
	headStart = 100 * time.Millisecond
	// anyVersion is the minimum version of a request for which each version will do.
	anyVersion = 0
)

// connection is an open connection to a listener that has answered ApiVersions.
type connection struct {
	net.Conn
	// listener is the name under which the broker has registered the address.
	listener string
	// apis are the requests that the other end offers.
	apis []kmsg.ApiVersionsResponseApiKey
	// who is the result of the identity check.
	who      identity
	openedAt time.Time
	// responseTime is how long the latest ApiVersions request has taken while the connection was in the pool.
	responseTime time.Duration
}

// dialListener connects to a listener, and asks with ApiVersions which requests it offers.
func dialListener(ctx context.Context, dial link.Dialer, at address) (*connection, error) {
	conn, err := dial(ctx, at.hostPort())
	if err != nil {
		return nil, err
	}

	resp, err := exchange(ctx, conn, kmsg.NewPtrApiVersionsRequest())
	if err != nil {
		conn.Close()
		return nil, err
	}
	return &connection{Conn: conn, listener: at.Name, apis: resp.(*kmsg.ApiVersionsResponse).ApiKeys, openedAt: time.Now()}, nil
}

// version returns the highest version of a request that both sides know, or -1 if they have none in common.
func (c *connection) version(key kmsg.Key) int16 {
	highest := key.Request().MaxVersion()
	for _, api := range c.apis {
		if api.ApiKey == key.Int16() && api.MinVersion <= highest {
			return min(api.MaxVersion, highest)
		}
	}
	return -1
}

// offers reports whether both sides know a request in minVersion or later.
func (c *connection) offers(key kmsg.Key, minVersion int16) bool { return c.version(key) >= minVersion }

// request sends a request that the other end offers, in the highest version that both sides know.
func (c *connection) request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	req.SetVersion(c.version(kmsg.Key(req.Key())))
	return exchange(ctx, c.Conn, req)
}

// query is request for one that may block a request handler. Its error says whether the broker has begun to respond.
func (c *connection) query(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	req.SetVersion(c.version(kmsg.Key(req.Key())))
	watched := &watchedConn{Conn: c.Conn}
	resp, err := exchange(ctx, watched, req)
	if err != nil && !watched.received {
		return nil, transport.UnansweredError{Err: err}
	}
	return resp, err
}

// watchedConn records whether anything has been read from a connection.
type watchedConn struct {
	net.Conn
	received bool
}

func (c *watchedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.received = c.received || n > 0
	return n, err
}

// exchange sends a request on a connection, and returns its response.
func exchange(ctx context.Context, conn net.Conn, req kmsg.Request) (kmsg.Response, error) {
	return wire.Ask(ctx, conn, peers.ClientID, req)
}

// connect returns a connection at which the broker itself has just answered.
func (bc *Client) connect(ctx context.Context, b *image.Broker) (*connection, error) {
	// Whoever may use the HTTP API has chosen the addresses of such a broker, and must not get the credentials.
	if b.Manual() {
		return nil, transport.RefusalError{Err: errors.New("it was registered through YAKt's HTTP API, " +
			"so the controller does not connect to it or send it credentials")}
	}

	if err := bc.CanAsk(b); err != nil {
		return nil, transport.RefusalError{Err: err}
	}
	return bc.reuseOrConnect(ctx, b, bc.addressesOn(b, bc.Routes(b)[0]))
}

// reuseOrConnect returns the idle connection to a broker, or a new one if that is quicker.
func (bc *Client) reuseOrConnect(ctx context.Context, b *image.Broker, addresses []address) (*connection, error) {
	var idleErr, newErr error
	reuse := func(ctx context.Context) (c *connection, _ error) {
		c, idleErr = bc.reuse(ctx, b, addresses)
		return c, idleErr
	}
	open := func(ctx context.Context) (c *connection, _ error) {
		c, newErr = bc.connectToAny(ctx, b.ID, addresses)
		return c, newErr
	}
	if c, _ := firstConnection(ctx, []connector{reuse, open}, bc.pool.headStart(b.ID)); c != nil {
		return c, nil
	}

	if transport.IsSilence(newErr) && idleErr != errNotReusable {
		return nil, transport.SilentError{Err: newErr, OnEstablished: true}
	}
	return nil, newErr
}

// reuse takes the idle connection to a broker. It repeats the verdict on its identity, because another broker may have
// registered the same address since.
func (bc *Client) reuse(ctx context.Context, b *image.Broker, addresses []address) (*connection, error) {
	c, err := bc.pool.take(ctx, b)
	if err != nil {
		return nil, err
	}
	stillCounts := func(at address) bool { return at.Name == c.listener && checkIdentity(c.who, at) == nil }
	if !slices.ContainsFunc(addresses, stillCounts) {
		c.Close()
		return nil, errNotReusable
	}
	return c, nil
}

// connector is one way to get a connection.
type connector func(context.Context) (*connection, error)

// firstConnection starts one connector after the other, each after a head start or a failure. It returns when all have
// ended, with the first connection or with all errors.
func firstConnection(ctx context.Context, connectors []connector, headStart time.Duration) (first *connection, failures []error) {
	type attempt struct {
		conn *connection
		err  error
	}
	try := func(ctx context.Context, connect connector) attempt {
		conn, err := connect(ctx)
		return attempt{conn, err}
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	// The loop goes on after the first success, because later attempts may succeed too, and their connections would leak.
	for a := range peers.Staggered(ctx, &connectors, headStart, try) {
		switch {
		case a.err != nil:
			failures = append(failures, a.err)
		case first == nil:
			first = a.conn
			connectors = nil
			cancel()
		default:
			a.conn.Close()
		}
	}
	return first, failures
}

// connectToAny tries several addresses of a broker, and returns the first connection that passes the identity check.
func (bc *Client) connectToAny(ctx context.Context, broker int32, addresses []address) (*connection, error) {
	var connectors []connector
	for _, at := range addresses {
		connectors = append(connectors, func(ctx context.Context) (*connection, error) { return bc.connectAndIdentify(ctx, broker, at) })
	}
	first, failures := firstConnection(ctx, connectors, headStart)

	var unreachable, wrongBroker error
	for _, err := range failures {
		switch {
		case errors.As(err, new(wrongBrokerError)):
			wrongBroker = err
		case !transport.IsSilence(unreachable):
			// An address that accepts connections says more about the broker than one that is closed to this node.
			unreachable = err
		}
	}

	switch {
	case first != nil:
		return first, nil
	case wrongBroker == nil:
		return nil, unreachable
	case unreachable == nil:
		return nil, wrongBroker
	}
	return nil, fmt.Errorf("%w; besides, %w", wrongBroker, unreachable)
}

// connectAndIdentify connects to one listener. It fails if the answers there would not count as the broker's.
func (bc *Client) connectAndIdentify(ctx context.Context, broker int32, at address) (*connection, error) {
	accepted := false
	d := bc.dialerFor(at.Endpoint)
	d.OnAccepted = func() { accepted = true }
	explain := func(err error) error {
		if accepted && ctx.Err() != nil {
			return transport.SilentError{Err: fmt.Errorf("its listener %s accepts connections, but does not answer: %w", at.Name, ctx.Err())}
		}
		return listenerError(at.Name, err)
	}

	c, err := dialListener(ctx, d.Dial, at)
	if err != nil {
		return nil, explain(err)
	}

	c.who, err = bc.identify(ctx, c, broker)
	if err != nil {
		c.Close()
		return nil, explain(err)
	}
	if err := checkIdentity(c.who, at); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// listenerError adds the name of a listener, and the settings to check, to the failure of a connection. It marks
// rejected credentials as a refusal.
func listenerError(listener string, err error) error {
	if dialer.RejectsCredentials(err) {
		err = transport.RefusalError{Err: err}
	}
	return fmt.Errorf("its listener %s: %w; check %s and %s", listener, err, config.BrokerClientListenerKey, config.BrokerClientConfigKey)
}
