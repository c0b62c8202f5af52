package ssl

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"
)

const (
	// checkInterval is how often handshakes look for changed files. Checking them is simpler than a
	// watcher, and also works with mounted secrets, whose files are links.
	checkInterval = time.Second
	// warningInterval is how often the same refusal is logged.
	warningInterval = time.Minute
)

// loadedStores are the contents of the key store and the trust store.
type loadedStores struct {
	loadedKeyStore
	loadedTrustStore
}

// Each file is described as it was before it was read. It is nil for text in the properties.
type (
	loadedKeyStore struct {
		certificate *tls.Certificate // nil: a client without a key store
		keys        *keyRing         // certificate is its first one
		keyFile     os.FileInfo
	}
	loadedTrustStore struct {
		trusted   *trustAnchors // nil: the CAs of the system
		trustFile os.FileInfo
	}
)

// load reads the stores whose files have changed. A store that cannot be read stays as it was.
func (s *settings) load(before loadedStores) (loadedStores, error) {
	after := before
	keysErr := s.keyStore.ifChanged(before.keyFile, before.certificate != nil, func(file os.FileInfo) error {
		keys, err := s.keyStore.readKeys(s.usage)
		if err == nil {
			after.loadedKeyStore = loadedKeyStore{&keys.all[0], keys, file}
		}
		return err
	})
	trustErr := s.trustStore.ifChanged(before.trustFile, before.trusted != nil, func(file os.FileInfo) error {
		trusted, err := s.trustStore.readTrusted()
		if err == nil {
			after.loadedTrustStore = loadedTrustStore{trusted, file}
		}
		return err
	})
	return after, errors.Join(keysErr, trustErr)
}

// ifChanged calls read if the store has not been loaded yet, or its file has changed.
func (s *storeConfig) ifChanged(was os.FileInfo, loaded bool, read func(os.FileInfo) error) error {
	if s.location == "" {
		if loaded || !s.given() {
			return nil
		}
		return read(nil)
	}
	is, err := os.Stat(s.location)
	if err != nil {
		return s.wrap(err)
	}
	if loaded && os.SameFile(was, is) && was.ModTime().Equal(is.ModTime()) && was.Size() == is.Size() {
		return nil
	}
	s.isReplacement = loaded
	return read(is)
}

// current returns the latest usable stores. It loads changed files, at most once in each
// checkInterval. Refused files are tried again, because time or the other file can make them fit.
func (t *TLS) current() loadedStores {
	t.mu.Lock()
	defer t.mu.Unlock()
	if time.Since(t.lastFileCheck) < checkInterval {
		return t.stores
	}
	t.lastFileCheck = time.Now()
	before := t.stores
	after, err := t.settings.load(before)
	// A mistake in one file must not hold back the other one.
	for i, next := range []loadedStores{after, {before.loadedKeyStore, after.loadedTrustStore}, {after.loadedKeyStore, before.loadedTrustStore}} {
		if next == before {
			continue
		}
		refusal := t.checkChange(before, next)
		if refusal == nil {
			t.stores = next
			t.log().Info("changed certificates loaded")
			break
		}
		if i == 0 {
			err = errors.Join(err, refusal)
		}
	}
	if err == nil {
		t.refusal = ""
	} else if err.Error() != t.refusal || time.Since(t.refusalLoggedAt) >= warningInterval {
		t.refusal, t.refusalLoggedAt = err.Error(), time.Now()
		t.log().Warn("changed certificates refused; the previous ones stay in use", "err", err)
	}
	return t.stores
}

// checkChange returns an error if connections that work with some stores would fail with others.
func (t *TLS) checkChange(before, after loadedStores) error {
	if after.certificate == nil {
		return nil
	}
	if after.loadedKeyStore != before.loadedKeyStore {
		err := t.settings.checkCompatible(before.certificate, after.certificate)
		if err := errors.Join(checkDates(after.certificate.Leaf), err); err != nil {
			return t.settings.keyStore.wrap(err)
		}
	}
	if t.side == Client {
		return nil
	}
	hasPeers := t.HasPeers != nil && t.HasPeers()
	usages := []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
	if hasPeers && t.Authenticates() {
		usages = append(usages, x509.ExtKeyUsageClientAuth)
	}
	for _, usage := range usages {
		if before.verifyOwn(before.certificate, usage) != nil {
			continue // the trust store is for clients only, and says nothing about this certificate
		}
		if err := after.verifyOwn(after.certificate, usage); err != nil {
			return fmt.Errorf("the trust store would not accept this node's certificate: %w; "+
				"correct the files, and keep both CAs in the trust store while you replace one", err)
		}
		// The peers are taken to have stores like those before. An expired node has nothing to lose.
		if hasPeers && checkDates(before.certificate.Leaf) == nil &&
			after.verifyOwn(before.certificate, usage) != nil && before.verifyOwn(after.certificate, usage) != nil {
			return errors.New("a new CA in both stores at once would cut this node off from the other controllers; " +
				"first put both CAs into the trust stores of all nodes, or restart all of them")
		}
	}
	return nil
}

func checkDates(c *x509.Certificate) error {
	switch now := time.Now(); {
	case now.After(c.NotAfter):
		return fmt.Errorf("the certificate expired at %s; renew it", c.NotAfter.Format(time.RFC3339))
	case now.Before(c.NotBefore):
		return fmt.Errorf("the certificate is not valid before %s; wait, or correct the clock",
			c.NotBefore.Format(time.RFC3339))
	}
	return nil
}

// verifyOwn verifies a certificate of this node, as of its last moment if it has expired.
func (a loadedTrustStore) verifyOwn(own *tls.Certificate, usage x509.ExtKeyUsage) error {
	chain, err := x509.ParseCertificates(slices.Concat(own.Certificate...))
	if err != nil {
		return err
	}
	at := time.Now()
	if at.After(chain[0].NotAfter) {
		at = chain[0].NotAfter
	}
	return a.trusted.verifyAt(at, chain, usage, "")
}

// checkCompatible returns an error if Kafka would refuse a new certificate in place of another.
func (s *settings) checkCompatible(before, after *tls.Certificate) error {
	was, is := subject(before.Leaf), subject(after.Leaf)
	if was != is && !s.allowDNChanges {
		return fmt.Errorf("the subject has changed from %q to %q; restart, or set ssl.allow.dn.changes=true", was, is)
	}
	names := alternativeNames(after.Leaf)
	for _, name := range alternativeNames(before.Leaf) {
		if !slices.Contains(names, name) && !s.allowSANChanges {
			return fmt.Errorf("the name %s is missing; restart, or set ssl.allow.san.changes=true", name)
		}
	}
	if s.clientAuth <= tls.RequestClientCert { // principals do not depend on certificates
		return nil
	}
	if _, err := s.rules.principal(before.Leaf); err != nil {
		return nil
	}
	_, err := s.rules.principal(after.Leaf)
	return err
}

// alternativeNames returns the names for which a certificate is valid.
func alternativeNames(c *x509.Certificate) []string {
	names := slices.Concat(c.DNSNames, c.EmailAddresses)
	for _, ip := range c.IPAddresses {
		names = append(names, ip.String())
	}
	for _, uri := range c.URIs {
		names = append(names, uri.String())
	}
	return names
}
