package client

// This file opens a connection to a broker. Every answer that the controller believes arrives on such a connection.

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/peers"
	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/raftlog/link"
	"yakt/records"
	"yakt/wire"
)

// maxListeners limits the connections that one registration can cause.
const maxListeners = 8

// headStart is how long a listener is tried alone. A firewall may drop the packets to the first one.
const headStart = 100 * time.Millisecond

// connection is an open connection to a listener that has answered ApiVersions.
type connection struct {
	net.Conn
	// listener is the name under which the broker has registered the address.
	listener string
	// apis are the requests that the other end offers.
	apis []kmsg.ApiVersionsResponseApiKey
}

// greet connects to a listener, and asks which requests it offers.
func greet(ctx context.Context, dial link.Dialer, at address) (*connection, error) {
	conn, err := dial(ctx, at.hostPort())
	if err != nil {
		return nil, err
	}
	resp, err := wire.Ask(ctx, conn, peers.ClientID, kmsg.NewPtrApiVersionsRequest())
	if err != nil {
		conn.Close()
		return nil, err
	}
	return &connection{Conn: conn, listener: at.Name, apis: resp.(*kmsg.ApiVersionsResponse).ApiKeys}, nil
}

// version returns the highest version of a request that both sides know, or -1.
func (c *connection) version(key kmsg.Key) int16 {
	highest := key.Request().MaxVersion()
	for _, api := range c.apis {
		if api.ApiKey == key.Int16() && api.MinVersion <= highest {
			return min(api.MaxVersion, highest)
		}
	}
	return -1
}

// offers reports whether both sides know a version of a request that is not older than oldest.
func (c *connection) offers(key kmsg.Key, oldest int16) bool { return c.version(key) >= oldest }

// request sends a request that the other end offers, in the highest version that both sides know.
func (c *connection) request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	req.SetVersion(c.version(kmsg.Key(req.Key())))
	return wire.Ask(ctx, c.Conn, peers.ClientID, req)
}

// mayAsk reports whether the settings allow questions, and with them the credentials, at a listener.
func (l *BrokerClient) mayAsk(e records.Endpoint) bool {
	named := l.listener == "" || e.Name == l.listener
	return named && int(e.SecurityProtocol) == slices.Index(plan.SecurityProtocols[:], l.protocol)
}

// connect returns a connection to the first listener at which the broker itself answers.
func (l *BrokerClient) connect(ctx context.Context, b *image.Broker) (*connection, error) {
	if b.Manual() {
		return nil, errors.New("it was registered over HTTP, so it is not asked")
	}
	addresses := addressesOf(l.Cluster.Image(), b, l.mayAsk)
	if len(addresses) == 0 {
		return nil, l.noListenerError()
	}

	type attempt struct {
		conn *connection
		err  error
	}
	try := func(ctx context.Context, at address) attempt {
		conn, err := l.open(ctx, b.ID, at)
		return attempt{conn, err}
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var first *connection
	var unreachable, wrongBroker error
	for a := range peers.Staggered(ctx, &addresses, headStart, try) { // to its end, since each attempt may have a connection
		switch {
		case errors.As(a.err, new(wrongBrokerError)):
			wrongBroker = a.err
		case a.err != nil:
			unreachable = a.err
		case first == nil:
			first = a.conn
			cancel()
		default:
			a.conn.Close()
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

// open connects to one listener, and checks who answers there.
func (l *BrokerClient) open(ctx context.Context, broker int32, at address) (*connection, error) {
	c, err := greet(ctx, l.client.Dial, at)
	if err != nil {
		return nil, listenerError(at.Name, err)
	}

	who, err := l.identify(ctx, c, broker)
	if err != nil {
		c.Close()
		return nil, listenerError(at.Name, err)
	}
	if err := checkIdentity(who, at); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

func (l *BrokerClient) noListenerError() error {
	if l.listener == "" {
		return fmt.Errorf("it has no %s listener; set %s and %s", l.protocol, config.SizesListenerKey, config.SizesConfigKey)
	}
	return fmt.Errorf("it has no listener %s with the protocol %s; correct %s, or %s in the file of %s",
		l.listener, l.protocol, config.SizesListenerKey, protocolKey, config.SizesConfigKey)
}

func listenerError(listener string, err error) error {
	return fmt.Errorf("its listener %s: %w; check %s and %s", listener, err, config.SizesListenerKey, config.SizesConfigKey)
}
