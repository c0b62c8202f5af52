package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/access"
	"yakt/raftlog"
	"yakt/wire"
	"yakt/wire/sasl"
	"yakt/wire/ssl"
)

// isController reports whether the other end of a connection has proved to be a controller: by a
// certificate, or by a password of PLAIN, which is in the files of the controllers. The other
// mechanisms check the users of the cluster.
func (s security) isController(p wire.Peer) bool {
	switch {
	case !s.authenticates():
		return false
	case p.Login != nil:
		return s.login != nil && p.Mechanism == sasl.Plain &&
			(p.Login.Principal == "User:"+s.login.User() || slices.Contains(s.controllers, p.Login.Principal))
	}
	return p.Certificate != "" && s.ofController(p.Certificate)
}

// recognizesControllers reports whether other controllers can connect. Without authentication, any
// host can.
func (s security) recognizesControllers() bool {
	return !s.authenticates() || s.login != nil || s.tls != nil && s.tls.Authenticates()
}

// ofController reports whether a certificate with this principal is that of a controller. If
// controllers log in with a password, brokers often have the same certificate. Its principal then
// only counts if it is listed. With SASL the same goes for an empty subject, which some CAs give to
// everyone. It would let clients skip their login.
func (s security) ofController(principal string) bool {
	if slices.Contains(s.controllers, principal) {
		return true
	}
	self, err := s.tls.Self()
	return s.login == nil && err == nil && principal == self && (s.sasl == nil || self != nameless)
}

// nameless is the principal of a certificate with an empty subject.
const nameless = "User:"

// checkController returns an error if only controllers may do something, and the other end is none.
// Brokers and users have certificates of the same CA. While plain text is accepted, controllers
// without TLS can prove nothing.
func (s security) checkController(p wire.Peer) error {
	if !s.authenticates() || p.Controller || s.plaintext && !p.Encrypted {
		return nil
	}
	return errNoController(p.Principal())
}

func errNoController(principal string) error {
	if principal == "" {
		return errors.New("the other end has not proved to be a controller; " +
			"give it a certificate or a login with PLAIN")
	}
	return fmt.Errorf("%s is no controller; if it should be one, add it to %s", principal, controllersKey)
}

// dial connects to another controller. If that one has no TLS yet, it closes the connection at
// once. Each new connection tries TLS first, because the other node may have restarted with it.
func (s security) dial(ctx context.Context, addr string) (net.Conn, error) {
	conn, err := connect(ctx, addr, s.tls)
	if s.plaintext && wire.HungUp(err) {
		return connect(ctx, addr, nil)
	}
	if err == nil && s.authenticates() {
		err = s.meet(ctx, conn)
		if err != nil {
			conn.Close()
			return nil, dialError(conn, err)
		}
	}
	return conn, err
}

// meet proves to be a controller, and checks the other end of a new connection. With PLAIN, the
// host name in its certificate is enough: no other process knows it and answers at this address.
func (s security) meet(ctx context.Context, conn net.Conn) error {
	if s.login != nil {
		if _, err := conn.Write([]byte(wire.LoginMagic)); err != nil {
			return err
		}
		err := wire.LogIn(ctx, conn, "yakt-controller", *s.login)
		if errors.Is(err, kerr.SaslAuthenticationFailed) {
			return rejected{err}
		}
		return err
	}
	secure, ok := conn.(*ssl.Conn)
	if !ok {
		return errNoController("")
	}
	principal, err := secure.Principal()
	if err == nil && !s.ofController(principal) {
		err = errNoController(principal)
	}
	return err
}

// rejected is a refusal of this node's password. Another attempt cannot mend it.
type rejected struct{ error }

func (r rejected) Unwrap() error { return r.error }

// Is makes a rejection an os.ErrInvalid.
func (rejected) Is(target error) bool { return target == os.ErrInvalid }

// connect opens a connection, with TLS unless secure is nil.
func connect(ctx context.Context, addr string, secure *ssl.TLS) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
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
		return nil, dialError(conn, err)
	}
	return client, nil
}

// dialError returns the error for a connection that was never usable. No request has been sent.
func dialError(conn net.Conn, err error) error {
	return &net.OpError{Op: "dial", Net: "tcp", Addr: conn.RemoteAddr(), Err: err}
}

// quorumSender returns the function that recognizes the other end of a connection between
// controllers. Tools use these connections too.
func (n *node) quorumSender(s Settings) func(net.Conn) raftlog.Sender {
	return func(nc net.Conn) raftlog.Sender {
		peer := wire.PeerOf(nc)
		host, _, _ := net.SplitHostPort(nc.RemoteAddr().String())
		from := access.Caller{Principal: peer.Principal(), Host: host, Internal: peer.Controller}
		return raftlog.Sender{
			Stranger: s.security.checkController(peer),
			Operator: from.Principal != "" &&
				s.Authorizer.Allowed(n.controller.Image(), from, access.Alter, access.Cluster),
			Unknown: from.Principal == "",
		}
	}
}
