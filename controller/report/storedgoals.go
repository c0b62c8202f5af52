package report

// This file reads the balancer's goals from an image, for packages that cannot import the internal package goals. The
// balancer stores its state as configs of one broker resource, stored.Resource, with a key for each goal
// (docs/design/goals-and-balancer.md#the-balancer-stores-goals-not-plans).

import (
	"yakt/controller/image"
	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
	"yakt/records"
)

// goalPrefixes begin the keys that decodeGoal knows, in order. The name of a rebalance also begins that of a scoped one.
var goalPrefixes = []string{
	stored.Demotes.Prefix, stored.DiskDrains.Prefix, stored.Drains.Prefix, stored.Rebalance.Name, stored.Factors.Prefix,
	stored.AnyPlacement.Name, stored.Reliefs.Prefix,
}

// Goals returns the goals that an image stores. The list is never nil.
func Goals(img *image.Image) []Goal {
	all := []Goal{}
	for _, prefix := range goalPrefixes {
		for key, value := range stored.WithPrefix(img, prefix) {
			if g, ok := decodeGoal(img, key, value); ok {
				all = append(all, g)
			}
		}
	}
	return all
}

// FactorGoal returns the replication factor that a stored goal gives a topic, or 0.
func FactorGoal(img *image.Image, t *image.Topic) int { return stored.Factors.Of(t.ID).OrZero(img) }

// GoalOf returns the goal that a record stores or removes, or nil. before is the image without the record.
// own reports whether the record is part of the balancer's state, which is no config of any broker.
func GoalOf(before *image.Image, r *records.Config) (_ *Goal, own bool) {
	inGoalsResource := r.ResourceType == image.ConfigBroker && r.ResourceName == stored.Resource
	if !inGoalsResource || !stored.IsKey(r.Name) {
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
	switch key {
	case stored.AnyPlacement.Name:
		return Goal{Kind: GoalLogDirs}, true
	case stored.Rebalance.Name:
		return Goal{Kind: GoalRebalance}, true
	case stored.ScopedRebalance.Name:
		scope, _ := stored.ScopedRebalance.Decode(value)
		return Goal{Kind: GoalRebalance, Topics: scope.Topics, Except: scope.Except}, true
	}

	if topicID, factor, ok := stored.Factors.Decode(key, value); ok {
		if t, exists := img.Topic(topicID); exists {
			return Goal{Kind: GoalReplicas, Topic: t.Name, Replicas: factor}, true
		}
	}
	if broker, drain, ok := stored.Drains.Decode(key, value); ok {
		goal := Goal{Kind: GoalDrain, Broker: new(broker)}
		if drain.Repair {
			goal.Policy = goals.RepairAfter.String()
		}
		return goal, true
	}
	if broker, _, ok := stored.Reliefs.Decode(key, value); ok {
		return Goal{Kind: GoalRelieve, Broker: new(broker), Policy: goals.RelieveAbove.String()}, true
	}
	if disk, drain, ok := stored.DiskDrains.Decode(key, value); ok {
		return Goal{Kind: GoalDrainDir, Broker: new(disk.Broker), Dir: disk.Path, LocalMoves: string(drain.Rule)}, true
	}
	if broker, ok := stored.Demotes.Subject(key); ok {
		return Goal{Kind: GoalDemote, Broker: new(broker)}, true
	}
	return Goal{}, false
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
	d, isDemoting := stored.SickBroker.Get(img)
	if !isDemoting {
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
