package health

// This file has the remedies for brokers with several disks. Each names only commands that would move something.

import (
	"slices"

	"yakt/controller/image"
	"yakt/controller/report"
)

// previewOfDiskDrain returns the command that shows how a log directory would be emptied.
func previewOfDiskDrain(broker int32, path string) string {
	return "yakt " + report.Goal{Kind: report.GoalDrainDir, Broker: &broker, Dir: path}.String()
}

// howToMakeRoom returns the sentence for the disks that fill up, or nil if none of their brokers has another disk.
func (c *cluster) howToMakeRoom(filling []report.Disk) map[Action]string {
	var drains []string
	rebalanceHelps := false
	for _, disk := range filling {
		b, registered := c.img.Broker(disk.Broker)
		hasOtherDisks := registered && len(b.LogDirs) > 1
		if hasOtherDisks && len(drains) < maxNamed {
			drains = append(drains, previewOfDiskDrain(disk.Broker, disk.Path))
		}
		rebalanceHelps = rebalanceHelps || !hasOtherDisks || report.HasLocalMoveFixes(b)
	}
	if len(drains) == 0 || c.facts.Shadow {
		return nil
	}

	sentence := "Free disk space on NODES: grow the disk, shorten the retention of large topics, or move replicas away. "
	if rebalanceHelps {
		sentence += "Preview the moves with `yakt rebalance`, or set the policy relieve.above. "
	}
	return map[Action]string{MakeRoom: sentence + "To empty a disk, preview " + listCommands(drains) + "."}
}

// howToLeaveFailedDisk says how the partitions of failed disks get their replicas back without a restart, or returns "".
func (c *cluster) howToLeaveFailedDisk(brokers []int32) string {
	if c.active.Watch == nil || c.active.Goals == nil {
		return ""
	}

	var drains []string
	for _, broker := range atMost(maxNamed, brokers) {
		for _, path := range c.active.Watch.FailedDirs[broker] {
			isItsDrain := func(g report.Goal) bool { return g.Dir == path && *g.Broker == broker }
			if !slices.ContainsFunc(c.active.Goals.Goals, isItsDrain) && c.canReplaceLostReplica(broker) {
				drains = append(drains, previewOfDiskDrain(broker, path))
			}
		}
	}
	if len(drains) == 0 {
		return ""
	}
	return "To copy the lost replicas to other brokers first, preview " + listCommands(drains) + "."
}

// canReplaceLostReplica reports whether a partition with a replica on a broker's failed disk has a leader, and a broker to move to.
func (c *cluster) canReplaceLostReplica(broker int32) (can bool) {
	var active []int32
	for b := range c.img.Brokers() {
		if b.Active() {
			active = append(active, b.ID)
		}
	}

	c.img.EachPartition(func(_ *image.Topic, _ int32, p *image.Partition) bool {
		dir, hasReplica := p.Directory(broker)
		if hasReplica && slices.Contains(c.lostDirs[broker], dir) && p.Leader >= 0 {
			can = slices.ContainsFunc(active, func(id int32) bool { return !p.HasReplica(id) })
		}
		return !can
	})
	return can
}
