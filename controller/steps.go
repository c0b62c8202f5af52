package controller

import (
	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/records"
)

// tally counts changes of partitions: all, those to a new leader, and those to no leader.
type tally [3]int

// levelKeepsLeader is the metadata.version from which a smaller ISR does not repeat the leader.
const levelKeepsLeader = 12

// authorOf returns the author of one step. The last step has the tally of the earlier ones, so that
// every node can make one event of the operation from that step alone.
func (op *operation) authorOf(step plan.Result, before *image.Image) author {
	by := op.author(len(step.Records))
	if by.More = step.Rest != nil; !by.More {
		by.Earlier = op.changed
		_, by.Unclean = op.afterUncleanShutdown(step, before)
		return by
	}
	for _, r := range step.Records {
		c, ok := r.(*records.PartitionChange)
		if !ok {
			continue
		}
		op.changed[0]++
		switch {
		case c.Leader == records.NoLeader:
			op.changed[2]++
		case c.Leader != records.LeaderUnchanged && !repeatsLeader(before, c):
			op.changed[1]++
		}
	}
	return by
}

// repeatsLeader reports whether a record names the leader only to raise its epoch.
func repeatsLeader(before *image.Image, c *records.PartitionChange) bool {
	if c.Replicas == nil && before.MetadataVersion() >= levelKeepsLeader {
		return false
	}
	t, ok := before.Topic(c.TopicID)
	if !ok {
		return false
	}
	p, _ := t.Partition(c.PartitionID)
	return p.Leader == c.Leader
}
