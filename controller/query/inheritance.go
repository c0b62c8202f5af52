package query

// This file says what topics and groups inherit in DescribeConfigs, and prints inherited values as a broker does.

import (
	"maps"
	"math"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/configs"
)

// inheritance has the layers from which topics and groups inherit.
type inheritance struct {
	configs.Layers
	// ofBroker says that the layers are those of a real broker, and not this node's.
	ofBroker bool
	// fileUnknown says that no broker has told its file, so that this layer is missing.
	fileUnknown bool
}

// inheritance returns the layers of a real broker, or else those of this node. It may ask a broker.
func (q *Context) inheritance() *inheritance {
	if q.BrokerProperties == nil {
		return &inheritance{Layers: q.nodeLayers(q.NodeID)}
	}

	broker, properties, known := q.BrokerProperties()
	layers := q.nodeLayers(broker)
	layers.Secret = nil
	// This node's file still declares the configs of newer brokers.
	layers.Static = map[string]string{configs.PropertyExtraTopicConfigs: q.Properties[configs.PropertyExtraTopicConfigs]}
	maps.Copy(layers.Static, properties)
	if !known {
		layers.Node = nil
	}
	return &inheritance{Layers: layers, ofBroker: true, fileUnknown: !known}
}

// dependsOnUnknownFile reports whether a value is only Kafka's default, which the brokers' files may have replaced. A client
// would take it for the value in force, such as seven days of retention where the brokers keep an hour.
func (i *inheritance) dependsOnUnknownFile(e configs.Effective) bool {
	return i.fileUnknown && len(e.Def.Synonyms) > 0 && e.Source == kmsg.ConfigSourceDefaultConfig
}

// asByBroker returns a config with all its synonyms in the form that a real broker gives it. Tools that compare the answers
// of several nodes, or of two runs, would otherwise report a change.
func (i *inheritance) asByBroker(def *configs.Def, c describedConfig) describedConfig {
	if !i.ofBroker {
		return c
	}

	// A broker takes the source from the first synonym. So it calls a value of log.retention.hours a default.
	if len(c.ConfigSynonyms) == 0 {
		c.Source = kmsg.ConfigSourceDefaultConfig
	}
	if c.Value != nil {
		c.Value = new(printedByJava(def, *c.Value))
	}
	// Among the synonyms, it prints only the resource's own value in that way.
	if c.Source == kmsg.ConfigSourceDynamicTopicConfig || c.Source == kmsg.ConfigSourceGroupConfig {
		c.ConfigSynonyms[0].Value = c.Value
	}
	return c
}

// printedByJava returns a value as Kafka prints it after parsing it, such as 0.25 for 0.250.
func printedByJava(def *configs.Def, value string) string {
	parsed, ok := def.Parse(value)
	if !ok {
		return value
	}

	switch parsed := parsed.(type) {
	case bool:
		return strconv.FormatBool(parsed)
	case int64:
		return strconv.FormatInt(parsed, 10)
	case []string:
		return strings.Join(parsed, ",")
	case string:
		return parsed
	case float64:
		// Java prints very small and very large numbers with an exponent. Those stay as they were written.
		if parsed == math.Trunc(parsed) && parsed < 1e7 {
			return strconv.FormatFloat(parsed, 'f', 1, 64)
		}
		if parsed >= 1e-3 && parsed < 1e7 {
			return strconv.FormatFloat(parsed, 'f', -1, 64)
		}
	}
	return value
}

// inheritedSynonyms returns the synonyms of a config of a topic or a group, without the resource's own value.
func inheritedSynonyms(def *configs.Def, layers configs.Layers) []synonym {
	if len(def.Synonyms) == 0 {
		return nil
	}

	// Kafka's default belongs to the last synonym, and has its unit.
	last := def.Synonyms[len(def.Synonyms)-1].Name
	defaults := brokerLayer{values: map[string]string{last: def.Default}, source: kmsg.ConfigSourceDefaultConfig}
	if strings.HasSuffix(last, ".hours") {
		const millisPerHour = 3_600_000
		millis, _ := strconv.ParseInt(def.Default, 10, 64)
		defaults.values[last] = strconv.FormatInt(millis/millisPerHour, 10)
	}

	var synonyms []synonym
	stronger := brokerLayers(layers)
	for _, layer := range append(stronger[:], defaults) {
		for _, s := range def.Synonyms {
			value, ok := layer.values[s.Name]
			if !ok {
				continue
			}

			// As in Apache Kafka, the list begins at the strongest layer that sets the config's first synonym. So a
			// broker that sets log.retention.hours, but not log.retention.ms, lists nothing for retention.ms.
			hasBegun := len(synonyms) > 0
			if hasBegun || s.Name == def.Synonyms[0].Name {
				synonyms = append(synonyms, layer.synonym(s.Name, value))
			}
		}
	}
	return synonyms
}
