package policies

// This file has the policy relieve.above. When a disk is that full, the policy sets the goal to move just enough
// replicas off it to bring it goals.ReliefMargin percentage points below the threshold. That goal is called a relief,
// and one runs at a time. Before it is set, the policy makes a trial plan for it: the preview. For each full disk whose
// relief has to wait, an intent tells operators why.
//
// A broker deletes an old replica only a minute after a move (log.segment.delete.delay.ms), and until then its disk is as
// full as before. A relief that ran until the disk looked better would move far too much. So it fixes at its start how
// many bytes of replicas may stay, and the usage of the disk decides whether another relief follows.
//
// State.Relieve has the relief that runs, under its broker's id. State.Relieved has those that have ended.

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"yakt/controller/internal/brokerinfo"
	"yakt/controller/internal/goals"
	"yakt/controller/internal/workplan"
	"yakt/controller/query"
)

const (
	// usualDeletionDelay is how long old replicas usually take to free their space.
	usualDeletionDelay = 75 * time.Second
	// maxDeletionDelay is the time after a relief in which its old replicas must have freed their space.
	maxDeletionDelay = 3 * time.Minute

	// marginWhileMoving is how many percentage points below the threshold a disk must be to end its relief while moves
	// run. Ending it cancels those moves. The margin is wider than goals.ReliefMargin, so that this does not happen when
	// retention deletes some segments, and the usage falls for a short time.
	marginWhileMoving = 4 * goals.ReliefMargin
	// marginToForget is how many percentage points below the threshold a disk must be until its ended relief is forgotten.
	marginToForget = goals.ReliefMargin / 2

	// previewBudget limits the work of one pass, counted in partitions. Each preview may look at all partitions, so a
	// pass makes one preview, and as many more as fit into this budget.
	previewBudget = 5_000_000
)

const waitsForDeletion = "It waits until the broker has deleted the replicas that it no longer has."

// endReliefs ends the reliefs whose cause is gone or that an operator's goal replaces, and forgets the ended ones
// whose disks have recovered.
func (p *pass) endReliefs() {
	s := &p.state
	if len(s.Relieve) > 0 {
		p.engine.lastRelief = p.cluster.Now
	}

	margin := goals.ReliefMargin
	if len(s.Moves) > 0 {
		margin = marginWhileMoving
	}
	for id, relief := range s.Relieve {
		replicas, _ := p.cluster.Image.NumReplicas(id)

		// An operator's goal comes first, even a rebalance of a few topics. A disk that stays full is relieved after it.
		replaced := s.Rebalance || s.Drain[id]
		if replaced || replicas == 0 || p.causeIsGone(id, relief, margin) {
			s.EndRelief(id)
		}
	}

	maps.DeleteFunc(s.Relieved, func(id int32, relief goals.Relief) bool { return p.causeIsGone(id, relief, marginToForget) })
}

// causeIsGone reports whether a relief is no longer needed: its disk is more than margin percentage points below the
// threshold, its broker is unregistered, or the policy is off.
func (p *pass) causeIsGone(broker int32, relief goals.Relief, margin int) bool {
	threshold := int(p.state.Policies[goals.RelieveAbove])
	_, registered := p.cluster.Image.Broker(broker)
	if !registered || threshold == 0 {
		return true
	}
	return slices.ContainsFunc(p.disks, func(d query.Disk) bool {
		return d.Broker == broker && d.Path == relief.Dir && d.Percent < threshold-margin
	})
}

// ReachedReliefs returns the brokers whose relief has nothing left to do. The balancer must not have begun any task of
// the plan since it was made, because only a fresh plan shows all that remains.
func ReachedReliefs(s goals.State, plan workplan.Plan) (brokers []int32) {
	if plan.WaitReason != "" {
		return nil
	}
	for broker := range s.Relieve {
		if !losesReplicas(s, plan, broker) {
			brokers = append(brokers, broker)
		}
	}
	return brokers
}

// losesReplicas reports whether a task or a stored move takes a replica off a broker.
func losesReplicas(s goals.State, plan workplan.Plan, broker int32) bool {
	for _, task := range plan.Tasks {
		if slices.Contains(task.Removed(), broker) {
			return true
		}
	}
	for _, m := range s.Moves {
		if m.Remove == broker {
			return true
		}
	}
	return false
}

// considerReliefs begins the relief of the fullest disk that can be relieved. It adds an intent for each full disk
// that has to wait.
func (p *pass) considerReliefs() {
	p.engine.noteReplicaCounts(p.cluster)
	full := p.fullDisks()
	if len(full) == 0 {
		return
	}

	commonReason := whyNoAutomaticMove(p.cluster, p.state, goals.None, nil)

	// This pass may make newPreviews previews. Each adds an entry to engine.previews, and none expires during a pass,
	// so the budget is spent when that cache has maxPreviews entries.
	newPreviews := 1 + previewBudget/max(p.cluster.Image.NumPartitions(), 1)
	maxPreviews := len(p.engine.previews) + newPreviews
	for _, disk := range full {
		if _, runs := p.state.Relieve[disk.Broker]; runs {
			continue
		}

		intent := query.Intent{Policy: goals.RelieveAbove.String(), Broker: disk.Broker}
		intent.Reason, intent.Held = p.whyReliefWaits(disk.Broker, commonReason)
		mayTry := intent.Reason == ""
		if mayTry {
			intent = p.tryRelief(intent, disk.Path, maxPreviews)
		}

		hasWaitToShow := intent.Reason != ""
		if hasWaitToShow {
			p.intents = append(p.intents, intent)
		}
	}
}

// noteReplicaCounts notes which brokers have fewer replicas than in the last pass.
func (e *Engine) noteReplicaCounts(c *workplan.Cluster) {
	for b := range c.Image.Brokers() {
		count, _ := c.Image.NumReplicas(b.ID)
		previous := e.replicaCounts[b.ID]
		if count < previous {
			goals.Put(&e.lastShrink, b.ID, c.Now)
		}
		if count != previous {
			goals.Put(&e.replicaCounts, b.ID, count)
		}
	}
}

// fullDisks returns the disks that have reached the threshold, the fullest first. It leaves out those of brokers that
// are being drained anyway.
func (p *pass) fullDisks() (full []query.Disk) {
	threshold := int(p.state.Policies[goals.RelieveAbove])
	if threshold == 0 {
		return nil
	}
	for _, disk := range p.disks {
		if disk.Percent >= threshold && !p.state.Drain[disk.Broker] {
			full = append(full, disk)
		}
	}
	slices.SortStableFunc(full, func(a, b query.Disk) int { return b.Percent - a.Percent })
	return full
}

// whyReliefWaits says why a broker's relief is not even previewed now, or returns "". commonReason is the result of
// whyNoAutomaticMove. isHeldBack becomes Intent.Held, which tells operators that the relief is held back. It is false
// if the relief only waits for another relief, or for the deletion of replicas.
func (p *pass) whyReliefWaits(broker int32, commonReason string) (reason string, isHeldBack bool) {
	if commonReason != "" {
		return commonReason, true
	}
	if p.state.Rebalance {
		return "It waits for the end of the rebalance.", true
	}

	// After a move or the deletion of a topic, the disk still shows replicas that are about to go. A relief would
	// then move replicas for nothing. lastShrink is only in memory, so a new active controller skips this wait.
	sinceShrink := p.cluster.Now.Sub(p.engine.lastShrink[broker]).Abs()
	if sinceShrink < usualDeletionDelay {
		return waitsForDeletion, false
	}

	if p.waitsForOtherRelief(broker) {
		return "It waits until the relief of another broker has freed its space.", false
	}
	return "", false
}

// waitsForOtherRelief reports whether another broker's relief runs, or may not have freed its space yet. Two brokers may
// share a disk, so the relief of one may be enough for both.
func (p *pass) waitsForOtherRelief(broker int32) bool {
	running := p.state.Relieve
	if len(running) > 0 {
		return true
	}

	ended := p.state.Relieved
	if _, hadOwnRelief := ended[broker]; hadOwnRelief {
		// proposeRelief checks only whether this broker's own relief has freed its space. Limit: the broker does not
		// wait for the deletions of a later relief of another broker.
		return false
	}
	return len(ended) > 0 && p.deletionsMayBePending()
}

// deletionsMayBePending reports whether a relief has run so recently that its old replicas may still take their space.
// A new active controller assumes that a relief has run until its term began.
func (p *pass) deletionsMayBePending() bool {
	return p.cluster.Now.Sub(p.engine.lastRelief).Abs() < maxDeletionDelay
}

// tryRelief previews the relief of a log directory, and sets its goal if nothing is in the way. After a recent preview
// it only repeats that outcome.
//
// The returned intent has a Reason only if there is a wait to tell operators of.
func (p *pass) tryRelief(intent query.Intent, path string, maxPreviews int) query.Intent {
	about := subject{broker: intent.Broker, path: path}
	if recent, ok := p.engine.previews[about]; ok {
		return recent
	}
	if len(p.engine.previews) >= maxPreviews {
		return intent // The budget is spent, so a later pass tries.
	}

	if p.reliefSurvey == nil {
		p.reliefSurvey = p.survey(p.state)
	}
	proposed := p.proposeRelief(p.reliefSurvey, intent, path)

	p.accept(about, proposed) // This caches the outcome, and sets the goal if there is one.
	if proposed.after != nil {
		// endReliefs notes this time while a relief runs, but a small one may be over before the next pass.
		p.engine.lastRelief = p.cluster.Now
	}
	return proposed.intent
}

// proposeRelief proposes the relief of a log directory of an intent's broker, if it is still needed and can help.
func (p *pass) proposeRelief(v *workplan.Survey, intent query.Intent, path string) proposal {
	s := readyForGoal(p.cluster, p.state)
	if reason := whyNoAutomaticMove(p.cluster, s, goals.None, v); reason != "" {
		return heldBack(intent, reason)
	}

	// The sizes of the survey are newer than the last poll of the disks.
	threshold := int(s.Policies[goals.RelieveAbove])
	dir, reported := v.Sizes.Directory(intent.Broker, path)
	if !reported || dir.Percent() < threshold {
		return proposal{intent: intent}
	}

	// If moves free little or no space, further reliefs would empty the broker for nothing. Setting the policy, even to
	// the same value, forgets the last relief.
	if lastReliefFreedTooLittle(s, v, intent.Broker) {
		if p.deletionsMayBePending() {
			intent.Reason = waitsForDeletion
			return proposal{intent: intent}
		}
		return heldBack(intent, fmt.Sprintf("The last relief has freed no space. The broker may share its file system with others, "+
			"or delete late (log.segment.delete.delay.ms). To try again, run `yakt policy set %s=%s`.",
			goals.RelieveAbove, goals.RelieveAbove.Text(int64(threshold))))
	}
	return proposeReliefOf(p.cluster, s, v, intent, dir)
}

// lastReliefFreedTooLittle reports whether a broker has had a relief, and less than half of the space that it was to
// free is free yet.
func lastReliefFreedTooLittle(s goals.State, v *workplan.Survey, broker int32) bool {
	last, wasRelieved := s.Relieved[broker]
	if !wasRelieved {
		return false
	}
	dir, reported := v.Sizes.Directory(broker, last.Dir)

	// A replica that has moved away leaves Held at once, and adds to Free only when it is deleted. So Free + Held falls
	// by the bytes that are not deleted yet. Space is the lowest sum at which half of the moved bytes are deleted.
	freeAndReplicaBytes := dir.Free + dir.Held
	minFreeAndReplicaBytes := last.Space
	return reported && freeAndReplicaBytes < minFreeAndReplicaBytes
}

// proposeReliefOf proposes the goal that brings a directory below the threshold, or as near to that as the other brokers
// have room. It adds the goal to s, which must come from readyForGoal.
func proposeReliefOf(c *workplan.Cluster, s goals.State, v *workplan.Survey, intent query.Intent, dir brokerinfo.Directory) proposal {
	targetPercent := int(s.Policies[goals.RelieveAbove]) - goals.ReliefMargin
	excess := -dir.RoomBelow(targetPercent)

	// Finding the replicas takes a pass over all partitions, which is of no use if no broker has room.
	relief := reliefPlanner{cluster: c, state: s, survey: v, source: intent.Broker, dir: dir}
	targets := relief.findTargets(nil)
	var replicas []movableReplica
	replicaBytes := dir.Held
	if len(targets) > 0 {
		// Unlike dir.Held, this sum leaves out the replicas that are on their way out already.
		replicas, replicaBytes = relief.findReplicas(dir.Path)
	}
	tasks, freed := relief.chooseMoves(replicas, targets, excess)

	if freed <= negligibleBytes(dir) {
		if replicaBytes <= negligibleBytes(dir) {
			return heldBack(intent, "Other files than its replicas fill the disk; free some space.")
		}
		return heldBack(intent, fmt.Sprintf("No other broker can take its replicas and stay below %d %% of a disk of its own, as racks allow; "+
			"add a broker, or free some space.", s.PolicyLimit()))
	}

	// Only as much can leave as the other brokers have room for.
	bytesToKeep := replicaBytes - min(excess, freed)

	// The relief counts as a success if Free + Held falls by at most half of the moved bytes; see
	// lastReliefFreedTooLittle.
	minFreeAndReplicaBytes := dir.Free + dir.Held - freed/2

	goal := goals.Relief{Dir: dir.Path, Keep: bytesToKeep, Space: minFreeAndReplicaBytes}
	delete(s.Relieved, intent.Broker)
	goals.Put(&s.Relieve, intent.Broker, goal)
	s.Planned = plannedWork(c, s, v, workplan.Plan{Tasks: tasks})
	return proposal{intent: intent, after: &s}
}
