package balance

// This file has the state of one round of the balancer. A round looks at each stored move, each task of the plan and
// each partition with a wrong leader, and collects what they do next in one step for the writer. It also counts how
// they fare, from which the progress follows.

import (
	"cmp"
	"maps"
	"slices"

	"yakt/controller/image"
	"yakt/controller/internal/balance/policies"
	"yakt/controller/internal/balance/workplan"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/internal/elections"
	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
	"yakt/controller/report"
)

const (
	// slotsPerBroker limits the moves that a broker sends at a time, and separately those that it receives.
	slotsPerBroker = 10
	// largeMoveSlots is what an ordinary move takes, so a broker sends two and receives two at a time.
	largeMoveSlots = 5
	// smallMoveSlots is what a move takes that copies for less than a second. Starting it takes longer than that.
	smallMoveSlots = 1

	// maxChanges limits the changes of one round, because each new leader interrupts producers.
	maxChanges = 200
	// maxMoves limits the moves of the whole cluster, because the writer reads them all in each step.
	maxMoves = 200
)

const flappingReason = "The partition's ISR keeps changing, so that wait does not end; " +
	"stop the broker that keeps leaving and rejoining it, which `yakt events --type partitions` shows."

// partition is a partition as an image has it, with its id and its topic.
type partition struct {
	*image.Partition
	at    image.PartitionKey
	topic *image.Topic
}

// status is how a move, a task or an election fares in a round. The state of the goals follows from these.
type status int8

const (
	// done means that nothing is left of it.
	done status = iota
	// proceeding means that it copies, makes a step, or waits for something that comes by itself.
	proceeding
	// awaitingBroker means that it waits until a broker has shown that it serves, as after a failover.
	awaitingBroker
	// blocked means that it waits for an operator, or for a broker's return.
	blocked
	numStatuses
)

// statusCounts says how many moves, tasks or elections have each status.
type statusCounts [numStatuses]int

// outcome is a status with its reason, if people should see one for the partition.
type outcome struct {
	status status
	reason string
}

// round is the work on one step.
type round struct {
	balancer *Balancer
	cluster  *Cluster
	// state is the stored state on which the round decides.
	state goals.State
	// paused says that the goals wait for an operator. Running moves finish, but no new one starts.
	paused bool
	// scan is the balancer's latest scan, and sizes has its sizes. Both may be some rounds old.
	scan  *workplan.Scan
	sizes *brokerinfo.Sizes

	// step is the result. Its After begins without moves, and each move that goes on is added again. The writer
	// removes the throttles of the others.
	step goals.Step
	// progress collects the running moves and the reasons that operators see.
	progress report.Progress
	// changed has the partitions that have a change or a handover in this round. Each may have only one.
	changed map[image.PartitionKey]bool
	// hasHandovers says that the round has requested a handover, whether or not that has passed. checkHandovers sets it.
	hasHandovers bool

	// announced has the stored moves that have not started. One is dropped unless a task starts it in this round.
	announced map[image.PartitionKey]stored.Move
	// allSlots counts the slots of all moves, and automaticSlots those of the automatic moves that are not stuck. An
	// automatic move waits only for the latter, so that neither an operator's goal nor a stuck move holds it up.
	allSlots, automaticSlots slotCounts
	// stuckRoutes has the brokers between which an automatic move is stuck. No further one starts there.
	stuckRoutes map[route]bool
	// failedTargets has the brokers to which a move has lately failed.
	failedTargets map[int32]bool
	// stuck becomes Balancer.stuck.
	stuck map[int32]string
	// policyWaits remembers the answers of policies.WhyMoveWaits, by the broker that would lose a replica.
	policyWaits map[int32]policyWait
	// whyNoTopicGrows remembers the answer of Cluster.WhyNoTopicGrows. It is nil until a move needs it.
	whyNoTopicGrows *string

	// moveCounts counts the stored moves.
	moveCounts statusCounts
	// taskCounts counts the tasks without a running move, and the elections.
	taskCounts statusCounts
	// automaticProceeding says how many of the tasks that proceed are those of policies.
	automaticProceeding int
	// copyIsBlocked becomes Balancer.copyWasBlocked.
	copyIsBlocked bool
}

// slotCounts counts the slots that each broker has in use.
type slotCounts struct{ sending, receiving map[int32]int }

func newSlotCounts() slotCounts {
	return slotCounts{sending: map[int32]int{}, receiving: map[int32]int{}}
}

// take counts the slots of a move from a leader to a target.
func (s slotCounts) take(leader, target int32, slots int) {
	s.sending[leader] += slots
	s.receiving[target] += slots
}

// haveFree reports whether both brokers of such a move have its slots free.
func (s slotCounts) haveFree(leader, target int32, slots int) bool {
	return s.sending[leader]+slots <= slotsPerBroker && s.receiving[target]+slots <= slotsPerBroker
}

func newRound(b *Balancer, c *Cluster, s goals.State) *round {
	// The round removes goals from After, which must not change Before.
	after := s
	after.Drain = maps.Clone(s.Drain)
	after.Demote = maps.Clone(s.Demote)
	after.Return = maps.Clone(s.Return)
	after.Factors = maps.Clone(s.Factors)
	after.Relieve = maps.Clone(s.Relieve)
	after.Relieved = maps.Clone(s.Relieved)
	after.DiskDrains = maps.Clone(s.DiskDrains)
	after.Moves = map[image.PartitionKey]stored.Move{}
	after.LocalMoves = nil
	after.Cordons = nil

	blockedByPlan := report.NamedPartitions{Count: b.blocked.Count, First: slices.Clone(b.blocked.First)}
	return &round{
		balancer:       b,
		cluster:        c,
		state:          s,
		paused:         s.Paused(c.Image),
		scan:           b.scan,
		sizes:          b.scan.Sizes,
		step:           goals.Step{Before: s, After: after},
		progress:       report.Progress{Blocked: blockedByPlan},
		changed:        map[image.PartitionKey]bool{},
		announced:      map[image.PartitionKey]stored.Move{},
		failedTargets:  b.policies.Setbacks.FailedTargets(),
		allSlots:       newSlotCounts(),
		automaticSlots: newSlotCounts(),
	}
}

// lookUp returns a partition as the image of the round has it, unless it is gone.
func (r *round) lookUp(at image.PartitionKey) (_ partition, exists bool) {
	t, p := r.cluster.Partition(at)
	return partition{Partition: p, at: at, topic: t}, p != nil
}

// isFull reports whether the round can take no further change.
func (r *round) isFull() bool {
	return len(r.step.Changes)+r.balancer.handovers.NumQuick() >= maxChanges
}

// slotsFor returns the slots that the move of some bytes takes. Without sizes, each move counts as large.
func slotsFor(s goals.State, sizes *brokerinfo.Sizes, bytes int64) int {
	if sizes.Complete() && bytes < s.BytesPerSecond() {
		return smallMoveSlots
	}
	return largeMoveSlots
}

// slotsOf returns the slots that a move of a partition takes.
func (r *round) slotsOf(p partition) int { return slotsFor(r.state, r.sizes, r.sizes.CopySize(p.at)) }

// count counts the outcome for a partition. If that is blocked for a reason, the progress also names it.
func (r *round) count(counts *statusCounts, p partition, o outcome) {
	counts[o.status]++
	if o.status != blocked || o.reason == "" {
		return
	}

	workplan.AddNamed(&r.progress.Blocked, p.topic, p.at.ID, policies.NameTopic(o.reason, p.topic.Name))
	if m, moving := r.step.After.Moves[p.at]; moving {
		r.recordHeldUpPolicies(p, m, o.reason)
	}
}

// showRunning adds a move to those that the progress lists. problem says why it is slow or waits, and may be empty.
func (r *round) showRunning(p partition, m stored.Move, problem string) {
	r.progress.Running = append(r.progress.Running, report.RunningMove{
		Topic:     p.topic.Name,
		Partition: p.at.ID,
		From:      m.Remove,
		To:        m.Add,
		Bytes:     r.sizes.CopySize(p.at),
		Copied:    r.sizes.Copied(p.at, m.Add),
		Problem:   problem,
	})
}

// checkHandovers adds those handovers to the step for which there is evidence, and shows why the others wait.
func (r *round) checkHandovers(collector *brokerinfo.Collector) {
	b := r.balancer

	// While a handover waits, the brokers are not asked in each round. In the rounds between, only a handover that needs
	// no evidence passes.
	checksNow := hasPassed(elections.RecheckInterval, b.lastWaitingCheck, r.cluster.Now)
	var handovers []*elections.Handover
	if checksNow {
		handovers = b.handovers.Check(&r.cluster.Cluster, collector)
	} else {
		handovers = b.handovers.SkipCheck()
	}
	r.hasHandovers = len(handovers) > 0

	for _, h := range handovers {
		hasRoom := !h.Slow || len(r.step.Changes) < maxChanges
		if h.MayBeWritten() && hasRoom {
			r.step.Changes = append(r.step.Changes, h.Change)
			b.recordFallback(h)
			b.handovers.Finish(h.Key())
			continue
		}

		if checksNow && !h.Slow {
			b.lastWaitingCheck = r.cluster.Now
		}
		if h.Reason != "" {
			r.showWaitingHandover(h)
		}
	}
}

// showWaitingHandover shows why a handover waits. If that wait does not seem to end, it counts as blocked and no longer as
// proceeding.
func (r *round) showWaitingHandover(h *elections.Handover) {
	p, _ := r.lookUp(h.Key())
	counts := &r.taskCounts
	if m, stored := r.step.After.Moves[p.at]; stored {
		counts = &r.moveCounts
		r.showRunning(p, m, h.Reason)
	}

	// The waits for a steady ISR and for a slow broker end by themselves, unless the ISR keeps changing.
	endsByItself := h.AwaitsSteadyISR() || (h.State == elections.Comparing && h.ResponseTime > 0)
	switch {
	case endsByItself && h.Flapping:
		counts[proceeding]--
		r.count(counts, p, outcome{status: blocked, reason: h.Reason + " " + flappingReason})
	case endsByItself:
		r.progress.Reason = cmp.Or(r.progress.Reason, "Some partitions keep their leaders and old replicas for now. "+h.Reason)
	case r.cluster.Now.Sub(h.WaitingSince) > elections.HandoverTimeout:
		counts[proceeding]--
		r.count(counts, p, outcome{status: blocked, reason: h.Reason})
	}
}
