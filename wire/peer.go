package wire

// This file describes who is at the other end of a connection. The Mux fills that in while it does the TLS
// handshake and any SASL exchange after LoginMagic. The servers of all protocols read it with PeerOf.

import (
	"crypto/x509"
	"net"

	"yakt/wire/sasl"
)

// Peer is the other end of a connection, with what it has proved before the first request. It is
// the same for all protocols of a Mux. Each of them derives its own view: a Caller for Kafka's
// protocol, httpapi.Sender for HTTP, and raftlog.Sender for raft.
type Peer struct {
	// Listener is the name of this node's listener that has accepted the connection.
	Listener string
	// Encrypted is set if the connection has TLS.
	Encrypted bool
	// Certificate is the principal of the peer's certificate. It is empty without a valid one.
	Certificate string
	// Login is the identity that the peer has proved with SASL after LoginMagic, or nil.
	Login *sasl.Identity
	// Mechanism is the SASL mechanism of Login.
	Mechanism string
	// Controller is set if MuxConfig.Controller has recognized the peer as another controller.
	Controller bool
	// Leaf is the certificate whose key the peer has, or nil. With SASL it may be invalid.
	Leaf *x509.Certificate

	// saslServer checks the peer's credentials. It is nil if the connection needs no SASL.
	saslServer *sasl.Server
	// network is the peer's host, see NetworkOf.
	network string
	// networkTrusted is set if passwords need no encryption: the peer is on this machine, or
	// MuxConfig.Cleartext is set.
	networkTrusted bool
	// allowPlain is set if the peer may use the mechanism PLAIN in any case, see MuxConfig.CleartextPlain.
	allowPlain bool
	// nodeUser is MuxConfig.User: the name of this node, not of the peer.
	nodeUser string
}

// newPeer returns a client that has not proved anything yet.
func (m *Mux) newPeer(from net.Addr) Peer {
	tcp, isTCP := from.(*net.TCPAddr)
	onThisMachine := isTCP && tcp.IP.IsLoopback()
	return Peer{
		Listener:       m.config.Name,
		saslServer:     m.config.SASL,
		network:        NetworkOf(from),
		networkTrusted: m.config.Cleartext || onThisMachine,
		allowPlain:     m.config.CleartextPlain,
		nodeUser:       m.config.User,
	}
}

// PeerOf returns the other end of a connection that a Mux has accepted. For any other connection, it returns
// a peer of the default listener that has proved nothing.
func PeerOf(nc net.Conn) Peer {
	fromMux := muxConnOf(nc)
	if fromMux == nil {
		return Peer{Listener: defaultListener}
	}
	return fromMux.peer
}

// Cleartext reports whether others could read a password on the connection. The passwords of HTTP
// are then refused, and so is PLAIN without MuxConfig.CleartextPlain.
func (p Peer) Cleartext() bool { return !p.Encrypted && !p.networkTrusted }

// Principal returns the authenticated principal, or Anonymous. It is empty if the client still has
// to authenticate. On a listener with SASL, a certificate only counts for controllers.
func (p Peer) Principal() string {
	needsLogin := p.saslServer != nil && !p.Controller
	switch {
	case p.Login != nil:
		return p.Login.Principal
	case needsLogin:
		return ""
	case p.Certificate != "":
		return p.Certificate
	default:
		return Anonymous
	}
}
