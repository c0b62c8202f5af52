package balance

// This file has what a round does differently for the moves of policies. Nobody watches those, so they must get on by
// themselves: they wait for no goal of an operator, and one that is stuck is cancelled, so that the policy can try
// elsewhere. Package policies chooses them.

import (
	"slices"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/balance/policies"
	"yakt/controller/internal/balance/workplan"
	"yakt/controller/internal/stored"
	"yakt/records/collections"
)

const (
	// standstillTimeout is how long an automatic move may be known to gain nothing, or to crawl, until it is cancelled.
	standstillTimeout = time.Minute
	// fallingBehindTimeout is the same for one that copies, but more slowly than producers write. That may be a burst.
	fallingBehindTimeout = 5 * time.Minute
	// crawlTime is how long a move that is far below its rate may still need, before another target is worth a try.
	crawlTime = 5 * time.Minute
)

// route is the two brokers of a move.
type route struct{ from, to int32 }

// policyWait is an answer of policies.WhyMoveWaits.
type policyWait struct {
	reason string
	isHold bool
}

// decidePolicyWait returns the action for an automatic move that may not start now. waits is false if it may. It asks the
// policies only once in a round for each source.
func (r *round) decidePolicyWait(source int32) (_ action, waits bool) {
	wait, known := r.policyWaits[source]
	if !known {
		wait.reason, wait.isHold = policies.WhyMoveWaits(r.cluster, r.state, r.scan, source)
		collections.Put(&r.policyWaits, source, wait)
	}

	if wait.isHold {
		return waitWithAll(blocked, wait.reason), wait.reason != ""
	}
	return waitWithAll(awaitingBroker, wait.reason), true
}

// recordStuck records whether an automatic move gets on. problem says why it is slow, if it is.
func (r *round) recordStuck(p partition, m stored.Move, progress *moveProgress, problem string) {
	isStuck := problem != "" && !progress.lastPace.catchesUp
	if problem != "" && r.crawls(p, m, progress.lastPace) {
		collections.Put(&r.stuck, m.Remove, problem)

		// All brokers may be that slow. So a move is given up only early, and not for a target that was the second choice.
		isYoung := r.cluster.Now.Sub(progress.firstSeen) < crawlTime && r.sizes.Copied(p.at, m.Add) < r.sizes.LeftToCopy(p.at, m.Add)
		isStuck = isYoung && !progress.isSecondChoice
	}

	if !isStuck {
		progress.stuckSince = time.Time{}
		return
	}
	if progress.stuckSince.IsZero() {
		progress.stuckSince = r.cluster.Now
	}

	// A stranded move is never cancelled, so it would close its route for good.
	if !r.isStranded(p, m) {
		collections.Put(&r.stuckRoutes, route{from: m.Remove, to: m.Add}, true)
	}
}

// recordHeldUpPolicies records a move that may never end for each broker whose policy waits for it. A repair also waits for an
// operator's move of the same partition, and would otherwise leave a dead replica in place without a warning.
func (r *round) recordHeldUpPolicies(p partition, m stored.Move, reason string) {
	if m.Automatic {
		collections.Put(&r.stuck, m.Remove, reason)
	}
	for _, id := range p.Replicas {
		if r.state.Repair[id] {
			collections.Put(&r.stuck, id, reason)
		}
	}
}

// crawls reports whether a move comes closer to its end, but would need more than crawlTime at its pace.
func (r *round) crawls(p partition, m stored.Move, last *pace) bool {
	reachable := max(last.gained-last.written, 0) * int64(crawlTime/time.Second)
	return last.catchesUp && reachable < r.sizes.LeftToCopy(p.at, m.Add)
}

// whyPolicyGivesUp says why an automatic move that copies is to be cancelled, or returns "".
func (r *round) whyPolicyGivesUp(p partition, m stored.Move, progress *moveProgress, problem string) string {
	if !progress.stuckSince.IsZero() {
		timeout := fallingBehindTimeout
		if progress.lastPace.gained == 0 || progress.lastPace.catchesUp {
			timeout = standstillTimeout
		}
		if r.cluster.Now.Sub(progress.stuckSince) > timeout {
			return problem
		}
	}

	if r.stopsWrites(p, m) && !r.state.AcceptStalls {
		return stallReason
	}
	return ""
}

// stopsWrites reports whether the new replica of a move is all that keeps its partition from taking writes. A dead broker may
// have returned since the move began, or somebody has raised min.insync.replicas.
func (r *round) stopsWrites(p partition, m stored.Move) bool {
	old := collections.Without(p.Replicas, m.Add)
	allOldAreInSync := len(collections.Without(old, p.ISR...)) == 0
	return allOldAreInSync && len(old) < r.cluster.MinISROf(p.topic, p.Leader).Needed
}

// recordFailure tells the policies that a move is cancelled, and has the next round plan their moves again.
func (r *round) recordFailure(p partition, m stored.Move, cause string) {
	r.balancer.policies.Setbacks.RecordFailure(p.at, m.Add, cause, r.cluster.Now)
	r.balancer.scannedAt = time.Time{}
}

// incomingBeside returns the bytes that are on their way to other brokers which may share a file system with a broker.
// Each of those reports the same free space, so moves that fit one by one could fill it together.
func (r *round) incomingBeside(broker int32) (bytes int64) {
	for other, incoming := range r.scan.Incoming {
		if other == broker || !r.cluster.Live(other) {
			continue
		}
		for _, dir := range r.sizes.UsableDirs(other) {
			if slices.ContainsFunc(r.sizes.UsableDirs(broker), dir.MayShareFileSystem) {
				bytes += incoming
				break
			}
		}
	}
	return bytes
}

// withAutomatic returns a plan with the tasks of the policies before its own. A partition can have only one task, and that
// of a policy starts first.
func withAutomatic(plan workplan.Plan, automatic policies.Work) workplan.Plan {
	plan.Local = slices.Concat(automatic.Local, plan.Local)
	if len(automatic.Tasks) == 0 {
		return plan
	}

	taken := map[image.PartitionKey]bool{}
	for _, task := range automatic.Tasks {
		taken[task.PartitionKey] = true
	}
	tasks := slices.Clone(automatic.Tasks)
	for _, task := range plan.Tasks {
		if !taken[task.PartitionKey] {
			tasks = append(tasks, task)
		}
	}
	plan.Tasks = tasks
	return plan
}
