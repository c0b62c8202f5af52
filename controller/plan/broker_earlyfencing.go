package plan

// This file takes a crashed broker out of its partitions ahead of its session
// (docs/design/broker-liveness.md#a-crashed-broker-is-fenced-early). The successors are the replicas that would then be
// trusted with its records. Each partition decides for itself, and releases the broker only if
//   - at least two successors stay in the ISR. A single one could acknowledge records alone and then lose power, while
//     under Apache's controller the partition would still wait for the session, and acknowledge nothing.
//   - all of them are survivors. The last member of an ISR is trusted to have all records, and sessions end in about the
//     order in which brokers have died. A successor that died unnoticed before the crash may have lost its page cache.
//
// A fenced broker may be in no ISR. So if any partition retains the broker, the fencing is partial: the broker leaves the
// other partitions, and stays unfenced until its session ends.

import (
	"slices"

	"yakt/controller/image"
)

// minSuccessors is the number of replicas that must stay in an ISR which a broker leaves ahead of its session.
const minSuccessors = 2

// FenceEarly takes a crashed broker out of the partitions that release it, and fences it if none retains it. Only a plan
// that fences the broker has a Session in its last result.
func FenceEarly(v *View, id int32) Result {
	b, registered := v.Image.Broker(id)
	if !registered {
		return Result{}
	}

	v = v.afterCrash(b)
	f := earlyFencing{broker: b, survivors: v.survivors, partial: v.anyRetains(id)}
	return f.step(v, image.Place{})
}

// earlyFencing is what the first step of FenceEarly has found.
type earlyFencing struct {
	broker *image.Broker
	// survivors count for all steps. Their proofs would otherwise expire during a long fencing, and interrupt it.
	survivors map[int32]int64
	// partial says that some partition retains the broker.
	partial bool
}

// step plans one step of FenceEarly. It asks each partition again, because leaders shrink their ISRs between the steps.
func (f earlyFencing) step(current *View, from image.Place) Result {
	v := current.withSurvivors(f.survivors)
	id := f.broker.ID

	leaving := brokerLeaving(id)
	leaves := func(p *image.Partition) bool { return p.InISR(id) && !v.retains(p, id) }
	if f.partial {
		leaving = replicasLeaving(id)
		leaves = func(p *image.Partition) bool { return v.passesToSurvivors(p, id) }
	}

	recs, next := v.leavePartitions(nil, leaving, leaves, from)
	if next == nil {
		if f.partial || v.anyRetains(id) {
			return Result{Records: recs}
		}
		if recs, next = v.appendFenceRecord(recs, f.broker, from); next == nil {
			return Result{Records: recs, Session: endSession(f.broker)}
		}
	}
	return Result{Records: recs, Rest: func(v *View) Result { return f.step(v, *next) }}
}

// CanFenceEarly reports whether FenceEarly would change anything for a crashed broker.
func CanFenceEarly(v *View, id int32) bool {
	b, registered := v.Image.Broker(id)
	if !registered {
		return false
	}

	v = v.afterCrash(b)
	passes := func(p *image.Partition) bool { return v.passesToSurvivors(p, id) }
	return v.partitionsOf(id, passes).moreThan(0) || !v.anyRetains(id)
}

// anyRetains reports whether any partition retains a crashed broker. v must know the survivors.
func (v *View) anyRetains(crashed int32) bool {
	hasClaim := inSyncOrEligible(crashed)
	retains := func(p *image.Partition) bool { return hasClaim(p) && v.retains(p, crashed) }
	return v.partitionsOf(crashed, retains).moreThan(0)
}

// retains reports whether a crashed member of a partition's ISR or ELR must keep that place until its session ends.
func (v *View) retains(p *image.Partition, crashed int32) bool {
	isOther := func(id int32) bool { return id != crashed }
	switch {
	case !slices.ContainsFunc(p.ISR, isOther):
		// No other member is in sync, so a successor would hold the only copy. If there is none, the partition only goes offline sooner.
		mayTakeOver := v.electableAtOnce(p, crashed)
		return slices.ContainsFunc(mayTakeOver, func(id int32) bool { return isOther(id) && v.hasOnlineReplica(p, id) })
	case p.InISR(crashed):
		return !v.passesToSurvivors(p, crashed)
	}

	// The ISR stays as it is. But once the broker is fenced, its next process may register, which takes it out of the ELR.
	return v.unprovenSuccessors(p, crashed) != nil
}

// electableAtOnce returns the replicas outside the ISR that need not wait for the session of a crashed broker. Those are the ELR,
// or all if the broker was shutting down, because no unclean election waits for it then.
func (v *View) electableAtOnce(p *image.Partition, crashed int32) []int32 {
	if b, registered := v.Image.Broker(crashed); registered && b.InControlledShutdown {
		return p.Replicas
	}
	return p.ELR
}

// passesToSurvivors reports whether a crashed broker is in an ISR that it can leave to enough proven successors.
func (v *View) passesToSurvivors(p *image.Partition, crashed int32) bool {
	return p.InISR(crashed) && HasEnoughSuccessors(p, crashed) && v.unprovenSuccessors(p, crashed) == nil
}

// HasEnoughSuccessors reports whether a partition's ISR is large enough for a crashed member to leave it early.
func HasEnoughSuccessors(p *image.Partition, crashed int32) bool {
	// The same change may end a reassignment, which takes the removed replicas out of the ISR too.
	mayEndReassignment := containsAll(p.ISR, p.Adding)

	successors := 0
	for _, id := range p.ISR {
		isRemoved := mayEndReassignment && slices.Contains(p.Removing, id)
		if id != crashed && !isRemoved {
			successors++
		}
	}
	return successors >= minSuccessors
}

// unprovenSuccessors returns the other members of the ISR that lack a proof, or nil. Any of them could become its last one.
func (v *View) unprovenSuccessors(p *image.Partition, crashed int32) (unproven []int32) {
	for _, id := range p.ISR {
		if id != crashed && !v.isProvenSuccessor(p, id) {
			unproven = append(unproven, id)
		}
	}
	return unproven
}

// isProvenSuccessor reports whether a broker has outlived the crash, and its replica of the partition works.
func (v *View) isProvenSuccessor(p *image.Partition, broker int32) bool {
	if !v.survived(broker) || !v.hasOnlineReplica(p, broker) || v.mayBeOnFailedDisk(p, broker) {
		return false
	}

	// The image may not show a failed directory yet: the heartbeat that reports it may still be in the writer's queue.
	dir, _ := p.Directory(broker)
	return !v.reportedFailedDirectory(broker, v.survivors[broker], dir)
}

// hasOnlineReplica reports whether a broker is neither fenced nor shutting down, and has the partition in an online directory.
func (v *View) hasOnlineReplica(p *image.Partition, broker int32) bool {
	b, registered := v.Image.Broker(broker)
	dir, isReplica := p.Directory(broker)
	return registered && isReplica && b.Active() && b.HasOnlineDir(dir)
}

// AwaitedSuccessors returns the brokers whose proofs would make a partition release a crashed broker. They are those of the
// first such partition, or nil if there is none. The search begins at a place and wraps around. at is that partition, where
// the next search can begin.
func AwaitedSuccessors(v *View, crashed int32, from image.Place) (awaited []int32, at image.Place) {
	b, registered := v.Image.Broker(crashed)
	if !registered {
		return nil, at
	}

	v = v.afterCrash(b)
	needsOnlyProofs := func(p *image.Partition) bool {
		if p.InISR(crashed) {
			return HasEnoughSuccessors(p, crashed)
		}
		return slices.Contains(p.ELR, crashed)
	}
	v.partitionsFrom(from, crashed, needsOnlyProofs)(func(t *image.Topic, id int32, p *image.Partition) bool {
		awaited = v.unprovenSuccessors(p, crashed)
		at = image.Place{Topic: t.Name, Partition: id}
		return awaited == nil
	})
	return awaited, at
}
