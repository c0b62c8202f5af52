package rehearsal

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"yakt/cmd/internal/security"
	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/controller/query"
)

// checkOldKeys reports stored keys that Kafka 4 has removed, or that YAKt does not know. They block
// nothing.
func (r *Report) checkOldKeys() {
	if r.image == nil {
		return
	}
	for _, kind := range []struct {
		resource int8
		entities string // as kafka-configs.sh names them
		find     func(key string) (*configs.Def, bool)
	}{
		{image.ConfigTopic, "topics", configs.Topic},
		{image.ConfigGroup, "groups", configs.Group},
		{image.ConfigClientMetrics, "client-metrics", configs.ClientMetrics},
	} {
		owners := map[string][]string{}
		for name := range r.image.ConfigResources(kind.resource) {
			for key := range r.image.Configs(kind.resource, name) {
				if _, known := kind.find(key); !known {
					owners[key] = append(owners[key], name)
				}
			}
		}
		for _, key := range slices.Sorted(maps.Keys(owners)) {
			r.note("Kafka 4 has no config %q, which %d of the %s have. YAKt keeps it, and cannot set it. To delete "+
				"it: kafka-configs.sh --bootstrap-server BROKER --alter --entity-type %[3]s --entity-name %s "+
				"--delete-config %s",
				key, len(owners[key]), kind.entities, query.ShellWord(owners[key][0]), query.ShellWord(key))
		}
	}
}

// checkDifferences reports what a node will do differently with a file that it accepts.
func (r *Report) checkDifferences() {
	if r.settings == nil || r.settings.refused != nil {
		return
	}
	s := r.settings.applied
	var defaults []string
	for _, d := range []struct {
		key   string
		value int64
	}{
		{"max.connections", int64(s.MaxConnections)},
		{"socket.request.max.bytes", int64(s.MaxFrameBytes)},
		{"metadata.max.idle.interval.ms", s.MaxIdleInterval.Milliseconds()},
	} {
		if _, set := s.Properties[d.key]; !set {
			defaults = append(defaults, fmt.Sprintf("%s=%d", d.key, d.value))
		}
	}
	if len(defaults) > 0 {
		r.note("These defaults differ from Kafka's: %s.", strings.Join(defaults, ", "))
	}
	if node, err := security.Load(s); err == nil { // else checkVoters reports it
		for _, risk := range node.Risks((*security.Listener).OnLoopback) {
			r.note("YAKt will warn: %s. To end that, %s.", risk.Warning, risk.Advice)
		}
	}
}
