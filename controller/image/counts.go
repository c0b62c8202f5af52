package image

import "yakt/records"

// counts summarizes all partitions, so that readers need no scan. Replay keeps it up to date.
type counts struct {
	partitions  int
	leaderless  int // without a leader
	unpreferred int // whose leader is not the preferred one; includes those without a leader
	elections   Elections
	blocks      tree[int32, *loadBlock] // by broker id / loadsSize
	lastBlock   *loadBlock              // that an edit has changed; saves most of its searches
}

// loadBlock counts the partitions of loadsSize brokers with consecutive ids. Only the edit that has
// created it may change it.
type loadBlock struct {
	owner   *owner
	key     int32
	brokers [loadBlockSize]brokerLoad
}

const (
	loadBlockSize = 64 // most clusters need one
	loadBlockBits = 6
)

// brokerLoad counts the partitions of a broker.
type brokerLoad struct {
	leads     int32
	replicas  int32
	preferred int32 // it is the first replica
	// dependent is at least the number of partitions that EachPartitionOfBroker visits. It is
	// larger only if a broker occurs more than once in the lists of a partition.
	dependent int32
}

// Elections counts elections with a risk since the image was created from an empty one or from a
// checkpoint. A checkpoint does not keep these counts, so they differ between nodes.
type Elections struct {
	Unclean uint64 // the new leader has to recover (KIP-704), so records may be lost
	FromELR uint64 // the new leader was in the ELR (KIP-966)
}

// NumPartitions returns the number of partitions of all topics.
func (i *Image) NumPartitions() int { return i.topics.counts.partitions }

// NumLeaderless returns the number of partitions without a leader.
func (i *Image) NumLeaderless() int { return i.topics.counts.leaderless }

// NumUnpreferred returns the number of partitions that their preferred leader does not lead. It
// includes the partitions without a leader.
func (i *Image) NumUnpreferred() int { return i.topics.counts.unpreferred }

// NumLed returns the number of partitions that the broker leads.
func (i *Image) NumLed(broker int32) int { return int(i.topics.counts.loadOf(broker).leads) }

// NumReplicas returns the number of partitions with a replica on the broker, and of how many of them it
// is the preferred leader.
func (i *Image) NumReplicas(broker int32) (replicas, preferred int) {
	l := i.topics.counts.loadOf(broker)
	return int(l.replicas), int(l.preferred)
}

// Elections returns the elections with a risk.
func (i *Image) Elections() Elections { return i.topics.counts.elections }

// add counts a partition. By is -1 to remove it.
func (c *counts) add(o *owner, p *partition, by int) {
	c.partitions += by
	c.addLeadership(p, by)
	c.addLoad(o, p, int32(by))
	c.addReplicas(o, p.replicas, int32(by))
}

// addLeadership counts the partition if its leader is not the preferred one.
func (c *counts) addLeadership(p *partition, by int) {
	if p.leader == records.NoLeader {
		c.leaderless += by
	}
	if p.unpreferred() {
		c.unpreferred += by
	}
}

// unpreferred reports whether the preferred leader does not lead the partition.
func (p *partition) unpreferred() bool {
	replicas := p.replicas.all()
	return len(replicas) == 0 || p.leader != replicas[0]
}

// change counts the change of a partition.
func (c *counts) change(o *owner, before, after *partition) {
	c.addLeadership(before, -1)
	c.addLeadership(after, 1)
	if before.leader != after.leader || before.isr != after.isr || before.extras != after.extras {
		c.addLoad(o, before, -1)
		c.addLoad(o, after, 1)
	}
	if before.replicas != after.replicas {
		c.addReplicas(o, before.replicas, -1)
		c.addReplicas(o, after.replicas, 1)
	}
}

// addElection counts a record that changes an existing partition, by the rule of Apache's metrics.
func (c *counts) addElection(before *partition, leader int32, recoveryState int8) {
	if recoveryState == Recovering {
		c.elections.Unclean++
	}
	if before.extras != nil && before.extras.elr.has(leader) {
		c.elections.FromELR++
	}
}

// addLoad counts a partition for each broker on which it depends.
func (c *counts) addLoad(o *owner, p *partition, by int32) {
	if p.leader != records.NoLeader {
		l := c.writableLoad(o, p.leader)
		l.leads += by
		if !p.isr.has(p.leader) {
			l.dependent += by
		}
	}
	c.addDependent(o, p.isr, by)
	if p.extras != nil {
		c.addDependent(o, p.extras.elr, by)
		c.addDependent(o, p.extras.lastKnownELR, by)
	}
}

func (c *counts) addReplicas(o *owner, replicas *idList, by int32) {
	for i, id := range replicas.all() {
		l := c.writableLoad(o, id)
		l.replicas += by
		if i == 0 {
			l.preferred += by
		}
	}
}

func (c *counts) addDependent(o *owner, brokers *idList, by int32) {
	for _, id := range brokers.all() {
		c.writableLoad(o, id).dependent += by
	}
}

func (c *counts) loadOf(broker int32) brokerLoad {
	l, ok := c.blocks.get(broker >> loadBlockBits)
	if !ok {
		return brokerLoad{}
	}
	return l.brokers[broker&(loadBlockSize-1)]
}

// writableLoad returns the load of the broker for changes in place.
func (c *counts) writableLoad(o *owner, broker int32) *brokerLoad {
	key := broker >> loadBlockBits
	if c.lastBlock == nil || c.lastBlock.owner != o || c.lastBlock.key != key {
		c.lastBlock = c.writableBlock(o, key)
	}
	return &c.lastBlock.brokers[broker&(loadBlockSize-1)]
}

func (c *counts) writableBlock(o *owner, key int32) *loadBlock {
	old, ok := c.blocks.get(key)
	if ok && old.owner == o {
		return old
	}
	l := &loadBlock{owner: o, key: key}
	if ok {
		l.brokers = old.brokers
	}
	c.blocks.set(o, key, l)
	return l
}

// dependent returns the number of partitions after which EachPartitionOfBroker can end.
func (c *counts) dependent(broker int32) int {
	if broker == records.NoLeader {
		return c.leaderless
	}
	return int(c.loadOf(broker).dependent)
}
