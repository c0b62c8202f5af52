package image_test

import (
	"testing"

	"yakt/controller/image"
	"yakt/records"
)

func TestRiskyElectionsAreCounted(t *testing.T) {
	change := func(leader int32, isr ...int32) records.Record {
		return &records.PartitionChange{
			TopicID: id(1), Leader: leader, ISR: isr, LeaderRecoveryState: records.RecoveryStateUnchanged,
		}
	}
	toELR := change(records.NoLeader).(*records.PartitionChange)
	toELR.ISR, toELR.EligibleLeaderReplicas = []int32{}, []int32{2}
	unclean := change(3, 3).(*records.PartitionChange)
	unclean.LeaderRecoveryState = image.Recovering
	i := small() // partition 0 has the replicas 1, 2 and 3, and the ISR 1 and 2
	for _, step := range []struct {
		name   string
		record records.Record
		want   image.Elections
	}{
		{"a leader from the ISR", change(2), image.Elections{}},
		{"no leader", toELR, image.Elections{}},
		{"a leader from the ELR", change(2, 2), image.Elections{FromELR: 1}},
		{"a leader that has to recover", unclean, image.Elections{FromELR: 1, Unclean: 1}},
		{"the same leader", change(3), image.Elections{FromELR: 1, Unclean: 1}},
		{"a leader that joins the ISR as a reassignment ends", change(1, 1), image.Elections{FromELR: 1, Unclean: 1}},
	} {
		i = replay(i, step.record)
		if got := i.Elections(); got != step.want {
			t.Errorf("after %s: %+v, want %+v", step.name, got, step.want)
		}
	}
}
