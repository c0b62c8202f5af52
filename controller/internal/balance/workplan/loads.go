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

// Loads returns what each broker holds now, and what it holds after the running moves and some tasks.
func (c *Cluster) Loads(s goals.State, sizes *brokerinfo.Sizes, tasks []Task) []report.BrokerLoad {
	tally := c.NewTally(s, sizes)
	c.EachPartition(tasks, tally.Add)
	return tally.Loads
}

// EachPartition passes over all partitions, and gives each its tasks in their order. For a large plan, that is much faster than to
// look up the partition of each task.
func (c *Cluster) EachPartition(tasks []Task, visit func(t *image.Topic, id int32, p *image.Partition, tasks []Task)) {
	tasksOf := make(map[image.PartitionKey][]Task, len(tasks))
	for _, task := range tasks {
		tasksOf[task.PartitionKey] = append(tasksOf[task.PartitionKey], task)
	}
	c.Image.EachPartition(func(t *image.Topic, id int32, p *image.Partition) bool {
		visit(t, id, p, tasksOf[image.PartitionKey{Topic: t.ID, ID: id}])
		return true
	})
}

// Tally adds up Loads, one partition at a time.
type Tally struct {
	Loads []report.BrokerLoad
	// LeaderChanges counts the partitions that get another leader.
	LeaderChanges int

	cluster      *Cluster
	state        goals.State
	sizes        *brokerinfo.Sizes
	isRebalanced func(*image.Topic) bool
	// loadOf points into Loads, by the id of the broker.
	loadOf map[int32]*report.BrokerLoad
}

// NewTally returns a tally in which the brokers hold nothing yet.
func (c *Cluster) NewTally(s goals.State, sizes *brokerinfo.Sizes) *Tally {
	brokers := c.Brokers(s)
	tally := &Tally{
		Loads:        make([]report.BrokerLoad, len(brokers)),
		cluster:      c,
		state:        s,
		sizes:        sizes,
		isRebalanced: rebalancedTopics(s),
		loadOf:       map[int32]*report.BrokerLoad{},
	}
	for i, b := range brokers {
		tally.Loads[i] = report.BrokerLoad{Broker: b.ID, Rack: b.Rack}
		tally.loadOf[b.ID] = &tally.Loads[i]
	}
	return tally
}

// Add counts a partition as it is now, and as it is after its tasks.
func (tally *Tally) Add(t *image.Topic, id int32, p *image.Partition, tasks []Task) {
	c := tally.cluster
	at := image.PartitionKey{Topic: t.ID, ID: id}
	move, moving := BegunMove(tally.state, at, p)

	// A new replica does not count as held until its move or reassignment has ended.
	settled := collections.Without(collections.Without(p.Replicas, p.Adding...), move.Add)
	for _, broker := range settled {
		if load := tally.loadOf[broker]; load != nil {
			addReplica(&load.Now, tally.sizes.ReplicaSize(at, broker), broker == p.Leader)
		}
	}

	finalReplicas := move.Target(p)
	if len(tasks) > 0 {
		finalReplicas = tasks[len(tasks)-1].To
	}
	finalLeader := p.Leader
	replicasChange := len(tasks) > 0 || moving || p.Reassigning()
	if p.HasLeader() && (replicasChange || c.HasWrongLeader(tally.state, p, tally.isRebalanced(t))) {
		finalLeader = c.BestLeader(tally.state, finalReplicas, p)
	}
	if finalLeader != p.Leader {
		tally.LeaderChanges++
	}

	for _, broker := range finalReplicas {
		if load := tally.loadOf[broker]; load != nil {
			addReplica(&load.Goal, tally.sizes.SizeOnceInSync(at, broker), broker == finalLeader)
		}
	}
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
