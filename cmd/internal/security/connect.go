package security

import (
	"context"
	"errors"
	"net"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/peers"
	"yakt/raftlog/link"
	"yakt/wire"
	"yakt/wire/ssl"
)

// Connect opens a connection, with TLS unless secure is nil.
func Connect(ctx context.Context, addr string, secure *ssl.TLS) (net.Conn, error) {
	return connect(ctx, addr, secure, func(ctx context.Context, addr string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", addr)
	})
}

func connect(ctx context.Context, addr string, secure *ssl.TLS, dial link.Dialer) (net.Conn, error) {
	conn, err := dial(ctx, addr)
	if err != nil || secure == nil {
		return conn, err
	}
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	client, err := secure.Client(ctx, conn, host)
	if err != nil {
		conn.Close()
		return nil, DialError(conn, err)
	}
	return client, nil
}

// DialError returns the error for a connection that was never usable. No request has been sent.
func DialError(conn net.Conn, err error) error {
	return &net.OpError{Op: "dial", Net: "tcp", Addr: conn.RemoteAddr(), Err: err}
}

// IsApache reports whether one of Apache's controllers answers at an address. Only they serve Vote.
// The question needs no authentication, so no password reaches the next owner of an address.
func IsApache(ctx context.Context, addr string, secure *ssl.TLS) bool {
	isApache, _ := ProbeApache(ctx, addr, secure)
	return isApache
}

// ErrBroker is the error for the address of a broker instead of a controller.
var ErrBroker = errors.New("this is a broker")

// ProbeApache is IsApache with the reason why no controller has answered.
func ProbeApache(ctx context.Context, addr string, secure *ssl.TLS) (bool, error) {
	conn, err := Connect(ctx, addr, secure)
	if err != nil {
		return false, err
	}
	defer conn.Close()
	resp, err := wire.Ask(ctx, conn, peers.ClientID, kmsg.NewPtrApiVersionsRequest())
	if err != nil {
		return false, err
	}
	serves := func(key kmsg.Key) bool {
		return slices.ContainsFunc(resp.(*kmsg.ApiVersionsResponse).ApiKeys,
			func(api kmsg.ApiVersionsResponseApiKey) bool { return api.ApiKey == key.Int16() })
	}
	if serves(kmsg.Produce) {
		return false, ErrBroker
	}
	return serves(kmsg.Vote), nil
}

// DialVoter opens a connection for Kafka's protocol to a voter, which may be one of Apache's.
func (n *Node) DialVoter(ctx context.Context, addr string) (net.Conn, error) {
	login := n.LoginAtApache()
	if login == nil {
		return n.Dial(ctx, addr)
	}
	conn, err := Connect(ctx, addr, n.TLS)
	if err != nil {
		return nil, err
	}
	if err := wire.LogIn(ctx, conn, peers.ClientID, login.kafkas()); err != nil {
		conn.Close()
		return nil, err
	}
	return conn, nil
}
