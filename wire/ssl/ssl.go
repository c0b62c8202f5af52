// Package ssl secures connections by Kafka's ssl.* properties.
//
//	ssl.go         TLS: one set of properties, for both ends of a connection
//	properties.go  the properties, and the refusal of unknown ones
//	stores.go      opens key and trust stores; internal/keystore has their formats
//	keys.go        the keys of a key store, and the choice between them
//	verify.go      checks a peer's certificate as Java does
//	reload.go      loads changed stores, unless connections would fail with them
//	own.go         what a peer would find in this side's own certificate
//	principals.go  from the subject of a certificate to a principal
//	subject.go     the text of a subject, as Java writes it
//
// It opens no connections and starts no goroutines.
package ssl

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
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
	// SASLServer accepts clients without a certificate, or with an unknown one, because they
	// authenticate afterwards. ssl.client.auth has no effect.
	SASLServer
)

// TLS secures connections by one set of properties. Any goroutine may call its methods.
type TLS struct {
	// Logger gets a line for each reload. Set it before the first connection. Nil discards.
	Logger *slog.Logger
	// HasPeers reports whether other nodes connect with stores like these. A reload then cannot
	// replace the CA in one step. Set it before the first connection. Nil means false.
	HasPeers func() bool

	side            Side
	settings        settings
	mu              sync.Mutex
	lastFileCheck   time.Time // when the files were last compared
	stores          loadedStores
	refusal         string    // of the changed files; empty: there is none
	refusalLoggedAt time.Time // when it was last logged
}

// New loads the stores that the properties name. The keys begin with "ssl.". A server needs a key
// store.
func New(properties map[string]string, side Side) (*TLS, error) {
	s, err := parseSettings(properties)
	if err != nil {
		return nil, err
	}
	if side != Client && !s.keyStore.given() {
		return nil, errors.New("ssl.keystore.location is missing; add this node's key and certificate")
	}
	// Kafka does not start with an empty location either. It must not mean the CAs of the system.
	_, named := properties["ssl.truststore.location"]
	if named && !s.trustStore.given() && side == Server && s.clientAuth != tls.NoClientCert {
		return nil, errors.New("ssl.truststore.location is missing its value; add the CA of the clients")
	}
	if side == SASLServer {
		s.clientAuth = tls.NoClientCert
		if s.trustStore.given() {
			s.clientAuth = tls.RequestClientCert
		}
	}
	s.usage = x509.ExtKeyUsageServerAuth
	if side == Client {
		s.usage = x509.ExtKeyUsageClientAuth
	}
	t := &TLS{side: side, settings: s, lastFileCheck: time.Now()}
	t.stores, err = s.load(loadedStores{})
	if err != nil {
		return nil, err
	}
	// Kafka starts with an empty trust store too, which only matters if no connection could work.
	if trusted := t.stores.trusted; trusted != nil && len(trusted.all) == 0 &&
		(side == Client || t.DemandsCertificates()) {
		return nil, trusted.problem
	}
	if _, err := t.Self(); err != nil && t.DemandsCertificates() && len(s.rules) == 0 {
		return nil, fmt.Errorf("this node's own certificate: %w", err)
	}
	return t, nil
}

// Warnings describes the parts of the properties and stores that have no effect, or another one
// than their author may expect.
func (t *TLS) Warnings() []string {
	warnings := slices.Clone(t.settings.warnings)
	authenticates := t.side == Server && t.Authenticates()
	if trusted := t.current().trusted; trusted != nil && trusted.problem != nil {
		warnings = append(warnings, trusted.problem.Error())
	} else if trusted == nil && authenticates {
		warnings = append(warnings, "ssl.client.auth accepts the certificates of all CAs of this system; "+
			"add ssl.truststore.location with the CA of the clients")
	}
	if _, err := t.Self(); err != nil && authenticates {
		warnings = append(warnings, "this node's own certificate has no principal: "+err.Error())
	}
	return warnings
}

func (t *TLS) log() *slog.Logger { return cmp.Or(t.Logger, slog.New(slog.DiscardHandler)) }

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
	rules     mappingRules
	clientCAs *trustAnchors // of a SASLServer: the CAs of clients, which the handshake does not check
}

// Principal returns the principal of the peer's certificate, or an empty string without one. For a
// SASLServer, an invalid certificate is none.
func (c *Conn) Principal() (string, error) {
	certificates := c.ConnectionState().PeerCertificates
	if len(certificates) == 0 {
		return "", nil
	}
	if c.clientCAs != nil && c.clientCAs.verify(certificates, x509.ExtKeyUsageClientAuth, "") != nil {
		return "", nil
	}
	principal, err := c.rules.principal(certificates[0])
	if c.clientCAs != nil {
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
	now := t.current()
	conn, err := t.handshake(ctx, tls.Server(accepted, t.serverConfig(now)))
	if err == nil && t.side == SASLServer {
		conn.clientCAs = now.trusted
	}
	return conn, err
}

func (t *TLS) serverConfig(now loadedStores) *tls.Config {
	config := &tls.Config{
		Certificates: now.keys.all,
		ClientCAs:    now.trusted.roots(),
		ClientAuth:   t.settings.clientAuth,
		MinVersion:   t.settings.minVersion,
		MaxVersion:   t.settings.maxVersion,
		CipherSuites: t.settings.suites,
		// A resumed session could outlive the removal of its CA. Brokers connect rarely, so that
		// they gain little from it.
		SessionTicketsDisabled: true,
	}
	if t.side == Server && t.Authenticates() {
		// Unlike the check of crypto/tls, verify limits the work and accepts what Java does.
		config.ClientAuth = tls.RequestClientCert
		if t.DemandsCertificates() {
			config.ClientAuth = tls.RequireAnyClientCert
		}
		config.VerifyConnection = func(state tls.ConnectionState) error {
			if len(state.PeerCertificates) == 0 {
				return nil
			}
			return now.trusted.verify(state.PeerCertificates, x509.ExtKeyUsageClientAuth, "")
		}
	}
	return config
}

// Client does the handshake on a connection to a host. After an error, the caller closes it.
func (t *TLS) Client(ctx context.Context, opened net.Conn, host string) (*Conn, error) {
	now := t.current()
	config := &tls.Config{
		ServerName:   host,
		MinVersion:   t.settings.minVersion,
		MaxVersion:   min(t.settings.maxVersion, t.settings.maxClientVersion),
		CipherSuites: t.settings.suites,
		GetClientCertificate: func(request *tls.CertificateRequestInfo) (*tls.Certificate, error) {
			if now.keys == nil {
				return new(tls.Certificate), nil
			}
			return now.keys.forServer(request), nil
		},
		InsecureSkipVerify: true, // VerifyConnection takes its place
		VerifyConnection: func(state tls.ConnectionState) error {
			name := host
			if t.settings.anyHost {
				name = ""
			} else if name == "" {
				return errors.New("the address has no host to compare with the certificate")
			}
			return now.trusted.verify(state.PeerCertificates, x509.ExtKeyUsageServerAuth, name)
		},
	}
	conn, err := t.handshake(ctx, tls.Client(opened, config))
	read, failed := errors.AsType[*net.OpError](err)
	reset := failed && read.Op == "read" && !read.Timeout()
	if reset || errors.Is(err, io.EOF) || errors.As(err, new(tls.RecordHeaderError)) {
		err = fmt.Errorf("no answer to the TLS handshake (%w); if that listener has no TLS, "+
			"connect with PLAINTEXT or SASL_PLAINTEXT", err)
	}
	return conn, err
}

// Self returns the principal of this side's own certificate, or an empty string without one.
func (t *TLS) Self() (string, error) {
	own := t.current().certificate
	if own == nil {
		return "", nil
	}
	return t.settings.rules.principal(own.Leaf)
}
