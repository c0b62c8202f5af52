package configs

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
	maxLong  = "9223372036854775807" // the largest value of a long
	maxArray = 2147483639            // the length of the largest array in Java
)

var (
	compressionType = oneOf("uncompressed", "zstd", "lz4", "snappy", "gzip", "producer")
	timestampType   = oneOf("CreateTime", "LogAppendTime")
)

// topicConfigs lists the 37 documented topic configs of Apache Kafka 4.4.0 by name, and an internal
// one for tests.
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

// topic defines a topic config. The name of a synonym shows its unit if it is not the same.
func topic(name string, t kmsg.ConfigType, otherwise string, r rule, synonyms ...string) Def {
	d := Def{Name: name, Type: t, Default: otherwise, rule: r}
	for _, s := range synonyms {
		var unit time.Duration
		switch {
		case strings.HasSuffix(s, ".minutes"):
			unit = time.Minute
		case strings.HasSuffix(s, ".hours"):
			unit = time.Hour
		}
		d.Synonyms = append(d.Synonyms, Synonym{Name: s, unit: unit})
	}
	return d
}

// Topic returns the definition of a topic config.
func Topic(name string) (*Def, bool) { return find(topicConfigs, name) }

// Effective is a config with its effective value and the source of the value.
type Effective struct {
	Def    *Def
	Value  *string // nil if the config has neither a value nor a default, or is secret
	Source kmsg.ConfigSource
}

// Secret reports whether the value is missing because it is one of Layers.Secret.
func (e Effective) Secret() bool {
	return e.Value == nil && e.Source == kmsg.ConfigSourceStaticBrokerConfig
}

// Layers holds the configs that determine a topic's effective configs, highest priority first.
type Layers struct {
	Topic   map[string]string // of the topic
	Node    map[string]string // of the broker that gets the request
	Cluster map[string]string // of all brokers
	Static  map[string]string // the node's properties
	Secret  map[string]bool   // the keys of Static whose values no response may show
	Kafka44 bool              // the brokers have the configs of Kafka 4.4
}

// since44 marks a config that brokers before Kafka 4.4 do not have.
func since44(d Def) Def {
	d.since44 = true
	return d
}

// EffectiveTopic returns the effective configs of a topic by name. It omits configs that the topic
// does not set if they are internal or too new for the brokers.
func EffectiveTopic(l Layers) []Effective {
	out := make([]Effective, 0, len(topicConfigs))
	for d := range each(withExtra(topicConfigs, l.Static[PropertyExtraTopicConfigs])) {
		if _, set := l.Topic[d.Name]; !set && (d.internal || d.since44 && !l.Kafka44) {
			continue
		}
		out = append(out, d.Effective(l))
	}
	return out
}

// Effective returns the effective value of the config and its source.
func (d *Def) Effective(l Layers) Effective {
	if value, ok := l.Topic[d.Name]; ok {
		return Effective{d, new(value), kmsg.ConfigSourceDynamicTopicConfig}
	}
	for _, layer := range []struct {
		set    map[string]string
		source kmsg.ConfigSource
	}{
		{l.Node, kmsg.ConfigSourceDynamicBrokerConfig},
		{l.Cluster, kmsg.ConfigSourceDynamicDefaultBrokerConfig},
		{l.Static, kmsg.ConfigSourceStaticBrokerConfig},
	} {
		for _, s := range d.Synonyms {
			if set, ok := layer.set[s.Name]; ok {
				if layer.source == kmsg.ConfigSourceStaticBrokerConfig && l.Secret[s.Name] {
					return Effective{d, nil, layer.source}
				}
				if value, ok := s.convert(set); ok {
					return Effective{d, new(value), layer.source}
				}
			}
		}
	}
	if d.internal && d.Default == "" {
		return Effective{d, nil, kmsg.ConfigSourceDefaultConfig}
	}
	return Effective{d, &d.Default, kmsg.ConfigSourceDefaultConfig}
}

// convert returns the value of the broker config as a value of the topic config. It returns false
// if the value must be a number, but is not.
func (s Synonym) convert(value string) (string, bool) {
	value = trim(value)
	if s.many {
		first, _, _ := strings.Cut(value, ",")
		return trim(first), true
	}
	if s.unit == 0 {
		return value, true
	}
	n, err := strconv.ParseInt(value, 10, 32)
	return strconv.FormatInt(n*s.unit.Milliseconds(), 10), err == nil
}

// CheckProperty checks the value of a broker config that provides the default of a topic config. It
// returns a sentence that explains why the value is not allowed, or "" if it is. It accepts all
// values of other broker configs.
func CheckProperty(name, value string) string {
	for d := range each(topicConfigs) {
		for _, s := range d.Synonyms {
			if s.Name != name {
				continue
			}
			property := *d
			property.Name = name
			if s.unit != 0 {
				property.Type = integer // the least value is -1, 0 or 1, which all units share
			}
			return property.Check(value)
		}
	}
	return ""
}
