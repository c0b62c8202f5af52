package workplan

// This file says which min.insync.replicas applies to a partition. The topic's own comes first. Otherwise that of its leader
// applies, which is set for that broker, or for all brokers, or in the broker's file.

import (
	"cmp"
	"strconv"
	"strings"

	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/controller/internal/brokerinfo"
	"yakt/controller/internal/goals"
)

// TopicMinISR returns the min.insync.replicas of a topic as far as the metadata and the controller's own setting show it.
// If the topic has none of its own, the result is the highest that any of some brokers would use.
func (c *Cluster) TopicMinISR(t *image.Topic, brokers ...int32) int {
	if ofTopic := c.configuredMinISR(image.ConfigTopic, t.Name); ofTopic != 0 {
		return ofTopic
	}

	highest := cmp.Or(c.configuredMinISR(image.ConfigBroker, ""), c.MinISR)
	for _, id := range brokers {
		highest = max(highest, c.configuredMinISR(image.ConfigBroker, strconv.Itoa(int(id))))
	}
	return highest
}

// NeededInSync is TopicMinISR with what the brokers have said about their files. unknownAt is one of the brokers whose
// file counts although it has not told it, or None. The controller's own setting stands in for that.
func (c *Cluster) NeededInSync(t *image.Topic, sizes *brokerinfo.Sizes, brokers ...int32) (needed int, unknownAt int32) {
	unknownAt = goals.None
	if c.configuredMinISR(image.ConfigTopic, t.Name) != 0 || c.configuredMinISR(image.ConfigBroker, "") != 0 {
		return c.TopicMinISR(t, brokers...), unknownAt
	}

	for _, id := range brokers {
		ofBroker := c.configuredMinISR(image.ConfigBroker, strconv.Itoa(int(id)))
		if ofBroker == 0 {
			var isGuess bool
			ofBroker, isGuess = sizes.MinISR(id, c.MinISR)
			if isGuess {
				unknownAt = id
			}
		}
		needed = max(needed, ofBroker)
	}
	return needed, unknownAt
}

// configuredMinISR returns the min.insync.replicas of a config resource, or 0 if it has none.
func (c *Cluster) configuredMinISR(kind int8, name string) int {
	value, _ := c.Image.Config(kind, name, configs.MinISR)
	if value == "" {
		return 0
	}
	n, _ := strconv.Atoi(strings.TrimSpace(value))
	return n
}

// WouldStall reports whether a partition takes no writes with acks=all while it gets a new replica. Brokers lower
// min.insync.replicas to the number of replicas, and a move raises that number at once.
func (c *Cluster) WouldStall(t *image.Topic, p *image.Partition, sizes *brokerinfo.Sizes) bool {
	needed, _ := c.NeededInSync(t, sizes, p.Replicas...)
	return len(p.Replicas) < needed
}
