package plan

// The tests of package controller cover whole outages. There a broker is always fenced before it registers again.

import (
	"slices"
	"testing"

	"yakt/controller/image"
	"yakt/controller/internal/rules/bestlog"
	"yakt/controller/internal/stored/lastknown"
	"yakt/records"
)

func TestUncleanRestartOfAnInSyncReplicaIsMarkedInItsFirstStep(t *testing.T) {
	topic := records.UUID{1}
	v := &View{Image: new(image.Image), Settings: &Settings{MinISR: 2, StepRecords: 1}, Inquiry: new(bestlog.Inquiry)}
	v = v.afterRecords([]records.Record{
		&records.FeatureLevel{Name: "eligible.leader.replicas.version", Level: 1},
		&records.RegisterBroker{BrokerID: 1, IncarnationID: records.UUID{1}},
		&records.RegisterBroker{BrokerID: 2, IncarnationID: records.UUID{2}},
		&records.Topic{Name: "orders", TopicID: topic},
		&records.Partition{TopicID: topic, PartitionID: 0, Replicas: []int32{1, 2}, ISR: []int32{1, 2}, Leader: 1},
		&records.Partition{TopicID: topic, PartitionID: 1, Replicas: []int32{1, 2}, ISR: []int32{1, 2}, Leader: 1},
	})

	recs, next := v.removeIncarnation(2, false, image.Place{})
	marked := lastknown.In(v.afterRecords(recs).Image).Brokers(lastknown.Restarted)
	if next == nil || !slices.Equal(marked, []int32{2}) {
		t.Errorf("the step marks %v and continues at %v, expected broker 2 and another step", marked, next)
	}
}

// Broker 2 restarts. An election waits for a marked broker without a limit, and passes over the records of any other.
func TestBrokerIsMarkedOnlyIfItLosesAClaimThatThePartitionDependsOn(t *testing.T) {
	eligible := onThree(1, 1)
	eligible.EligibleLeaderReplicas = idList(2)
	for name, test := range map[string]struct {
		partition  records.Partition
		clean, elr bool
		marked     []int32
	}{
		"it was in sync":         {onThree(1, 1, 2), false, true, idList(2)},
		"it was eligible":        {eligible, false, true, idList(2)},
		"it has stopped cleanly": {onThree(1, 1, 2), true, true, nil},
		"enough stay in sync":    {onThree(1, 1, 2, 3), false, true, nil},
		"ELR is off":             {onThree(1, 1, 2), false, false, nil},
	} {
		s := withOrders(t, test.partition)
		if !test.elr {
			s.write(&records.FeatureLevel{Name: records.FeatureELRVersion})
		}
		restart := s.registration(2)
		restart.Version, restart.IncarnationID = 3, incarnation("second")
		if test.clean {
			restart.PreviousBrokerEpoch = s.epoch(2)
		}
		s.sessions.forget(2)
		s.doAll(s.logsOf(nil), func(v *View) Result { return RegisterBroker(v, restart) })

		if marked := lastknown.In(s.image).Brokers(lastknown.Restarted); !slices.Equal(marked, test.marked) {
			t.Errorf("%s: %v are marked, expected %v", name, marked, test.marked)
		}
	}
}
