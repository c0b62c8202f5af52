// Package ssl secures connections by Kafka's ssl.* properties. These name a key store, which has this side's private
// key and certificate, and a trust store, which has the CAs whose certificates it accepts from others.
//
//	ssl.go         TLS: one set of properties, for both ends of a connection
//	handshake.go   the handshakes of servers and clients, and the connections that they give
//	properties.go  the properties, and the refusal of unknown ones
//	offer.go       the protocols and cipher suites that they allow
//	stores.go      opens key and trust stores; internal/keystore has their formats
//	keys.go        the keys of a key store, and the choice between them
//	verify.go      checks a peer's certificate as Java does
//	reload.go      loads changed stores, unless connections would fail with them
//	own.go         what a peer would find in this side's own certificate
//	principals.go  from the subject of a certificate to a principal
//	owners.go      what a principal proves about the owner of a certificate
//	subject.go     the text of a subject, as Java writes it
//
// It opens no connections and starts no goroutines.
package ssl

// This file turns the properties into a TLS, and says at the start what is wrong with them. A flaw with which Kafka's
// SslFactory starts is usually only a warning here too.

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Side is the end of the connections that a TLS secures.
type Side int

const (
	// Client opens connections.
	Client Side = iota
	// Server accepts connections. ssl.client.auth says whether its clients need a certificate.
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

	side Side
	// settings are the parsed properties. They never change after New.
	settings settings
	// pinned is the client that a server accepts by its key, or nil.
	pinned atomic.Pointer[pinnedClient]
	// presented is the certificate that a client shows in the place of its key store's, or nil.
	presented *tls.Certificate

	// mu guards the fields below.
	mu sync.Mutex
	// lastFileCheck is when the files of the stores were last checked for changes.
	lastFileCheck time.Time
	// stores has the keys and CAs for new connections.
	stores loadedStores
	// refusal says why changed files are not in use. It is empty if none is refused.
	refusal string
	// refusalLoggedAt is when a refusal was last logged.
	refusalLoggedAt time.Time
}

// New loads the stores that the properties name. The keys begin with "ssl.". A server needs a key
// store.
func New(properties map[string]string, side Side) (*TLS, error) {
	parsed, err := parseSettings(properties)
	if err != nil {
		return nil, err
	}
	if err := parsed.checkRequiredStores(properties, side); err != nil {
		return nil, err
	}
	parsed.applySide(side)

	t := &TLS{side: side, settings: parsed, lastFileCheck: time.Now()}
	t.stores, err = parsed.load(loadedStores{})
	if err != nil {
		return nil, err
	}
	if err := t.checkUsable(); err != nil {
		return nil, err
	}
	return t, nil
}

// checkRequiredStores returns an error if the properties lack a store that this side needs.
func (s *settings) checkRequiredStores(properties map[string]string, side Side) error {
	if side != Client && !s.keyStore.given() {
		return errors.New("ssl.keystore.location is missing; add this node's key and certificate")
	}

	// An empty location, as from an unset variable in a template, must not mean the CAs of the system. That would open
	// the port to the customers of every public CA. Kafka does not start with it either.
	_, hasLocationKey := properties["ssl.truststore.location"]
	locationIsEmpty := hasLocationKey && !s.trustStore.given()
	verifiesClients := side == Server && s.clientAuth != tls.NoClientCert
	if locationIsEmpty && verifiesClients {
		return errors.New("ssl.truststore.location is missing its value; add the CA of the clients")
	}
	return nil
}

// applySide completes the settings that depend on the side.
func (s *settings) applySide(side Side) {
	// A server with SASL never needs a certificate from a client. If it has a trust store it asks for one, because a
	// controller may identify itself that way.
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
}

// checkUsable returns an error if no connection could work with the stores that New has loaded. Lesser flaws are left
// to Warnings.
func (t *TLS) checkUsable() error {
	// Kafka starts with an empty trust store too. It only matters if each connection needs a trusted certificate.
	trusted := t.stores.trustStore.trusted
	trustsNobody := trusted != nil && len(trusted.all) == 0
	verifiesEachPeer := t.side == Client || t.DemandsCertificates()
	if trustsNobody && verifiesEachPeer {
		return trusted.problem
	}

	// With an empty list of mapping rules, no certificate gives a principal. This node's own one shows that.
	_, err := t.Self()
	if err != nil && t.DemandsCertificates() && len(t.settings.rules) == 0 {
		return fmt.Errorf("this node's own certificate: %w", err)
	}
	return nil
}

// Warnings describes the parts of the properties and stores that have no effect, or another one
// than their author may expect.
func (t *TLS) Warnings() []string {
	warnings := slices.Clone(t.settings.warnings)

	trusted := t.refreshStores().trustStore.trusted
	switch {
	case trusted != nil && trusted.problem != nil:
		warnings = append(warnings, trusted.problem.Error())
	case trusted == nil && t.verifiesClients():
		warnings = append(warnings, "ssl.client.auth accepts client certificates from all CAs that the operating system trusts; "+
			"add ssl.truststore.location with the CA of the clients")
	}

	if !t.verifiesClients() {
		return warnings
	}
	principal, err := t.Self()
	switch {
	case err != nil:
		warnings = append(warnings, "this node's own certificate has no principal: "+err.Error())
	case t.NamesNobody(t.refreshStores().keyStore.certificate.Leaf):
		warnings = append(warnings, fmt.Sprintf("this node's own certificate has the principal %q, which other certificates also map to, "+
			"so ACLs cannot tell them apart; check its subject and ssl.principal.mapping.rules", principal))
	}
	return warnings
}

// log returns the Logger, or one that discards.
func (t *TLS) log() *slog.Logger {
	if t.Logger == nil {
		return slog.New(slog.DiscardHandler)
	}
	return t.Logger
}

// Authenticates reports whether the server recognizes clients by their certificates.
func (t *TLS) Authenticates() bool { return t.settings.clientAuth != tls.NoClientCert }

// verifiesClients reports whether the handshake fails for a client with an invalid certificate. That is never so for a
// SASLServer, which ignores such a certificate.
func (t *TLS) verifiesClients() bool { return t.side == Server && t.Authenticates() }

// DemandsCertificates reports whether clients cannot connect without a certificate.
func (t *TLS) DemandsCertificates() bool {
	return t.settings.clientAuth == tls.RequireAndVerifyClientCert
}

// AcceptsAnyHost reports whether a server's certificate may have any name.
func (t *TLS) AcceptsAnyHost() bool { return t.settings.anyHost }
