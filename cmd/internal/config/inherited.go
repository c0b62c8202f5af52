package config

import (
	"errors"
	"slices"
	"strings"

	"yakt/controller/configs"
)

// topicSection has the keys that a topic inherits if its own config has no value.
func topicSection() section {
	topics := section{
		title: "Defaults of topics",
		intro: "Topics inherit these keys, with Kafka's types and defaults:",
	}
	for _, key := range topicDefaults {
		mayBeEmpty := key == "log.cleanup.policy" // no policy at all
		topics.rows = append(topics.rows,
			row{Key: key, Value: value{optional: mayBeEmpty, set: func(text string) error {
				if problem := configs.CheckProperty(key, text); problem != "" {
					return errors.New(strings.TrimPrefix(strings.TrimSuffix(problem, "."), key+" "))
				}
				return nil
			}}})
	}
	return topics
}

var topicDefaults = []string{
	"compression.gzip.level", "compression.lz4.level", "compression.type", "compression.zstd.level",
	"log.cleaner.delete.retention.ms", "log.cleaner.max.compaction.lag.ms",
	"log.cleaner.min.cleanable.ratio", "log.cleaner.min.compaction.lag.ms", "log.cleanup.policy",
	"log.flush.interval.messages", "log.flush.interval.ms", "log.flush.scheduler.interval.ms",
	"log.index.interval.bytes", "log.index.size.max.bytes",
	"log.local.retention.bytes", "log.local.retention.ms",
	"log.message.timestamp.after.max.ms", "log.message.timestamp.before.max.ms", "log.message.timestamp.type",
	"log.preallocate", "log.remote.copy.lag.bytes", "log.remote.copy.lag.ms",
	"log.retention.bytes", "log.retention.hours", "log.retention.minutes", "log.retention.ms",
	"log.roll.hours", "log.roll.jitter.hours", "log.roll.jitter.ms", "log.roll.ms",
	"log.segment.bytes", "log.segment.delete.delay.ms", "max.decompressed.message.bytes", "message.max.bytes",
}

// groupSection has the keys that give the configs of groups their defaults and limits.
func groupSection() section {
	keys := []string{configs.PropertyStreamsAssignors}
	for d := range configs.Groups() {
		for _, s := range d.Synonyms {
			keys = append(keys, s.Name)
		}
		for _, b := range configs.GroupBounds(d.Name) {
			keys = append(keys, b.Property)
		}
	}
	slices.Sort(keys)
	groups := section{title: "Defaults of groups", intro: "The configs of groups are checked against these keys:"}
	for _, key := range slices.Compact(keys) {
		groups.rows = append(groups.rows, row{Key: key, Value: passed("")})
	}
	return groups
}
