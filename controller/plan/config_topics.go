package plan

// This file checks the configs of a topic, when it is created and when they change. It has the rules of Kafka's
// LogConfig that relate several configs. Package configs knows the type and the range of each single one.
//
// Most of these rules are about tiered storage (KIP-405). With it, a broker copies old segments to remote storage, and
// keeps only the newer data on its own disks. So a topic has a limit for all its data, and one for its local data.

import (
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/records"
)

// unknownConfig is the message about an unknown config of a topic or group. Some tools match its first words.
const unknownConfig = "Unknown %s config name: %s; correct it, or list it in %s if the brokers are newer than Kafka 4.4."

// removedConfig is the message about a topic config that Kafka 4 has removed. It begins like unknownConfig.
const removedConfig = "Unknown topic config name: %s; omit it. Kafka 4 has removed this config, so it is accepted only " +
	"while all registered brokers run Kafka 3.9."

// brokersConfig is the message about a broker config on a topic. It begins like unknownConfig.
const brokersConfig = "Unknown topic config name: %s; that is a config of brokers. On a topic, set %s instead."

// aboveLimit is the message about a value beyond the limit that another config or property sets.
const aboveLimit = "%s (%d) must not be above %s (%d); lower the first or raise the second."

const (
	// unlimitedRetention as a limit of a topic's data says that there is none.
	unlimitedRetention = -1
	// sameAsTotal as a limit of a topic's local data stands for the limit of all its data.
	sameAsTotal = -2
)

// checkExistingTopicConfigs refuses a change of the configs of a topic. Like Apache Kafka, it reports invalid configs
// before it reports that the topic does not exist.
func (v *View) checkExistingTopicConfigs(topic string, after, before map[string]string) *Refusal {
	if topic == "" {
		return refuse(kerr.InvalidRequest,
			"The request names no topic; to change the default for all topics, set the matching broker config for all brokers.")
	}
	if err := image.CheckTopicName(topic); err != nil {
		return invalidTopicName(err)
	}
	if refused := v.checkTopicConfigs(after, before); refused != nil {
		return refused
	}
	if _, ok := v.Image.TopicByName(topic); !ok {
		return unknownTopic(topic)
	}
	return nil
}

// checkTopicConfigs refuses an invalid set of configs for a topic. after has the configs with the requested changes,
// and before has them without. Rules between configs also consider the values that a topic inherits from the
// controller's properties.
func (v *View) checkTopicConfigs(after, before map[string]string) *Refusal {
	for _, name := range slices.Sorted(maps.Keys(after)) {
		def, known := v.topicConfigDef(name)
		if !known {
			return unknownTopicConfig(name)
		}
		if problem := def.Check(after[name]); problem != "" {
			return refuse(kerr.InvalidConfig, "%s", problem)
		}
	}

	layers := topicLayers{topic: after, properties: v.Settings.Properties}
	minLag := layers.number(configs.MinCompactionLag)
	maxLag := layers.number(configs.MaxCompactionLag)
	if minLag > maxLag {
		refusal := refuse(kerr.InvalidConfig, aboveLimit, configs.MinCompactionLag, minLag, configs.MaxCompactionLag, maxLag)
		return layers.withOrigin(refusal, configs.MinCompactionLag, configs.MaxCompactionLag)
	}

	if layers.isTrue(configs.RemoteStorage) {
		return layers.checkRemoteStorageOn()
	}
	return layers.checkRemoteStorageOff(before)
}

// topicConfigDef returns the definition by which a new value of a topic config is checked.
//
// The wider rules of an older release end when the first newer broker registers, although metadata.version stays the
// same. That broker would ignore a removed config, and would not start with a value that is out of its range.
func (v *View) topicConfigDef(name string) (*configs.Def, bool) {
	if inKafka39, differs := configs.TopicInKafka39(name); differs {
		if v.newestBrokerRelease().IsKafka39() {
			return inKafka39, true
		}
		if def, isWider := v.widerConfigDef(name); isWider {
			return def, true
		}
	}
	return configs.TopicWith(v.Settings.Properties, name)
}

// widerConfigDef returns the definition of a config, if the releases of all brokers allow more values than Kafka 4.4 does.
func (v *View) widerConfigDef(name string) (*configs.Def, bool) {
	return configs.InRelease(int16(v.newestBrokerRelease().Highest), name)
}

// newestBrokerRelease returns the newest release among the registered brokers. Dummy brokers do not count. The result is
// the unknown release if there is no broker, or if the release of one is unknown.
func (v *View) newestBrokerRelease() records.Release {
	var newest records.Release
	for b := range v.Image.Brokers() {
		if b.Manual() {
			continue
		}
		release := records.ReleaseOf(b.Features)
		if release.Highest == 0 || release.Unsupported() {
			return records.Release{}
		}
		newest.Highest = max(newest.Highest, release.Highest)
	}
	return newest
}

// unknownTopicConfig refuses the name of a config that topics do not have.
func unknownTopicConfig(name string) *Refusal {
	if _, removed := configs.TopicInKafka39(name); removed {
		return refuse(kerr.InvalidConfig, removedConfig, configs.Quote(name))
	}
	if meant, isConverted := configs.TopicConfigFor(name); meant != "" {
		if isConverted {
			meant += " (in milliseconds)"
		}
		return refuse(kerr.InvalidConfig, brokersConfig, configs.Quote(name), meant)
	}
	return refuse(kerr.InvalidConfig, unknownConfig, "topic", configs.Quote(name), configs.PropertyExtraTopicConfigs)
}

// topicLayers are a topic's configs on top of the controller's properties. They omit the defaults
// for all brokers, because those may change later without a check of the topic.
type topicLayers struct {
	topic      map[string]string
	properties map[string]string
}

// value returns the effective value of a config, parsed to its type. If that value is invalid, which a property can
// be, it returns Kafka's default.
func (l topicLayers) value(name string) any {
	def, _ := configs.Topic(name)
	effective := def.Effective(configs.Layers{Topic: l.topic, Static: l.properties})
	if effective.Value != nil {
		if value, ok := def.Parse(*effective.Value); ok {
			return value
		}
	}

	defaultValue, _ := def.Parse(def.Default)
	return defaultValue
}

// withOrigin adds to a refusal which of the configs that it is about are inherited. The topic's description shows the brokers'
// defaults for those, which may differ.
func (l topicLayers) withOrigin(refusal *Refusal, names ...string) *Refusal {
	for _, name := range names {
		if _, isOwn := l.topic[name]; !isOwn {
			refusal.Message += fmt.Sprintf(" The topic does not set %s, so this check uses the controller's default, not the brokers'; "+
				"set it on the topic too.", name)
		}
	}
	return refusal
}

func (l topicLayers) number(name string) int64  { return l.value(name).(int64) }
func (l topicLayers) isTrue(name string) bool   { return l.value(name).(bool) }
func (l topicLayers) list(name string) []string { return l.value(name).([]string) }

// checkRemoteStorageOff checks a topic that is to have no tiered storage. Turning it off deletes the remote data, so
// the topic's configs must confirm that (KIP-950).
func (l topicLayers) checkRemoteStorageOff(before map[string]string) *Refusal {
	previous := topicLayers{topic: before}
	turnsOff := previous.isTrue(configs.RemoteStorage)
	if turnsOff && !l.isTrue(configs.RemoteDelete) {
		return refuse(kerr.InvalidConfig,
			"Turning off %s deletes the remote data; confirm with %s=true, or only stop copying with %s=true.",
			configs.RemoteStorage, configs.RemoteDelete, configs.RemoteCopyDisable)
	}
	return nil
}

// retentionConfigs names the configs that limit a topic's data in one unit, bytes or milliseconds.
type retentionConfigs struct {
	// total limits all data of the topic.
	total string
	// local limits the data on the brokers' disks.
	local string
	// copyLag delays the copy to remote storage.
	copyLag string
}

// checkRemoteStorageOn checks a topic that is to have tiered storage (KIP-405, KIP-950).
func (l topicLayers) checkRemoteStorageOn() *Refusal {
	clusterHasIt, _ := configs.ParseBool(l.properties[configs.PropertyRemoteStorage])
	if !clusterHasIt {
		return refuse(kerr.InvalidConfig, "%s needs tiered storage; set %s=true on brokers and controllers first.",
			configs.RemoteStorage, configs.PropertyRemoteStorage)
	}

	for _, policy := range l.list(configs.CleanupPolicy) {
		if policy != "delete" {
			refusal := refuse(kerr.InvalidConfig, "%s does not support compaction; set %s to delete or leave it empty.",
				configs.RemoteStorage, configs.CleanupPolicy)
			return l.withOrigin(refusal, configs.CleanupPolicy)
		}
	}

	inBothUnits := []retentionConfigs{
		{total: configs.RetentionBytes, local: configs.LocalRetentionBytes, copyLag: configs.RemoteCopyLagBytes},
		{total: configs.RetentionMs, local: configs.LocalRetentionMs, copyLag: configs.RemoteCopyLagMs},
	}
	for _, names := range inBothUnits {
		if refused := l.checkLocalRetention(names); refused != nil {
			return l.withOrigin(refused, names.local, names.total)
		}
		if refused := l.checkCopyLag(names); refused != nil {
			return refused
		}
	}
	return nil
}

// checkLocalRetention refuses a limit of a topic's local data above the limit of all its data. While nothing is copied
// to remote storage, the two limits must be equal.
func (l topicLayers) checkLocalRetention(names retentionConfigs) *Refusal {
	local := l.number(names.local)
	total := l.number(names.total)
	totalIsLimited := total >= 0

	switch {
	case local == sameAsTotal:
		return nil
	case totalIsLimited && local == unlimitedRetention:
		return refuse(kerr.InvalidConfig, "%s cannot be unlimited (-1) while %s is %d; set a limit.",
			names.local, names.total, total)
	case totalIsLimited && local > total:
		return refuse(kerr.InvalidConfig, aboveLimit, names.local, local, names.total, total)
	case local != total && l.isTrue(configs.RemoteCopyDisable):
		return refuse(kerr.InvalidConfig, "%s (%d) must equal %s (%d) while %s is true; set %[1]s to -2, which makes them equal.",
			names.local, local, names.total, total, configs.RemoteCopyDisable)
	}
	return nil
}

// checkCopyLag refuses a delay of copies beyond the limit of a topic's local data. The local data
// would be deleted before it is copied.
func (l topicLayers) checkCopyLag(names retentionConfigs) *Refusal {
	limitName := names.local
	if l.number(names.local) == sameAsTotal {
		limitName = names.total
	}
	limit := l.number(limitName)
	isLimited := limit >= 0

	lag := l.number(names.copyLag)
	if isLimited && lag > limit {
		refusal := refuse(kerr.InvalidConfig, aboveLimit, names.copyLag, lag, limitName, limit)
		return l.withOrigin(refusal, names.copyLag, limitName)
	}
	return nil
}

// topicConfigRecords returns the records of a new topic's configs, by name. If one of them is
// min.insync.replicas, a ClearELR record follows (KIP-966). A new topic has no ELR, but brokers
// expect the record.
func (v *View) topicConfigRecords(topic string, topicConfigs map[string]string) []records.Record {
	var recs []records.Record
	for _, name := range slices.Sorted(maps.Keys(topicConfigs)) {
		recs = append(recs, &records.Config{
			ResourceType: image.ConfigTopic, ResourceName: topic, Name: name, Value: new(topicConfigs[name]),
		})
	}
	return append(recs, v.clearELR(recs)...)
}
