package image

// This file counts partitions, in total and for each broker. Replay updates the counts with each record, so readers need
// no scan of all partitions. The scans in scans.go also use them to end early, so a count that is too low would make
// them miss partitions.

import (
	"yakt/controller/image/internal/cow"
	"yakt/records"
)

// counts summarizes all partitions of an image.
type counts struct {
	// partitions is the number of partitions of all topics.
	partitions int
	// leaderless is the number of partitions without a leader.
	leaderless int
	// unpreferred is the number of partitions whose leader is not the preferred one, including those without a leader.
	unpreferred int
	// shortISRs is the number of partitions whose ISR has fewer brokers than they have replicas.
	shortISRs int
	elections Elections
	// blocks has the counts of the brokers. The key is the broker id divided by loadBlockSize.
	blocks cow.Map[int32, *loadBlock]
	// lastBlock is the block that an edit has changed last. It saves most searches in blocks.
	lastBlock *loadBlock
}

// loadBlock counts the partitions of loadBlockSize brokers with consecutive ids.
type loadBlock struct {
	// owner marks the edit that has created the block. Only that one may change it, see package cow.
	owner *cow.Owner
	// key is the key of the block in counts.blocks.
	key int32
	// brokers has the counts of each broker, by the lowest loadBlockBits bits of its id.
	brokers [loadBlockSize]brokerLoad
}

const (
	// loadBlockBits is the number of low bits of a broker id that choose its place in a block.
	loadBlockBits = 6
	// loadBlockSize is the number of brokers in a block. With 64, most clusters need only one block.
	loadBlockSize = 1 << loadBlockBits
)

// brokerLoad counts the partitions of a broker.
type brokerLoad struct {
	// leads is the number of partitions that the broker leads.
	leads int32
	// replicas is the number of partitions with a replica on the broker.
	replicas int32
	// preferred is the number of partitions whose first replica is on the broker.
	preferred int32
	// leaderless is the number of partitions without a leader that have a replica on the broker.
	leaderless int32
	// dependent is at least the number of partitions that EachPartitionOfBroker visits. It is
	// larger only if a broker occurs more than once in the lists of a partition.
	dependent int32
	// topics has at least the topics of all these partitions (brokertopics.go).
	topics *topicList
}

// Elections counts elections with a risk since the image was created from an empty one or from a
// checkpoint. A checkpoint does not keep these counts, so they differ between nodes.
type Elections struct {
	// Unclean counts the elections whose winner has to recover (KIP-704), so records may be lost.
	Unclean uint64
	// FromELR counts the elections whose winner was an eligible leader replica (KIP-966).
	FromELR uint64
}

// NumPartitions returns the number of partitions of all topics.
func (i *Image) NumPartitions() int { return i.topics.counts.partitions }

// NumLeaderless returns the number of partitions without a leader.
func (i *Image) NumLeaderless() int { return i.topics.counts.leaderless }

// NumLeaderlessOfBroker returns the number of partitions without a leader that have a replica on the broker.
func (i *Image) NumLeaderlessOfBroker(broker int32) int {
	return int(i.topics.counts.loadOf(broker).leaderless)
}

// NumUnpreferred returns the number of partitions that their preferred leader does not lead. It
// includes the partitions without a leader.
func (i *Image) NumUnpreferred() int { return i.topics.counts.unpreferred }

// NumShortISRs returns the number of partitions whose ISR lacks a replica, even one that a reassignment still adds.
func (i *Image) NumShortISRs() int { return i.topics.counts.shortISRs }

// NumLed returns the number of partitions that the broker leads.
func (i *Image) NumLed(broker int32) int { return int(i.topics.counts.loadOf(broker).leads) }

// NumReplicas returns the number of partitions with a replica on the broker, and of how many of them it
// is the preferred leader.
func (i *Image) NumReplicas(broker int32) (replicas, preferred int) {
	load := i.topics.counts.loadOf(broker)
	return int(load.replicas), int(load.preferred)
}

// Elections returns the elections with a risk.
func (i *Image) Elections() Elections { return i.topics.counts.elections }

// add puts a partition into all counts if delta is 1, and takes it out if delta is -1. The other functions with a delta
// use it in the same way.
func (c *counts) add(o *cow.Owner, p *partition, delta int) {
	c.partitions += delta
	c.addState(p, delta)
	c.addLoad(o, p, int32(delta))
	c.addReplicas(o, p, int32(delta))
}

// change replaces the old state of a partition with the new one in the counts.
func (c *counts) change(o *cow.Owner, before, after *partition) {
	c.addState(before, -1)
	c.addState(after, 1)

	// Lists are immutable, so a list that has kept its address has not changed, and needs no new count.
	loadChanged := before.leader != after.leader || before.isr != after.isr || before.extras != after.extras
	if loadChanged {
		c.addLoad(o, before, -1)
		c.addLoad(o, after, 1)
	}
	if before.replicas != after.replicas || before.hasLeader() != after.hasLeader() {
		c.addReplicas(o, before, -1)
		c.addReplicas(o, after, 1)
	}
}

// addState counts the partition if it has no leader, not the preferred one, or a short ISR.
func (c *counts) addState(p *partition, delta int) {
	if !p.hasLeader() {
		c.leaderless += delta
	}
	if p.unpreferred() {
		c.unpreferred += delta
	}
	if len(p.isr.all()) < len(p.replicas.all()) {
		c.shortISRs += delta
	}
}

func (p *partition) hasLeader() bool { return p.leader != records.NoLeader }

// unpreferred reports whether the preferred leader does not lead the partition.
func (p *partition) unpreferred() bool {
	replicas := p.replicas.all()
	return len(replicas) == 0 || p.leader != replicas[0]
}

// addElection counts a record that changes an existing partition if it is an election with a risk, by the rule of
// Apache's metrics. leader and recoveryState are the fields of the record.
func (c *counts) addElection(before *partition, leader int32, recoveryState int8) {
	if recoveryState == Recovering {
		c.elections.Unclean++
	}
	if before.extras != nil && before.extras.elr.has(leader) {
		c.elections.FromELR++
	}
}

// addLoad counts a partition for its leader, and for each broker on which it depends. These must be the brokers for which
// partition.dependsOn is true.
func (c *counts) addLoad(o *cow.Owner, p *partition, delta int32) {
	if p.hasLeader() {
		load := c.writableLoad(o, p.leader)
		load.leads += delta
		// A leader that is in the ISR is counted with the ISR below.
		if !p.isr.has(p.leader) {
			load.dependent += delta
		}
	}

	c.addDependent(o, p.isr, delta)
	if p.extras != nil {
		c.addDependent(o, p.extras.elr, delta)
		c.addDependent(o, p.extras.lastKnownELR, delta)
	}
}

// addReplicas counts a partition for the broker of each replica, and whether it lacks a leader. The first replica is its
// preferred leader.
func (c *counts) addReplicas(o *cow.Owner, p *partition, delta int32) {
	for i, id := range p.replicas.all() {
		load := c.writableLoad(o, id)
		load.replicas += delta
		if i == 0 {
			load.preferred += delta
		}
		if !p.hasLeader() {
			load.leaderless += delta
		}
	}
}

// addDependent counts a partition as one that depends on each of these brokers.
func (c *counts) addDependent(o *cow.Owner, brokers *idList, delta int32) {
	for _, id := range brokers.all() {
		c.writableLoad(o, id).dependent += delta
	}
}

// loadOf returns the counts of a broker. They are zero for one that no partition names.
func (c *counts) loadOf(broker int32) brokerLoad {
	block, ok := cow.Get(&c.blocks, broker>>loadBlockBits)
	if !ok {
		return brokerLoad{}
	}
	return block.brokers[broker&(loadBlockSize-1)]
}

// writableLoad returns the counts of a broker for changes in place.
func (c *counts) writableLoad(o *cow.Owner, broker int32) *brokerLoad {
	key := broker >> loadBlockBits
	// lastBlock outlives the edit that has set it. With another owner it belongs to an image, and must not change.
	if c.lastBlock == nil || c.lastBlock.owner != o || c.lastBlock.key != key {
		c.lastBlock = c.writableBlock(o, key)
	}
	return &c.lastBlock.brokers[broker&(loadBlockSize-1)]
}

// writableBlock returns a block for changes in place. It creates one that is missing, and copies one that an image shares.
func (c *counts) writableBlock(o *cow.Owner, key int32) *loadBlock {
	old, exists := cow.Get(&c.blocks, key)
	if exists && old.owner == o {
		return old
	}

	block := &loadBlock{owner: o, key: key}
	if exists {
		block.brokers = old.brokers
	}
	cow.Set(&c.blocks, o, key, block)
	return block
}

// dependent returns the number of partitions after which EachPartitionOfBroker can end.
func (c *counts) dependent(broker int32) int {
	if broker == records.NoLeader {
		return c.leaderless
	}
	return int(c.loadOf(broker).dependent)
}
