package plan

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/records"
)

// checkTopicConfigs refuses an invalid set of configs for a topic. was is the previous set. Rules
// between configs also consider the values that a topic inherits from the controller's properties.
func (v *View) checkTopicConfigs(set, was map[string]string) *Refusal {
	for _, name := range slices.Sorted(maps.Keys(set)) {
		d, ok := configs.TopicWith(v.Settings.Properties, name)
		if !ok {
			return unknownTopicConfig(name)
		}
		if wrong := d.Check(set[name]); wrong != "" {
			return refuse(kerr.InvalidConfig, "%s", wrong)
		}
	}
	layers := topicLayers{set, v.Settings.Properties}
	least := layers.number(configs.MinCompactionLag)
	most := layers.number(configs.MaxCompactionLag)
	if least > most {
		return refuse(kerr.InvalidConfig, aboveLimit, configs.MinCompactionLag, least, configs.MaxCompactionLag, most)
	}
	return layers.checkRemoteStorage(was)
}

func unknownTopicConfig(name string) *Refusal {
	return refuse(kerr.InvalidConfig, unknownConfig, "topic", configs.Quote(name), configs.PropertyExtraTopicConfigs)
}

const unknownConfig = "Unknown %s config name: %s; correct it, or list it in %s if the brokers are newer than Kafka 4.4."

// Messages about a value beyond the limit that another config or property sets.
const (
	aboveLimit = "%s (%d) must not be above %s (%d); lower the first or raise the second."
	belowLimit = "%s (%d) must not be below %s (%d); raise the first or lower the second."
)

// topicLayers are a topic's configs on top of the controller's properties. They omit the defaults
// for all brokers, because those may change later without a check of the topic.
type topicLayers struct{ topic, static map[string]string }

// value returns the value of a config in its own type.
func (l topicLayers) value(name string) any {
	d, _ := configs.Topic(name)
	if e := d.Effective(configs.Layers{Topic: l.topic, Static: l.static}); e.Value != nil {
		if value, ok := d.Parse(*e.Value); ok {
			return value
		}
	}
	value, _ := d.Parse(d.Default) // the property is invalid
	return value
}

func (l topicLayers) number(name string) int64  { return l.value(name).(int64) }
func (l topicLayers) isTrue(name string) bool   { return l.value(name).(bool) }
func (l topicLayers) list(name string) []string { return l.value(name).([]string) }

// checkRemoteStorage checks the rules of tiered storage (KIP-405, KIP-950).
func (l topicLayers) checkRemoteStorage(was map[string]string) *Refusal {
	if !l.isTrue(configs.RemoteStorage) {
		if (topicLayers{topic: was}).isTrue(configs.RemoteStorage) && !l.isTrue(configs.RemoteDelete) {
			return refuse(kerr.InvalidConfig,
				"Turning off %s deletes the remote data; confirm with %s=true, or only stop copying with %s=true.",
				configs.RemoteStorage, configs.RemoteDelete, configs.RemoteCopyDisable)
		}
		return nil
	}
	if on, _ := configs.ParseBool(l.static[configs.PropertyRemoteStorage]); !on {
		return refuse(kerr.InvalidConfig, "%s needs tiered storage; set %s=true on brokers and controllers first.",
			configs.RemoteStorage, configs.PropertyRemoteStorage)
	}
	if slices.ContainsFunc(l.list(configs.CleanupPolicy), func(p string) bool { return p != "delete" }) {
		return refuse(kerr.InvalidConfig, "%s does not support compaction; set %s to delete or leave it empty.",
			configs.RemoteStorage, configs.CleanupPolicy)
	}
	for _, kind := range []struct{ local, total, copyLag string }{
		{configs.LocalRetentionBytes, configs.RetentionBytes, configs.RemoteCopyLagBytes},
		{configs.LocalRetentionMs, configs.RetentionMs, configs.RemoteCopyLagMs},
	} {
		if r := l.checkLocalRetention(kind.local, kind.total); r != nil {
			return r
		}
		if r := l.checkCopyLag(kind.copyLag, kind.local, kind.total); r != nil {
			return r
		}
	}
	return nil
}

// sameAsTotal as a limit of a topic's local data stands for the limit of all its data.
const sameAsTotal = -2

// checkCopyLag refuses a delay of copies beyond the limit of a topic's local data. The local data
// would be deleted before it is copied.
func (l topicLayers) checkCopyLag(lagName, localName, totalName string) *Refusal {
	lag := l.number(lagName)
	limitName := localName
	if l.number(localName) == sameAsTotal {
		limitName = totalName
	}
	if limit := l.number(limitName); limit >= 0 && lag > 0 && lag > limit {
		return refuse(kerr.InvalidConfig, aboveLimit, lagName, lag, limitName, limit)
	}
	return nil
}

// checkLocalRetention checks the limit of a topic's local data against the limit of all its data.
func (l topicLayers) checkLocalRetention(localName, totalName string) *Refusal {
	const unlimited = -1
	local := l.number(localName)
	total := l.number(totalName)
	switch {
	case local == sameAsTotal:
		return nil
	case total >= 0 && local == unlimited:
		return refuse(kerr.InvalidConfig, "%s cannot be unlimited (-1) while %s is %d; set a limit.",
			localName, totalName, total)
	case total >= 0 && local > total:
		return refuse(kerr.InvalidConfig, aboveLimit, localName, local, totalName, total)
	case local != total && l.isTrue(configs.RemoteCopyDisable):
		return refuse(kerr.InvalidConfig, "%s (%d) must equal %s (%d) while %s is true; set it to -2.",
			localName, local, totalName, total, configs.RemoteCopyDisable)
	}
	return nil
}

// topicConfigRecords returns the records of a new topic's configs, by name. If one of them is
// min.insync.replicas, a ClearELR record follows (KIP-966). A new topic has no ELR, but brokers
// expect the record.
func (v *View) topicConfigRecords(topic string, set map[string]string) []records.Record {
	var out []records.Record
	for _, name := range slices.Sorted(maps.Keys(set)) {
		out = append(out, &records.Config{
			ResourceType: image.ConfigTopic, ResourceName: topic, Name: name, Value: new(set[name]),
		})
	}
	return append(out, v.clearELR(out)...)
}
