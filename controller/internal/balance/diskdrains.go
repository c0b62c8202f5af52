package balance

// This file keeps the drains of log directories up to date in each round: what is known about their disks, their cordons, and
// their end. A drain stays until its disk is gone, since it also keeps new replicas off it.

import (
	"cmp"
	"slices"

	"yakt/controller/image"
	"yakt/controller/internal/balance/workplan"
	"yakt/controller/internal/stored"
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
		cancels := after.HasLocalMove(func(m stored.LocalMove) bool { return m.Broker == d.Broker && m.Cancelled })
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
func cordonFor(c *Cluster, d *workplan.DrainedDisk) (_ stored.Cordon, whyNot string) {
	b, registered := c.Image.Broker(d.Broker)
	switch {
	case !c.Image.MetadataVersion().HasCordonedDirectories():
		return stored.Cordon{}, "that needs metadata.version 4.3-IV0"
	case !registered || d.Dir.Path == "" || d.Dir.Failed:
		return stored.Cordon{}, "the broker does not list it as working"
	case plan.HasSuspendedCordon(c.Image, d.Broker):
		return stored.Cordon{}, "the controller has yet to restore the broker's earlier cordon"
	case c.Configs == nil:
		return stored.Cordon{}, "the controller reads no configs of brokers"
	}

	// No broker checks this change, so the entry must be one that this very process accepts.
	settings, known := c.Configs.DirSettings(b)
	switch {
	case !known:
		return stored.Cordon{}, "the controller could not read the broker's log.dirs, which needs DescribeConfigs on the cluster"
	case !slices.Contains(settings.LogDirs, d.Path):
		return stored.Cordon{}, "the broker's log.dirs spells its path in another way"
	}
	return stored.Cordon{BrokerEpoch: b.Epoch, Static: settings.Cordoned}, ""
}

// isCordonedByOthers reports whether a disk without a cordon of the balancer has another one. The end of the drain must not lift that.
func isCordonedByOthers(c *Cluster, disk stored.Disk, cordon stored.Cordon) bool {
	paths, isSet := goals.Cordoned(c.Image, disk.Broker)
	if !isSet {
		paths = goals.SplitPaths(cordon.Static)
	}
	return slices.Contains(paths, disk.Path) || slices.Contains(paths, goals.AllLogDirs)
}

// diskOwner is what a scan has seen of a broker with a drained disk.
type diskOwner struct {
	// epoch is that of its process. The next one creates the replicas of a replaced disk again, in a directory of its own choice.
	epoch    int64
	replicas int
	// isSteered says that the metadata can tell it to keep a new replica off the drained disk.
	isSteered bool
}

// diskOwners returns the brokers with drained disks.
func diskOwners(img *image.Image, s goals.State) (owners map[int32]diskOwner) {
	for disk, drain := range s.DiskDrains {
		b, registered := img.Broker(disk.Broker)
		if !registered {
			continue
		}
		other, hasOther := owners[b.ID]
		replicas, _ := img.NumReplicas(b.ID)
		isSteered := drain.HasID() && len(goals.OpenDirs(img, b)) > 0 && (!hasOther || other.isSteered)
		collections.Put(&owners, b.ID, diskOwner{epoch: b.Epoch, replicas: replicas, isSteered: isSteered})
	}
	return owners
}

// mayMissNewReplica reports whether a disk that the scan has found empty may have got a replica since.
func (r *roundReport) mayMissNewReplica(img *image.Image) bool {
	for id, scanned := range r.diskOwners {
		b, registered := img.Broker(id)
		replicas, _ := img.NumReplicas(id)
		if (registered && b.Epoch != scanned.epoch) || (!scanned.isSteered && replicas > scanned.replicas) {
			return true
		}
	}
	return false
}

// endReachedPlacements removes the placements once all their replicas are where they should be.
func (r *round) endReachedPlacements() {
	isPlaced := func(task workplan.LocalTask) bool {
		_, found := r.state.Placements[stored.Replica{PartitionKey: task.PartitionKey, Broker: task.Broker}]
		return found
	}
	if !slices.ContainsFunc(r.balancer.plan.Local, isPlaced) {
		r.step.After.Placements = nil
	}
}
