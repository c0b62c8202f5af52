package workplan

// This file has the rules for local moves, which take a replica to another log directory of its broker: which brokers may make
// them, and which directory has the room. The plans of operators and of policies share them, and the balancer checks them again
// before each request.

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"yakt/controller/image"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
	"yakt/controller/report"
	"yakt/records/collections"
	"yakt/records/text/shell"
)

const (
	// maxFolderName limits the name of a log's folder. That of a copy ends with futureSuffix after the partition.
	maxFolderName = 255
	futureSuffix  = ".0123456789abcdef0123456789abcdef-future"

	// smallReplicaBytes is the size below which replicas are spread by their number.
	smallReplicaBytes = 1 << 20
)

// LocalTask is a local move that has yet to end. Its From is empty if the broker has not listed the replica.
type LocalTask struct {
	image.PartitionKey
	stored.LocalMove
	Bytes int64
}

// MayHang reports whether a broker shows a sign of a hung disk.
func (c *Cluster) MayHang(broker int32) bool { return c.Statuses[broker].MayHaveHungDisk() }

// hasBadDisk reports whether a disk of a broker has failed, or may hang.
func (c *Cluster) hasBadDisk(sizes *brokerinfo.Sizes, broker int32) bool {
	return c.MayHang(broker) || c.Statuses[broker].FailedDirs > 0 || slices.ContainsFunc(c.DirectoriesOf(sizes, broker), isFailed)
}

// WhyNoAlter says why a broker must not get AlterReplicaLogDirs, whatever an operator accepts, or returns "". Its handler holds a lock
// while it creates files. With a hung disk, the broker would apply no further change of any partition.
func (c *Cluster) WhyNoAlter(sizes *brokerinfo.Sizes, broker int32) string {
	if c.hasBadDisk(sizes, broker) {
		return fmt.Sprintf("Broker %d has a disk that has failed or may hang, so it moves nothing between its disks.", broker)
	}
	return ""
}

// WhyNoLocalMoves says why no local move may be planned for a broker, or returns "". It leaves the broker's release to
// WhyLocalMovesAreRisky.
func (c *Cluster) WhyNoLocalMoves(sizes *brokerinfo.Sizes, broker int32) string {
	if reason := c.WhyNoAlter(sizes, broker); reason != "" {
		return reason
	}

	if errors.Is(sizes.CheckAlter(broker), brokerinfo.ErrAlterDenied) {
		return c.AlterDeniedReason(broker)
	}
	return ""
}

// AlterDeniedReason has the grant that local moves need, and what else it allows.
func (c *Cluster) AlterDeniedReason(broker int32) string {
	principal := ""
	if c.PrincipalAt != nil {
		principal = c.PrincipalAt(broker)
	}
	grant := shell.Command("acls create", nil, "--allow-principal="+cmp.Or(principal, "PRINCIPAL"), "--operation=alter", "--cluster", "--yes")
	return fmt.Sprintf("Broker %d moves replicas between its disks only if the controllers have the permission Alter on the cluster. "+
		"That also lets their user create ACLs, and so gain any other permission. To grant it, run `%s`.", broker, grant)
}

// WhyLocalMovesAreRisky names the bugs that the release of a broker may have, or returns "".
func (c *Cluster) WhyLocalMovesAreRisky(broker int32) string {
	b, registered := c.Image.Broker(broker)
	if registered && report.HasLocalMoveFixes(b) {
		return ""
	}
	return fmt.Sprintf("Broker %d runs a Kafka release before 4.2, in which a move between disks can take a log directory offline "+
		"(KAFKA-19571), and a cancelled one pauses the partition's retention until a restart (KAFKA-19458).", broker)
}

// HasOneReplica reports whether a local move could lose a partition's last records. A broker that stops just before the swap starts
// with the copy, and only another replica can give it what that lacks.
func HasOneReplica(p *image.Partition) bool { return len(p.Replicas) == 1 }

const (
	// OneReplicaReason says why a partition for which HasOneReplica holds avoids local moves.
	OneReplicaReason = "A partition has only one replica, whose last messages a restart could lose during a move between disks."
	// AbandonedCopyReason says why a replica with an abandoned copy gets no local move. A broker has only one copy of a replica.
	AbandonedCopyReason = "An earlier move between disks has left an abandoned copy of the replica; `yakt status` says how to remove it."
)

// whyNoUnaskedLocalMoves says why a rebalance or a policy must not use local moves on a broker, or returns "". Nobody has agreed to
// any risk.
func (c *Cluster) whyNoUnaskedLocalMoves(sizes *brokerinfo.Sizes, broker int32) string {
	if reason := cmp.Or(c.WhyNoLocalMoves(sizes, broker), c.WhyLocalMovesAreRisky(broker)); reason != "" {
		return reason
	}
	if err := sizes.CheckAlter(broker); err != nil {
		return fmt.Sprintf("Broker %d has not said whether the controllers may move replicas between its disks: %v.", broker, err)
	}
	return ""
}

// WhyNameIsTooLong says that a broker could not name the folder for the copy of a partition, or returns "".
func WhyNameIsTooLong(t *image.Topic, partition int32) string {
	if len(t.Name+"-"+strconv.Itoa(int(partition))+futureSuffix) <= maxFolderName {
		return ""
	}
	return "The topic's name is too long for a move between disks."
}

// WhyNoTarget says why a broker's directory cannot get replicas, or returns "".
func WhyNoTarget(s goals.State, broker int32, dir brokerinfo.Directory) string {
	var state string
	switch {
	case dir.Failed:
		state = "has failed"
	case s.DrainsDisk(broker, dir.Path, dir.ID):
		state = "is being drained"
	case dir.Cordoned:
		state = "is cordoned (closed to new replicas)"
	case dir.MayBeCordoned:
		state = "may be cordoned; to tell, the controllers need DescribeConfigs on the cluster"
	case !dir.HasSize():
		state = "has no known size"
	default:
		return ""
	}
	return fmt.Sprintf("The log directory %.200q of broker %d %s.", dir.Path, broker, state)
}

// RoomIn returns the bytes that a broker's directory can take below a disk limit, once the local moves into it have ended.
func RoomIn(s goals.State, sizes *brokerinfo.Sizes, broker int32, dir brokerinfo.Directory, limit int) int64 {
	room := dir.Room(limit)
	for _, future := range dir.Futures {
		room -= max(sizes.ReplicaSize(future.PartitionKey, broker)-future.Size, 0)
	}
	for at, m := range s.LocalMoves {
		_, copiedTo := sizes.FutureOf(at, broker)
		hasYetToStart := copiedTo == "" && sizes.PathOf(at, broker) == m.From
		if m.Broker == broker && m.To == dir.Path && hasYetToStart {
			room -= sizes.ReplicaSize(at, broker)
		}
	}
	return room
}

// NoRoomReason says that a directory is too full for a local move.
func NoRoomReason(disk stored.Disk, limit int) string {
	return fmt.Sprintf("The replica could fill the log directory %.200q of broker %d beyond %d %%.", disk.Path, disk.Broker, limit)
}

// IsLocalMoveWanted reports whether a goal may still need a local move of a partition of a topic.
func IsLocalMoveWanted(s goals.State, t *image.Topic, at image.PartitionKey, m stored.LocalMove) bool {
	drain, drainsSource := s.DiskDrains[m.Source()]
	_, drainsTarget := s.DiskDrains[m.Target()]
	switch {
	case drainsTarget:
		return false
	case drainsSource && drain.Rule != stored.LocalNever:
		return true
	case m.Automatic:
		return s.Relieve[m.Broker].Dir == m.From
	}
	return s.Rebalances(t.Name) || s.Placements[stored.Replica{PartitionKey: at, Broker: m.Broker}] == m.To
}

// LocalPlacer chooses the targets of local moves, and keeps account of the room that they take.
type LocalPlacer struct {
	// Tasks is the result.
	Tasks []LocalTask

	cluster *Cluster
	state   goals.State
	scan    *Scan
	// automatic says that the tasks are those of a policy.
	automatic bool
	// targets has the directories that may get replicas, for each broker that was looked at.
	targets map[int32][]*localTarget
}

type localTarget struct {
	dir      brokerinfo.Directory
	room     int64
	replicas int
}

// NewLocalPlacer returns a placer without tasks, for the goals of operators or for those of policies.
func (c *Cluster) NewLocalPlacer(s goals.State, v *Scan, automatic bool) *LocalPlacer {
	return &LocalPlacer{cluster: c, state: s, scan: v, automatic: automatic}
}

func (p *LocalPlacer) limit() int { return p.state.DiskLimitOf(stored.Move{Automatic: p.automatic}) }

func (p *LocalPlacer) targetsOf(broker int32) []*localTarget {
	if targets, known := p.targets[broker]; known {
		return targets
	}

	var targets []*localTarget
	for _, dir := range p.cluster.DirectoriesOf(p.scan.Sizes, broker) {
		if WhyNoTarget(p.state, broker, dir) == "" {
			room := RoomIn(p.state, p.scan.Sizes, broker, dir, p.limit()) - p.scan.IncomingFromOthers(broker)
			targets = append(targets, &localTarget{dir: dir, room: room, replicas: dir.NumReplicas})
		}
	}
	collections.Put(&p.targets, broker, targets)
	return targets
}

// Place adds the task that takes a broker's replica to the best of its other directories. Otherwise it says why the replica stays.
func (p *LocalPlacer) Place(at image.PartitionKey, broker int32) (whyNot string) {
	return p.placeAmong(at, broker, p.targetsOf(broker))
}

// PlaceToFree is Place for a move that is to free space. It leaves out the directories that may be on the same file system, where the
// copy would take the last of that space.
func (p *LocalPlacer) PlaceToFree(at image.PartitionKey, broker int32, full brokerinfo.Directory) (whyNot string) {
	if reason := p.cluster.whyNoUnaskedLocalMoves(p.scan.Sizes, broker); reason != "" {
		return reason
	}
	others := slices.DeleteFunc(slices.Clone(p.targetsOf(broker)), func(t *localTarget) bool { return t.dir.Path == full.Path })
	separate := slices.DeleteFunc(slices.Clone(others), func(t *localTarget) bool { return full.MayShareFileSystem(t.dir) })
	if len(others) > 0 && len(separate) == 0 {
		return fmt.Sprintf("The other log directories of broker %d have about as little free space, so they may share its file system.", broker)
	}
	return p.placeAmong(at, broker, separate)
}

// whyNoOtherDisk says why none of a broker's directories but the one at a path can get replicas.
func (p *LocalPlacer) whyNoOtherDisk(broker int32, path string) string {
	whyNot := fmt.Sprintf("Broker %d has no other disk that can get replicas.", broker)
	for _, dir := range p.cluster.DirectoriesOf(p.scan.Sizes, broker) {
		if reason := WhyNoTarget(p.state, broker, dir); reason != "" && dir.Path != path {
			return whyNot + " " + reason
		}
	}
	return whyNot
}

func (p *LocalPlacer) placeAmong(at image.PartitionKey, broker int32, targets []*localTarget) (whyNot string) {
	sizes := p.scan.Sizes
	t, _ := p.cluster.Partition(at)
	if reason := WhyNameIsTooLong(t, at.ID); reason != "" {
		return reason
	}
	if reason := p.scan.LocalFailures[stored.Replica{PartitionKey: at, Broker: broker}]; reason != "" {
		return reason
	}
	if sizes.HasAbandonedCopy(at, broker) {
		return AbandonedCopyReason
	}

	from := sizes.PathOf(at, broker)
	bytes := sizes.SizeOnceInSync(at, broker)
	_, copiedTo := sizes.FutureOf(at, broker)
	isBetter := func(a, b *localTarget) bool {
		if bytes < smallReplicaBytes {
			return a.replicas < b.replicas
		}
		return a.room > b.room
	}

	var best *localTarget
	for _, target := range targets {
		switch {
		case target.dir.Path == from:
		case target.dir.Path == copiedTo:
			// Another tool has begun this move. Another target would discard its copy, which has its room already.
			p.add(at, stored.LocalMove{Broker: broker, From: from, To: copiedTo}, bytes)
			return ""
		case target.room < max(bytes, 1):
			whyNot = fmt.Sprintf("No other disk of broker %d has room for the replica below %d %%.", broker, p.limit())
		case best == nil || isBetter(target, best):
			best = target
		}
	}
	if best == nil {
		return cmp.Or(whyNot, p.whyNoOtherDisk(broker, from))
	}

	best.room -= bytes
	best.replicas++
	p.add(at, stored.LocalMove{Broker: broker, From: from, To: best.dir.Path}, bytes)
	return ""
}

func (p *LocalPlacer) add(at image.PartitionKey, m stored.LocalMove, bytes int64) {
	m.Automatic = p.automatic
	p.Tasks = append(p.Tasks, LocalTask{PartitionKey: at, LocalMove: m, Bytes: bytes})
}

// leftToCopyLocally returns the bytes that a stored local move has yet to copy.
func leftToCopyLocally(sizes *brokerinfo.Sizes, at image.PartitionKey, m stored.LocalMove) int64 {
	if sizes.PathOf(at, m.Broker) == m.To {
		return 0
	}
	future, _ := sizes.FutureOf(at, m.Broker)
	return max(sizes.ReplicaSize(at, m.Broker)-future.Size, 0)
}

// EachLocalCopy calls yield for each replica that remains to be copied within its broker, for the local moves of a state and for
// some tasks.
func (c *Cluster) EachLocalCopy(s goals.State, sizes *brokerinfo.Sizes, tasks []LocalTask, yield func(broker int32, bytes int64)) {
	for at, m := range s.LocalMoves {
		if t, _ := c.Partition(at); t != nil && IsLocalMoveWanted(s, t, at, m) {
			yield(m.Broker, leftToCopyLocally(sizes, at, m))
		}
	}
	for _, task := range tasks {
		if m, stored := s.LocalMoves[task.PartitionKey]; !stored || m.Broker != task.Broker {
			yield(task.Broker, task.Bytes)
		}
	}
}

// LocalCopiesLeft returns the number of the replicas that EachLocalCopy yields, and the sum of their bytes.
func (c *Cluster) LocalCopiesLeft(s goals.State, sizes *brokerinfo.Sizes, tasks []LocalTask) (moves int, bytes int64) {
	c.EachLocalCopy(s, sizes, tasks, func(_ int32, lacking int64) {
		moves++
		bytes += lacking
	})
	return moves, bytes
}
