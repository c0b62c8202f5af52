package plan

// This file decides how the value of a config is spelled in the metadata log. Nearly always, that is as requested.
//
// But brokers parse some configs twice: by their type, and then more strictly from the stored text. With a
// space or an empty element, the second step fails and the config has no effect. That concerns the
// throttles of replication (TopicConfigHandler, BrokerConfigHandler), and the configs of groups that
// a broker keeps within its limits (GroupConfig.evaluate).

import (
	"strings"

	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/controller/report"
)

// storedValue returns the text to store for a config of a resource type, such as image.ConfigTopic. It has the meaning
// of the requested text, and differs from it only if brokers could not read that.
func storedValue(kind int8, key, requested string) string {
	switch kind {
	case image.ConfigGroup:
		hasLimits := len(configs.GroupBounds(key)) > 0
		if hasLimits {
			return configs.Trim(requested)
		}
	case image.ConfigTopic:
		if report.IsThrottle(key) {
			return storedReplicas(requested)
		}
	case image.ConfigBroker:
		if isThrottleRateConfig(key) {
			return configs.Trim(requested)
		}
	}
	return requested
}

// isThrottleRateConfig reports whether a broker config is the rate of a throttle.
func isThrottleRateConfig(key string) bool {
	return key == "leader.replication.throttled.rate" ||
		key == "follower.replication.throttled.rate" ||
		key == "replica.alter.log.dirs.io.max.bytes.per.second"
}

// storedReplicas returns the text to store for a list of throttled replicas. That is the requested text if brokers can
// read it, and otherwise the same list without spaces and empty elements.
func storedReplicas(requested string) string {
	var elements []string
	for element := range strings.SplitSeq(requested, ",") {
		element = configs.Trim(element)
		if element != "" {
			elements = append(elements, element)
		}
	}
	normalized := strings.Join(elements, ",")

	// Brokers ignore spaces around the whole text. They also ignore commas at the end of a list of replicas, but not
	// after the "*" that stands for all replicas.
	asBrokersRead := configs.Trim(requested)
	if normalized != "*" {
		asBrokersRead = strings.TrimRight(asBrokersRead, ",")
	}

	if asBrokersRead == normalized {
		return requested
	}
	return normalized
}
