// Package minisr says which min.insync.replicas the brokers apply to a partition, and whether that is known.
//
// The topic's own value comes first. Otherwise that of the leader applies, which is set for that broker, or for all
// brokers, or in the broker's file. The controller knows a file's value only once that process has reported it.
//
// Elections and the ELR do not use this package. They follow Kafka's controller, which goes by its own setting instead of the
// files, so that each controller writes the same records.
package minisr

import (
	"cmp"
	"strconv"

	"yakt/controller/configs"
	"yakt/controller/image"
)

// Value is the min.insync.replicas of a partition.
type Value struct {
	// Needed is the number of replicas that must be in sync. Brokers lower it to the number of all replicas.
	Needed int
	// Known says that Needed is certain. Otherwise the file of the broker UnknownAt may demand more.
	Known     bool
	UnknownAt int32
}

// Resolver finds the effective values.
type Resolver struct {
	Image *image.Image
	// Static returns the value in a broker's file, or 0 if that is unknown. With nil, all are unknown.
	Static func(broker int32) int
	// Guess stands in for an unknown value.
	Guess int
}

// Broker returns the value that a broker applies to the topics that have none.
func (r Resolver) Broker(id int32) (needed int, known bool) {
	needed = OfBroker(r.Image, id)
	if needed == 0 && r.Static != nil {
		needed = r.Static(id)
	}
	return cmp.Or(needed, r.Guess), needed != 0
}

// Partition returns the value for a topic's partition that any of some brokers may lead, so the highest of theirs counts.
func (r Resolver) Partition(topic string, brokers []int32) Value {
	return Of(OfTopic(r.Image, topic), brokers, r.Broker)
}

// Of is Resolver.Partition for a scan that caches the results of OfTopic and Resolver.Broker.
func Of(ofTopic int, brokers []int32, ofBroker func(id int32) (needed int, known bool)) Value {
	value := Value{Needed: ofTopic, Known: true}
	if ofTopic != 0 {
		return value
	}

	for _, id := range brokers {
		needed, known := ofBroker(id)
		value.Needed = max(value.Needed, needed)
		if !known {
			value.Known = false
			value.UnknownAt = id
		}
	}
	return value
}

// OfTopic returns the value that is set for a topic, or 0.
func OfTopic(img *image.Image, topic string) int { return configured(img, image.ConfigTopic, topic) }

// OfBroker returns the value that is set for a broker, or else for all brokers. With 0, the broker's file applies.
func OfBroker(img *image.Image, id int32) int {
	return cmp.Or(configured(img, image.ConfigBroker, strconv.Itoa(int(id))), OfCluster(img))
}

// OfCluster returns the value that is set for all brokers, or 0.
func OfCluster(img *image.Image) int { return configured(img, image.ConfigBroker, "") }

// configured returns the value of a config resource. It returns 0 if that is missing or no positive number.
func configured(img *image.Image, kind int8, name string) int {
	text, isSet := img.Config(kind, name, configs.MinISR)
	if !isSet {
		return 0
	}
	n, _ := strconv.Atoi(configs.Trim(text))
	return max(n, 0)
}
