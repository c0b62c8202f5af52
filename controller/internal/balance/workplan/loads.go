package workplan

// This file adds up the figures of a preview and of the progress: what each broker holds before and after some tasks,
// and what remains to be copied for them.

import (
	"slices"

	"yakt/controller/image"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
	"yakt/controller/report"
	"yakt/records/collections"
)

// Loads returns what each broker holds now, and what it holds after the running moves and some tasks. It also counts
// the partitions that get another leader.
func (c *Cluster) Loads(s goals.State, sizes *brokerinfo.Sizes, tasks []Task) (loads []report.BrokerLoad, leaderChanges int) {
	brokers := c.Brokers(s)
	loads = make([]report.BrokerLoad, len(brokers))
	loadOf := map[int32]*report.BrokerLoad{}
	for i, b := range brokers {
		loads[i] = report.BrokerLoad{Broker: b.ID, Rack: b.Rack}
		loadOf[b.ID] = &loads[i]
	}

	plannedReplicas := make(map[image.PartitionKey][]int32, len(tasks))
	for _, task := range tasks {
		plannedReplicas[task.PartitionKey] = task.To
	}

	isRebalanced := rebalancedTopics(s)
	c.Image.EachPartition(func(t *image.Topic, id int32, p *image.Partition) bool {
		at := image.PartitionKey{Topic: t.ID, ID: id}
		move, moving := BegunMove(s, at, p)

		// A new replica does not count as held until its move or reassignment has ended.
		settled := collections.Without(collections.Without(p.Replicas, p.Adding...), move.Add)
		for _, broker := range settled {
			if load := loadOf[broker]; load != nil {
				addReplica(&load.Now, sizes.ReplicaSize(at, broker), broker == p.Leader)
			}
		}

		finalReplicas, hasTask := plannedReplicas[at]
		if !hasTask {
			finalReplicas = move.Target(p)
		}
		finalLeader := p.Leader
		replicasChange := hasTask || moving || p.Reassigning()
		if p.HasLeader() && (replicasChange || c.HasWrongLeader(s, p, isRebalanced(t))) {
			finalLeader = c.BestLeader(s, finalReplicas, p)
		}
		if finalLeader != p.Leader {
			leaderChanges++
		}

		for _, broker := range finalReplicas {
			if load := loadOf[broker]; load != nil {
				addReplica(&load.Goal, sizes.SizeOnceInSync(at, broker), broker == finalLeader)
			}
		}
		return true
	})
	return loads, leaderChanges
}

func addReplica(load *report.Load, bytes int64, leads bool) {
	load.Replicas++
	load.Bytes += bytes
	if leads {
		load.Leaders++
	}
}

// Copy is a replica that remains to be copied.
type Copy struct {
	// From is the leader, and To the broker that gets the replica.
	From, To int32
	// Bytes is what that broker lacks.
	Bytes int64
}

// RunningCopies returns the copies of the running moves of a state.
func (c *Cluster) RunningCopies(s goals.State, sizes *brokerinfo.Sizes) (copies []Copy) {
	for at, m := range s.Moves {
		t, p := c.Partition(at)
		if p != nil && m.Stage(p) == stored.Copying && c.IsWanted(s, t, m) {
			copies = append(copies, Copy{From: p.Leader, To: m.Add, Bytes: sizes.LeftToCopy(at, m.Add)})
		}
	}
	return copies
}

// AppendCopies appends the copies that a task has yet to start for its partition.
func (t Task) AppendCopies(copies []Copy, p *image.Partition, sizes *brokerinfo.Sizes) []Copy {
	existing := p.Replicas
	if t.Later {
		existing = t.From // An earlier task may change the partition before this one.
	}
	for _, broker := range t.To {
		if !slices.Contains(existing, broker) {
			copies = append(copies, Copy{From: p.Leader, To: broker, Bytes: sizes.CopySize(t.PartitionKey)})
		}
	}
	return copies
}

// CopiesLeft returns the number of the replicas that remain to be copied, for the running moves of a state and for some
// tasks, and the sum of their bytes.
func (c *Cluster) CopiesLeft(s goals.State, sizes *brokerinfo.Sizes, tasks []Task) (moves int, bytes int64) {
	copies := c.RunningCopies(s, sizes)
	for _, task := range tasks {
		if _, p := c.Partition(task.PartitionKey); p != nil {
			copies = task.AppendCopies(copies, p, sizes)
		}
	}
	for _, remaining := range copies {
		bytes += remaining.Bytes
	}
	return len(copies), bytes
}
