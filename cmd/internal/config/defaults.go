package config

// This file collects the defaults that a node lists in DescribeConfigs, beside the keys that are set. They are YAKt's
// own, so a few differ from Apache Kafka's.

import (
	"regexp"
	"strconv"
	"strings"
	"time"

	"yakt/controller/configs"
)

// PropertyDefaults returns each key of Kafka that a node applies, with its default. That is "" if there is none, or if
// it depends on other settings.
func PropertyDefaults() map[string]string {
	inherited := inheritedDefaults()

	// These two keys have no row, because the code for providers and for TLS reads them.
	defaults := map[string]string{"config.providers": "", "ssl.protocol": ""}
	for _, row := range rows(new(Settings)) {
		if !isKafkaKey(row.Key) {
			continue
		}
		defaults[row.Key] = row.fixedDefault()
		if defaults[row.Key] == "" {
			defaults[row.Key] = inherited[row.Key]
		}
	}

	// The row has the value that a new cluster stores. A cluster that has stored none applies Kafka's default.
	defaults[configs.MinISR] = "1"
	return defaults
}

// literalNote matches a row.DefaultNote that is a value, and not a description.
var literalNote = regexp.MustCompile(`^[\w.,]+$`)

// fixedDefault returns the value that applies whenever the key of a row is not set, or "".
func (r row) fixedDefault() string {
	// A flag can take the place of these keys, so their defaults may not be in effect.
	if r.Flag != "" || r.Key == "controller.listener.names" {
		return ""
	}
	if literalNote.MatchString(r.DefaultNote) {
		return r.DefaultNote
	}
	return r.Default
}

// inheritedDefaults returns the defaults of the keys that topics and groups inherit, and of those that limit the
// configs of groups.
func inheritedDefaults() map[string]string {
	defaults := map[string]string{}
	for _, topicConfig := range configs.EffectiveTopic(configs.Layers{Kafka44: true}) {
		addSynonymDefault(defaults, topicConfig.Def)
	}

	for groupConfig := range configs.Groups() {
		addSynonymDefault(defaults, groupConfig)
		for _, bound := range configs.GroupBounds(groupConfig.Name) {
			defaults[bound.Property] = strconv.FormatInt(bound.Default, 10)
		}
	}
	return defaults
}

// addSynonymDefault adds the default of a config under the name of its weakest synonym. The stronger ones have none:
// log.retention.hours counts only because log.retention.ms is unset.
func addSynonymDefault(defaults map[string]string, def *configs.Def) {
	if len(def.Synonyms) == 0 {
		return
	}
	key := def.Synonyms[len(def.Synonyms)-1].Name

	defaults[key] = def.Default
	if strings.HasSuffix(key, ".hours") {
		millis, _ := strconv.ParseInt(def.Default, 10, 64) // Such a config is a number of milliseconds.
		defaults[key] = strconv.FormatInt(millis/time.Hour.Milliseconds(), 10)
	}
}
