// Package policies decides when the active controller moves replicas without being asked. A repair drains a broker
// that has been dead for repair.after. A relief takes replicas off a disk that is fuller than relieve.above.
// docs/policies.md describes both.
//
// A policy moves nothing itself. It sets a goal as an operator would, after the same preview, and removes the goal when
// its cause is gone (decision 33). Package balance carries the goal out, and asks WhyMoveWaits before each move.
// Nothing here writes to the metadata: each decision is a value that the caller may store.
//
//	policies.go     what the policies remember, and one pass over all of them
//	waits.go        the conditions under which no automatic move may start
//	repair.go       when a repair begins and ends
//	relief.go       when a relief begins and ends
//	reliefmoves.go  which replicas a relief moves, and where
package policies

import (
	"maps"
	"time"

	"yakt/controller/internal/brokerinfo"
	"yakt/controller/internal/goals"
	"yakt/controller/internal/workplan"
	"yakt/controller/query"
)

const (
	// Interval is the time between two calls of Decide.
	Interval = time.Second
	// basePreviewInterval is how long the result of a preview is kept at least. Larger clusters keep it for longer.
	basePreviewInterval = 5 * time.Second
)

// Engine has what the policies have seen in one term of the active controller. None of it is stored, so a countdown
// starts again after a failover. Its methods must not be called concurrently.
type Engine struct {
	// lastPass is when Decide last ran. It is zero before the first pass.
	lastPass time.Time
	// dead is the broker whose countdown to a repair runs.
	dead deadBroker

	// lastRelief is when a relief last ran. At first it is the start of the term, since one may have ended just before.
	lastRelief time.Time
	// replicaCounts has the number of replicas that each broker had in the last pass.
	replicaCounts map[int32]int
	// lastShrink is when that number last fell for each broker.
	lastShrink map[int32]time.Time

	// previews has the outcome of the recent previews. A preview costs as much as a plan, so it is not repeated in
	// each pass.
	previews map[subject]query.Intent
	// previewsSince is when previews was last emptied.
	previewsSince time.Time
	// previewPolicies has the policies under which the previews were made.
	previewPolicies goals.Policies
}

// subject is what a preview is about: a dead broker, or one log directory of a broker.
type subject struct {
	broker int32
	// path is empty for a dead broker.
	path string
}

// NewEngine returns the engine for a term that begins now.
func NewEngine(now time.Time) *Engine { return &Engine{lastRelief: now} }

// Active reports whether there is anything to decide: a policy is on that moves replicas, or one has left a goal.
func Active(s goals.State) bool {
	return s.Policies.Automatic() || len(s.Repair)+len(s.Relieve)+len(s.Relieved) > 0
}

// Reset forgets all but the time of the last relief. The caller uses it in place of Decide while no policy is Active.
func (e *Engine) Reset() { *e = Engine{lastRelief: e.lastRelief} }

// Decision is the result of one pass.
type Decision struct {
	// Goals is the state as the policies want it. If it differs from the image, the caller should store it.
	Goals goals.State
	// Intents has the repairs and reliefs that have yet to begin, with what they wait for.
	Intents []query.Intent
}

// Decide makes one pass over the policies, and remembers what it has seen. disks has all disks that the brokers have
// reported. For a preview, it asks the brokers for their sizes and waits for them.
func (e *Engine) Decide(c *workplan.Cluster, disks []query.Disk, collector *brokerinfo.Collector) Decision {
	p := pass{engine: e, cluster: c, collector: collector, disks: disks, state: goals.Read(c.Image)}
	e.expirePreviews(c, p.state.Policies)

	p.endRepairs()
	p.endReliefs()
	p.considerRepairs()
	p.considerReliefs()

	e.lastPass = c.Now
	return Decision{Goals: p.state, Intents: p.intents}
}

// expirePreviews forgets the previews if they are old, or were made under other policies.
func (e *Engine) expirePreviews(c *workplan.Cluster, policies goals.Policies) {
	maxAge := basePreviewInterval + workplan.SizesInterval(c.Image)
	if c.Now.Sub(e.previewsSince).Abs() < maxAge && e.previewPolicies == policies {
		return
	}
	e.previews = nil
	e.previewsSince = c.Now
	e.previewPolicies = policies
}

// pass is the work of one call of Decide.
type pass struct {
	engine    *Engine
	cluster   *workplan.Cluster
	collector *brokerinfo.Collector
	disks     []query.Disk

	// state begins as that of the image, and becomes Decision.Goals.
	state goals.State
	// intents becomes Decision.Intents.
	intents []query.Intent
	// reliefSurvey is the survey that all previews of reliefs in this pass share. It is nil until one needs it.
	reliefSurvey *workplan.Survey
}

// survey looks at all partitions for a state, with the brokers' present sizes.
func (p *pass) survey(s goals.State) *workplan.Survey {
	sizes := p.collector.Sizes(p.cluster.SizesQuery(workplan.PreviewSizesAge, true))
	return p.cluster.Survey(s, sizes)
}

// proposal is the result of a preview. Making one changes nothing; accept applies it.
type proposal struct {
	// intent says why the goal cannot be set now. Its Reason is empty if the goal is set, or is no longer needed.
	intent query.Intent
	// after is the state with the new goal. It is nil if none is to be set.
	after *goals.State
}

// heldBack returns the proposal to set no goal, because something else than a countdown or a deletion is in the way.
func heldBack(intent query.Intent, reason string) proposal {
	intent.Reason = reason
	intent.Held = true
	return proposal{intent: intent}
}

// accept sets the goal of a proposal, if it has one, and remembers the outcome of its preview.
func (p *pass) accept(about subject, proposed proposal) {
	if proposed.after != nil {
		p.state = *proposed.after
	}
	goals.Put(&p.engine.previews, about, proposed.intent)
}

// readyForGoal returns a copy of a state to which a preview may add a repair or a relief.
func readyForGoal(c *workplan.Cluster, s goals.State) goals.State {
	s.Drain = maps.Clone(s.Drain)
	s.Repair = maps.Clone(s.Repair)
	s.Relieve = maps.Clone(s.Relieve)
	s.Relieved = maps.Clone(s.Relieved)

	// The first goal confirms itself, since it would otherwise count as paused. It never moves without sizes.
	if !s.HasGoal() {
		s.Confirmed = c.Image.Epoch()
		s.Planned = goals.Work{Sized: true}
	}
	return s
}

// plannedWork returns the work of a plan, which is stored with its goals so that the progress has a total.
func plannedWork(c *workplan.Cluster, s goals.State, v *workplan.Survey, plan workplan.Plan) goals.Work {
	moves, bytes := c.CopiesLeft(s, v.Sizes, plan.Tasks)
	return goals.Work{
		Moves:  moves + len(plan.Blocked),
		Bytes:  bytes,
		Sized:  s.Planned.Sized,
		Offset: c.Image.EndOffset(),
	}
}
