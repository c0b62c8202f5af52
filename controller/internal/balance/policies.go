package balance

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/goals"
	"yakt/controller/internal/planner"
	"yakt/controller/query"
)

// A policy moves nothing itself. It stores a goal as an operator would, after the same preview, and removes
// it when its cause is gone. Each of its moves starts only while restraint has no objection.

// WatchInterval is the time between two calls of Watch.
const WatchInterval = time.Second

// vigil is what the policies have seen in this term.
type vigil struct {
	looked   time.Time
	dead     death
	relieved time.Time           // when a relief has last run, or this term began
	replicas map[int32]int       // of each broker
	shrank   map[int32]time.Time // when that number has last fallen
	// A preview costs as much as a plan, so its result is kept for a while.
	previewed time.Time
	previews  map[subject]query.Intent
	policies  goals.Policies // of those previews
}

// subject is a dead broker, or a log directory.
type subject struct {
	broker int32
	path   string
}

// death is the time for which one process of a broker was seen dead, while no other broker with replicas was.
type death struct {
	broker int32
	epoch  int64
	seen   time.Duration
}

// Watch asks the brokers about their disks, and returns the step with which a policy sets or removes a goal, or
// nil. It must not overlap with Round.
func (b *Balancer) Watch(c Cluster, collector *Collector) *goals.Step {
	if c.Accounts == nil {
		return nil
	}
	before := goals.Read(c.Image)
	b.disks.look(&c, collector, before.Policies.Threshold())
	if !before.Policies.Automatic() && len(before.Repair)+len(before.Relieve)+len(before.Relieved) == 0 {
		b.vigil = vigil{relieved: b.vigil.relieved}
		b.intents.Store(nil)
		return nil
	}
	w := watching{Cluster: &c, vigil: &b.vigil, collector: collector, state: goals.Read(c.Image)}
	w.disks, _ = b.disks.report(before.Policies.Threshold())
	if c.Now.Sub(w.previewed).Abs() >= 5*time.Second+sizesAge*interval(c.Image) || w.policies != before.Policies {
		w.previews, w.previewed, w.policies = nil, c.Now, before.Policies
	}
	w.endAutomaticGoals()
	w.considerRepair()
	w.considerRelief()
	w.looked = c.Now
	b.intents.Store(&w.intents)
	if w.state.SameGoals(before) {
		return nil
	}
	return &goals.Step{Before: before, After: w.state}
}

// Watched returns what Watch has seen. outdated is Cluster.Outdated.
func (b *Balancer) Watched(img *image.Image, outdated []int32) *query.Watch {
	w := &query.Watch{Threshold: goals.ReadPolicies(img).Threshold()}
	w.Disks, w.Unchecked = b.disks.report(w.Threshold)
	if intents := b.intents.Load(); intents != nil {
		w.Intents = *intents
	}
	if len(outdated) > 0 && goals.HasPolicies(img) {
		w.Outdated = outdated
	}
	return w
}

// watching is one call of Watch.
type watching struct {
	*Cluster
	*vigil
	collector *Collector
	disks     []query.Disk
	state     goals.State // as it is to be
	intents   []query.Intent
}

// isDead reports whether a broker is fenced and sends no heartbeats, or has been unregistered.
func (c *Cluster) isDead(broker int32) bool {
	account, registered := c.Accounts[broker]
	return !registered || account.Condition == query.Fenced
}

// endAutomaticGoals removes the goals whose policy is off, whose cause is gone, or that an operator's goal replaces.
func (w *watching) endAutomaticGoals() {
	s := &w.state
	for id := range s.Repair {
		if s.Policies[goals.RepairAfter] == 0 || !w.isDead(id) {
			delete(s.Drain, id)
			delete(s.Repair, id)
		}
	}
	settled := func(id int32, r goals.Relief, margin int) bool {
		_, registered := w.Image.Broker(id)
		below := func(d query.Disk) bool {
			return d.Broker == id && d.Path == r.Dir && d.Percent < int(s.Policies[goals.RelieveAbove])-margin
		}
		return !registered || s.Policies[goals.RelieveAbove] == 0 || slices.ContainsFunc(w.disks, below)
	}
	for id, r := range s.Relieve {
		replicas, _ := w.Image.NumReplicas(id)
		margin := goals.ReliefMargin
		if len(s.Moves) > 0 { // a dip of retention must not take a move back
			margin *= 4
		}
		if w.relieved = w.Now; settled(id, r, margin) || replicas == 0 || s.Rebalance || s.Drain[id] {
			s.EndRelief(id)
		}
	}
	maps.DeleteFunc(s.Relieved, func(id int32, r goals.Relief) bool { return settled(id, r, goals.ReliefMargin/2) })
}

// restraint says why no automatic move may start now, or "". repairs is the broker that may be down, or None.
// v may be nil, and then brokers that are no longer registered go unnoticed.
func (c *Cluster) restraint(s goals.State, repairs int32, v *survey) string {
	switch held := s.Policies.HoldLeft(c.Now); {
	case s.PoliciesPaused(c.Image):
		return "Automatic moves wait for `yakt goals --resume`, as after a pause, a restore or a migration."
	case held > 0:
		return fmt.Sprintf("An operator holds automatic moves off for another %s; `yakt policy hold off` ends that.",
			query.Roughly(int64(held/time.Second)))
	case len(c.Outdated) > 0:
		return outdatedNote(c.Outdated[0])
	case c.AbsentVoters > 1:
		return fmt.Sprintf("Automatic moves wait while %d voters do not follow the active controller.", c.AbsentVoters)
	case v != nil && len(without(v.strays, repairs)) > 0:
		return fmt.Sprintf("Automatic moves wait while broker %d has replicas but is not registered; run `yakt drain %[1]d`.",
			without(v.strays, repairs)[0])
	}
	for b := range c.Image.Brokers() {
		if replicas, _ := c.Image.NumReplicas(b.ID); replicas > 0 && b.ID != repairs && !c.serves(b.ID) {
			return fmt.Sprintf("Automatic moves wait while broker %d has replicas and does not serve; "+
				"start it, or move or delete its partitions.", b.ID)
		}
	}
	if v != nil && !v.sizes.complete() {
		return fmt.Sprintf("Automatic moves need to know the disks, but %s.", v.sizes.problem())
	}
	return ""
}

// considerRepair counts the time of a death, and then drains the broker.
func (w *watching) considerRepair() {
	var fenced []death
	for b := range w.Image.Brokers() {
		if replicas, _ := w.Image.NumReplicas(b.ID); replicas > 0 && b.Fenced {
			fenced = append(fenced, death{broker: b.ID, epoch: b.Epoch})
		}
	}
	s, was := w.state, w.dead
	w.dead = death{broker: goals.None}
	for _, d := range fenced {
		if s.Policies[goals.RepairAfter] == 0 || s.Drain[d.broker] || !w.isDead(d.broker) {
			continue
		}
		if len(fenced) == 1 {
			if w.dead = d; was.broker == d.broker && was.epoch == d.epoch && !w.looked.IsZero() {
				// Neither a stall of this process nor a jump of its clock is time in which it has seen anything.
				w.dead.seen = was.seen + min(max(w.Now.Sub(w.looked), 0), 3*WatchInterval)
			}
		}
		left := time.Duration(s.Policies[goals.RepairAfter])*time.Millisecond - w.dead.seen
		intent := query.Intent{Policy: goals.RepairAfter.String(), Broker: d.broker}
		switch reason := w.restraint(s, d.broker, nil); {
		case reason != "":
			intent.Reason, intent.Held = reason, true
		case left > 0:
			intent.Seconds = int64((left + time.Second - 1) / time.Second)
		default:
			if intent = w.try(intent, "", w.repair); intent.Reason == "" {
				continue
			}
		}
		w.intents = append(w.intents, intent)
	}
}

// try lets a preview store its goal, unless it has lately run. The result has its objection.
func (w *watching) try(intent query.Intent, path string, preview func(query.Intent) query.Intent) query.Intent {
	of := subject{intent.Broker, path}
	if _, known := w.previews[of]; !known {
		goals.Put(&w.previews, of, preview(intent))
	}
	return w.previews[of]
}

// surveyed returns a survey for a state, with the brokers' present sizes.
func (w *watching) surveyed(s goals.State) *survey {
	return w.survey(s, w.collector.get(w.Cluster, time.Second, true))
}

// repair drains a broker, if the plan can do so without making any partition worse.
func (w *watching) repair(intent query.Intent) query.Intent {
	s := w.withGoal()
	goals.Put(&s.Drain, intent.Broker, true)
	goals.Put(&s.Repair, intent.Broker, true)
	v := w.surveyed(s)
	intent.Held = true
	if intent.Reason = w.restraint(s, intent.Broker, v); intent.Reason != "" {
		return intent
	}
	plan := w.plan(s, v)
	if intent.Reason = w.objection(s, plan, intent.Broker); intent.Reason == "" {
		w.agree(s, v, plan)
	}
	return intent
}

// objection says why racks or disks do not allow the repair of a broker, or "".
func (c *Cluster) objection(s goals.State, plan workPlan, broker int32) string {
	for _, b := range plan.blocked {
		if _, p := c.partition(b.Partition); p != nil && p.HasReplica(broker) && b.reason != planner.NoSource {
			return "At least one of its partitions cannot move. " + plan.explain(b.reason)
		}
	}
	if plan.warnings == nil {
		return ""
	}
	own := slices.DeleteFunc(slices.Clone(plan.tasks), func(t task) bool { return !slices.Contains(t.from, broker) })
	if warnings := c.rackWarnings(s, own); warnings != nil {
		return fmt.Sprintf("%s To accept that, run `yakt drain %d`.", warnings[0], broker)
	}
	return ""
}

// withGoal returns a copy of the state that is ready for another goal.
func (w *watching) withGoal() goals.State {
	s := w.state
	s.Drain, s.Repair = maps.Clone(s.Drain), maps.Clone(s.Repair)
	s.Relieve, s.Relieved = maps.Clone(s.Relieve), maps.Clone(s.Relieved)
	if !s.HasGoal() {
		s.Confirmed, s.Planned = w.Image.Epoch(), goals.Work{Sized: true}
	}
	return s
}

// agree stores the goals of a preview.
func (w *watching) agree(s goals.State, v *survey, plan workPlan) {
	s.Planned = goals.Work{Moves: len(plan.blocked), Sized: s.Planned.Sized, Offset: w.Image.EndOffset()}
	w.eachCopy(s, v.sizes, plan.tasks, func(_, _ int32, bytes int64) {
		s.Planned.Moves, s.Planned.Bytes = s.Planned.Moves+1, s.Planned.Bytes+bytes
	})
	w.state = s
}

// automaticWait says why a move that only a policy wants has to wait, or "".
func (r *round) automaticWait(m goals.Move) string {
	if !r.state.IsAutomatic(m.Remove) {
		return ""
	}
	if _, known := r.restraints[m.Remove]; !known {
		reason := r.restraint(r.state, goals.None, r.balancer.survey)
		if r.state.Repair[m.Remove] {
			reason = cmp.Or(r.restraint(r.state, m.Remove, r.balancer.survey), r.repairObjection(m.Remove))
		}
		goals.Put(&r.restraints, m.Remove, reason)
	}
	return r.restraints[m.Remove]
}

// repairObjection stops a repair whose broker shows a sign of life, or whose present plan may spread partitions worse.
func (r *round) repairObjection(broker int32) string {
	if !r.isDead(broker) {
		return fmt.Sprintf("Broker %d is back.", broker)
	}
	if _, registered := r.Image.Broker(broker); !registered && r.racks(slices.Collect(maps.Keys(r.Accounts))) > 0 {
		return fmt.Sprintf("The rack of broker %d is unknown since it was unregistered; to go on, run `yakt drain %[1]d`.", broker)
	}
	return r.objection(r.state, workPlan{tasks: r.balancer.plan.tasks, warnings: r.balancer.plan.warnings}, broker)
}
