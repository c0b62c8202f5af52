package security

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/peers"
	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/raftlog"
	"yakt/records"
	"yakt/wire"
	"yakt/wire/sasl"
	"yakt/wire/ssl"
)

// IsController reports whether the other end of a connection has proved to be a controller: by a
// certificate, or by a password of PLAIN, which is in the files of the controllers. The other
// mechanisms check the users of the cluster.
func (l *Listener) IsController(p wire.Peer) bool {
	switch {
	case !l.Authenticates():
		return false
	case p.Login != nil:
		if l.login != nil && p.Mechanism == sasl.Plain &&
			(l.login.is(p.Login.Principal) || slices.Contains(l.controllers, p.Login.Principal)) {
			return true
		}
	case p.Certificate != "" && l.ofController(p.Certificate):
		return true
	}
	return l.isKnownVoter(p)
}

// User returns the name with which this node authenticates at other controllers, if it does.
func (l *Listener) User() string {
	if l.login == nil {
		return ""
	}
	return l.login.User()
}

// CheckOwnCredential returns an error if a controller with this node's settings would refuse its calls.
func (l *Listener) CheckOwnCredential() error {
	switch {
	case l.login != nil && !l.acceptsOwnLogin:
		return fmt.Errorf("the password that it sends is not the one of user_%s in its sasl.jaas.config", l.User())
	case l.TLS != nil && (l.TLS.DemandsCertificates() || l.login == nil && l.TLS.Authenticates()):
		return l.TLS.CheckAsClient()
	}
	return nil
}

// Newcomer returns this node as a caller without a cluster, like any node with an empty data directory.
func (n *Node) Newcomer() peers.Caller {
	hello := peers.Hello("", n.settings.NodeID, records.ZeroUUID.String())
	return peers.Caller{Connect: peers.Dialing(n.Dial), TLS: n.TLS, Hello: hello}
}

// Login returns the credentials of this node at other controllers. Nil: its certificate is enough.
func (l *Listener) Login() *Login { return l.login }

var errUnrecognizable = errors.New("the controllers cannot recognize each other; add " +
	"ssl.truststore.location, or let them authenticate with sasl.mechanism.controller.protocol=PLAIN")

// recognizesControllers reports whether other controllers can connect. Without authentication, any
// host can.
func (l *Listener) recognizesControllers() bool {
	return !l.Authenticates() || l.login != nil || l.TLS != nil && l.TLS.Authenticates()
}

// ofController reports whether a certificate with this principal is that of a controller. If
// controllers log in with a password, brokers often have the same certificate. Its principal then
// only counts if it is listed. With SASL the same goes for an empty subject, which some CAs give to
// everyone. It would let clients skip their login.
func (l *Listener) ofController(principal string) bool {
	if slices.Contains(l.controllers, principal) {
		return true
	}
	self, err := l.TLS.Self()
	return l.login == nil && err == nil && principal == self && (l.SASL == nil || self != nameless)
}

// nameless is the principal of a certificate with an empty subject.
const nameless = "User:"

// checkController returns an error if only controllers may do something, and the other end is none.
// Brokers and users have certificates of the same CA. While plain text is accepted, controllers
// without TLS can prove nothing.
func (l *Listener) checkController(p wire.Peer) error {
	if !l.Authenticates() || p.Controller || l.plaintext && !p.Encrypted {
		return nil
	}
	return l.errNotController(p.Principal())
}

func (l *Listener) errNotController(principal string) error {
	if principal == "" {
		return errors.New("the other end has not proved to be a controller; " +
			"give it a certificate or a PLAIN user")
	}
	key := config.ControllersKey
	if len(l.controllers) == 0 && !l.mayVote(principal) {
		key = "super.users"
	}
	return fmt.Errorf("%s is not a controller; if it should be one, add it to %s", principal, key)
}

// Dial connects to another controller. If that one has no TLS yet, it closes the connection at
// once. Each new connection tries TLS first, because the other node may have restarted with it.
func (l *Listener) Dial(ctx context.Context, addr string) (net.Conn, error) {
	if l.login == nil {
		return l.dial(ctx, addr, nil)
	}
	return l.login.Dial(func(login sasl.Login) (net.Conn, error) { return l.dial(ctx, addr, &login) })
}

func (l *Listener) dial(ctx context.Context, addr string, login *sasl.Login) (net.Conn, error) {
	conn, err := connect(ctx, addr, l.TLS, l.resolver.dial)
	if l.plaintext && wire.HungUp(err) {
		return connect(ctx, addr, nil, l.resolver.dial)
	}
	if err == nil && l.Authenticates() {
		err = l.authenticate(ctx, conn, addr, login)
		if err != nil {
			conn.Close()
			return nil, DialError(conn, err)
		}
	}
	return conn, err
}

// authenticate proves to be a controller, and checks and remembers the other end of a new
// connection. With PLAIN, the host name in its certificate is enough: no other process knows it and
// answers at this address.
func (l *Listener) authenticate(ctx context.Context, conn net.Conn, addr string, login *sasl.Login) error {
	if login != nil {
		user, err := wire.LogInAtController(ctx, conn, peers.ClientID, *login)
		if errors.Is(err, kerr.SaslAuthenticationFailed) {
			return rejected{err}
		}
		if err == nil && user != "" {
			l.voters.learn(addr, credential{principal: "User:" + user})
		}
		return err
	}
	secure, ok := conn.(*ssl.Conn)
	if !ok {
		return l.errNotController("")
	}
	if err := l.checkCertificate(secure); err != nil {
		return err
	}
	l.voters.learn(addr, ofCertificate(secure.ConnectionState().PeerCertificates[0]))
	return nil
}

// checkCertificate returns an error if the server of a connection cannot be a controller.
func (l *Listener) checkCertificate(conn *ssl.Conn) error {
	principal, err := conn.Principal()
	if err == nil && !l.ofController(principal) && !l.certificateMayVote(principal) {
		err = l.errNotController(principal)
	}
	return err
}

// rejected is a refusal of this node's password. Another attempt cannot mend it.
type rejected struct{ error }

func (r rejected) Unwrap() error { return r.error }

// Is makes a rejection an os.ErrInvalid.
func (rejected) Is(target error) bool { return target == os.ErrInvalid }

// LoginRejected tells a joining node that only this peer has refused it, and not the quorum.
func (rejected) LoginRejected() {}

// QuorumSender recognizes the other end of a connection between controllers. Tools use these
// connections too. img has the ACLs.
func (n *Node) QuorumSender(nc net.Conn, img *image.Image) raftlog.Sender {
	peer := wire.PeerOf(nc)
	host, _, _ := net.SplitHostPort(nc.RemoteAddr().String())
	from := access.Caller{Principal: peer.Principal(), Host: host, Internal: peer.Controller}
	sender := raftlog.Sender{
		Stranger: n.checkController(peer),
		Operator: from.Principal != "" && n.settings.Authorizer.Allowed(img, from, access.Alter, access.Cluster),
		Unknown:  from.Principal == "",
		Trusted:  from.Principal != "" && n.settings.Authorizer.Trusts(from),
	}
	if claim, ok := n.claim(peer); ok && sender.Stranger != nil {
		sender.Stranger = doubt{sender.Stranger, n.Listener, claim, cmp.Or(from.Principal, "the caller"), sender}
	}
	return sender
}
