package config

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// A gap is a key that changes what Apache's controller does, and for which YAKt has a fixed rule.
// The last column of controller/configs/brokers.txt shows where each other key of Kafka belongs.
type gap struct {
	keys     string
	with     string            // it only matters on a listener with this security; empty: on any
	harmless func(string) bool // YAKt's rule serves whoever has set such a value
	warn     bool              // other values cause no unnoticed difference in the cluster, so they stop no start
	advice   string
}

const keepLog = "YAKt deletes the metadata log behind its snapshots; " +
	"remove the key, and keep the past with yakt.history.retention.ms or `yakt backup`"

var gaps = []gap{
	{keys: "metadata.max.retention.bytes", harmless: between(0, 100<<20), advice: keepLog},
	{keys: "metadata.max.retention.ms", harmless: between(0, 7*24*3600_000), advice: keepLog},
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
			s.unhonoured = append(s.unhonoured, fmt.Errorf("%s: %s", key, g.advice))
		}
	}
}
