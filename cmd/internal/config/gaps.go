package config

// Some keys change what Apache's controller does, where YAKt has a fixed rule. This file calls them gaps. To list such a
// key as ignored is not enough, because its operator relies on it. So unless YAKt's rule satisfies the value, the key
// stops a new node and a take-over, and a node with data warns of it.
//
// The column "class" in controller/configs/brokers.txt shows where each other key of Kafka belongs.

import (
	"fmt"
	"regexp"
	"slices"
)

// A gap describes keys for which YAKt has a fixed rule.
type gap struct {
	// keys has the keys, without the prefix of a listener.
	keys []string
	// onlyWith is "SSL" or "SASL" if the keys only matter on a listener with that security. Otherwise it is empty.
	onlyWith string
	// isHarmless reports whether YAKt's rule serves whoever has set this value.
	isHarmless func(value string) bool
	// onlyWarn says that other values stop no start, because they cause no unnoticed difference in the cluster.
	onlyWarn bool
	// advice says what YAKt does instead, and what the operator should do.
	advice string
}

// These are Kafka's defaults for some of the keys. They bound the values that are harmless.
const (
	kafkaRetentionBytes    = 100 << 20
	kafkaRetentionMs       = 7 * 24 * 3600_000
	kafkaFailedLoginMs     = 100
	kafkaMaxSASLBytes      = 512 << 10
	kafkaElectionTimeoutMs = 1000
)

// yaktMaxSASLBytes is YAKt's fixed limit for a SASL message. It cannot enforce a lower one.
const yaktMaxSASLBytes = 64 << 10

// retentionAdvice is the advice for both limits on the retention of the metadata log.
const retentionAdvice = "YAKt deletes the metadata records that a snapshot covers; remove the key, " +
	"and use yakt.history.retention.ms or `yakt backup` to keep past changes"

var gaps = []gap{
	{
		keys:       []string{"metadata.max.retention.bytes"},
		isHarmless: between(0, kafkaRetentionBytes),
		advice:     retentionAdvice,
	},
	{
		keys:       []string{"metadata.max.retention.ms"},
		isHarmless: between(0, kafkaRetentionMs),
		advice:     retentionAdvice,
	},
	{
		keys:       []string{"zookeeper.metadata.migration.enable"},
		isHarmless: matches("(?i)false"),
		advice:     "finish the migration from ZooKeeper with Kafka 3.9 first, and then remove this key",
	},
	{
		// These are gaps only with the prefix of a listener. Without one they apply, and never get here.
		keys:       []string{"max.connections", "max.connection.creation.rate"},
		isHarmless: between(maxInt, maxInt), // The largest int means no limit.
		advice:     "YAKt limits the connections of all listeners together; write the key without its prefix",
	},
	{
		keys:       []string{"connection.failed.authentication.delay.ms"},
		onlyWith:   "SASL",
		isHarmless: between(0, kafkaFailedLoginMs),
		advice:     "YAKt always delays a failed login by 100 ms, and longer after repeated failures; remove the key",
	},
	{
		keys:       []string{"sasl.server.max.receive.size"},
		onlyWith:   "SASL",
		isHarmless: between(yaktMaxSASLBytes, kafkaMaxSASLBytes),
		advice:     "YAKt accepts SASL messages of up to 64 KiB; remove the key",
	},
	{
		keys:       []string{"ssl.keymanager.algorithm", "ssl.trustmanager.algorithm"},
		onlyWith:   "SSL",
		isHarmless: matches("(?i)PKIX|SunPKIX|(New)?SunX509|X\\.?509"), // Java itself has these algorithms.
		advice:     "YAKt cannot load Java providers; remove the key, and use stores in PEM, PKCS12 or JKS",
	},
	{
		keys:       []string{"unstable.feature.versions.enable"},
		isHarmless: matches("(?i)false"),
		onlyWarn:   true,
		advice:     "YAKt does not support unstable feature versions; remove the key",
	},
	{
		keys:       []string{"metric.reporters", "kafka.metrics.reporters"},
		isHarmless: matches(`org\.apache\.kafka\.common\.metrics\.JmxReporter`),
		onlyWarn:   true,
		advice:     "YAKt runs no Java reporters; scrape /metrics instead",
	},
	{
		keys:       []string{"controller.quorum.election.timeout.ms", "controller.quorum.election.backoff.max.ms"},
		isHarmless: between(kafkaElectionTimeoutMs, kafkaElectionTimeoutMs), // Both keys have this default.
		onlyWarn:   true,
		advice:     "YAKt derives its election timeouts from controller.quorum.fetch.timeout.ms; set that key instead",
	},
}

// between returns a test for a whole number from low to high, both included.
func between(low, high int64) func(value string) bool {
	return func(value string) bool {
		_, err := ParseNumber(value, low, high)
		return err == nil
	}
}

// matches returns a test for a value that matches a regular expression as a whole.
func matches(pattern string) func(value string) bool {
	return regexp.MustCompile("^(?:" + pattern + ")$").MatchString
}

// recordGap takes a key without an effect, and adds a warning or a problem if its value asks for more than YAKt does.
func (s *Settings) recordGap(key string) {
	listeners, generalKey := s.listenersOf(key)
	for _, g := range gaps {
		concernsNode := slices.Contains(g.keys, generalKey) && g.mattersOnAny(listeners)
		if !concernsNode || g.isHarmless(s.Properties[key]) {
			continue
		}

		if g.onlyWarn {
			s.Values.Warnings = append(s.Values.Warnings, key+": "+g.advice)
		} else {
			s.inputs.lenientProblems = append(s.inputs.lenientProblems, fmt.Errorf("%s: %s", key, g.advice))
		}
	}
}

// mattersOnAny reports whether the gap matters on at least one of some listeners.
func (g gap) mattersOnAny(listeners []*Listener) bool {
	return slices.ContainsFunc(listeners, func(l *Listener) bool { return g.onlyWith == "" || l.Uses(g.onlyWith) })
}
