package report

// This file reads the balancer's goals from an image, for packages that cannot import the internal package goals. The
// balancer stores its state as configs of one broker resource, ownstate.Resource, with a key for each goal
// (docs/design/goals-and-balancer.md#the-balancer-stores-goals-not-plans).

import (
	"yakt/controller/image"
	"yakt/controller/internal/stored/goals"
	"yakt/controller/internal/stored/ownstate"
	"yakt/records"
)

// Goals returns the goals that an image stores. The list is never nil.
func Goals(img *image.Image) []Goal {
	all := []Goal{}
	for key, value := range ownstate.OfBalancer(img) {
		if g, ok := decodeGoal(img, key, value); ok {
			all = append(all, g)
		}
	}
	return all
}

// GoalOf returns the goal that a record stores or removes, or nil. before is the image without the record.
// own reports whether the record is part of the balancer's state, which is no config of any broker.
func GoalOf(before *image.Image, r *records.Config) (_ *Goal, own bool) {
	inGoalsResource := r.ResourceType == image.ConfigBroker && r.ResourceName == ownstate.Resource
	if !inGoalsResource || !ownstate.IsKey(r.Name) {
		return nil, false
	}

	// A record that removes a goal has no value, so the image must tell what the goal was.
	value, _ := before.Config(r.ResourceType, r.ResourceName, r.Name)
	if r.Value != nil {
		value = *r.Value
	}

	if g, ok := decodeGoal(before, r.Name, value); ok {
		return &g, true
	}
	return nil, true
}

// decodeGoal returns the goal that one config of the balancer stores. It returns false if the config stores something else,
// such as a move, or a goal for a topic that does not exist.
func decodeGoal(img *image.Image, key, value string) (Goal, bool) {
	if key == goals.PlacementsKey {
		return Goal{Kind: GoalLogDirs}, true
	}

	// The state gets this one config only, so each loop below finds at most one entry.
	var state goals.State
	state.Decode(key, value)

	for topicID, factor := range state.Factors {
		if t, ok := img.Topic(topicID); ok {
			return Goal{Kind: GoalReplicas, Topic: t.Name, Replicas: factor}, true
		}
	}

	// A repair is a drain that a policy has set. It is in state.Drain too, so it must be looked for first.
	for broker := range state.Repair {
		return Goal{Kind: GoalDrain, Broker: &broker, Policy: goals.RepairAfter.String()}, true
	}
	for broker := range state.Relieve {
		return Goal{Kind: GoalRelieve, Broker: &broker, Policy: goals.RelieveAbove.String()}, true
	}
	for broker := range state.Drain {
		return Goal{Kind: GoalDrain, Broker: &broker}, true
	}
	for disk, drain := range state.DiskDrains {
		return Goal{Kind: GoalDrainDir, Broker: &disk.Broker, Dir: disk.Path, LocalMoves: string(drain.Rule)}, true
	}
	for broker := range state.Demote {
		return Goal{Kind: GoalDemote, Broker: &broker}, true
	}

	// What remains is a rebalance, or no goal at all.
	return Goal{Kind: GoalRebalance, Topics: state.Scope.Topics, Except: state.Scope.Except}, state.Rebalance
}

// Drained returns the brokers that are to give up their replicas.
func Drained(img *image.Image) map[int32]bool { return goals.OfBrokers(img).Drain }

// Demoted returns the brokers that lead only where no other can. It is no fault that the partitions
// which prefer them have another leader.
func Demoted(img *image.Image) map[int32]bool { return goals.Demoted(img) }

// AutomaticDemotion is the demotion of a sick broker by a policy. It is no goal: no operator can undo it, and it ends by itself.
type AutomaticDemotion struct {
	Broker int32  `json:"broker" doc:"The id of the demoted broker."`
	Policy string `json:"policy" doc:"The policy that has demoted the broker."`
	Reason string `json:"reason" doc:"The evidence against the broker, in words."`
}

// AutomaticDemotionIn returns the automatic demotion that an image stores, or nil.
func AutomaticDemotionIn(img *image.Image) *AutomaticDemotion {
	d, stored := goals.DemotionIn(img)
	if !stored {
		return nil
	}
	return &AutomaticDemotion{Broker: d.Broker, Policy: goals.DemoteAfter.String(), Reason: d.Cause.Symptom()}
}

// GoalsContinued reports whether the goals are from before a restore, a recovery or a migration.
func GoalsContinued(img *image.Image) bool { return goals.Read(img).Continued(img) }

// Throttling reports whether the balancer has set throttles that it has yet to remove. Apache's
// controller would leave them for ever.
func Throttling(img *image.Image) bool { return goals.Read(img).Throttling() }

// WithoutRack returns the brokers that have no rack although others have one. Drained ones do not count.
func WithoutRack(img *image.Image, drained map[int32]bool) (ids []int32) {
	anyHasRack := false
	for b := range img.Brokers() {
		if drained[b.ID] {
			continue
		}
		if b.Rack == nil || *b.Rack == "" {
			ids = append(ids, b.ID)
		} else {
			anyHasRack = true
		}
	}

	if !anyHasRack {
		return nil // The cluster does not use racks.
	}
	return ids
}
