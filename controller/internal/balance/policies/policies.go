// Package policies decides when the active controller moves replicas without being asked, and which. A repair drains a
// broker that has been dead for repair.after. A relief takes replicas off a disk that is fuller than relieve.above.
// docs/reference/policy-rules.md describes both.
//
// A policy moves nothing itself. It sets a goal, and removes the goal when its cause is gone
// (docs/design/goals-and-balancer.md#the-balancer-stores-goals-not-plans). Package balance gets the tasks for those
// goals from Plan, and asks WhyMoveWaits before it starts each. Nothing here writes to the metadata: each decision is a
// value that the caller may store.
//
//	policies.go     what the policies remember, and one pass over all of them
//	holds.go        the conditions under which no automatic move may start
//	countdown.go    for how long a broker has been dead; repair.go begins and ends its repair
//	projection.go   how full a disk is about to be; relief.go begins and ends its relief
//	moves.go        which partitions may move, and where to
//	repairmoves.go  the moves of a repair; reliefmoves.go has those of a relief
//	setbacks.go     the moves and reliefs that have failed
package policies

import (
	"maps"
	"slices"
	"time"

	"yakt/controller/internal/balance/workplan"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/internal/stored/goals"
	"yakt/controller/report"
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
	// Setbacks has the moves that have failed. The balancer adds to it.
	Setbacks Setbacks

	// skipsCountdowns says that a dead broker is due for its repair at once, as in a trial.
	skipsCountdowns bool

	// termStart is when the term began. Anything may have happened just before.
	termStart time.Time
	// lastPass is when Decide last ran. It is zero before the first pass.
	lastPass time.Time

	// countdowns has the brokers that are dead, or have yet to show that they are back.
	countdowns map[int32]countdown

	// replicaCounts has the number of replicas that each broker had in the last pass.
	replicaCounts map[int32]int
	// lastShrink is when that number last fell for each broker.
	lastShrink map[int32]time.Time
	// lastRelief is when a relief of each broker last ran.
	lastRelief map[int32]time.Time
	// histories has what was seen of each disk that has been full.
	histories map[diskID]diskHistory

	// previews has the outcome of the recent previews. A preview lists the replicas of all brokers, so it is not
	// repeated in each pass.
	previews map[subject]report.Intent
	// previewsSince is when previews was last emptied.
	previewsSince time.Time
	// previewPolicies has the policies under which the previews were made.
	previewPolicies goals.Policies
}

// subject is what a preview is about: a dead broker, or one log directory of a broker.
type subject struct {
	// diskID has no path for a dead broker.
	diskID
	// isDue says that the countdown of a dead broker has ended.
	isDue bool
}

// NewEngine returns the engine for a term that begins now.
func NewEngine(now time.Time) *Engine { return &Engine{termStart: now} }

// ForTrial returns an engine that knows what this one has seen of disks and failures, and does not wait for countdowns. The
// two share nothing that either changes. ForTrial only reads, so several goroutines may call it on an engine that is not used
// otherwise.
func (e *Engine) ForTrial() *Engine {
	return &Engine{
		Setbacks:        Setbacks{failedMoves: maps.Clone(e.Setbacks.failedMoves), futileReliefs: maps.Clone(e.Setbacks.futileReliefs)},
		skipsCountdowns: true,
		termStart:       e.termStart,
		lastShrink:      maps.Clone(e.lastShrink),
		lastRelief:      maps.Clone(e.lastRelief),
		histories:       maps.Clone(e.histories),
		previewPolicies: e.previewPolicies,
	}
}

// Decision is the result of one pass.
type Decision struct {
	// Goals is the state as the policies want it. If it differs from the image, the caller should store it.
	Goals goals.State
	// Intents has the repairs and reliefs that have yet to begin or cannot go on, with what they wait for.
	Intents []report.Intent
}

// Facts is what a pass decides on.
type Facts struct {
	Cluster *workplan.Cluster
	// Disks has all disks that the brokers have reported.
	Disks []report.Disk
	// Sizes returns the brokers' present sizes. It may wait for them, so only a preview calls it.
	Sizes func() *brokerinfo.Sizes
	// Work is the balancer's latest result of Plan.
	Work Work
	// Stuck says for some brokers why a move that their policy waits for does not get on.
	Stuck map[int32]string
}

// Decide makes one pass over the policies, and remembers what it has seen.
func (e *Engine) Decide(facts Facts) Decision {
	c := facts.Cluster
	p := pass{Facts: facts, engine: e, state: goals.Read(c.Image)}
	e.forgetOutdated(c, p.state)
	e.recordReplicaCounts(c)
	e.advanceCountdowns(c, p.state)

	p.endRepairs()
	p.endReliefs()
	p.considerRepairs()
	p.considerReliefs()

	e.lastPass = c.Now
	return Decision{Goals: p.state, Intents: p.intents}
}

// forgetOutdated forgets what is too old, or applied to other policies or to brokers that are gone.
func (e *Engine) forgetOutdated(c *workplan.Cluster, s goals.State) {
	// A change such as a higher move.rate may be the remedy for the moves that have failed.
	policiesChanged := e.previewPolicies != s.Policies
	if policiesChanged {
		e.Setbacks.failedMoves = nil
	}
	e.Setbacks.expire(c.Now, s)

	maps.DeleteFunc(e.histories, func(disk diskID, _ diskHistory) bool {
		_, registered := c.Image.Broker(disk.broker)
		return !registered
	})

	maxAge := basePreviewInterval + workplan.SizesInterval(c.Image)
	if policiesChanged || c.Now.Sub(e.previewsSince).Abs() >= maxAge {
		e.previews = nil
		e.previewsSince = c.Now
		e.previewPolicies = s.Policies
	}
}

// latest returns the time that a map has for a broker, or else the start of the term.
func (e *Engine) latest(times map[int32]time.Time, broker int32) time.Time {
	if at, known := times[broker]; known {
		return at
	}
	return e.termStart
}

// pass is the work of one call of Decide.
type pass struct {
	Facts
	engine *Engine

	// state begins as that of the image, and becomes Decision.Goals.
	state goals.State
	// intents becomes Decision.Intents.
	intents []report.Intent
}

// scan looks at all partitions, with the brokers' present sizes.
func (p *pass) scan() *workplan.Scan { return p.Cluster.Scan(p.state, p.Sizes()) }

// stuckPrefix comes before a reason of Facts.Stuck.
const stuckPrefix = "The move of a partition is stuck, or very slow. "

// heldBack returns an intent that does not begin by waiting alone. Operators get a warning with its reason.
func heldBack(intent report.Intent, reason string) report.Intent {
	intent.Reason = reason
	intent.Held = true
	return intent
}

// showIfWaiting adds an intent to the decision, unless it has no reason or its broker has one of that policy already.
func (p *pass) showIfWaiting(intent report.Intent) {
	saysSame := func(other report.Intent) bool {
		return other.Broker == intent.Broker && other.Policy == intent.Policy && other.Held == intent.Held
	}
	if intent.Reason != "" && !slices.ContainsFunc(p.intents, saysSame) {
		p.intents = append(p.intents, intent)
	}
}

// prepareGoal readies the state for a further goal with some work, which it adds to the totals of the progress.
func (p *pass) prepareGoal(v *workplan.Scan, work Work) {
	s := &p.state

	// The first goal confirms itself, since it would otherwise count as paused.
	if !s.HasGoal() {
		s.Confirmed = p.Cluster.Image.Epoch()
		s.Planned.Sized = true
	}

	// The totals start again once all earlier goals are reached.
	if !v.NeedsPlan(*s) {
		s.Planned.Moves = 0
		s.Planned.Bytes = 0
	}

	moves, bytes := p.Cluster.CopiesLeft(goals.State{}, v.Sizes, work.Tasks)
	localMoves, localBytes := p.Cluster.LocalCopiesLeft(goals.State{}, v.Sizes, work.Local)
	s.Planned.Moves += moves + localMoves + len(work.Blockers)
	s.Planned.Bytes += bytes + localBytes
	s.Planned.Offset = p.Cluster.Image.EndOffset()
}
