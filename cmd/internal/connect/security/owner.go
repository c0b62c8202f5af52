package security

// A single node may run with a certificate that does not count as a controller's, such as the brokers' key store on
// SASL_SSL. Commands that take the node's own file, such as a scheduled backup, still need a way in. So such a node keeps
// a key in its data directory, and they present that as their client certificate. Whoever can read it owns the log anyway.

import (
	"crypto/ed25519"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"

	"yakt/cmd/internal/datadir"
	"yakt/raftlog/migrate"
	"yakt/wire/sasl"
	"yakt/wire/ssl"
)

const (
	// ownerKeyFile is the file in a data directory that has the seed of an Ed25519 key.
	ownerKeyFile = "owner.key"
	// ownerPrincipal names the holder of that key in logs and in the history.
	ownerPrincipal = "User:yakt-owner"
)

// needsOwnerKey reports whether the node's credential is a certificate that does not count as a controller's.
func (n *Node) needsOwnerKey() bool {
	return n.login == nil && n.checksCertificates() && n.checkOwnAuthorization() != nil
}

// readOwnerKey returns the key in a data directory, or nil if none can be read.
func readOwnerKey(dir string) ed25519.PrivateKey {
	seed, err := os.ReadFile(filepath.Join(dir, ownerKeyFile))
	if err != nil || len(seed) != ed25519.SeedSize {
		return nil
	}
	return ed25519.NewKeyFromSeed(seed)
}

// AdmitOwner lets the holder of the data directory's key count as a controller, if this node needs that. It creates a
// missing key. Call it only once the directory belongs to the node.
func (n *Node) AdmitOwner() error {
	if !n.needsOwnerKey() {
		return nil
	}

	key := readOwnerKey(n.settings.DataDir)
	if key == nil {
		seed := make([]byte, ed25519.SeedSize)
		rand.Read(seed)
		if err := os.WriteFile(filepath.Join(n.settings.DataDir, ownerKeyFile), seed, 0o600); err != nil {
			return fmt.Errorf("store the key for this node's own commands: %w", err)
		}
		key = ed25519.NewKeyFromSeed(seed)
	}
	n.TLS.Pin(key.Public().(ed25519.PublicKey), ownerPrincipal)
	return nil
}

// AdmitFormerOwner is AdmitOwner after a rollback, which may have moved the node's files into a folder. It creates no key,
// because the directory is Apache's now.
func (n *Node) AdmitFormerOwner() {
	for _, dir := range []string{n.settings.DataDir, filepath.Join(n.settings.DataDir, migrate.InnerFolder)} {
		if key := readOwnerKey(dir); key != nil && n.needsOwnerKey() {
			n.TLS.Pin(key.Public().(ed25519.PublicKey), ownerPrincipal)
		}
	}
}

// ForCommands returns the TLS and the login with which a command acts as this controller. Either may be nil.
func (n *Node) ForCommands() (*ssl.TLS, *sasl.Login, error) {
	if !n.needsOwnerKey() {
		return n.TLS, n.login, nil
	}

	// After a take-over, the data is in a folder of the directory that the file names.
	key := readOwnerKey(datadir.InspectLayout(n.settings.DataDir).Data)
	if key == nil {
		return n.TLS, n.login, nil // The node's own credential may still have the ACLs for the command.
	}
	return n.TLS, nil, n.TLS.Present(key)
}
