package bestlog

import (
	"testing"

	"yakt/controller/image"
)

func TestAnswerCountsOnlyForItsProcessAndItsStateOfThePartition(t *testing.T) {
	answer := Answer{Broker: 1, BrokerEpoch: 7, PartitionEpoch: 3}
	answer.SetLog(Log{End: 9})
	evidence := Evidence{Answers: []Answer{answer}}
	knows := func(broker int32, epoch int64, partitionEpoch int32) bool {
		b := new(image.Broker)
		b.ID, b.Epoch = broker, epoch
		return evidence.AnswerOf(b, partitionEpoch).Log() != nil
	}

	if !knows(1, 7, 3) {
		t.Error("the answer does not count")
	}
	if knows(2, 7, 3) || knows(1, 8, 3) || knows(1, 7, 4) {
		t.Error("the answer counts for another broker, a later process or a later state")
	}
}

func TestMarksHaveThePositionsOfTheirRecords(t *testing.T) {
	var marks Flags
	marks.Add(0, true)
	marks.Add(3, false)
	marks.Add(4, true)
	if string(marks) != "y--ny" {
		t.Errorf("the marks are %q, expected y--ny", marks)
	}
}

func TestComparisonsKeepRoomForElectionsThatTheLogsHaveTurned(t *testing.T) {
	var all Comparisons
	all.Add(0, &Election{Replicas: []Replica{{Broker: 1}}, DefaultCandidate: 1}, 1)
	if len(all.Logs) != 0 {
		t.Errorf("an election without any known log is described: %v", all)
	}

	election := &Election{Replicas: []Replica{replicaWith(1, 3), replicaWith(2, 3, 3)}, DefaultCandidate: 1}
	for i, want := range []int{maxConfirmations, maxComparisons} {
		leader := election.Replicas[i].Broker
		for range 2 * maxComparisons {
			all.Add(len(all.Logs), election, leader)
		}
		if len(all.Logs) != want {
			t.Errorf("%d elections are described after those of broker %d, expected %d", len(all.Logs), leader, want)
		}
	}
}

func TestDescriptionClaimsNoMoreThanIsKnownOfALog(t *testing.T) {
	for want, log := range map[string]*Log{
		"is unknown":                           nil,
		"is empty":                             {MinEpoch: NoEpoch, MaxEpoch: NoEpoch},
		"has no records and ends at offset 9":  {End: 9, MinEpoch: NoEpoch, MaxEpoch: 4, AllDeleted: true},
		"ends at offset 9":                     {End: 9, MinEpoch: NoEpoch, MaxEpoch: 4},
		"ends at offset 9 in epoch 2 or later": {End: 9, MinEpoch: 2, MaxEpoch: 4},
		"ends at offset 9 in epoch 4":          {End: 9, MinEpoch: 4, MaxEpoch: 4},
	} {
		election := Election{Replicas: []Replica{{Broker: 1, Log: log}}}
		if got := election.DescribeLogs(); got != "that of broker 1 "+want {
			t.Errorf("%+v is described as %q, expected %q", log, got, want)
		}
	}
}

func TestNoRecordIsFromAnEpochWithoutALeader(t *testing.T) {
	led, offline := &image.Partition{Leader: 1, LeaderEpoch: 4}, &image.Partition{Leader: -1, LeaderEpoch: 5}
	if LastLedEpoch(led) != 4 || LastLedEpoch(offline) != 4 {
		t.Errorf("the epochs are %d and %d, expected 4 before and after the loss of the leader", LastLedEpoch(led), LastLedEpoch(offline))
	}
}
