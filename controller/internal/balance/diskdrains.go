package balance

// This file keeps the drains of log directories up to date in each round: what is known about their disks, their cordons, and
// their end. A drain stays until its disk is gone, since it also keeps new replicas off it.

import (
	"cmp"
	"slices"

	"yakt/controller/image"
	"yakt/controller/internal/balance/workplan"
	"yakt/controller/internal/stored/goals"
	"yakt/controller/plan"
	"yakt/records"
	"yakt/records/collections"
)

// updateDiskDrains stores what the latest scan has shown about the drained disks, and removes the drains of those that are gone.
func (l *localRound) updateDiskDrains() {
	for _, d := range l.scan.Disks {
		drain, isStored := l.state.DiskDrains[d.Disk]
		if !isStored {
			continue
		}
		if d.Gone {
			delete(l.step.After.DiskDrains, d.Disk)
			continue
		}

		drain.ID = d.ID
		if d.Dir.Failed {
			// No registration has that id, so the drain ends once a working disk has the path.
			drain.ID = cmp.Or(d.ID, records.DirectoryLost)
		}
		drain.Emptied = d.IsEmpty()
		l.step.After.DiskDrains[d.Disk] = drain

		// While replicas are left on a broker that answers, their moves say what happens.
		awaitsBroker := d.Doubt != "" && (len(d.Replicas) == 0 || !d.Answered)
		if awaitsBroker && !l.paused {
			l.taskCounts[l.await(d.Broker, d.Doubt).status]++
		}
	}
}

// updateCordons cordons the drained disks. The writer lifts a cordon as soon as its broker stops.
func (l *localRound) updateCordons() {
	after := &l.step.After
	for _, d := range l.scan.Disks {
		_, isDrained := after.DiskDrains[d.Disk]

		// A cancellation names the directory that has the replica, and a broker refuses a cordoned one.
		cancels := after.HasLocalMove(func(m goals.LocalMove) bool { return m.Broker == d.Broker && m.Cancelled })
		if !isDrained || cancels {
			continue
		}

		if cordon, isOurs := l.state.Cordons[d.Disk]; isOurs {
			collections.Put(&after.Cordons, d.Disk, cordon)
		} else if cordon, whyNot := cordonFor(l.cluster, d); whyNot == "" && !isCordonedByOthers(l.cluster, d.Disk, cordon) {
			collections.Put(&after.Cordons, d.Disk, cordon)
		}
	}
}

// cordonFor returns the cordon for a drained disk, or says why it gets none, as a part of a sentence.
func cordonFor(c *Cluster, d *workplan.DrainedDisk) (_ goals.Cordon, whyNot string) {
	b, registered := c.Image.Broker(d.Broker)
	switch {
	case !c.Image.MetadataVersion().HasCordonedDirectories():
		return goals.Cordon{}, "that needs metadata.version 4.3-IV0"
	case !registered || d.Dir.Path == "" || d.Dir.Failed:
		return goals.Cordon{}, "the broker does not list it as working"
	case plan.HasSuspendedCordon(c.Image, d.Broker):
		return goals.Cordon{}, "the controller has yet to restore the broker's earlier cordon"
	case c.Configs == nil:
		return goals.Cordon{}, "the controller reads no configs of brokers"
	}

	// No broker checks this change, so the entry must be one that this very process accepts.
	settings, known := c.Configs.DirSettings(b)
	switch {
	case !known:
		return goals.Cordon{}, "the controller could not read the broker's log.dirs, which needs DescribeConfigs on the cluster"
	case !slices.Contains(settings.LogDirs, d.Path):
		return goals.Cordon{}, "the broker's log.dirs spells its path in another way"
	}
	return goals.Cordon{BrokerEpoch: b.Epoch, Static: settings.Cordoned}, ""
}

// isCordonedByOthers reports whether a disk without a cordon of the balancer has another one. The end of the drain must not lift that.
func isCordonedByOthers(c *Cluster, disk goals.Disk, cordon goals.Cordon) bool {
	paths, isSet := goals.Cordoned(c.Image, disk.Broker)
	if !isSet {
		paths = goals.SplitPaths(cordon.Static)
	}
	return slices.Contains(paths, disk.Path) || slices.Contains(paths, goals.AllLogDirs)
}

// replicasOfUnsteered counts the replicas of each broker that may put a new one on a drained disk, because the metadata cannot
// tell it to avoid that.
func replicasOfUnsteered(img *image.Image, s goals.State) (counts map[int32]int) {
	for disk, drain := range s.DiskDrains {
		if b, registered := img.Broker(disk.Broker); registered && (!drain.HasID() || len(goals.OpenDirs(img, b)) == 0) {
			replicas, _ := img.NumReplicas(b.ID)
			collections.Put(&counts, b.ID, replicas)
		}
	}
	return counts
}

// mayMissNewReplica reports whether a disk that the round has found empty may have got a replica since.
func (r *roundReport) mayMissNewReplica(img *image.Image) bool {
	for broker, counted := range r.unsteered {
		if replicas, _ := img.NumReplicas(broker); replicas > counted {
			return true
		}
	}
	return false
}

// endReachedPlacements removes the placements once all their replicas are where they should be.
func (r *round) endReachedPlacements() {
	isPlaced := func(task workplan.LocalTask) bool {
		_, found := r.state.Placements[goals.Replica{PartitionKey: task.PartitionKey, Broker: task.Broker}]
		return found
	}
	if !slices.ContainsFunc(r.balancer.plan.Local, isPlaced) {
		r.step.After.Placements = nil
	}
}
