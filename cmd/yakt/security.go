package main

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"yakt/controller/access"
	"yakt/controller/plan"
	"yakt/wire"
	"yakt/wire/sasl"
	"yakt/wire/ssl"
)

// Kafka does not have these keys.
const (
	// controllersKey names the principals of the other controllers. In Kafka, any client with the
	// right CLUSTER_ACTION may vote.
	controllersKey = "yakt.controller.principals"
	// plaintextKey lets a node accept plain text too, see wire/plaintext.go.
	plaintextKey = "yakt.accept.plaintext"
)

// security secures the connections of a node and recognizes other controllers.
type security struct {
	protocol    int16        // an index of plan.SecurityProtocols
	tls         *ssl.TLS     // nil: plain text
	sasl        *sasl.Server // nil: clients need no login
	login       *sasl.Login  // at other controllers; nil: the certificate is enough
	controllers []string     // principals of other controllers
	users       *users
	plaintext   bool // accepted beside TLS, and used if another controller has no TLS yet
	mayLessen   bool // than the data directory expects, see protection.go
}

// loadSecurity applies the protocols of the listeners and the keys for TLS and SASL. It runs after
// the flags have been applied, because they can change the name of the first listener.
func (s *Settings) loadSecurity() error {
	for _, l := range s.all() {
		protocol, err := s.protocol(l.ListenerName)
		if err != nil {
			return fmt.Errorf("listener.security.protocol.map: %w", err)
		}
		l.security.protocol = int16(slices.Index(plan.SecurityProtocols[:], protocol))
	}
	if err := s.checkSecurityKeys(); err != nil {
		return err
	}
	s.security.users.tokenKey = s.TokenKey
	for _, l := range s.all() {
		if err := s.secure(l); err != nil {
			return fmt.Errorf("the listener %s uses %s: %w", l.ListenerName, l.protocolName(), err)
		}
	}
	if s.security.plaintext && s.security.tls == nil {
		return fmt.Errorf("%s has no effect on the listener %s; map it to SSL or SASL_SSL, or remove the key",
			plaintextKey, s.ListenerName)
	}
	return s.loadControllers()
}

// secure loads TLS and SASL of a listener.
func (s *Settings) secure(l *Listener) error {
	keys := s.ofListener(l.ListenerName)
	if l.uses("SASL") {
		if err := s.loadSASL(l, keys); err != nil {
			return err
		}
	}
	if l.uses("SSL") {
		return s.loadTLS(l, keys)
	}
	return nil
}

// uses reports whether the protocol of a listener includes SSL or SASL.
func (l *Listener) uses(security string) bool {
	return slices.Contains(strings.Split(l.protocolName(), "_"), security)
}

// loadTLS reads the stores. With SASL, clients need no certificate, as in Kafka, unless a key for
// this listener demands it.
func (s *Settings) loadTLS(l *Listener, keys map[string]string) (err error) {
	side := ssl.Server
	_, demanded := s.Properties[prefixOf(l.ListenerName)+"ssl.client.auth"]
	if l.security.sasl != nil && !demanded {
		side = ssl.SASLServer
	}
	maps.DeleteFunc(keys, func(key, _ string) bool { return !strings.HasPrefix(key, "ssl.") })
	l.security.tls, err = ssl.New(keys, side)
	if err == nil && l == &s.Listener {
		l.security.tls.HasPeers = s.security.users.hasPeers
	}
	return err
}

// loadSASL reads the mechanisms of a listener. Those of the first one include the login at other
// controllers.
func (s *Settings) loadSASL(l *Listener, keys map[string]string) (err error) {
	config := sasl.Config{
		Mechanisms:  splitList(keys["sasl.enabled.mechanisms"]),
		Credentials: l.security.users,
		Secret:      l.security.users.secret,
		MaxSessions: map[string]time.Duration{},
	}
	if len(config.Mechanisms) == 0 {
		return errors.New("sasl.enabled.mechanisms is missing; set it, for example to SCRAM-SHA-512")
	}
	for _, mechanism := range config.Mechanisms {
		own := ofMechanism(mechanism, keys)
		jaas := own["sasl.jaas.config"]
		switch mechanism {
		case sasl.Plain:
			err = s.loadPlain(l, jaas, &config)
		case sasl.OAuthBearer:
			config.Bearer, err = sasl.NewBearer(own, jaas)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", mechanism, err)
		}
		if value := own[maxSessionKey]; value != "" {
			ms, err := parseNumber(value, 0, math.MaxInt64/int64(time.Millisecond))
			if err != nil {
				return fmt.Errorf("%s: %w", maxSessionKey, err)
			}
			config.MaxSessions[mechanism] = time.Duration(ms) * time.Millisecond
		}
	}
	l.security.sasl, err = sasl.New(config)
	return err
}

const maxSessionKey = "connections.max.reauth.ms"

// ofMechanism returns the keys for a mechanism, without its prefix. Those with the prefix win.
func ofMechanism(mechanism string, keys map[string]string) map[string]string {
	own := map[string]string{}
	for key, value := range keys {
		if of, rest := sasl.SplitMechanism(key); of == mechanism {
			own[rest] = value
		} else if _, ok := keys[strings.ToLower(mechanism)+"."+key]; !ok && of == "" {
			own[key] = value
		}
	}
	return own
}

// loadPlain reads the users of PLAIN. Controllers log in with it if they use it among each other.
func (s *Settings) loadPlain(l *Listener, jaas string, config *sasl.Config) (err error) {
	if config.Passwords, err = sasl.Users(jaas); err != nil {
		return err
	}
	if l != &s.Listener || s.Properties["sasl.mechanism.controller.protocol"] != sasl.Plain {
		return nil
	}
	login, err := sasl.ParseLogin(sasl.Plain, jaas)
	if err != nil {
		return err
	}
	if config.Passwords[login.User()] == "" {
		return fmt.Errorf("the other controllers log in as %s too; add user_%[1]s with the same password", login.User())
	}
	s.security.login = &login
	return nil
}

// prefixOf returns the prefix of the keys for one listener.
func prefixOf(listener string) string { return "listener.name." + strings.ToLower(listener) + "." }

// ofListener returns the keys for a listener, without its prefix. Those with the prefix win.
func (s *Settings) ofListener(name string) map[string]string {
	prefix := prefixOf(name)
	keys := map[string]string{}
	for key, value := range s.Properties {
		if own, ok := strings.CutPrefix(key, prefix); ok {
			keys[own] = value
		} else if _, ok := s.Properties[prefix+key]; !ok {
			keys[key] = value
		}
	}
	return keys
}

// checkSecurityKeys returns an error for each key that Kafka does not know, or that would not have
// the expected effect. It lists the keys without an effect in Ignored.
func (s *Settings) checkSecurityKeys() error {
	var problems []error
	for _, key := range slices.Sorted(maps.Keys(s.Properties)) {
		name := withoutListener(key)
		var ignored bool
		var err error
		security, remedy := "SSL", "SSL"
		switch {
		case isSASLKey(name):
			security, remedy = "SASL", "SASL_SSL"
			_, plain := sasl.SplitMechanism(name)
			ignored, err = sasl.Check(plain, s.Properties[key])
		case strings.HasPrefix(name, "ssl."):
			ignored, err = ssl.Check(name)
		default:
			continue
		}
		listeners := s.all() // to which the key applies
		if name != key {
			listeners = slices.DeleteFunc(listeners, func(l *Listener) bool {
				return !strings.HasPrefix(key, prefixOf(l.ListenerName))
			})
		}
		used := slices.ContainsFunc(listeners, func(l *Listener) bool { return l.uses(security) })
		switch {
		case key != strings.ToLower(key):
			err = errors.New("this key must be in lower case; correct it")
		case err != nil:
		case ignored || len(listeners) == 0, !used && name == key && s.brokersUse(security):
			s.Ignored = append(s.Ignored, key)
		case !used && s.Properties[key] != "":
			err = fmt.Errorf("no effect, because the listener %s uses %s; "+
				"add listener.security.protocol.map=%[1]s:%[3]s, or remove the key",
				listeners[0].ListenerName, listeners[0].protocolName(), remedy)
		}
		if err != nil {
			problems = append(problems, fmt.Errorf("%s: %w", key, err))
		}
	}
	const toBrokers = "security.inter.broker.protocol"
	if value := s.Properties[toBrokers]; s.security.protocol == 0 && value != "" && value != "PLAINTEXT" {
		problems = append(problems, fmt.Errorf("%s=%s has no effect on the listener %s, which uses PLAINTEXT; "+
			"add listener.security.protocol.map=%[3]s:SSL, or remove the key", toBrokers, value, s.ListenerName))
	}
	return errors.Join(problems...)
}

// brokersUse reports whether the protocol map has a listener of brokers with SSL or SASL. Keys
// without the name of a listener are then for them. Listeners named like a protocol do not count,
// because Kafka's own file maps them without using them.
func (s *Settings) brokersUse(security string) bool {
	return slices.ContainsFunc(splitList(s.Properties["listener.security.protocol.map"]), func(entry string) bool {
		name, protocol, _ := strings.Cut(entry, ":")
		isOurs := slices.ContainsFunc(s.all(), func(l *Listener) bool { return l.ListenerName == name })
		return !isOurs && !slices.Contains(plan.SecurityProtocols[:], name) &&
			slices.Contains(strings.Split(strings.ToUpper(protocol), "_"), security)
	})
}

// isSASLKey reports whether a key is one of SASL, or of one of its mechanisms, such as
// plain.sasl.jaas.config.
func isSASLKey(key string) bool {
	_, plain := sasl.SplitMechanism(key)
	return strings.HasPrefix(plain, "sasl.") || strings.Contains(plain, ".sasl.") || plain == maxSessionKey
}

// protocol returns the security protocol of a listener. Without a map, a name such as SSL is the
// protocol itself, and any other name means PLAINTEXT. A map must have the listener, as in Kafka.
func (s *Settings) protocol(listener string) (string, error) {
	protocol := "PLAINTEXT"
	if name := strings.ToUpper(listener); slices.Contains(plan.SecurityProtocols[:], name) {
		protocol = name
	}
	entries := splitList(s.Properties["listener.security.protocol.map"])
	mapped := len(entries) == 0
	for _, entry := range entries {
		name, value, found := strings.Cut(entry, ":")
		if !found {
			return "", fmt.Errorf("%q is not LISTENER:PROTOCOL; write it like CONTROLLER:SSL", entry)
		}
		// Apache's default files also map names that have no listener, such as SSL:SSL.
		if name == listener {
			protocol, mapped = strings.ToUpper(strings.TrimSpace(value)), true
		}
	}
	switch {
	case !mapped:
		return "", fmt.Errorf("the listener %s is missing; add %[1]s:SSL or %[1]s:PLAINTEXT", listener)
	case !slices.Contains(plan.SecurityProtocols[:], protocol):
		return "", fmt.Errorf("the listener %s uses %q; map it to %s",
			listener, protocol, strings.Join(plan.SecurityProtocols[:], ", "))
	}
	return protocol, nil
}

// loadControllers takes the principals of the other controllers.
func (s *Settings) loadControllers() error {
	controllers, err := access.Principals(s.Properties[controllersKey])
	switch {
	case err != nil:
		return fmt.Errorf("%s: %w", controllersKey, err)
	case slices.Contains(controllers, wire.Anonymous):
		return fmt.Errorf("%s: %s would let any client vote; name the certificates of the controllers",
			controllersKey, wire.Anonymous)
	case len(controllers) > 0 && !s.security.authenticates():
		return fmt.Errorf("%s has no effect without authentication; add ssl.client.auth=required", controllersKey)
	}
	s.security.controllers = controllers
	return nil
}

// authenticates reports whether connections have a principal.
func (s security) authenticates() bool { return s.sasl != nil || s.tls != nil && s.tls.Authenticates() }
