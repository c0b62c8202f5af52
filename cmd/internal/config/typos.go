package config

// Kafka ignores a key that it does not know. With authorizer.class.nam in its file, a controller thus starts without an
// authorizer. This file finds such mistakes, which leave a node less secure than the file intends. They stop the start.

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/hbollon/go-edlib"

	"yakt/cmd/internal/config/source"
	"yakt/wire/sasl"
)

// maxEdits is the edit distance up to which an unknown key counts as a typing error.
const maxEdits = 2

// checkForTypo returns an error if a key is close to one of guardedKeys, which are those that secure this node. The
// mistake may also be in the prefix of a listener or a mechanism. The error names the closest key.
func (s *Settings) checkForTypo(key string, guardedKeys []string) error {
	// A listener of the brokers may have a name like that of this node's. Its keys are not this node's concern.
	if s.isForBrokerListener(key) {
		return nil
	}

	lowerKey := strings.ToLower(key)
	closest := ""
	closestDistance := maxEdits + 1
	for _, prefix := range s.ownKeyPrefixes() {
		for _, guardedKey := range guardedKeys {
			candidate := prefix + guardedKey
			distance := editDistance(lowerKey, candidate)
			if distance < closestDistance {
				closest = candidate
				closestDistance = distance
			}
		}
	}

	if closest == "" {
		return nil
	}
	return misspelling(closest)
}

// ownKeyPrefixes returns each prefix that a key for this node can have: none, that of one of its listeners, and that of a
// SASL mechanism on such a listener.
func (s *Settings) ownKeyPrefixes() []string {
	prefixes := []string{""}
	for _, listener := range s.AllListeners() {
		ofListener := PrefixOf(listener.ListenerName)
		prefixes = append(prefixes, ofListener)
		for _, mechanism := range []string{sasl.Plain, sasl.ScramSHA256, sasl.ScramSHA512, sasl.OAuthBearer} {
			prefixes = append(prefixes, ofListener+strings.ToLower(mechanism)+".")
		}
	}
	return prefixes
}

// isForBrokerListener reports whether a key has the prefix of a listener that the protocol map has, and this node lacks.
func (s *Settings) isForBrokerListener(key string) bool {
	ownListeners, generalKey := s.listenersOf(key)
	if len(ownListeners) > 0 {
		return false
	}

	// The key is listener.name.NAME.GENERALKEY.
	prefix := strings.TrimSuffix(key, "."+generalKey)
	name := strings.TrimPrefix(prefix, listenerKeyPrefix)

	// The name of an own listener gets here if it is not in lower case, which is a typing error too.
	isOwn := slices.ContainsFunc(s.AllListeners(), func(l *Listener) bool { return strings.EqualFold(l.ListenerName, name) })
	_, isMapped := source.ProtocolOf(name, s.Properties[protocolMapKey])
	return isMapped && !isOwn
}

// Misspelt reports whether an unknown key in a client's file looks like a typing error in a key for TLS or SASL.
func Misspelt(key string) bool {
	onlyForClients := []row{{Key: "sasl.mechanism"}}
	securityRows := slices.Concat(tlsSection.rows, saslSection.rows, onlyForClients)

	lowerKey := strings.ToLower(key)
	return slices.ContainsFunc(securityRows, func(r row) bool { return isCloseTo(lowerKey, r.Key) })
}

// isCloseTo reports whether at most maxEdits edits turn a key into a known one.
func isCloseTo(key, knownKey string) bool { return editDistance(key, knownKey) <= maxEdits }

// editDistance returns how many characters must be added, removed, replaced or swapped with their neighbour to turn
// typed into meant. A result above maxEdits is only a lower bound.
func editDistance(typed, meant string) int {
	// The comparison costs the product of the lengths, and a wrong file can have a key of a megabyte.
	lengthDifference := utf8.RuneCountInString(typed) - utf8.RuneCountInString(meant)
	if lengthDifference > maxEdits || -lengthDifference > maxEdits {
		return maxEdits + 1
	}
	return edlib.OSADamerauLevenshteinDistance(typed, meant)
}

// securitySwitches are the keys that turn security on.
var securitySwitches = []string{authorizerKey, "ssl.client.auth", protocolMapKey}

// pastedPrefix matches what comes along when a key is pasted from a variable, a list or a web page.
var pastedPrefix = regexp.MustCompile(`^[^a-z]*(kafka\.)?(cfg\.)?`)

// withoutPastedPrefix turns a key such as KAFKA_CFG_SSL_CLIENT_AUTH into ssl.client.auth.
func withoutPastedPrefix(key string) string {
	dottedKey := strings.ReplaceAll(strings.ToLower(key), "_", ".")
	return pastedPrefix.ReplaceAllString(dottedKey, "")
}

// checkForMisplacedSwitch returns an error if a key without an effect holds one of securitySwitches that is not set
// itself. That finds the mistakes that are too large for checkForTypo.
func (s *Settings) checkForMisplacedSwitch(key string) error {
	value := s.Properties[key]
	bareKey := withoutPastedPrefix(key)

	for _, switchKey := range securitySwitches {
		if key == switchKey || s.Properties[switchKey] != "" {
			continue
		}

		// A stray backslash, or a word such as "export" before it, has made the switch a part of this value.
		if strings.Contains(value, switchKey+"=") {
			return fmt.Errorf("%s is read as part of this value, so it is not set; put it on its own line, "+
				"and remove any backslash at the end of the line before", switchKey)
		}

		hasAuthorizerAsValue := switchKey == authorizerKey && value == standardAuthorizer
		if bareKey == switchKey || hasAuthorizerAsValue {
			return misspelling(switchKey)
		}
	}
	return nil
}

// misspelling returns the error for a key in whose place the operator has probably meant another one.
func misspelling(meant string) error {
	return fmt.Errorf("no such key, and ignoring it could leave this node less secure; write %s, or remove it", meant)
}

// swallowedSecret matches a value that a stray backslash has joined with the line of a secret. Such a value must not
// appear in an error, or in `yakt config`.
var swallowedSecret = regexp.MustCompile(`\w\.(password|passphrase|secret|(secret|keystore)\.key|jaas\.config)\s*=`)
