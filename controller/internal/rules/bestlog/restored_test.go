package bestlog

import (
	"slices"
	"testing"

	"yakt/records"
)

// restoredWith returns the election among running brokers 1, 2, … with some logs. Broker 1 is the backup's leader.
func restoredWith(logs ...*Log) *Election {
	e := &Election{DefaultCandidate: records.NoLeader, LastLedEpoch: 1_000_000, Restored: &Restored{Leader: 1}}
	for i, log := range logs {
		e.Replicas = append(e.Replicas, Replica{Broker: int32(i + 1), Log: log, CanLead: true, Runs: true, Unfenced: true, Expected: true})
	}
	return e
}

func TestRestoredPartitionElectsOnlyAProvablyBestLog(t *testing.T) {
	const none = records.NoLeader
	exact := func(epoch int32, end int64) *Log { return &Log{End: end, MinEpoch: epoch, MaxEpoch: epoch} }
	vague := func(end int64) *Log { return &Log{End: end, MaxEpoch: 1_000_000} }
	deleted := func(end int64) *Log { return &Log{End: end, MinEpoch: NoEpoch, MaxEpoch: 1_000_000, AllDeleted: true} }
	empty := exact(NoEpoch, 0)
	inPlace := func(brokers ...int32) func(*Election) {
		return func(e *Election) { e.Restored.InPlace = brokers }
	}
	moving := func(from, to int32) func(*Election) {
		return func(e *Election) { e.Restored.Removing, e.Restored.Adding = []int32{from}, []int32{to} }
	}

	for name, test := range map[string]struct {
		logs           []*Log
		change         func(*Election)
		leader, forced int32
		awaited        []int32
		moved          bool
	}{
		"the longest of one epoch": {logs: []*Log{exact(0, 100), exact(0, 300), exact(0, 200)}, leader: 2, forced: 2},
		"an unreplicated tail":     {logs: []*Log{exact(0, 400), exact(1, 300), exact(1, 300)}, leader: 2, forced: 2},
		"a tie": {
			logs: []*Log{exact(0, 9), exact(0, 9), exact(0, 9)}, change: func(e *Election) { e.Restored.Leader = 2 }, leader: 2, forced: 2,
		},
		"an unknown log": {logs: []*Log{exact(0, 9), exact(0, 9), nil}, leader: none, forced: 1, awaited: []int32{3}},
		"no known log":   {logs: []*Log{nil, nil}, leader: none, forced: 1, awaited: []int32{1, 2}},
		"an unfinished answer": {
			logs: []*Log{exact(0, 9), exact(0, 9)}, change: func(e *Election) { e.Replicas[1].Unfinished = true },
			leader: none, forced: 1, awaited: []int32{2},
		},
		"the best replica has died": {
			logs: []*Log{exact(0, 5), exact(0, 9)}, change: func(e *Election) { e.Replicas[1].Runs = false },
			leader: none, forced: 1, awaited: []int32{2},
		},
		"the backup's leader is gone": {
			logs: []*Log{nil, exact(0, 5), exact(0, 9)}, change: func(e *Election) { e.Replicas[0].CanLead = false },
			leader: none, forced: 3, awaited: []int32{1},
		},
		"unknown epochs":                          {logs: []*Log{vague(400), vague(300)}, leader: none, forced: 1},
		"unknown epochs in one log":               {logs: []*Log{empty, vague(300)}, change: inPlace(1), leader: 2, forced: 2},
		"deleted records":                         {logs: []*Log{deleted(200), exact(0, 300)}, leader: 2, forced: 2},
		"deleted records beyond a log":            {logs: []*Log{exact(0, 300), deleted(400)}, leader: none, forced: 1},
		"the leader has deleted what another has": {logs: []*Log{deleted(200), deleted(200), exact(0, 100)}, leader: 1, forced: 1},
		"the same, with unknown epochs":           {logs: []*Log{deleted(200), vague(100)}, leader: 1, forced: 1},
		"a follower has deleted even more":        {logs: []*Log{deleted(150), deleted(200), exact(0, 100)}, leader: 2, forced: 2},
		"the leader has deleted only some":        {logs: []*Log{deleted(50), deleted(200), exact(0, 100)}, leader: none, forced: 2},
		"only a follower has deleted them":        {logs: []*Log{exact(0, 150), deleted(200), exact(1, 100)}, leader: none, forced: 3},
		"a replica has yet to delete its copy":    {logs: []*Log{deleted(200), exact(0, 200)}, leader: 2, forced: 1},
		"a fork goes beyond the deleted records":  {logs: []*Log{deleted(200), exact(5, 100), exact(3, 300)}, leader: none, forced: 3},
		"only deleted records":                    {logs: []*Log{deleted(100), deleted(200)}, leader: 2, forced: 2},

		"one drained replica":             {logs: []*Log{empty, exact(0, 9), exact(0, 9)}, leader: none, forced: 2, moved: true},
		"one empty log that never moved":  {logs: []*Log{empty, exact(0, 9), exact(0, 9)}, change: inPlace(1), leader: 2, forced: 2},
		"the backup's own move has ended": {logs: []*Log{empty, exact(0, 9), exact(0, 9)}, change: moving(1, 3), leader: 2, forced: 2},
		"that move was cancelled":         {logs: []*Log{exact(0, 9), exact(0, 9), empty}, change: moving(1, 3), leader: 1, forced: 1},
		"another move has followed it": {
			logs: []*Log{exact(0, 9), empty, exact(0, 9)}, change: moving(1, 3), leader: none, forced: 1, moved: true,
		},
		"both ends of that move are drained": {
			logs: []*Log{empty, exact(0, 9), empty}, change: moving(1, 3), leader: none, forced: 2, moved: true,
		},
		"only empty logs":             {logs: []*Log{empty, empty}, change: inPlace(1), leader: none, forced: 1, moved: true},
		"empty logs that never moved": {logs: []*Log{empty, empty}, change: inPlace(1, 2), leader: 1, forced: 1},
		"a single unknown log":        {logs: []*Log{nil}, leader: none, forced: 1, awaited: []int32{1}},
		"the same, never moved":       {logs: []*Log{nil}, change: inPlace(1), leader: 1, forced: 1},
		"the same, in a new directory": {
			logs: []*Log{nil}, change: func(e *Election) { e.Restored.InPlace, e.Replicas[0].Moved = []int32{1}, true },
			leader: none, forced: 1, awaited: []int32{1},
		},
	} {
		e := restoredWith(test.logs...)
		if test.change != nil {
			test.change(e)
		}
		e.Stage = LimitReached // No timer ends the wait.

		outcome := e.Decide()
		if outcome.Leader != test.leader || !slices.Equal(outcome.Awaited, test.awaited) {
			t.Errorf("%s: the outcome is %+v, expected the leader %d and a wait for %v", name, outcome, test.leader, test.awaited)
		}
		if e.ForcedLeader() != test.forced || e.MayHaveMoved() != test.moved {
			t.Errorf("%s: an operator elects %d, and moved is %v; expected %d and %v",
				name, e.ForcedLeader(), e.MayHaveMoved(), test.forced, test.moved)
		}
	}
}

// Each wait that is left once all logs are known has one of two obstacles. An epoch is named only if it is the lack of that.
func TestRestoredPartitionAsksOnlyForEpochsThatCanHelp(t *testing.T) {
	vague := func(end int64) *Log { return &Log{End: end, MaxEpoch: 9} }
	exact := func(end int64) *Log { return &Log{End: end, MinEpoch: 4, MaxEpoch: 4} }
	deleted := &Log{End: 200, MinEpoch: NoEpoch, MaxEpoch: 9, AllDeleted: true}

	for name, logs := range map[string][]*Log{
		"two vague logs":                   {vague(400), vague(300)},
		"one vague log":                    {exact(400), vague(300)},
		"a deleted log ends last":          {vague(100), deleted},
		"the same, with an exact epoch":    {exact(100), deleted},
		"a deleted log ends between":       {vague(100), deleted, vague(300)},
		"a deleted log ends with the last": {vague(100), deleted, vague(200)},
	} {
		e := restoredWith(logs...)
		if outcome := e.Decide(); outcome.Leader != records.NoLeader || len(outcome.Awaited) > 0 {
			t.Fatalf("%s: the outcome is %+v, expected an obstacle", name, outcome)
		}
		needsEpoch := slices.ContainsFunc(e.Replicas, e.NeedsEpochOf)

		for i, r := range e.Replicas {
			if r.Log.InDoubt() {
				e.Replicas[i].Log = exact(r.Log.End)
			}
		}
		if hasHelped := e.Decide().Leader != records.NoLeader; needsEpoch != hasHelped {
			t.Errorf("%s: the election needs an epoch: %v, but the epochs give it a winner: %v", name, needsEpoch, hasHelped)
		}
	}
}
