package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/controller/report"
	"yakt/integration/sim/policycheck"
)

// These are the faults of the scenario Policies. Unlike an outage, most of them last until the end of the run. So a policy
// cannot pass by waiting for a tidy cluster.

// drawTroubles returns what happens in a run, in its order. If a broker dies, that is victim.
func (w *world) drawTroubles(victim *broker) []func() {
	full := w.drawBroker()
	troubles := []func(){
		func() { w.disturbMoves(victim) },
		func() { w.disturbMoves(victim) },
		func() { w.fillDisk(full) },
	}
	sometimes := func(oneIn int, trouble func()) {
		if w.plot.IntN(oneIn) == 0 {
			troubles = append(troubles, trouble)
		}
	}
	sometimes(4, func() { w.fillDisk(w.drawBroker()) })
	sometimes(4, w.takeRoom)
	sometimes(3, func() { w.churnTopics(full, 10*time.Second+w.upToOneOf(time.Minute)) })
	sometimes(6, w.deleteLargeTopic)
	sometimes(6, w.addTopic)
	sometimes(3, w.makeFollowerLag)
	sometimes(4, w.setOperatorsGoal)

	switch w.plot.IntN(6) {
	case 0:
		troubles = append(troubles, func() { w.killForGood(victim) })
	case 1:
		troubles = append(troubles, func() {
			w.killForGood(victim)
			w.strandReplacements(victim, 2)
		})
	case 2:
		troubles = append(troubles, func() { w.beginCrashLoop(victim) })
	case 3:
		troubles = append(troubles, func() { w.cutPowerOfRack(victim) })
	}
	w.plot.Shuffle(len(troubles), func(i, j int) { troubles[i], troubles[j] = troubles[j], troubles[i] })
	return troubles
}

func (w *world) drawBroker() *broker { return w.brokers[w.plot.IntN(len(w.brokers))] }

// recordFault records a fault that takes some time to have its whole effect.
func (w *world) recordFault(takes time.Duration) {
	w.policies.lastFault = max(w.policies.lastFault, w.now+takes)
}

func (w *world) fillDisk(b *broker) {
	percent := policycheck.RelieveAbove + 2 + w.plot.IntN(10)
	w.tell("other files fill the disk of broker %d to %d %%", b.id, percent)
	w.policies.disks[b.id].fillTo(percent)
}

// takeRoom leaves each disk room for only a few replicas, or for none.
func (w *world) takeRoom() {
	w.tell("other files take room on all disks")
	for _, b := range w.brokers {
		w.policies.disks[b.id].fillTo(60 + w.plot.IntN(20))
	}
}

// leaveRoomOnSharedDisk leaves room for a few replicas on the disk that two brokers share, and hardly any elsewhere. So the
// moves to both of them compete for it.
func (w *world) leaveRoomOnSharedDisk() {
	w.tell("other files leave room only on the shared disk")
	for _, b := range w.brokers {
		if d := w.policies.disks[b.id]; len(d.brokers) > 1 {
			d.fillTo(66 + w.plot.IntN(6))
		} else {
			d.fillTo(74 + w.plot.IntN(6))
		}
	}
}

func (w *world) killForGood(b *broker) {
	w.tell("broker %d dies for good", b.id)
	b.stop(false, forever)
}

// strandReplacements cuts some new replicas off from their leaders, just after each has joined an ISR in place of a dead broker.
func (w *world) strandReplacements(dead *broker, count int) {
	img := w.oracle.head.Stable()
	img.EachPartition(func(t *image.Topic, id int32, p *image.Partition) bool {
		newest := w.broker(p.Replicas[len(p.Replicas)-1])
		hasJustJoined := w.policies.checker.IsMoving(fmt.Sprint(t.Name, "-", id)) && p.InISR(newest.id) && p.Leader != newest.id
		if hasJustJoined && p.HasReplica(dead.id) && len(p.ISR) == 2 && newest.reaches(w.broker(p.Leader)) {
			newest.cannotFetchFrom = append(newest.cannotFetchFrom, p.Leader)
			w.recordFault(2 * lagTime)
			w.count("new replicas cut off")
			w.tell("broker %d gets no more records from broker %d", newest.id, p.Leader)
			count--
		}
		return count > 0
	})
	if count > 0 && !w.policies.over {
		w.after(round, func() { w.strandReplacements(dead, count) })
	}
}

// cutPowerOfRack hits all brokers if they have no racks.
func (w *world) cutPowerOfRack(of *broker) {
	w.tell("the power fails for broker %d and its rack", of.id)
	for _, b := range w.brokers {
		if w.rackOf(b.id) == w.rackOf(of.id) {
			down := 2*policycheck.RepairAfter + w.upToOneOf(2*policycheck.RepairAfter)
			b.losePower(down)
			w.recordFault(down)
		}
	}
}

// beginCrashLoop lets a supervisor start a broker again and again, each time before repair.after has passed. Each process
// registers and dies. It either fails to load its logs, or serves for a few seconds.
func (w *world) beginCrashLoop(b *broker) {
	down := 20*time.Second + w.upToOneOf(30*time.Second)
	up := time.Second + w.upToOneOf(5*time.Second, 20*time.Second)
	b.cannotLoadLogs = w.plot.IntN(3) > 0
	w.count("crash loops")
	w.tell("broker %d is down for %v and up for %v in turn; it loads its logs: %v", b.id, down, up, !b.cannotLoadLogs)

	var crash func()
	crash = func() {
		if !w.policies.over {
			b.kill(down)
			w.after(down+up, crash)
		}
	}
	crash()
}

// makeFollowerLag cuts a follower off from the leader of one of its partitions. It falls out of the ISRs of all partitions
// that the two have in these roles, and a move between them copies nothing.
func (w *world) makeFollowerLag() {
	var led []image.Partition
	w.oracle.head.Stable().EachPartition(func(_ *image.Topic, _ int32, p *image.Partition) bool {
		if p.HasLeader() && len(p.Replicas) > 1 {
			led = append(led, *p)
		}
		return true
	})
	if len(led) == 0 {
		return
	}

	p := led[w.plot.IntN(len(led))]
	followers := without(p.Replicas, []int32{p.Leader})
	follower := w.broker(followers[w.plot.IntN(len(followers))])
	follower.cannotFetchFrom = append(follower.cannotFetchFrom, p.Leader)
	w.count("lagging followers")
	w.tell("broker %d gets no records from broker %d", follower.id, p.Leader)
}

func (b *broker) lags() bool { return len(b.cannotFetchFrom) > 0 }

// nearlyEmpty is what retention leaves of a topic that comes and goes.
const nearlyEmpty = 1

// churnTopics creates a nearly empty topic on a broker and deletes it, once in each period.
func (w *world) churnTopics(on *broker, period time.Duration) {
	other := w.brokers[(slices.Index(w.brokers, on)+1)%len(w.brokers)]
	w.tell("a topic on brokers %d and %d comes and goes every %v", on.id, other.id, period)

	var churn func()
	churn = func() {
		if w.policies.over {
			return
		}
		topic := newTopic(w.nextTopic(1, 2, nearlyEmpty))
		assignment{{on.id, other.id}}.applyTo(&topic)
		w.sendCreation(topic)
		w.after(period/2, func() { w.sendDeletion(topic.Topic) })
		w.after(period, churn)
	}
	churn()
}

// addTopic creates a topic that stays, and grows to the usual size.
func (w *world) addTopic() {
	keep := w.policies.keep
	name := w.nextTopic(len(w.brokers), 2, keep)
	w.tell("the topic %s is created", name)
	w.sendCreation(newTopic(name))
	w.recordFault(time.Duration(keep)*round + w.pace.session)
}

func (w *world) deleteLargeTopic() {
	name := topicName(3, len(w.brokers), 3)
	w.tell("the topic %s is deleted", name)
	w.sendDeletion(name)
}

func (w *world) sendCreation(topic kmsg.CreateTopicsRequestTopic) {
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Version = 7
	req.Topics = []kmsg.CreateTopicsRequestTopic{topic}
	w.sendAsApplication(req)
}

func (w *world) sendDeletion(topic string) {
	w.count("topics deleted")
	w.sendAsApplication(&kmsg.DeleteTopicsRequest{Version: 5, TopicNames: []string{topic}})
}

// sendAsApplication sends a request until a controller answers it, and ignores the answer.
func (w *world) sendAsApplication(req kmsg.Request) {
	c := &retriedCall{conn: w.recovery.conn, node: &w.recovery.node, timeout: w.pace.session}
	c.request = func() kmsg.Request { return req }
	c.done = func(kmsg.Response) {}
	c.run()
}

// setOperatorsGoal lets an operator ask for a goal once, and walk away. The goal may be refused, or stay blocked.
func (w *world) setOperatorsGoal() {
	choices := []report.Goal{
		{Kind: report.GoalRebalance},
		{Kind: report.GoalRebalance},
		{Kind: report.GoalDrain, Broker: &w.drawBroker().id},
		{Kind: report.GoalReplicas, Topic: topicName(2, len(w.brokers), 2), Replicas: 3},
	}
	change := report.GoalChange{Add: []report.Goal{choices[w.plot.IntN(len(choices))]}, AcceptStalls: true}
	if n := w.leader(); n != nil && n.ctl.Active() {
		w.operator.send(n, change, func(refusal *plan.Refusal) {
			w.tell("the operator asks for %s: %v", goalsText(change.Add), refusal)
		})
	}
}
