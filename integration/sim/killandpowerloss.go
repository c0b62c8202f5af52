package sim

import (
	"time"

	"yakt/integration/sim/invariant"
)

// The scenario KillAndPowerLoss has the two faults in which early fencing could cost records: a broker is killed, and another
// one loses power within the first one's session.

// earlyFailoverTime is more than a partition needs to acknowledge records again after an early fencing, and less than a session.
const earlyFailoverTime = 2 * time.Second

// runKillAndPowerLoss runs the scenario.
func (w *world) runKillAndPowerLoss() {
	w.startWithRecords(0)
	w.runFor(w.upToOneOf(w.pace.session))

	victims := w.plot.Perm(len(w.brokers))
	outageOf := func(victim int) outage {
		return outage{broker: w.brokers[victim], length: w.upToOneOf(w.pace.session, 3*w.pace.session, 10*w.pace.session)}
	}
	kill, powerLoss := outageOf(victims[0]), outageOf(victims[1])

	killedAt := w.now
	w.beginOutage(outageKindNamed("a process is killed"), kill)
	w.runFor(w.upToOneOf(w.pace.heartbeat, w.pace.session-w.pace.heartbeat))
	if !w.lateFencing && w.now-killedAt > earlyFailoverTime && kill.broker.state == brokerDown {
		w.checkFailover(killedAt)
	}

	w.beginOutage(outageKindNamed("a machine loses power"), powerLoss)
	w.runFor(max(kill.length, powerLoss.length))
	w.awaitRecovery()
	w.countRecords()
}

// fewestReplicas returns the replication factor of the first topic. With two, most early fencings are partial, so some runs of
// this scenario have only three.
func (w *world) fewestReplicas() int {
	if w.scenario == KillAndPowerLoss && w.seed%4 == 3 {
		return 3
	}
	return 2
}

func outageKindNamed(name string) outageKind {
	for _, kind := range outageKinds {
		if kind.name == name {
			return kind
		}
	}
	panic("no outage is called " + name)
}

// checkFailover checks that partitions with two replicas, which wait for the session of a killed broker, delay no others.
func (w *world) checkFailover(killedAt time.Duration) {
	for _, key := range w.stalledPartitions(killedAt) {
		t, _ := w.oracle.head.Topic(key.topic)
		if p, _ := t.Partition(key.id); len(p.Replicas) > 2 {
			violate(invariant.ThreeReplicasFailOverEarly, "%s has acknowledged nothing in the %v since the kill",
				w.describePartition(key), w.now-killedAt)
		}
	}
}
