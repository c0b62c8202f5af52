package config

// This file decides for each key of the properties whether it has an effect on this node. A file from which Apache's
// controller starts also starts YAKt, so a key without an effect is only listed in a warning. There are three exceptions:
//
//   - YAKt cannot honour the key, and the operator relies on it: a Java plug-in, or one of the gaps in gaps.go.
//   - The key looks like a typing error in a key for security (see typos.go). Kafka would ignore it, and run
//     less secure than the file intends.
//   - Its value shows that the file is damaged (see damage.go).

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"yakt/cmd/internal/config/source"
	"yakt/wire/sasl"
	"yakt/wire/ssl"
)

// pluginAlternatives has the keys of Java classes that decide something on a controller, each with what to do instead.
var pluginAlternatives = map[string]string{
	"principal.builder.class":        "derive principals with ssl.principal.mapping.rules",
	"security.providers":             "use stores in PEM, PKCS12 or JKS",
	"create.topic.policy.class.name": "set limits for new topics with `yakt policy`, as docs/operate/policies.md describes",
	"alter.config.policy.class.name": "limit who changes configs with ACLs",
	"client.quota.callback.class":    "set quotas with `yakt quotas set --user NAME KEY=VALUE`",
}

// defaultPrincipalBuilder is the class with Kafka's own way to make a principal, which YAKt follows.
const defaultPrincipalBuilder = "org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder"

// strimziPrincipalBuilder is the class that Strimzi puts into the files of all nodes if any listener uses OAuth. It makes
// the same principals as the default class, and only attaches the client's token in a tagged field. That field is for
// Keycloak's authorizer, which authorizer.class.name refuses.
const strimziPrincipalBuilder = "io.strimzi.kafka.oauth.server.OAuthKafkaPrincipalBuilder"

// strimziQuotaPlugin is the class that Strimzi puts into the files of all nodes for quotas of the type strimzi.
const strimziQuotaPlugin = "io.strimzi.kafka.quotas.StaticQuotaCallback"

// keyStatus says what a key means to this node.
type keyStatus int

const (
	// keyUnknown is for a key that neither Kafka nor YAKt has.
	keyUnknown keyStatus = iota
	// keyUnused is for a key that exists, but has no effect on this node.
	keyUnused
	// keyApplied is for a key that has an effect on this node.
	keyApplied
)

// appliedIf returns the status of a key that exists.
func appliedIf(hasEffect bool) keyStatus {
	if hasEffect {
		return keyApplied
	}
	return keyUnused
}

// classifyKeys fills Ignored, adds the warnings about keys, and returns an error for each key that prevents the start.
// The listeners must have their names and protocols by then.
func (s *Settings) classifyKeys() (problems []error) {
	guarded := guardedKeys()

	for _, key := range slices.Sorted(maps.Keys(s.Properties)) {
		if key == "" {
			s.ignoreValueWithoutKey()
			continue
		}

		status, err := s.statusOfKey(key)
		if err == nil {
			err = s.checkSpelling(key, status, guarded)
		}

		switch {
		case status != keyApplied && s.Properties[key] == "":
			continue // An empty value is Kafka's way to leave a key unset. It asks for nothing, so nothing is reported.
		case err != nil:
			problems = append(problems, fmt.Errorf("%s: %w", key, err))
			continue
		case status != keyApplied:
			s.Ignored = append(s.Ignored, key)
			s.recordGap(key)
		}
		s.addLenient(s.checkValue(key, status))
	}

	s.Values.Warnings = append(s.Values.Warnings, s.likelyMistakes()...)
	return problems
}

// tableKeys returns the keys of the table.
var tableKeys = sync.OnceValue(func() map[string]bool {
	keys := map[string]bool{}
	for _, row := range rows(new(Settings)) {
		keys[row.Key] = true
	}
	delete(keys, "")
	return keys
})

// ignoreValueWithoutKey warns of a line such as "=x". Whatever its value is, it stops no start, because Kafka and
// releases of YAKt accept such a line.
func (s *Settings) ignoreValueWithoutKey() {
	origin, _ := s.Values.Origin("")
	warning := fmt.Sprintf("%v: the value has no key; put its key before it on the same line, or remove it", origin)
	s.Values.Warnings = append(s.Values.Warnings, warning)
	s.Ignored = append(s.Ignored, "")
}

// guardedKeys returns the keys in which a typing error prevents the start, because the node's security depends on them.
func guardedKeys() []string {
	keys := slices.Sorted(maps.Keys(pluginAlternatives))
	keys = append(keys, protocolMapKey, "controller.listener.names", "listeners")

	for _, section := range table(new(Settings)) {
		if !section.guarded {
			continue
		}
		for _, row := range section.rows {
			if row.Key != "" {
				keys = append(keys, row.Key)
			}
		}
	}
	return keys
}

// checkSpelling returns an error if a key seems to be a failed attempt to write one of the guarded keys.
func (s *Settings) checkSpelling(key string, status keyStatus, guarded []string) error {
	// A known key that is for none of this node's listeners may have the typing error in its prefix.
	listeners, _ := s.listenersOf(key)
	if status == keyUnknown || len(listeners) == 0 {
		if err := s.checkForTypo(key, guarded); err != nil {
			return err
		}
	}

	if status != keyApplied {
		return s.checkForMisplacedSwitch(key)
	}
	return nil
}

// statusOfKey says what a key means to this node. It returns an error too if the node must not run with the key.
func (s *Settings) statusOfKey(key string) (keyStatus, error) {
	value := s.Properties[key]

	// The full form of a key is listener.name.LISTENER.MECHANISM.KEY, in which both prefixes are optional.
	listeners, generalKey := s.listenersOf(key)
	mechanism, saslKey := sasl.SplitMechanism(generalKey)

	// The keys for TLS and SASL belong to the packages that read them. Check fails for a key that is not theirs.
	if ignored, err := ssl.Check(generalKey); err == nil {
		return appliedIf(!ignored && s.anyListenerUses(listeners, "SSL", mechanism)), nil
	}
	if _, err := sasl.Check(saslKey, ""); err == nil {
		if !s.anyListenerUses(listeners, "SASL", mechanism) {
			return keyUnused, nil
		}
		// The key is in use, so its value matters too. It may name a Java class.
		ignored, err := sasl.Check(saslKey, value)
		return appliedIf(!ignored), err
	}

	if alternative, ok := pluginAlternatives[generalKey]; ok {
		return statusOfPlugin(listeners, value, alternative)
	}

	switch {
	case key == superUsersKey, key == allowEveryoneKey:
		hasAuthorizer := s.Properties[authorizerKey] != ""
		return appliedIf(hasAuthorizer), nil
	case key == bitnamiClusterIDKey: // CLUSTER_ID and --cluster-id override it.
		return appliedIf(value == s.ClusterID), nil
	case tableKeys()[key], source.IsProviderKey(key):
		return keyApplied, nil
	case strings.HasPrefix(key, "yakt."): // No other program reads such a key, so it must be a mistake.
		return keyUnknown, errors.New("no such key; correct it or remove it")
	case isKafkaKey(generalKey):
		return keyUnused, nil
	default:
		return keyUnknown, nil
	}
}

// statusOfPlugin is statusOfKey for a key of pluginAlternatives that is for these listeners of the node. It refuses a
// plug-in that would decide something here, because the node would silently run without its rules.
func statusOfPlugin(listeners []*Listener, class, alternative string) (keyStatus, error) {
	if len(listeners) == 0 {
		return keyUnused, nil
	}
	if class == defaultPrincipalBuilder || class == strimziPrincipalBuilder {
		return keyApplied, nil
	}
	if class == strimziQuotaPlugin { // Strimzi writes this key itself, so nobody can remove it.
		return keyUnused, errors.New("YAKt cannot load Strimzi's quota plug-in, so its rules would not apply; " +
			"remove spec.kafka.quotas from the Kafka resource, or give it the type kafka")
	}
	return keyUnused, fmt.Errorf("YAKt cannot load Java plug-ins, so their rules would not apply; "+
		"remove the key, and %s", alternative)
}

// anyListenerUses reports whether one of some listeners has a kind of security, which is "SSL" or "SASL". Unless the
// mechanism is "", that listener must also have this SASL mechanism enabled.
func (s *Settings) anyListenerUses(listeners []*Listener, security, mechanism string) bool {
	for _, listener := range listeners {
		if !listener.Uses(security) {
			continue
		}

		properties := s.OfListener(listener.ListenerName)
		enabled := SplitList(properties["sasl.enabled.mechanisms"])
		if mechanism == "" || slices.Contains(enabled, mechanism) {
			return true
		}
	}
	return false
}

// listenersOf returns the listeners of this node that a key is for, and the key without the prefix of a listener. A key
// without such a prefix is for all listeners, and one with the prefix of a broker's listener is for none.
func (s *Settings) listenersOf(key string) (listeners []*Listener, generalKey string) {
	rest, hasPrefix := strings.CutPrefix(key, listenerKeyPrefix)
	name, generalKey, hasName := strings.Cut(rest, ".")
	if !hasPrefix || !hasName {
		return s.AllListeners(), key
	}

	for _, listener := range s.AllListeners() {
		if strings.ToLower(listener.ListenerName) == name {
			listeners = append(listeners, listener)
		}
	}
	return listeners, generalKey
}
