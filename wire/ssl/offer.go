package ssl

// This file says which protocols and cipher suites a set of properties allows, for those who compare them with a policy.

import (
	"crypto/tls"
	"maps"
	"slices"
)

// An Offer has what a handshake may choose, by the names that Java uses.
type Offer struct {
	Protocols []string
	Suites    []string
}

// OfferOf returns the offer for values of ssl.enabled.protocols and ssl.cipher.suites. An empty value means the default.
func OfferOf(protocols, suites string) (Offer, error) {
	s, err := parseSettings(map[string]string{"ssl.enabled.protocols": protocols, "ssl.cipher.suites": suites})
	if err != nil {
		return Offer{}, err
	}

	var offer Offer
	for _, name := range slices.Sorted(maps.Keys(protocolVersions)) {
		if version := protocolVersions[name]; s.minVersion <= version && version <= s.maxVersion {
			offer.Protocols = append(offer.Protocols, name)
		}
	}

	ids := slices.Clone(s.suites)
	for _, suite := range tls.CipherSuites() {
		if s.suites == nil || isTLS13Suite(suite.ID) { // Those of TLS 1.3 cannot be chosen.
			ids = append(ids, suite.ID)
		}
	}
	for _, id := range ids {
		isTLS13 := isTLS13Suite(id)
		if isTLS13 && s.maxVersion == tls.VersionTLS13 || !isTLS13 && s.minVersion == tls.VersionTLS12 {
			offer.Suites = append(offer.Suites, tls.CipherSuiteName(id))
		}
	}
	return offer, nil
}
