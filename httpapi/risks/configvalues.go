package risks

// This file finds the value of a config that is in effect on one broker.

import (
	"maps"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/configs"
)

// A ConfigValue is the value of a config that is in effect, or will be. The zero value is unknown.
type ConfigValue struct {
	Text string
	// Known says that the metadata or a broker confirms Text. Otherwise Text is empty, or from [StaticConfigs.Presumed].
	Known bool
}

func knownValue(text string) ConfigValue { return ConfigValue{Text: text, Known: true} }

// BrokerConfigs has the layers of configs on one broker, with secrets redacted. A layer that the caller may not read is nil.
type BrokerConfigs struct {
	// Own and Cluster have the dynamic configs of the broker, and the defaults of all brokers.
	Own, Cluster map[string]string
	// Static is only called if no dynamic config decides a value, since it may have to ask the broker.
	Static func() StaticConfigs
}

// StaticConfigs has the configs from a broker's properties file, and its defaults.
type StaticConfigs struct {
	// Reported has those that the broker applies now, with nil for a config without a value.
	Reported map[string]*string
	// Presumed stands in for the others: those that a dynamic config overrides, and those of a dummy broker.
	Presumed map[string]string
}

// Value returns the value in effect of a config that a topic does not set. def must have a synonym.
func (b BrokerConfigs) Value(def *configs.Def) ConfigValue {
	dynamic := def.Effective(configs.Layers{Node: b.Own, Cluster: b.Cluster})
	if dynamic.Source != kmsg.ConfigSourceDefaultConfig {
		return knownValue(*dynamic.Value)
	}
	if b.Static == nil {
		return ConfigValue{}
	}

	static := b.Static()
	if _, isReported := static.Reported[def.Synonyms[0].Name]; isReported {
		reported := def.Effective(configs.Layers{Static: withConfigEdits(nil, static.Reported)})
		return knownValue(*reported.Value)
	}

	// While log.retention.ms is overridden, the reported log.retention.hours need not be that of the file.
	presumed := def.Effective(configs.Layers{Static: static.Presumed})
	if presumed.Source == kmsg.ConfigSourceStaticBrokerConfig {
		return ConfigValue{Text: *presumed.Value}
	}
	return ConfigValue{}
}

// dynamicOf returns the dynamic values that decide a config. If a change leaves them as they are, it has no effect, even
// if the value in effect is unknown.
func (b BrokerConfigs) dynamicOf(def *configs.Def) map[string]string {
	deciding := map[string]string{}
	for _, layer := range []map[string]string{b.Cluster, b.Own} {
		for _, synonym := range def.Synonyms {
			if value, isSet := layer[synonym.Name]; isSet {
				deciding[synonym.Name] = value
			}
		}
	}
	return deciding
}

// withConfigEdits returns a copy of some configs with edits, of which a nil one removes its config.
func withConfigEdits(stored map[string]string, edits map[string]*string) map[string]string {
	edited := map[string]string{}
	maps.Copy(edited, stored)
	for name, value := range edits {
		delete(edited, name)
		if value != nil {
			edited[name] = *value
		}
	}
	return edited
}
