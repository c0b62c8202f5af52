package configs

// This file defines the configs of topics, as Kafka's LogConfig does. It also finds the effective value of a config:
// a topic that does not set it inherits it from a synonym, which is a broker config with the same meaning, such as
// log.retention.hours for retention.ms. If no synonym is set either, the default of the definition applies.

import (
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Names of configs with rules elsewhere in the controller.
const (
	CleanupPolicy       = "cleanup.policy"
	LocalRetentionBytes = "local.retention.bytes"
	LocalRetentionMs    = "local.retention.ms"
	MaxCompactionLag    = "max.compaction.lag.ms"
	MinCompactionLag    = "min.compaction.lag.ms"
	MinISR              = "min.insync.replicas"
	RemoteCopyDisable   = "remote.log.copy.disable"
	RemoteCopyLagBytes  = "remote.copy.lag.bytes"
	RemoteCopyLagMs     = "remote.copy.lag.ms"
	RemoteDelete        = "remote.log.delete.on.disable"
	RemoteStorage       = "remote.storage.enable"
	RetentionBytes      = "retention.bytes"
	RetentionMs         = "retention.ms"

	PropertyRemoteStorage = "remote.log.storage.system.enable"
	PropertyDeleteTopics  = "delete.topic.enable"
)

const (
	// maxLong is the largest value of Java's long. As a default, it means that there is no limit.
	maxLong = "9223372036854775807"
	// maxArray is the length of the largest array in Java.
	maxArray = 2147483639
)

var (
	compressionType = oneOf("uncompressed", "zstd", "lz4", "snappy", "gzip", "producer")
	timestampType   = oneOf("CreateTime", "LogAppendTime")
)

// topicConfigs lists the 37 documented topic configs of Apache Kafka 4.4.0, and an internal one for tests. It must be
// sorted by name. The arguments of topic are the name, the type, the default, the rule, and then the synonyms.
var topicConfigs = []Def{
	topic(CleanupPolicy, list, "delete", subsetOf("compact", "delete"), "log.cleanup.policy"),
	topic("compression.gzip.level", integer, "-1", gzipLevel, "compression.gzip.level"),
	topic("compression.lz4.level", integer, "9", between(1, 17), "compression.lz4.level"),
	topic("compression.type", text, "producer", compressionType, "compression.type"),
	topic("compression.zstd.level", integer, "3", between(-131072, 22), "compression.zstd.level"),
	topic("delete.retention.ms", long, "86400000", atLeast(0), "log.cleaner.delete.retention.ms"),
	since44(topic("errors.deadletterqueue.group.enable", boolean, "false", anyValue)),
	topic("file.delete.delay.ms", long, "60000", atLeast(0), "log.segment.delete.delay.ms"),
	topic("flush.messages", long, maxLong, atLeast(1), "log.flush.interval.messages"),
	topic("flush.ms", long, maxLong, atLeast(0), "log.flush.interval.ms", "log.flush.scheduler.interval.ms"),
	topic("follower.replication.throttled.replicas", list, "", throttledReplicas),
	topic("index.interval.bytes", integer, "4096", atLeast(0), "log.index.interval.bytes"),
	{Name: "internal.segment.bytes", Type: integer, internal: true},
	topic("leader.replication.throttled.replicas", list, "", throttledReplicas),
	topic(LocalRetentionBytes, long, "-2", atLeast(-2), "log.local.retention.bytes"),
	topic(LocalRetentionMs, long, "-2", atLeast(-2), "log.local.retention.ms"),
	topic(MaxCompactionLag, long, maxLong, atLeast(1), "log.cleaner.max.compaction.lag.ms"),
	since44(topic("max.decompressed.message.bytes", integer, strconv.Itoa(maxArray), between(1, maxArray),
		"max.decompressed.message.bytes")),
	topic("max.message.bytes", integer, "1048588", atLeast(0), "message.max.bytes"),
	topic("message.timestamp.after.max.ms", long, "3600000", atLeast(0), "log.message.timestamp.after.max.ms"),
	topic("message.timestamp.before.max.ms", long, maxLong, atLeast(0), "log.message.timestamp.before.max.ms"),
	topic("message.timestamp.type", text, "CreateTime", timestampType, "log.message.timestamp.type"),
	topic("min.cleanable.dirty.ratio", double, "0.5", between(0, 1), "log.cleaner.min.cleanable.ratio"),
	topic(MinCompactionLag, long, "0", atLeast(0), "log.cleaner.min.compaction.lag.ms"),
	topic(MinISR, integer, "1", atLeast(1), MinISR),
	topic("preallocate", boolean, "false", anyValue, "log.preallocate"),
	since44(topic(RemoteCopyLagBytes, long, "-1", atLeast(-1), "log.remote.copy.lag.bytes")),
	since44(topic(RemoteCopyLagMs, long, "0", atLeast(-1), "log.remote.copy.lag.ms")),
	topic(RemoteCopyDisable, boolean, "false", anyValue),
	topic(RemoteDelete, boolean, "false", anyValue),
	topic(RemoteStorage, boolean, "false", anyValue),
	topic(RetentionBytes, long, "-1", anyValue, "log.retention.bytes"),
	topic(RetentionMs, long, "604800000", atLeast(-1),
		"log.retention.ms", "log.retention.minutes", "log.retention.hours"),
	topic("segment.bytes", integer, "1073741824", atLeast(1<<20), "log.segment.bytes"),
	topic("segment.index.bytes", integer, "10485760", atLeast(4), "log.index.size.max.bytes"),
	topic("segment.jitter.ms", long, "0", atLeast(0), "log.roll.jitter.ms", "log.roll.jitter.hours"),
	topic("segment.ms", long, "604800000", atLeast(1), "log.roll.ms", "log.roll.hours"),
	topic("unclean.leader.election.enable", boolean, "false", anyValue, "unclean.leader.election.enable"),
}

// topic defines a topic config. Its synonyms are in the order of their priority, the highest first.
func topic(name string, configType kmsg.ConfigType, defaultValue string, allowed rule, synonyms ...string) Def {
	def := Def{Name: name, Type: configType, Default: defaultValue, rule: allowed}
	for _, synonym := range synonyms {
		def.Synonyms = append(def.Synonyms, Synonym{Name: synonym, unit: unitInName(synonym)})
	}
	return def
}

// unitInName returns the unit with which the name of a synonym ends. It returns 0 if the synonym has the same unit as
// its topic config.
func unitInName(synonym string) time.Duration {
	switch {
	case strings.HasSuffix(synonym, ".minutes"):
		return time.Minute
	case strings.HasSuffix(synonym, ".hours"):
		return time.Hour
	}
	return 0
}

// since44 marks a config that brokers before Kafka 4.4 do not have.
func since44(d Def) Def {
	d.since44 = true
	return d
}

// Topic returns the definition of a topic config.
func Topic(name string) (*Def, bool) { return find(topicConfigs, name) }

// TopicConfigFor returns the name of the topic config whose default a broker config provides, or "". isConverted says
// that the topic config is in milliseconds, and the broker config is not.
func TopicConfigFor(brokerConfig string) (name string, isConverted bool) {
	for _, def := range topicConfigs {
		for _, synonym := range def.Synonyms {
			if synonym.Name == brokerConfig {
				return def.Name, synonym.unit != 0
			}
		}
	}
	return "", false
}

// Effective is a config with its effective value and the source of the value.
type Effective struct {
	Def *Def
	// Value is nil if the config has neither a value nor a default, or if its value is secret.
	Value  *string
	Source kmsg.ConfigSource
}

// Secret reports whether the value is missing because it is one of Layers.Secret.
func (e Effective) Secret() bool {
	return e.Value == nil && e.Source == kmsg.ConfigSourceStaticBrokerConfig
}

// Layers holds the configs that determine a topic's effective configs, highest priority first.
type Layers struct {
	// Topic has the configs that the topic sets itself.
	Topic map[string]string
	// Node has the dynamic configs of the broker that gets the request.
	Node map[string]string
	// Cluster has the dynamic configs that are the defaults for all brokers.
	Cluster map[string]string
	// Static has the node's properties.
	Static map[string]string
	// Secret has the keys of Static whose values no response may show.
	Secret map[string]bool
	// Kafka44 says that the brokers have the configs of Kafka 4.4.
	Kafka44 bool
}

// EffectiveTopic returns the effective configs of a topic by name. It omits configs that the topic
// does not set if they are internal or too new for the brokers.
func EffectiveTopic(l Layers) []Effective {
	table := withExtra(topicConfigs, l.Static[PropertyExtraTopicConfigs])
	effective := make([]Effective, 0, len(topicConfigs))
	for def := range each(table) {
		_, setByTopic := l.Topic[def.Name]
		tooNew := def.since44 && !l.Kafka44
		alwaysListed := !def.internal && !tooNew
		if setByTopic || alwaysListed {
			effective = append(effective, def.Effective(l))
		}
	}

	// A topic may still have a config that Kafka 4 has removed.
	for def := range each(topicConfigs39) {
		_, setByTopic := l.Topic[def.Name]
		_, listed := find(table, def.Name)
		if setByTopic && !listed {
			effective = append(effective, def.Effective(l))
		}
	}
	return effective
}

// Effective returns the effective value of the config and its source. Any synonym in a higher layer wins over all
// synonyms in a lower one.
func (d *Def) Effective(l Layers) Effective {
	if value, ok := l.Topic[d.Name]; ok {
		return Effective{Def: d, Value: new(value), Source: kmsg.ConfigSourceDynamicTopicConfig}
	}

	if value, ok := d.inherit(l.Node, nil); ok {
		return Effective{Def: d, Value: value, Source: kmsg.ConfigSourceDynamicBrokerConfig}
	}
	if value, ok := d.inherit(l.Cluster, nil); ok {
		return Effective{Def: d, Value: value, Source: kmsg.ConfigSourceDynamicDefaultBrokerConfig}
	}
	if value, ok := d.inherit(l.Static, l.Secret); ok {
		return Effective{Def: d, Value: value, Source: kmsg.ConfigSourceStaticBrokerConfig}
	}

	hasNoDefault := d.internal && d.Default == ""
	if hasNoDefault {
		return Effective{Def: d, Value: nil, Source: kmsg.ConfigSourceDefaultConfig}
	}
	return Effective{Def: d, Value: &d.Default, Source: kmsg.ConfigSourceDefaultConfig}
}

// inherit returns the value of the first synonym that is set in one layer of broker configs, or false if none is.
// It skips a value that it cannot convert. For a secret synonym it returns nil and true, so that no response shows it.
func (d *Def) inherit(layer map[string]string, secret map[string]bool) (*string, bool) {
	for _, synonym := range d.Synonyms {
		brokerValue, isSet := layer[synonym.Name]
		if !isSet {
			continue
		}
		if secret[synonym.Name] {
			return nil, true
		}
		if value, ok := synonym.convert(brokerValue); ok {
			return new(value), true
		}
	}
	return nil, false
}

// convert returns the value of the broker config as a value of the topic config. It returns false
// if the value must be a number, but is not.
func (s Synonym) convert(value string) (string, bool) {
	value = Trim(value)
	if s.isList {
		first, _, _ := strings.Cut(value, ",")
		return Trim(first), true
	}
	if s.unit == 0 {
		return value, true
	}

	units, err := strconv.ParseInt(value, 10, 32)
	millis := units * s.unit.Milliseconds()
	return strconv.FormatInt(millis, 10), err == nil
}

// CheckProperty checks the value of a broker config that provides the default of a topic config. It
// returns a sentence that explains why the value is not allowed, or "" if it is. It accepts all
// values of other broker configs.
func CheckProperty(name, value string) string {
	for def := range each(topicConfigs) {
		for _, synonym := range def.Synonyms {
			if synonym.Name == name {
				return def.checkSynonym(synonym, value)
			}
		}
	}
	return ""
}

// checkSynonym checks the value of a synonym by the rule of its topic config, like [Def.Check].
func (d *Def) checkSynonym(synonym Synonym, value string) string {
	property := *d
	property.Name = synonym.Name
	if synonym.unit != 0 {
		// Minutes and hours have 32 bits. The rule needs no conversion: its lowest value is -1, 0 or 1 in all units.
		property.Type = integer
	}
	return property.Check(value)
}
