package config

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/config/source"
	"yakt/controller/configs"
	"yakt/wire/sasl"
)

// This file finds the mistakes that Kafka would ignore, and that leave a node less secure.

// maxEdits is the distance up to which an unknown key counts as a typing error.
const maxEdits = 2

// typingError returns an error if an unknown key is close to one that would secure this node. The
// keys of brokers' listeners are not this node's concern.
func (s *Settings) typingError(key string, guarded []string) error {
	listeners, name := s.listenersOf(key)
	prefixes := []string{""}
	for _, l := range s.AllListeners() {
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
			if n := editDistance(strings.ToLower(key), prefix+meant, least); n < least {
				best, least = prefix+meant, n
			}
		}
	}
	if best == "" {
		return nil
	}
	return misspelling(best)
}

// isBrokerListener reports whether the protocol map has a listener that this node lacks.
func (s *Settings) isBrokerListener(name string) bool {
	isOwn := slices.ContainsFunc(s.AllListeners(), func(l *Listener) bool { return strings.EqualFold(l.ListenerName, name) })
	_, mapped := source.ProtocolOf(name, s.Properties["listener.security.protocol.map"])
	return mapped && !isOwn
}

// Misspelt reports whether an unknown key of a client looks like a typing error in one for security.
func Misspelt(key string) bool {
	near := func(r row) bool { return editDistance(strings.ToLower(key), r.Key, maxEdits+1) <= maxEdits }
	return slices.ContainsFunc(slices.Concat(tlsSection.rows, saslSection.rows, []row{{Key: "sasl.mechanism"}}), near)
}

// editDistance returns how many characters must be added, removed, replaced or swapped with their
// neighbour to turn a into b. It stops counting at limit.
func editDistance(a, b string, limit int) int {
	for len(a) > 0 && len(b) > 0 && a[0] == b[0] {
		a, b = a[1:], b[1:]
	}
	if len(a) == 0 || len(b) == 0 || limit == 0 {
		return min(len(a)+len(b), limit)
	}
	_, width := utf8.DecodeRuneInString(a)
	least := min(editDistance(a[width:], b, limit-1), editDistance(a, b[1:], limit-1), editDistance(a[width:], b[1:], limit-1))
	if len(a) > 1 && len(b) > 1 && a[0] == b[1] && a[1] == b[0] {
		least = min(least, editDistance(a[2:], b[2:], limit-1))
	}
	return 1 + least
}

// securitySwitches are the keys that turn security on.
var securitySwitches = []string{authorizerKey, "ssl.client.auth", "listener.security.protocol.map"}

// pastedPrefix matches what comes along when a key is pasted from a variable, a list or a web page.
var pastedPrefix = regexp.MustCompile(`^[^a-z]*(kafka\.)?(cfg\.)?`)

// misplacedSwitch returns an error if a key without an effect holds a switch that is not set itself.
func (s *Settings) misplacedSwitch(key string) error {
	bare := pastedPrefix.ReplaceAllString(strings.ReplaceAll(strings.ToLower(key), "_", "."), "")
	value := s.Properties[key]
	for _, meant := range securitySwitches {
		switch {
		case s.Properties[meant] != "" || key == meant:
		case strings.Contains(value, meant+"="):
			return fmt.Errorf("its value contains %s, which is therefore not set; give that key a line of its own, "+
				"and remove a backslash before it", meant)
		case bare == meant, meant == authorizerKey && value == standardAuthorizer:
			return misspelling(meant)
		}
	}
	return nil
}

func misspelling(meant string) error {
	return fmt.Errorf("no such key, and ignoring it could leave this node less secure; write %s, or remove it", meant)
}

// swallowedSecret matches a value that a stray backslash has joined with the line of a secret.
var swallowedSecret = regexp.MustCompile(`\w\.(password|passphrase|secret|(secret|keystore)\.key|jaas\.config)\s*=`)

// likelyMistakes returns warnings about keys that Kafka accepts, but probably not as they were meant.
func (s *Settings) likelyMistakes() (all []string) {
	for _, key := range s.Ignored {
		for _, row := range rows(new(Settings)) {
			if configs.BrokerType(key) == kmsg.ConfigTypeUnknown && row.Key != "" && row.Key != key &&
				editDistance(key, row.Key, maxEdits+1) <= maxEdits {
				all = append(all, fmt.Sprintf("%s is unknown; did you mean %s?", key, row.Key))
				break
			}
		}
	}
	if s.Protocol == Plaintext && slices.Contains(s.Ignored, "ssl.client.auth") && s.Properties[securitySwitches[2]] == "" {
		all = append(all, fmt.Sprintf("the listener %s uses PLAINTEXT in spite of the keys for TLS; add %s=%[1]s:SSL",
			s.ListenerName, securitySwitches[2]))
	}
	if slices.Contains(s.Ignored, "cluster.id") {
		all = append(all, "cluster.id has no effect, here as in Kafka; use --cluster-id, or the variable CLUSTER_ID")
	}
	if dir := s.listedDataDir(); strings.Contains(s.Properties["metadata.log.dir"], ",") && !strings.Contains(dir, ",") {
		all = append(all, "metadata.log.dir is one path, but this node's data is at the part before its comma; set it to "+dir)
	}
	const heartbeatKey = "broker.heartbeat.interval.ms"
	if ms, _ := strconv.ParseInt(cmp.Or(s.Properties[heartbeatKey], "2000"), 10, 32); 2*ms > s.SessionTimeout.Milliseconds() {
		all = append(all, fmt.Sprintf("with %s=%d on the brokers, one late heartbeat fences a broker; "+
			"set broker.session.timeout.ms to at least %d", heartbeatKey, ms, 2*ms))
	}
	if s.Authorizer == nil {
		return all
	}
	if strings.Contains(s.Properties[superUsersKey], ",User:") {
		all = append(all, superUsersKey+" has a comma between two principals; separate them with semicolons")
	}
	if value := s.Properties[allowEveryoneKey]; value != "" {
		if _, ok := configs.ParseBool(value); !ok {
			all = append(all, allowEveryoneKey+" is neither true nor false, and counts as false")
		}
	}
	return all
}
