package plan

// This file keeps a min.insync.replicas that nobody has chosen from stopping the writes to a partition that moves.
//
// Brokers lower the minimum to the number of replicas, so a partition with one replica takes writes under a default of 2. A move
// raises that number at once, but the new replica is not in sync until it has copied the log. For that time, the controller holds
// the topic at the minimum that was in effect: it sets the topic's own config, and removes it afterwards like a throttle.
//
// A broker applies the partitions of a metadata delta before its configs. So a hold is written by an earlier operation than the new
// replica, and that replica begins a delta of its own (ReliesOnHold). Between the two, nothing in the metadata shows that the hold is needed,
// so the request reserves it (Result.ReservedHolds).

import (
	"cmp"
	"maps"
	"slices"
	"strconv"

	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/controller/internal/rules/minisr"
	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
	"yakt/records"
)

// recordsPerHold is what it takes to begin or end a hold: the config, its marker and a ClearELR.
const recordsPerHold = 3

// ReleaseMinISRHolds removes the holds of the topics whose moves have ended, in steps. Only the controller calls it.
func ReleaseMinISRHolds(v *View) Result {
	return releaseHolds(v, minisr.MarkedAsHeld(v.Image))
}

// releaseHolds plans one step of ReleaseMinISRHolds. It takes the last of the pending topics, because the markers stand in a
// sorted array, in which a deletion moves all later entries.
func releaseHolds(v *View, pending []records.UUID) Result {
	left := max(len(pending)-max(v.stepRecords()/recordsPerHold, 1), 0)

	var topics []*image.Topic
	var obsolete []records.Record
	for _, id := range pending[left:] {
		if t, exists := v.Image.Topic(id); exists && minisr.Held(v.Image, t) > 0 {
			topics = append(topics, t)
		} else if stored.HeldMinISRs.Of(id).Exists(v.Image) {
			obsolete = append(obsolete, minisr.MarkHeld(id, 0))
		}
	}

	recs, refused := v.updateHolds(v.Image, topics)
	result := Result{Records: append(obsolete, recs...), Refusal: refused}
	if left > 0 {
		result.Rest = func(v *View) Result { return releaseHolds(v, pending[:left]) }
	}
	return result
}

// updateHolds returns the records that give some topics the holds which they need in another image, such as the one after a
// reassignment has started. The topics are those of that image, and the records apply to the view.
func (v *View) updateHolds(moving *image.Image, topics []*image.Topic) ([]records.Record, *Refusal) {
	if len(topics) == 0 {
		return nil, nil
	}
	moves := goals.Read(moving).Moves

	var recs []records.Record
	for _, t := range topics {
		held := minisr.Held(v.Image, t)
		needed := neededHold(moving, t, held, moves)
		if needed == held {
			continue
		}
		// The request that has reserved the hold would write it again, and might never get to its reassignments.
		loosens := held > 0 && (needed == 0 || needed > held)
		if loosens && v.ReservedHolds[t.ID] > 0 {
			continue
		}

		config := &records.Config{ResourceType: image.ConfigTopic, ResourceName: t.Name, Name: configs.MinISR}
		if needed > 0 {
			config.Value = new(strconv.Itoa(needed))
		}
		recs = append(recs, config, minisr.MarkHeld(t.ID, needed))
	}
	return v.withEffectsOnELR(recs)
}

// neededHold returns the value at which a topic must be held for its moves, or 0. held is the present one.
func neededHold(img *image.Image, t *image.Topic, held int, moves map[image.PartitionKey]stored.Move) int {
	inherited := minisr.HoldsBelow(img, t)
	if inherited == 0 {
		return 0
	}

	lowest := inherited
	for id, p := range t.Partitions() {
		// Only the number of replicas counts. A partition that has too few in sync because of a failure must reject writes.
		if len(p.Adding) > 0 {
			lowest = min(lowest, len(p.Replicas)-len(p.Adding))
		}
		// The balancer announces a move before it adds the new replica, and removes the old one in a later step.
		if move, isMoving := moves[image.PartitionKey{Topic: t.ID, ID: id}]; isMoving {
			lowest = min(lowest, len(move.Target(&p)))
		}
		// After a reassignment has got a new target, the abandoned one looks like an original replica, but has never caught up.
		if held > 0 && len(p.Removing) > 0 && len(p.ISR) < inherited {
			lowest = min(lowest, held)
		}
	}

	if lowest == inherited {
		return 0
	}
	return max(lowest, 1)
}

// holdableTopics returns the topics with some ids that the controller may hold, each once and by name.
func holdableTopics(img *image.Image, ids []records.UUID) []*image.Topic {
	topics := map[*image.Topic]bool{}
	for _, id := range ids {
		if t, exists := img.Topic(id); exists && !topics[t] && minisr.HoldsBelow(img, t) > 0 {
			topics[t] = true
		}
	}
	return slices.SortedFunc(maps.Keys(topics), func(a, b *image.Topic) int { return cmp.Compare(a.Name, b.Name) })
}

// topicsGainingReplicas returns the topics in which some records begin to add a replica. An id may be repeated.
func topicsGainingReplicas(recs []records.Record) (ids []records.UUID) {
	for _, r := range recs {
		if change, ok := r.(*records.PartitionChange); ok && len(change.AddingReplicas) > 0 {
			ids = append(ids, change.TopicID)
		}
	}
	return ids
}

// ReliesOnHold reports whether some records add a replica to a topic that is held. Brokers must not apply them in one delta with
// earlier records.
func ReliesOnHold(before *image.Image, recs []records.Record) bool {
	return slices.ContainsFunc(topicsGainingReplicas(recs), func(id records.UUID) bool {
		t, exists := before.Topic(id)
		return exists && minisr.Held(before, t) > 0
	})
}

// awaitsHold reports whether a partition would reject writes with a new replica, because its topic is not held yet.
func (v *View) awaitsHold(t *image.Topic, p *image.Partition) bool {
	minimum := cmp.Or(minisr.Held(v.Image, t), minisr.HoldsBelow(v.Image, t))
	return len(p.Replicas) < minimum
}

// heldTopic returns the topic of a config resource if it is held, or else nil.
func (v *View) heldTopic(resource configResource) *image.Topic {
	if resource.kind != image.ConfigTopic {
		return nil
	}
	if t, exists := v.Image.TopicByName(resource.name); exists && minisr.Held(v.Image, t) > 0 {
		return t
	}
	return nil
}

// withoutDeletionOfHold drops the deletion of a held min.insync.replicas, which would stop the writes. Tools that manage topics
// delete the configs that they do not know. The end of the hold makes up for it.
func (v *View) withoutDeletionOfHold(resource configResource, changes []configChange) []configChange {
	if v.heldTopic(resource) == nil {
		return changes
	}
	return slices.DeleteFunc(changes, func(c configChange) bool { return c.key == configs.MinISR && c.value == nil })
}

// withoutEchoOfHold drops the change that writes a held min.insync.replicas back. A client of AlterConfigs repeats each config that
// it has read, and would make the low value permanent by accident.
func (v *View) withoutEchoOfHold(resource configResource, changes []configChange) []configChange {
	t := v.heldTopic(resource)
	if t == nil {
		return changes
	}

	held := strconv.Itoa(minisr.Held(v.Image, t))
	return slices.DeleteFunc(changes, func(c configChange) bool { return c.key == configs.MinISR && c.value != nil && *c.value == held })
}
