package config

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/config/source"
	"yakt/controller/configs"
	"yakt/wire/sasl"
	"yakt/wire/ssl"
)

// A file from which Apache's controller starts also starts YAKt. So a key without an effect on this
// node is only listed in a warning. There are two exceptions:
//
//   - YAKt cannot honour the key, and the operator relies on it: a Java plug-in, or one of gaps.go.
//   - The key looks like a typing error in a key for security. Kafka would ignore it, and run
//     less secure than the file intends.

// plugins are the keys of Java classes that decide something on a controller, with the alternative.
var plugins = map[string]string{
	"principal.builder.class":        "derive principals with ssl.principal.mapping.rules",
	"security.providers":             "use stores in PEM, PKCS12 or JKS",
	"create.topic.policy.class.name": "limit who creates topics with ACLs",
	"alter.config.policy.class.name": "limit who changes configs with ACLs",
	"client.quota.callback.class":    "set quotas with kafka-configs.sh",
}

// defaultPrincipals is Kafka's own way to make a principal, which YAKt follows.
const defaultPrincipals = "org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder"

// judgeKeys fills Ignored, and returns the keys that prevent the start.
func (s *Settings) judgeKeys() (problems []error) {
	inTable, guarded := map[string]bool{}, slices.Sorted(maps.Keys(plugins))
	guarded = append(guarded, "listener.security.protocol.map", "controller.listener.names", "listeners")
	for _, section := range table(s) {
		for _, row := range section.rows {
			inTable[row.Key] = true
			if section.guarded && row.Key != "" {
				guarded = append(guarded, row.Key)
			}
		}
	}
	for _, key := range slices.Sorted(maps.Keys(s.Properties)) {
		applies, known, err := s.judge(key, inTable[key])
		if listeners, _ := s.listenersOf(key); err == nil && (!known || len(listeners) == 0) {
			err = s.typingError(key, guarded)
		}
		if err == nil && !applies {
			err = s.misplacedSwitch(key)
		}
		switch {
		case s.Properties[key] == "" && !applies: // Kafka's way to leave a key unset
		case err != nil:
			problems = append(problems, fmt.Errorf("%s: %w", key, err))
		case !applies:
			s.Ignored = append(s.Ignored, key)
			s.noteGap(key)
		}
	}
	s.Values.Warnings = append(s.Values.Warnings, s.likelyMistakes()...)
	return problems
}

// judge reports whether a key applies to this node, and whether Kafka or YAKt knows it.
func (s *Settings) judge(key string, inTable bool) (applies, known bool, err error) {
	listeners, name := s.listenersOf(key)
	mechanism, plain := sasl.SplitMechanism(name)
	value := s.Properties[key]
	uses := func(security string) bool {
		return slices.ContainsFunc(listeners, func(l *Listener) bool {
			enabled := List(s.OfListener(l.ListenerName)["sasl.enabled.mechanisms"])
			return l.Uses(security) && (mechanism == "" || slices.Contains(enabled, mechanism))
		})
	}
	if ignored, unknown := ssl.Check(name); unknown == nil {
		return !ignored && uses("SSL"), true, nil
	}
	if _, unknown := sasl.Check(plain, ""); unknown == nil {
		if !uses("SASL") {
			return false, true, nil
		}
		ignored, err := sasl.Check(plain, value)
		return !ignored, true, err
	}
	switch alternative := plugins[name]; {
	case alternative != "" && (len(listeners) == 0 || value == defaultPrincipals):
		return len(listeners) > 0, true, nil
	case alternative != "":
		return false, true, fmt.Errorf("YAKt cannot load Java plug-ins, so their rules would not apply; "+
			"remove the key, and %s", alternative)
	case key == superUsersKey, key == allowEveryoneKey:
		return s.Properties[authorizerKey] != "", true, nil
	case inTable, source.IsProviderKey(key):
		return true, true, nil
	case strings.HasPrefix(key, "yakt."):
		return false, false, errors.New("no such key; correct it or remove it")
	}
	return false, configs.BrokerType(name) != kmsg.ConfigTypeUnknown, nil
}

// listenersOf returns the listeners of this node that a key is for, and the key without their prefix.
func (s *Settings) listenersOf(key string) (listeners []*Listener, name string) {
	rest, prefixed := strings.CutPrefix(key, "listener.name.")
	listener, name, found := strings.Cut(rest, ".")
	if !prefixed || !found {
		return s.All(), key
	}
	other := func(l *Listener) bool { return strings.ToLower(l.ListenerName) != listener }
	return slices.DeleteFunc(s.All(), other), name
}
