package report

// This file tells packages that cannot import the internal package minisr for which moves the controller lowers min.insync.replicas.

import (
	"slices"

	"yakt/controller/image"
	"yakt/controller/internal/rules/minisr"
	"yakt/controller/internal/stored"
)

// HoldsMinISRForMove reports whether the controller keeps a partition of a topic with some replicas writable while it gets more.
func HoldsMinISRForMove(img *image.Image, topic string, replicas int) bool {
	t, exists := img.TopicByName(topic)
	return exists && replicas < minisr.HoldsBelow(img, t)
}

// IsHeld reports whether the controller has lowered the min.insync.replicas of a topic until its moves end.
func IsHeld(img *image.Image, t *image.Topic) bool { return minisr.Held(img, t) > 0 }

// MayHaveHeldTopics reports whether IsHeld can be true for any topic. It is much quicker than asking for each.
func MayHaveHeldTopics(img *image.Image) bool { return stored.HeldMinISRs.Any(img) }

// HeldTopics returns the sorted names of the topics whose min.insync.replicas the controller has lowered until their moves end.
func HeldTopics(img *image.Image) (names []string) {
	for _, id := range minisr.MarkedAsHeld(img) {
		if t, exists := img.Topic(id); exists && IsHeld(img, t) {
			names = append(names, t.Name)
		}
	}
	slices.Sort(names)
	return names
}
