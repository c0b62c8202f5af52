package security

// This file decides whether the other end of a connection is a controller. Only controllers may vote, join the quorum
// or send entries. A voter can write any record, so a controller needs no ACL either.
//
// On a listener with authentication, a peer is a controller if it meets both of these conditions
// (docs/design/raft-quorum.md#who-counts-as-a-controller):
//
//  1. It is authorized: yakt.controller.principals lists its principal, or its login may do everything anyway. So being a
//     controller gives nobody rights that the settings do not give them. An ACL does not count, because the ACLs are in
//     the log, and a quorum that depended on one could be lost for good.
//  2. It is identified as a controller: it is listed, has this node's own credential, or answers at a controller's address
//     (voters.go). That keeps out the brokers and administrators among the super users.
//
// The credential must be a certificate, or a password of PLAIN, which is in the files of the controllers. The other
// mechanisms check the users of the cluster, and an administrator of those must not be able to change the quorum.
//
// hosts.go has the rule for connections without authentication.

import (
	"errors"
	"fmt"
	"net"
	"slices"

	"yakt/cmd/internal/config"
	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/raftlog"
	"yakt/raftlog/link"
	"yakt/wire"
	"yakt/wire/sasl"
)

// IsController reports whether the other end of a connection has proved to be a controller. Without authentication,
// nobody has. If the peer has logged in, only that login counts, and not its certificate.
func (l *Listener) IsController(p wire.Peer) bool {
	if p.Login == nil && l.TLS != nil && l.TLS.IsPinned(p.Leaf) {
		return true // It has the key of owner.go.
	}

	c, authorized := l.authorizedCredential(p)
	if !authorized {
		return false
	}
	return l.isIdentifiedAnywhere(c) || (l.addressCounts(c) && l.voters.knows(c))
}

// authorizedCredential returns the credential of a peer, and whether that is authorized to be a controller's.
func (l *Listener) authorizedCredential(p wire.Peer) (c credential, authorized bool) {
	switch {
	case p.Login != nil && l.login != nil && p.Mechanism == sasl.Plain:
		c = credential{principal: p.Login.Principal}
	case p.Login == nil && p.Certificate != "":
		c = credential{principal: p.Certificate, certificate: p.Leaf}
	default:
		return credential{}, false
	}
	return c, l.isAuthorized(c)
}

// isAuthorized reports whether the settings let the owner of a credential do everything.
func (l *Listener) isAuthorized(c credential) bool {
	if l.isListed(c.principal) {
		return true
	}

	// Where SASL is demanded, a certificate is no login. Brokers often have the controllers' key store there.
	if c.isCertificate() && l.SASL != nil {
		return false
	}
	return l.authorizer.Trusts(access.Caller{Principal: c.principal})
}

// isListed reports whether yakt.controller.principals has a principal.
func (l *Listener) isListed(principal string) bool {
	return slices.Contains(l.listedPrincipals, principal)
}

// isIdentifiedAnywhere reports whether an authorized credential is a controller's, wherever it answers.
func (l *Listener) isIdentifiedAnywhere(c credential) bool {
	if !c.isCertificate() {
		return l.isListed(c.principal) || c.principal == "User:"+l.login.User()
	}

	// A mapping rule can give the listed name to every application.
	if l.isListed(c.principal) && !l.TLS.NamesNobody(c.certificate) {
		return true
	}
	return l.login == nil && l.TLS.IsLikeOwn(c.certificate)
}

// addressCounts reports whether an authorized credential is a controller's if it answers at a controller's address.
func (l *Listener) addressCounts(c credential) bool {
	hasList := len(l.listedPrincipals) > 0
	if !c.isCertificate() {
		return !hasList
	}

	// If controllers log in with PLAIN, certificates only encrypt.
	if l.login != nil {
		return false
	}
	own, _ := l.TLS.Self() // It is empty after an error.
	return !hasList || l.isListed(c.principal) || c.principal == own
}

// notControllerError returns the error for a peer that is no controller, with the setting that would make it one.
func (l *Listener) notControllerError(c credential) error {
	if c.principal == "" {
		return errors.New("the peer has not authenticated as a controller; configure a client certificate or a SASL PLAIN user on it")
	}

	key := config.ControllersKey
	superUserIsEnough := len(l.listedPrincipals) == 0 && (!c.isCertificate() || l.SASL == nil)
	if superUserIsEnough && !l.isAuthorized(c) {
		key = "super.users"
	}
	return fmt.Errorf("%s is not a controller; if it should be one, add it to %s", c.principal, key)
}

// QuorumSender decides what the other end of an accepted connection may do in the protocol between controllers. Tools
// use that protocol too, for example to transfer leadership. img has the ACLs.
func (n *Node) QuorumSender(conn net.Conn, img *image.Image) raftlog.Sender {
	peer := wire.PeerOf(conn)
	caller := access.Caller{Principal: peer.Principal(), Host: remoteHost(conn), Internal: peer.Controller}
	hasPrincipal := caller.Principal != ""

	sender := raftlog.Sender{
		Operator: hasPrincipal && n.authorizer.Allowed(img, caller, access.Alter, access.Cluster),
		Unknown:  !hasPrincipal,
		Trusted:  hasPrincipal && n.authorizer.Trusts(caller),
	}
	switch {
	case peer.Controller:
		return sender
	case n.lacksAuthentication(peer.Encrypted):
		return n.judgeByHost(sender, caller, img)
	}

	c, authorized := n.authorizedCredential(peer)
	if c.principal == "" {
		c.principal = caller.Principal
	}
	sender.Stranger = n.notControllerError(c)

	// A refused peer may be a controller whose credential this node has not seen yet.
	if authorized && n.addressCounts(c) {
		sender.Stranger = &link.Doubt{Refusal: sender.Stranger, Resolve: func() raftlog.Sender { return n.searchAddresses(c, sender) }}
	}
	return sender
}

// lacksAuthentication reports whether controllers can prove nothing on a connection. While a cluster turns on TLS, that
// holds for those that lack it, and they must stay in the quorum.
func (l *Listener) lacksAuthentication(encrypted bool) bool {
	return !l.Authenticates() || (l.acceptsPlaintext && !encrypted)
}

// remoteHost returns the IP address of the other end of a connection.
func remoteHost(conn net.Conn) string {
	host, _, _ := net.SplitHostPort(conn.RemoteAddr().String())
	return host
}

// User returns the name with which this node logs in at other controllers, or "" if it does not log in.
func (l *Listener) User() string {
	if l.login == nil {
		return ""
	}
	return l.login.User()
}
