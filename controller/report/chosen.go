package report

// This file says which parts of a topic somebody has chosen. The controller's own throttles, holds and replication factors come and
// go, so they belong in no manifest, and are no drift.

import (
	"maps"

	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/controller/internal/rules/minisr"
	"yakt/controller/internal/stored/goals"
	"yakt/controller/internal/stored/owners"
)

// IsThrottle reports whether a topic config lists the replicas that are throttled while they move.
func IsThrottle(key string) bool {
	return key == "leader.replication.throttled.replicas" || key == goals.ListConfig
}

// ChosenConfigs returns the configs that a topic sets, without its throttles and without a held min.insync.replicas.
// The values include secrets.
func ChosenConfigs(img *image.Image, t *image.Topic) map[string]string {
	chosen := maps.Collect(img.Configs(image.ConfigTopic, t.Name))
	maps.DeleteFunc(chosen, func(key, _ string) bool { return IsThrottle(key) })
	if minisr.Held(img, t) > 0 {
		delete(chosen, configs.MinISR)
	}
	return chosen
}

// OwnerOf returns the owner whose apply has listed a topic, or "".
func OwnerOf(img *image.Image, t *image.Topic) string { return owners.OfTopic(img, t.ID) }

// Factors finds the replication factors of the topics of one image.
type Factors struct {
	image *image.Image
	goals goals.State
}

// FactorsIn reads the goals and moves of an image, once for all topics.
func FactorsIn(img *image.Image) Factors { return Factors{img, goals.Read(img)} }

// Target returns the fewest and the most replicas that a partition of a topic has once its goal and its moves have ended.
func (f Factors) Target(t *image.Topic) (fewest, most int) {
	if goal, hasGoal := f.goals.Factors[t.ID]; hasGoal {
		return goal, goal
	}
	return f.goals.ReplicaRange(t)
}

// IsAutomatic reports whether the controller has chosen the factor of a topic, and may still change it.
func (f Factors) IsAutomatic(t *image.Topic) bool {
	_, isAutomatic := f.goals.AutoFactor(f.image, t)
	return isAutomatic
}
