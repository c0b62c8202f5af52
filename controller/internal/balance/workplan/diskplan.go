package workplan

// This file has the part of a plan that concerns single log directories: their drains, the log_dirs of reassignments, and the full
// ones of a rebalance. Package planner knows only whole brokers. So the local moves are chosen before it runs, and it gets the
// replicas that have to leave their broker instead.

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"yakt/controller/image"
	"yakt/controller/internal/balance/planner"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
	"yakt/records"
	"yakt/records/collections"
	"yakt/records/text/shell"
)

// diskPlan is the work on that part.
type diskPlan struct {
	*LocalPlacer
	// evictions has the replicas that are to leave their brokers, by partition.
	evictions map[image.PartitionKey][]eviction
	// hasFullDir says that a broker with several directories has one beyond the limit of a rebalance.
	hasFullDir bool
	// unrelieved becomes Plan.Unrelieved.
	unrelieved []Unrelieved
}

// eviction is a replica that is to leave a directory for another broker.
type eviction struct {
	from stored.Disk
	// whyNotLocal says why no other directory of its broker gets it.
	whyNotLocal string
	// mayStayLocal says that one may after all, if no other broker can take it.
	mayStayLocal bool
	// isOptional says that it only relieves a full directory, so that the replica is not blocked if it has to stay.
	isOptional bool
}

// planDisks chooses the local moves and the evictions. rebalances says that a rebalance may go by the sizes now.
func (c *Cluster) planDisks(s goals.State, v *Scan, rebalances bool) *diskPlan {
	d := &diskPlan{LocalPlacer: c.NewLocalPlacer(s, v, false)}
	d.followPlacements()
	for _, disk := range v.Disks {
		if !s.Drain[disk.Broker] {
			d.drain(disk)
		}
	}

	// The disks do not show the result of running moves yet.
	if rebalances && s.NumMoves()+v.ForeignReassignments == 0 {
		d.relieveFullDirs()
	}
	return d
}

// followPlacements adds a task for each replica that is not known to be where an operator wants it. The balancer finds out whether
// it can start. A later drain of the directory overrules the operator's earlier wish.
func (d *diskPlan) followPlacements() {
	sizes := d.scan.Sizes
	for _, r := range slices.SortedFunc(maps.Keys(d.state.Placements), stored.Replica.Compare) {
		m := stored.LocalMove{Broker: r.Broker, To: d.state.Placements[r]}
		_, p := d.cluster.Partition(r.PartitionKey)
		_, drainsTarget := d.state.DiskDrains[m.Target()]
		if p == nil || !p.HasReplica(r.Broker) || drainsTarget {
			continue
		}

		if d.cluster.DirectoriesOf(sizes, r.Broker) != nil {
			m.From = sizes.PathOf(r.PartitionKey, r.Broker)
		}
		if m.From != m.To {
			d.add(r.PartitionKey, m, sizes.SizeOnceInSync(r.PartitionKey, r.Broker))
		}
	}
}

// isPlacedElsewhere reports whether a placement takes a replica out of a directory that is being drained.
func (d *diskPlan) isPlacedElsewhere(at image.PartitionKey, broker int32) bool {
	path, isPlaced := d.state.Placements[stored.Replica{PartitionKey: at, Broker: broker}]
	_, isDrained := d.state.DiskDrains[stored.Disk{Broker: broker, Path: path}]
	return isPlaced && !isDrained
}

// drain plans the moves off one directory.
func (d *diskPlan) drain(disk *DrainedDisk) {
	c, sizes := d.cluster, d.scan.Sizes

	// A broker that is only restarting keeps its replicas. Otherwise each restart would send them over the network.
	hasBadDisk := c.hasBadDisk(sizes, disk.Broker)
	if !disk.Answered && !hasBadDisk {
		return
	}

	e := d.evictionFrom(disk)
	for _, at := range d.inOrderOfNeed(disk) {
		_, p := c.Partition(at)
		_, isMoving := BegunMove(d.state, at, p)
		running, isStored := d.state.LocalMoves[at]
		leavesLocally := (isStored && running.Broker == disk.Broker) || d.isPlacedElsewhere(at, disk.Broker)
		if isMoving || p.Reassigning() || (leavesLocally && !hasBadDisk) {
			continue // A later plan looks at it again.
		}

		ofReplica := e
		switch {
		case e.whyNotLocal != "":
		case HasOneReplica(p):
			ofReplica.whyNotLocal = OneReplicaReason
			ofReplica.mayStayLocal = true
		default:
			ofReplica.whyNotLocal = d.Place(at, disk.Broker)
		}
		if ofReplica.whyNotLocal != "" {
			d.evict(at, ofReplica)
		}
	}
}

// evictionFrom returns what applies to all replicas of a drained disk. It has no reason if they try the broker's other disks first.
func (d *diskPlan) evictionFrom(disk *DrainedDisk) eviction {
	e := eviction{from: disk.Disk}
	if disk.Rule == stored.LocalNever {
		e.whyNotLocal = "The goal rules out the broker's other disks."
		return e
	}
	if e.whyNotLocal = d.cluster.WhyNoLocalMoves(d.scan.Sizes, disk.Broker); e.whyNotLocal != "" {
		return e
	}

	e.whyNotLocal = d.cluster.WhyLocalMovesAreRisky(disk.Broker)
	e.mayStayLocal = e.whyNotLocal != "" && disk.Rule == stored.LocalAccepted
	if e.whyNotLocal != "" && !e.mayStayLocal {
		broker := []string{fmt.Sprint(disk.Broker)}
		e.whyNotLocal += " To accept that for the replicas that no other broker can take, preview `" +
			shell.Command("drain", broker, "--dir="+disk.Path, "--accept-local-moves") + "`."
	}
	return e
}

// inOrderOfNeed returns the replicas of a disk in the order in which they get the room on the broker's other disks: first those
// that no other broker could take, and then the large ones, which are the hardest to fit.
func (d *diskPlan) inOrderOfNeed(disk *DrainedDisk) []image.PartitionKey {
	type candidate struct {
		at    image.PartitionKey
		bytes int64
	}
	open := d.openBrokers()
	var stuck, free []candidate
	for _, at := range disk.Replicas {
		c := candidate{at: at, bytes: d.scan.Sizes.ReplicaSize(at, disk.Broker)}
		if d.fitsAnotherBroker(at, open) {
			free = append(free, c)
		} else {
			stuck = append(stuck, c)
		}
	}

	var ordered []image.PartitionKey
	for _, group := range [][]candidate{stuck, free} {
		slices.SortStableFunc(group, func(a, b candidate) int { return cmp.Compare(b.bytes, a.bytes) })
		for _, c := range group {
			ordered = append(ordered, c.at)
		}
	}
	return ordered
}

// openBrokers returns the brokers that may get replicas.
func (d *diskPlan) openBrokers() (ids []int32) {
	for _, b := range d.cluster.Brokers(d.state) {
		if b.Open && !b.Drain {
			ids = append(ids, b.ID)
		}
	}
	return ids
}

func (d *diskPlan) evict(at image.PartitionKey, e eviction) {
	collections.Put(&d.evictions, at, append(d.evictions[at], e))
}

// relieveFullDirs brings the directories of brokers with several of them back to the disk limit. The planner does that for the others.
func (d *diskPlan) relieveFullDirs() {
	for b := range d.cluster.Image.Brokers() {
		dirs := d.cluster.DirectoriesOf(d.scan.Sizes, b.ID)
		if len(dirs) < 2 || d.state.Drain[b.ID] {
			continue
		}
		for _, dir := range dirs {
			if !isOverfull(dir, d.limit()) || d.state.DrainsDisk(b.ID, dir.Path, dir.ID) {
				continue
			}
			d.hasFullDir = true

			// A disk shows a removal only after the old replica is deleted. Until then, each plan would take replicas off it again.
			if !d.scan.MovedLately {
				d.relieve(b.ID, dir)
			}
		}
	}
}

// relieve takes just enough replicas out of a directory, to the broker's other ones if it can.
func (d *diskPlan) relieve(broker int32, dir brokerinfo.Directory) {
	sizeOf := func(at image.PartitionKey) int64 { return d.scan.Sizes.ReplicaSize(at, broker) }
	replicas := slices.DeleteFunc(d.scan.Sizes.ReplicasIn(broker, dir.Path), func(at image.PartitionKey) bool {
		t, p := d.cluster.Partition(at)
		_, isPlaced := d.state.Placements[stored.Replica{PartitionKey: at, Broker: broker}]
		return p == nil || !p.HasReplica(broker) || !d.state.Rebalances(t.Name) || isPlaced || sizeOf(at) == 0
	})
	slices.SortStableFunc(replicas, func(a, b image.PartitionKey) int { return cmp.Compare(sizeOf(a), sizeOf(b)) })

	disk := stored.Disk{Broker: broker, Path: dir.Path}
	open := d.openBrokers()
	excess := -dir.RoomBelow(d.limit())
	var whyReplicaStays string
	for excess > 0 && len(replicas) > 0 {
		// This is the smallest replica that is enough, or else the largest.
		i, _ := slices.BinarySearchFunc(replicas, excess, func(at image.PartitionKey, excess int64) int { return cmp.Compare(sizeOf(at), excess) })
		i = min(i, len(replicas)-1)
		at := replicas[i]
		replicas = slices.Delete(replicas, i, i+1)

		_, p := d.cluster.Partition(at)
		mayLeave := d.fitsAnotherBroker(at, open)
		whyNotLocal := OneReplicaReason
		if prefersToLeave := mayLeave && HasOneReplica(p); !prefersToLeave {
			whyNotLocal = d.PlaceToFree(at, broker, dir)
		}
		switch {
		case whyNotLocal == "":
			excess -= sizeOf(at)
		case mayLeave:
			d.evict(at, eviction{from: disk, whyNotLocal: whyNotLocal, isOptional: true})
			excess -= sizeOf(at)
		default:
			whyReplicaStays = cmp.Or(whyReplicaStays, whyNotLocal)
		}
	}
	if excess > 0 && whyReplicaStays != "" {
		d.leaveFull(disk, whyReplicaStays)
	}
}

// leaveFull records that a directory stays beyond the limit. The first reason counts.
func (d *diskPlan) leaveFull(disk stored.Disk, whyNotLocal string) {
	if !slices.ContainsFunc(d.unrelieved, func(u Unrelieved) bool { return u.Disk == disk }) {
		d.unrelieved = append(d.unrelieved, Unrelieved{Disk: disk, WhyNotLocal: whyNotLocal})
	}
}

// fitsAnotherBroker reports whether one of the open brokers lacks a replica of a partition, and has the room for one.
func (d *diskPlan) fitsAnotherBroker(at image.PartitionKey, open []int32) bool {
	_, p := d.cluster.Partition(at)
	return slices.ContainsFunc(open, func(id int32) bool {
		room, _ := d.scan.Sizes.Room(id, d.limit())
		return !p.HasReplica(id) && room >= d.scan.Sizes.SpaceNeeded(at)
	})
}

// tellPlanner gives the planner's input the evictions, and takes the room of the local moves from it.
func (d *diskPlan) tellPlanner(brokers []planner.Broker, topics []planner.Topic, topicIDs []records.UUID) {
	localBytes := map[int32]int64{}
	for _, task := range d.Tasks {
		localBytes[task.Broker] += task.Bytes
	}
	for i, b := range brokers {
		if b.Room != planner.Unknown {
			brokers[i].Room -= localBytes[b.ID]
		}
	}
	if len(d.evictions) == 0 {
		return
	}

	topicByID := make(map[records.UUID]*planner.Topic, len(topics))
	for i, id := range topicIDs {
		topicByID[id] = &topics[i]
	}
	for at, evictions := range d.evictions {
		topic := topicByID[at.Topic]
		for _, e := range evictions {
			collections.Put(&topic.Leaving, at.ID, append(topic.Leaving[at.ID], e.from.Broker))
		}
	}
}

// complete adds the local tasks to a plan that has the planner's result, and deals with the evictions that the planner has not made.
func (d *diskPlan) complete(plan *Plan) {
	// The planner has seen only the room from before the local moves, so a later plan says whether these brokers lack any.
	plan.Cramped = slices.DeleteFunc(plan.Cramped, func(broker int32) bool {
		return slices.ContainsFunc(d.Tasks, func(task LocalTask) bool { return task.Broker == broker })
	})

	leaves := map[stored.Replica]bool{}
	for _, task := range plan.Tasks {
		for _, e := range d.evictions[task.PartitionKey] {
			if slices.Contains(task.To, e.from.Broker) {
				continue
			}
			leaves[stored.Replica{PartitionKey: task.PartitionKey, Broker: e.from.Broker}] = true
			if !slices.Contains(plan.Detours, e.whyNotLocal) {
				plan.Detours = append(plan.Detours, e.whyNotLocal)
			}
		}
	}

	var stillBlocked []Blocked
	for _, blocked := range plan.Blocked {
		staying := slices.DeleteFunc(slices.Clone(d.evictions[blocked.PartitionKey]), func(e eviction) bool {
			return leaves[stored.Replica{PartitionKey: blocked.PartitionKey, Broker: e.from.Broker}]
		})
		if len(staying) == 0 || d.staysBlocked(&blocked, staying) {
			stillBlocked = append(stillBlocked, blocked)
		}
	}
	plan.Blocked = stillBlocked
	plan.Local = d.Tasks
	plan.Unrelieved = d.unrelieved
}

// staysBlocked tries the last resort for the replicas of a partition that no other broker can take. If one has to stay on a
// drained disk, it adds the reason to blocked.
func (d *diskPlan) staysBlocked(blocked *Blocked, staying []eviction) bool {
	for _, e := range staying {
		if e.mayStayLocal {
			e.whyNotLocal = d.Place(blocked.PartitionKey, e.from.Broker)
		}
		switch {
		case e.isOptional:
			d.leaveFull(e.from, e.whyNotLocal)
		case e.whyNotLocal != "":
			blocked.Disk = e.from
			blocked.WhyNotLocal = e.whyNotLocal
		}
	}
	return blocked.WhyNotLocal != ""
}
