package plan

import (
	"strings"

	"yakt/controller/configs"
	"yakt/controller/image"
)

// Brokers parse some configs twice: by their type, and then more strictly from the stored text. With a
// space or an empty element, the second step fails and the config has no effect. That concerns the
// throttles of replication (TopicConfigHandler, BrokerConfigHandler), and the configs of groups that
// a broker keeps within its limits (GroupConfig.evaluate).

// storedValue returns the text to store for a config. It has the meaning of the requested one, and
// differs from it only if brokers could not read that.
func storedValue(kind int8, key, requested string) string {
	if kind == image.ConfigGroup && len(configs.GroupBounds(key)) > 0 {
		return javaTrim(requested)
	}
	switch key {
	case "leader.replication.throttled.replicas", "follower.replication.throttled.replicas":
		if kind == image.ConfigTopic {
			return storedReplicas(requested)
		}
	case "leader.replication.throttled.rate", "follower.replication.throttled.rate",
		"replica.alter.log.dirs.io.max.bytes.per.second":
		if kind == image.ConfigBroker {
			return javaTrim(requested)
		}
	}
	return requested
}

// storedReplicas is storedValue for a list of throttled replicas.
func storedReplicas(requested string) string {
	var elements []string
	for element := range strings.SplitSeq(requested, ",") {
		element = javaTrim(element)
		if element != "" {
			elements = append(elements, element)
		}
	}
	plain := strings.Join(elements, ",")

	// Brokers ignore spaces around the whole text, and commas at the end of a list of replicas.
	read := javaTrim(requested)
	if plain != "*" {
		read = strings.TrimRight(read, ",")
	}
	if read == plain {
		return requested
	}
	return plain
}

// javaTrim removes the same characters as Java's String.trim.
func javaTrim(s string) string { return strings.TrimFunc(s, func(r rune) bool { return r <= ' ' }) }
