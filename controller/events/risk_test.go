package events_test

import (
	"testing"

	"yakt/controller/events"
	"yakt/controller/image"
	"yakt/records"
)

func TestChangesThatMayLoseRecords(t *testing.T) {
	type (
		ids    = []int32
		before = image.Partition
		change = records.PartitionChange
	)
	const none, stays = records.NoLeader, records.LeaderUnchanged
	dirs := func(a, b byte) []records.UUID { return []records.UUID{{a}, {b}} }
	for _, c := range []struct {
		name   string
		before before
		change change
		want   events.Cause
	}{
		{"the ISR shrinks", before{Leader: 1, ISR: ids{1, 2}}, change{Leader: stays, ISR: ids{1}}, ""},
		{"a follower takes over", before{Leader: 1, ISR: ids{1, 2}}, change{Leader: 2, ISR: ids{2}}, ""},
		{"the leader leaves", before{Leader: 1, ISR: ids{1}}, change{Leader: none, ISR: ids{}}, ""},
		{"the last member returns", before{Leader: none, ISR: ids{1}}, change{Leader: 1}, ""},
		{"a member of the ELR leads", before{Leader: none, ELR: ids{2}}, change{Leader: 2, ISR: ids{2}}, ""},
		{"a restarted broker has caught up", before{Leader: 1, ISR: ids{1, 9}}, change{Leader: 9}, ""},
		{
			"a reassignment completes", before{Leader: 1, ISR: ids{1}, Adding: ids{2}, Removing: ids{1}},
			change{Leader: 2, ISR: ids{2}, Replicas: ids{2}}, "",
		},
		{
			"a stale replica leads", before{Leader: none, ELR: ids{1}, LastKnownELR: ids{1}},
			change{Leader: 2, ISR: ids{2}, LeaderRecoveryState: image.Recovering}, events.OutOfSync,
		},
		{
			"another leads before that has recovered", before{Leader: 2, ISR: ids{2}, RecoveryState: image.Recovering},
			change{Leader: 3, ISR: ids{3}}, events.OutOfSync,
		},
		{
			"a cancellation removes the whole ISR", before{Leader: 2, ISR: ids{2}, Adding: ids{2}, Removing: ids{1}},
			change{Leader: 1, ISR: ids{1}, Replicas: ids{1}}, events.OutOfSync,
		},
		{
			"the same while the stale replica is fenced", before{Leader: 2, ISR: ids{2}, Adding: ids{2}, Removing: ids{1}},
			change{Leader: none, ISR: ids{1}, Replicas: ids{1}}, events.OutOfSync,
		},
		{
			"the last known leader leads", before{Leader: none, LastKnownELR: ids{1}},
			change{Leader: 1, ISR: ids{1}, LeaderRecoveryState: image.Recovering}, events.LastKnownLeader,
		},
		{
			"it leads as the last eligible replica restarts", before{Leader: none, ELR: ids{2}, LastKnownELR: ids{1}},
			change{Leader: 1, ISR: ids{1}, EligibleLeaderReplicas: ids{}, LeaderRecoveryState: image.Recovering},
			events.LastKnownLeader,
		},
		{
			"it is still eligible", before{Leader: none, ELR: ids{1, 2}, LastKnownELR: ids{1}},
			change{Leader: 1, ISR: ids{1}}, "",
		},
		{"the last member has restarted", before{Leader: none, ISR: ids{9}}, change{Leader: 9}, events.UncleanShutdown},
		{
			"an eligible replica has a new disk", before{Leader: none, Replicas: ids{1, 2}, ELR: ids{1}, Directories: dirs(1, 2)},
			change{Leader: stays, Directories: dirs(3, 2)}, events.DirectoryReplaced,
		},
		{
			"the last known leader has", before{Leader: none, Replicas: ids{1, 2}, LastKnownELR: ids{1}, Directories: dirs(1, 2)},
			change{Leader: stays, Directories: dirs(3, 2)}, events.DirectoryReplaced,
		},
		{
			"a new replica leads", before{Leader: none, Replicas: ids{1, 2}, LastKnownELR: ids{1}, Directories: dirs(1, 2)},
			change{Leader: 1, Directories: dirs(3, 2), LeaderRecoveryState: image.Recovering}, events.DirectoryReplaced,
		},
		{
			"an eligible one leads beside it", before{Leader: none, Replicas: ids{1, 2}, ELR: ids{1, 2}, Directories: dirs(1, 2)},
			change{Leader: 2, ISR: ids{2}, Directories: dirs(3, 2)}, "",
		},
		{
			"a stale one has", before{Leader: none, Replicas: ids{1, 2}, ELR: ids{1}, Directories: dirs(1, 2)},
			change{Leader: stays, Directories: dirs(1, 3)}, "",
		},
		{
			"a leader moves its replica", before{Leader: 1, Replicas: ids{1, 2}, ISR: ids{1}, Directories: dirs(1, 2)},
			change{Leader: stays, Directories: dirs(3, 2)}, "",
		},
	} {
		if got := events.RiskOf(new(image.Image), &c.before, &c.change, func(broker int32) bool { return broker == 9 }); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}
