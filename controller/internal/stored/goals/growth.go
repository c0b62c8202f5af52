package goals

// This file stores the replication factors that the controller has chosen for topics which it created while brokers were
// missing. It may change only those (docs/design/goals-and-balancer.md#a-topic-grows-to-three-replicas).
//
// They are no part of State. A small cluster has one for each topic, and each step of the balancer reads the whole State.

import (
	"maps"
	"math"
	"slices"

	"yakt/controller/image"
	"yakt/controller/internal/stored"
	"yakt/records"
)

// SafeFactor is the replication factor to which such a topic grows. It is the lowest with which two replicas have each
// acknowledged message, and writes go on while a broker is down.
const SafeFactor = 3

// GrowthStored reports whether an image has any factor that nobody has chosen, or a pause of their growth.
func GrowthStored(img *image.Image) bool {
	return stored.AutoFactors.Any(img) || stored.GrowthPaused.Exists(img)
}

// AutoFactor returns the factor of a topic if nobody has chosen it. The stored number must match the topic's goal, or else its
// replicas. So it loses its effect if somebody chooses another one under a controller that does not know the key.
func (s State) AutoFactor(img *image.Image, t *image.Topic) (_ stored.AutoFactor, ok bool) {
	f, _ := stored.AutoFactors.Of(t.ID).Get(img)
	if f.Replicas < 1 {
		return stored.AutoFactor{}, false
	}
	if goal, hasGoal := s.Factors[t.ID]; hasGoal {
		return f, goal == f.Replicas
	}
	fewest, _ := s.ReplicaRange(t)
	return f, fewest == f.Replicas
}

// Grows reports whether a topic has the goal of SafeFactor, and nobody has asked for that.
func (s State) Grows(img *image.Image, topic records.UUID) bool {
	if s.Factors[topic] != SafeFactor {
		return false
	}
	f, _ := stored.AutoFactors.Of(topic).Get(img)
	return f.Replicas == SafeFactor
}

// LacksReplicas reports whether a topic has yet to grow to SafeFactor, or to finish that.
func (s State) LacksReplicas(img *image.Image, t *image.Topic) bool {
	f, ok := s.AutoFactor(img, t)
	return ok && (f.Replicas < SafeFactor || s.Grows(img, t.ID))
}

// TopicsLackingReplicas counts the topics for which LacksReplicas holds.
func (s State) TopicsLackingReplicas(img *image.Image) (count int) {
	for id := range stored.AutoFactors.Subjects(img) {
		if t, exists := img.Topic(id); exists && s.LacksReplicas(img, t) {
			count++
		}
	}
	return count
}

// ReplicaRange returns the fewest and the most replicas that a partition of a topic has once its moves have ended.
func (s State) ReplicaRange(t *image.Topic) (fewest, most int) {
	fewest = math.MaxInt
	for id, p := range t.Partitions() {
		replicas := len(s.Moves[image.PartitionKey{Topic: t.ID, ID: id}].Target(&p))
		fewest = min(fewest, replicas)
		most = max(most, replicas)
	}
	return fewest, most
}

// GrowthChange is a change of what this file stores. It is written together with the goals that it belongs to.
type GrowthChange struct {
	// Factors has the new factors of some topics. The zero value deletes one.
	Factors map[records.UUID]stored.AutoFactor
	// Pause sets or ends the pause. With nil, that stays as it is.
	Pause *bool
}

// IsEmpty reports whether the change has no content.
func (g GrowthChange) IsEmpty() bool { return len(g.Factors) == 0 && g.Pause == nil }

// Holds reports whether the change is still valid. It is not if it would override a choice or a pause that has come in between.
func (g GrowthChange) Holds(img *image.Image) bool {
	for topic, f := range g.Factors {
		wasChosen := f.Replicas > 0 && !stored.AutoFactors.Of(topic).Exists(img)
		wasPaused := f.Replicas == SafeFactor && stored.GrowthPaused.Exists(img)
		if wasChosen || wasPaused {
			return false
		}
	}
	return true
}

// Records returns the records that apply the change to an image.
func (g GrowthChange) Records(img *image.Image) (recs []records.Record) {
	byID := func(a, b records.UUID) int { return slices.Compare(a[:], b[:]) }
	for _, topic := range slices.SortedFunc(maps.Keys(g.Factors), byID) {
		recs = append(recs, g.Factors[topic].Record(topic))
	}
	if g.Pause != nil && *g.Pause != stored.GrowthPaused.Exists(img) {
		recs = append(recs, stored.GrowthPaused.SetOrDelete(true, *g.Pause))
	}
	return recs
}
