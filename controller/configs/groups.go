package configs

// This file defines the configs of consumer groups, share groups and streams groups (KIP-848, KIP-932, KIP-1071), as
// Kafka's GroupConfig does. Many have two kinds of limits: a fixed rule in their definition, and bounds that an
// operator can change in the properties of brokers and controllers.

import (
	"iter"
	"regexp"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// groupConfigs lists the group configs of Apache Kafka 4.4.0. It must be sorted by name.
// The arguments of groupInt are the name, the default and the lowest value.
var groupConfigs = []Def{
	groupInt("consumer.assignment.interval.ms", "1000", 0),
	markInternal(groupConfig("consumer.assignor.offload.enable", boolean, "true", anyValue)),
	groupInt("consumer.heartbeat.interval.ms", "5000", 1),
	groupInt("consumer.session.timeout.ms", "45000", 1),
	{Name: "errors.deadletterqueue.copy.record.enable", Type: boolean, Default: "false"},
	{Name: "errors.deadletterqueue.topic.name", Type: text, rule: deadLetterTopic},
	groupInt("share.assignment.interval.ms", "1000", 0),
	markInternal(groupConfig("share.assignor.offload.enable", boolean, "true", anyValue)),
	{Name: "share.auto.offset.reset", Type: text, Default: "latest", rule: offsetReset},
	groupInt("share.delivery.count.limit", "5", 2),
	groupInt("share.heartbeat.interval.ms", "5000", 1),
	{Name: "share.isolation.level", Type: text, Default: "read_uncommitted", rule: isolationLevel},
	groupInt("share.partition.max.record.locks", "2000", 100),
	groupInt("share.record.lock.duration.ms", "30000", 1000),
	{Name: "share.renew.acknowledge.enable", Type: boolean, Default: "true"},
	groupInt("share.session.timeout.ms", "45000", 1),
	markInternal(groupConfig("streams.acceptable.recovery.lag", long, "10000", atLeast(0))),
	groupInt("streams.assignment.interval.ms", "1000", 0),
	{
		Name: StreamsAssignor, Type: text, Default: "sticky",
		Synonyms: []Synonym{{Name: PropertyStreamsAssignors, isList: true}},
	},
	markInternal(groupConfig("streams.assignor.offload.enable", boolean, "true", anyValue)),
	groupInt("streams.heartbeat.interval.ms", "5000", 1),
	groupInt("streams.initial.rebalance.delay.ms", "3000", 0),
	groupInt("streams.num.standby.replicas", "0", 0),
	markInternal(groupInt("streams.num.warmup.replicas", "2", 0)),
	groupConfig("streams.rack.aware.assignment.tags", list, "", distinct),
	groupInt("streams.session.timeout.ms", "45000", 1),
	markInternal(groupInt("streams.task.offset.interval.ms", "60000", 1)),
}

// Names of group configs and their properties with rules elsewhere in the controller.
const (
	// StreamsAssignor is the config that names the assignor of a streams group.
	StreamsAssignor = "streams.assignor.name"
	// PropertyStreamsAssignors is the property that lists the available assignors. The first one is the default.
	PropertyStreamsAssignors = "group.streams.assignors"
)

// groupInt defines a group config that is a whole number with a minimum.
func groupInt(name, defaultValue string, least int64) Def {
	return groupConfig(name, integer, defaultValue, atLeast(least))
}

// groupConfig defines a group config whose default is the broker config group.NAME, or else defaultValue.
func groupConfig(name string, configType kmsg.ConfigType, defaultValue string, allowed rule) Def {
	return Def{
		Name:     name,
		Type:     configType,
		Default:  defaultValue,
		Synonyms: []Synonym{{Name: "group." + name}},
		rule:     allowed,
	}
}

// markInternal marks a config that Kafka does not document.
func markInternal(d Def) Def {
	d.internal = true
	return d
}

// Bound is a property of brokers and controllers that limits a group config.
type Bound struct {
	// Property is the name of the property.
	Property string
	// Default is the limit while the property is not set.
	Default int64
	// Above is true for an upper limit, and false for a lower one.
	Above bool
}

// groupBounds has the bounds of each group config that has any.
var groupBounds = map[string][]Bound{
	"consumer.assignment.interval.ms":  minAndMax("group.consumer", "assignment.interval.ms", 0, 15000),
	"consumer.heartbeat.interval.ms":   minAndMax("group.consumer", "heartbeat.interval.ms", 5000, 15000),
	"consumer.session.timeout.ms":      minAndMax("group.consumer", "session.timeout.ms", 45000, 60000),
	"share.assignment.interval.ms":     minAndMax("group.share", "assignment.interval.ms", 0, 15000),
	"share.delivery.count.limit":       minAndMax("group.share", "delivery.count.limit", 2, 10),
	"share.heartbeat.interval.ms":      minAndMax("group.share", "heartbeat.interval.ms", 5000, 15000),
	"share.partition.max.record.locks": minAndMax("group.share", "partition.max.record.locks", 100, 4000),
	"share.record.lock.duration.ms":    minAndMax("group.share", "record.lock.duration.ms", 15000, 60000),
	"share.session.timeout.ms":         minAndMax("group.share", "session.timeout.ms", 45000, 60000),
	"streams.assignment.interval.ms":   minAndMax("group.streams", "assignment.interval.ms", 0, 15000),
	"streams.heartbeat.interval.ms":    minAndMax("group.streams", "heartbeat.interval.ms", 5000, 15000),
	"streams.num.standby.replicas":     {upperBound("group.streams.max.standby.replicas", 2)},
	"streams.num.warmup.replicas":      {upperBound("group.streams.max.warmup.replicas", 20)},
	"streams.task.offset.interval.ms":  {lowerBound("group.streams.min.task.offset.interval.ms", 15000)},
	"streams.session.timeout.ms":       minAndMax("group.streams", "session.timeout.ms", 45000, 60000),
}

// minAndMax returns the two bounds PREFIX.min.NAME and PREFIX.max.NAME, with their defaults.
func minAndMax(prefix, name string, least, most int64) []Bound {
	return []Bound{
		lowerBound(prefix+".min."+name, least),
		upperBound(prefix+".max."+name, most),
	}
}

func lowerBound(property string, defaultLimit int64) Bound {
	return Bound{Property: property, Default: defaultLimit, Above: false}
}

func upperBound(property string, defaultLimit int64) Bound {
	return Bound{Property: property, Default: defaultLimit, Above: true}
}

// GroupBounds returns the limits of a group config.
func GroupBounds(name string) []Bound { return groupBounds[name] }

// GroupSessions lists the types of groups whose session timeout must exceed their heartbeat
// interval.
var GroupSessions = []string{"consumer", "share", "streams"}

// Group returns the definition of a group config.
func Group(name string) (*Def, bool) { return find(groupConfigs, name) }

// Groups iterates over the definitions of all group configs, by name.
func Groups() iter.Seq[*Def] { return each(groupConfigs) }

// deadLetterTopic refuses the names of Kafka's internal topics (KIP-1191). It allows an empty name, which means that
// the group has no such topic.
var deadLetterTopic = rule{
	description: "a topic whose name does not begin with __, or empty",
	test:        func(value any) bool { return !strings.HasPrefix(value.(string), "__") },
}

var isolationLevel = oneOf("read_committed", "read_uncommitted")

// offsetReset allows the positions where a share group can start to read (KIP-932, KIP-1106).
var offsetReset = rule{
	description: "latest, earliest or by_duration:DURATION, with an ISO 8601 duration that is not negative",
	test:        isOffsetReset,
}

// isOffsetReset reports whether a string is latest, earliest, or a time to go back such as by_duration:PT2H.
func isOffsetReset(value any) bool {
	position := value.(string)
	if position == "latest" || position == "earliest" {
		return true
	}

	duration, ok := strings.CutPrefix(position, "by_duration:")
	if !ok {
		return false
	}

	// Each part is optional in isoDuration, but the letters P and T must each be followed by at least one part.
	hasPartAfterP := len(duration) > 1
	endsWithT := strings.HasSuffix(strings.ToUpper(duration), "T")
	return hasPartAfterP && !endsWithT && isoDuration().MatchString(duration)
}

// isoDuration matches the durations that Java reads, except those with negative parts. They have days, hours,
// minutes and seconds, as in P1DT2H3M4.5S.
var isoDuration = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^(?i)P(\d{1,9}D)?(T(\d{1,9}H)?(\d{1,9}M)?(\d{1,9}([.,]\d{0,9})?S)?)?$`)
})
