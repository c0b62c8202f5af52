package configs

// This file recognizes keys that look like configs of a broker, but belong elsewhere: to the controllers, or to a logger.

import (
	"maps"
	"regexp"
	"slices"
	"strings"
)

// controllerKeys has the keys that a broker accepts in its properties file, although only the controllers act on them.
var controllerKeys = nameSet(`
		auto.leader.rebalance.enable broker.session.timeout.ms controller.quota.window.num controller.quota.window.size.seconds
		default.replication.factor delegation.token.expiry.check.interval.ms delegation.token.expiry.time.ms
		delegation.token.max.lifetime.ms delete.topic.enable leader.imbalance.check.interval.seconds metadata.max.idle.interval.ms
		num.partitions unclean.leader.election.enable`)

// ControllerKeys returns those keys, sorted.
func ControllerKeys() []string { return slices.Sorted(maps.Keys(controllerKeys)) }

// AppliesToAutoTopics reports whether a key is one of ControllerKeys that a broker still uses for the topics that it creates
// automatically.
func AppliesToAutoTopics(name string) bool {
	return name == "default.replication.factor" || name == "num.partitions"
}

// whereToSetStatic ends a sentence about a config that cannot change at run time.
func whereToSetStatic(name string) string {
	const onControllers = "set it in the properties file of each controller, and restart those one at a time."
	switch {
	case AppliesToAutoTopics(name):
		return onControllers + " A broker's value counts only for the topics that it creates automatically."
	case controllerKeys[name] || isYaktKey(name):
		return onControllers + " Brokers ignore it."
	case name == PropertyRemoteStorage || name == "authorizer.class.name" || isGroupLimit(name):
		return "set it in the properties file of each broker and each controller, and restart them one at a time."
	}
	return "set it in the broker's properties file, and restart the broker."
}

func isYaktKey(name string) bool { return strings.HasPrefix(name, "yakt.") }

// isGroupLimit reports whether a key limits a config of groups. The controllers check a change of that config.
func isGroupLimit(name string) bool {
	for def := range Groups() {
		if slices.ContainsFunc(GroupBounds(def.Name), func(bound Bound) bool { return bound.Property == name }) {
			return true
		}
	}
	return false
}

// kafkaLogger matches the names of a broker's loggers. The config of a plug-in can begin with "kafka." too.
var kafkaLogger = regexp.MustCompile(`^(root|kafka|state\.change\.logger|org\.apache\.kafka(\..*)?|` +
	`kafka\.(authorizer|cluster|controller|coordinator|log|network|raft|request|server|utils)(\..*)?)$`)

var logLevels = nameSet("FATAL ERROR WARN INFO DEBUG TRACE OFF")

const howToSetLogger = "set its level with `yakt brokers log-level ID LOGGER LEVEL`."
