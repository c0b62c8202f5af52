package config

import (
	"slices"

	"yakt/controller/configs"
)

// topicSection has the keys that a topic inherits if its own config has no value.
func topicSection() section {
	topics := section{title: "Defaults of topics", intro: "Topics inherit these keys, with Kafka's types and defaults:"}
	for _, key := range topicDefaults {
		v := checked(key, func(text string) string { return configs.CheckProperty(key, text) })
		v.optional = key == "log.cleanup.policy" // no policy at all
		topics.rows = append(topics.rows, row{Key: key, Value: v})
	}
	return topics
}

var topicDefaults = func() (keys []string) {
	for _, e := range configs.EffectiveTopic(configs.Layers{Kafka44: true}) {
		for _, s := range e.Def.Synonyms {
			if !configs.ControllerApplies(s.Name) { // those have rows of their own
				keys = append(keys, s.Name)
			}
		}
	}
	return slices.Sorted(slices.Values(keys))
}()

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
		d := configs.Def{Name: key, Type: configs.BrokerType(key)}
		groups.rows = append(groups.rows, row{Key: key, Value: lenient(checked(key, d.Check))})
	}
	return groups
}
