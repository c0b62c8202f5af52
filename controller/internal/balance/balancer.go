// Package balance moves replicas and leaders until the goals of an operator or a policy are reached.
//
// Only the goals are stored, never a plan, so a new active controller plans again and continues
// (docs/design/goals-and-balancer.md#the-balancer-stores-goals-not-plans).
// No decision is made on the writer: each is made on a published image, and the writer drops it if that is out of date.
//
// Package brokerinfo asks the brokers, package workplan turns goals into tasks, package policies sets goals without an
// operator, and package elections says whether a change would lose records. This package connects them, and carries out the tasks:
//
//	propose.go     checks an operator's change of the goals; goalchange.go applies it, and preview.go describes it
//	balancer.go    when to plan again, and the order of a round
//	round.go       collects the step of one round
//	tasks.go       decides which move may start; interruption.go lets one start before another has ended
//	moves.go       decides the next step of a move that has started; pace.go says why one is slow
//	localmoves.go  the moves between the disks of a broker; localpace.go notices that they stand still
//	diskdrains.go  the drains of single disks; diskchange.go and diskpreview.go have an operator's side of them
//	automatic.go   what is different for the moves of policies
//	leaders.go     decides which partitions get another leader without a move
//	actions.go     applies those decisions to the step
//	reached.go     removes the goals that are reached
//	progress.go    tells operators how far the goals are
//	watch.go       polls the disks, and runs the policies; trial.go shows what they would do
//	growth.go      sets the goals of topics that were created while brokers were missing; growthchange.go has an operator's side
package balance

import (
	"cmp"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/balance/planner"
	"yakt/controller/internal/balance/policies"
	"yakt/controller/internal/balance/workplan"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/internal/elections"
	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
	"yakt/controller/plan"
	"yakt/controller/report"
	"yakt/records/collections"
)

// slowSizesGrace is how much older than usual the sizes of a plan may be. A wait for a slow broker would hold up all moves.
const slowSizesGrace = 30 * time.Second

// mayStillTakeSpace reports whether the old replica of a move that was seen at some time may not be deleted yet.
func mayStillTakeSpace(movedAt, now time.Time) bool {
	return now.Sub(movedAt).Abs() < policies.DeletionDelay
}

// Cluster is what the active controller knows at one time.
type Cluster = workplan.Cluster

// Balancer works on the goals for one term of the active controller.
// Calls of Round and Watch must not overlap; any goroutine may call the other methods.
//
// It never assumes that a step was written. Each round reads from the image how far a task is.
type Balancer struct {
	// plan is the present plan for the goals of operators. Each round removes the tasks that are over.
	plan workplan.Plan
	// automatic is the same for the goals of policies. It is made again with each scan.
	automatic policies.Work
	// stuck says for some brokers why a move that their policy waits for was blocked or crawled in the latest round.
	stuck map[int32]string
	// limitsAreInUse says that the stored rate and limits have applied to the work of an operator's goal.
	limitsAreInUse bool
	// plannedState and plannedBrokers are the goals and the brokers that the plan was made for.
	plannedState   goals.State
	plannedBrokers []planner.Broker
	// plannedTasks is a copy of the tasks that the plan and the policies had when the plan was made. It never changes.
	plannedTasks []workplan.Task
	// workedSincePlan says that something has been done since the plan was made. Only another plan can then show that
	// the goals are reached.
	workedSincePlan bool
	// idle says that the latest round had no task of the plan, and no election, that could go on or was waiting for its
	// turn.
	idle bool
	// copyWasBlocked says that the latest round had a blocked task of the plan that would copy a replica.
	copyWasBlocked bool
	// movedAt is when a round last saw a move, or when a replica was last removed before the rebalance was stored.
	movedAt time.Time

	// scan is the latest pass over all partitions, and scannedAt is when it ended. It is nil before the first round.
	scan      *workplan.Scan
	scannedAt time.Time
	// diskOwners has the brokers with drained disks, as that scan has seen them.
	diskOwners map[int32]diskOwner
	// blocked names the partitions that the plan could not help at that time.
	blocked report.NamedPartitions
	// workLeft has the moves and bytes that remained at that time.
	workLeft stored.Work

	// copying has what has been seen of each move that copies, by its new replica.
	copying map[brokerinfo.Replica]*moveProgress

	// local is what has been seen of the moves within brokers.
	local localMemory

	// handovers has the changes that join a step only if there is evidence that they lose no records.
	handovers *elections.HandoverQueue
	// lastWaitingCheck is when a check last held up a handover that is not slow.
	lastWaitingCheck time.Time
	// bySteadyISR has the partitions that were changed without a fresh comparison, for the goals that an operator has agreed to at
	// the offset agreedAt.
	bySteadyISR map[image.PartitionKey]bool
	agreedAt    int64

	// disks knows how full the brokers' disks are.
	disks brokerinfo.DiskMonitor
	// policies has what the policies have seen in this term.
	policies *policies.Engine
	// growth has what the passes over the growing topics have seen.
	growth growthMemory

	// report is the result of the latest round, for other goroutines. It is nil before the first one.
	report atomic.Pointer[roundReport]
	// intents is what the policies were about to do at the latest Watch, for other goroutines. It is nil before the first.
	intents atomic.Pointer[[]report.Intent]
	// waitingTopics has the topics that could not grow at the latest pass, for other goroutines. It is nil before the first.
	waitingTopics atomic.Pointer[report.WaitingTopics]
	// policyMemory is a copy of what the policies had seen at that time, from which each trial starts. Nobody changes it.
	policyMemory atomic.Pointer[policies.Engine]
}

// New returns the balancer for a term that begins now. history knows which ISRs have changed lately.
func New(history *elections.ISRHistory, now time.Time) *Balancer {
	b := &Balancer{
		handovers: elections.NewHandoverQueue(history),
		policies:  policies.NewEngine(now),
	}
	b.policyMemory.Store(b.policies.ForTrial())
	return b
}

// Round returns the next step towards the goals, or nil if there is nothing to write. look returns the present cluster.
// A round may take seconds, because it plans and waits for the brokers' answers.
func (b *Balancer) Round(look func() Cluster, collector *brokerinfo.Collector) *goals.Step {
	c := look()
	if c.Statuses == nil {
		return nil
	}
	s := goals.Read(c.Image)

	if s.Planned.Offset != b.agreedAt && s.Planned.Offset != 0 {
		b.bySteadyISR, b.agreedAt = nil, s.Planned.Offset
	}
	if s.NumMoves() > 0 {
		b.movedAt = c.Now
	}

	// A rebalance also waits for the space of the replicas that were removed before it was stored, whoever has removed
	// them. Later removals do not count, or it would never start in a cluster that keeps deleting topics.
	isNewWork := b.scan == nil || s.Planned != b.plannedState.Planned
	if lastRemoval := b.policies.LastRemoval(); s.Rebalance && isNewWork && lastRemoval.After(b.movedAt) {
		b.movedAt = lastRemoval
	}

	outdated := b.planIsOutdated(&c, s)
	mayBeFinished := b.idle && b.workedSincePlan && s.NumMoves() == 0
	scanIsDue := c.Now.Sub(b.scannedAt).Abs() >= workplan.ScanInterval(c.Image)
	if outdated || mayBeFinished || scanIsDue {
		b.refresh(&c, s, collector, outdated || b.idle)

		// Planning may have taken seconds, and moves must not rest on what the brokers were doing before that.
		c = look()
		if c.Statuses == nil {
			return nil
		}
		b.scannedAt = c.Now
	}

	r := newRound(b, &c, s)
	r.superviseMoves()
	if !r.paused {
		r.advanceTasks()
	}
	r.workOnDisks(collector)
	r.moveLeaders()
	r.checkHandovers(collector)
	r.endReachedGoals()

	b.idle = r.taskCounts[proceeding] == r.automaticProceeding
	b.stuck = r.stuck
	b.copyWasBlocked = r.copyIsBlocked
	if len(r.step.Changes) > 0 || s.NumMoves() > 0 {
		b.workedSincePlan = true
	}
	b.report.Store(&roundReport{
		state: s, progress: r.finalProgress(), plannedTasks: b.plannedTasks, movedAt: b.movedAt, diskOwners: b.diskOwners,
	})

	if !writesAnything(c.Image, r.step) {
		return nil
	}
	return &r.step
}

// recordFallback remembers a handover that is written on a steady ISR, so that the operator learns of it.
func (b *Balancer) recordFallback(h *elections.Handover) {
	if h.State == elections.Presumed {
		collections.Put(&b.bySteadyISR, h.Key(), true)
	}
}

// writesAnything reports whether a step changes a partition, the stored state or a throttle.
func writesAnything(img *image.Image, step goals.Step) bool {
	if len(step.Changes) > 0 {
		return true
	}
	result := plan.Balance(&plan.View{Image: img}, step)
	return len(result.Records) > 0
}

// planIsOutdated reports whether there is no plan yet, or it was made for other goals or brokers.
func (b *Balancer) planIsOutdated(c *Cluster, s goals.State) bool {
	return b.scan == nil || !s.SameGoals(b.plannedState) || !slices.Equal(c.Brokers(s), b.plannedBrokers)
}

// refresh looks at all partitions again. It replaces the plan if replan is set, or if the sizes that the plan lacked
// have arrived.
func (b *Balancer) refresh(c *Cluster, s goals.State, collector *brokerinfo.Collector, replan bool) {
	// The brokers are asked only if there is work, so the drain of a broker costs them nothing once it is reached. That of a
	// disk needs their word that it is still empty. Only a new plan waits for their answers.
	v := c.Scan(s, new(brokerinfo.Sizes))
	if v.NeedsPlan(s) || s.NumMoves()+len(s.DiskDrains) > 0 {
		wanted := c.SizesQuery(workplan.SizesInterval(c.Image), replan)
		wanted.SlowGrace = slowSizesGrace
		if replan {
			// The metadata does not show the end of a local move, so a plan with older sizes would have it again.
			wanted.MaxAge = min(wanted.MaxAge, max(c.Now.Sub(b.local.lastEnd).Abs(), time.Millisecond))
		}
		v = c.Scan(s, collector.Sizes(wanted))
	}
	v.MovedLately = mayStillTakeSpace(b.movedAt, c.Now)
	v.LocalFailures = b.local.recentFailures(c.Now)
	b.scan = v
	b.diskOwners = diskOwners(c.Image, s)

	b.automatic = policies.Plan(c, s, v, &b.policies.Setbacks)

	earlierTotals := b.plannedState.Planned
	sizesHaveArrived := v.GoesBySizes(s) && !b.plan.Sized
	if replan || sizesHaveArrived {
		b.replan(c, s)
	}

	b.blocked = c.BlockedPartitions(v, b.plan)
	for _, blocked := range b.plan.Blocked {
		t, _ := c.Partition(blocked.PartitionKey)
		if t != nil {
			v.BlockedTopics[t.ID] = true
		}
	}
	nameBlockers(c, s, &b.blocked, b.automatic)

	// A plan that waits has no tasks, which does not mean that they are done.
	earlier := b.workLeft
	if earlierTotals != s.Planned {
		progress := progressOf(s, b.report.Load())
		earlier = stored.Work{Moves: progress.MovesLeft, Bytes: progress.BytesLeft}
	}
	b.workLeft = workLeft(c, s, v.Sizes, b.plan, b.automatic)
	if b.plan.WaitReason != "" || b.automatic.WaitReason != "" {
		b.workLeft.Moves = max(b.workLeft.Moves, earlier.Moves)
		b.workLeft.Bytes = max(b.workLeft.Bytes, earlier.Bytes)
	}
}

// nameBlockers adds the partitions that a repair cannot move to a list.
func nameBlockers(c *Cluster, s goals.State, list *report.NamedPartitions, automatic policies.Work) {
	for _, obstacle := range automatic.Blockers {
		t, p := c.Partition(obstacle.PartitionKey)
		if move, _ := workplan.BegunMove(s, obstacle.PartitionKey, p); move.Automatic && c.MayHaveSecondCopy(t, p, move) {
			continue // Its stranded move names the partition, with this reason.
		}
		workplan.AddNamed(list, t, obstacle.ID, obstacle.ReasonNaming(t.Name, s))
	}
}

// replan replaces the plan with one for the latest scan.
func (b *Balancer) replan(c *Cluster, s goals.State) {
	b.plan = c.Plan(s, b.scan)
	b.plannedState = s
	b.plannedBrokers = c.Brokers(s)
	b.workedSincePlan = false
	b.plannedTasks = slices.Clone(withAutomatic(b.plan, b.automatic).AllTasks())
}

// workLeft returns the moves and bytes that remain of a plan, and of the work of the policies.
func workLeft(c *Cluster, s goals.State, sizes *brokerinfo.Sizes, work workplan.Plan, automatic policies.Work) (left stored.Work) {
	all := withAutomatic(work, automatic)
	moves, bytes := c.CopiesLeft(s, sizes, all.AllTasks())
	localMoves, localBytes := c.LocalCopiesLeft(s, sizes, all.Local)
	later := copiesAfterMoves(c, s, sizes, all)
	left.Moves, left.Bytes = moves+localMoves+later.Moves, bytes+localBytes+later.Bytes

	// There is no task for a blocked partition, but it is not done either.
	addBlocked := func(at image.PartitionKey) {
		_, p := c.Partition(at)
		if p != nil && !p.Reassigning() {
			left.Moves++
			left.Bytes += sizes.CopySize(at)
		}
	}
	for _, blocked := range work.Blocked {
		addBlocked(blocked.PartitionKey)
	}
	for _, obstacle := range automatic.Blockers {
		addBlocked(obstacle.PartitionKey)
	}
	return left
}

// copiesAfterMoves returns the copies that moving partitions need for a drain or a factor once their moves have ended, unless a task
// has them. A plan leaves such partitions alone, so those copies would pass for done.
func copiesAfterMoves(c *Cluster, s goals.State, sizes *brokerinfo.Sizes, work workplan.Plan) (later stored.Work) {
	unplanned := maps.Clone(s.Moves)
	for _, task := range work.AllTasks() {
		delete(unplanned, task.PartitionKey)
	}

	for at, move := range unplanned {
		t, p := c.Partition(at)
		if p == nil || !p.HasReplica(move.Add) || !c.IsWanted(s, t, move) {
			continue
		}
		target := move.Target(p)
		staying := slices.DeleteFunc(slices.Clone(target), func(broker int32) bool { return s.Drain[broker] })
		copies := max(cmp.Or(s.Factors[at.Topic], len(target))-len(staying), 0)
		later.Moves += copies
		later.Bytes += int64(copies) * sizes.CopySize(at)
	}
	return later
}
