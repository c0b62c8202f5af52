// Package ssl secures connections by Kafka's ssl.* properties.
//
//	ssl.go         TLS: one set of properties, for both ends of a connection
//	properties.go  the properties, and the refusal of unknown ones
//	stores.go      reads key and trust stores: PEM, PKCS12 and JKS
//	reload.go      loads changed stores, unless connections would fail with them
//	principals.go  from the subject of a certificate to a principal
//	subject.go     the text of a subject, as Java writes it
//
// It opens no connections and starts no goroutines.
package ssl

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"time"
)

// closeTimeout is how long a peer may delay the end of its connection.
const closeTimeout = 100 * time.Millisecond

// Side is the end of the connections that a TLS secures.
type Side int

// Sides.
const (
	Client Side = iota
	Server
	// SASLServer accepts clients without a certificate, or with an unknown one, because they log in
	// afterwards. ssl.client.auth has no effect.
	SASLServer
)

// TLS secures connections by one set of properties. Any goroutine may call its methods.
type TLS struct {
	// Logger gets a line for each reload. Set it before the first connection. Nil discards.
	Logger *slog.Logger
	// HasPeers reports whether other nodes connect with stores like these. A reload then cannot
	// replace the CA in one step. Set it before the first connection. Nil means false.
	HasPeers func() bool

	side     Side
	settings settings
	mu       sync.Mutex
	checked  time.Time // when the files were last compared
	stores   stores
	refusal  string    // of the changed files; empty: there is none
	warned   time.Time // when it was last logged
}

// New loads the stores that the properties name. The keys begin with "ssl.". A server needs a key
// store, and a trust store if it asks clients for certificates.
func New(properties map[string]string, side Side) (*TLS, error) {
	s, err := parse(properties)
	if err != nil {
		return nil, err
	}
	if side != Client && !s.keys.given() {
		return nil, errors.New("ssl.keystore.location is missing; add this node's key and certificate")
	}
	authenticates := side == Server && s.clientAuth != tls.NoClientCert
	if authenticates && !s.trust.given() {
		return nil, errors.New("ssl.client.auth needs ssl.truststore.location; add the CA of the clients")
	}
	if side == SASLServer {
		s.clientAuth = tls.NoClientCert
		if s.trust.given() {
			s.clientAuth = tls.RequestClientCert
		}
	}
	t := &TLS{side: side, settings: s, checked: time.Now()}
	t.stores, err = s.load(stores{})
	if err != nil {
		return nil, err
	}
	if authenticates {
		if _, err := t.Self(); err != nil {
			return nil, fmt.Errorf("this node's own certificate: %w", err)
		}
	}
	return t, nil
}

func (t *TLS) log() *slog.Logger {
	if t.Logger == nil {
		return slog.New(slog.DiscardHandler)
	}
	return t.Logger
}

// Authenticates reports whether the server recognizes clients by their certificates.
func (t *TLS) Authenticates() bool { return t.settings.clientAuth != tls.NoClientCert }

// DemandsCertificates reports whether clients cannot connect without a certificate.
func (t *TLS) DemandsCertificates() bool {
	return t.settings.clientAuth == tls.RequireAndVerifyClientCert
}

// AcceptsAnyHost reports whether a server's certificate may have any name.
func (t *TLS) AcceptsAnyHost() bool { return t.settings.anyHost }

// Conn is a secure connection.
type Conn struct {
	*tls.Conn
	rules   rules
	clients *x509.CertPool // of a SASLServer: the CAs of clients, which the handshake does not check
}

// Principal returns the principal of the peer's certificate, or an empty string without one. For a
// SASLServer, an invalid certificate is none.
func (c *Conn) Principal() (string, error) {
	certificates := c.ConnectionState().PeerCertificates
	if len(certificates) == 0 {
		return "", nil
	}
	if c.clients != nil && verifyChain(certificates, c.clients, x509.ExtKeyUsageClientAuth) != nil {
		return "", nil
	}
	principal, err := c.rules.principal(certificates[0])
	if c.clients != nil {
		err = nil
	}
	return principal, err
}

// Close implements net.Conn. crypto/tls alone could wait five seconds for a peer that reads
// nothing.
func (c *Conn) Close() error {
	below := c.NetConn()
	defer time.AfterFunc(closeTimeout, func() { below.Close() }).Stop()
	return c.Conn.Close()
}

func (t *TLS) handshake(ctx context.Context, conn *tls.Conn) (*Conn, error) {
	if err := conn.HandshakeContext(ctx); err != nil {
		return nil, err
	}
	return &Conn{Conn: conn, rules: t.settings.rules}, nil
}

// Server does the handshake on an accepted connection. After an error, the caller closes it. If the
// first bytes are not TLS, the error is a tls.RecordHeaderError, and the peer gets no alert.
func (t *TLS) Server(ctx context.Context, accepted net.Conn) (*Conn, error) {
	config := t.serverConfig()
	conn, err := t.handshake(ctx, tls.Server(accepted, config))
	if err == nil && t.side == SASLServer {
		conn.clients = config.ClientCAs
	}
	return conn, err
}

func (t *TLS) serverConfig() *tls.Config {
	now := t.current()
	config := &tls.Config{
		Certificates: []tls.Certificate{*now.certificate},
		ClientCAs:    now.trusted,
		ClientAuth:   t.settings.clientAuth,
		MinVersion:   t.settings.minVersion,
		MaxVersion:   t.settings.maxVersion,
		CipherSuites: t.settings.suites,
		// A resumed session could outlive the removal of its CA. Brokers connect rarely, so that
		// they gain little from it.
		SessionTicketsDisabled: true,
	}
	if t.side == Server && t.Authenticates() {
		// verifyChain limits the work, unlike the check of crypto/tls.
		config.ClientAuth = tls.RequestClientCert
		if t.DemandsCertificates() {
			config.ClientAuth = tls.RequireAnyClientCert
		}
		config.VerifyConnection = func(state tls.ConnectionState) error {
			if len(state.PeerCertificates) == 0 {
				return nil
			}
			return verifyChain(state.PeerCertificates, now.trusted, x509.ExtKeyUsageClientAuth)
		}
	}
	return config
}

// Client does the handshake on a connection to a host. After an error, the caller closes it.
func (t *TLS) Client(ctx context.Context, opened net.Conn, host string) (*Conn, error) {
	now := t.current()
	config := &tls.Config{
		ServerName:   host,
		RootCAs:      now.trusted,
		MinVersion:   t.settings.minVersion,
		MaxVersion:   min(t.settings.maxVersion, t.settings.maxClientVersion),
		CipherSuites: t.settings.suites,
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			if now.certificate == nil {
				return new(tls.Certificate), nil
			}
			return now.certificate, nil // even if the server does not know its CA, for a clear error
		},
	}
	if t.settings.anyHost {
		config.InsecureSkipVerify = true // VerifyConnection checks all but the name
		config.VerifyConnection = func(state tls.ConnectionState) error {
			return verifyChain(state.PeerCertificates, now.trusted, x509.ExtKeyUsageServerAuth)
		}
	}
	return t.handshake(ctx, tls.Client(opened, config))
}

// maxChain limits the certificates from a peer. A hundred of them could take half a second to
// check. Java accepts 8 to 10.
const maxChain = 10

// verifyChain checks a certificate without its name.
func verifyChain(chain []*x509.Certificate, trusted *x509.CertPool, usage x509.ExtKeyUsage) error {
	return verifyChainAt(time.Now(), chain, trusted, usage)
}

func verifyChainAt(at time.Time, chain []*x509.Certificate, trusted *x509.CertPool, usage x509.ExtKeyUsage) error {
	if len(chain) > maxChain {
		return fmt.Errorf("the peer sent %d certificates; at most %d are allowed", len(chain), maxChain)
	}
	options := x509.VerifyOptions{
		Roots: trusted, Intermediates: x509.NewCertPool(), KeyUsages: []x509.ExtKeyUsage{usage}, CurrentTime: at,
	}
	for _, c := range chain[1:] {
		options.Intermediates.AddCert(c)
	}
	_, err := chain[0].Verify(options)
	return err
}

// Expiry returns when this side's own certificate expires, or the zero time without one. Like a
// handshake, it first loads changed files.
func (t *TLS) Expiry() time.Time {
	own := t.current().certificate
	if own == nil {
		return time.Time{}
	}
	return own.Leaf.NotAfter
}

// Self returns the principal of this side's own certificate, or an empty string without one.
func (t *TLS) Self() (string, error) {
	own := t.current().certificate
	if own == nil {
		return "", nil
	}
	return t.settings.rules.principal(own.Leaf)
}
