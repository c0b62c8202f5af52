package elections

import (
	"testing"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/stored"
	"yakt/controller/plan"
	"yakt/controller/report"
	"yakt/records"
)

// afterDeparture returns a view in which broker 2 has just left an ISR, and has a replica of one more partition.
func afterDeparture(edit *image.Edit, p records.Partition) *plan.View {
	p.TopicID = records.UUID{1}
	v := viewAfter(edit, []records.Record{
		registration(1, 1), &records.RegisterBroker{BrokerID: 2, BrokerEpoch: 2, IncarnationID: records.UUID{2}, Fenced: true},
		&records.Topic{Name: "orders", TopicID: p.TopicID}, &p, stored.LeftMarks.Of(2).Set(7),
	})
	v.Settings = &plan.Settings{MinISR: 1, SessionTimeout: 9 * time.Second}
	return v
}

// An election waits for a marked broker without a limit, and passes over the records of any other.
func TestDepartureOutlastsTwoSessionsOnlyForAnOutage(t *testing.T) {
	led := records.Partition{Replicas: []int32{1, 2}, ISR: []int32{1}, Leader: 1}
	offline := func(lastMember int32, replicas ...int32) records.Partition {
		return records.Partition{Replicas: replicas, ISR: []int32{lastMember}, Leader: records.NoLeader}
	}
	for name, test := range map[string]struct {
		partition records.Partition
		leader    report.Condition
		stays     bool
	}{
		"all is well":                      {led, report.Serving, false},
		"the leader may be dead":           {led, report.Silent, true},
		"its partition has lost a leader":  {offline(3, 2, 3), report.Serving, true},
		"it is the last member":            {offline(2, 2, 3), report.Serving, false},
		"another's partition has lost one": {offline(3, 3, 4), report.Serving, false},
	} {
		v := afterDeparture(new(image.Image).Edit(), test.partition)
		r := newWithSilentBrokers(v)
		r.cfg.Describe = func(*image.Broker, time.Time) report.BrokerStatus { return report.BrokerStatus{Condition: test.leader} }
		if runUntilPlan(r, v, 18) != nil {
			t.Errorf("%s: the mark is cleared within two sessions", name)
		}
		if stays := runUntilPlan(r, v, 60) == nil; stays != test.stays {
			t.Errorf("%s: the mark stays: %v", name, stays)
		}
	}
}

func TestDepartureThatIsRenewedBeforeThePlanStays(t *testing.T) {
	edit := new(image.Image).Edit()
	v := afterDeparture(edit, records.Partition{Replicas: []int32{1, 2}, ISR: []int32{1}, Leader: 1})
	prune := runUntilPlan(newWithSilentBrokers(v), v, 20)
	if recs := prune(v).Records; len(recs) != 1 {
		t.Errorf("the plan has %d records, expected that the mark is cleared", len(recs))
	}
	if recs := prune(viewAfter(edit, []records.Record{stored.LeftMarks.Of(2).Set(8)})).Records; len(recs) != 0 {
		t.Errorf("the plan has %d records, expected that the mark stays", len(recs))
	}
}
