package plan

import (
	"testing"

	"github.com/cockroachdb/datadriven"

	"yakt/controller/image"
	"yakt/records"
)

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
