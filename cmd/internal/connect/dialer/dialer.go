// Package dialer opens connections with the TLS and the SASL login of a Kafka client. The command line (package client)
// and the controller's client for brokers (package brokerclient) share it.
package dialer

import (
	"context"
	"crypto/tls"
	"errors"
	"net"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/cmd/internal/connect/security"
	"yakt/wire"
	"yakt/wire/sasl"
	"yakt/wire/ssl"
)

// ClientID is the client id of a Dialer's logins, and the User-Agent of the commands. A node lets such a login skip the wait
// for the active controller.
const ClientID = "yakt"

// A Dialer opens connections for Kafka's protocol. The zero value uses plain text, and does not log in.
type Dialer struct {
	// TLS secures the connections. It is nil for plain text.
	TLS *ssl.TLS
	// Login has the credentials for SASL. It is nil without SASL.
	Login *sasl.Login
	// OnAccepted is called once TCP has connected, before TLS and the login. It may be nil.
	OnAccepted func()
}

// Dial opens a connection, and logs in if the dialer uses SASL.
func (d Dialer) Dial(ctx context.Context, addr string) (net.Conn, error) {
	open := func() (net.Conn, error) { return security.ConnectWith(ctx, addr, d.TLS, d.dialTCP) }
	return LogIn(ctx, open, d.Login, "")
}

func (d Dialer) dialTCP(ctx context.Context, addr string) (net.Conn, error) {
	conn, err := security.Connect(ctx, addr, nil)
	if err == nil && d.OnAccepted != nil {
		d.OnAccepted()
	}
	return conn, err
}

// LogIn opens a connection with open, and logs in unless login is nil. Before a login it sends prefix. That is empty
// for Kafka's protocol, and otherwise tells the server that another protocol follows the login.
func LogIn(ctx context.Context, open func() (net.Conn, error), login *sasl.Login, prefix string) (net.Conn, error) {
	if login == nil {
		return open()
	}

	conn, err := open()
	if err != nil {
		return nil, err
	}

	_, err = conn.Write([]byte(prefix))
	if err == nil {
		err = wire.LogIn(ctx, conn, ClientID, *login)
	}
	if err != nil {
		conn.Close()
		return nil, security.DialError(conn, err)
	}
	return conn, nil
}

// RejectsCredentials reports whether a connection has failed because one end does not accept the other one's
// certificate or login.
func RejectsCredentials(err error) bool {
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	loginFailed := errors.Is(err, kerr.SaslAuthenticationFailed) || errors.Is(err, kerr.UnsupportedSaslMechanism)
	return untrusted || loginFailed || TLSAlert(err) != nil
}

// TLSAlert returns the alert with which the other end has ended a connection, or nil. crypto/tls calls it a remote error.
func TLSAlert(err error) error {
	failed, found := errors.AsType[*net.OpError](err)
	switch {
	case !found:
		return nil
	case failed.Op == "remote error":
		return failed.Err
	}
	return TLSAlert(failed.Err)
}
