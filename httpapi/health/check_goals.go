package health

// This file checks the balancer, and the placement that it could improve. An operator gives the balancer goals, such
// as to drain a broker. It reaches them by moves, each of which is the reassignment of one replica. Only the active
// controller knows how far the balancer is, so its checks say nothing without that controller's report.

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"yakt/controller/report"
	"yakt/records/collections"
	"yakt/records/text/printed"
	"yakt/records/text/shell"
)

// checkBalancer runs the checks that fit the state of the balancer.
func (c *cluster) checkBalancer(checks *checkList) {
	if c.active.Goals == nil {
		return
	}
	progress := c.active.Goals.Visible(c.sight.Topic)

	switch progress.State {
	case report.GoalsPaused:
		c.checkGoalsPaused(checks, &progress)
	case report.GoalsReached:
		checkGoalsReached(checks, &progress)
	default:
		checkGoalsRunning(checks, &progress)
		checkGoalsSlow(checks, &progress)
		checkRateTooLow(checks, &progress)
		checkGoalsBlocked(checks, &progress)
	}
}

var goalsPausedCheck = definition{
	code: "GOALS_PAUSED", severity: Note, except: exception{Warning, "after a restore, recovery or migration"},
	meaning: `The balancer is paused and starts no moves.`,
	action:  `Review the goals with {yakt goals}, then undo them or run {yakt goals --resume}.`,
}

// checkGoalsPaused reports on a balancer that is paused. It warns if a restore, a recovery or a migration has paused
// the goals. An operator's pause is only a note: it may be for a rolling restart, which waits for the verdict ok.
func (c *cluster) checkGoalsPaused(checks *checkList, progress *report.Progress) {
	isContinued := report.GoalsContinued(c.img)
	hint := progress.Reason
	if isContinued {
		// The balancer's own reason would repeat the step.
		hint = "The balancer's goals, such as drains and rebalances, were set before a restore, recovery or migration. " +
			"They stay paused until you run `yakt goals --resume`."
	}

	summary := "The balancer is paused: " + nameGoals(progress.Goals) + "."
	fix := newRemedy(ResumeGoals, noNode).withHint(hint)
	checks.add(goalsPausedCheck.exceptIf(isContinued), goalsAsFinding(progress.Goals), summary, fix)
}

var goalsReachedCheck = definition{
	code: "GOALS_REACHED", severity: Note,
	meaning: `A drain or demotion is complete, and the balancer keeps enforcing it: a drained broker is skipped for new partitions,
		and a demoted one in elections.`,
	action: `Stop and unregister the broker, or repeat the drain or demote command with {--undo}. A
		[policy's drain](reference/policy-rules.md#repairs) does not accept {--undo}, but ends automatically if the broker returns.`,
}

// checkGoalsReached reports on a balancer that has nothing left to do. It reports the goals that stay in force, such as
// a drain.
func checkGoalsReached(checks *checkList, progress *report.Progress) {
	summary := "The balancer has nothing left to do for these goals, but keeps enforcing them until you undo them: " + nameGoals(progress.Goals) + "."
	fix := newRemedy(EndGoals, noNode)
	fix.ownSentences = map[Action]string{EndGoals: howToEndGoals(progress.Goals)}
	if areAllAutomatic(progress.Goals) {
		summary = "The balancer has reached these goals, which their policies remove automatically: " + nameGoals(progress.Goals) + "."
		fix = remedy{}
	}
	if repaired := brokersOfGoals(progress.Goals, isAutomaticDrain); len(repaired) > 0 {
		fix.hint = "An automatic drain (repair.after) cannot be undone, and ends if the broker returns. " +
			fillInFirst("If NODES will not return, run `yakt unregister ID`.", kindBroker, repaired)
	}
	checks.add(goalsReachedCheck, goalsAsFinding(progress.Goals), summary, fix)
}

// howToEndGoals says how to end an operator's drains and demotions. It returns "" if there are none.
func howToEndGoals(goals []report.Goal) string {
	byOperator := func(kind report.GoalKind) []int32 {
		return brokersOfGoals(goals, func(goal report.Goal) bool { return goal.Kind == kind && goal.Policy == "" })
	}
	ofDrains := fillInFirst("To use NODES again, run `yakt drain ID --undo`; to remove it, stop it and run `yakt unregister ID`.",
		kindBroker, byOperator(report.GoalDrain))
	ofDemotions := fillInFirst("To let NODES lead again, run `yakt demote ID --undo`.", kindBroker, byOperator(report.GoalDemote))
	sentences := []string{ofDrains, ofDemotions}
	for _, goal := range atMost(maxNamed, goals) {
		if goal.Kind == report.GoalDrainDir {
			sentences = append(sentences, goal.HowToEndDiskDrain())
		}
	}
	return strings.Join(collections.Without(sentences, ""), " ")
}

// brokersOfGoals returns the brokers of the goals that a function selects.
func brokersOfGoals(goals []report.Goal, selects func(report.Goal) bool) (brokers []int32) {
	for _, goal := range goals {
		if goal.Broker != nil && selects(goal) {
			brokers = append(brokers, *goal.Broker)
		}
	}
	return brokers
}

// undoCommands returns the command that cancels each of an operator's goals, unless the caller may not see its topic.
func undoCommands(goals []report.Goal) (commands []string) {
	for _, goal := range goals {
		hidesTopic := goal.Kind == report.GoalReplicas && goal.Topic == ""
		if goal.Policy == "" && !hidesTopic {
			commands = append(commands, goal.UndoCommand())
		}
	}
	return commands
}

func isAutomaticDrain(goal report.Goal) bool {
	return goal.Kind == report.GoalDrain && goal.Policy != ""
}

// areAllAutomatic reports whether policies have set all of some goals. Those cannot be undone.
func areAllAutomatic(goals []report.Goal) bool {
	return len(goals) > 0 && !slices.ContainsFunc(goals, func(goal report.Goal) bool { return goal.Policy == "" })
}

var goalsRunningCheck = definition{
	code: "GOALS_RUNNING", severity: Note,
	meaning: `The balancer is working.`,
	action:  `Follow its progress with {yakt goals --wait}.`,
}

func checkGoalsRunning(checks *checkList, progress *report.Progress) {
	if progress.State != report.GoalsPlanning && progress.State != report.GoalsMoving {
		return
	}

	_, done := progress.Done()
	summary := fmt.Sprintf("The balancer is working on %s: %s.", nameGoals(progress.Goals), done)
	fix := newRemedy(FollowGoals, noNode).withHint(progress.Reason)
	checks.add(goalsRunningCheck, goalsAsFinding(progress.Goals), summary, fix)
}

var goalsSlowCheck = definition{
	code: "GOALS_SLOW", severity: Note,
	meaning: `A move is much slower than its throttle allows, or is waiting to remove the old replica. A move with no progress
		appears under {GOALS_BLOCKED}.`,
	action: `If the check lists throttles left by another tool, delete them with {yakt topics alter TOPIC --delete KEY}
		and {yakt brokers alter ID --delete KEY}.`,
}

func checkGoalsSlow(checks *checkList, progress *report.Progress) {
	found := partitionsAsFinding(progress.Slow())

	summary := "The balancer is making slow progress on " + printed.Amount(found.total, "partition") + "."
	checks.add(goalsSlowCheck, found, summary, newRemedy(FollowGoals, noNode))
}

var goalsRateTooLowCheck = definition{
	code: "GOALS_RATE_TOO_LOW", severity: Warning,
	meaning: `A new replica cannot catch up, because producers write faster than the replication throttle allows.`,
	action:  `Run {yakt goals --rate RATE} with the suggested rate, or wait for less traffic.`,
}

func checkRateTooLow(checks *checkList, progress *report.Progress) {
	if progress.RateNeeded <= 0 {
		return
	}

	// The advice is the next whole number above the rate that is needed.
	advisedMiB := progress.RateNeeded/mebibyte + 1
	fix := newRemedy(RaiseRate, noNode)
	fix.ownSentences = map[Action]string{RaiseRate: fmt.Sprintf("Raise the balancer's rate with `yakt goals --rate %dMiB`.", advisedMiB)}
	summary := fmt.Sprintf("A new replica cannot catch up at the balancer's throttle of %s/s.", printed.ExactBytes(progress.Rate))
	checks.add(goalsRateTooLowCheck, goalsAsFinding(progress.Goals), summary, fix)
}

var goalsBlockedCheck = definition{
	code: "GOALS_BLOCKED", severity: Warning,
	meaning: `The balancer cannot move some or all partitions, for example because of a full disk or a missing leader. Other
		partitions keep moving.`,
	action: `Fix the cause, and the balancer resumes automatically. To cancel your goal, repeat its command with {--undo}.`,
}

// checkGoalsBlocked warns of partitions that the balancer cannot move. If the balancer cannot go on, and no partition
// is the reason, it names the goals instead.
func checkGoalsBlocked(checks *checkList, progress *report.Progress) {
	found := partitionsAsFinding(progress.Blocked)
	summary := "The balancer cannot move " + printed.Amount(found.total, "partition") + "."
	if found.total == 0 && progress.State == report.GoalsBlocked {
		found = goalsAsFinding(progress.Goals)
		summary = "The balancer cannot continue with " + nameGoals(progress.Goals) + "."
	}

	summary = strings.TrimSpace(summary + " " + progress.Reason)
	fix := newRemedy(Unblock, noNode)
	if commands := undoCommands(progress.Goals); len(commands) > 0 {
		fix.ownSentences = map[Action]string{
			Unblock: "Fix the cause, and the balancer resumes automatically. To cancel the work instead, run " + listCommands(commands) + ".",
		}
	}
	if areAllAutomatic(progress.Goals) {
		fix = remedy{}.withHint("Fix the cause, and the automatic repair or disk balancing resumes.")
	}
	checks.add(goalsBlockedCheck, found, summary, fix)
}

// goalMeanings explains each kind of goal to an operator.
var goalMeanings = map[report.GoalKind]string{
	report.GoalDrain:     "move all replicas off the broker, and assign it no new ones",
	report.GoalDrainDir:  "move all replicas off the log directory, and put no new ones there",
	report.GoalLogDirs:   "move replicas into the directories that reassignments have named",
	report.GoalDemote:    "make the broker leader only where no other broker can lead",
	report.GoalRebalance: "spread replicas, leaders and bytes evenly",
	report.GoalReplicas:  "change the topic's replication factor",
	report.GoalRelieve:   "move replicas off the broker until its disk usage is below the threshold",
}

// goalsAsFinding returns some goals as the objects of a check. Without goals, such a check is dropped.
func goalsAsFinding(goals []report.Goal) finding {
	var found finding
	for _, goal := range goals {
		found.add("goal", goal.String(), goalMeanings[goal.Kind])
	}
	return found
}

// nameGoals lists the first goals for a sentence, as in "drain 103, demote 104".
func nameGoals(goals []report.Goal) string {
	var names []string
	for _, goal := range atMost(maxNamed, goals) {
		names = append(names, goal.String())
	}
	if len(goals) > maxNamed {
		names = append(names, fmt.Sprintf("%d more", len(goals)-maxNamed))
	}
	return strings.Join(names, ", ")
}

// partitionsAsFinding returns partitions from the balancer's report as the objects of a check.
func partitionsAsFinding(partitions report.NamedPartitions) finding {
	found := finding{total: partitions.Count}
	for _, p := range atMost(MaxListed, partitions.First) {
		found.objects = append(found.objects, partitionObject(p.Topic, p.Partition, p.Reason))
	}
	return found
}

// isBalancerMove reports whether the reassignment of a partition is a move of the balancer.
func (c *cluster) isBalancerMove(p *partition) bool {
	if c.active.Goals == nil {
		return false
	}
	return slices.ContainsFunc(c.active.Goals.Running, func(move report.RunningMove) bool {
		return !move.IsLocal() && move.Partition == p.id && move.Topic == p.topic.Name
	})
}

// isBalancerTarget reports whether a broker has the new replica of the balancer's move of a partition.
func (c *cluster) isBalancerTarget(p *partition, broker int32) bool {
	return c.active.Goals != nil && slices.ContainsFunc(c.active.Goals.Running, func(move report.RunningMove) bool {
		return !move.IsLocal() && move.To == broker && move.Partition == p.id && move.Topic == p.topic.Name
	})
}

// cancelHint says how to give up the reassignment of a partition.
func (c *cluster) cancelHint(p *partition) string {
	if c.isBalancerMove(p) {
		return "The balancer started this reassignment, and chooses another target if the target broker stays down; see `yakt goals`."
	}
	if c.facts.Shadow {
		return "To cancel the reassignment, run `kafka-reassign-partitions.sh --cancel`."
	}
	if !c.visible(p.topic) {
		return "To cancel the reassignment, run `yakt reassign cancel TOPIC PARTITION`."
	}
	command := shell.Command("reassign cancel", []string{p.topic.Name, fmt.Sprint(p.id)})
	return "To cancel the reassignment of " + p.name() + ", run `" + command + "`."
}

var brokerWithoutRackCheck = definition{
	code: "BROKER_WITHOUT_RACK", severity: Note,
	meaning: `Only some brokers have a rack. As with Apache's controller, the others count as one more rack, so they can get a
		replica of every new partition. {yakt rebalance} refuses to run.`,
	action: `Set their {broker.rack}, and restart them.`,
}

// checkRacks finds brokers without a rack, while others have one. It is only a note, because a rolling restart that
// sets the racks waits for the verdict ok.
func (c *cluster) checkRacks(checks *checkList) {
	var found finding
	for _, id := range report.WithoutRack(c.img, report.Drained(c.img)) {
		found.addNode(kindBroker, id, "new topics treat it as a rack of its own, and a rebalance is refused")
	}

	summary := found.subjectWith("has", "have") + " no broker.rack, although other brokers do."
	checks.add(brokerWithoutRackCheck, found, summary, found.remedyForAll(SetRack))
}

// A broker is only worth a note if it has far fewer replicas than the fullest one in its rack, by both these limits.
const (
	// minImbalance is the least difference, in replicas.
	minImbalance = 10
	// imbalanceDivisor makes the least difference a fifth of the fullest broker's replicas.
	imbalanceDivisor = 5
)

var brokersUnevenCheck = definition{
	code: "BROKERS_UNEVEN", severity: Note,
	meaning: `A broker, usually a new one, has at least 20% and ten replicas fewer than another in its rack. The check compares
		only counts, and is skipped while replicas are moving or a broker is not healthy.`,
	action: `Preview a rebalance with {yakt rebalance}.`,
}

// checkUnevenBrokers reports the brokers that have far fewer replicas than others. It compares them only within a rack,
// because racks of different sizes force different counts.
func (c *cluster) checkUnevenBrokers(checks *checkList, partitions *scanResult) {
	if !c.couldRebalanceNow(&partitions.groups) {
		return
	}

	replicasOf := func(broker int32) int {
		replicas, _ := c.img.NumReplicas(broker)
		return replicas
	}
	byReplicas := func(a, b int32) int { return replicasOf(a) - replicasOf(b) }

	var found finding
	racks := c.undrainedBrokersByRack()
	for _, rack := range slices.Sorted(maps.Keys(racks)) {
		fullest := slices.MaxFunc(racks[rack], byReplicas)
		most := replicasOf(fullest)
		for _, id := range racks[rack] {
			own := replicasOf(id)
			difference := most - own
			if difference >= minImbalance && difference >= most/imbalanceDivisor {
				detail := fmt.Sprintf("it has %s, and broker %d has %d", printed.Amount(own, "replica"), fullest, most)
				found.addNode(kindBroker, id, detail)
			}
		}
	}

	summary := found.subjectWith("has", "have") + " far fewer replicas than other brokers."
	checks.add(brokersUnevenCheck, found, summary, newRemedy(Rebalance, noNode))
}

// couldRebalanceNow reports whether a rebalance would neither be refused nor have to wait: no replica is moving, the
// balancer is idle, all brokers have a rack or none does, and each broker serves unless it is drained.
func (c *cluster) couldRebalanceNow(groups *stateGroups) bool {
	if groups.of(Reassigning).total > 0 || groups.of(Stuck).total > 0 {
		return false
	}
	if c.active.Goals == nil || c.active.Goals.State != report.GoalsReached {
		return false
	}
	if len(report.WithoutRack(c.img, report.Drained(c.img))) > 0 {
		return false
	}

	for b := range c.img.Brokers() {
		if !c.isDrained(b.ID) && c.notKnownToServe(b.ID) {
			return false
		}
	}
	return true
}

// undrainedBrokersByRack returns the brokers that are meant to have replicas. Those without a rack are under "".
func (c *cluster) undrainedBrokersByRack() map[string][]int32 {
	racks := map[string][]int32{}
	for b := range c.img.Brokers() {
		if c.isDrained(b.ID) {
			continue
		}
		rack := ""
		if b.Rack != nil {
			rack = *b.Rack
		}
		racks[rack] = append(racks[rack], b.ID)
	}
	return racks
}

// isDrained reports whether the balancer has the goal to drain a broker. The active controller must have reported
// its goals.
func (c *cluster) isDrained(broker int32) bool {
	return slices.ContainsFunc(c.active.Goals.Goals, func(goal report.Goal) bool {
		return goal.Kind == report.GoalDrain && goal.Broker != nil && *goal.Broker == broker
	})
}
