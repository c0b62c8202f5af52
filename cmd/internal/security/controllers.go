package security

// This file decides whether the other end of a connection is a controller. Only controllers may vote, join the quorum
// or send entries, because a voter can write any record. Being authenticated is not enough: brokers and users have
// certificates of the same CA, and may be super users too.
//
// With authentication, a peer is a controller if one of these holds (decision 21):
//
//  1. It has this node's own PLAIN user, or a certificate like this node's own.
//  2. Its principal is listed in yakt.controller.principals.
//  3. Its credential also answers at a controller's address. voters.go has that rule, and says who may use it.
//
// The principal of a certificate is not enough for the first two, because a mapping rule can give it to applications
// too. One that is empty, or that every certificate gets, makes nobody a controller.
//
// The credential must be a certificate, or a password of PLAIN, which is in the files of the controllers. The other
// mechanisms check the users of the cluster, and an administrator of those must not be able to change the quorum.

import (
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"slices"

	"yakt/cmd/internal/config"
	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/raftlog"
	"yakt/wire"
	"yakt/wire/sasl"
)

// errUnrecognizable is the error for a listener that demands authentication, but offers controllers no way to pass it.
var errUnrecognizable = errors.New("the controllers cannot authenticate each other; use SASL_SSL with ssl.truststore.location, " +
	"or set sasl.mechanism.controller.protocol=PLAIN")

// IsController reports whether the other end of a connection has proved to be a controller. Without authentication,
// nobody has. It may dial other controllers to find out, and then blocks for up to about probeTimeout.
func (l *Listener) IsController(p wire.Peer) bool {
	if !l.Authenticates() {
		return false
	}
	return l.hasControllerPrincipal(p) || l.recognizeByAddress(p)
}

// hasControllerPrincipal reports whether a peer is a controller by its credential alone. If the peer has logged
// in, only that login counts, and not its certificate.
func (l *Listener) hasControllerPrincipal(p wire.Peer) bool {
	if p.Login == nil {
		return p.Certificate != "" && l.isControllerCertificate(p.Leaf, p.Certificate)
	}

	if !l.usesControllerMechanism(p) {
		return false
	}
	return l.login.hasPrincipal(p.Login.Principal) || slices.Contains(l.listedPrincipals, p.Login.Principal)
}

// usesControllerMechanism reports whether controllers log in at each other with PLAIN, and the peer has done so too.
func (l *Listener) usesControllerMechanism(p wire.Peer) bool {
	return l.login != nil && p.Mechanism == sasl.Plain
}

// isControllerCertificate reports whether a valid certificate with a principal is a controller's, wherever it answers.
func (l *Listener) isControllerCertificate(certificate *x509.Certificate, principal string) bool {
	if slices.Contains(l.listedPrincipals, principal) && !l.TLS.NamesNobody(certificate) {
		return true
	}

	// If controllers log in with a password, brokers often have the same certificate as they do.
	return l.login == nil && l.TLS.IsLikeOwn(certificate)
}

// canAdmitControllers reports whether other controllers have a way in: by PLAIN, by certificate, or because the
// listener has no authentication and admits any host.
func (l *Listener) canAdmitControllers() bool {
	return !l.Authenticates() || l.login != nil || l.checksCertificates()
}

// checkController returns an error if a peer may not do what only controllers may.
func (l *Listener) checkController(p wire.Peer) error {
	if !l.Authenticates() || p.Controller {
		return nil
	}
	// While a cluster turns on TLS, the controllers that lack it can prove nothing, and must stay in the quorum.
	if l.acceptsPlaintext && !p.Encrypted {
		return nil
	}
	return l.notControllerError(p.Principal())
}

// notControllerError returns the error for a peer that is no controller, with the setting that would make it one. The
// principal is empty if the peer has none.
func (l *Listener) notControllerError(principal string) error {
	if principal == "" {
		return errors.New("the peer has not authenticated as a controller; configure a client certificate or a SASL PLAIN user on it")
	}

	key := config.ControllersKey
	if len(l.listedPrincipals) == 0 && !l.principalIsEligible(principal) {
		key = "super.users"
	}
	return fmt.Errorf("%s is not a controller; if it should be one, add it to %s", principal, key)
}

// QuorumSender decides what the other end of an accepted connection may do in the protocol between controllers. Tools
// use that protocol too, for example to transfer leadership. img has the ACLs.
func (n *Node) QuorumSender(conn net.Conn, img *image.Image) raftlog.Sender {
	peer := wire.PeerOf(conn)
	host, _, _ := net.SplitHostPort(conn.RemoteAddr().String())
	caller := access.Caller{Principal: peer.Principal(), Host: host, Internal: peer.Controller}

	hasPrincipal := caller.Principal != ""
	authorizer := n.settings.Authorizer

	// Stranger is why the peer is no controller, or nil if it is one. Operator says that it may alter the cluster,
	// Unknown that it has no principal, and Trusted that it needs no ACL.
	sender := raftlog.Sender{
		Stranger: n.checkController(peer),
		Operator: hasPrincipal && authorizer.Allowed(img, caller, access.Alter, access.Cluster),
		Unknown:  !hasPrincipal,
		Trusted:  hasPrincipal && authorizer.Trusts(caller),
	}

	// A refused peer may be a controller whose credential this node has not seen yet. Finding that out takes
	// connections to the others, so raftlog does it later, and only if the peer claims to be a controller.
	credential, eligible := n.eligibleCredential(peer)
	if eligible && sender.Stranger != nil {
		sender.Stranger = provisionalRefusal{
			error:      sender.Stranger,
			listener:   n.Listener,
			credential: credential,
			callerName: cmp.Or(caller.Principal, "the caller"),
			sender:     sender,
		}
	}
	return sender
}

// Login returns the credentials with which this node logs in at other controllers. It is nil if the node needs no
// login there, as when its certificate is enough.
func (l *Listener) Login() *Login { return l.login }

// User returns the name with which this node logs in at other controllers, or "" if it does not log in.
func (l *Listener) User() string {
	if l.login == nil {
		return ""
	}
	return l.login.User()
}

// CheckOwnCredential returns an error if a controller with this node's settings would refuse this node's calls.
func (l *Listener) CheckOwnCredential() error {
	if l.login != nil && !l.acceptsOwnLogin {
		return fmt.Errorf("in its sasl.jaas.config, password differs from user_%s; set both to the same value", l.User())
	}
	if l.TLS == nil {
		return nil
	}

	provesByCertificate := l.login == nil && l.TLS.Authenticates()
	if provesByCertificate || l.TLS.DemandsCertificates() {
		return l.TLS.CheckAsClient()
	}
	return nil
}
