package balance

// This file checks an operator's goals for log directories against what the brokers list, and adds them to a copy of the stored goals.

import (
	"fmt"
	"path"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/image"
	"yakt/controller/internal/balance/workplan"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
	"yakt/controller/plan"
	"yakt/controller/report"
	"yakt/records"
	"yakt/records/collections"
)

// maxPlacements limits the stored placements, because each round reads them all.
const maxPlacements = 1000

// samePath reports whether two paths differ at most in their spelling, such as by a slash at the end.
func samePath(a, b string) bool { return path.Clean(a) == path.Clean(b) }

func hasOwnConfig(img *image.Image, broker int32, name string) bool {
	_, isSet := img.Config(image.ConfigBroker, strconv.Itoa(int(broker)), name)
	return isSet
}

// addDiskDrains adds the drains of directories that a change has. It returns the change with the paths that the brokers use.
func addDiskDrains(c *Cluster, s *goals.State, sizes *brokerinfo.Sizes, change report.GoalChange) (report.GoalChange, *plan.Refusal) {
	change.Add = slices.Clone(change.Add)
	for i, g := range change.Add {
		if g.Kind != report.GoalDrainDir {
			continue
		}
		disk, refusal := addDiskDrain(c, s, sizes, g)
		if refusal != nil {
			return change, refusal
		}
		change.Add[i].Dir = disk.Path
	}
	return change, nil
}

// findDirectory returns the directory that an operator means by a path or an id.
func findDirectory(dirs []brokerinfo.Directory, name string) (_ brokerinfo.Directory, found bool) {
	for _, dir := range dirs {
		if samePath(dir.Path, name) || (dir.ID != records.ZeroUUID && dir.ID.String() == name) {
			return dir, true
		}
	}
	return brokerinfo.Directory{}, false
}

func refuseUnknownDirectory(broker int32, name string, dirs []brokerinfo.Directory) *plan.Refusal {
	var paths []string
	for _, dir := range dirs {
		paths = append(paths, fmt.Sprintf("%.200q", dir.Path))
	}
	return refuse(kerr.LogDirNotFound, "Broker %d has no log directory %.200q; it has %s.", broker, name, workplan.JoinFirst(paths))
}

// addDiskDrain adds the drain of a directory, or changes its rule for local moves.
func addDiskDrain(c *Cluster, s *goals.State, sizes *brokerinfo.Sizes, g report.Goal) (stored.Disk, *plan.Refusal) {
	b, registered := c.Image.Broker(*g.Broker)
	switch {
	case !registered:
		return stored.Disk{}, refuseUnknownBroker(*g.Broker)
	case b.Manual():
		return stored.Disk{}, refuse(kerr.LogDirNotFound, "Broker %d is a dummy broker, which has no disks.", b.ID)
	}

	dir, refusal := findDirectoryToDrain(c, *s, sizes, b, g.Dir)
	if refusal != nil {
		return stored.Disk{}, refusal
	}
	disk := stored.Disk{Broker: b.ID, Path: dir.Path}
	drain, isStored := s.DiskDrains[disk]
	if !isStored {
		drain.ID = dir.ID
	}
	drain.Rule = stored.LocalMoveRule(g.LocalMoves)
	if dir.Path == dir.ID.String() {
		drain.Rule = stored.LocalNever // A request to a broker needs the path.
	}
	collections.Put(&s.DiskDrains, disk, drain)

	dirs := sizes.LastKnownDirectories(b.ID)
	remains := func(dir brokerinfo.Directory) bool { return !s.DrainsDisk(b.ID, dir.Path, dir.ID) }
	if dirs != nil && !slices.ContainsFunc(dirs, remains) {
		return disk, refuse(kerr.PolicyViolation, "Broker %d would have no log directory left, apart from any that are being drained; "+
			"to empty the whole broker, preview `yakt drain %[1]d`.", b.ID)
	}
	return disk, nil
}

// findDirectoryToDrain returns the directory that an operator names. A broker with a hung disk lists nothing, so only the metadata can
// show what is on that disk, and only by its id.
func findDirectoryToDrain(
	c *Cluster, s goals.State, sizes *brokerinfo.Sizes, b *image.Broker, name string,
) (brokerinfo.Directory, *plan.Refusal) {
	if dirs := c.DirectoriesOf(sizes, b.ID); dirs != nil {
		dir, found := findDirectory(dirs, name)
		if !found {
			return dir, refuseUnknownDirectory(b.ID, name, dirs)
		}
		return dir, nil
	}

	if disk, isStored := findDiskDrain(s, b.ID, name); isStored {
		return brokerinfo.Directory{Path: disk.Path, ID: s.DiskDrains[disk].ID}, nil
	}
	if !c.MayHang(b.ID) {
		return brokerinfo.Directory{}, refuse(kerr.BrokerNotAvailable, "%s", c.WhyUnlisted(sizes, b.ID))
	}

	if dir, found := findDirectory(sizes.LastKnownDirectories(b.ID), name); found && slices.Contains(b.LogDirs, dir.ID) {
		return dir, nil
	}
	var ids []string
	for _, id := range b.LogDirs {
		if id.String() == name {
			return brokerinfo.Directory{Path: name, ID: id}, nil
		}
		ids = append(ids, id.String())
	}
	return brokerinfo.Directory{}, refuse(kerr.LogDirNotFound, "Broker %d may have a hung disk, and does not tell its paths. "+
		"Name the directory by its id instead, which is one of %s. The file meta.properties in each of its other directories has theirs.",
		b.ID, workplan.JoinFirst(ids))
}

// findDiskDrain returns the drained directory that an operator means by a path or an id.
func findDiskDrain(s goals.State, broker int32, name string) (_ stored.Disk, found bool) {
	for _, disk := range s.DrainedDisks() {
		drain := s.DiskDrains[disk]
		if disk.Broker == broker && (samePath(disk.Path, name) || (drain.HasID() && drain.ID.String() == name)) {
			return disk, true
		}
	}
	return stored.Disk{}, false
}

func undoDiskDrain(s *goals.State, broker int32, name string) *plan.Refusal {
	disk, isStored := findDiskDrain(*s, broker, name)
	if !isStored {
		return refuseNoSuchDrain(s, broker)
	}
	delete(s.DiskDrains, disk)
	return nil
}

// refuseNoSuchDrain refuses the undo of a drain that is not stored. It names the broker's drained directories, because a mistyped
// undo would otherwise suggest that the broker has no drain left.
func refuseNoSuchDrain(s *goals.State, broker int32) *plan.Refusal {
	var paths []string
	for _, disk := range s.DrainedDisks() {
		if disk.Broker == broker {
			paths = append(paths, disk.Path)
		}
	}
	if len(paths) == 0 {
		return refuseNotStored()
	}
	return refuse(kerr.InvalidRequest, "No such goal is stored, but broker %d has drains of the directories %q; "+
		"to undo one, name it with --dir.", broker, paths)
}

func undoPlacements(s *goals.State) *plan.Refusal {
	if len(s.Placements) == 0 {
		return refuseNotStored()
	}
	s.Placements = nil
	return nil
}

// addPlacements adds the placements whose replicas are not in their directories yet, and returns report.Preview.Placed. It refuses
// all if one could not be carried out.
func addPlacements(
	c *Cluster, s *goals.State, sizes *brokerinfo.Sizes, placements []report.Placement,
) (placed []report.Placement, _ *plan.Refusal) {
	promised := map[stored.Disk]int64{}
	for _, wanted := range placements {
		t, exists := c.Image.TopicByName(wanted.Topic)
		if !exists {
			return nil, refuseUnknownTopic(wanted.Topic)
		}
		r := stored.Replica{PartitionKey: image.PartitionKey{Topic: t.ID, ID: wanted.Partition}, Broker: wanted.Broker}
		cannot := func(reason string) *plan.Refusal {
			return refuse(kerr.PolicyViolation, "Cannot put the replica of %s-%d into %.200q, as log_dirs asks. %s",
				t.Name, r.ID, wanted.Dir, reason)
		}

		dirs := c.DirectoriesOf(sizes, r.Broker)
		if dirs == nil {
			return nil, cannot(fmt.Sprintf("The log directories of broker %d are unknown, because %s.", r.Broker, sizes.WhyNoRoom(r.Broker)))
		}
		dir, found := findDirectory(dirs, wanted.Dir)
		if !found {
			return nil, refuseUnknownDirectory(r.Broker, wanted.Dir, dirs)
		}

		// A replica that is there may still be on its way out, for an earlier plan.
		_, copiedTo := sizes.FutureOf(r.PartitionKey, r.Broker)
		_, wasPlaced := s.Placements[r]
		isThere := sizes.PathOf(r.PartitionKey, r.Broker) == dir.Path
		if len(dirs) == 1 || (isThere && copiedTo == "" && !wasPlaced) {
			continue
		}

		disk := stored.Disk{Broker: r.Broker, Path: dir.Path}
		if !isThere {
			promised[disk] += sizes.SizeOnceInSync(r.PartitionKey, r.Broker)
		}
		if reason := whyNoPlacement(c, *s, sizes, t, r, dir, promised[disk]); reason != "" {
			return nil, cannot(reason)
		}
		collections.Put(&s.Placements, r, dir.Path)
		wanted.Dir = sizes.PathOf(r.PartitionKey, r.Broker)
		placed = append(placed, wanted)
	}

	if len(s.Placements) > maxPlacements {
		return nil, refuse(kerr.PolicyViolation, "At most %d replicas can wait for the directories in log_dirs; split the plan.", maxPlacements)
	}
	return placed, nil
}

// whyNoPlacement says why a replica cannot move into a directory that is to get some bytes in all, or returns "".
func whyNoPlacement(
	c *Cluster, s goals.State, sizes *brokerinfo.Sizes, t *image.Topic, r stored.Replica, dir brokerinfo.Directory, bytes int64,
) string {
	if s.Paused(c.Image) {
		return "The balancer, which moves replicas between disks, is paused; see `yakt goals`."
	}
	if reason := c.WhyNoLocalMoves(sizes, r.Broker); reason != "" {
		return reason
	}
	if risk := c.WhyLocalMovesAreRisky(r.Broker); risk != "" {
		return risk + " To take that risk, use kafka-reassign-partitions.sh."
	}
	if sizes.HasAbandonedCopy(r.PartitionKey, r.Broker) {
		return workplan.AbandonedCopyReason
	}
	if reason := workplan.WhyNoTarget(s, r.Broker, dir); reason != "" {
		return reason
	}
	if workplan.RoomIn(s, sizes, r.Broker, dir, s.DiskLimit()) < bytes {
		return workplan.NoRoomReason(stored.Disk{Broker: r.Broker, Path: dir.Path}, s.DiskLimit())
	}
	return workplan.WhyNameIsTooLong(t, r.ID)
}
