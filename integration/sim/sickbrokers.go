package sim

// The scenario Sickness runs with the policies demote.after and max.shutdown.delay. A run has one of four plots: a cluster
// without a sick broker, a single sick broker that must be demoted, faults that only look like that, or all kinds together.
// sickness.go has the faults, and demotions.go the invariants that hold in every plot.

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/integration/sim/invariant"
)

const (
	// handoverTime is the time from the demotion of a stalled broker until writes resume. It is far below lagTime, so no
	// leader may have to drop that broker itself.
	handoverTime = 8 * time.Second
	// failoverTime is what a crash of the active controller may add to that.
	failoverTime = 15 * time.Second
	// firstWaitFactor times demote.after is the manual's wait for a broker's first return. It doubles with each relapse.
	firstWaitFactor = 10
)

// sickBrokers is the state of the scenario.
type sickBrokers struct {
	demoteAfter time.Duration
	// idle has the partitions to which nobody writes.
	idle map[partitionKey]bool
	// topics is the number in the name of the latest topic.
	topics int
	// crashesBetweenSteps lets the active controller crash when the next demotion has begun.
	crashesBetweenSteps bool

	demotions demotions
}

func (w *world) runSickness() {
	w.startWithSickness()
	switch w.seed / 2 % 4 { // Each plot needs even seeds, whose mass changes take several steps.
	case 0:
		w.disturbHealthyCluster()
	case 1:
		w.sickenOneBroker()
	case 2:
		w.misleadNewController()
	case 3:
		w.mixAilments()
	}

	clear(w.sick.idle)
	w.awaitEndOfDemotion()
	w.awaitRecovery()
	w.awaitPreferredLeaders()
	w.countRecords()
}

func (w *world) startWithSickness() {
	s := &sickBrokers{idle: map[partitionKey]bool{}, topics: 4, demotions: newDemotions()}
	w.sick = s
	w.settings.MaxIdleInterval = noOpInterval
	w.startWithRecords(3 + int(w.seed%3))
	w.operator = &operator{w: w, foreign: map[partitionKey]bool{}}
	w.createTopic(newTopic(topicName(s.topics, len(w.brokers), 3+w.plot.IntN(min(len(w.brokers)-2, 2)))))
	w.watchSickness()

	s.demoteAfter = []time.Duration{5, 5, 10, 20}[w.plot.IntN(4)] * time.Second
	w.changePolicies(plan.PolicyChange{Set: map[string]string{"demote.after": s.demoteAfter.String()}})
	w.delayShutdowns()
	w.tell("demote.after is %v, and min.insync.replicas %d", s.demoteAfter, w.settings.MinISR)
	w.runFor(w.upToOneOf(20 * time.Second))
}

// disturbHealthyCluster is the plot without a sick broker, in which any demotion breaks an invariant.
func (w *world) disturbHealthyCluster() {
	w.drawIdlePartitions(w.drawBroker())
	for range 4 + w.plot.IntN(4) {
		w.disturb()
		w.runFor(w.upToOneOf(time.Second, 20*time.Second, time.Minute))
	}
}

// sickenOneBroker is the plot in which the policy has no excuse. The broker falls sick and recovers, once or twice.
func (w *world) sickenOneBroker() {
	victim := w.drawBroker()
	kind := w.drawSickness()
	if w.plot.IntN(3) == 0 {
		w.makeIdle(func(t *image.Topic, _ *image.Partition) bool { return t.Name == topicName(3, len(w.brokers), 3) })
	}

	firstWait := w.sickenAndHeal(victim, kind)
	if firstWait == 0 || w.plot.IntN(2) == 0 {
		return
	}
	w.count("relapses")
	w.runFor(w.upToOneOf(20 * time.Second))
	if wait := w.sickenAndHeal(victim, kind); wait < firstWait*3/2 {
		violate(invariant.RelapsesWaitLonger, "broker %d leads again after %v of health; the first time, that took %v", victim.id, wait, firstWait)
	}
}

// sickenAndHeal expects writes to resume despite a sick broker, and its leadership to return once it is well. It returns
// for how long the recovered broker has stayed demoted, or 0 if writes have resumed without a demotion.
func (w *world) sickenAndHeal(victim *broker, kind ailment) (wait time.Duration) {
	var excused time.Duration
	if kind.stalls && w.plot.IntN(4) == 0 { // A leader that has dropped its followers cannot be replaced afterwards.
		excused = w.openMaintenanceWindow()
	}
	handover := handoverTime
	if w.plot.IntN(3) == 0 {
		w.sick.crashesBetweenSteps = true
		handover += failoverTime
		excused += failoverTime
	}

	heal := w.beginAilment(kind, victim)
	deadline := w.now + kind.longestOutage + excused
	w.runFor(4 * round)
	if kind.stalls {
		if missing := w.within(deadline-w.now, victim.missingDemotion); missing != "" {
			violate(invariant.SickBrokersAreDemoted, "%s, but %s", kind.name, missing)
		}
		if w.sick.demotions.api == demotionAPI { // If it has dropped its followers first, it is not known to be a bad follower.
			deadline = min(deadline, w.now+handover)
		}
	}
	since := w.now
	if missing := w.within(deadline-w.now, func() string { return w.missingWritesWithout(victim, since) }); missing != "" {
		violate(invariant.WritesResume, "%s (broker %d), and %s", kind.name, victim.id, missing)
	}
	w.count("outages ended")
	w.sick.crashesBetweenSteps = false

	w.runFor(w.upToOneOf(10*time.Second, 10*time.Second, (firstWaitFactor+2)*w.sick.demoteAfter))
	heal()
	if victim.missingDemotion() != "" {
		return 0
	}
	return w.awaitReturn(victim)
}

// awaitReturn waits until a demoted broker that has recovered leads again. It returns the time from full ISRs to the end of
// the demotion.
func (w *world) awaitReturn(b *broker) (wait time.Duration) {
	if missing := w.within(10*time.Minute, w.missingReplica); missing != "" {
		violate(invariant.RecoversWithinBound, "ten minutes after the last fault, %s", missing)
	}
	recovered := w.now
	w.awaitEndOfDemotion()
	wait = w.now - recovered

	if missing := w.within(time.Minute, b.missingLeadership); missing != "" {
		violate(invariant.LeadershipReturns, "a minute after the end of a demotion, %s", missing)
	}
	w.count("leadership returned")
	return wait
}

// misleadNewController is the plot in which leaders drop their followers, but no single broker is to blame. The controller
// fails over or stands still shortly before, so it has little evidence.
func (w *world) misleadNewController() {
	victim := w.drawBroker()
	w.drawIdlePartitions(victim)

	var heals []func()
	if i := w.plot.IntN(len(lookalikes) + 1); i < len(lookalikes) {
		heals = append(heals, w.beginAilment(lookalikes[i], victim))
	} else {
		for _, b := range w.withAnother(victim) {
			heals = append(heals, w.beginAilment(w.drawSickness(), b))
		}
	}

	w.runFor(lagTime - 10*time.Second + w.upToOneOf(shrinkInterval))
	if w.plot.IntN(4) == 0 {
		w.slowDownController()
	} else {
		w.crashActiveController()
	}
	w.runFor(2 * lagTime)
	for _, heal := range heals {
		heal()
	}
}

func (w *world) drawSickness() ailment { return sicknesses[w.plot.IntN(len(sicknesses))] }

// mixAilments is the plot with one or two lasting faults, and others meanwhile.
func (w *world) mixAilments() {
	victim := w.drawBroker()
	w.drawIdlePartitions(victim)
	if w.plot.IntN(6) == 0 {
		w.openMaintenanceWindow()
	}
	w.sick.crashesBetweenSteps = w.plot.IntN(4) == 0

	all := slices.Concat(sicknesses, lookalikes)
	heals := []func(){w.beginAilment(all[w.plot.IntN(len(all))], victim)}
	if w.plot.IntN(3) == 0 {
		w.runFor(w.upToOneOf(time.Second, 20*time.Second, time.Minute))
		heals = append(heals, w.beginAilment(w.drawSickness(), w.withAnother(victim)[1]))
	}

	for range w.plot.IntN(4) {
		w.runFor(w.upToOneOf(10*time.Second, time.Minute))
		w.disturb()
	}
	w.runFor(lagTime + w.upToOneOf(lagTime, 5*lagTime))
	for _, heal := range heals {
		heal()
	}
	w.sick.crashesBetweenSteps = false
}

// disturb causes a fault that makes no broker sick, and that ends by itself.
func (w *world) disturb() {
	switch w.plot.IntN(7) {
	case 0:
		w.restartBrokersInTurn()
	case 1, 2:
		w.slowDownController()
	case 3:
		w.crashActiveController()
	default:
		w.beginOutage(w.drawOutage())
	}
}

// restartBrokersInTurn is a rolling restart that waits only for each broker's port.
func (w *world) restartBrokersInTurn() {
	w.count("rolling restarts")
	for _, b := range w.brokers {
		w.tell("broker %d restarts in its turn", b.id)
		process := b.processID
		b.shutDown(w.upToOneOf(5*time.Second, lagTime))
		w.within(2*time.Minute, func() string {
			if b.processID == process || !b.opened() {
				return "its port is not open again"
			}
			return ""
		})
	}
}

// slowDownController keeps metadata from all brokers for up to a minute, in one of several ways.
func (w *world) slowDownController() {
	n := w.leader()
	if n == nil {
		return
	}
	w.count("slow controllers")
	length := w.upToOneOf(w.pace.session, time.Minute)

	switch w.plot.IntN(4) {
	case 0:
		w.tell("the active controller pauses for %v", length)
		n.pausedUntil = max(n.pausedUntil, w.now+length)
	case 1:
		w.tell("the run loop of the active controller is busy for %v", length)
		n.busyUntil = max(n.busyUntil, w.now+length)
	case 2:
		w.tell("the metadata reaches no broker for %v", length)
		for _, b := range w.brokers {
			b.starved = true
			w.after(length, func() { b.starved = false })
		}
	case 3:
		w.tell("all brokers apply a large change for %v", length)
		for _, b := range w.brokers {
			b.applyingUntil = w.now + length + w.upToOneOf(w.pace.heartbeat)
		}
	}
}

func (w *world) crashActiveController() {
	if n := w.leader(); n != nil && w.unavailable() == 0 {
		w.tell("the active controller crashes")
		n.crash()
		n.bootAfter(w.pace.session)
	}
}

// openMaintenanceWindow returns the length of the window.
func (w *world) openMaintenanceWindow() time.Duration {
	length := time.Duration(1+w.plot.IntN(2)) * time.Minute
	w.count("maintenance windows")
	w.tell("a maintenance window of %v begins", length)
	w.sick.demotions.heldUntil = w.now + length
	w.changePolicies(plan.PolicyChange{Hold: length.String()})
	return length
}

// drawIdlePartitions stops the producers of no partition, of some, of all that another broker leads, or of all.
func (w *world) drawIdlePartitions(b *broker) {
	switch w.plot.IntN(8) {
	case 0:
		w.makeIdle(func(*image.Topic, *image.Partition) bool { return w.plot.IntN(2) == 0 })
	case 1:
		w.makeIdle(func(_ *image.Topic, p *image.Partition) bool { return p.Leader != b.id })
	case 2:
		w.makeIdle(func(*image.Topic, *image.Partition) bool { return true })
	}
}

func (w *world) makeIdle(isIdle func(*image.Topic, *image.Partition) bool) {
	w.oracle.head.Stable().EachPartition(func(t *image.Topic, id int32, p *image.Partition) bool {
		if isIdle(t, p) {
			w.sick.idle[partitionKey{t.ID, id}] = true
		}
		return true
	})
	w.count("runs with idle partitions")
	w.tell("%d partitions are idle", len(w.sick.idle))
	w.runFor(4 * round) // Their followers get the last records.
}

// awaitEndOfDemotion waits until no broker is demoted. All lasting faults must have healed.
func (w *world) awaitEndOfDemotion() {
	s := w.sick
	if missing := w.within(10*time.Minute, func() string { return cmp.Or(w.missingBroker(), w.missingReplica()) }); missing != "" {
		violate(invariant.RecoversWithinBound, "ten minutes after the last fault, %s", missing)
	}
	demoted := s.demotions.broker
	if demoted == nil {
		return
	}

	// The last slow controller or maintenance window may last two more minutes.
	limit := firstWaitFactor*s.demoteAfter<<s.demotions.ended[demoted.id] + 2*time.Minute
	isOver := func() string {
		if s.demotions.broker != nil {
			return fmt.Sprintf("broker %d is still demoted", demoted.id)
		}
		return ""
	}
	if missing := w.within(limit, isOver); missing != "" {
		violate(invariant.LeadershipReturns, "after %v of health, %s", limit, missing)
	}
}

func (b *broker) missingDemotion() string {
	if b.w.sick.demotions.broker != b {
		return fmt.Sprintf("broker %d is not demoted", b.id)
	}
	return ""
}

// missingWritesWithout names a partition with producers that has enough replicas without a broker, and has taken no record
// since a time.
func (w *world) missingWritesWithout(sick *broker, since time.Duration) string {
	return w.firstPartitionThat("takes no record", func(key partitionKey, p *image.Partition) bool {
		hasEnough := len(without(p.Replicas, []int32{sick.id})) >= int(w.settings.MinISR)
		// A leader with a hung disk can still drop its followers, if the policy is held back or has no rule against that.
		hasNoHeir := sick.sickness.diskHung && slices.Equal(p.ISR, []int32{sick.id})
		return hasEnough && !hasNoHeir && !w.sick.idle[key] && !w.ledger.takesRecords(key, since)
	})
}

func (b *broker) missingLeadership() string {
	return b.w.firstPartitionThat("lacks its preferred leader", func(_ partitionKey, p *image.Partition) bool {
		return p.Preferred() == b.id && p.Leader != b.id
	})
}

// firstPartitionThat describes the first partition with some flaw, or returns "".
func (w *world) firstPartitionThat(flaw string, hasFlaw func(partitionKey, *image.Partition) bool) (text string) {
	w.oracle.head.Stable().EachPartition(func(t *image.Topic, id int32, p *image.Partition) bool {
		if key := (partitionKey{t.ID, id}); hasFlaw(key, p) {
			text = w.describePartition(key) + " " + flaw
		}
		return text == ""
	})
	return text
}
