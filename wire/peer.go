package wire

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"

	"yakt/wire/internal/connlimit"
	"yakt/wire/sasl"
	"yakt/wire/shares"
	"yakt/wire/ssl"
)

// With TLS, the Mux does the handshake before it reads the first bytes. Both together have one
// deadline. Until then, a connection is one of those that have not sent anything.
//
// A connection that does not begin with TLS closes without a response. Java clients would take a
// TLS alert for the length of a frame, and run out of memory.

// Peer is the other end of a connection, with what it has proved before the first request. It is
// the same for all protocols of a Mux. Each of them derives its own view: a Caller for Kafka's
// protocol, httpapi.Sender for HTTP, and raftlog.Sender for raft.
type Peer struct {
	Listener    string         // the name of this node's listener
	Encrypted   bool           // with TLS
	Certificate string         // the principal of its certificate, or empty
	Login       *sasl.Identity // by SASL, or nil
	Mechanism   string         // of Login
	Controller  bool           // it is another controller, by MuxConfig.Controller
	// Leaf is the certificate whose key it has, or nil. With SASL it may be invalid.
	Leaf *x509.Certificate

	saslServer     *sasl.Server
	network        string // of the client, see NetworkOf
	networkTrusted bool   // in the network: it is this machine, or MuxConfig.Cleartext is set
	allowPlain     bool   // it may use PLAIN in any case, see MuxConfig.CleartextPlain
	nodeUser       string // see MuxConfig.User
}

// Cleartext reports whether others could read a password on the connection. The passwords of HTTP
// are then refused, and so is PLAIN without MuxConfig.CleartextPlain.
func (p Peer) Cleartext() bool { return !p.Encrypted && !p.networkTrusted }

// newPeer returns a client that has not proved anything yet.
func (m *Mux) newPeer(from net.Addr) Peer {
	tcp, ok := from.(*net.TCPAddr)
	local := ok && tcp.IP.IsLoopback()
	return Peer{
		Listener: m.config.Name, saslServer: m.config.SASL, network: NetworkOf(from), networkTrusted: m.config.Cleartext || local,
		allowPlain: m.config.CleartextPlain, nodeUser: m.config.User,
	}
}

// Principal returns the authenticated principal, or Anonymous. It is empty if the client still has
// to authenticate. On a listener with SASL, a certificate only counts for controllers.
func (p Peer) Principal() string {
	switch {
	case p.Login != nil:
		return p.Login.Principal
	case p.saslServer != nil && !p.Controller:
		return ""
	}
	return cmp.Or(p.Certificate, Anonymous)
}

// PeerOf returns the other end of a connection that a Mux has accepted.
func PeerOf(nc net.Conn) Peer {
	if c := muxConnOf(nc); c != nil {
		return c.peer
	}
	return Peer{Listener: defaultListener}
}

// muxConnOf returns the connection of a Mux below nc, or nil.
func muxConnOf(nc net.Conn) *muxConn {
	for {
		switch c := nc.(type) {
		case *connlimit.Conn:
			nc = c.Conn
		case *muxConn:
			return c
		default:
			return nil
		}
	}
}

// abort closes a connection at once. With TLS, a peer that reads nothing could delay Close.
func abort(nc net.Conn) {
	if c := muxConnOf(nc); c != nil {
		nc = c.raw
	}
	nc.Close()
}

// handshakeError is the reason why a connection is not secure.
type handshakeError struct{ error }

// handshake does the handshake on the connection below c, and learns the principal.
func (c *muxConn) handshake(ctx context.Context, t *ssl.TLS, processors *shares.Shares) error {
	below := &handshakeConn{
		Conn: c.raw, ctx: ctx, queue: processors, host: c.waiting.Host(), hostFloods: c.waiting.HostFloods,
	}
	// Without a cancel function, the handshake needs no second goroutine. Where ctx ends, the
	// connection closes too.
	conn, err := t.Server(context.WithoutCancel(ctx), below)
	if err == nil { // before below.end, because the check of a certificate can take long
		c.Conn, c.peer.Encrypted = conn, true
		c.peer.Certificate, err = conn.Principal()
		if chain := conn.ConnectionState().PeerCertificates; len(chain) > 0 {
			c.peer.Leaf = chain[0]
		}
	}
	below.end()
	var plain tls.RecordHeaderError
	switch {
	case errors.As(err, &plain) && isProbe(plain.RecordHeader[:]):
		return err // from `yakt quorum status`
	case errors.As(err, &plain):
		return handshakeError{fmt.Errorf("first bytes %q; this port only accepts TLS", plain.RecordHeader)}
	case errors.Is(err, io.EOF), errors.Is(err, net.ErrClosed), errors.Is(err, context.Canceled):
		return err // a port scan, or the end of this node
	case err != nil:
		return handshakeError{err}
	}
	return nil
}
