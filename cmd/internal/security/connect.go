package security

import (
	"context"
	"errors"
	"net"

	"yakt/raftlog/link"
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
