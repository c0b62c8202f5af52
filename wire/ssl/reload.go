package ssl

// This file lets an operator renew certificates without a restart, by replacing the files of the key store and the
// trust store. Changed files are refused if connections that work now would fail with them, since that could cut a
// controller off from its quorum. The previous stores then stay in use.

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

// loadedStores are the contents of the key store and the trust store. Each reading of a store gives new pointers, so ==
// tells whether two values come from the same readings.
type loadedStores struct {
	keyStore   loadedKeyStore
	trustStore loadedTrustStore
}

// loadedKeyStore is the content of a key store. It is zero for a client without one.
type loadedKeyStore struct {
	// keys has all usable keys, each with its chain of certificates.
	keys *keyRing
	// certificate is the first of keys, and counts as this side's own certificate.
	certificate *tls.Certificate
	// file describes the file as it was before it was read. It is nil for text in the properties.
	file os.FileInfo
}

// loadedTrustStore is the content of a trust store.
type loadedTrustStore struct {
	// trusted has the store's certificates. It is nil without a store, which stands for the CAs of the system.
	trusted *trustAnchors
	// file describes the file as it was before it was read. It is nil for text in the properties.
	file os.FileInfo
}

// load reads the stores that are not loaded yet, or whose files have changed. A store that cannot be read stays as it
// was, so the result is of use even with an error.
func (s *settings) load(before loadedStores) (loadedStores, error) {
	keyStore, keyErr := s.loadKeyStore(before.keyStore)
	trustStore, trustErr := s.loadTrustStore(before.trustStore)
	return loadedStores{keyStore: keyStore, trustStore: trustStore}, errors.Join(keyErr, trustErr)
}

// loadKeyStore is the part of load for the key store.
func (s *settings) loadKeyStore(before loadedKeyStore) (loadedKeyStore, error) {
	inUse := before.certificate != nil
	file, needed, err := s.keyStore.needsReading(before.file, inUse)
	if err != nil || !needed {
		return before, err
	}

	keys, err := s.keyStore.readKeys(s.usage, inUse)
	if err != nil {
		return before, err
	}
	return loadedKeyStore{keys: keys, certificate: &keys.all[0], file: file}, nil
}

// loadTrustStore is the part of load for the trust store.
func (s *settings) loadTrustStore(before loadedTrustStore) (loadedTrustStore, error) {
	inUse := before.trusted != nil
	file, needed, err := s.trustStore.needsReading(before.file, inUse)
	if err != nil || !needed {
		return before, err
	}

	trusted, err := s.trustStore.readTrusted(inUse)
	if err != nil {
		return before, err
	}
	return loadedTrustStore{trusted: trusted, file: file}, nil
}

// needsReading reports whether a store has to be read: it is not in use yet, or its file is no longer the one that was
// loaded. It also describes the file as it is now. That comes before the reading, so that a change during the reading
// is noticed the next time.
func (s *storeConfig) needsReading(loaded os.FileInfo, inUse bool) (file os.FileInfo, needed bool, err error) {
	if s.location == "" {
		return nil, s.given() && !inUse, nil // Text in the properties never changes.
	}

	file, err = os.Stat(s.location)
	if err != nil {
		return nil, false, s.wrap(err)
	}
	if inUse && isUnchanged(loaded, file) {
		return nil, false, nil
	}
	return file, true, nil
}

// isUnchanged reports whether a file has neither been replaced nor written to between two descriptions.
func isUnchanged(was, is os.FileInfo) bool {
	return os.SameFile(was, is) && was.ModTime().Equal(is.ModTime()) && was.Size() == is.Size()
}

// refreshStores returns the latest usable stores. It first loads changed files, at most once in each
// checkInterval. Refused files are tried again, because time or the other file can make them fit.
func (t *TLS) refreshStores() loadedStores {
	t.mu.Lock()
	defer t.mu.Unlock()
	if time.Since(t.lastFileCheck) < checkInterval {
		return t.stores
	}
	t.lastFileCheck = time.Now()

	changed, loadErr := t.settings.load(t.stores)
	refusal := t.adoptWhatFits(changed)
	t.recordRefusal(errors.Join(loadErr, refusal))
	return t.stores
}

// adoptWhatFits puts newly read stores to use. If they are refused together, it returns the reason, and tries each of
// them alone, because a mistake in one file must not hold back the other one. The caller holds t.mu.
func (t *TLS) adoptWhatFits(after loadedStores) (refusal error) {
	before := t.stores
	if after == before {
		return nil
	}

	refusal = t.checkChange(before, after)
	if refusal == nil {
		t.adopt(after)
		return nil
	}

	onlyTrustStore := loadedStores{keyStore: before.keyStore, trustStore: after.trustStore}
	onlyKeyStore := loadedStores{keyStore: after.keyStore, trustStore: before.trustStore}
	for _, partial := range []loadedStores{onlyTrustStore, onlyKeyStore} {
		if partial != before && t.checkChange(before, partial) == nil {
			t.adopt(partial)
			break
		}
	}
	return refusal
}

// adopt makes new connections use these stores. The caller holds t.mu.
func (t *TLS) adopt(stores loadedStores) {
	t.stores = stores
	t.log().Info("changed certificates loaded")
}

// recordRefusal keeps the outcome of a reload for Refusal. It logs a new refusal at once, and the same one again after
// warningInterval. The caller holds t.mu.
func (t *TLS) recordRefusal(err error) {
	if err == nil {
		t.refusal = ""
		return
	}

	isNew := err.Error() != t.refusal
	if isNew || time.Since(t.refusalLoggedAt) >= warningInterval {
		t.refusal = err.Error()
		t.refusalLoggedAt = time.Now()
		t.log().Warn("changed certificates refused; the previous ones stay in use", "err", err)
	}
}

// checkChange returns an error if connections that work with the stores before would fail with those after.
func (t *TLS) checkChange(before, after loadedStores) error {
	own := after.keyStore.certificate
	if own == nil {
		return nil // A client without a key store has no certificate to check.
	}

	if after.keyStore != before.keyStore {
		compatibleErr := t.settings.checkCompatible(before.keyStore.certificate, own)
		datesErr := checkDates(own.Leaf)
		if err := errors.Join(datesErr, compatibleErr); err != nil {
			return t.settings.keyStore.wrap(err)
		}
	}
	if t.side == Client {
		return nil
	}

	// A node that has peers also calls them, and shows its certificate as a client if they ask for one.
	hasPeers := t.HasPeers != nil && t.HasPeers()
	usages := []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
	if hasPeers && t.Authenticates() {
		usages = append(usages, x509.ExtKeyUsageClientAuth)
	}
	for _, usage := range usages {
		if err := checkStillTrusted(before, after, usage, hasPeers); err != nil {
			return err
		}
	}
	return nil
}

// checkStillTrusted returns an error if others would no longer accept a server's certificate for one usage after a
// change of its stores. The server cannot see their trust stores, so its own stands in for them.
func checkStillTrusted(before, after loadedStores, usage x509.ExtKeyUsage, hasPeers bool) error {
	oldCertificate := before.keyStore.certificate
	newCertificate := after.keyStore.certificate

	// A trust store that has not accepted the own certificate so far is for clients only, and says nothing about it.
	if !before.trustStore.accepts(oldCertificate, usage) {
		return nil
	}
	if err := after.trustStore.verifyOwn(newCertificate, usage); err != nil {
		return fmt.Errorf("the trust store would not accept this node's certificate: %w; "+
			"correct the files, and keep both CAs in the trust store while you replace one", err)
	}

	// A node whose certificate has expired is cut off already, and has nothing to lose.
	if !hasPeers || checkDates(oldCertificate.Leaf) != nil {
		return nil
	}

	// The peers are taken to have stores like those before. The change is refused if neither side would accept the
	// other.
	if after.trustStore.accepts(oldCertificate, usage) || before.trustStore.accepts(newCertificate, usage) {
		return nil
	}
	return errors.New("changing the CA in the key store and the trust store at once would cut this node off from the other controllers; " +
		"first put the old and the new CA into the trust stores of all nodes, or restart all of them")
}

// checkDates returns an error if a certificate has expired, or is not valid yet.
func checkDates(c *x509.Certificate) error {
	now := time.Now()
	switch {
	case now.After(c.NotAfter):
		return fmt.Errorf("the certificate expired at %s; renew it", c.NotAfter.Format(time.RFC3339))
	case now.Before(c.NotBefore):
		return fmt.Errorf("the certificate is not valid before %s; wait, or correct the clock",
			c.NotBefore.Format(time.RFC3339))
	}
	return nil
}

// accepts reports whether verifyOwn finds no error.
func (s loadedTrustStore) accepts(own *tls.Certificate, usage x509.ExtKeyUsage) bool {
	return s.verifyOwn(own, usage) == nil
}

// verifyOwn verifies a certificate of this node as a peer with this trust store would, but for any host. An expired
// certificate is verified as of its last moment, so that the result still says whether its CA is trusted.
func (s loadedTrustStore) verifyOwn(own *tls.Certificate, usage x509.ExtKeyUsage) error {
	chain, err := parseChain(own)
	if err != nil {
		return err
	}

	at := time.Now()
	if at.After(chain[0].NotAfter) {
		at = chain[0].NotAfter
	}
	return s.trusted.verifyAt(at, chain, usage, anyHostName)
}

// checkCompatible returns an error if a new certificate cannot take the place of another. Like Kafka's SslFactory, it
// refuses another subject and the loss of a name, unless the properties allow that. The subject decides this node's
// principal, and the names are those under which clients reach it.
func (s *settings) checkCompatible(before, after *tls.Certificate) error {
	oldSubject := subject(before.Leaf)
	newSubject := subject(after.Leaf)
	if oldSubject != newSubject && !s.allowDNChanges {
		return fmt.Errorf("the subject has changed from %q to %q; restart, or set ssl.allow.dn.changes=true",
			oldSubject, newSubject)
	}

	newNames := alternativeNames(after.Leaf)
	for _, name := range alternativeNames(before.Leaf) {
		if !slices.Contains(newNames, name) && !s.allowSANChanges {
			return fmt.Errorf("the new certificate lacks the subject alternative name %s; restart, or set ssl.allow.san.changes=true", name)
		}
	}

	// Where principals come from certificates, a node that had a principal must still have one.
	principalsFromCertificates := s.clientAuth > tls.RequestClientCert // ssl.client.auth is requested or required
	if !principalsFromCertificates {
		return nil
	}
	if _, err := s.rules.principal(before.Leaf); err != nil {
		return nil
	}
	_, err := s.rules.principal(after.Leaf)
	return err
}

// alternativeNames returns the names for which a certificate is valid: its subject alternative names (SAN).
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
