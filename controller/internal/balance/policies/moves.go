package policies

// This file has the rules for all automatic moves: which partitions may move, and where to. No operator has seen a
// preview, so such a move must leave its partition no worse. It replaces one replica in its place in the list, which keeps
// the preferred leader unless that is the replica that moves. It keeps the spread over the racks, and stops no writes.
//
// Each partition is judged by itself, so one that cannot move holds up no other. The balancer plans again after each
// scan, which lets the moves follow disks that grow and moves that fail.

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/balance/planner"
	"yakt/controller/internal/balance/workplan"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
	"yakt/records/collections"
	"yakt/records/text/printed"
	"yakt/records/text/shell"
)

// Work is what the stored repairs and reliefs have to do.
type Work struct {
	// Tasks has at most one task for each partition, in the order in which they should start. Each replaces one replica.
	Tasks []workplan.Task
	// Local has the moves of reliefs between the directories of a broker.
	Local []workplan.LocalTask
	// Blockers has the partitions that a repair cannot move. A relief takes other partitions instead.
	Blockers []Blocker
	// WaitReason says why nothing could be planned. It is empty otherwise.
	WaitReason string
}

// Blocker is a partition whose replica cannot leave a broker.
type Blocker struct {
	image.PartitionKey
	Source int32
	// Reason names no topic, so that anybody who may see the brokers may read it.
	Reason string
}

const (
	// exemptPrefix comes before the way to lift an exemption.
	exemptPrefix = "The topic is exempt from automatic moves; move the partition with a drain or a rebalance of your own, or "
	exemptReason = exemptPrefix + "undo the exemption that `yakt policy` lists."
)

// ReasonNaming returns the reason for a reader who may see the partition's topic. It has the command that lifts an exemption,
// unless a pattern covers the topic: a pattern could give other topics away, and the name would not undo it.
func (o Blocker) ReasonNaming(topic string, s goals.State) string {
	isCoveringPattern := func(exemption string) bool { return exemption != topic && goals.Matches(exemption, topic) }
	if o.Reason != exemptReason || slices.ContainsFunc(s.Exemptions, isCoveringPattern) {
		return NameTopic(o.Reason, topic)
	}
	return fmt.Sprintf("%srun `%s`.", exemptPrefix, shell.Command("policy exempt", []string{topic}, "--undo"))
}

// blockersOf counts the partitions that cannot leave a broker, and returns the reason of the first.
func (w Work) blockersOf(broker int32) (count int, example string) {
	for _, blocker := range slices.Backward(w.Blockers) {
		if blocker.Source == broker {
			count++
			example = blocker.Reason
		}
	}
	return count, example
}

// BlockerAt returns the reason why a repair cannot move a partition, or "".
func (w Work) BlockerAt(at image.PartitionKey) string {
	for _, blocker := range w.Blockers {
		if blocker.PartitionKey == at {
			return blocker.Reason
		}
	}
	return ""
}

// hasTaskOff reports whether a task takes a replica off a broker, or off one of its disks.
func (w Work) hasTaskOff(broker int32) bool {
	return slices.ContainsFunc(w.Local, func(task workplan.LocalTask) bool { return task.Broker == broker }) ||
		slices.ContainsFunc(w.Tasks, func(task workplan.Task) bool { return slices.Contains(task.Removed(), broker) })
}

// Plan plans the stored reliefs and repairs. Reliefs come first, since they are small, and a full disk stops its broker.
func Plan(c *workplan.Cluster, s goals.State, v *workplan.Scan, setbacks *Setbacks) Work {
	var dead []int32
	for _, id := range slices.Sorted(maps.Keys(s.Repair)) {
		if v.Undrained[id] {
			dead = append(dead, id)
		}
	}
	if len(dead)+len(s.Relieve) == 0 {
		return Work{}
	}
	if reason := whySizesAreUnfit(v); reason != "" {
		return Work{WaitReason: reason}
	}

	p := newPlacer(c, s, v, setbacks)
	p.continueReliefs()
	for _, id := range dead {
		p.repair(id)
	}
	return p.work
}

// placer chooses the targets of automatic moves, and keeps account of the room that they take.
type placer struct {
	cluster  *workplan.Cluster
	state    goals.State
	scan     *workplan.Scan
	setbacks *Setbacks

	// targets has the brokers that may get replicas.
	targets []*target
	// cordonAdvice names the brokers that are no targets because they are cordoned. It is empty if there are none.
	cordonAdvice string
	// local chooses the targets within a broker.
	local *workplan.LocalPlacer
	// work is the result.
	work Work
	// planned has the partitions that have a task in it.
	planned map[image.PartitionKey]bool
	// exempt remembers for each topic that was looked at whether it is exempt, since there may be many patterns.
	exempt map[string]bool
}

// target is a broker that may get replicas.
type target struct {
	planner.Broker
	// dirs has the log directories in which it may put them.
	dirs []brokerinfo.Directory
	// promised is the bytes that it is about to get, which its disks do not show yet.
	promised int64
	// replicas counts its replicas, with the planned ones.
	replicas int
	// hasFailed says that a move to it has lately failed, so that other targets come first.
	hasFailed bool
}

// newPlacer returns a placer whose work has the moves that are announced. They keep their targets, because they are
// throttled for those.
func newPlacer(c *workplan.Cluster, s goals.State, v *workplan.Scan, setbacks *Setbacks) *placer {
	p := &placer{cluster: c, state: s, scan: v, setbacks: setbacks, planned: map[image.PartitionKey]bool{}}
	p.local = c.NewLocalPlacer(s, v, true)
	p.cordonAdvice = goals.CordonAdvice(c.Image)

	failed := setbacks.FailedTargets()
	for _, b := range c.Brokers(s) {
		dirs := v.Sizes.UsableDirs(b.ID)
		if b.Open && !b.Drain && len(dirs) > 0 {
			replicas, _ := c.Image.NumReplicas(b.ID)
			p.targets = append(p.targets,
				&target{Broker: b, dirs: dirs, promised: v.Incoming[b.ID], replicas: replicas, hasFailed: failed[b.ID]})
		}
	}

	for _, at := range slices.SortedFunc(maps.Keys(s.Moves), image.PartitionKey.Compare) {
		m := s.Moves[at]
		topic, partition := c.Partition(at)
		isOurs := m.Automatic && s.PolicyMovesOff(m.Remove)
		if partition == nil || !isOurs || !partition.HasReplica(m.Remove) || p.isExempt(topic) {
			continue
		}
		if m.Stage(partition) == stored.Announced && p.mayStart(at, partition, m) {
			p.addTask(at, partition, m.Remove, m.Add)
		}
	}
	return p
}

// mayStart reports whether a policy may start a move that is announced. It need not be one that a policy would choose now: its
// target may have been drained since. A move that has just been cancelled also looks like one that is announced.
func (p *placer) mayStart(at image.PartitionKey, partition *image.Partition, m stored.Move) bool {
	isTarget := slices.ContainsFunc(p.targets, func(t *target) bool { return t.ID == m.Add })
	backsOff := p.setbacks.whyBacksOff(at, m.Add, p.cluster.Now) != ""
	return isTarget && !backsOff && p.keepsSpread(at, partition, m.Remove, m.Add)
}

// addTask adds the task that gives a target the place of the source in a partition's list.
func (p *placer) addTask(at image.PartitionKey, partition *image.Partition, source, target int32) {
	from := p.replicasOf(at, partition)
	move := stored.Move{Add: target, Remove: source}
	p.work.Tasks = append(p.work.Tasks, workplan.Task{PartitionKey: at, From: from, To: move.Apply(from)})
	p.planned[at] = true
}

// replicasOf returns the list from which a task of a partition starts. A move that has begun counts as done, and a stranded one
// as taken back.
func (p *placer) replicasOf(at image.PartitionKey, partition *image.Partition) []int32 {
	if move, _ := workplan.BegunMove(p.state, at, partition); p.setbacks.IsStranded(p.cluster, at, move) {
		return collections.Without(partition.Replicas, move.NewReplicas()...)
	}
	return p.state.Moves[at].Target(partition)
}

// keepsSpread reports whether a partition is spread no worse over the racks if target replaces source.
func (p *placer) keepsSpread(at image.PartitionKey, partition *image.Partition, source, target int32) bool {
	// A stranded move off another broker may still recover, and end.
	ifMovesEnd := p.state.Moves[at].Target(partition)
	if slices.Contains(ifMovesEnd, source) && !p.cluster.KeepsSpread(ifMovesEnd, source, target) {
		return false
	}
	return p.cluster.KeepsSpread(p.replicasOf(at, partition), source, target)
}

// isMoving reports whether a partition has a task already, or a move of the balancer.
func (p *placer) isMoving(at image.PartitionKey, partition *image.Partition) bool {
	_, begun := workplan.BegunMove(p.state, at, partition)
	return begun || p.planned[at]
}

// isExempt reports whether an operator has exempted a topic from automatic moves.
func (p *placer) isExempt(t *image.Topic) bool {
	exempt, known := p.exempt[t.Name]
	if !known {
		exempt = p.state.IsExempt(t.Name)
		collections.Put(&p.exempt, t.Name, exempt)
	}
	return exempt
}

// whyPinned says why no policy may move a replica of a partition, wherever to, or returns "".
func (p *placer) whyPinned(t *image.Topic, partition *image.Partition) string {
	// Without a leader, neither a goal nor the end of an exemption would help.
	hasSource := p.cluster.Live(partition.Leader)

	switch {
	case p.isExempt(t) && hasSource:
		return exemptReason
	case partition.Reassigning():
		return "Another reassignment of the partition is in progress; wait for it, or cancel it."
	case !hasSource:
		return "All in-sync replicas of the partition are on unavailable brokers, so nothing can be copied; see `yakt status`."
	}
	return ""
}

// choice has what a repair and a relief do differently when they choose a target.
type choice struct {
	// source is the broker that loses the replica.
	source int32
	// targets has the brokers to choose from.
	targets []*target
	// room returns the bytes that a target can still take.
	room func(*target) int64
	// isBetter reports whether a should get the replica rather than b, if the rules allow both.
	isBetter func(a, b *target) bool
}

// place adds the task that moves the source's replica of a partition to the best target. If no target may get it, place
// returns nil and the reason.
func (p *placer) place(at image.PartitionKey, partition *image.Partition, ch choice) (best *target, reason string) {
	size := p.scan.Sizes.SpaceNeeded(at)
	sourceHasRack := p.cluster.Rack(ch.source) != ""

	var refused refusals
	for _, t := range ch.targets {
		if partition.HasReplica(t.ID) || (best != nil && !ch.prefers(t, best)) {
			continue
		}

		// A broker without a rack may stand beside any other replica.
		if (t.Spare && sourceHasRack) || !p.keepsSpread(at, partition, ch.source, t.ID) {
			refused.forRack = true
		} else if ch.room(t) < size {
			refused.forRoom = t
		} else if p.setbacks.givenUp[t.ID] {
			refused.forCrashes = t
		} else if cause := p.setbacks.whyBacksOff(at, t.ID, p.cluster.Now); cause != "" {
			refused.failure = cause
		} else {
			best = t
		}
	}
	if best == nil {
		return nil, strings.TrimSpace(p.explain(refused, ch.source) + " " + p.cordonAdvice)
	}

	best.promised += size
	best.replicas++
	p.addTask(at, partition, ch.source, best.ID)
	return best, ""
}

// prefers reports whether a should get a replica rather than b.
func (ch choice) prefers(a, b *target) bool {
	if a.hasFailed != b.hasFailed {
		return b.hasFailed
	}
	return ch.isBetter(a, b)
}

// refusals says why the brokers that lack a replica of a partition may not get one.
type refusals struct {
	// forRack says that one would spread the partition worse.
	forRack bool
	// forRoom is one that lacks the room, or nil.
	forRoom *target
	// forCrashes is one that has yet to show that it is back, or nil.
	forCrashes *target
	// failure is the cause for which the move to one has failed, or "".
	failure string
}

// explain returns the reason of the broker that came closest to getting the replica.
func (p *placer) explain(refused refusals, source int32) string {
	switch {
	case refused.failure != "":
		return "The partition's move failed, and will be retried later. " + refused.failure
	case refused.forCrashes != nil:
		return fmt.Sprintf("Broker %d was down for longer than repair.after, so it gets replicas only once it has stayed healthy for %s.",
			refused.forCrashes.ID, printed.Roughly(int64(returnTime(p.state)/time.Second)))
	case refused.forRoom != nil:
		return fmt.Sprintf("No eligible broker has room for the replica below %d %% disk usage; add a broker, or free some space.%s",
			p.state.PolicyLimit(), p.scan.Sizes.DescribeFullest(refused.forRoom.ID))
	case refused.forRack:
		return fmt.Sprintf("After a move, the partition would be in fewer racks, or less evenly spread over them; "+
			"add or start a broker in the rack %.100q, or see what `yakt drain %d` would do.", p.cluster.Rack(source), source)
	default:
		return "Too few brokers can take a replica; add or start one, undo a drain, or lower the replication factor."
	}
}

// WhyMoveMayStall says why a partition may take no writes with acks=all while a move replaces its replica on source, or
// returns "". Brokers lower min.insync.replicas to the number of replicas, and a move raises that number at once.
func WhyMoveMayStall(c *workplan.Cluster, t *image.Topic, p *image.Partition, source int32) string {
	// A partition with a dead replica has too few in sync for that lowering to help, so its move changes nothing.
	if !c.Live(source) {
		return ""
	}

	minimum := c.MinISROf(t, p.Replicas...)
	switch {
	case !minimum.Known:
		return fmt.Sprintf("A move might block writes to the partition: its min.insync.replicas is set only in the brokers' static "+
			"config, and %s. Set min.insync.replicas for the cluster or the topic.", c.WhyUnknown(minimum))
	case c.WouldStall(t, p):
		return "The partition has fewer replicas than its min.insync.replicas, so it would reject writes with acks=all while it moves. " +
			"Automatic moves never accept that; lower that config, " +
			"or accept the failed writes and choose a higher replication factor N with `" + addReplicasCommand + "`."
	}
	return ""
}

// addReplicasCommand has a placeholder for the topic, because a reason also reaches readers who may not see that.
const addReplicasCommand = "yakt replicas TOPIC N --accept-stalls --yes"

// NameTopic completes the command in a reason of WhyMoveMayStall, for a reader who may see the topic.
func NameTopic(reason, topic string) string {
	if !strings.Contains(reason, addReplicasCommand) {
		return reason
	}
	return strings.Replace(reason, addReplicasCommand, shell.Command("replicas", []string{topic, "N"}, "--accept-stalls", "--yes"), 1)
}

// KeepsWrites reports whether a partition is known to take writes with acks=all if it is reduced to some of its replicas.
func KeepsWrites(c *workplan.Cluster, t *image.Topic, p *image.Partition, remaining []int32) bool {
	inSync := slices.DeleteFunc(slices.Clone(remaining), func(id int32) bool { return !c.IsServingCopy(p, id) })
	if len(inSync) == len(remaining) {
		return true
	}
	minimum := c.MinISROf(t, inSync...)
	return minimum.Known && len(inSync) >= max(minimum.Needed, 1)
}
