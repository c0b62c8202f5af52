package sim

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/integration/sim/invariant"
)

// In the scenario Restarts, the policy max.shutdown.delay is on. A tool first restarts one broker after another, and does
// not wait for their replicas. Then brokers shut down among other faults, while a follower runs and never catches up.

const (
	// maxShutdownDelay is the policy max.shutdown.delay.
	maxShutdownDelay = time.Minute
	// shutdownSlack is the time without a fault that a broker may need beyond that, to find the active controller.
	shutdownSlack = 10 * time.Second
)

// runRestarts runs the scenario.
func (w *world) runRestarts() {
	w.startWithRecords(0)
	w.operator = &operator{w: w, foreign: map[partitionKey]bool{}}
	w.delayShutdowns()

	for _, b := range w.brokers {
		w.restartWithoutWaiting(b)
	}
	w.await("the replicas are in sync", w.missingReplica)

	w.shutDownAmongFaults()
	w.awaitRecovery()
	w.awaitPreferredLeaders()
	w.countRecords()
}

// delayShutdowns turns the policy on, and checks from then on that each delay ends.
func (w *world) delayShutdowns() {
	w.changePolicies(plan.PolicyChange{Set: map[string]string{"max.shutdown.delay": maxShutdownDelay.String()}})
	for _, b := range w.brokers {
		(&shutdownWatch{broker: b}).everyRound()
	}
}

// restartWithoutWaiting restarts a broker, and returns once it has registered or opened its port. It catches up later, but
// well within the delay. Meanwhile, the active controller may crash.
func (w *world) restartWithoutWaiting(b *broker) {
	w.tell("broker %d is restarted", b.id)
	b.shutDown(2*round + w.upToOneOf(2*w.pace.session)) // A shorter stop could pass between two rounds.
	if w.plot.IntN(3) == 0 {
		w.after(w.pace.heartbeat+w.pace.session/2, w.crashControllerDuringDelay)
	}
	w.awaitWhileWritable(func() bool { return b.state == brokerDown })

	b.cannotLoadLogs = true
	b.cannotFetchFrom = w.brokerIDs()
	w.awaitWhileWritable(func() bool { return b.state == brokerRunning })

	logRecovery := w.upToOneOf(maxShutdownDelay / 4)
	w.after(logRecovery, func() { b.cannotLoadLogs = false })
	w.after(logRecovery+w.upToOneOf(maxShutdownDelay/4), func() { b.cannotFetchFrom = nil })
	if waitsForPort := w.plot.IntN(3) > 0; waitsForPort {
		w.awaitWhileWritable(func() bool { return b.listensFrom > 0 })
	}
	w.runFor(round)
}

// crashControllerDuringDelay crashes the active controller if it is delaying a shutdown.
func (w *world) crashControllerDuringDelay() {
	n := w.leader()
	if n == nil || w.unavailable() > 0 || !slices.ContainsFunc(w.brokers, (*broker).isDelayed) {
		return
	}
	w.count("failovers during a delay")
	w.tell("the active controller crashes")
	n.crash()
	n.bootAfter(w.pace.session)
}

// awaitWhileWritable waits for a step of the rolling restart. Each partition that can spare a replica must keep enough.
func (w *world) awaitWhileWritable(done func() bool) {
	w.await("the rolling restart continues", func() string {
		img := w.oracle.head.Stable()
		img.EachPartition(func(t *image.Topic, id int32, p *image.Partition) bool {
			minISR := w.minISROfBrokers(img, t.Name)
			if len(p.Replicas) > minISR && (len(p.ISR) < minISR || !p.HasLeader()) {
				violate(invariant.RollingRestartsRefuseNoWrites, "%s needs %d in-sync replicas",
					w.describePartition(partitionKey{t.ID, id}), minISR)
			}
			return true
		})
		if done() {
			return ""
		}
		return "a broker has not stopped or started"
	})
}

func (w *world) missingReplica() (missing string) {
	w.oracle.head.Stable().EachPartition(func(t *image.Topic, id int32, p *image.Partition) bool {
		if len(p.ISR) < len(p.Replicas) {
			missing = fmt.Sprint(w.describePartition(partitionKey{t.ID, id}), " lacks a replica")
		}
		return missing == ""
	})
	return missing
}

// shutDownAmongFaults lets one broker fall behind for longer than any delay, and asks others to shut down.
func (w *world) shutDownAmongFaults() {
	stuck := w.brokers[w.plot.IntN(len(w.brokers))]
	w.tell("broker %d stops fetching from the leaders", stuck.id)
	stuck.cannotFetchFrom = w.brokerIDs()
	w.runFor(lagTime + w.pace.heartbeat)

	for range 1 + w.plot.IntN(3) {
		b := w.brokers[w.plot.IntN(len(w.brokers))]
		w.tell("broker %d is asked to shut down", b.id)
		b.shutDown(w.upToOneOf(3 * w.pace.session))
		w.pauseBetweenOutages()
	}
	w.after(w.upToOneOf(maxShutdownDelay), w.crashControllerDuringDelay)
	for range w.plot.IntN(4) {
		w.beginOutage(w.drawOutage())
		w.pauseBetweenOutages()
	}

	w.runFor(2 * maxShutdownDelay)
	stuck.cannotFetchFrom = nil
}

func (w *world) brokerIDs() (ids []int32) {
	for _, b := range w.brokers {
		ids = append(ids, b.id)
	}
	return ids
}

// isDelayed reports whether the active controller says that it delays the broker's shutdown.
func (b *broker) isDelayed() bool {
	n := b.w.leader()
	return n != nil && n.ctl.BrokerStatuses()[b.id].ShutdownDelaySeconds > 0
}

// hasStoredDelay reports whether the metadata says that the shutdown of a broker's present process is delayed.
func hasStoredDelay(img *image.Image, b *image.Broker) bool {
	value, _ := img.Config(image.ConfigBroker, "2147483647", fmt.Sprint("yakt.balance.policy.shutdown.", b.ID))
	return strings.HasPrefix(value, fmt.Sprint(b.Epoch, " "))
}

// shutdownWatch follows the requests of one broker to shut down.
type shutdownWatch struct {
	broker *broker
	// askedAt is when the present process began to ask, or 0.
	askedAt time.Duration
	// overdue is the time without a fault for which it has stayed in service after the longest delay.
	overdue time.Duration
	delayed bool
}

func (s *shutdownWatch) everyRound() {
	b, w := s.broker, s.broker.w
	w.after(round, s.everyRound)

	img := w.oracle.head.Stable()
	registered, _ := img.Broker(b.id)
	if !b.stopping || !b.runsAsRegistered(img) || !registered.Active() {
		if s.delayed && w.now >= s.askedAt+maxShutdownDelay-w.pace.heartbeat {
			w.count("delays that ran out")
		}
		*s = shutdownWatch{broker: b}
		return
	}

	if s.askedAt == 0 && !b.frozen {
		s.askedAt = w.now
	}
	if !s.delayed && b.isDelayed() {
		s.delayed = true
		w.count("shutdowns delayed")
	}

	isHeard := w.workingController() != nil && w.now >= b.cutUntil && !b.frozen
	if !isHeard || w.now < s.askedAt+maxShutdownDelay {
		s.overdue = 0
		return
	}
	s.overdue += round
	if s.overdue > shutdownSlack {
		violate(invariant.DelayedShutdownsEnd, "broker %d has asked to shut down for %v, and is still in service; the limit is %v",
			b.id, w.now-s.askedAt, maxShutdownDelay)
	}
}
