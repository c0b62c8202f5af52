package goals

// This file names and reads the configs of Kafka's replication throttle (KIP-73). A topic lists the replicas that are
// throttled, and a broker has the rate that those replicas share.

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"yakt/controller/image"
)

// Kafka has one list for the leader's side and one for the follower's. The balancer uses only the follower's, and lists
// only the new replica. The traffic of a listed replica that is in sync counts against the rate too, so it could use up
// the rate, and the move would never finish.
const (
	// RateConfig is the config with the rate. The balancer sets it as the default of all brokers.
	RateConfig = "follower.replication.throttled.rate"
	// ListConfig is the config of a topic that lists its throttled replicas.
	ListConfig = "follower.replication.throttled.replicas"
)

// Throttled returns the entries of a topic's ListConfig.
func Throttled(img *image.Image, topic string) []string { return Listed(img, topic, ListConfig) }

// Listed returns the entries of one of a topic's lists of throttled replicas. config is the name of that list.
func Listed(img *image.Image, topic, config string) []string {
	list, _ := img.Config(image.ConfigTopic, topic, config)
	isSeparator := func(r rune) bool { return r == ',' || r <= ' ' }
	return strings.FieldsFunc(list, isSeparator)
}

// Covers reports whether a list of throttled replicas has an entry, or the wildcard for all replicas.
func Covers(list []string, entry string) bool {
	return slices.Contains(list, entry) || slices.Contains(list, "*")
}

// IsThrottled reports whether a throttle on either side applies to a follower of a partition.
func IsThrottled(img *image.Image, topic string, partition, leader, follower int32) bool {
	applies := func(side string, broker int32) bool {
		list := Listed(img, topic, side+".replication.throttled.replicas")
		if len(list) == 0 || !Covers(list, Entry(partition, broker)) {
			return false
		}
		rate := side + ".replication.throttled.rate"
		_, hasOwnRate := img.Config(image.ConfigBroker, strconv.Itoa(int(broker)), rate)
		_, hasDefaultRate := img.Config(image.ConfigBroker, "", rate)
		return hasOwnRate || hasDefaultRate
	}
	return applies("leader", leader) || applies("follower", follower)
}

// Entry returns the entry for a replica in such a list.
func Entry(partition, broker int32) string { return fmt.Sprint(partition, ":", broker) }
