// Package minisr says which min.insync.replicas the brokers apply to a partition, and whether that is known.
//
// The topic's own value comes first. Otherwise that of the leader applies, which is set for that broker, or for all
// brokers, or in the broker's file. The controller cannot read those files, and only a cluster with ELR (KIP-966) always has
// a value for all brokers.
//
// Package plan uses this only for demotions. To maintain the ELR it follows Kafka's controller, which goes by its own setting.
package minisr

import (
	"cmp"
	"strconv"
	"strings"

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

// Of returns the value for a partition that any of some brokers may lead, so the highest of theirs counts. ofTopic is the
// result of OfTopic. ofBroker returns the value of a broker, or a guess if that is not known.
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
func OfTopic(img *image.Image, topic string) int { return stored(img, image.ConfigTopic, topic) }

// OfBroker returns the value that is set for a broker, or else for all brokers. With 0, the broker's file applies.
func OfBroker(img *image.Image, id int32) int {
	return cmp.Or(stored(img, image.ConfigBroker, strconv.Itoa(int(id))), OfCluster(img))
}

// OfCluster returns the value that is set for all brokers, or 0.
func OfCluster(img *image.Image) int { return stored(img, image.ConfigBroker, "") }

// stored returns the value of a config resource. It returns 0 if that is missing or no positive number.
func stored(img *image.Image, kind int8, name string) int {
	text, isSet := img.Config(kind, name, configs.MinISR)
	if !isSet {
		return 0
	}
	n, _ := strconv.Atoi(strings.TrimSpace(text))
	return max(n, 0)
}
