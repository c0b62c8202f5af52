package events_test

import (
	"strings"
	"testing"

	"yakt/controller/events"
)

func TestEndOfReassignmentsNamesOnlyAnOutcomeThatAllShare(t *testing.T) {
	moving := events.PartitionState{Replicas: []int32{2, 1}, Adding: []int32{2}, Removing: []int32{1}}
	cancelled := events.Partition{Before: moving, After: events.PartitionState{Replicas: []int32{1}}}
	completed := events.Partition{Before: moving, After: events.PartitionState{Replicas: []int32{2}}}
	for _, c := range []struct {
		partitions []events.Partition
		want       string
	}{
		{[]events.Partition{cancelled, cancelled}, "was cancelled"},
		{[]events.Partition{completed, completed}, "completed"},
		{[]events.Partition{cancelled, completed}, "ended"},
		{[]events.Partition{completed, cancelled}, "ended"},
	} {
		e := events.Event{
			Type: events.ReassignmentEnded, Cause: events.Reassignment, Topic: "orders", Count: 2, Partitions: c.partitions,
		}
		if got := e.Sentence(); !strings.Contains(got, "orders "+c.want) {
			t.Errorf("%q, want %q", got, c.want)
		}
	}
}
