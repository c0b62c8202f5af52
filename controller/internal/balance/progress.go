package balance

// This file tells operators how far the goals are, for `yakt goals` and its --wait. Each round leaves a report. Since the
// goals may have changed after that round, a reader uses only as much of the report as still applies. So goals that no
// round has seen never count as reached.

import (
	"cmp"
	"strings"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/balance/workplan"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
	"yakt/controller/report"
)

// loadsAgeFactor says how many times as old as for a scan the sizes may be that Loads shows.
const loadsAgeFactor = 10

// roundReport is the result of a round. It is immutable.
type roundReport struct {
	// state is the stored state on which the round has decided.
	state    goals.State
	progress report.Progress
	// plannedTasks has the tasks of the plan, including those that are done.
	plannedTasks []workplan.Task
	// movedAt is when this round or an earlier one last saw a move.
	movedAt time.Time
	// diskOwners is that of the balancer.
	diskOwners map[int32]diskOwner
}

// finalProgress returns the progress at the end of a round.
func (r *round) finalProgress() report.Progress {
	b := r.balancer
	progress := r.progress
	progress.MovesLeft = b.workLeft.Moves
	progress.BytesLeft = b.workLeft.Bytes
	progress.Sized = r.sizes.Complete()
	progress.BySteadyISR = len(b.bySteadyISR)

	if progress.Reason == "" {
		progress.Reason = cmp.Or(b.plan.WaitReason, b.automatic.WaitReason)
	}
	// A plan after a failure may differ from the preview, so the operator may not have seen its warnings.
	if progress.Reason == "" && len(b.plan.Tasks) > 0 {
		progress.Reason = strings.Join(b.plan.RackWarnings, " ")
	}

	hasBlocker := progress.Blocked.Count > 0 || progress.Reason != ""
	progress.State = r.goalState(hasBlocker)
	return progress
}

// goalState sums up a round in one state. hasBlocker says that the progress names a blocked partition or has a reason.
// The first case that applies decides.
func (r *round) goalState(hasBlocker bool) report.GoalState {
	moves := r.moveCounts
	tasks := r.taskCounts
	storedMoves := max(r.state.NumMoves(), r.step.After.NumMoves())
	allMovesAreBlocked := moves[blocked] > 0 && moves[blocked] == storedMoves
	cleansUp := r.state.Throttling() && moves[blocked] == 0
	awaitsBrokers := tasks[awaitingBroker]+moves[awaitingBroker] > 0

	switch {
	case len(r.step.Changes) > 0 || moves[proceeding] > 0:
		return report.GoalsMoving
	case allMovesAreBlocked && !r.hasHandovers:
		// Tasks that wait for a slot count as proceeding, but they wait for these moves.
		return report.GoalsBlocked
	case tasks[proceeding] > 0 || cleansUp:
		return report.GoalsMoving
	case r.hasHandovers:
		// None of them counts as proceeding any more, so all have waited for too long.
		return report.GoalsBlocked
	case r.balancer.workedSincePlan || awaitsBrokers || !r.step.After.SameGoals(r.state):
		// Only a later round can tell what is left.
		return report.GoalsPlanning
	case hasBlocker:
		return report.GoalsBlocked
	case r.scan.NeedsPlan(r.state) || len(r.scan.WrongLeader)+r.state.NumMoves() > 0:
		return report.GoalsPlanning
	default:
		return report.GoalsReached
	}
}

// Progress says how far the goals of an image are.
func (b *Balancer) Progress(img *image.Image) *report.Progress {
	s := goals.Read(img)
	last := b.report.Load()
	progress := progressOf(s, last)

	// The report outlasts the drain of a disk, because no round follows the last goal.
	if progress.State == report.GoalsReached && len(s.DiskDrains) > 0 && last != nil && last.mayMissNewReplica(img) {
		progress.State = report.GoalsPlanning
	}

	if s.Paused(img) {
		progress.State = report.GoalsPaused
		progress.Reason = "An operator has paused the goals; continue with `yakt goals --resume`."
		if s.Continued(img) {
			progress.Reason = "The goals are paused, because they were set before a restore, a recovery or a migration. " +
				"If they still apply, run `yakt goals --resume`; otherwise undo them."
		}
	}

	progress.Goals = report.Goals(img)
	progress.Rate = s.BytesPerSecond()

	// More may be left than the preview had, but the totals are never below what is left.
	progress.Moves = max(s.Planned.Moves, progress.MovesLeft)
	progress.Bytes = max(s.Planned.Bytes, progress.BytesLeft)

	// The caller gets lists of its own, which are never nil.
	progress.Running = append([]report.RunningMove{}, progress.Running...)
	progress.Blocked.First = append([]report.NamedPartition{}, progress.Blocked.First...)
	return &progress
}

// progressOf returns as much of the latest report as applies to a state. The report may be nil.
func progressOf(s goals.State, last *roundReport) report.Progress {
	progress := report.Progress{State: report.GoalsPlanning, MovesLeft: s.Planned.Moves, BytesLeft: s.Planned.Bytes}
	nothingIsStored := !s.HasGoal() && !s.Throttling() && len(s.Return)+len(s.Cordons) == 0

	switch {
	case nothingIsStored:
		progress.State = report.GoalsReached
	case last == nil:
		// No round has ended in this term.
	case last.state.SameGoals(s):
		progress = last.progress
	case last.state.Planned == s.Planned:
		// A pause or another rate leaves the work as it is.
		progress.MovesLeft = last.progress.MovesLeft
		progress.BytesLeft = last.progress.BytesLeft
		progress.Sized = last.progress.Sized
		progress.Running = last.progress.Running
	default:
		// The totals of changed goals include what was done before the change.
		done := workDone(last.state, last.progress)
		progress.MovesLeft = max(s.Planned.Moves-done.Moves, 0)
		progress.BytesLeft = max(s.Planned.Bytes-done.Bytes, 0)
	}

	// This must outlast goals that end by themselves, or the command that waits for them would miss it.
	if last != nil && (nothingIsStored || last.state.Planned.Offset == s.Planned.Offset) {
		progress.BySteadyISR = last.progress.BySteadyISR
	}
	return progress
}

// workDone returns the finished part of a state's work, which still counts as progress after a change of the goals. Once nothing
// is left, the next goal counts from zero.
func workDone(s goals.State, progress report.Progress) stored.Work {
	if progress.MovesLeft == 0 {
		return stored.Work{}
	}
	return stored.Work{Moves: max(s.Planned.Moves-progress.MovesLeft, 0), Bytes: max(s.Planned.Bytes-progress.BytesLeft, 0)}
}

// Loads returns what each broker holds now, and once the goals are reached. It does not wait for the brokers' sizes.
func (b *Balancer) Loads(c Cluster, collector *brokerinfo.Collector) []report.BrokerLoad {
	s := goals.Read(c.Image)
	maxAge := loadsAgeFactor * workplan.SizesInterval(c.Image)
	sizes := collector.Sizes(c.SizesQuery(maxAge, false))

	// The balancer's plan applies if it is for the same preview. It may be older than the sizes, so they are added up here.
	var tasks []workplan.Task
	if report := b.report.Load(); report != nil && s.HasGoal() && report.state.Planned == s.Planned {
		tasks = report.plannedTasks
	}
	return c.Loads(s, sizes, tasks)
}
