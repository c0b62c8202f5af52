package config

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/config/source"
	"yakt/controller/configs"
	"yakt/wire/sasl"
	"yakt/wire/ssl"
)

// A file from which Apache's controller starts also starts YAKt. So a key without an effect on this
// node is only listed in a warning. There are two exceptions:
//
//   - YAKt cannot honour the key, and the operator relies on it, such as a Java plug-in.
//   - The key looks like a typing error in a key for security. Kafka would ignore it, and run
//     less secure than the file intends.

// maxEdits is the distance up to which an unknown key counts as a typing error.
const maxEdits = 2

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
		switch {
		case s.Properties[key] == "" && !applies: // Kafka's way to leave a key unset
		case err != nil:
			problems = append(problems, fmt.Errorf("%s: %w", key, err))
		case !applies:
			s.Ignored = append(s.Ignored, key)
		}
	}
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
	return slices.DeleteFunc(s.All(), func(l *Listener) bool { return strings.ToLower(l.ListenerName) != listener }), name
}

// typingError returns an error if an unknown key is close to one that would secure this node. The
// keys of brokers' listeners are not this node's concern.
func (s *Settings) typingError(key string, guarded []string) error {
	listeners, name := s.listenersOf(key)
	prefixes := []string{""}
	for _, l := range s.All() {
		prefixes = append(prefixes, PrefixOf(l.ListenerName))
		for _, mechanism := range []string{sasl.Plain, sasl.ScramSHA256, sasl.ScramSHA512, sasl.OAuthBearer} {
			prefixes = append(prefixes, PrefixOf(l.ListenerName)+strings.ToLower(mechanism)+".")
		}
	}
	if listener := strings.TrimPrefix(strings.TrimSuffix(key, "."+name), "listener.name."); len(listeners) == 0 &&
		s.isBrokerListener(listener) {
		return nil
	}
	best, least := "", maxEdits+1
	for _, prefix := range prefixes {
		for _, meant := range guarded {
			if n := edits(strings.ToLower(key), prefix+meant, least); n < least {
				best, least = prefix+meant, n
			}
		}
	}
	if best == "" {
		return nil
	}
	return fmt.Errorf("no such key, and ignoring it could leave this node less secure; write %s, or remove it", best)
}

// isBrokerListener reports whether the protocol map has a listener that this node lacks.
func (s *Settings) isBrokerListener(name string) bool {
	isOwn := slices.ContainsFunc(s.All(), func(l *Listener) bool { return strings.EqualFold(l.ListenerName, name) })
	return !isOwn && slices.ContainsFunc(List(s.Properties["listener.security.protocol.map"]), func(entry string) bool {
		mapped, _, _ := strings.Cut(entry, ":")
		return strings.EqualFold(strings.TrimSpace(mapped), name)
	})
}

// edits returns how many characters must be added, removed, replaced or swapped with their
// neighbour to turn a into b. It stops counting at limit.
func edits(a, b string, limit int) int {
	for len(a) > 0 && len(b) > 0 && a[0] == b[0] {
		a, b = a[1:], b[1:]
	}
	if len(a) == 0 || len(b) == 0 || limit == 0 {
		return min(len(a)+len(b), limit)
	}
	_, width := utf8.DecodeRuneInString(a)
	least := min(edits(a[width:], b, limit-1), edits(a, b[1:], limit-1), edits(a[width:], b[1:], limit-1))
	if len(a) > 1 && len(b) > 1 && a[0] == b[1] && a[1] == b[0] {
		least = min(least, edits(a[2:], b[2:], limit-1))
	}
	return 1 + least
}

// Misspelt reports whether an unknown key of a client looks like a typing error in one for security.
func Misspelt(key string) bool {
	near := func(r row) bool { return edits(strings.ToLower(key), r.Key, maxEdits+1) <= maxEdits }
	return slices.ContainsFunc(slices.Concat(tlsSection.rows, saslSection.rows, []row{{Key: "sasl.mechanism"}}), near)
}
