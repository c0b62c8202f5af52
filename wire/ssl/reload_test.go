package ssl

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"yakt/integration/harness"
)

// reloading is a node whose files a test replaces, in virtual time.
type reloading struct {
	*TLS
	t   *testing.T
	log bytes.Buffer
}

func newReloading(t *testing.T, own, trusted *harness.CA, hasPeers bool) *reloading {
	r := &reloading{t: t}
	properties, dir := pemNode(t, own, "node"), t.TempDir()
	for key, content := range map[string][]byte{
		"ssl.keystore.location": r.key(own), "ssl.truststore.location": r.cas(trusted),
	} {
		properties[key] = filepath.Join(dir, key)
		r.write(properties[key], content)
	}
	r.TLS = mustNew(t, properties)
	r.Logger, r.HasPeers = slog.New(slog.NewTextHandler(&r.log, nil)), func() bool { return hasPeers }
	return r
}

func (r *reloading) read(file string) []byte {
	content, err := os.ReadFile(file)
	if err != nil {
		r.t.Fatal(err)
	}
	return content
}

func (r *reloading) write(file string, content []byte) {
	if err := os.WriteFile(file+".next", content, 0o600); err != nil {
		r.t.Fatal(err)
	}
	if err := os.Rename(file+".next", file); err != nil {
		r.t.Fatal(err)
	}
}

func (r *reloading) key(ca *harness.CA) []byte { return r.read(ca.Issue(r.t, "node")) }

func (r *reloading) cas(all ...*harness.CA) (content []byte) {
	for _, ca := range all {
		content = slices.Concat(content, r.read(filepath.Join(ca.Dir, "ca.pem")))
	}
	return content
}

// replace writes the stores that are not nil. It checks which stores the node loads, and the reason
// that it logs for the rest.
func (r *reloading) replace(key, trust []byte, wantLoaded, wantReason string) {
	r.t.Helper()
	before := r.stores
	r.log.Reset()
	if key != nil {
		r.write(r.settings.keyStore.location, key)
	}
	if trust != nil {
		r.write(r.settings.trustStore.location, trust)
	}
	time.Sleep(warningInterval)
	var loaded []string
	if r.refreshStores().keyStore != before.keyStore {
		loaded = append(loaded, "key")
	}
	if r.refreshStores().trustStore != before.trustStore {
		loaded = append(loaded, "trust")
	}
	log := r.log.String()
	if got := strings.Join(loaded, " "); got != wantLoaded || !strings.Contains(log, wantReason) ||
		strings.Contains(log, "refused") != (wantReason != "") {
		r.t.Errorf("loaded %q, want %q and the reason %q; the log has: %s", got, wantLoaded, wantReason, log)
	}
}

const untrusted = "would not accept this node's certificate"

func TestUnusableReplacementsAreNotLoaded(t *testing.T) {
	future := (&reloading{t: t}).key(harness.NewCA(t)) // virtual time begins long before today
	synctest.Test(t, func(t *testing.T) {
		expired := (&reloading{t: t}).key(harness.NewCA(t))
		time.Sleep(48 * time.Hour)
		ca, foreign := harness.NewCA(t), harness.NewCA(t)
		r := newReloading(t, ca, ca, true)
		r.replace(expired, nil, "", "expired at 2000-01-02")
		r.replace(future, nil, "", "is not valid before")
		r.replace(r.key(foreign), nil, "", untrusted)
		whole, marker := r.key(ca), []byte("-----BEGIN CERTIFICATE")
		r.replace(whole[:len(whole)-100], nil, "", "cut off")
		other := r.key(ca)
		r.replace(slices.Concat(other[:bytes.Index(other, marker)], whole[bytes.Index(whole, marker):]), nil,
			"", "does not belong to the private key")
		r.replace(expired, r.cas(ca, foreign), "trust", "expired at")
		r.replace(whole, r.cas(foreign), "key", untrusted)
		both := r.cas(ca, foreign)
		r.replace(nil, both[:len(both)-100], "", "cut off")
		r.replace(nil, both, "trust", "")
	})
}

func TestCAIsReplacedInEitherOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		old, next := harness.NewCA(t), harness.NewCA(t)
		r := newReloading(t, old, old, true)
		r.replace(nil, r.cas(old, next), "trust", "")
		r.replace(r.key(next), nil, "key", "")
		r.replace(nil, r.cas(next), "trust", "")

		r.replace(r.key(old), nil, "", untrusted)
		r.replace(nil, r.cas(old, next), "key trust", "")
		r.replace(nil, r.cas(old), "trust", "")

		r.replace(r.key(next), r.cas(next), "", "cut this node off")
		alone := newReloading(t, old, old, false)
		alone.replace(nil, r.cas(next), "", untrusted)
		alone.replace(r.key(next), nil, "key trust", "")

		time.Sleep(48 * time.Hour) // the certificate in use expires
		last := harness.NewCA(t)
		r.replace(r.key(last), r.cas(last), "key trust", "")
	})
}

func TestTrustStoreOfClientsDoesNotJudgeTheOwnCertificate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newReloading(t, harness.NewCA(t), harness.NewCA(t), false)
		r.replace(r.key(harness.NewCA(t)), nil, "key", "")
		r.replace(nil, r.cas(harness.NewCA(t)), "trust", "")
	})
}
