package config

// Kafka ignores a key that it does not know. With authorizer.class.nam in its file, a controller thus starts without an
// authorizer. This file finds such mistakes, which leave a node less secure than the file intends. They stop the start.

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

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
			distance := editDistance(lowerKey, candidate, closestDistance)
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
func isCloseTo(key, knownKey string) bool { return editDistance(key, knownKey, maxEdits+1) <= maxEdits }

// editDistance returns how many characters must be added, removed, replaced or swapped with their neighbour to turn
// typed into meant, which is ASCII. It stops counting at limit. That must be small, because each edit tries four ways.
func editDistance(typed, meant string, limit int) int {
	for len(typed) > 0 && len(meant) > 0 && typed[0] == meant[0] {
		typed = typed[1:]
		meant = meant[1:]
	}
	if limit == 0 {
		return 0
	}
	if len(typed) == 0 || len(meant) == 0 {
		return min(len(typed)+len(meant), limit) // What is left of the other text must be added or removed.
	}

	// The first characters differ, which takes one edit. A character of several bytes, such as an invisible space that
	// was pasted with the key, counts as one.
	_, width := utf8.DecodeRuneInString(typed)
	afterRemoving := editDistance(typed[width:], meant, limit-1)
	afterAdding := editDistance(typed, meant[1:], limit-1)
	afterReplacing := editDistance(typed[width:], meant[1:], limit-1)
	remaining := min(afterRemoving, afterAdding, afterReplacing)

	if beginsSwapped(typed, meant) {
		afterSwapping := editDistance(typed[2:], meant[2:], limit-1)
		remaining = min(remaining, afterSwapping)
	}
	return 1 + remaining
}

// beginsSwapped reports whether two texts begin with the same two bytes in opposite order.
func beginsSwapped(a, b string) bool {
	if len(a) < 2 || len(b) < 2 {
		return false
	}
	return a[0] == b[1] && a[1] == b[0]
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
