package balance

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/goals"
	"yakt/controller/internal/planner"
	"yakt/controller/plan"
	"yakt/controller/query"
	"yakt/records"
)

// Balancer works on the goals for one term of the active controller.
// Calls of Round and Watch must not overlap; any goroutine may call the other methods.
//
// It never assumes that a step was written. Each round reads from the image how far a task is.
type Balancer struct {
	state    goals.State      // that the plan is for
	brokers  []planner.Broker // the same
	plan     workPlan
	goal     []query.BrokerLoad // after the plan; nil without one
	survey   *survey
	surveyed time.Time
	blocked  query.NamedPartitions // by the plan
	left     goals.Work
	idle     bool // the latest round had no task that could start or was waiting for its turn
	worked   bool // since the plan was made, so only another plan can show that the goals are reached
	watches  map[replica]*watch

	checker    checker
	objected   time.Time // when a check has last found a handover that has to wait
	objections map[goals.Partition]*handover

	changes changes
	report  atomic.Pointer[report]

	disks   disks
	vigil   vigil
	intents atomic.Pointer[[]query.Intent]
}

// New returns the balancer for a term that begins with an image. lagTime is the brokers' replica.lag.time.max.ms.
func New(img *image.Image, now time.Time, lagTime time.Duration) *Balancer {
	return &Balancer{
		changes: changes{wait: min(lagTime, 24*time.Hour) * 3 / 2, began: now, turned: now, inherited: img},
		vigil:   vigil{relieved: now},
	}
}

// report is the result of the latest round.
type report struct {
	state    goals.State
	progress query.Progress
	loads    []query.BrokerLoad
}

// interval is the time between two surveys. It grows with the cluster, as their cost does.
func interval(img *image.Image) time.Duration {
	return time.Second + time.Duration(img.NumPartitions())*50*time.Microsecond
}

// sizesAge is the age up to which the sizes are used again, in intervals.
const sizesAge = 3

// Round returns the next step, or nil if there is nothing to write. look returns the present cluster.
func (b *Balancer) Round(look func() Cluster, collector *Collector) *goals.Step {
	c := look()
	if c.Accounts == nil {
		return nil
	}
	s := goals.Read(c.Image)
	changed := b.survey == nil || !s.SameGoals(b.state) || !slices.Equal(c.brokers(s), b.brokers)
	finished := b.idle && b.worked && len(s.Moves) == 0
	if changed || finished || c.Now.Sub(b.surveyed).Abs() >= interval(c.Image) {
		b.refresh(&c, s, collector, changed || b.idle)
		if c = look(); c.Accounts == nil { // planning may take seconds
			return nil
		}
		b.surveyed = c.Now
	}
	r := newRound(b, &c, s)
	r.superviseMoves()
	if !r.paused {
		r.startTasks()
	}
	r.moveLeaders()
	b.checker.collector, b.checker.changes = collector, &b.changes
	r.writeHandovers()
	r.endGoals()
	b.idle = r.others[proceeds] == 0
	b.worked = b.worked || len(r.step.Changes) > 0 || len(s.Moves) > 0
	b.report.Store(&report{state: s, progress: r.summary(), loads: b.goal})
	if len(r.step.Changes) == 0 && len(plan.Balance(&plan.View{Image: c.Image}, r.step).Records) == 0 {
		return nil
	}
	return &r.step
}

// refresh looks at all partitions again, and may replace the plan.
func (b *Balancer) refresh(c *Cluster, s goals.State, collector *Collector, replan bool) {
	v := c.survey(s, new(sizes))
	if v.needsPlan(s) || len(s.Moves) > 0 {
		v = c.survey(s, collector.get(c, sizesAge*interval(c.Image), replan))
	}
	b.survey = v
	if replan || v.goesBySizes(s) && !b.plan.sized {
		b.state, b.brokers, b.plan, b.worked, b.goal = s, c.brokers(s), c.plan(s, v), false, nil
		if len(b.plan.tasks)+len(v.misled)+len(s.Moves) > 0 {
			b.goal, _ = c.loads(s, v.sizes, b.plan.tasks)
		}
	}
	b.blocked, b.left = c.blockedPartitions(v, b.plan), goals.Work{}
	c.eachCopy(s, v.sizes, b.plan.tasks, func(_, _ int32, bytes int64) {
		b.left.Moves, b.left.Bytes = b.left.Moves+1, b.left.Bytes+bytes
	})
	for _, at := range b.plan.blocked { // the plan has no task for these, but they are not done
		if _, p := c.partition(at.Partition); p != nil && !p.Reassigning() {
			b.left.Moves, b.left.Bytes = b.left.Moves+1, b.left.Bytes+v.sizes.of(at.Partition)
		}
	}
}

// endGoals removes the goals that are reached, or whose subject is gone.
func (r *round) endGoals() {
	b, s := r.balancer, &r.step.After
	maps.DeleteFunc(s.Return, func(id int32, _ bool) bool { return !b.survey.returning[id] })
	if r.paused || b.worked || len(r.step.Changes) > 0 {
		return
	}
	gone := func(id int32, _ bool) bool {
		_, registered := r.Image.Broker(id)
		return !registered && !b.survey.holding[id]
	}
	maps.DeleteFunc(s.Drain, gone)
	maps.DeleteFunc(s.Demote, gone)
	r.endReliefs()
	open := maps.Clone(b.survey.unsolved)
	for _, t := range b.plan.tasks {
		open[t.Topic] = true
	}
	for at := range r.state.Moves {
		open[at.Topic] = true
	}
	maps.DeleteFunc(s.Factors, func(topic records.UUID, _ int) bool { return !open[topic] })
	if s.Rebalance && b.plan.waits == "" && len(b.plan.tasks)+len(r.state.Moves) == 0 {
		reason, unfinished := r.doubtsPlan()
		s.Rebalance, r.progress.Reason = unfinished, cmp.Or(reason, r.progress.Reason)
	}
}

// doubtsPlan reports whether an empty plan fails to show that the cluster is even. A plan by counts does
// not show it, if the operator has asked for even bytes. Nor does a plan that cannot move all partitions.
func (r *round) doubtsPlan() (reason string, doubts bool) {
	switch v := r.balancer.survey; {
	case r.state.Planned.Sized && !v.sizes.complete():
		return noSizes(v.sizes), true
	case slices.ContainsFunc(r.balancer.plan.blocked, func(b impossible) bool { return b.reason == planner.NoRoom }):
		return "", true
	case v.foreign > 0:
		return "The rebalance ends when the reassignments of others have ended.", true
	}
	return "", false
}

func noSizes(sz *sizes) string {
	return fmt.Sprintf("The goals were set with sizes, but %s. To go on by counts, run `yakt goals --resume`.",
		sz.problem())
}

// summary returns the progress after a round.
func (r *round) summary() query.Progress {
	b, p := r.balancer, r.progress
	p.MovesLeft, p.BytesLeft, p.Sized = b.left.Moves, b.left.Bytes, b.survey.sizes.complete()
	if p.Reason = cmp.Or(p.Reason, b.plan.waits); p.Reason == "" && len(b.plan.tasks) > 0 {
		p.Reason = strings.Join(b.plan.warnings, " ") // a plan after a failure may differ from the preview
	}
	switch {
	case len(r.step.Changes) > 0 || r.moves[proceeds] > 0:
		p.State = query.GoalsMoving
	case r.moves[blocked] > 0 && r.moves[blocked] == max(len(r.state.Moves), len(r.step.After.Moves)) && len(r.handovers) == 0:
		p.State = query.GoalsBlocked // tasks that wait for a slot wait for these
	case r.others[proceeds] > 0 || r.state.Throttling() && r.moves[blocked] == 0:
		p.State = query.GoalsMoving
	case len(r.handovers) > 0:
		p.State = query.GoalsBlocked
	case b.worked || !r.step.After.SameGoals(r.state) || r.others[unheard]+r.moves[unheard] > 0:
		p.State = query.GoalsPlanning
	case p.Blocked.Count > 0 || p.Reason != "":
		p.State = query.GoalsBlocked
	case b.survey.needsPlan(r.state) || len(b.survey.misled)+len(r.state.Moves) > 0:
		p.State = query.GoalsPlanning
	default:
		p.State = query.GoalsReached
	}
	return p
}

func absentNote(broker int32) string {
	return fmt.Sprintf("Evening out waits for broker %d, which does not serve; start it, or run `yakt drain %[1]d`.",
		broker)
}

// Progress says how far the goals of an image are.
func (b *Balancer) Progress(img *image.Image) *query.Progress {
	s := goals.Read(img)
	p := query.Progress{State: query.GoalsPlanning, MovesLeft: s.Planned.Moves, BytesLeft: s.Planned.Bytes}
	switch r := b.report.Load(); {
	case !s.HasGoal() && !s.Throttling() && len(s.Return) == 0:
		p.State = query.GoalsReached
	case r != nil && r.state.SameGoals(s):
		p = r.progress
	case r != nil && r.state.Planned == s.Planned: // a pause or another rate leaves the work as it is
		p.MovesLeft, p.BytesLeft, p.Sized = r.progress.MovesLeft, r.progress.BytesLeft, r.progress.Sized
		p.Running = r.progress.Running
	}
	switch {
	case s.Paused(img) && s.Continued(img):
		p.State, p.Reason = query.GoalsPaused, "The goals are from before a restore, a recovery or a migration. "+
			"If they still hold, run `yakt goals --resume`; otherwise undo them."
	case s.Paused(img):
		p.State, p.Reason = query.GoalsPaused, "An operator has paused the goals; continue with `yakt goals --resume`."
	}
	p.Goals, p.Rate = query.Goals(img), s.BytesPerSecond()
	p.Moves, p.Bytes = max(s.Planned.Moves, p.MovesLeft), max(s.Planned.Bytes, p.BytesLeft)
	p.Running = append([]query.RunningMove{}, p.Running...)
	p.Blocked.First = append([]query.NamedPartition{}, p.Blocked.First...)
	return &p
}

// Loads returns what each broker holds now, and once the goals are reached.
func (b *Balancer) Loads(c Cluster, collector *Collector) []query.BrokerLoad {
	s := goals.Read(c.Image)
	loads, _ := c.loads(s, collector.get(&c, 10*sizesAge*interval(c.Image), false), nil)
	if r := b.report.Load(); r != nil && s.HasGoal() && r.state.Planned == s.Planned {
		for _, planned := range r.loads {
			same := func(l query.BrokerLoad) bool { return l.Broker == planned.Broker }
			if i := slices.IndexFunc(loads, same); i >= 0 {
				loads[i].Goal = planned.Goal
			}
		}
	}
	return loads
}
