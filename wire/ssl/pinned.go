package ssl

// This file lets a server accept one client by its key alone, without a CA. The handshake proves that the client has the
// private key, so the rest of its certificate does not matter.

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"fmt"
)

// pinnedClient is the client that a server accepts by its key.
type pinnedClient struct {
	key       ed25519.PublicKey
	principal string
}

// Pin makes a server accept the client that has a key, and give it a principal.
func (t *TLS) Pin(key ed25519.PublicKey, principal string) {
	t.pinned.Store(&pinnedClient{key: key, principal: principal})
}

// IsPinned reports whether a certificate, which may be nil, has the key that was passed to Pin.
func (t *TLS) IsPinned(c *x509.Certificate) bool {
	pinned := t.pinned.Load()
	return pinned != nil && c != nil && pinned.key.Equal(c.PublicKey)
}

// Present makes a client authenticate with a key that its server has pinned, in the place of its key store. Call it
// before the first connection.
func (t *TLS) Present(key ed25519.PrivateKey) error {
	blank := new(x509.Certificate)
	der, err := x509.CreateCertificate(rand.Reader, blank, blank, key.Public(), key)
	if err != nil {
		return fmt.Errorf("make a certificate for a pinned key: %w", err)
	}
	t.presented = &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}
	return nil
}
