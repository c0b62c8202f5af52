package health

// This file finds stored configs that were valid in Kafka 3.9, and that an upgrade of the brokers will trip over.

import (
	"fmt"

	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/records"
	"yakt/records/text/printed"
	"yakt/records/text/shell"
)

// levelKafka41 is 4.1-IV0. Brokers that support this metadata.version do not start beside a small segment.bytes.
const levelKafka41 records.MetadataVersion = 26

var legacyConfigsCheck = definition{
	code: "LEGACY_CONFIGS", severity: Note, except: exception{Warning, "if a registered broker cannot start because of one"},
	meaning: `Some topics or brokers have configs from Kafka 3.9 that newer brokers reject or ignore. Brokers of Kafka 4.1 and
		later exit at startup while any topic has a {segment.bytes} below 1 MiB. The check clears once {metadata.version} is 4.1 or later.`,
	action: `Raise or delete each small {segment.bytes}, as in {yakt topics alter TOPIC --delete segment.bytes}, before you
		[upgrade the brokers](migrate/kafka-3.9.md#upgrade-the-brokers). If a broker has already exited, do the same and start it again.`,
}

// checkLegacyConfigs reports the configs that newer brokers reject or ignore. It warns once such a broker is registered and a
// value prevents its start, because that broker usually registers before it exits.
func (c *cluster) checkLegacyConfigs(checks *checkList) {
	// The upgrade is complete, so large clusters need not pay for a pass over all their configs.
	if c.img.MetadataVersion() >= levelKafka41 {
		return
	}

	// The values that prevent a start come first, because the others could fill the list.
	var found finding
	fix := newRemedy(ReplaceConfigs, noNode)
	c.addLegacyTopicConfigs(&found, &fix, configs.PreventsStart, "prevents the start of Kafka 4.1 and later")
	blocksStart := found.total > 0
	c.addLegacyTopicConfigs(&found, &fix, configs.Ignored, "is ignored by Kafka 4")
	c.addLegacyBrokerConfigs(&found, &fix)

	blocksRegistered := blocksStart && c.hasBrokerSince(levelKafka41)
	summary := printed.Amount(found.total, "config") + " from an older Kafka release will not work on newer brokers."
	if blocksStart {
		summary += " Brokers of Kafka 4.1 and later do not start while a topic has a segment.bytes below 1 MiB."
	}
	checks.add(legacyConfigsCheck.exceptIf(blocksRegistered), found, summary, fix)
}

// addLegacyTopicConfigs adds the topic configs on which an upgrade has an effect.
func (c *cluster) addLegacyTopicConfigs(found *finding, fix *remedy, effect configs.UpgradeEffect, consequence string) {
	for topic := range c.img.ConfigResources(image.ConfigTopic) {
		for key, value := range c.img.Configs(image.ConfigTopic, topic) {
			switch {
			case configs.TopicUpgradeEffect(key, value) != effect:
			case c.sight.Topic(topic) && c.sight.Configs(topic):
				found.add("topic", topic, fmt.Sprintf("%s=%s %s", key, configs.Quote(value), consequence))
				fix.addCommand(ReplaceConfigs, c.deleteConfigsCommand(topic, []string{key}))
			default:
				found.total++
			}
		}
	}
}

// addLegacyBrokerConfigs adds the dynamic broker configs that an upgrade turns off.
func (c *cluster) addLegacyBrokerConfigs(found *finding, fix *remedy) {
	for broker := range c.img.ConfigResources(image.ConfigBroker) {
		for key, value := range c.img.Configs(image.ConfigBroker, broker) {
			switch {
			case configs.BrokerUpgradeEffect(key, value) == configs.Unaffected:
			case c.sight.ClusterConfigs:
				found.add(kindSetting, brokerConfigName(broker, key), configs.Quote(value)+" is ignored by Kafka 4")
				if !c.facts.Shadow {
					fix.addCommand(ReplaceConfigs, deleteBrokerConfigCommand(broker, key))
				}
			default:
				found.total++
			}
		}
	}
}

// deleteBrokerConfigCommand returns the command that removes a dynamic config. broker is "" for the default of all brokers.
func deleteBrokerConfigCommand(broker, key string) string {
	if broker == "" {
		return shell.Command("brokers alter", nil, "--all", "--delete="+key)
	}
	return shell.Command("brokers alter", []string{broker}, "--delete="+key)
}

// hasBrokerSince reports whether a broker with a process is registered whose release supports a metadata.version.
func (c *cluster) hasBrokerSince(level records.MetadataVersion) bool {
	for b := range c.img.Brokers() {
		if !b.Manual() && records.ReleaseOf(b.Features).Highest >= level {
			return true
		}
	}
	return false
}

// hasKafka39Broker reports whether a registered broker runs Kafka 3.9.
func (c *cluster) hasKafka39Broker() bool {
	for b := range c.img.Brokers() {
		if records.ReleaseOf(b.Features).IsKafka39() {
			return true
		}
	}
	return false
}
