package workplan

// This file finds out what is left on the log directories that are being drained. An operator pulls a disk once it is called empty,
// so that takes two witnesses: the broker lists each of its replicas elsewhere, and the metadata names the directory for none.

import (
	"fmt"
	"slices"

	"yakt/controller/image"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
	"yakt/records"
)

// DrainedDisk is what a scan has found out about a directory that is being drained.
type DrainedDisk struct {
	stored.Disk
	stored.DiskDrain

	// Answered says that the broker's present process has listed its directories.
	Answered bool
	// Dir is the directory in that list. It has no path if the list lacks it.
	Dir brokerinfo.Directory
	// Gone says that the broker runs without the directory, or with another disk at its path.
	Gone bool
	// Replicas has the partitions whose replicas have to leave.
	Replicas []image.PartitionKey
	// Doubt says why there may be further ones, or is empty.
	Doubt string

	// besideFailed says that the broker lists a failed directory, whose replicas it does not create again.
	besideFailed bool
}

// IsEmpty reports whether the disk can be removed.
func (d *DrainedDisk) IsEmpty() bool { return len(d.Replicas) == 0 && d.Doubt == "" }

// DirectoriesOf returns the directories that the present process of a live broker has listed, or nil.
func (c *Cluster) DirectoriesOf(sizes *brokerinfo.Sizes, broker int32) []brokerinfo.Directory {
	present, registered := c.Image.Broker(broker)
	asked := sizes.RegistrationOf(broker)
	if !registered || asked == nil || asked.Epoch != present.Epoch || !c.Live(broker) {
		return nil
	}
	return sizes.Directories(broker)
}

// FindDirectory returns the directory with a path.
func FindDirectory(dirs []brokerinfo.Directory, path string) (_ brokerinfo.Directory, found bool) {
	for _, dir := range dirs {
		if dir.Path == path {
			return dir, true
		}
	}
	return brokerinfo.Directory{}, false
}

// drainedDisks returns the directories that are being drained, as yet without their replicas.
func (c *Cluster) drainedDisks(s goals.State, sizes *brokerinfo.Sizes) (disks []*DrainedDisk) {
	for _, disk := range s.DrainedDisks() {
		dirs := c.DirectoriesOf(sizes, disk.Broker)
		d := &DrainedDisk{Disk: disk, DiskDrain: s.DiskDrains[disk], Answered: dirs != nil}
		d.Dir, _ = FindDirectory(dirs, disk.Path)
		d.besideFailed = slices.ContainsFunc(dirs, isFailed)
		d.Gone = c.isGone(d, sizes)

		switch {
		case d.Gone:
		case !d.Answered && !d.Emptied:
			d.Doubt = c.WhyUnlisted(sizes, disk.Broker)
		case len(d.Dir.Futures) > 0:
			d.Doubt = fmt.Sprintf("Broker %d is still copying a replica onto the disk that is being drained.", disk.Broker)
		}
		if !d.HasID() {
			d.ID = d.Dir.ID
		}
		disks = append(disks, d)
	}
	return disks
}

// isGone reports whether the subject of a drain no longer exists.
func (c *Cluster) isGone(d *DrainedDisk, sizes *brokerinfo.Sizes) bool {
	if _, registered := c.Image.Broker(d.Broker); !registered {
		return true
	}
	if !d.Answered {
		return false
	}

	// A failure also takes an id out of the registration. So only the registration from before the answer shows a replacement.
	lacksID := d.HasID() && !slices.Contains(sizes.RegistrationOf(d.Broker).LogDirs, d.ID)
	switch {
	case d.Dir.Path != "":
		return lacksID && !d.Dir.Failed
	case d.Path == d.ID.String():
		return lacksID && !d.besideFailed
	}
	return true
}

func isFailed(dir brokerinfo.Directory) bool { return dir.Failed }

// WhyUnlisted says why the directories of a broker are unknown, and what to do.
func (c *Cluster) WhyUnlisted(sizes *brokerinfo.Sizes, broker int32) string {
	switch {
	case c.MayHang(broker):
		return fmt.Sprintf("Broker %d may have a hung disk, and does not say which replicas are on it; "+
			"once no replica is left to move, restart the broker without that disk.", broker)
	case !c.Live(broker):
		return fmt.Sprintf("Broker %d is unavailable, so nothing moves between its disks; `yakt status` says how to bring it back. "+
			"If it will not return, decommission it with `yakt drain %[1]d --yes`.", broker)
	}
	return fmt.Sprintf("Broker %d has not said which replicas are on its disks: %s.", broker, sizes.WhyNoRoom(broker))
}

// recordDrainedDisks adds a partition to the drained disks that have a replica of it, and reports whether there are any.
func (c *Cluster) recordDrainedDisks(s goals.State, v *Scan, at image.PartitionKey, p *image.Partition) (found bool) {
	for _, d := range v.Disks {
		assigned, hasReplica := p.Directory(d.Broker)
		if !hasReplica || d.Gone {
			continue
		}

		isAssigned := d.HasID() && assigned == d.ID
		listedIn := ""
		if d.Answered {
			listedIn = v.Sizes.PathOf(at, d.Broker)
		}

		var isOnDisk bool
		switch {
		case d.Dir.Failed:
			isOnDisk = listedIn == "" && !c.DirectoryOnline(p, d.Broker)
		case d.Dir.Path != "":
			isOnDisk = listedIn == d.Dir.Path
		default:
			// During a local move, the metadata names the target before the replica has left the source.
			isOnDisk = isAssigned || s.LocalMoves[at].Source() == d.Disk
		}

		isUnassigned := assigned == records.DirectoryUnassigned || assigned == records.DirectoryMigrating
		// The broker creates the replicas of a replaced disk again, in a directory of its own choice.
		runs := d.Answered || c.Statuses[d.Broker].MayRun()
		mayBeCreated := listedIn == "" && (isUnassigned || (runs && !c.DirectoryOnline(p, d.Broker) && !d.besideFailed))
		switch {
		case isOnDisk:
			d.Replicas = append(d.Replicas, at)
			found = true
			if d.Dir.Failed && !d.HasID() && !isUnassigned {
				d.ID = assigned // The broker lists no replica that could show the id.
			}
		case d.Doubt == "" && (isAssigned || mayBeCreated):
			d.Doubt = fmt.Sprintf("Broker %d has yet to report the directories of some replicas; if that lasts, see its log.", d.Broker)
		}
	}
	return found
}

// hasDiskWork reports whether an operator's goal for directories is not known to be reached.
func (v *Scan) hasDiskWork(s goals.State) bool {
	return len(s.Placements) > 0 || slices.ContainsFunc(v.Disks, func(d *DrainedDisk) bool { return !d.IsEmpty() })
}
