package planner

// This file looks ahead when a rebalance is short of room.
//
// A replica frees its room only after it has moved, so no move may count on another that runs beside it. Such a
// rebalance therefore runs in stages: the balancer carries out one plan, waits for the room that it frees, and plans
// again. The same is done here on a copy of the cluster, so that a preview shows all that will happen.

import "slices"

// maxStages limits how many plans are made to look ahead. The balancer itself goes on for as long as it takes.
const maxStages = 16

// isShortOfRoom reports whether a broker may have been passed over for a lack of room.
func (s *state) isShortOfRoom() bool {
	var largest int64
	for _, p := range s.partitions {
		largest = max(largest, p.bytes)
	}
	return slices.ContainsFunc(s.receivers, func(b int32) bool { return s.brokers[b].Room < largest })
}

// addLaterStages adds the changes of the plans that will follow the first one, which was made for the cluster.
func (r *Result) addLaterStages(c Cluster) {
	changes := r.Changes
	for stage := 1; stage < maxStages && len(changes) > 0; stage++ {
		c = c.withChanges(changes)
		next, _ := planStage(c)

		changes = next.Changes
		r.Later = append(r.Later, changes...)
		r.Cramped = next.Cramped
	}
}

// withChanges returns a copy of the cluster in which some changes have ended, and old replicas have freed their room.
func (c Cluster) withChanges(changes []Change) Cluster {
	c.Brokers = slices.Clone(c.Brokers)
	c.Topics = slices.Clone(c.Topics)
	for t := range c.Topics {
		c.Topics[t].Partitions = slices.Clone(c.Topics[t].Partitions)
	}

	freed := map[int32]int64{}
	for _, change := range changes {
		p := &c.Topics[change.Topic].Partitions[change.Partition]
		for _, id := range p.Replicas {
			freed[id] += p.Bytes
		}
		for _, id := range change.Replicas {
			freed[id] -= p.Bytes
		}
		p.Replicas = change.Replicas
	}

	for i, b := range c.Brokers {
		if b.Room != Unknown {
			c.Brokers[i].Room += freed[b.ID]
		}
	}
	return c
}
