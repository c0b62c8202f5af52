package security

// This file finds the certificate and the trust store with which a node connects to the TLS listeners of brokers.

import (
	"maps"

	"yakt/wire/ssl"
)

// OwnTLS returns the TLS of the node's first listener that has any. Without such a listener, it loads the stores that the
// general ssl.* keys name, as in a file that the node shares with brokers. It returns nil if there are none.
func (n *Node) OwnTLS() (*ssl.TLS, error) {
	for _, l := range n.All() {
		if l.TLS != nil {
			return l.TLS, nil
		}
	}

	properties := maps.Clone(n.settings.Properties)
	maps.DeleteFunc(properties, func(key, _ string) bool {
		_, err := ssl.Check(key)
		return err != nil
	})
	for _, key := range []string{"ssl.keystore.location", "ssl.keystore.key", "ssl.truststore.location", "ssl.truststore.certificates"} {
		if properties[key] != "" {
			tls, err := ssl.New(properties, ssl.Client)
			if err != nil {
				return nil, n.settings.Mask(err)
			}
			return tls, nil
		}
	}
	return nil, nil
}
