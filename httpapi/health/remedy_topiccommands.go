package health

// This file has the commands with which remedies change the configs or the replicas of a topic. A shadow changes nothing,
// so it names Kafka's tool.

import (
	"fmt"
	"math"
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

// addStepsToSpareReplicas adds the steps for the first topics that have no spare replica by design. None of those has more
// than mostReplicas. The scan cannot collect them, because it judges one partition for those of many topics.
func (c *cluster) addStepsToSpareReplicas(fix *remedy, mostReplicas int) {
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
			c.addStepsToSpareReplica(fix, &p)
		}
		return fix.takesMoreTopics() && !c.facts.Shadow
	})
	if len(fix.tasks) == 0 {
		fix.add(AddReplicas, noNode)
	}
}

// addStepsToSpareReplica adds the steps that give the topic of a partition a spare replica. Their commands reveal
// min.insync.replicas, so those need the permission to read the topic's configs.
func (c *cluster) addStepsToSpareReplica(fix *remedy, p *partition) {
	if p.topic == fix.lastTopic {
		return
	}
	fix.lastTopic = p.topic

	switch {
	case c.facts.Shadow || !fix.takesMoreTopics():
		fix.add(AddReplicas, noNode)
	case !c.visible(p.topic) || !c.sight.Configs(p.topic.Name):
		fix.add(AddReplicas, noNode)
		fix.addObstacle(AddReplicas, "for the topics whose configs you may not describe")
	default:
		fix.numTopics++
		c.addStepsToReplicateTopic(fix, AddReplicas, p.topic, max(c.configuredMinISR(p), p.replicasNeeded()))
	}
}

// takesMoreTopics reports whether addStepsToSpareReplica should look at another topic. With too few brokers none gets a command,
// and the search must still end early.
func (r *remedy) takesMoreTopics() bool {
	return len(r.commands[AddReplicas]) <= maxCommands && r.numTopics < MaxListed
}

// addStepsToReplicateTopic adds the steps that give a topic enough replicas for both a broker's failure and the guarantee. All
// checks use it, so that no operator moves the same data twice. If the balancer would refuse the command, it adds the reason instead.
func (c *cluster) addStepsToReplicateTopic(fix *remedy, action Action, topic *image.Topic, minISR int) {
	// A command would cut short the move that is adding replicas, and a held minimum is lower than the real one.
	if c.isGettingReplicas(topic) {
		fix.add(AwaitReplicas, noNode)
		return
	}

	fewest, most := math.MaxInt, 0
	for _, p := range topic.Partitions() {
		replicas := len(p.Replicas) - len(p.Adding)
		fewest, most = min(fewest, replicas), max(most, replicas)
	}

	registered, serving := c.countReplicaTargets()
	if fewest >= restartProofReplicas && minISR >= registered {
		fix.add(LowerMinISR, noNode)
		fix.addCommand(LowerMinISR, c.setConfigsCommand(topic.Name, []string{fmt.Sprint(configs.MinISR, "=", fewest-1)}))
		return
	}

	// Brokers lower the minimum to the number of replicas. A new replica would raise it again before it is in sync.
	lowersMinISR := minISR > fewest && !report.HoldsMinISRForMove(c.img, topic.Name, fewest)

	// The command sets the factor of all partitions, and must not take a replica from any of them.
	factor := max(min(restartProofReplicas, registered), most, fewest+1)
	if action == ReplicateTopics {
		factor = max(factor, restartProofReplicas)
	}
	if !lowersMinISR || minISR < registered {
		factor = max(factor, minISR+1)
	}

	fix.add(action, noNode)
	const lacksBrokers = "for topic %s yet: %d replicas need as many brokers, and "
	switch {
	case factor > registered:
		fix.addObstacle(action, lacksBrokers+"only %d can take replicas, so add brokers first", topic.Name, factor, registered)
		return
	case factor > serving:
		fix.addObstacle(action, lacksBrokers+"only %d of %d are healthy", topic.Name, factor, serving, registered)
		return
	}

	if lowersMinISR {
		fix.addCommand(action, c.setConfigsCommand(topic.Name, []string{fmt.Sprint(configs.MinISR, "=", fewest)}))
		fix.add(RestoreMinISR, noNode)
	}
	fix.addCommand(action, shell.Command("replicas", []string{topic.Name, fmt.Sprint(factor)}, "--yes"))
}

// isGettingReplicas reports whether a topic is held for a move, or whether a goal or a reassignment raises its replication factor.
func (c *cluster) isGettingReplicas(topic *image.Topic) bool {
	goal := report.FactorGoal(c.img, topic)
	for _, p := range topic.Partitions() {
		if len(p.Adding) > len(p.Removing) || len(p.Replicas) < goal {
			return true
		}
	}
	return report.IsHeld(c.img, topic)
}

// countReplicaTargets counts the brokers that may get new replicas, and those of them that could take one now.
func (c *cluster) countReplicaTargets() (registered, serving int) {
	drained := report.Drained(c.img)
	hasRealBrokers := c.hasRealBrokers()
	for b := range c.img.Brokers() {
		if drained[b.ID] || b.Cordoned() || (b.Manual() && hasRealBrokers) {
			continue
		}
		registered++
		if b.Active() && c.hosts.at(b.ID).serves {
			serving++
		}
	}
	return registered, serving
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
