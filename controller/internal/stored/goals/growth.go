package goals

// This file stores the replication factors that the controller has chosen for topics which it created while brokers were
// missing. It may change only those (docs/design/goals-and-balancer.md#a-topic-grows-to-three-replicas). format.go has the keys.
//
// They are no part of State. A small cluster has one for each topic, and each step of the balancer reads the whole State.

import (
	"fmt"
	"iter"
	"maps"
	"math"
	"slices"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/stored/ownstate"
	"yakt/records"
)

// SafeFactor is the replication factor to which such a topic grows. It is the lowest with which two replicas have each
// acknowledged message, and writes go on while a broker is down.
const SafeFactor = 3

const (
	autoFactorPrefix = ownstate.GrowthPrefix + "topic."
	growthPausedKey  = ownstate.GrowthPrefix + "paused"
)

// AutoFactor is a replication factor that nobody has chosen. The zero value stands for none.
type AutoFactor struct {
	// Replicas is the number that the controller has given the topic, or that its goal is giving it.
	Replicas int
	// Created is when the topic was created.
	Created time.Time
}

// With returns the factor with another number of replicas.
func (f AutoFactor) With(replicas int) AutoFactor {
	f.Replicas = replicas
	return f
}

// Record returns the record that stores the factor for a topic. For the zero value, it deletes the stored one.
func (f AutoFactor) Record(topic records.UUID) records.Record {
	return record(AutoFactorKey(topic), fmt.Sprint(f.Replicas, f.Created.UnixMilli()), f.Replicas > 0)
}

// AutoFactorKey returns the key of a topic's factor.
func AutoFactorKey(topic records.UUID) string { return autoFactorPrefix + topic.String() }

func decodeAutoFactor(value string) AutoFactor {
	var replicas int
	var created int64
	if !scan(value, "%d %d", &replicas, &created) {
		return AutoFactor{}
	}
	return AutoFactor{Replicas: replicas, Created: time.UnixMilli(created)}
}

// StoredAutoFactor returns the factor that is stored for a topic. It may no longer apply; see State.AutoFactor.
func StoredAutoFactor(img *image.Image, topic records.UUID) (_ AutoFactor, stored bool) {
	value, stored := img.Config(image.ConfigBroker, ownstate.Resource, AutoFactorKey(topic))
	if !stored {
		return AutoFactor{}, false
	}
	return decodeAutoFactor(value), true
}

// TopicsWithAutoFactor iterates over the ids of the topics that have a StoredAutoFactor. They may have been deleted.
func TopicsWithAutoFactor(img *image.Image) iter.Seq[records.UUID] {
	return func(yield func(records.UUID) bool) {
		for key := range ownstate.WithPrefix(img, autoFactorPrefix) {
			if id, err := records.ParseUUID(key[len(autoFactorPrefix):]); err == nil && !yield(id) {
				return
			}
		}
	}
}

// GrowthStored reports whether an image has any factor that nobody has chosen, or a pause of their growth.
func GrowthStored(img *image.Image) bool {
	for range ownstate.WithPrefix(img, ownstate.GrowthPrefix) {
		return true
	}
	return false
}

// GrowthPaused reports whether an operator has paused the goals while topics had yet to grow, and has not resumed them.
func GrowthPaused(img *image.Image) bool {
	_, paused := img.Config(image.ConfigBroker, ownstate.Resource, growthPausedKey)
	return paused
}

// AutoFactor returns the factor of a topic if nobody has chosen it. The stored number must match the topic's goal, or else its
// replicas. So it loses its effect if somebody chooses another one under a controller that does not know the key.
func (s State) AutoFactor(img *image.Image, t *image.Topic) (_ AutoFactor, ok bool) {
	f, _ := StoredAutoFactor(img, t.ID)
	if f.Replicas < 1 {
		return AutoFactor{}, false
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
	f, _ := StoredAutoFactor(img, topic)
	return f.Replicas == SafeFactor
}

// LacksReplicas reports whether a topic has yet to grow to SafeFactor, or to finish that.
func (s State) LacksReplicas(img *image.Image, t *image.Topic) bool {
	f, ok := s.AutoFactor(img, t)
	return ok && (f.Replicas < SafeFactor || s.Grows(img, t.ID))
}

// TopicsLackingReplicas counts the topics for which LacksReplicas holds.
func (s State) TopicsLackingReplicas(img *image.Image) (count int) {
	for id := range TopicsWithAutoFactor(img) {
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
	Factors map[records.UUID]AutoFactor
	// Pause sets or ends the pause. With nil, that stays as it is.
	Pause *bool
}

// IsEmpty reports whether the change has no content.
func (g GrowthChange) IsEmpty() bool { return len(g.Factors) == 0 && g.Pause == nil }

// Holds reports whether the change is still valid. It is not if it would override a choice or a pause that has come in between.
func (g GrowthChange) Holds(img *image.Image) bool {
	for topic, f := range g.Factors {
		_, stored := StoredAutoFactor(img, topic)
		wasChosen := f.Replicas > 0 && !stored
		wasPaused := f.Replicas == SafeFactor && GrowthPaused(img)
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
	if g.Pause != nil && *g.Pause != GrowthPaused(img) {
		recs = append(recs, record(growthPausedKey, "true", *g.Pause))
	}
	return recs
}
