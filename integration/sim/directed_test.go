package sim

// This file has the situations that are too rare for a pinned seed.

import (
	"slices"
	"testing"
	"time"

	"yakt/controller/image"
	"yakt/integration/sim/invariant"
	"yakt/records"
)

func TestBrokerThatMissesTheRemovalOfItsReplicaReportsItsDirectoryAgain(t *testing.T) {
	w := newWorld(Options{Seed: 1, Scenario: DiskDrains})
	defer w.tasks.stop()
	w.startWithVolumes()
	s := &scriptedPartition{w: w, topic: topicName(7, 1, 2)}
	s.Create(1, 2)
	s.Reassign(1, 2, 3)
	s.Pass(5 * time.Second)

	w.brokers[2].starved = true
	s.Pass(2 * time.Second)
	s.Reassign(1, 2)
	s.Pass(time.Second)
	s.Reassign(1, 2, 3)
	w.brokers[2].starved = false
	s.Pass(10 * time.Second)

	if _, isr := s.Partition(); !slices.Contains(isr, 3) || w.stats["directories reported again"] != 1 {
		t.Errorf("the ISR is %v with the statistics %v, expected broker 3 after a second report", isr, w.stats)
	}
}

// The session of the leader 101 has ended, and 103 is elected in place of the ISR [101 102].
func TestOnlyAStoppingBrokerMayBeDroppedByTheRegistrationOfAnother(t *testing.T) {
	const early = invariant.EarlyFencingLeavesTwoCopies
	w := newWorld(Options{Seed: 1, Scenario: Outages})
	defer w.tasks.stop()
	w.startSteadily(3)
	w.life(w.broker(101).processID).heartbeat = 0

	running := w.oracle.head
	edit := running.Edit()
	edit.Replay(&records.BrokerRegistrationChange{BrokerID: 102, BrokerEpoch: w.broker(102).epoch, InControlledShutdown: 1}, running.EndOffset())
	stopping := edit.Image()

	for _, test := range []struct {
		name     string
		now      *image.Image
		client   string
		recovery int8
		broken   invariant.Invariant
	}{
		{"102 is stopping", stopping, "broker-101.2", image.Recovering, nil},
		{"102 is not stopping", running, "broker-101.2", image.Recovering, early},
		{"102 registers itself", stopping, "broker-102.2", image.Recovering, early},
		{"the election passes for clean", stopping, "broker-101.2", records.RecoveryStateUnchanged, early},
	} {
		c := &changeCheck{
			o: w.oracle, topic: &image.Topic{Name: "orders"}, api: "BrokerRegistration", client: test.client,
			before: image.Partition{Leader: 101, ISR: []int32{101, 102}},
			record: &records.PartitionChange{Leader: 103, LeaderRecoveryState: test.recovery},
			isr:    []int32{103},
		}
		if broken := brokenBy(func() { c.checkOrderOfDeaths(test.now) }); broken != test.broken {
			t.Errorf("%s: the broken invariant is %v, expected %v", test.name, broken, test.broken)
		}
	}
}

// brokenBy returns the invariant that a check finds broken, or nil.
func brokenBy(check func()) (broken invariant.Invariant) {
	defer func() {
		if p := recover(); p != nil {
			broken = violationOf(p).broken
		}
	}()
	check()
	return nil
}
