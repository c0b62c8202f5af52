package ssl

// This file turns the entries of a key store into certificates for crypto/tls. A store may have several keys, such as
// one for servers and one for clients. The choice between them decides this node's principal, so it follows Java's.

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

// keyRing has the usable keys of a key store.
type keyRing struct {
	// all has each key with its chain of certificates. It is never empty, and the first one is the usual choice.
	all []tls.Certificate
}

// readKeys reads a key store, and puts the keys first that fit a usage. It skips keys that cannot be used, and only
// fails if none is left. isReplacement says that the file replaces one in use, so that half of a file is refused.
func (s *storeConfig) readKeys(usage x509.ExtKeyUsage, isReplacement bool) (*keyRing, error) {
	entries, err := s.readEntries(isReplacement)
	if err != nil {
		return nil, s.wrap(err)
	}
	if entries.Locked {
		return nil, s.wrap(fmt.Errorf("the store is encrypted; add %s.password", s.name))
	}

	// In PEM text nothing tells which certificates belong to which key, so only the last key counts.
	keys := entries.Keys
	if s.kind == kindPEM && len(keys) > 1 {
		keys = keys[len(keys)-1:]
	}
	slices.SortStableFunc(keys, func(a, b keystore.Key) int {
		return hashMapBucket(a.Alias) - hashMapBucket(b.Alias)
	})

	var usable []tls.Certificate
	lastErr := errors.New("the store has no private key; add it")
	for _, key := range keys {
		certificate, err := s.openKey(key, entries)
		if err != nil {
			lastErr = err
			continue
		}
		usable = append(usable, certificate)
	}
	if len(usable) == 0 {
		return nil, s.wrap(lastErr)
	}

	// The sort is stable, so equally good keys stay in Java's order.
	slices.SortStableFunc(usable, func(a, b tls.Certificate) int {
		return penalty(a.Leaf, usage) - penalty(b.Leaf, usage)
	})
	return &keyRing{all: usable}, nil
}

// penalty ranks the certificate of a key for a usage. The lowest is the best.
func penalty(c *x509.Certificate, usage x509.ExtKeyUsage) int {
	// Each of these outweighs all below it together.
	const (
		wrongUsage  = 4
		notValidNow = 2
		usesRSA     = 1 // Java prefers elliptic curves too.
	)

	total := 0
	if !allowsUsage(c, usage) {
		total += wrongUsage
	}
	if checkDates(c) != nil {
		total += notValidNow
	}
	if c.PublicKeyAlgorithm == x509.RSA {
		total += usesRSA
	}
	return total
}

// hashMapBucket returns the place of a key's alias in a small HashMap of Java. Java takes the first fitting key in that
// order, not in the order of the file.
func hashMapBucket(alias string) int {
	const buckets = 16 // the initial size of a HashMap

	// This is String.hashCode of the alias in lower case.
	var hash uint32
	for _, unit := range utf16.Encode([]rune(strings.ToLower(alias))) {
		hash = 31*hash + uint32(unit)
	}

	// HashMap folds the high half of a hash into the low one.
	hash ^= hash >> 16
	return int(hash % buckets)
}

// openKey decrypts one key among the entries of the store, and finds its chain of certificates.
func (s *storeConfig) openKey(entry keystore.Key, entries keystore.Store) (tls.Certificate, error) {
	key, err := s.decryptKey(entry)
	if err != nil {
		return tls.Certificate{}, err
	}

	candidates, parseErr := parseCertificates(entry.Chain, entries.Untrusted)
	leaf := certificateOfKey(key, candidates)
	switch {
	case leaf == nil && parseErr != nil:
		return tls.Certificate{}, fmt.Errorf("cannot read a certificate; issue it again: %w", parseErr)
	case len(candidates) == 0:
		return tls.Certificate{}, errors.New("the store has no certificate; add it after the key")
	case leaf == nil:
		return tls.Certificate{},
			errors.New("the certificate does not belong to the private key; add the certificate that was issued for this key")
	}

	// Only a PKCS12 file has untrusted certificates. They belong to all its keys, and come in any order. In the other
	// formats, the candidates are the chain.
	chain := candidates
	if len(entries.Untrusted) > 0 {
		trusted, _ := parseCertificates(entries.Trusted)
		chain = findIssuers(leaf, slices.Concat(candidates, trusted))
	}

	// TLS demands that the key's own certificate comes first.
	encodedChain := [][]byte{leaf.Raw}
	for _, issuer := range chain {
		if issuer != leaf {
			encodedChain = append(encodedChain, issuer.Raw)
		}
	}
	return tls.Certificate{PrivateKey: key, Leaf: leaf, Certificate: encodedChain}, nil
}

// decryptKey decrypts and parses a private key. It tries ssl.key.password, if set, and then the store's password.
func (s *storeConfig) decryptKey(entry keystore.Key) (crypto.Signer, error) {
	keyPassword := cmp.Or(s.keyPassword, s.password)
	der, err := withPassword(entry.Open, keyPassword, s.password)
	if errors.Is(err, keystore.ErrPassword) {
		err = fmt.Errorf("%w; check ssl.key.password", err)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot decrypt the key: %w", err)
	}

	key, err := parseKey(der)
	if err != nil {
		return nil, fmt.Errorf("cannot use the key; create one for RSA, or for the curve P-256 or P-384: %w", err)
	}
	return key, nil
}

// parseKey parses a private key in any of three encodings: PKCS1 for RSA, SEC 1 for elliptic curves, or PKCS8.
func parseKey(der []byte) (crypto.Signer, error) {
	if key, err := x509.ParsePKCS1PrivateKey(der); err == nil {
		return key, nil
	}
	if key, err := x509.ParseECPrivateKey(der); err == nil {
		return key, nil
	}

	key, err := x509.ParsePKCS8PrivateKey(der)
	if err != nil {
		return nil, err
	}
	signer, ok := key.(crypto.Signer)
	if !ok {
		return nil, errors.New("the key cannot create signatures")
	}
	return signer, nil
}

// certificateOfKey returns the first certificate that has the public half of a private key, or nil.
func certificateOfKey(key crypto.Signer, certificates []*x509.Certificate) *x509.Certificate {
	for _, certificate := range certificates {
		public, ok := key.Public().(interface{ Equal(crypto.PublicKey) bool })
		if ok && public.Equal(certificate.PublicKey) {
			return certificate
		}
	}
	return nil
}

// findIssuers returns the certificate among the candidates that has signed a leaf, then the one that has signed that,
// and so on. It ends at a root, at a missing issuer, at a cycle, or when the chain has reached its longest length.
func findIssuers(leaf *x509.Certificate, candidates []*x509.Certificate) (issuers []*x509.Certificate) {
	last := leaf
	for len(issuers) < maxChainLength-1 && !signedBy(last, last) {
		issuer := findSigner(last, candidates)
		if issuer == nil || slices.ContainsFunc(issuers, issuer.Equal) {
			break
		}
		issuers = append(issuers, issuer)
		last = issuer
	}
	return issuers
}

// findSigner returns the first of the candidates that has signed a certificate, or nil.
func findSigner(c *x509.Certificate, candidates []*x509.Certificate) *x509.Certificate {
	for _, candidate := range candidates {
		if signedBy(c, candidate) {
			return candidate
		}
	}
	return nil
}

// signedBy reports whether a certificate names an issuer, and has a valid signature by that issuer's key. Unlike Go's
// verifier it accepts SHA-1, but not MD5. It does not check that the issuer is a CA.
func signedBy(c, issuer *x509.Certificate) bool {
	if !bytes.Equal(c.RawIssuer, issuer.RawSubject) {
		return false
	}
	return issuer.CheckSignature(c.SignatureAlgorithm, c.RawTBSCertificate, c.Signature) == nil
}

// allowsUsage reports whether a certificate may serve for a usage. One without an extended key usage may serve for any.
func allowsUsage(c *x509.Certificate, usage x509.ExtKeyUsage) bool {
	if len(c.ExtKeyUsage) == 0 && len(c.UnknownExtKeyUsage) == 0 {
		return true
	}
	return slices.Contains(c.ExtKeyUsage, usage) || slices.Contains(c.ExtKeyUsage, x509.ExtKeyUsageAny)
}

// forServer returns the certificate that a client shows to a server. If none fits, the server should still see
// one, for a clear error.
func (r *keyRing) forServer(request *tls.CertificateRequestInfo) *tls.Certificate {
	for i := range r.all {
		certificate := &r.all[i]
		isForClients := allowsUsage(certificate.Leaf, x509.ExtKeyUsageClientAuth)
		if isForClients && request.SupportsCertificate(certificate) == nil {
			return certificate
		}
	}
	return &r.all[0]
}
