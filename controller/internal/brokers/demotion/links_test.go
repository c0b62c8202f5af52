package demotion

import (
	"slices"
	"testing"

	"yakt/controller/image"
	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
	"yakt/controller/report"
	"yakt/records"
)

func TestStallCountsOnlyWhileTheOthersAreWell(t *testing.T) {
	w := threeBrokers(t)
	w.stall(1)
	w.conditions[2] = report.Silent
	w.run(2 * demoteAfter)

	delete(w.conditions, 2)
	w.run(demoteAfter / 2)
	w.expectDemoted(goals.None)
}

func TestSickBrokerMayFailAsAFollowerToo(t *testing.T) {
	w := threeBrokers(t)
	w.isolate(1)
	w.cut[link{follower: 1, leader: 2}] = true
	w.run(lagTime)
	w.proposeISR(0, 1)
	w.expectDemoted(1)
}

func TestLinkIsStuckOnlyIfNothingIsCopiedForAWhile(t *testing.T) {
	w := threeBrokers(t)
	expectStuck := func(want ...link) {
		t.Helper()
		if got := w.policy.links.Load().stuck; !slices.Equal(got, want) {
			t.Errorf("the stuck links are %v, expected %v", got, want)
		}
	}

	// One partition stands still, while another one advances.
	for range lagTime / Interval {
		w.ends[replicaOf(0, 2)] = 0
		w.slow[link{follower: 2, leader: 1}] = true
		w.run(Interval)
	}
	expectStuck()

	clear(w.slow)
	w.run(Interval)
	w.cut[link{follower: 3, leader: 2}] = true
	w.run(stuckAfter)
	expectStuck()
	w.run(2 * stuckAfter)
	expectStuck(link{follower: 3, leader: 2})
}

func TestAdvanceCountsForThePresentLeader(t *testing.T) {
	w := newWorld(t, []int32{1, 2, 3})
	change := records.NewPartitionChange(topicID, 0)
	change.Leader = 2
	w.write(change)
	electedAt := w.now

	w.run(3 * Interval)
	if last := w.policy.links.Load().lastAdvanceElsewhere(3, 1); !last.After(electedAt) {
		t.Error("broker 3 is not seen to advance under its new leader")
	}
}

func TestBusyLeaderLeavesPlacesForTheOthers(t *testing.T) {
	partitions := slices.Repeat([][]int32{{1, 2, 3}}, maxProbes)
	w := newWorld(t, append(partitions, []int32{2, 3, 1}, []int32{3, 1, 2})...)
	w.isolate(1)
	w.run(lagTime)
	w.proposeISR(0, 1)
	w.expectDemoted(1)
}

func TestReplicasThatCannotBeInSyncDoNotProlongADemotion(t *testing.T) {
	w := newWorld(t, []int32{2, 3}, []int32{1, 4})
	w.isIdle = func(int32, *image.Partition) bool { return true }
	w.write(
		&records.Partition{TopicID: topicID, Replicas: []int32{2, 3, 1}, ISR: []int32{2, 3}, AddingReplicas: []int32{1}, Leader: 2},
		&records.BrokerRegistrationChange{BrokerID: 4, Fenced: 1},
		stored.Demotion{Broker: 1, Cause: stored.Stalled, HandedOver: true}.Record(),
	)
	w.proposeISR(1, 1)
	w.timeUntilReturn()
}
