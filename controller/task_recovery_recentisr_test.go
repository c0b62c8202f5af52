package controller

// These tests are about clusters without ELR, and topics with a minimum of 1. task_recovery_test.go has their set-up.

import (
	"context"
	"slices"
	"testing"

	"yakt/controller/image"
	"yakt/controller/internal/stored"
	"yakt/integration/harness/tier"
	"yakt/records"
)

// inMigratedClusters runs a test in each kind of cluster that keeps no last known ELR.
func inMigratedClusters(t *testing.T, test func(*blackout)) {
	t.Run("without ELR", func(t *testing.T) { inBlackout(t, withoutELR, test) })
	t.Run("minimum of 1", func(t *testing.T) { inBlackout(t, withMinISR1, test) })
}

// loseFollowers lets the leader, broker 11, take the others out of the ISR, and then ends their processes.
func (o *blackout) loseFollowers() {
	o.expandISR(11)
	o.crash(12, 13)
}

// crash ends some brokers at the same moment.
func (o *blackout) crash(brokers ...int32) {
	for _, id := range brokers {
		o.change(func() { delete(o.ends, id) })
		o.running = slices.DeleteFunc(o.running, func(b *brokerProcess) bool { return b.id == id })
		o.brokers[id].crash()
	}
}

// lastLeader returns the only replica with a claim, and the two others.
func (o *blackout) lastLeader() (last int32, others []int32) {
	p := o.partition()
	last = slices.Concat(p.ISR, p.ELR)[0]
	return last, slices.DeleteFunc(slices.Clone(p.Replicas), func(id int32) bool { return id == last })
}

func (o *blackout) wantNoMarksOfTheOutage() {
	o.t.Helper()
	img := o.c.Image()
	if left, crashed := slices.Sorted(stored.LeftMarks.Subjects(img)), slices.Sorted(stored.CrashedMarks.Subjects(img)); left != nil || crashed != nil {
		o.t.Errorf("the brokers %v are marked as having left, and %v as crashed", left, crashed)
	}
}

func TestMigratedClusterWaitsForTheReplicasThatCrashedWithTheLeader(t *testing.T) {
	inMigratedClusters(t, func(o *blackout) {
		o.crash(11, 12, 13)
		o.wait(60)
		o.failOver()
		last, others := o.lastLeader()
		o.boot(last, 80)
		o.boot(others[0], 90)
		o.wantWaitWithoutLimit(others[1])

		o.boot(others[1], 100)
		o.wantLeaderAfter(2, others[1])
		o.wait(20)
		o.wantNoMarksOfTheOutage()
	})
}

func TestMigratedClusterComparesTheLogsThatAreBackBeforeTheLastLeader(t *testing.T) {
	inMigratedClusters(t, func(o *blackout) {
		o.loseFollowers()
		o.wait(60)
		o.kill(11)
		o.boot(12, 100)
		o.boot(13, 50)
		o.boot(11, 80)
		o.wantLeaderAfter(2, 12)
	})
}

func TestDepartureCountsForTwoSessions(t *testing.T) {
	tier.Gate(t)
	for name, test := range map[string]struct {
		meanwhile func(*blackout)
		leader    int32
	}{
		"it is recent":   {func(o *blackout) { o.wait(14) }, records.NoLeader},
		"it is too old":  {func(o *blackout) { o.wait(21) }, 11},
		"a failover":     {func(o *blackout) { o.wait(10); o.failOver(); o.wait(12) }, records.NoLeader},
		"it is repeated": {func(o *blackout) { o.wait(14); o.expandISR(11, 12); o.expandISR(11); o.wait(14) }, records.NoLeader},
	} {
		t.Run(name, func(t *testing.T) {
			inMigratedClusters(t, func(o *blackout) {
				o.expandISR(11)
				test.meanwhile(o)
				o.crash(11, 12, 13)
				o.wait(30)
				o.boot(11, 80)
				o.wantLeaderAfter(120, test.leader)
			})
		})
	}
}

func TestCleanRestartOfAMigratedClusterDoesNotWait(t *testing.T) {
	inMigratedClusters(t, func(o *blackout) {
		o.stop(13)
		o.stop(12)
		o.stop(11)
		o.boot(11, 100)
		o.wantLeader(11)
	})
}

func TestSingleCrashWithoutELRDoesNotWait(t *testing.T) {
	inBlackout(t, withoutELR, func(o *blackout) {
		o.kill(13, 12)
		o.wait(20)
		o.wantNoMarksOfTheOutage()
		o.kill(11)
		o.boot(11, 100)
		o.wantLeader(11)
	})
}

// As under Apache's controller, the partition does not count as recovering.
func TestLastMemberWithTheBestLogIsElectedCleanly(t *testing.T) {
	inBlackout(t, withoutELR, func(o *blackout) {
		o.kill(13, 12, 11)
		for _, id := range []int32{11, 12, 13} {
			o.boot(id, 100)
		}
		o.wantLeaderAfter(2, 11)
		if p := o.partition(); p.RecoveryState == image.Recovering {
			t.Errorf("the partition is %+v", p)
		}
	})
}

func TestCleanRestartAfterACrashDoesNotEndTheWait(t *testing.T) {
	inBlackout(t, withoutELR, func(o *blackout) {
		o.kill(13, 12, 11)
		o.boot(11, 80)
		o.stop(11)
		o.boot(11, 80)
		o.wantLeaderAfter(120, records.NoLeader)
	})
}

func TestSilentLastLeaderOfAMigratedClusterIsAwaited(t *testing.T) {
	inMigratedClusters(t, func(o *blackout) {
		o.kill(13, 12, 11)
		o.fail(context.DeadlineExceeded, 11)
		o.boot(13, 50)
		o.boot(12, 100)
		o.boot(11, 80)
		o.wantWaitWithoutLimit(11)
		o.fail(nil, 11)
		o.wantLeaderAfter(31, 12)
	})
}

func TestHigherMinimumDoesNotEndTheWaitOfAMigratedCluster(t *testing.T) {
	inMigratedClusters(t, func(o *blackout) {
		o.kill(13, 12, 11)
		o.boot(11, 80)
		o.setTopicConfig("min.insync.replicas", "3")
		o.wantLeaderAfter(120, records.NoLeader)
	})
}

func TestOperatorMayEndTheWaitOfAMigratedCluster(t *testing.T) {
	inMigratedClusters(t, func(o *blackout) {
		o.kill(13, 12, 11)
		o.boot(13, 90)
		o.boot(11, 80)
		o.wantLeaderAfter(70, records.NoLeader)
		o.electUncleanly()
		o.wantLeader(13)
	})
}

func TestCoveredTopicMarksNoDeparture(t *testing.T) {
	inBlackout(t, nil, func(o *blackout) {
		o.kill(13)
		o.wantNoMarksOfTheOutage()
	})
}
