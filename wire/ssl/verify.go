package ssl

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

// Java accepts certificates that Go refuses, and clusters run with them:
//
//   - signatures with SHA-1, unless a public CA has signed a server's certificate
//   - a host name in the common name, if the certificate has no DNS names
//   - wildcards within a label, such as kafka-*.example.org
//   - a CA in the trust store that has expired, or whose extended key usage lacks the purpose
//
// Go's verifier decides first. After a refusal, this file checks those points, and gives Go copies
// of the certificates without them. So Go still checks everything else.

// maxChainLength limits the certificates from a peer. A hundred of them could take half a second to
// check. Java accepts 8 to 10.
const maxChainLength = 10

// The numbers of extensions.
var (
	oidAlternativeNames = asn1.ObjectIdentifier{2, 5, 29, 17}
	oidNameConstraints  = asn1.ObjectIdentifier{2, 5, 29, 30}
	oidNetscapeType     = asn1.ObjectIdentifier{2, 16, 840, 1, 113730, 1, 1}
)

// trustAnchors are the certificates of a trust store. Nil stands for the CAs of the system.
type trustAnchors struct {
	all     []*x509.Certificate
	pool    *x509.CertPool
	problem error // of the store, for a warning
}

func newTrustAnchors(all []*x509.Certificate) *trustAnchors {
	return &trustAnchors{all: all, pool: poolOf(all)}
}

func poolOf(all []*x509.Certificate) *x509.CertPool {
	pool := x509.NewCertPool()
	for _, c := range all {
		pool.AddCert(c)
	}
	return pool
}

func (a *trustAnchors) roots() *x509.CertPool {
	if a == nil {
		return nil
	}
	return a.pool
}

// verify checks the certificates of a peer. An empty host means that any name will do.
func (a *trustAnchors) verify(chain []*x509.Certificate, usage x509.ExtKeyUsage, host string) error {
	if err := a.verifyAt(time.Now(), chain, usage, host); err != nil {
		return &tls.CertificateVerificationError{UnverifiedCertificates: chain, Err: err}
	}
	return nil
}

func (a *trustAnchors) verifyAt(at time.Time, chain []*x509.Certificate, usage x509.ExtKeyUsage, host string) error {
	if len(chain) > maxChainLength {
		return fmt.Errorf("the peer sent %d certificates; at most %d are allowed", len(chain), maxChainLength)
	}
	options := x509.VerifyOptions{
		Roots: a.roots(), Intermediates: poolOf(chain[1:]), KeyUsages: []x509.ExtKeyUsage{usage},
		CurrentTime: at, DNSName: host,
	}
	_, err := chain[0].Verify(options)
	if err == nil || a == nil {
		return err
	}
	path := a.pathOf(chain)
	if path == nil {
		return err
	}
	if err := checkAsJava(path, usage); err != nil {
		return err
	}
	path = verifiableCopies(path, at, host)
	last := len(path) - 1
	options.Roots, options.Intermediates = poolOf(path[last:]), poolOf(path[min(1, last):last])
	_, err = path[0].Verify(options)
	return err
}

// pathOf returns the certificates from the peer's own to a trusted one, each signed by the next. It
// returns nil if there are none.
func (a *trustAnchors) pathOf(chain []*x509.Certificate) []*x509.Certificate {
	if slices.ContainsFunc(a.all, chain[0].Equal) {
		return chain[:1]
	}
	path, rest := []*x509.Certificate{chain[0]}, slices.Clone(chain[1:])
	for {
		signs := func(issuer *x509.Certificate) bool { return signedBy(path[len(path)-1], issuer) }
		if i := slices.IndexFunc(a.all, signs); i >= 0 {
			return append(path, a.all[i])
		}
		// One attempt for each step bounds the work for a stranger.
		i := slices.IndexFunc(rest, func(c *x509.Certificate) bool {
			return bytes.Equal(c.RawSubject, path[len(path)-1].RawIssuer)
		})
		if i < 0 || !signs(rest[i]) {
			return nil
		}
		path = append(path, rest[i])
		rest = slices.Delete(rest, i, i+1)
	}
}

// checkAsJava has the checks of Java that Go lacks.
func checkAsJava(path []*x509.Certificate, usage x509.ExtKeyUsage) error {
	own, issued := path[0], path[:len(path)-1]
	if own.KeyUsage != 0 && own.KeyUsage&x509.KeyUsageDigitalSignature == 0 {
		return errors.New("the key usage of the certificate lacks digitalSignature")
	}
	netscapeBit := 0
	if usage == x509.ExtKeyUsageServerAuth {
		netscapeBit = 1
	}
	for i, c := range issued {
		for _, e := range c.Extensions {
			var types asn1.BitString
			switch {
			case e.Id.Equal(oidNameConstraints) && !e.Critical: // Go skips the kinds that it does not know
				return fmt.Errorf("the name constraints of %s must be critical", subject(c))
			case e.Id.Equal(oidNetscapeType) && i == 0:
				if _, err := asn1.Unmarshal(e.Value, &types); err != nil || types.At(netscapeBit) == 0 {
					return errors.New("the Netscape type of the certificate does not allow this use")
				}
			}
		}
	}
	if usage == x509.ExtKeyUsageServerAuth && slices.ContainsFunc(issued, usesSHA1) {
		anyUsage := x509.VerifyOptions{KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny}}
		if _, err := path[len(path)-1].Verify(anyUsage); err == nil {
			return errors.New("a CA of the system has signed the certificate with SHA-1; issue it with SHA-256")
		}
	}
	return nil
}

func usesSHA1(c *x509.Certificate) bool {
	return c.SignatureAlgorithm == x509.SHA1WithRSA || c.SignatureAlgorithm == x509.ECDSAWithSHA1
}

// verifiableCopies returns copies of a path whose signatures are known to be right. The copies have keys
// and signatures that Go accepts, and nothing else that only Java would accept. Each has its own
// key, so that Go finds no shorter path.
func verifiableCopies(path []*x509.Certificate, at time.Time, host string) (copies []*x509.Certificate) {
	public, _, _ := ed25519.GenerateKey(nil) // never fails
	for i, original := range path {
		c := *original
		issuer, signer, _ := ed25519.GenerateKey(nil)
		c.PublicKeyAlgorithm, c.PublicKey, public = x509.Ed25519, public, issuer
		c.SignatureAlgorithm, c.Signature = x509.PureEd25519, ed25519.Sign(signer, c.RawTBSCertificate)
		switch {
		case i > 0:
			c.ExtKeyUsage, c.UnknownExtKeyUsage = nil, nil
			if i == len(path)-1 {
				c.NotBefore, c.NotAfter = at, at
			}
		case host != "" && namesHost(original, host):
			// As a DNS name, the host also has to meet the name constraints of the CAs.
			c.DNSNames = append(slices.Clip(c.DNSNames), strings.TrimSuffix(host, "."))
			c.Extensions = append(slices.Clip(c.Extensions), pkix.Extension{Id: oidAlternativeNames})
		}
		copies = append(copies, &c)
	}
	return copies
}

// namesHost reports whether Java finds a host name in a certificate. An IP address only counts as
// an alternative name.
func namesHost(c *x509.Certificate, host string) bool {
	names := c.DNSNames
	if len(names) == 0 {
		names = []string{c.Subject.CommonName}
	}
	labels := func(name string) string {
		return strings.ReplaceAll(strings.ToLower(strings.TrimSuffix(name, ".")), ".", "/")
	}
	return net.ParseIP(host) == nil && slices.ContainsFunc(names, func(name string) bool {
		pattern := labels(name)
		if strings.ContainsAny(name, `/?[\`) || strings.Contains(path.Base(pattern), "*") {
			return false
		}
		matches, _ := path.Match(pattern, labels(host))
		return matches
	})
}
