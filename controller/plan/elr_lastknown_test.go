package plan

// The tests of package controller cover whole outages. There a broker is always fenced before it registers again.

import (
	"slices"
	"testing"

	"github.com/cockroachdb/datadriven"

	"yakt/controller/image"
	"yakt/controller/internal/rules/bestlog"
	"yakt/controller/internal/stored"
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
	marked := slices.Sorted(stored.RestartedMarks.Subjects(v.afterRecords(recs).Image))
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

		if marked := slices.Sorted(stored.RestartedMarks.Subjects(s.image)); !slices.Equal(marked, test.marked) {
			t.Errorf("%s: %v are marked, expected %v", name, marked, test.marked)
		}
	}
}

func init() {
	storyCommands["restore-last-leaders"] = func(s *story, _ *datadriven.TestData) string {
		return s.result(s.do(RestoreLastKnownLeaders))
	}

	// set-claims orders-0 [isr=1] [elr=1] [last=1]: replaces the ISR, the ELR and the last known leader, as another
	// controller may have left them.
	storyCommands["set-claims"] = func(s *story, d *datadriven.TestData) string {
		a := args{s.tb, d}
		name, id := s.partitionName(d, d.CmdArgs[0].Key)
		topic, _ := s.image.TopicByName(name)
		change := records.NewPartitionChange(topic.ID, id)
		change.ISR = orEmpty(a.ids("isr"))
		change.EligibleLeaderReplicas = orEmpty(a.ids("elr"))
		change.LastKnownELR = orEmpty(a.ids("last"))
		s.write(change)
		return ""
	}
}

func TestLastKnownLeadersAreRestoredInSteps(t *testing.T) {
	s := newStory(t)
	s.startBrokers(1)
	s.settings.StepRecords = 4

	topic := records.UUID{1}
	recs := []records.Record{&records.Topic{Name: "orders", TopicID: topic}}
	for id := range int32(5) {
		recs = append(recs, &records.Partition{
			TopicID: topic, PartitionID: id, Replicas: []int32{1}, Leader: records.NoLeader, Directories: []records.UUID{dirID("d1")},
		})
	}
	s.write(recs...)

	if steps := allSteps(s, RestoreLastKnownLeaders); steps != 3 {
		t.Errorf("the plan took %d steps, expected 3", steps)
	}
	s.image.EachLeaderless(func(_ *image.Topic, id int32, p *image.Partition) bool {
		t.Errorf("partition %d is %s, expected a leader", id, partitionText(p))
		return true
	})
}

// Below metadata.version 4.0-IV1, a record cannot even hold a last known leader.
func TestNoLastKnownLeaderIsRestoredWithoutELR(t *testing.T) {
	topic := records.UUID{1}
	v := newStory(t).view().afterRecords([]records.Record{
		&records.FeatureLevel{Name: records.FeatureELRVersion, Level: 0},
		&records.Topic{Name: "orders", TopicID: topic},
		&records.Partition{TopicID: topic, Replicas: []int32{1}, Leader: records.NoLeader},
	})
	if recs := RestoreLastKnownLeaders(v).Records; len(recs) > 0 {
		t.Errorf("the plan has %d records, expected none", len(recs))
	}
}
