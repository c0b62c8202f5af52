package policies

// This file plans a relief: it chooses the replicas that leave a full log directory, and the brokers that get them. It
// moves as little as it can, fills no other disk beyond the limit for policies, and spreads no partition worse over
// the racks. The preview of a relief and the balancer's plans both use it.

import (
	"cmp"
	"slices"

	"yakt/controller/image"
	"yakt/controller/internal/brokerinfo"
	"yakt/controller/internal/goals"
	"yakt/controller/internal/workplan"
)

// sameSpaceDivisor says when two directories have about the same free space: they differ by at most a twentieth.
const sameSpaceDivisor = 20

// negligibleBytes returns a hundredth of a directory's file system. No more than that is not worth a move.
func negligibleBytes(dir brokerinfo.Directory) int64 { return dir.Total / 100 }

// WithReliefs returns a plan with the tasks of the stored relief before its other tasks. If the relief has to wait, it
// sets the plan's WaitReason instead.
func WithReliefs(c *workplan.Cluster, s goals.State, v *workplan.Survey, plan workplan.Plan) workplan.Plan {
	for broker, goal := range s.Relieve { // There is at most one.
		canPlan := v.Sizes.Complete() && c.Live(broker) && v.UnderReplicated == 0
		if !canPlan {
			plan.WaitReason = whyNoAutomaticMove(c, s, goals.None, v)
			if plan.WaitReason == "" {
				plan.WaitReason = v.UnderReplicatedNote()
			}
			continue
		}

		dir, _ := v.Sizes.Directory(broker, goal.Dir)
		relief := reliefPlanner{cluster: c, state: s, survey: v, source: broker, dir: dir}
		replicas, held := relief.findReplicas(goal.Dir)
		excess := held - goal.Keep
		if excess <= negligibleBytes(dir) {
			continue
		}

		replicas = withoutPlanned(replicas, plan.Tasks)
		tasks, _ := relief.chooseMoves(replicas, relief.findTargets(plan.Tasks), excess)
		plan.Tasks = append(tasks, plan.Tasks...)
	}
	return plan
}

// withoutPlanned removes the replicas whose partitions have a task already, since a partition can have only one.
func withoutPlanned(replicas []movableReplica, tasks []workplan.Task) []movableReplica {
	planned := map[goals.Partition]bool{}
	for _, task := range tasks {
		planned[task.Partition] = true
	}
	return slices.DeleteFunc(replicas, func(r movableReplica) bool { return planned[r.at] })
}

// reliefPlanner plans the relief of one log directory.
type reliefPlanner struct {
	cluster *workplan.Cluster
	state   goals.State
	survey  *workplan.Survey
	// source is the broker to relieve.
	source int32
	// dir is its full directory. It is the zero value if the broker has not told the directory's size.
	dir brokerinfo.Directory
}

// movableReplica is a replica of the source that a relief may move.
type movableReplica struct {
	at    goals.Partition
	bytes int64
}

// findReplicas returns the replicas in the source's directory with a path that can move now, the largest first. held is
// the bytes of all its replicas, also of those that cannot move, but not of those that are on their way out.
func (r *reliefPlanner) findReplicas(path string) (movable []movableReplica, held int64) {
	r.cluster.Image.EachPartition(func(t *image.Topic, id int32, p *image.Partition) bool {
		if !p.HasReplica(r.source) {
			return true
		}
		at := goals.Partition{Topic: t.ID, ID: id}
		size, inDirectory := r.survey.Sizes.SizeInDirectory(at, r.source, path)
		move, moving := workplan.BegunMove(r.state, at, p)
		if !inDirectory || !slices.Contains(move.Target(p), r.source) {
			return true
		}

		held += size
		if size > 0 && !moving && r.canMove(t, p) {
			movable = append(movable, movableReplica{at: at, bytes: size})
		}
		return true
	})

	slices.SortStableFunc(movable, func(a, b movableReplica) int { return cmp.Compare(b.bytes, a.bytes) })
	return movable, held
}

// canMove reports whether a partition has all its replicas in sync, is not being reassigned, and would go on taking
// writes during a move.
func (r *reliefPlanner) canMove(t *image.Topic, p *image.Partition) bool {
	_, lacksCopy := r.cluster.MissingCopy(p, goals.None)
	return !lacksCopy && !p.Reassigning() && !r.cluster.WouldStall(t, p)
}

// target is a broker that may get the replicas of a relief.
type target struct {
	id int32
	// room is the bytes that it can still take, in its directory with the least room.
	room int64
	// total is the size of that directory's file system.
	total int64
}

// shareLeftAfter returns the room that the target has left once it has got some bytes, as a share of its disk.
func (t *target) shareLeftAfter(bytes int64) float64 { return float64(t.room-bytes) / float64(t.total) }

// findTargets returns the brokers that can take replicas and stay clearly below the threshold, with the room that
// some other tasks leave them.
func (r *reliefPlanner) findTargets(otherTasks []workplan.Task) (targets []target) {
	// The state is left out, because the survey has already counted the running moves as incoming.
	promised := map[int32]int64{}
	r.cluster.EachCopy(goals.State{}, r.survey.Sizes, otherTasks, func(_, to int32, bytes int64) { promised[to] += bytes })

	for _, b := range r.cluster.Brokers(r.state) {
		dirs := r.survey.Sizes.UsableDirs(b.ID)
		getsReplicas := b.Open && !b.Drain && !b.Spare
		if !getsReplicas || len(dirs) == 0 || slices.ContainsFunc(dirs, r.mayShareFileSystem) {
			continue
		}

		// The broker chooses the directory itself, so the one with the least room counts.
		limit := r.state.PolicyLimit()
		tightest := slices.MinFunc(dirs, func(x, y brokerinfo.Directory) int {
			return cmp.Compare(x.RoomBelow(limit), y.RoomBelow(limit))
		})
		room := tightest.RoomBelow(limit) - r.survey.Incoming[b.ID] - promised[b.ID]
		if room > 0 {
			targets = append(targets, target{id: b.ID, room: room, total: tightest.Total})
		}
	}
	return targets
}

// mayShareFileSystem reports whether a directory has about as many bytes free as the full one. The two may then be on
// one file system or storage pool, and a copy would take the last of its space.
func (r *reliefPlanner) mayShareFileSystem(other brokerinfo.Directory) bool {
	difference := max(other.Free-r.dir.Free, r.dir.Free-other.Free)
	return difference <= r.dir.Free/sameSpaceDivisor
}

// chooseMoves returns the tasks that take at least excess bytes off the source, or as many as fit elsewhere. replicas
// must have the largest first. It uses up the room of the targets.
func (r *reliefPlanner) chooseMoves(replicas []movableReplica, targets []target, excess int64) (tasks []workplan.Task, freed int64) {
	chosen := map[goals.Partition]bool{}
	tryToMove := func(replica movableReplica) {
		if chosen[replica.at] || freed >= excess {
			return
		}
		if task, ok := r.assignTarget(replica.at, targets); ok {
			tasks = append(tasks, task)
			chosen[replica.at] = true
			freed += replica.bytes
		}
	}

	// First go from large to small, but pass over a replica that is larger than necessary while the smaller ones may do.
	var bytesOfSmaller int64
	for _, replica := range replicas {
		bytesOfSmaller += replica.bytes
	}
	for _, replica := range replicas {
		bytesOfSmaller -= replica.bytes
		overshoots := freed+replica.bytes > excess
		smallerSuffice := freed+bytesOfSmaller >= excess
		if !overshoots || !smallerSuffice {
			tryToMove(replica)
		}
	}

	// Racks or room may have kept some of the smaller ones in place. Then the smallest of the others make up for them.
	for _, replica := range slices.Backward(replicas) {
		tryToMove(replica)
	}
	return tasks, freed
}

// assignTarget returns the task that moves the source's replica of a partition to the best of the targets, and takes
// its size off that target's room. ok is false if none of them can take it.
func (r *reliefPlanner) assignTarget(at goals.Partition, targets []target) (_ workplan.Task, ok bool) {
	_, p := r.cluster.Partition(at)
	size := r.survey.Sizes.SpaceNeeded(at)
	best := r.bestTarget(p, size, targets)
	if best == nil {
		return workplan.Task{}, false
	}
	best.room -= size

	replicas := slices.Clone(p.Replicas)
	replicas[slices.Index(replicas, r.source)] = best.id
	return workplan.Task{Partition: at, From: p.Replicas, To: replicas}, true
}

// bestTarget returns the target that has most of its disk left after it has got a replica of a partition, or nil if
// none may get one.
func (r *reliefPlanner) bestTarget(p *image.Partition, size int64, targets []target) (best *target) {
	replicasInRack := map[string]int{}
	for _, id := range p.Replicas {
		replicasInRack[r.cluster.Rack(id)]++
	}
	sourceRack := r.cluster.Rack(r.source)
	keepsSpread := func(broker int32) bool {
		rack := r.cluster.Rack(broker)
		return rack == sourceRack || replicasInRack[rack] < replicasInRack[sourceRack]
	}

	// A demoted broker must not get a replica that it would then have to lead.
	anotherCanLead := slices.ContainsFunc(p.Replicas, func(id int32) bool { return id != r.source && !r.state.Demote[id] })

	for i := range targets {
		candidate := &targets[i]
		if candidate.room < size {
			continue
		}
		if best != nil && candidate.shareLeftAfter(size) <= best.shareLeftAfter(size) {
			continue
		}

		wouldLeadDemoted := r.state.Demote[candidate.id] && !anotherCanLead
		if !p.HasReplica(candidate.id) && !wouldLeadDemoted && keepsSpread(candidate.id) {
			best = candidate
		}
	}
	return best
}
