package policies

// This file has the policy repair.after. Once a broker has been dead for that long, the policy sets the goal to drain
// it, so that its partitions get their full number of replicas again. The goal ends when the broker returns.

import (
	"time"

	"yakt/controller/internal/goals"
	"yakt/controller/internal/planner"
	"yakt/controller/internal/workplan"
	"yakt/controller/query"
)

// maxCountedGap limits what the time between two passes adds to a countdown. Neither a stall of this process nor a jump
// of its clock is time in which it has seen that the broker is dead.
const maxCountedGap = 3 * Interval

// deadBroker is one process of a broker that is fenced and has replicas.
type deadBroker struct {
	// id is None if there is no such broker.
	id int32
	// epoch is the broker epoch. It changes when the broker tries to start, which restarts the countdown.
	epoch int64
	// seenDead is the time for which the process was seen dead, while no other broker with replicas was fenced.
	seenDead time.Duration
}

// isDead reports whether a broker is fenced and sends no heartbeats, or has been unregistered.
func isDead(c *workplan.Cluster, broker int32) bool {
	account, registered := c.Accounts[broker]
	return !registered || account.Condition == query.Fenced
}

// endRepairs removes the repairs whose broker is back, or all of them if the policy is off.
func (p *pass) endRepairs() {
	off := p.state.Policies[goals.RepairAfter] == 0
	for id := range p.state.Repair {
		if off || !isDead(p.cluster, id) {
			delete(p.state.Drain, id)
			delete(p.state.Repair, id)
		}
	}
}

// considerRepairs advances the countdown of a dead broker, and sets the goal to drain it at the end. It adds an intent
// for each dead broker whose repair has not begun.
func (p *pass) considerRepairs() {
	s := p.state
	fenced := fencedWithReplicas(p.cluster)
	previous := p.engine.dead
	p.engine.dead = deadBroker{id: goals.None}
	if s.Policies[goals.RepairAfter] == 0 {
		return
	}

	for _, broker := range fenced {
		if s.Drain[broker.id] || !isDead(p.cluster, broker.id) {
			continue
		}
		// The countdown runs only while one broker is down. After a wider outage, it starts again.
		if len(fenced) == 1 {
			broker.seenDead = p.timeSeenDead(broker, previous)
			p.engine.dead = broker
		}
		p.considerRepair(s, broker)
	}
}

// fencedWithReplicas returns the fenced brokers that have replicas.
func fencedWithReplicas(c *workplan.Cluster) (fenced []deadBroker) {
	for b := range c.Image.Brokers() {
		replicas, _ := c.Image.NumReplicas(b.ID)
		if replicas > 0 && b.Fenced {
			fenced = append(fenced, deadBroker{id: b.ID, epoch: b.Epoch})
		}
	}
	return fenced
}

// timeSeenDead returns for how long a broker has been seen dead. previous is the dead broker of the last pass.
func (p *pass) timeSeenDead(broker, previous deadBroker) time.Duration {
	sameProcess := previous.id == broker.id && previous.epoch == broker.epoch
	if !sameProcess || p.engine.lastPass.IsZero() {
		return 0
	}
	gap := max(p.cluster.Now.Sub(p.engine.lastPass), 0)
	return previous.seenDead + min(gap, maxCountedGap)
}

// considerRepair begins the repair of one dead broker, or adds the intent that says what the repair waits for.
func (p *pass) considerRepair(s goals.State, broker deadBroker) {
	intent := query.Intent{Policy: goals.RepairAfter.String(), Broker: broker.id}
	repairAfter := time.Duration(s.Policies[goals.RepairAfter]) * time.Millisecond
	left := repairAfter - broker.seenDead

	reason := whyNoAutomaticMove(p.cluster, s, broker.id, nil)
	switch {
	case reason != "":
		intent.Reason = reason
		intent.Held = true
	case left > 0:
		intent.Seconds = int64((left + time.Second - 1) / time.Second) // rounded up
	default:
		intent = p.tryRepair(intent)
		if intent.Reason == "" {
			return // The repair has begun.
		}
	}
	p.intents = append(p.intents, intent)
}

// tryRepair previews the repair of an intent's broker, and sets its goal if nothing is in the way. It returns the intent
// with the outcome. After a recent preview it only repeats that outcome.
func (p *pass) tryRepair(intent query.Intent) query.Intent {
	about := subject{broker: intent.Broker}
	if recent, ok := p.engine.previews[about]; ok {
		return recent
	}

	s := readyForGoal(p.cluster, p.state)
	goals.Put(&s.Drain, intent.Broker, true)
	goals.Put(&s.Repair, intent.Broker, true)
	proposed := proposeRepair(p.cluster, s, p.survey(s), intent)

	p.accept(about, proposed)
	return proposed.intent
}

// proposeRepair proposes the state s, which has the repair of an intent's broker, if its plan makes no partition worse.
func proposeRepair(c *workplan.Cluster, s goals.State, v *workplan.Survey, intent query.Intent) proposal {
	if reason := whyNoAutomaticMove(c, s, intent.Broker, v); reason != "" {
		return heldBack(intent, reason)
	}

	plan := WithReliefs(c, s, v, c.Plan(s, v))
	if reason := whyRepairIsImpossible(c, plan, intent.Broker); reason != "" {
		return heldBack(intent, reason)
	}
	if reason := whyRacksForbidRepair(c, s, plan, intent.Broker); reason != "" {
		return heldBack(intent, reason)
	}

	s.Planned = plannedWork(c, s, v, plan)
	return proposal{intent: intent, after: &s}
}

// whyRepairIsImpossible says why a plan cannot move some replica off a broker, or returns "". A partition without a live
// copy does not count, because it must not keep the others from being repaired.
func whyRepairIsImpossible(c *workplan.Cluster, plan workplan.Plan, broker int32) string {
	for _, blocked := range plan.Blocked {
		_, p := c.Partition(blocked.Partition)
		if p != nil && p.HasReplica(broker) && blocked.Reason != planner.NoSource {
			return "At least one of its partitions cannot move. " + plan.Explain(blocked.Reason)
		}
	}
	return ""
}
