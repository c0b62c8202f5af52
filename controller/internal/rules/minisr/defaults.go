package minisr

// This file stores which values of min.insync.replicas the controller has set by itself. It may change only those. The state
// stands beside the balancer's goals, where brokers and other controllers keep and ignore it:
//
//	key                                      value
//	yakt.balance.policy.minisr.automatic     the value for all brokers, while nobody has chosen one
//	yakt.balance.policy.minisr.held.TOPIC_ID the value at which a topic is held while its partitions move
//
// Each key repeats the value that it is about. So it loses its effect if a controller that does not know it changes the config.

import (
	"strconv"

	"yakt/controller/image"
	"yakt/controller/internal/stored/ownstate"
	"yakt/records"
)

const (
	automaticKey = ownstate.MinISRPrefix + "automatic"
	holdPrefix   = ownstate.MinISRPrefix + "held."
)

// Automatic returns the value for all brokers if the controller has set it and nobody has chosen one since. Otherwise it returns 0.
func Automatic(img *image.Image) int { return confirmed(img, automaticKey, OfCluster(img)) }

// MarkAutomatic returns the record that says that nobody has chosen a value for all brokers. With 0, it says that somebody has.
func MarkAutomatic(value int) *records.Config { return record(automaticKey, value) }

// Held returns the value of a topic if the controller has set it for the time of a move. Otherwise it returns 0.
func Held(img *image.Image, t *image.Topic) int {
	own := OfTopic(img, t.Name)
	if own == 0 {
		return 0
	}
	return confirmed(img, holdPrefix+t.ID.String(), own)
}

// MarkHeld returns the record that says that a topic is held at a value. With 0, it says that the topic is not held.
func MarkHeld(topic records.UUID, value int) *records.Config {
	return record(holdPrefix+topic.String(), value)
}

// MarkedAsHeld returns the topics for which MarkHeld has stored a value. They may have been deleted or changed since.
func MarkedAsHeld(img *image.Image) (topics []records.UUID) {
	for key := range ownstate.WithPrefix(img, holdPrefix) {
		if id, err := records.ParseUUID(key[len(holdPrefix):]); err == nil {
			topics = append(topics, id)
		}
	}
	return topics
}

// IsMarkedAsHeld reports whether MarkedAsHeld includes a topic.
func IsMarkedAsHeld(img *image.Image, topic records.UUID) bool {
	_, marked := img.Config(image.ConfigBroker, ownstate.Resource, holdPrefix+topic.String())
	return marked
}

// HoldsBelow returns the number of replicas below which the controller holds a topic's value while a partition moves. It
// returns 0 if somebody has chosen the value that applies to the topic.
func HoldsBelow(img *image.Image, t *image.Topic) int {
	switch {
	case Held(img, t) > 0:
		return OfCluster(img) // The moves that rely on the hold must end, even if somebody has chosen that value meanwhile.
	case OfTopic(img, t.Name) > 0:
		return 0
	}
	return Automatic(img)
}

// confirmed returns a config's value if a key repeats it, and otherwise 0.
func confirmed(img *image.Image, key string, value int) int {
	if marked, _ := img.Config(image.ConfigBroker, ownstate.Resource, key); marked != strconv.Itoa(value) {
		return 0
	}
	return value
}

func record(key string, value int) *records.Config {
	if value == 0 {
		return ownstate.Record(key, nil)
	}
	return ownstate.Record(key, new(strconv.Itoa(value)))
}
