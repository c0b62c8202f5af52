package workplan

// This file says whether a topic whose replication factor nobody has chosen can grow to goals.SafeFactor now. No operator has seen
// a preview, so growth must do no harm. Each function returns the reason for an operator, or "" if nothing is in the way.

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"yakt/controller/image"
	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
	"yakt/records/text/shell"
)

// growthTargets returns the real brokers that can take a replica, apart from the room on their disks.
func (c *Cluster) growthTargets(s goals.State) (ids []int32) {
	for b := range c.Image.Brokers() {
		if !b.Manual() && c.Live(b.ID) && !b.Cordoned() && !s.Drain[b.ID] && !goals.DrainsAllDirs(c.Image, b) {
			ids = append(ids, b.ID)
		}
	}
	return ids
}

// WhyNoTopicGrows checks the conditions that apply to all topics.
func (c *Cluster) WhyNoTopicGrows(s goals.State) string {
	// A topic that stopped at two replicas would reject writes whenever either broker restarts.
	if targets := len(c.growthTargets(s)); targets < goals.SafeFactor {
		return fmt.Sprintf("Only %d of the %d brokers that it needs can take a replica; start or add more.", targets, goals.SafeFactor)
	}
	if s.Paused(c.Image) || stored.GrowthPaused.Exists(c.Image) {
		return "The balancer is paused; continue with `yakt goals --resume`."
	}
	return s.WhyPoliciesWait(c.Image, c.Now)
}

// WhyPartitionCannotGrow checks the conditions for one more replica of a partition.
func (c *Cluster) WhyPartitionCannotGrow(s goals.State, t *image.Topic, p *image.Partition) string {
	if s.IsExempt(t.Name) {
		return "The topic is exempt from automatic moves; to add the replicas, run " + growCommand(t) + "."
	}
	if !c.Live(p.Leader) {
		return "A partition has no healthy leader to copy from."
	}
	if minimum := c.MinISROf(t, p.Replicas...); !minimum.Known {
		return "A new replica could stop writes with acks=all, because min.insync.replicas is set only in the brokers' static config, and " +
			c.WhyUnknown(minimum) + "; to add the replicas anyway, run " + growCommand(t) + "."
	}
	if c.WouldStall(t, p) {
		return "The topic has fewer replicas than the min.insync.replicas that somebody has chosen, so it would reject writes with " +
			"acks=all while a new replica catches up; to accept that, run " + growCommand(t, "--accept-stalls") + "."
	}
	return ""
}

// WhyDisksAreUnknown is the reason for a topic that does not grow, because nothing would keep it from filling a disk.
func WhyDisksAreUnknown(t *image.Topic, v *Scan) string {
	return fmt.Sprintf("The new replicas could fill a disk, and %s; to add them anyway, run %s.", v.Sizes.WhyIncomplete(), growCommand(t))
}

// growCommand returns the command with which an operator asks for the replicas, in backticks.
func growCommand(t *image.Topic, flags ...string) string {
	return "`" + shell.Command("replicas", []string{t.Name, fmt.Sprint(goals.SafeFactor)}, append(flags, "--yes")...) + "`"
}

// GrowthRoom has the bytes that growing topics may still put on each broker that can take a replica.
type GrowthRoom struct {
	scan  *Scan
	limit int
	// left has the room in all log directories of a broker. The broker chooses among them, so each replica must also fit inFullest.
	left, inFullest map[int32]int64
}

// GrowthRoom returns the room that a scan with complete sizes shows.
func (c *Cluster) GrowthRoom(s goals.State, v *Scan) *GrowthRoom {
	r := &GrowthRoom{scan: v, limit: s.DiskLimit(), left: map[int32]int64{}, inFullest: map[int32]int64{}}
	for _, id := range c.growthTargets(s) {
		if inFullest, known := v.Sizes.Room(id, r.limit); known {
			r.inFullest[id] = inFullest
			r.left[id] = inFullest*int64(len(v.Sizes.UsableDirs(id))) - v.Incoming[id]
		}
	}
	return r
}

// Reserve takes the room for all replicas that a topic lacks. If one does not fit, it takes none, and returns the reason.
// It only estimates what the planner will choose, so each move is checked again.
func (r *GrowthRoom) Reserve(t *image.Topic) string {
	left := maps.Clone(r.left)
	brokers := slices.Sorted(maps.Keys(left))
	mostRoomFirst := func(a, b int32) int { return cmp.Compare(left[b], left[a]) }

	for id, p := range t.Partitions() {
		bytes := r.scan.Sizes.SpaceNeeded(image.PartitionKey{Topic: t.ID, ID: id})
		cannotTake := func(broker int32) bool { return p.HasReplica(broker) || min(left[broker], r.inFullest[broker]) < bytes }
		targets := slices.DeleteFunc(slices.Clone(brokers), cannotTake)
		slices.SortStableFunc(targets, mostRoomFirst)
		for i := range goals.SafeFactor - len(p.Replicas) {
			if i == len(targets) {
				return fmt.Sprintf("Too few brokers have room for its new replicas below the disk limit of %d %%; "+
					"free some space, or add a broker.", r.limit)
			}
			left[targets[i]] -= bytes
		}
	}
	r.left = left
	return ""
}
