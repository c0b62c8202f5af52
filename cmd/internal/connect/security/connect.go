package security

// This file opens connections. Connect only adds TLS, and serves for any server. Listener.Dial is for connections
// between controllers: it proves that this node is one, and checks that the other end is one too. Both directions
// need that check, because the response to a request for a vote is a vote
// (docs/design/raft-quorum.md#who-counts-as-a-controller).

import (
	"context"
	"crypto/x509"
	"errors"
	"net"
	"os"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/cmd/internal/connect/peers"
	"yakt/raftlog/link"
	"yakt/raftlog/quorum"
	"yakt/records"
	"yakt/wire"
	"yakt/wire/sasl"
	"yakt/wire/ssl"
)

// Connect opens a connection without any login. It uses TLS unless tls is nil.
func Connect(ctx context.Context, addr string, tls *ssl.TLS) (net.Conn, error) {
	return ConnectWith(ctx, addr, tls, dialTCP)
}

// connector returns Connect as a dialer.
func connector(tls *ssl.TLS) link.Dialer {
	return func(ctx context.Context, addr string) (net.Conn, error) { return Connect(ctx, addr, tls) }
}

func dialTCP(ctx context.Context, addr string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "tcp", addr)
}

// ConnectWith opens a connection with a dialer, and then makes the TLS handshake unless tls is nil.
func ConnectWith(ctx context.Context, addr string, tls *ssl.TLS, dial link.Dialer) (net.Conn, error) {
	conn, err := dial(ctx, addr)
	if err != nil || tls == nil {
		return conn, err
	}

	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	tlsConn, err := tls.Client(ctx, conn, host)
	if err != nil {
		conn.Close()
		return nil, DialError(conn, err)
	}
	return tlsConn, nil
}

// DialError turns the failure of a handshake or a login into a failure to dial. That tells callers that the connection
// was never usable, so that no request has been sent.
func DialError(conn net.Conn, err error) error {
	return &net.OpError{Op: "dial", Net: "tcp", Addr: conn.RemoteAddr(), Err: err}
}

// Newcomer returns this node as a caller of RPCs that belongs to no cluster yet. It introduces itself like any node
// with an empty data directory: with its node id, but without a cluster id or a directory id.
func (n *Node) Newcomer() peers.Caller {
	hello := peers.Hello("", n.settings.NodeID, records.ZeroUUID.String())
	return peers.Caller{Connect: peers.Dialing(n.Dial), Open: connector(n.TLS), Hello: hello}
}

// Dial connects to another controller, with the TLS and the authentication of this listener.
func (l *Listener) Dial(ctx context.Context, addr string) (net.Conn, error) {
	if l.login == nil {
		return l.dialOnce(ctx, addr, nil)
	}

	conn, err := l.dialOnce(ctx, addr, l.login)

	// While a quorum changes from certificates to PLAIN, the controllers that have not changed yet get the certificate.
	refusesPlain := errors.Is(err, kerr.UnsupportedSaslMechanism) || errors.Is(err, kerr.SaslAuthenticationFailed)
	if (refusesPlain || errors.Is(err, errHasNoLogin)) && l.listsOwnCertificate() {
		return l.dialOnce(ctx, addr, nil)
	}
	return conn, err
}

// errHasNoLogin means that another controller accepts this node's password, but only as that of a client.
var errHasNoLogin = errors.New("it does not use PLAIN between controllers")

// listsOwnCertificate reports whether controllers with this node's settings admit its certificate without a login.
func (l *Listener) listsOwnCertificate() bool {
	if !l.checksCertificates() {
		return false
	}
	own, err := l.TLS.Self()
	return err == nil && l.isListed(own)
}

// dialOnce makes one attempt of Dial. login is nil if the node does not log in.
func (l *Listener) dialOnce(ctx context.Context, addr string, login *sasl.Login) (net.Conn, error) {
	conn, err := ConnectWith(ctx, addr, l.TLS, l.resolver.dial)

	// A controller that has no TLS yet hangs up during the handshake. While the cluster turns on TLS, it gets plain
	// text, and no login, so that the password is never sent in the clear
	// (docs/design/raft-quorum.md#a-port-accepts-plaintext-beside-tls-for-a-while). Each new connection tries TLS
	// first, because the other node may have restarted with it.
	if l.acceptsPlaintext && wire.HungUp(err) {
		return ConnectWith(ctx, addr, nil, l.resolver.dial)
	}
	if err != nil || !l.Authenticates() {
		return conn, err
	}

	if login != nil {
		err = l.logInAtController(ctx, conn, addr, *login)
	} else {
		err = l.verifyServer(conn, addr)
	}
	if err != nil {
		conn.Close()
		return nil, DialError(conn, err)
	}
	return conn, nil
}

// logInAtController logs in with PLAIN on a new connection, and records the user that the other end names as its own.
//
// It does not check the principal of that server. With TLS, the host name in its certificate is enough: no other process
// both has such a certificate and answers at this address. risks.go warns if that name is not checked.
func (l *Listener) logInAtController(ctx context.Context, conn net.Conn, addr string, login sasl.Login) error {
	serverUser, err := wire.LogInAtController(ctx, conn, peers.ClientID, login)
	if errors.Is(err, kerr.SaslAuthenticationFailed) {
		return rejectedLoginError{err}
	}
	if err != nil {
		return err
	}

	// A node names no user if it has no login. Only its certificate can then show that it is a controller.
	switch {
	case serverUser != "":
		l.voters.record(addr, credential{principal: "User:" + serverUser})
	case l.listsOwnCertificate():
		return errHasNoLogin
	}
	return nil
}

// verifyServer checks that the certificate at the other end of a new connection can be a controller's, and records it.
func (l *Listener) verifyServer(conn net.Conn, addr string) error {
	tlsConn, ok := conn.(*ssl.Conn)
	if !ok {
		return l.notControllerError(credential{})
	}
	c, err := l.serverCredential(tlsConn)
	if err == nil {
		l.voters.record(addr, c)
	}
	return err
}

// serverCredential returns the certificate of the server of a connection, or an error if that cannot be a controller. It
// has just answered at the address that this node has dialed, so it need not be looked for at others.
func (l *Listener) serverCredential(conn *ssl.Conn) (credential, error) {
	principal, err := conn.Principal()
	if err != nil {
		return credential{}, err
	}

	c := credential{principal: principal, certificate: conn.ConnectionState().PeerCertificates[0]}
	if !l.isAuthorized(c) || !(l.isIdentifiedAnywhere(c) || l.addressCounts(c)) {
		return c, l.notControllerError(c)
	}
	return c, nil
}

// AuthenticationFailed reports whether a request to a controller has failed because one side has refused the password or
// the certificate of the other. That controller runs, so a start would not help.
func AuthenticationFailed(err error) bool {
	refusedLogin := errors.Is(err, kerr.SaslAuthenticationFailed) || errors.Is(err, kerr.UnsupportedSaslMechanism)
	refusedServer := errors.As(err, new(x509.UnknownAuthorityError)) || errors.As(err, new(x509.HostnameError)) ||
		errors.As(err, new(x509.CertificateInvalidError))
	if refusedLogin || refusedServer {
		return true
	}

	// In this form crypto/tls returns the alert with which the other side has ended the handshake.
	var failed *net.OpError
	for errors.As(err, &failed) {
		if failed.Op == "remote error" {
			return true
		}
		err = failed.Err
	}
	return false
}

// rejectedLoginError is another controller's refusal of this node's password. Another attempt cannot mend it.
type rejectedLoginError struct{ error }

func (e rejectedLoginError) Unwrap() error { return e.error }

// Is tells raftlog that a retry cannot succeed, and a joining node that only this peer has refused it, and not the quorum.
func (rejectedLoginError) Is(target error) bool {
	return target == os.ErrInvalid || target == quorum.ErrLoginRejected
}
