package minisr

// This file says which values of min.insync.replicas the controller has set by itself. It may change only those.

import (
	"slices"

	"yakt/controller/image"
	"yakt/controller/internal/stored"
	"yakt/records"
)

// Automatic returns the value for all brokers if the controller has set it and nobody has chosen one since. Otherwise it returns 0.
func Automatic(img *image.Image) int { return confirmed(img, stored.AutomaticMinISR, OfCluster(img)) }

// MarkAutomatic returns the record that says that nobody has chosen a value for all brokers. With 0, it says that somebody has.
func MarkAutomatic(value int) *records.Config {
	return stored.AutomaticMinISR.SetOrDelete(value, value != 0)
}

// Held returns the value of a topic if the controller has set it for the time of a move. Otherwise it returns 0.
func Held(img *image.Image, t *image.Topic) int {
	own := OfTopic(img, t.Name)
	if own == 0 {
		return 0
	}
	return confirmed(img, stored.HeldMinISRs.Of(t.ID), own)
}

// MarkHeld returns the record that says that a topic is held at a value. With 0, it says that the topic is not held.
func MarkHeld(topic records.UUID, value int) *records.Config {
	return stored.HeldMinISRs.Of(topic).SetOrDelete(value, value != 0)
}

// MarkedAsHeld returns the topics for which MarkHeld has stored a value. They may have been deleted or changed since.
func MarkedAsHeld(img *image.Image) []records.UUID {
	return slices.Collect(stored.HeldMinISRs.Subjects(img))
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
func confirmed(img *image.Image, key stored.Key[int], value int) int {
	if key.OrZero(img) != value {
		return 0
	}
	return value
}
