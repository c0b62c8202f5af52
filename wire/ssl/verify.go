package ssl

// This file verifies the certificate of a peer. Java accepts certificates that Go refuses, and clusters run with them:
//
//   - signatures with SHA-1, unless a public CA has signed a server's certificate
//   - a host name in the common name, if the certificate has no DNS names
//   - wildcards within a label, such as kafka-*.example.org
//   - a CA in the trust store that has expired, or whose extended key usage lacks the purpose
//
// Go's verifier decides first. After a refusal, this file checks those points, and gives Go copies
// of the certificates without them. So Go still checks everything else.
//
// A chain is what the peer has sent, with its own certificate, the leaf, first. A path leads from that leaf to a
// certificate of the trust store, and each of its certificates is signed by the next.

import (
	"bytes"
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"fmt"
	"net"
	"path"
	"slices"
	"strings"
	"time"
)

const (
	// maxChainLength limits the certificates from a peer. A hundred of them could take half a second to
	// check. Java accepts 8 to 10.
	maxChainLength = 10
	// anyHostName, in place of a host, turns the check of the certificate's names off.
	anyHostName = ""
)

// These are the object identifiers of extensions of a certificate.
var (
	// oidAlternativeNames has the hosts and addresses for which a certificate is valid.
	oidAlternativeNames = asn1.ObjectIdentifier{2, 5, 29, 17}
	// oidNameConstraints limits the names for which a CA may issue certificates.
	oidNameConstraints = asn1.ObjectIdentifier{2, 5, 29, 30}
	// oidNetscapeType is an old way to say whether a certificate is for clients or for servers.
	oidNetscapeType = asn1.ObjectIdentifier{2, 16, 840, 1, 113730, 1, 1}
)

// These are the positions of two bits in the extension oidNetscapeType.
const (
	netscapeClientBit = 0
	netscapeServerBit = 1
)

// trustAnchors are the certificates of a trust store. A nil pointer stands for the CAs of the system.
type trustAnchors struct {
	all []*x509.Certificate
	// pool has the same certificates, for Go's verifier.
	pool *x509.CertPool
	// problem is set if the store has no trusted certificate, or one that cannot be read. It serves for a warning.
	problem error
}

func newTrustAnchors(all []*x509.Certificate) *trustAnchors {
	return &trustAnchors{all: all, pool: poolOf(all)}
}

func poolOf(certificates []*x509.Certificate) *x509.CertPool {
	pool := x509.NewCertPool()
	for _, certificate := range certificates {
		pool.AddCert(certificate)
	}
	return pool
}

// roots returns the trusted certificates for Go's verifier, to which nil also means the CAs of the system.
func (a *trustAnchors) roots() *x509.CertPool {
	if a == nil {
		return nil
	}
	return a.pool
}

// verify returns an error unless a peer's chain is valid now, for a usage and a host. The host may be anyHostName. The
// error has the same type as that of crypto/tls.
func (a *trustAnchors) verify(chain []*x509.Certificate, usage x509.ExtKeyUsage, host string) error {
	if err := a.verifyAt(time.Now(), chain, usage, host); err != nil {
		return &tls.CertificateVerificationError{UnverifiedCertificates: chain, Err: err}
	}
	return nil
}

// verifyAt returns an error unless a chain is valid at a time, by the rules of Go or by those of Java.
func (a *trustAnchors) verifyAt(at time.Time, chain []*x509.Certificate, usage x509.ExtKeyUsage, host string) error {
	if len(chain) > maxChainLength {
		return fmt.Errorf("the peer sent %d certificates; at most %d are allowed", len(chain), maxChainLength)
	}

	options := x509.VerifyOptions{
		Roots:         a.roots(),
		Intermediates: poolOf(chain[1:]),
		KeyUsages:     []x509.ExtKeyUsage{usage},
		CurrentTime:   at,
		DNSName:       host,
	}
	_, refusal := chain[0].Verify(options)
	if refusal == nil {
		return nil
	}

	// Java's wider rules only apply with a trust store, and only to a chain whose signatures lead to that store.
	if a == nil {
		return refusal
	}
	certPath := a.pathOf(chain)
	if certPath == nil {
		return refusal
	}
	if err := checkAsJava(certPath, usage); err != nil {
		return err
	}
	return verifyPath(verifiableCopies(certPath, at, host), options)
}

// verifyPath lets Go verify exactly one path. It replaces the roots and the intermediates of the options.
func verifyPath(certPath []*x509.Certificate, options x509.VerifyOptions) error {
	last := len(certPath) - 1
	var intermediates []*x509.Certificate
	if last > 0 {
		intermediates = certPath[1:last]
	}

	options.Roots = poolOf(certPath[last:])
	options.Intermediates = poolOf(intermediates)
	_, err := certPath[0].Verify(options)
	return err
}

// pathOf returns the certificates from the peer's own to a trusted one, or nil if there are none. It checks each
// signature on the way, and nothing else. If the peer's own certificate is trusted, that is the whole path.
func (a *trustAnchors) pathOf(chain []*x509.Certificate) []*x509.Certificate {
	leaf := chain[0]
	if slices.ContainsFunc(a.all, leaf.Equal) {
		return chain[:1]
	}

	certPath := []*x509.Certificate{leaf}
	unused := slices.Clone(chain[1:])
	for {
		last := certPath[len(certPath)-1]
		anchor := findSigner(last, a.all)
		if anchor != nil {
			return append(certPath, anchor)
		}

		// Only the first certificate with the issuer's name is tried. That bounds the work that a stranger can cause.
		next := slices.IndexFunc(unused, func(c *x509.Certificate) bool {
			return bytes.Equal(c.RawSubject, last.RawIssuer)
		})
		if next < 0 || !signedBy(last, unused[next]) {
			return nil
		}
		certPath = append(certPath, unused[next])
		unused = slices.Delete(unused, next, next+1)
	}
}

// checkAsJava has the checks of Java that Go lacks. Without them, Go might accept the copies of a path that Java
// refuses.
func checkAsJava(certPath []*x509.Certificate, usage x509.ExtKeyUsage) error {
	leaf := certPath[0]
	anchor := certPath[len(certPath)-1]
	belowAnchor := certPath[:len(certPath)-1]

	limitsKeyUsage := leaf.KeyUsage != 0
	maySign := leaf.KeyUsage&x509.KeyUsageDigitalSignature != 0
	if limitsKeyUsage && !maySign {
		return errors.New("the key usage of the certificate does not include digitalSignature")
	}

	for i, certificate := range belowAnchor {
		isLeaf := i == 0
		if err := checkExtensions(certificate, isLeaf, usage); err != nil {
			return err
		}
	}

	isServer := usage == x509.ExtKeyUsageServerAuth
	if isServer && slices.ContainsFunc(belowAnchor, usesSHA1) && isTrustedBySystem(anchor) {
		return errors.New("a CA that the operating system trusts has signed the certificate with SHA-1; issue it with SHA-256")
	}
	return nil
}

// checkExtensions returns an error if a certificate of a path has a restriction that Go's verifier could overlook.
func checkExtensions(c *x509.Certificate, isLeaf bool, usage x509.ExtKeyUsage) error {
	for _, extension := range c.Extensions {
		// Unless the extension is critical, Go skips the kinds of constraints that it does not know.
		if extension.Id.Equal(oidNameConstraints) && !extension.Critical {
			return fmt.Errorf("the name constraints of %s must be critical; "+
				"issue the certificate again with that extension marked as critical", subject(c))
		}
		if extension.Id.Equal(oidNetscapeType) && isLeaf && !netscapeTypeAllows(extension.Value, usage) {
			return errors.New("the Netscape type (nsCertType) of the certificate does not allow this use")
		}
	}
	return nil
}

// netscapeTypeAllows reports whether the value of the extension oidNetscapeType has the bit for a usage.
func netscapeTypeAllows(value []byte, usage x509.ExtKeyUsage) bool {
	var types asn1.BitString
	if _, err := asn1.Unmarshal(value, &types); err != nil {
		return false
	}

	bit := netscapeClientBit
	if usage == x509.ExtKeyUsageServerAuth {
		bit = netscapeServerBit
	}
	return types.At(bit) != 0
}

func usesSHA1(c *x509.Certificate) bool {
	return c.SignatureAlgorithm == x509.SHA1WithRSA || c.SignatureAlgorithm == x509.ECDSAWithSHA1
}

// isTrustedBySystem reports whether a certificate is valid by the CAs of the operating system. Such a CA counts
// as public.
func isTrustedBySystem(c *x509.Certificate) bool {
	_, err := c.Verify(x509.VerifyOptions{KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny}})
	return err == nil
}

// verifiableCopies returns copies of a path's certificates, without the things that only Java accepts. The copies have
// new keys and signatures of a kind that Go accepts. So Go's verdict on them says nothing about the real signatures:
// the path must come from pathOf, which has checked those.
func verifiableCopies(certPath []*x509.Certificate, at time.Time, host string) (copies []*x509.Certificate) {
	// Each copy has a key of its own, and is signed by that of the next. Go can then find no shorter path, which would
	// leave out the constraints of a CA.
	publicKey, _, _ := ed25519.GenerateKey(nil) // It never fails.
	for i, original := range certPath {
		issuerPublicKey, issuerPrivateKey, _ := ed25519.GenerateKey(nil)

		copied := *original
		copied.PublicKeyAlgorithm = x509.Ed25519
		copied.PublicKey = publicKey
		copied.SignatureAlgorithm = x509.PureEd25519
		copied.Signature = ed25519.Sign(issuerPrivateKey, copied.RawTBSCertificate)

		if i == 0 {
			addHostThatJavaFinds(&copied, host)
		} else {
			isAnchor := i == len(certPath)-1
			relaxIssuer(&copied, isAnchor, at)
		}

		copies = append(copies, &copied)
		publicKey = issuerPublicKey
	}
	return copies
}

// addHostThatJavaFinds gives the copy of a leaf the host as a DNS name, if Java finds the host in that certificate. As
// a DNS name, the host also has to meet the name constraints of the CAs.
func addHostThatJavaFinds(leaf *x509.Certificate, host string) {
	if host == anyHostName || !namesHost(leaf, host) {
		return
	}

	// Clip makes append copy the slices, which the original still uses. Go applies name constraints only to a
	// certificate that has the extension for alternative names.
	leaf.DNSNames = append(slices.Clip(leaf.DNSNames), strings.TrimSuffix(host, "."))
	leaf.Extensions = append(slices.Clip(leaf.Extensions), pkix.Extension{Id: oidAlternativeNames})
}

// relaxIssuer removes from the copy of a CA's certificate what Java does not check: its extended key usage, and for the
// one in the trust store also its dates.
func relaxIssuer(issuer *x509.Certificate, isAnchor bool, at time.Time) {
	issuer.ExtKeyUsage = nil
	issuer.UnknownExtKeyUsage = nil
	if isAnchor {
		issuer.NotBefore = at
		issuer.NotAfter = at
	}
}

// namesHost reports whether Java finds a host name in a certificate: among its DNS names, or in its common name if it
// has none. An IP address only counts as an alternative name, and Go checks those itself.
func namesHost(c *x509.Certificate, host string) bool {
	if net.ParseIP(host) != nil {
		return false
	}

	names := c.DNSNames
	if len(names) == 0 {
		names = []string{c.Subject.CommonName}
	}
	return slices.ContainsFunc(names, func(name string) bool { return matchesHost(name, host) })
}

// matchesHost reports whether a name of a certificate matches a host. An asterisk stands for any text within one label.
//
// It compares the two as paths, because the asterisk of path.Match does not match a slash.
func matchesHost(name, host string) bool {
	// These characters would have a meaning of their own in a pattern for paths.
	if strings.ContainsAny(name, `/?[\`) {
		return false
	}

	// The last label must be fixed. Otherwise the name * would match each host without a dot.
	pattern := labelsAsPath(name)
	lastLabel := path.Base(pattern)
	if strings.Contains(lastLabel, "*") {
		return false
	}

	matches, _ := path.Match(pattern, labelsAsPath(host))
	return matches
}

// labelsAsPath returns a DNS name in lower case, without a final dot, and with slashes between its labels.
func labelsAsPath(name string) string {
	name = strings.TrimSuffix(name, ".")
	name = strings.ToLower(name)
	return strings.ReplaceAll(name, ".", "/")
}
