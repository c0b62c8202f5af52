package configs

// Kafka 4 has removed three topic configs of Kafka 3.9, and narrowed the range of a fourth. This file defines these four as
// Kafka 3.9 does, and says what happens to a stored value when the brokers are upgraded.

import (
	"regexp"
	"slices"
	"strings"
	"sync"
)

// minSegmentBytes39 is the smallest segment in Kafka 3.9, which is the size of an empty record.
const minSegmentBytes39 = 14

// topicConfigs39 has the topic configs whose definition in Kafka 3.9 differs from that in topicConfigs. It is sorted by name.
var topicConfigs39 = []Def{
	topic("message.downconversion.enable", boolean, "true", anyValue, "log.message.downconversion.enable"),
	topic("message.format.version", text, "3.0-IV1", formatVersion, "log.message.format.version"),
	topic("message.timestamp.difference.max.ms", long, maxLong, atLeast(0), "log.message.timestamp.difference.max.ms"),
	topic("segment.bytes", integer, "1073741824", atLeast(minSegmentBytes39), "log.segment.bytes"),
}

// formatVersions has the values of Kafka 3.9's enum MetadataVersion, with and without the suffix.
var formatVersions = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^(0\.8\.[012]|0\.9\.0` +
		`|(0\.10\.2|1\.[01]|2\.[56]|3\.[12489])(-IV0)?` +
		`|(0\.10\.0|2\.[02348]|3\.0)(-IV[01])?` +
		`|(0\.10\.1|0\.11\.0|2\.[17]|3\.[56])(-IV[012])?` +
		`|3\.3(-IV[0-3])?|3\.7(-IV[0-4])?)$`)
})

// formatVersion allows what Kafka 3.9 can parse. Any other value would keep its brokers from starting.
var formatVersion = rule{
	description: "a version of Kafka up to 3.9, such as 2.8 or 3.0-IV1",
	test: func(value any) bool {
		// Kafka ignores the patch number, as in 2.8.1 or 0.10.2.1.
		parts := strings.Split(value.(string), ".")
		significant := 2
		if parts[0] == "0" {
			significant = 3
		}
		version := strings.Join(parts[:min(significant, len(parts))], ".")
		return formatVersions().MatchString(version)
	},
}

// TopicInKafka39 returns the definition that a topic config has in Kafka 3.9, if Kafka 4 has changed or removed it.
func TopicInKafka39(name string) (*Def, bool) { return find(topicConfigs39, name) }

// UpgradeEffect says what a broker of Kafka 4.4 does with a stored config that was valid in Kafka 3.9.
type UpgradeEffect int

const (
	// Unaffected means that the upgrade changes nothing for the config.
	Unaffected UpgradeEffect = iota
	// Ignored means that the config no longer applies.
	Ignored
	// PreventsStart means that the broker exits when it starts, even if it has no replica of the topic.
	PreventsStart
)

// TopicUpgradeEffect returns what an upgrade from Kafka 3.9 does with a config of a topic.
func TopicUpgradeEffect(name, value string) UpgradeEffect {
	old, changed := TopicInKafka39(name)
	if !changed || old.Check(value) != "" {
		return Unaffected
	}

	current, stillExists := Topic(name)
	switch {
	case !stillExists:
		return Ignored
	case current.Check(value) != "":
		return PreventsStart
	}
	return Unaffected
}

// BrokerUpgradeEffect returns what an upgrade from Kafka 3.9 does with a dynamic config of brokers. A broker skips a
// dynamic config that it finds invalid, so none prevents its start.
func BrokerUpgradeEffect(name, value string) UpgradeEffect {
	i := slices.IndexFunc(topicConfigs39, func(d Def) bool { return d.Synonyms[0].Name == name })
	if i < 0 || TopicUpgradeEffect(topicConfigs39[i].Name, value) == Unaffected {
		return Unaffected
	}
	return Ignored
}
