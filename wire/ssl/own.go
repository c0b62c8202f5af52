package ssl

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"
	"time"
)

// Expiry returns when the first certificate in this side's own chain expires, or the zero time without
// one. Like a handshake, it first loads changed files.
func (t *TLS) Expiry() time.Time {
	s, now := t.current(), time.Now()
	if s.certificate == nil {
		return time.Time{}
	}
	earliest := s.certificate.Leaf.NotAfter
	chain, err := x509.ParseCertificates(slices.Concat(s.certificate.Certificate...))
	if err != nil {
		return earliest
	}
	known := chain[1:]
	if s.trusted != nil {
		known = slices.Concat(known, s.trusted.all)
	}
	valid := func(at time.Time) bool { return s.trusted.verifyAt(at, chain, x509.ExtKeyUsageAny, "") == nil }
	for c, n := issuerOf(chain[0], known), 1; c != nil && n < maxChainLength; c, n = issuerOf(c, known), n+1 {
		// An expired issuer need not matter: Java accepts an expired root, and there may be another path.
		if c.NotAfter.Before(earliest) && (now.Before(c.NotAfter) || !valid(now) && valid(c.NotAfter)) {
			earliest = c.NotAfter
		}
	}
	return earliest
}

// issuerOf returns the issuer of a certificate that lasts longest. It returns nil for a root.
func issuerOf(c *x509.Certificate, known []*x509.Certificate) (issuer *x509.Certificate) {
	for _, k := range known {
		if bytes.Equal(k.RawSubject, c.RawIssuer) && !bytes.Equal(c.RawSubject, c.RawIssuer) &&
			(issuer == nil || k.NotAfter.After(issuer.NotAfter)) {
			issuer = k
		}
	}
	return issuer
}

// CheckAsClient returns an error if this server would refuse each of its own certificates from a client.
func (t *TLS) CheckAsClient() error {
	s := t.current()
	accept := func(c tls.Certificate) error { return s.verifyOwn(&c, x509.ExtKeyUsageClientAuth) }
	if s.keys == nil || slices.ContainsFunc(s.keys.all, func(c tls.Certificate) bool { return accept(c) == nil }) {
		return nil
	}
	return fmt.Errorf("its own trust store refuses its certificate as that of a client: %w", accept(s.keys.all[0]))
}

// Refusal returns why the changed files of the stores are not in use, or nothing.
func (t *TLS) Refusal() string {
	t.current()
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.refusal
}
