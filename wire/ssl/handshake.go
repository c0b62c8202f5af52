package ssl

// This file does the handshakes of servers and clients. Each gets a new tls.Config, so that it uses the stores that
// were loaded last.
//
// On both sides, crypto/tls is told not to verify the peer's certificate, and trustAnchors.verify does it instead.
// Unlike crypto/tls, that limits the work that a stranger can cause, and accepts the certificates that Java accepts.
// crypto/tls still checks that the peer has the certificate's private key.

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"time"
)

// closeTimeout is how long a peer may delay the end of its connection.
const closeTimeout = 100 * time.Millisecond

// Conn is a secure connection.
type Conn struct {
	*tls.Conn
	// rules turn the peer's certificate into a principal.
	rules mappingRules
	// clientCAs is only set for a SASLServer with a trust store. Its handshake accepts any certificate, so Principal
	// has to verify that against these CAs.
	clientCAs *trustAnchors
	// verifier is the server whose handshake has verified the client's certificate. It is nil if none has.
	verifier *TLS
	// pinned is set if the client has the key that the server has pinned.
	pinned *pinnedClient
}

// RecheckClient returns an error if the server would now refuse the certificate with which the client has connected,
// as after its expiry or the removal of its CA.
func (c *Conn) RecheckClient() error {
	chain := c.ConnectionState().PeerCertificates
	if c.verifier == nil || len(chain) == 0 {
		return nil
	}
	trusted := c.verifier.refreshStores().trustStore.trusted
	return trusted.verify(chain, x509.ExtKeyUsageClientAuth, anyHostName)
}

// Principal returns the principal of the peer's certificate, or an empty string without one. For a
// SASLServer, a certificate that is invalid or gives no principal counts as none.
func (c *Conn) Principal() (string, error) {
	chain := c.ConnectionState().PeerCertificates
	if len(chain) == 0 {
		return "", nil
	}

	if c.pinned != nil {
		return c.pinned.principal, nil
	}

	verifiedInHandshake := c.clientCAs == nil
	if verifiedInHandshake {
		return c.rules.principal(chain[0])
	}

	// Neither failure is an error, because the client can still log in by SASL.
	if err := c.clientCAs.verify(chain, x509.ExtKeyUsageClientAuth, anyHostName); err != nil {
		return "", nil
	}
	principal, _ := c.rules.principal(chain[0]) // It is empty after an error.
	return principal, nil
}

// Close implements net.Conn. crypto/tls alone could wait five seconds to send its last message to a peer that reads
// nothing. Closing the underlying connection ends that wait.
func (c *Conn) Close() error {
	underlying := c.NetConn()
	timer := time.AfterFunc(closeTimeout, func() { underlying.Close() })
	defer timer.Stop()
	return c.Conn.Close()
}

// handshake runs the handshake of either side.
func (t *TLS) handshake(ctx context.Context, conn *tls.Conn) (*Conn, error) {
	if err := conn.HandshakeContext(ctx); err != nil {
		return nil, err
	}
	return &Conn{Conn: conn, rules: t.settings.rules}, nil
}

// Server does the handshake on an accepted connection. After an error, the caller closes it. If the
// first bytes are not TLS, the error is a tls.RecordHeaderError, and the peer gets no alert.
func (t *TLS) Server(ctx context.Context, accepted net.Conn) (*Conn, error) {
	stores := t.refreshStores()
	config := t.serverConfig(stores)
	conn, err := t.handshake(ctx, tls.Server(accepted, config))
	if err != nil {
		return nil, err
	}

	if chain := conn.ConnectionState().PeerCertificates; len(chain) > 0 && t.IsPinned(chain[0]) {
		conn.pinned = t.pinned.Load()
		return conn, nil
	}
	if t.side == SASLServer {
		conn.clientCAs = stores.trustStore.trusted
	}
	if t.verifiesClients() {
		conn.verifier = t
	}
	return conn, nil
}

// serverConfig returns the configuration for one accepted connection.
func (t *TLS) serverConfig(stores loadedStores) *tls.Config {
	trusted := stores.trustStore.trusted
	config := &tls.Config{
		Certificates: stores.keyStore.keys.all,
		ClientCAs:    trusted.roots(),
		ClientAuth:   t.settings.clientAuth,
		MinVersion:   t.settings.minVersion,
		MaxVersion:   t.settings.maxVersion,
		CipherSuites: t.settings.suites,
		// A resumed session could outlive the removal of its CA. Brokers connect rarely, so that
		// they gain little from it.
		SessionTicketsDisabled: true,
	}
	if !t.verifiesClients() {
		return config
	}

	// In these two modes crypto/tls only asks for the certificate. VerifyConnection checks it.
	config.ClientAuth = tls.RequestClientCert
	if t.DemandsCertificates() {
		config.ClientAuth = tls.RequireAnyClientCert
	}
	config.VerifyConnection = func(state tls.ConnectionState) error {
		if len(state.PeerCertificates) == 0 {
			return nil // If a certificate is required, crypto/tls has refused this client already.
		}
		if t.IsPinned(state.PeerCertificates[0]) {
			return nil
		}
		return trusted.verify(state.PeerCertificates, x509.ExtKeyUsageClientAuth, anyHostName)
	}
	return config
}

// ErrNoHandshake is wrapped by the error of a client whose server has closed the connection, or answered without TLS.
var ErrNoHandshake = errors.New("no answer to the TLS handshake")

// Client does the handshake on a connection to a host. After an error, the caller closes it.
func (t *TLS) Client(ctx context.Context, opened net.Conn, host string) (*Conn, error) {
	stores := t.refreshStores()
	config := t.clientConfig(stores, host)
	conn, err := t.handshake(ctx, tls.Client(opened, config))
	if suggestsPlaintextServer(err) {
		err = fmt.Errorf("%w (%w); if that listener has no TLS, connect with PLAINTEXT or SASL_PLAINTEXT", ErrNoHandshake, err)
	}
	return conn, err
}

// clientConfig returns the configuration for one connection to a host.
func (t *TLS) clientConfig(stores loadedStores, host string) *tls.Config {
	keys := stores.keyStore.keys
	trusted := stores.trustStore.trusted

	chooseCertificate := func(request *tls.CertificateRequestInfo) (*tls.Certificate, error) {
		if t.presented != nil {
			return t.presented, nil
		}
		if keys == nil {
			return new(tls.Certificate), nil // An empty one makes crypto/tls send none.
		}
		return keys.forServer(request), nil
	}

	verifyServer := func(state tls.ConnectionState) error {
		if t.settings.anyHost {
			return trusted.verify(state.PeerCertificates, x509.ExtKeyUsageServerAuth, anyHostName)
		}
		// An empty host is the same as anyHostName, and would turn the check of the name off.
		if host == "" {
			return errors.New("the address has no host to compare with the certificate")
		}
		return trusted.verify(state.PeerCertificates, x509.ExtKeyUsageServerAuth, host)
	}

	return &tls.Config{
		ServerName:           host,
		MinVersion:           t.settings.minVersion,
		MaxVersion:           min(t.settings.maxVersion, t.settings.maxClientVersion),
		CipherSuites:         t.settings.suites,
		GetClientCertificate: chooseCertificate,
		InsecureSkipVerify:   true, // VerifyConnection takes the place of the skipped check.
		VerifyConnection:     verifyServer,
	}
}

// suggestsPlaintextServer reports whether a client's handshake has failed as it does at a listener without TLS. Such a
// listener resets the connection, closes it, or answers with something else than TLS.
func suggestsPlaintextServer(err error) bool {
	opErr, isOpErr := errors.AsType[*net.OpError](err)
	reset := isOpErr && opErr.Op == "read" && !opErr.Timeout()
	closed := errors.Is(err, io.EOF)
	notTLS := errors.As(err, new(tls.RecordHeaderError))
	return reset || closed || notTLS
}
