package plan

// This file lists the effective configs of a new topic, for the response to CreateTopics (KIP-525).

import (
	"maps"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/configs"
	"yakt/controller/image"
)

// topicDefaults has the configs of a topic that sets none, with the metadata from which they follow. Most topics set
// none, and building this list would be the largest cost of their plan.
type topicDefaults struct {
	// cluster has the dynamic defaults of all brokers.
	cluster map[string]string
	kafka44 bool
	// described is shared by many responses, so nothing may change it.
	described []kmsg.CreateTopicsResponseTopicConfig
}

// createdConfigs returns all effective configs of a new topic that sets these. The caller must not change the result.
func (v *View) createdConfigs(topicConfigs map[string]string) []kmsg.CreateTopicsResponseTopicConfig {
	if v.topicDefaults == nil || !v.topicDefaults.holdFor(v.Image) {
		v.topicDefaults = &topicDefaults{
			cluster: maps.Collect(v.Image.Configs(image.ConfigBroker, "")),
			kafka44: v.level().HasKafka44(),
		}
	}

	defaults := v.topicDefaults
	if len(topicConfigs) > 0 {
		return defaults.describeWith(topicConfigs, v.Settings)
	}
	if defaults.described == nil {
		defaults.described = defaults.describeWith(nil, v.Settings)
	}
	return defaults.described
}

// holdFor reports whether an image still has the metadata from which the defaults follow.
func (d *topicDefaults) holdFor(img *image.Image) bool {
	if d.kafka44 != img.MetadataVersion().HasKafka44() || len(d.cluster) != img.NumConfigs(image.ConfigBroker, "") {
		return false
	}
	for name, old := range d.cluster {
		if value, ok := img.Config(image.ConfigBroker, "", name); !ok || value != old {
			return false
		}
	}
	return true
}

// describeWith returns the defaults with the configs of a topic on top, in the form of the response.
func (d *topicDefaults) describeWith(topicConfigs map[string]string, settings *Settings) []kmsg.CreateTopicsResponseTopicConfig {
	effective := configs.EffectiveTopic(configs.Layers{
		Topic:   topicConfigs,
		Cluster: d.cluster,
		Static:  settings.Properties,
		Secret:  settings.SecretProperties,
		Kafka44: d.kafka44,
	})

	described := make([]kmsg.CreateTopicsResponseTopicConfig, len(effective))
	for i, config := range effective {
		described[i].Name = config.Def.Name
		described[i].Value = config.Value
		described[i].Source = int8(config.Source)
		described[i].IsSensitive = config.Secret()
	}
	return described
}
