package sim

// In the scenario Slowness, one broker answers late, is throttled, or has a disk that hangs. The controllers have their default
// settings. Apache's controller sends brokers no requests, so none of that would delay its elections. slowprogress.go has the
// invariants.

import (
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/integration/sim/invariant"
)

// electionInterval is the default of leader.imbalance.check.interval.seconds.
const electionInterval = 5 * time.Minute

// queueTimes are the times for which requests wait at an overloaded broker. The last one is beyond the longest timeout.
var queueTimes = []time.Duration{
	200 * time.Millisecond, 600 * time.Millisecond, 1100 * time.Millisecond, 3 * time.Second, 10 * time.Second,
	25 * time.Second, 45 * time.Second,
}

func (w *world) runSlowness() {
	w.moves = &moves{absent: map[int32]time.Duration{}}
	w.slow = &slowProgress{due: map[partitionKey]*dueElection{}}
	w.settings.MaxIdleInterval = noOpInterval
	w.settings.LeaderImbalanceInterval = electionInterval / intervalFactor
	w.settings.EarlyLeaderReturn = true
	w.startWithRecords(4)
	w.operator = &operator{w: w, foreign: map[partitionKey]bool{}}
	w.watchMoves()
	w.watchElections()

	victim := w.drawBroker()
	switch w.seed % 6 {
	case 0, 1:
		w.slowDown(victim)
		w.reverseReplicas()
	case 2:
		w.slowDown(victim)
		w.restartAndAwaitLeaders(w.withAnother(victim)[1:])
	case 3:
		w.restartAndAwaitLeaders(w.brokers)
	case 4:
		w.slowDown(victim)
		w.reachGoalDespite(victim)
	case 5:
		w.hangThroughFailovers(victim)
	}
	w.awaitDueElections()
}

// slowDown overloads or throttles a broker. In some runs, a follower also stays far behind its leaders, but in their ISRs.
func (w *world) slowDown(b *broker) {
	w.count("faults")
	if w.plot.IntN(6) == 0 {
		w.count("brokers throttled")
		b.load.throttleTime = time.Second // Kafka's limit for a quota of request time
	} else {
		b.load.queueTime = queueTimes[w.plot.IntN(len(queueTimes))] * time.Duration(90+w.plot.IntN(21)) / 100
	}
	w.tell("broker %d has the load %+v", b.id, b.load)

	if w.plot.IntN(4) == 0 {
		follower := w.drawBroker()
		follower.load.trail = lagTime - 5*time.Second
		w.count("followers that trail")
		w.tell("broker %d copies each record after %v", follower.id, follower.load.trail)
	}
	w.runFor(w.upToOneOf(time.Second, time.Minute))
}

// trail returns how long a follower takes to copy a record. Its fetches wait at an overloaded leader like any other request.
func (b *broker) trail(leader *broker) time.Duration {
	return max(b.load.trail, min(leader.load.queueTime/2, lagTime/2))
}

// recordsToCopy returns the length of a leader's log without the records that a follower cannot have copied yet.
func (b *broker) recordsToCopy(leader *broker, from *replica) int {
	newest := int((b.w.now - b.trail(leader)) / round)
	end := len(from.log)
	for end > 0 && from.log[end-1].round > newest {
		end--
	}
	return end
}

// reverseReplicas gives each partition another preferred leader, as a tool may. Only the timer then elects them.
func (w *world) reverseReplicas() {
	w.tell("all lists of replicas are reversed")
	for t := range w.oracle.head.Stable().Topics() {
		for id, p := range t.Partitions() {
			reversed := slices.Clone(p.Replicas)
			slices.Reverse(reversed)
			req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
			req.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{
				{Topic: t.Name, Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Partition: id, Replicas: reversed}}},
			}
			w.carryOut(req, func() bool {
				_, changed := image.PartitionKey{Topic: t.ID, ID: id}.Lookup(w.oracle.head)
				return slices.Equal(changed.Replicas, reversed)
			})
		}
	}
}

// restartAndAwaitLeaders stops some brokers, and starts them in the same order, so the first ones may find their partitions
// offline. Each must get back the partitions without a slow replica long before the timer fires.
func (w *world) restartAndAwaitLeaders(brokers []*broker) {
	for _, b := range brokers {
		w.tell("broker %d stops", b.id)
		b.shutDown(forever)
		w.within(time.Minute, func() string { return missingUnless(b.state == brokerDown, "it runs") })
		b.kill(forever)
	}
	for _, b := range brokers {
		b.start()
		w.runFor(w.upToOneOf(w.pace.session))
	}
	w.await("the brokers are back", w.missingBroker)

	isAway := func(_ partitionKey, p *image.Partition) bool {
		return p.Leader != p.Preferred() && w.areQuick(p.Replicas...)
	}
	missing := w.within(2*time.Minute, func() string { return w.firstPartitionThat("lacks its preferred leader", isAway) })
	if hasCaughtUp := w.missingReplica() == ""; missing != "" && hasCaughtUp {
		violate(invariant.RestartedBrokersLeadEarly, "two minutes after a restart, %s", missing)
	}
	w.count("restarts with early returns")
}

func missingUnless(done bool, missing string) string {
	if done {
		return ""
	}
	return missing
}

// reachGoalDespite demotes a slow broker, or drains it or another one.
func (w *world) reachGoalDespite(slow *broker) {
	if slices.ContainsFunc(w.brokers, func(b *broker) bool { return b.load.trail > 0 || b.isTooSlow() }) {
		w.setGoal(report.Goal{Kind: report.GoalDemote, Broker: &slow.id})
		w.runFor(3 * time.Minute) // It may wait, but must lose no records.
		return
	}

	goal, limit := report.Goal{Kind: report.GoalDemote, Broker: &slow.id}, slow.handoverTime()
	if w.plot.IntN(2) == 0 {
		goal, limit = report.Goal{Kind: report.GoalDrain, Broker: &w.drawBroker().id}, 10*limit
	}
	w.setGoal(goal)
	missing := w.within(limit, w.missingMoves)

	// The sizes of a very slow broker come too late. The moves then wait for the operator, and their remedy must work.
	if strings.Contains(missing, "yakt goals --resume") {
		w.tell("the operator resumes the goals")
		w.count("goals resumed")
		w.storeGoals(report.GoalChange{Pause: new(false), Rate: moveRate, AcceptStalls: true})
		missing = w.within(limit, w.missingMoves)
	}
	if missing != "" {
		violate(invariant.SlowBrokersHandOver, "after %v, %s", limit, missing)
	}
	w.count("goals reached despite a slow broker")
}

// hangThroughFailovers lets a disk hang while the timer fires, and then while five controllers crash in turn.
func (w *world) hangThroughFailovers(b *broker) {
	w.reverseReplicas()
	w.runFor(w.upToOneOf(electionInterval - time.Minute))
	w.count("faults")
	w.tell("a disk of broker %d hangs", b.id)
	b.load.logsLocked, b.load.lockedSince = true, w.now
	w.runFor(max(electionInterval+time.Minute-w.now, 90*time.Second))

	for range 5 {
		w.await("all controllers run", func() string {
			return missingUnless(w.workingController() != nil && w.unavailable() == 0, "one is down")
		})
		w.crashActiveController()
		w.runFor(w.pace.session + w.upToOneOf(time.Minute))
	}
	w.count("hangs through failovers")
}

// awaitDueElections runs until watchElections expects nothing more.
func (w *world) awaitDueElections() {
	w.runFor(2 * time.Second)
	w.within(time.Hour, func() string { return missingUnless(len(w.slow.due) == 0, "an election is due") })
}
