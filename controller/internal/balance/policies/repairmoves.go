package policies

// This file plans a repair. It gives each partition of the dead broker a new replica if the rules of moves.go allow one,
// and names the others. The replicas go where they keep each topic and the brokers most even.

import (
	"cmp"
	"fmt"
	"slices"

	"yakt/controller/image"
	"yakt/controller/internal/balance/workplan"
	"yakt/controller/internal/stored"
	"yakt/records/collections"
)

// maxStrandedReplicas is the number of stranded moves after which a repair tries no further broker for a partition. Their
// replicas all stay, so a fault of the leader would otherwise give the partition a replica on each broker.
const maxStrandedReplicas = 4

// lostReplica is a replica on a dead broker.
type lostReplica struct {
	at image.PartitionKey
	// inSync counts the copies that its partition has left.
	inSync int
}

// repair adds a task or a blocker for each replica on a dead broker that is not moving yet.
func (p *placer) repair(dead int32) {
	c := p.cluster
	rooms := map[*target]int64{}
	for _, t := range p.targets {
		rooms[t], _ = p.scan.Sizes.Room(t.ID, p.state.PolicyLimit())
	}

	// The rack of a broker is in its registration. Without it, the loss of a rack would go unnoticed.
	_, registered := c.Image.Broker(dead)
	rackIsUnknown := !registered && slices.ContainsFunc(p.targets, func(t *target) bool { return t.Rack != "" })

	countsByTopic := map[string]map[int32]int{}
	for _, lost := range p.lostReplicas(dead) {
		topic, partition := c.Partition(lost.at)
		reason := p.whyPinned(topic, partition)
		if rackIsUnknown {
			reason = fmt.Sprintf("The rack of broker %d is unknown, because the broker was unregistered; to continue, "+
				"run `yakt drain %[1]d --yes`.", dead)
		}

		if reason == "" {
			if countsByTopic[topic.Name] == nil {
				countsByTopic[topic.Name] = replicasByBroker(topic)
			}
			reason = p.replace(lost.at, partition, dead, rooms, countsByTopic[topic.Name])
		}
		if reason != "" {
			p.work.Blockers = append(p.work.Blockers, Blocker{PartitionKey: lost.at, Source: dead, Reason: reason})
		}
	}
}

// lostReplicas returns the replicas on a dead broker that are not moving yet. The partitions with the fewest copies come
// first, so that they start first, and still find a broker if room runs out.
func (p *placer) lostReplicas(dead int32) (lost []lostReplica) {
	p.cluster.Image.EachPartition(func(t *image.Topic, id int32, partition *image.Partition) bool {
		at := image.PartitionKey{Topic: t.ID, ID: id}
		if !partition.HasReplica(dead) || p.planned[at] {
			return true
		}
		move, moving := workplan.BegunMove(p.state, at, partition)
		if !moving || p.cluster.ReplicaToReplace(p.state, t, partition, move) == dead || p.mayReplaceBeside(at, move, dead) {
			lost = append(lost, lostReplica{at: at, inSync: len(partition.ISR)})
		}
		return true
	})
	slices.SortStableFunc(lost, func(a, b lostReplica) int { return a.inSync - b.inSync })
	return lost
}

// mayReplaceBeside reports whether a move is stranded, and the replica on a dead broker may be replaced before it has ended.
func (p *placer) mayReplaceBeside(at image.PartitionKey, move stored.Move, dead int32) bool {
	added := move.NewReplicas()
	return p.setbacks.IsStranded(p.cluster, at, move) && !slices.Contains(added, dead) && len(added) < maxStrandedReplicas
}

// replicasByBroker counts the replicas of a topic on each broker.
func replicasByBroker(t *image.Topic) map[int32]int {
	counts := map[int32]int{}
	for _, partition := range t.Partitions() {
		for _, id := range partition.Replicas {
			counts[id]++
		}
	}
	return counts
}

// replace adds the task that replaces the dead replica of a partition, or returns the reason why there is none. rooms has
// the room that the targets have reported, and topicCounts their replicas of the partition's topic.
func (p *placer) replace(
	at image.PartitionKey, partition *image.Partition, dead int32, rooms map[*target]int64, topicCounts map[int32]int,
) string {
	others := collections.Without(p.replicasOf(at, partition), dead)
	becomesPreferred := partition.Preferred() == dead

	isBetter := func(a, b *target) bool {
		inRack := cmp.Compare(p.cluster.NumInRack(others, a.Rack), p.cluster.NumInRack(others, b.Rack))
		if inRack == 0 && becomesPreferred && a.Demote != b.Demote {
			return b.Demote
		}
		return cmp.Or(inRack, cmp.Compare(topicCounts[a.ID], topicCounts[b.ID]), cmp.Compare(a.replicas, b.replicas)) < 0
	}
	room := func(t *target) int64 { return rooms[t] - t.promised }

	chosen, reason := p.place(at, partition, choice{source: dead, targets: p.targets, room: room, isBetter: isBetter})
	if chosen != nil {
		topicCounts[chosen.ID]++
	}
	return reason
}
