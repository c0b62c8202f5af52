package policies

// This file has the policy repair.after. Once a broker has been dead for that long, the policy sets the goal to drain
// it, so that its partitions get their full number of replicas again. The goal ends when the broker is back.

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
	"yakt/controller/report"
	"yakt/records/collections"
	"yakt/records/text/printed"
)

// usualStartTime is how long a broker may take to start before that is worth a warning, unless repair.after is longer.
const usualStartTime = 5 * time.Minute

// endRepairs removes the repairs whose broker is back, or all of them if the policy is off.
func (p *pass) endRepairs() {
	for id := range p.state.Repair {
		if repairAfter(p.state) == 0 || p.needsNoRepair(id) {
			delete(p.state.Drain, id)
			delete(p.state.Repair, id)
		}
	}
}

// needsNoRepair reports whether a broker serves again. While replicas are on the move, it must first show that it lasts.
// Otherwise each start in a crash loop would cancel the copies of the repair, and draw those of an operator's goal onto it.
func (p *pass) needsNoRepair(broker int32) bool {
	if !p.Cluster.Serves(broker) {
		return false
	}
	_, mayCrashAgain := p.engine.countdowns[broker]
	replicasMove := hasMoveOff(p.state, broker) || p.state.OperatorHasWork(p.hasReplicas)
	return !mayCrashAgain || !replicasMove
}

// hasReplicas reports whether the image counts any replica for a broker.
func (p *pass) hasReplicas(broker int32) bool {
	replicas, _ := p.Cluster.Image.NumReplicas(broker)
	return replicas > 0
}

// hasMoveOff reports whether an automatic move takes a replica off a broker.
func hasMoveOff(s goals.State, broker int32) bool {
	return s.HasMove(func(m stored.Move) bool { return m.Automatic && m.Remove == broker }) ||
		s.HasLocalMove(func(m stored.LocalMove) bool { return m.Automatic && m.Broker == broker })
}

// considerRepairs begins the repair of a broker whose countdown has ended. It adds an intent for each broker whose repair
// has not begun, or cannot go on.
func (p *pass) considerRepairs() {
	for _, broker := range slices.Sorted(maps.Keys(p.engine.countdowns)) {
		if !p.hasReplicas(broker) || p.state.OperatorDrains(broker) || p.Cluster.Serves(broker) {
			continue
		}

		intent := report.Intent{Policy: goals.RepairAfter.String(), Broker: broker}
		intent = p.considerRepair(intent, p.engine.countdowns[broker])
		if intent.Reason != "" || intent.Seconds > 0 {
			p.intents = append(p.intents, intent)
		}
	}
}

// considerRepair begins the repair of a broker that does not serve, if it is due. It returns the intent with what the
// repair waits for: a reason, or the rest of its countdown.
func (p *pass) considerRepair(intent report.Intent, count countdown) report.Intent {
	broker := intent.Broker
	if reason := whyNoAutomaticMove(p.Cluster, p.state, broker, nil); reason != "" {
		return heldBack(intent, reason)
	}

	if !isDead(p.Cluster, broker) {
		if count.starting > max(repairAfter(p.state), usualStartTime) {
			return heldBack(intent, fmt.Sprintf("Broker %d has been running for %s without becoming healthy, which pauses its automatic "+
				"drain; read its log, and stop it if it will not recover.", broker, printed.Roughly(int64(count.starting/time.Second))))
		}
		intent.Reason = "The automatic drain is paused while the broker is starting again."
		return intent
	}

	if p.state.Repair[broker] {
		if reason := p.whyRepairIsUnfinished(broker); reason != "" {
			return heldBack(intent, reason)
		}
		return intent
	}

	left := max(repairAfter(p.state)-count.dead, 0)
	if p.engine.skipsCountdowns {
		left = 0
	}
	about := subject{diskID: diskID{broker: broker}, isDue: left == 0}
	outcome, isRecent := p.engine.previews[about]
	if !isRecent {
		outcome = p.previewRepair(intent, about.isDue)
		collections.Put(&p.engine.previews, about, outcome)
	}
	if !outcome.Held {
		outcome.Seconds = int64((left + time.Second - 1) / time.Second) // rounded up
	}
	return outcome
}

// whyRepairIsUnfinished says what keeps a repair that has begun from moving all replicas, or returns "".
func (p *pass) whyRepairIsUnfinished(broker int32) string {
	if p.Work.WaitReason != "" {
		return p.Work.WaitReason
	}
	if reason := p.Stuck[broker]; reason != "" {
		return stuckPrefix + reason
	}
	if count, example := p.Work.blockersOf(broker); count > 0 {
		return fmt.Sprintf("Some of the broker's partitions cannot move (%d in total); `yakt goals` lists them. For example: %s",
			count, example)
	}
	return ""
}

// previewRepair plans the repair of an intent's broker, and sets its goal if it is due. It also does so if no partition can
// move at present, because the progress of the goal names them.
func (p *pass) previewRepair(intent report.Intent, isDue bool) report.Intent {
	broker := intent.Broker
	v := p.scan()
	if reason := whyNoAutomaticMove(p.Cluster, p.state, broker, v); reason != "" {
		return heldBack(intent, reason)
	}

	placer := newPlacer(p.Cluster, p.state, v, &p.engine.Setbacks)
	placer.repair(broker)

	if isDue {
		p.prepareGoal(v, placer.work)
		collections.Put(&p.state.Drain, broker, true)
		collections.Put(&p.state.Repair, broker, true)
		return intent
	}

	// A countdown must not promise a repair that can do nothing.
	if count, example := placer.work.blockersOf(broker); count > 0 && len(placer.work.Tasks) == 0 {
		return heldBack(intent, "None of the broker's partitions can move. "+example)
	}
	return intent
}
