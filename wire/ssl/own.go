package ssl

// This file judges this side's own certificate as a peer would. A node can then warn of a problem before its
// connections fail. Like a handshake, each exported method here first loads changed files.

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"
	"time"
)

// Self returns the principal of this side's own certificate, or an empty string without one.
func (t *TLS) Self() (string, error) {
	own := t.refreshStores().keyStore.certificate
	if own == nil {
		return "", nil
	}
	return t.settings.rules.principal(own.Leaf)
}

// Expiry returns when the first certificate in this side's own chain expires, or the zero time without
// one. That may be the certificate of a CA. Like a handshake, it first loads changed files.
func (t *TLS) Expiry() time.Time {
	stores := t.refreshStores()
	own := stores.keyStore.certificate
	trusted := stores.trustStore.trusted
	if own == nil {
		return time.Time{}
	}
	chain, err := parseChain(own)
	if err != nil {
		return own.Leaf.NotAfter
	}

	// The peers have the same trust store, so it shows whether the chain was valid up to the issuer's end.
	return chainExpiry(chain, trusted, func(issuer *x509.Certificate) bool { return trusted.validAt(issuer.NotAfter, chain) })
}

// PeerExpiry is Expiry for the chain that a peer has sent, which must not be empty. t may be nil, and need not trust the peer.
func (t *TLS) PeerExpiry(chain []*x509.Certificate) time.Time {
	var trusted *trustAnchors
	if t != nil {
		trusted = t.refreshStores().trustStore.trusted
	}

	// The trust stores of the peer's clients are unknown. They use their own copy of a root, but need each intermediate CA.
	return chainExpiry(chain, trusted, func(issuer *x509.Certificate) bool { return !isRoot(issuer) })
}

// chainExpiry returns the earliest expiry among a chain's first certificate and its issuers.
//
// An issuer that has already expired need not matter: Java accepts an expired root, and there may be another path. It counts
// only if the chain is invalid now, and isNeeded confirms that the chain depends on that issuer.
func chainExpiry(chain []*x509.Certificate, trusted *trustAnchors, isNeeded func(issuer *x509.Certificate) bool) time.Time {
	now := time.Now()
	earliest := chain[0].NotAfter
	for _, issuer := range issuersAbove(chain, trusted) {
		if !issuer.NotAfter.Before(earliest) {
			continue
		}
		expiresInFuture := now.Before(issuer.NotAfter)
		if expiresInFuture || (!trusted.validAt(now, chain) && isNeeded(issuer)) {
			earliest = issuer.NotAfter
		}
	}
	return earliest
}

// validAt reports whether a chain is valid at a time, for any usage and host.
func (a *trustAnchors) validAt(at time.Time, chain []*x509.Certificate) bool {
	return a.verifyAt(at, chain, x509.ExtKeyUsageAny, anyHostName) == nil
}

// isRoot reports whether a certificate is its own issuer.
func isRoot(c *x509.Certificate) bool { return bytes.Equal(c.RawSubject, c.RawIssuer) }

// parseChain returns the certificates that this side shows with a key. The key's own one comes first.
func parseChain(own *tls.Certificate) ([]*x509.Certificate, error) {
	return x509.ParseCertificates(slices.Concat(own.Certificate...))
}

// issuersAbove returns the issuer of a chain's first certificate, then the issuer of that one, and so on. It looks for
// them in the rest of the chain and in the trust store, which may be nil.
func issuersAbove(chain []*x509.Certificate, trusted *trustAnchors) (issuers []*x509.Certificate) {
	known := chain[1:]
	if trusted != nil {
		known = slices.Concat(known, trusted.all)
	}

	// The limit also ends the search if two CAs have issued each other's certificates.
	issuer := issuerOf(chain[0], known)
	for issuer != nil && len(issuers) < maxChainLength-1 {
		issuers = append(issuers, issuer)
		issuer = issuerOf(issuer, known)
	}
	return issuers
}

// issuerOf finds the issuer of a certificate by its name. Of several with that name it returns the one that lasts
// longest. It returns nil for a root, and if none is known.
func issuerOf(c *x509.Certificate, known []*x509.Certificate) (issuer *x509.Certificate) {
	if isRoot(c) {
		return nil
	}

	for _, candidate := range known {
		if !bytes.Equal(candidate.RawSubject, c.RawIssuer) {
			continue
		}
		if issuer == nil || candidate.NotAfter.After(issuer.NotAfter) {
			issuer = candidate
		}
	}
	return issuer
}

// CheckAsClient returns an error if this server would refuse each of its own certificates from a client. With a
// certificate for servers only, a node can be called by others with the same settings, but cannot call them.
func (t *TLS) CheckAsClient() error {
	stores := t.refreshStores()
	keys := stores.keyStore.keys
	if keys == nil {
		return nil
	}

	for i := range keys.all {
		if stores.trustStore.accepts(&keys.all[i], x509.ExtKeyUsageClientAuth) {
			return nil
		}
	}
	reason := stores.trustStore.verifyOwn(&keys.all[0], x509.ExtKeyUsageClientAuth)
	return fmt.Errorf("the node's own trust store refuses its certificate for client authentication: %w", reason)
}

// IsValidFor reports whether a client with these settings would accept the names in one of this side's own
// certificates for a host.
func (t *TLS) IsValidFor(host string) bool {
	keys := t.refreshStores().keyStore.keys
	if keys == nil {
		return false
	}
	return t.AcceptsAnyHost() || slices.ContainsFunc(keys.all, func(own tls.Certificate) bool {
		return own.Leaf.VerifyHostname(host) == nil || namesHost(own.Leaf, host)
	})
}

// Refusal returns why the changed files of the stores are not in use, or an empty string if none is refused.
func (t *TLS) Refusal() string {
	t.refreshStores()

	t.mu.Lock()
	defer t.mu.Unlock()
	return t.refusal
}
