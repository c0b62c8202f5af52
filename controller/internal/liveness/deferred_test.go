package liveness

import (
	"testing"
	"time"

	"yakt/controller/internal/goals"
	"yakt/controller/internal/writer"
	"yakt/controller/plan"
	"yakt/records"
)

func TestDeferredAssignmentsOutlastAFencingButNotTheirProcess(t *testing.T) {
	tracker := New(Config{Clock: time.Now})
	tracker.Attach(writer.New(writer.Config{Clock: time.Now, Settings: new(plan.Settings)}))
	partition := goals.Partition{Topic: records.UUID{1}}
	deferred := map[goals.Partition]plan.DeferredAssignment{partition: {From: records.UUID{2}, To: records.UUID{3}}}

	tracker.ChangeSession(&plan.SessionChange{BrokerID: 1, Epoch: 7, Deferred: &deferred}, 0)
	tracker.ChangeSession(&plan.SessionChange{BrokerID: 1, Epoch: 7, End: true}, 0)

	if _, found := tracker.deferredAssignment(1, 7, partition); !found {
		t.Error("the end of the session has dropped the assignment")
	}
	if _, found := tracker.deferredAssignment(1, 8, partition); found {
		t.Error("the next process has the assignment of its predecessor")
	}
}
