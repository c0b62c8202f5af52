package ssl

import (
	"bytes"
	"cmp"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf16"

	"yakt/wire/ssl/internal/keystore"
)

// keyRing has the keys of a key store, each with its chain. The first one is the usual choice.
type keyRing struct{ all []tls.Certificate }

// readKeys reads a key store for one side of connections.
func (s *storeConfig) readKeys(usage x509.ExtKeyUsage) (*keyRing, error) {
	entries, err := s.readEntries()
	if err != nil {
		return nil, s.wrap(err)
	}
	if s.kind == kindPEM && len(entries.Keys) > 1 { // nothing tells which certificates belong to which key
		entries.Keys = entries.Keys[len(entries.Keys)-1:]
	}
	slices.SortStableFunc(entries.Keys, func(a, b keystore.Key) int { return hashMapBucket(a.Alias) - hashMapBucket(b.Alias) })
	ring, unusable := new(keyRing), errors.New("the store has no private key; add it")
	if entries.Locked {
		unusable = fmt.Errorf("the store is encrypted; add %s.password", s.name)
		entries.Keys = nil
	}
	for _, entry := range entries.Keys {
		certificate, err := s.openKey(entry, entries)
		if err != nil {
			unusable = err
			continue
		}
		ring.all = append(ring.all, certificate)
	}
	if len(ring.all) == 0 {
		return nil, s.wrap(unusable)
	}
	// Java prefers elliptic curves too.
	rank := func(c tls.Certificate) (n int) {
		for _, flaw := range []bool{
			!allowsUsage(c.Leaf, usage), checkDates(c.Leaf) != nil, c.Leaf.PublicKeyAlgorithm == x509.RSA,
		} {
			if n *= 2; flaw {
				n++
			}
		}
		return n
	}
	slices.SortStableFunc(ring.all, func(a, b tls.Certificate) int { return rank(a) - rank(b) })
	return ring, nil
}

// hashMapBucket returns the place of an alias in a small HashMap. Java takes the first fitting key in that
// order, and the choice decides this node's principal.
func hashMapBucket(alias string) int {
	var h uint32
	for _, unit := range utf16.Encode([]rune(strings.ToLower(alias))) {
		h = 31*h + uint32(unit)
	}
	return int(h^h>>16) & 15
}

// openKey decrypts a key and finds its chain.
func (s *storeConfig) openKey(entry keystore.Key, entries keystore.Store) (c tls.Certificate, err error) {
	der, err := withPassword(entry.Open, cmp.Or(s.keyPassword, s.password), s.password)
	if errors.Is(err, keystore.ErrPassword) {
		err = fmt.Errorf("%w; check ssl.key.password", err)
	}
	if err != nil {
		return c, fmt.Errorf("cannot decrypt the key: %w", err)
	}
	key, err := parseKey(der)
	if err != nil {
		return c, fmt.Errorf("cannot use the key; create one for RSA, or for the curve P-256 or P-384: %w", err)
	}
	chain, skipped := parseCertificates(entry.Chain, entries.Untrusted)
	own := slices.IndexFunc(chain, func(c *x509.Certificate) bool {
		public, ok := key.Public().(interface{ Equal(crypto.PublicKey) bool })
		return ok && public.Equal(c.PublicKey)
	})
	switch {
	case own < 0 && skipped != nil:
		return c, fmt.Errorf("cannot read a certificate; issue it again: %w", skipped)
	case len(chain) == 0:
		return c, errors.New("the store has no certificate; add it after the key")
	case own < 0:
		return c, errors.New("the certificate does not belong to the private key; add the key's own one")
	}
	c = tls.Certificate{PrivateKey: key, Leaf: chain[own]}
	if len(entries.Untrusted) > 0 {
		trusted, _ := parseCertificates(entries.Trusted)
		chain = findIssuers(c.Leaf, slices.Concat(chain, trusted))
	}
	c.Certificate = [][]byte{c.Leaf.Raw}
	for _, issuer := range chain {
		if issuer != c.Leaf {
			c.Certificate = append(c.Certificate, issuer.Raw)
		}
	}
	return c, nil
}

func parseKey(der []byte) (crypto.Signer, error) {
	if key, err := x509.ParsePKCS1PrivateKey(der); err == nil {
		return key, nil
	}
	if key, err := x509.ParseECPrivateKey(der); err == nil {
		return key, nil
	}
	key, err := x509.ParsePKCS8PrivateKey(der)
	signer, ok := key.(crypto.Signer)
	if !ok {
		return nil, cmp.Or(err, errors.New("it cannot sign"))
	}
	return signer, nil
}

// findIssuers returns the chain of a certificate. A PKCS12 file has the certificates of all its keys in
// any order.
func findIssuers(c *x509.Certificate, all []*x509.Certificate) (chain []*x509.Certificate) {
	for len(chain) < maxChainLength-1 && !signedBy(c, c) {
		i := slices.IndexFunc(all, func(issuer *x509.Certificate) bool { return signedBy(c, issuer) })
		if i < 0 || slices.ContainsFunc(chain, all[i].Equal) {
			break
		}
		c, chain = all[i], append(chain, all[i])
	}
	return chain
}

// signedBy also accepts SHA-1, but not MD5.
func signedBy(c, issuer *x509.Certificate) bool {
	return bytes.Equal(c.RawIssuer, issuer.RawSubject) &&
		issuer.CheckSignature(c.SignatureAlgorithm, c.RawTBSCertificate, c.Signature) == nil
}

// allowsUsage reports whether the extended key usage of a certificate includes a usage.
func allowsUsage(c *x509.Certificate, usage x509.ExtKeyUsage) bool {
	return len(c.ExtKeyUsage)+len(c.UnknownExtKeyUsage) == 0 ||
		slices.Contains(c.ExtKeyUsage, usage) || slices.Contains(c.ExtKeyUsage, x509.ExtKeyUsageAny)
}

// forServer returns the certificate to show to a server. If none fits, the server should still see
// one, for a clear error.
func (r *keyRing) forServer(request *tls.CertificateRequestInfo) *tls.Certificate {
	for i := range r.all {
		c := &r.all[i]
		if allowsUsage(c.Leaf, x509.ExtKeyUsageClientAuth) && request.SupportsCertificate(c) == nil {
			return c
		}
	}
	return &r.all[0]
}
