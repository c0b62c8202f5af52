package health

// This file has the commands with which remedies change the configs or the replicas of a topic. A shadow changes nothing,
// so it names Kafka's tool.

import (
	"fmt"
	"strconv"
	"strings"

	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/records/text/shell"
)

// setConfigsCommand returns the command that sets configs, each given as KEY=VALUE.
func (c *cluster) setConfigsCommand(topic string, values []string) string {
	if c.facts.Shadow {
		return kafkaConfigsCommand(topic, "--add-config", values)
	}

	var flags []string
	for _, config := range values {
		flags = append(flags, "--set="+config)
	}
	return shell.Command("topics alter", []string{topic}, append(flags, "--yes")...)
}

// deleteConfigsCommand returns the command that removes configs.
func (c *cluster) deleteConfigsCommand(topic string, keys []string) string {
	if c.facts.Shadow {
		return kafkaConfigsCommand(topic, "--delete-config", keys)
	}
	return shell.Command("topics alter", []string{topic}, "--delete="+strings.Join(keys, ","))
}

// kafkaConfigsCommand returns a call of kafka-configs.sh. No character of a topic's name means anything to a shell.
func kafkaConfigsCommand(topic, flag string, entries []string) string {
	return "kafka-configs.sh --bootstrap-server BROKER --alter --entity-type topics --entity-name=" + topic +
		" " + flag + " " + strings.Join(entries, ",")
}

// addReplicasCommands adds the commands for the first topics that have no spare replica by design. None of those has more
// than mostReplicas. The scan cannot collect them, because it judges one partition for those of many topics.
func (c *cluster) addReplicasCommands(fix *remedy, mostReplicas int) {
	if c.facts.Shadow {
		return
	}

	// Of the partitions of a topic with the same replication factor, one is enough.
	var judgedTopic *image.Topic
	var judgedFactor int
	c.img.EachPartition(func(topic *image.Topic, id int32, stored *image.Partition) bool {
		factor := len(stored.Replicas) - len(stored.Adding)
		if factor > mostReplicas || (topic == judgedTopic && factor == judgedFactor) {
			return true
		}
		judgedTopic, judgedFactor = topic, factor

		if p := c.classify(topic, id, stored); factor <= p.replicasNeeded() {
			c.addReplicasCommand(fix, &p)
		}
		return len(fix.commands[AddReplicas]) <= maxCommands
	})
}

// addReplicasCommand adds the command that gives the topic of a partition a spare replica. The command reveals
// min.insync.replicas, so the caller must be allowed to read the topic's configs.
func (c *cluster) addReplicasCommand(fix *remedy, p *partition) {
	if p.topic == fix.lastTopic || len(fix.commands[AddReplicas]) > maxCommands {
		return
	}
	fix.lastTopic = p.topic
	if c.facts.Shadow || !c.visible(p.topic) || !c.sight.Configs(p.topic.Name) {
		return
	}

	// A held minimum is lower than the real one, and a command by it would cut short the move that is adding replicas.
	if report.IsHeld(c.img, p.topic) {
		return
	}

	// The command sets the factor of all partitions, and must not take a replica from any of them.
	factor := max(c.configuredMinISR(p), p.replicasNeeded()) + 1
	for _, other := range p.topic.Partitions() {
		factor = max(factor, len(other.Replicas)-len(other.Adding))
	}
	fix.addCommand(AddReplicas, shell.Command("replicas", []string{p.topic.Name, fmt.Sprint(factor)}, "--yes"))
}

// configuredMinISR returns the min.insync.replicas that a partition would need with enough replicas, or 0 if that is
// unknown. Its margin has a value that brokers have lowered to the number of replicas.
func (c *cluster) configuredMinISR(p *partition) (minISR int) {
	value, isStored := c.img.Config(image.ConfigTopic, p.topic.Name, configs.MinISR)
	if !isStored {
		value, isStored = c.img.Config(image.ConfigBroker, "", configs.MinISR)
	}
	if isStored {
		minISR, _ = strconv.Atoi(strings.TrimSpace(value))
		return minISR
	}

	for _, broker := range p.Replicas {
		minISR = max(minISR, c.staticMinISR(broker))
	}
	return minISR
}
