package config

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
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
//   - YAKt cannot honour the key, and the operator relies on it: a Java plug-in, or one of the gaps below.
//   - The key looks like a typing error in a key for security. Kafka would ignore it, and run
//     less secure than the file intends.

// pluginAlternatives are the keys of Java classes that decide something on a controller, with the alternative.
var pluginAlternatives = map[string]string{
	"principal.builder.class":        "derive principals with ssl.principal.mapping.rules",
	"security.providers":             "use stores in PEM, PKCS12 or JKS",
	"create.topic.policy.class.name": "set limits for new topics with `yakt policy`, as docs/policies.md describes",
	"alter.config.policy.class.name": "limit who changes configs with ACLs",
	"client.quota.callback.class":    "set quotas with kafka-configs.sh",
}

// defaultPrincipalBuilder is Kafka's own way to make a principal, which YAKt follows.
const defaultPrincipalBuilder = "org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder"

// checkKeys fills Ignored, and returns the keys that prevent the start.
func (s *Settings) checkKeys() (problems []error) {
	inTable, guarded := map[string]bool{}, slices.Sorted(maps.Keys(pluginAlternatives))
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
			enabled := SplitList(s.OfListener(l.ListenerName)["sasl.enabled.mechanisms"])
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
	switch alternative := pluginAlternatives[name]; {
	case alternative != "" && (len(listeners) == 0 || value == defaultPrincipalBuilder):
		return len(listeners) > 0, true, nil
	case alternative != "":
		return false, true, fmt.Errorf("YAKt cannot load Java plug-ins, so their rules would not apply; "+
			"remove the key, and %s", alternative)
	case key == superUsersKey, key == allowEveryoneKey:
		return s.Properties[authorizerKey] != "", true, nil
	case key == bitnamiClusterID:
		return value == s.ClusterID, true, nil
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
		return s.AllListeners(), key
	}
	other := func(l *Listener) bool { return strings.ToLower(l.ListenerName) != listener }
	return slices.DeleteFunc(s.AllListeners(), other), name
}

// A gap is a key that changes what Apache's controller does, and for which YAKt has a fixed rule.
// The last column of controller/configs/brokers.txt shows where each other key of Kafka belongs.
type gap struct {
	keys     string
	with     string            // it only matters on a listener with this security; empty: on any
	harmless func(string) bool // YAKt's rule serves whoever has set such a value
	warn     bool              // other values cause no unnoticed difference in the cluster, so they stop no start
	advice   string
}

const retentionAdvice = "YAKt deletes the metadata log behind its snapshots; " +
	"remove the key, and keep the past with yakt.history.retention.ms or `yakt backup`"

var gaps = []gap{
	{keys: "metadata.max.retention.bytes", harmless: between(0, 100<<20), advice: retentionAdvice},
	{keys: "metadata.max.retention.ms", harmless: between(0, 7*24*3600_000), advice: retentionAdvice},
	{keys: "zookeeper.metadata.migration.enable", harmless: matches("(?i)false"),
		advice: "finish the migration from ZooKeeper with Kafka 3.9 first, which ends with removing this key"},
	{keys: "max.connections max.connection.creation.rate", harmless: between(maxInt, maxInt),
		advice: "YAKt limits the connections of all listeners together; write the key without its prefix"},
	{keys: "connection.failed.authentication.delay.ms", with: "SASL", harmless: between(0, 100),
		advice: "YAKt waits 100 ms, and longer after repeated failures; remove the key"},
	{keys: "sasl.server.max.receive.size", with: "SASL", harmless: between(64<<10, 512<<10),
		advice: "YAKt accepts SASL messages of up to 64 KiB; remove the key"},
	{keys: "ssl.keymanager.algorithm ssl.trustmanager.algorithm", with: "SSL",
		harmless: matches("(?i)PKIX|SunPKIX|(New)?SunX509|X\\.?509"),
		advice:   "YAKt cannot load Java providers; remove the key, and use stores in PEM, PKCS12 or JKS"},
	{keys: "unstable.feature.versions.enable", warn: true, harmless: matches("(?i)false"),
		advice: "YAKt refuses each request for a feature level that Kafka has not released; remove the key"},
	{keys: "metric.reporters kafka.metrics.reporters", warn: true,
		harmless: matches(`org\.apache\.kafka\.common\.metrics\.JmxReporter`),
		advice:   "YAKt runs no Java reporters; let your monitoring read /metrics"},
	{keys: "controller.quorum.election.timeout.ms controller.quorum.election.backoff.max.ms", warn: true,
		harmless: between(1000, 1000), advice: "YAKt times its elections by the quorum's fetch timeout; set that instead"},
}

func between(low, high int64) func(string) bool {
	return func(text string) bool {
		_, err := ParseNumber(text, low, high)
		return err == nil
	}
}

func matches(pattern string) func(string) bool {
	return regexp.MustCompile("^(?:" + pattern + ")$").MatchString
}

// noteGap reports a key without an effect if its value asks for more than YAKt does.
func (s *Settings) noteGap(key string) {
	listeners, name := s.listenersOf(key)
	for _, g := range gaps {
		matters := slices.ContainsFunc(listeners, func(l *Listener) bool { return g.with == "" || l.Uses(g.with) })
		switch {
		case !matters, !slices.Contains(strings.Fields(g.keys), name), g.harmless(s.Properties[key]):
		case g.warn:
			s.Values.Warnings = append(s.Values.Warnings, key+": "+g.advice)
		default:
			s.lenientProblems = append(s.lenientProblems, fmt.Errorf("%s: %s", key, g.advice))
		}
	}
}
