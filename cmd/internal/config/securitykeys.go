package config

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"yakt/controller/plan"
	"yakt/wire/sasl"
	"yakt/wire/ssl"
)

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
		listeners := s.All() // to which the key applies
		if name != key {
			listeners = slices.DeleteFunc(listeners, func(l *Listener) bool {
				return !strings.HasPrefix(key, PrefixOf(l.ListenerName))
			})
		}
		used := slices.ContainsFunc(listeners, func(l *Listener) bool { return l.Uses(security) })
		switch {
		case key != strings.ToLower(key):
			err = errors.New("this key must be in lower case; correct it")
		case err != nil:
		case ignored || len(listeners) == 0, !used && name == key && s.brokersUse(security):
			s.Ignored = append(s.Ignored, key)
		case !used && s.Properties[key] != "":
			err = fmt.Errorf("no effect, because the listener %s uses %s; "+
				"add listener.security.protocol.map=%[1]s:%[3]s, or remove the key",
				listeners[0].ListenerName, listeners[0].Protocol, remedy)
		}
		if err != nil {
			problems = append(problems, fmt.Errorf("%s: %w", key, err))
		}
	}
	const toBrokers = "security.inter.broker.protocol"
	if value := s.Properties[toBrokers]; s.Protocol == Plaintext && value != "" && value != "PLAINTEXT" {
		problems = append(problems, fmt.Errorf("%s=%s has no effect on the listener %s, which uses PLAINTEXT; "+
			"add listener.security.protocol.map=%[3]s:SSL, or remove the key", toBrokers, value, s.ListenerName))
	}
	return errors.Join(problems...)
}

// brokersUse reports whether the protocol map has a listener of brokers with SSL or SASL. Keys
// without the name of a listener are then for them. Listeners named like a protocol do not count,
// because Kafka's own file maps them without using them.
func (s *Settings) brokersUse(security string) bool {
	return slices.ContainsFunc(List(s.Properties["listener.security.protocol.map"]), func(entry string) bool {
		name, protocol, _ := strings.Cut(entry, ":")
		isOurs := slices.ContainsFunc(s.All(), func(l *Listener) bool { return l.ListenerName == name })
		return !isOurs && !slices.Contains(plan.SecurityProtocols[:], name) &&
			slices.Contains(strings.Split(strings.ToUpper(protocol), "_"), security)
	})
}

// isSASLKey reports whether a key is one of SASL, or of one of its mechanisms, such as
// plain.sasl.jaas.config.
func isSASLKey(key string) bool {
	_, plain := sasl.SplitMechanism(key)
	return strings.HasPrefix(plain, "sasl.") || strings.Contains(plain, ".sasl.") || plain == MaxSessionKey
}
