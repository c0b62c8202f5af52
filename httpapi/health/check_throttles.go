package health

// This file finds the replication throttles (KIP-73) that slow a follower down. A topic lists its throttled replicas, and a
// broker has the rate that those replicas share. kafka-reassign-partitions.sh leaves both behind until somebody runs it with
// --verify. They have no effect on in-sync replicas, so they go unnoticed until a follower has to catch up.

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"yakt/controller/configs"
	"yakt/controller/image"
)

// throttleSide has the configs of the throttle on one side of the replication.
type throttleSide struct {
	// listKey is the topic config that lists the replicas, and rateKey the broker config with the bytes per second.
	listKey, rateKey string
}

var (
	leaderSide   = throttleSide{"leader.replication.throttled.replicas", "leader.replication.throttled.rate"}
	followerSide = throttleSide{"follower.replication.throttled.replicas", "follower.replication.throttled.rate"}
)

// throttle is a rate that limits the replication of a partition.
type throttle struct {
	side throttleSide
	// broker applies the rate: the leader or the follower.
	broker int32
	rate   int64
}

// throttledTopic has the throttle configs of a topic.
type throttledTopic struct {
	// lists has the entries of each list that the topic has: "PARTITION:BROKER" or "*".
	lists map[throttleSide]map[string]bool
	// reassigning says that a partition of the topic is being reassigned, so the throttle is probably still needed.
	reassigning bool
	// removal is the command that deletes the lists.
	removal string
}

// throttledTopicOf returns the throttle configs of a topic, or nil if it has none. It caches the answers.
func (c *cluster) throttledTopicOf(topic *image.Topic) *throttledTopic {
	if cached, ok := c.throttledTopics[topic]; ok {
		return cached
	}

	var keys []string
	result := throttledTopic{}
	for _, side := range []throttleSide{leaderSide, followerSide} {
		list, _ := c.img.Config(image.ConfigTopic, topic.Name, side.listKey)
		if list == "" {
			continue
		}
		if result.lists == nil {
			result.lists = map[throttleSide]map[string]bool{}
		}
		result.lists[side] = throttleEntries(list)
		keys = append(keys, side.listKey)
	}
	if keys == nil {
		return nil
	}

	for _, p := range topic.PartitionsFrom(0) {
		result.reassigning = result.reassigning || p.Reassigning()
	}
	result.removal = c.deleteConfigsCommand(topic.Name, keys)

	cached := new(result)
	c.throttledTopics[topic] = cached
	return cached
}

// throttleEntries returns the entries of a list of throttled replicas, as a set.
func throttleEntries(list string) map[string]bool {
	entries := map[string]bool{}
	for entry := range strings.SplitSeq(list, ",") {
		entries[configs.Trim(entry)] = true
	}
	return entries
}

// throttlesOf returns the throttles that apply to a follower while it is out of sync.
func (c *cluster) throttlesOf(p *partition, follower int32) (all []throttle) {
	topic := c.throttledTopicOf(p.topic)
	if topic == nil || !p.HasLeader() || p.InISR(follower) {
		return nil
	}

	for _, t := range []throttle{{side: leaderSide, broker: p.Leader}, {side: followerSide, broker: follower}} {
		list := topic.lists[t.side]
		isListed := list["*"] || list[fmt.Sprintf("%d:%d", p.id, t.broker)]
		t.rate = c.throttleRate(t.side, t.broker)
		if isListed && t.rate != noThrottleRate {
			all = append(all, t)
		}
	}
	return all
}

// noThrottleRate is Kafka's default for both rates.
const noThrottleRate = math.MaxInt64

// throttleRate returns the rate of a broker, or else the default of all brokers, or else noThrottleRate.
func (c *cluster) throttleRate(side throttleSide, broker int32) int64 {
	text, hasOwn := c.img.Config(image.ConfigBroker, strconv.Itoa(int(broker)), side.rateKey)
	if !hasOwn {
		text, _ = c.img.Config(image.ConfigBroker, "", side.rateKey)
	}
	rate, err := strconv.ParseInt(configs.Trim(text), 10, 64)
	if err != nil {
		return noThrottleRate
	}
	return rate
}

// addThrottleSteps adds to a remedy what frees a follower from its throttles. It must have some.
func (c *cluster) addThrottleSteps(fix *remedy, p *partition, follower int32) {
	// Without the lists, the running reassignments of the topic would copy at full speed, and could starve its clients.
	topic := c.throttledTopicOf(p.topic)
	if topic.reassigning {
		for _, t := range c.throttlesOf(p, follower) {
			fix.add(RaiseThrottle, kindBroker, t.broker)
		}
		return
	}

	fix.add(RemoveThrottle, kindBroker, follower)
	if c.visible(p.topic) {
		fix.addCommand(RemoveThrottle, topic.removal)
	}
}

// describeThrottles names the throttles of a follower, in words that follow "has not caught up". It returns "" if there
// are none.
func (c *cluster) describeThrottles(p *partition, follower int32) string {
	throttles := c.throttlesOf(p, follower)
	if throttles == nil {
		return ""
	}

	const cause = " while a replication throttle slows it down"
	if !c.sight.ClusterConfigs {
		return cause
	}
	var rates []string
	for _, t := range throttles {
		rates = append(rates, fmt.Sprintf("%s=%d on broker %d", t.side.rateKey, t.rate, t.broker))
	}
	return cause + " (" + strings.Join(rates, ", ") + ")"
}
