package policies

// This file plans a relief: it chooses the replicas that leave a full log directory. It moves as little as it can. The broker's
// other directories come first, and then the brokers with the largest share of free space, under the rules of moves.go.

import (
	"cmp"
	"maps"
	"slices"

	"yakt/controller/image"
	"yakt/controller/internal/balance/workplan"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/internal/stored"
	"yakt/records/collections"
)

// negligibleBytes returns a hundredth of a directory's file system. No more than that is not worth a move.
func negligibleBytes(dir brokerinfo.Directory) int64 { return dir.Total / 100 }

// diskID names a log directory of a broker.
type diskID struct {
	broker int32
	path   string
}

// contents is a log directory, with what becomes of the replicas in it. All numbers are bytes.
type contents struct {
	diskID
	dir brokerinfo.Directory

	// present is what the replicas that the metadata gives the broker take now.
	present int64
	// staying is what those take that are not on their way out, once they have caught up.
	staying int64
	// leavingForOthers is what an operator's goal or another tool is moving away.
	leavingForOthers int64
	// candidates has the staying replicas that are not empty, and whose partitions the balancer does not move.
	candidates []candidate
}

// candidate is a replica that a relief may try to move.
type candidate struct {
	at    image.PartitionKey
	bytes int64
}

// contentsOf returns the contents of those of some disks whose size is known, the fullest first.
func (p *placer) contentsOf(disks []diskID) (all []*contents) {
	sizes := p.scan.Sizes
	byDisk := map[diskID]*contents{}
	brokers := map[int32]bool{}
	for _, disk := range disks {
		if dir, reported := sizes.Directory(disk.broker, disk.path); reported {
			byDisk[disk] = &contents{diskID: disk, dir: dir}
			brokers[disk.broker] = true
			all = append(all, byDisk[disk])
		}
	}
	slices.SortStableFunc(all, func(a, b *contents) int { return b.dir.Percent() - a.dir.Percent() })

	p.cluster.Image.EachPartition(func(t *image.Topic, id int32, partition *image.Partition) bool {
		at := image.PartitionKey{Topic: t.ID, ID: id}
		for _, broker := range partition.Replicas {
			if !brokers[broker] {
				continue
			}
			if disk := byDisk[diskID{broker, sizes.PathOf(at, broker)}]; disk != nil {
				p.addReplica(disk, t, at, partition)
			}
		}
		return true
	})
	return all
}

// addReplica adds the replica of a partition to the contents of its disk.
func (p *placer) addReplica(disk *contents, t *image.Topic, at image.PartitionKey, partition *image.Partition) {
	sizes := p.scan.Sizes
	size := sizes.ReplicaSize(at, disk.broker)
	disk.present += size

	isMoving := p.isMoving(at, partition)
	move := p.state.Moves[at].InEffect(partition)
	leavesByMove := isMoving && move.Remove == disk.broker && !p.cannotEnd(move, t, partition)
	local := p.state.LocalMoves[at]
	leavesLocally := local.Source() == stored.Disk{Broker: disk.broker, Path: disk.path} && !local.Cancelled
	switch {
	case (leavesByMove && move.Automatic) || (leavesLocally && local.Automatic):
		// Such a move is cancelled if it gets stuck, so the relief can rely on it.
	case leavesByMove || leavesLocally || slices.Contains(partition.Removing, disk.broker):
		disk.leavingForOthers += size
	default:
		size = max(size, sizes.SizeOnceInSync(at, disk.broker))
		disk.staying += size
		if size > 0 && !isMoving {
			disk.candidates = append(disk.candidates, candidate{at: at, bytes: size})
		}
	}
}

// cannotEnd reports whether a move has copied its replica, but has to keep the old one until another is in sync.
func (p *placer) cannotEnd(m stored.Move, t *image.Topic, partition *image.Partition) bool {
	return m.Stage(partition) == stored.Added && !KeepsWrites(p.cluster, t, partition, m.FinalReplicas)
}

// continueReliefs adds the tasks of the stored reliefs. The fullest disk comes first, so it gets the room and the slots.
func (p *placer) continueReliefs() {
	var disks []diskID
	for _, broker := range slices.Sorted(maps.Keys(p.state.Relieve)) {
		disks = append(disks, diskID{broker, p.state.Relieve[broker].Dir})
	}
	if len(disks) == 0 {
		return
	}

	for _, disk := range p.contentsOf(disks) {
		if excess := disk.staying - p.state.Relieve[disk.broker].Keep; excess > negligibleBytes(disk.dir) {
			p.relieve(disk, excess)
		}
	}
}

// reliefResult is what relieve has achieved.
type reliefResult struct {
	// freed is the bytes that its tasks take off the disk.
	freed int64
	// targets has the brokers that get them.
	targets map[int32]bool
	// stayingFor has the bytes that could not move, by the reason.
	stayingFor map[string]int64
	// skipsShared says that a broker with room was no target, because it may be on the same file system.
	skipsShared bool
}

// mainBlocker returns the reason that keeps the most bytes in place, or "".
func (r reliefResult) mainBlocker() (main string) {
	for _, reason := range slices.Sorted(maps.Keys(r.stayingFor)) {
		if r.stayingFor[reason] > r.stayingFor[main] {
			main = reason
		}
	}
	return main
}

// relieve adds the tasks that take at least excess bytes off a disk, or as many as can move.
func (p *placer) relieve(disk *contents, excess int64) reliefResult {
	result := reliefResult{targets: map[int32]bool{}, stayingFor: map[string]int64{}}
	targets, skipsShared := p.reliefTargets(disk)
	result.skipsShared = skipsShared

	hasOtherDisks := len(p.scan.Sizes.Directories(disk.broker)) > 1
	tried := map[image.PartitionKey]bool{}
	tryToMove := func(replica candidate) {
		if tried[replica.at] || p.planned[replica.at] || result.freed >= excess {
			return
		}
		tried[replica.at] = true

		whyNotLocal := p.moveWithinBroker(disk, replica)
		if whyNotLocal == "" {
			result.freed += replica.bytes
			return
		}
		chosen, reason := p.moveOff(disk.broker, replica, targets)
		if chosen == nil {
			if hasOtherDisks && whyNotLocal != reason {
				reason += " " + whyNotLocal
			}
			result.stayingFor[reason] += replica.bytes
			return
		}
		result.freed += replica.bytes
		result.targets[chosen.ID] = true
	}

	// First go from large to small, but pass over a replica that is larger than necessary while the smaller ones may do.
	slices.SortStableFunc(disk.candidates, func(a, b candidate) int { return cmp.Compare(b.bytes, a.bytes) })
	var bytesOfSmaller int64
	for _, replica := range disk.candidates {
		bytesOfSmaller += replica.bytes
	}
	for _, replica := range disk.candidates {
		bytesOfSmaller -= replica.bytes
		overshoots := result.freed+replica.bytes > excess
		smallerSuffice := result.freed+bytesOfSmaller >= excess
		if !overshoots || !smallerSuffice {
			tryToMove(replica)
		}
	}

	// Some of the smaller ones may have had to stay. Then the smallest of the others make up for them.
	for _, replica := range slices.Backward(disk.candidates) {
		tryToMove(replica)
	}
	return result
}

// reliefTargets returns the brokers that may get the replicas of a disk. It leaves out those that may be on the same file
// system, where a copy would take the last of the space. A full one stays in, because it is the reason to give operators.
func (p *placer) reliefTargets(disk *contents) (_ []*target, skipsShared bool) {
	futile := p.setbacks.futileReliefs[disk.broker]

	var withRoom, full []*target
	for _, t := range p.targets {
		switch {
		case t.ID == disk.broker:
		case p.roomForRelief(t) <= 0:
			full = append(full, t)
		case slices.ContainsFunc(t.dirs, disk.dir.MayShareFileSystem):
			skipsShared = true
		case !futile.backsOff(p.cluster.Now) || !slices.Contains(futile.targets, t.ID):
			withRoom = append(withRoom, t)
		}
	}

	// If all disks of a large cluster are full, trying each broker for each replica would take long.
	const maxFullTargets = 10
	return append(withRoom, full[:min(len(full), maxFullTargets)]...), skipsShared
}

// tightestDir returns the directory of a target with the least room. The broker chooses the directory itself, so that
// one counts.
func (p *placer) tightestDir(t *target) brokerinfo.Directory {
	limit := p.state.PolicyLimit()
	return slices.MinFunc(t.dirs, func(a, b brokerinfo.Directory) int { return cmp.Compare(a.RoomBelow(limit), b.RoomBelow(limit)) })
}

// roomForRelief returns the bytes that a target can take and stay clearly below the threshold.
func (p *placer) roomForRelief(t *target) int64 {
	return p.tightestDir(t).RoomBelow(p.state.PolicyLimit()) - t.promised
}

// moveWithinBroker adds the task that takes a replica to another directory of its broker, or says why not.
func (p *placer) moveWithinBroker(disk *contents, replica candidate) (whyNot string) {
	topic, partition := p.cluster.Partition(replica.at)
	if reason := p.whyPinned(topic, partition); reason != "" {
		return reason
	}
	if _, wasFutile := p.setbacks.futileReliefs[disk.broker]; wasFutile {
		return "An earlier relief has freed nothing, so the broker's other disks may share the file system."
	}
	if workplan.HasOneReplica(partition) {
		return workplan.OneReplicaReason
	}
	if _, lacksCopy := p.cluster.MissingCopy(partition, disk.broker); lacksCopy {
		return "The replica moves to another disk only while all others are in sync."
	}
	if reason := p.local.PlaceToFree(replica.at, disk.broker, disk.dir); reason != "" {
		return reason
	}

	p.work.Local = p.local.Tasks
	p.planned[replica.at] = true
	return ""
}

// moveOff adds the task that moves a replica off a full broker. If it has to stay, moveOff returns nil and the reason.
func (p *placer) moveOff(source int32, replica candidate, targets []*target) (chosen *target, reason string) {
	topic, partition := p.cluster.Partition(replica.at)
	if reason := p.whyReliefLeaves(topic, partition, source); reason != "" {
		return nil, reason
	}

	// A demoted broker must not get a replica that it would then have to lead.
	anotherCanLead := slices.ContainsFunc(partition.Replicas, func(id int32) bool { return id != source && !p.state.Demote[id] })
	if !anotherCanLead {
		targets = slices.DeleteFunc(slices.Clone(targets), func(t *target) bool { return t.Demote })
	}

	shareLeft := func(t *target) float64 {
		return float64(p.roomForRelief(t)-replica.bytes) / float64(p.tightestDir(t).Total)
	}
	wasFutile := func(t *target) bool { return slices.Contains(p.setbacks.futileReliefs[source].targets, t.ID) }
	isBetter := func(a, b *target) bool {
		if wasFutile(a) != wasFutile(b) {
			return wasFutile(b)
		}
		return shareLeft(a) > shareLeft(b)
	}
	return p.place(replica.at, partition, choice{source: source, targets: targets, room: p.roomForRelief, isBetter: isBetter})
}

// whyReliefLeaves says why a relief leaves a partition's replica on source alone, or returns "".
func (p *placer) whyReliefLeaves(t *image.Topic, partition *image.Partition, source int32) string {
	c := p.cluster
	if reason := p.whyPinned(t, partition); reason != "" {
		return reason
	}
	if slices.ContainsFunc(partition.Replicas, func(id int32) bool { return !c.Live(id) }) {
		return "The partition has a replica on an unavailable broker, and that replica has to be replaced first."
	}
	if reason := WhyMoveMayStall(c, t, partition, source); reason != "" {
		return reason
	}

	// A follower that lags is no obstacle, unless the move could not end without it. The new replica will be in sync.
	lagging := collections.Without(collections.Without(partition.Replicas, partition.ISR...), source)
	needed := min(c.MinISROf(t, partition.Replicas...).Needed, len(partition.Replicas))
	if len(partition.Replicas)-len(lagging) < needed {
		return "The partition has fewer in-sync replicas than its min.insync.replicas; wait until its followers have caught up."
	}
	return ""
}
