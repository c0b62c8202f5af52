package recovery

// The tests of package controller cover whole outages. This one changes the metadata between a round and its plan.

import (
	"testing"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/bestlog"
	"yakt/controller/internal/brokerinfo"
	"yakt/controller/internal/goals"
	"yakt/controller/plan"
	"yakt/records"
)

func TestPlanElectsOnlyWithAnswersThatStillHold(t *testing.T) {
	topic := records.UUID{1}
	removal := []records.Record{&records.RemoveTopic{TopicID: topic}}
	for name, test := range map[string]struct {
		meanwhile []records.Record
		want      int32
	}{
		"nothing changes":            {nil, 2},
		"a broker restarts":          {[]records.Record{registration(2, 99)}, records.NoLeader},
		"the topic is deleted":       {removal, records.NoLeader},
		"the topic is created again": {append(removal, offlineTopic(records.UUID{2})...), records.NoLeader},
	} {
		t.Run(name, func(t *testing.T) {
			edit := new(image.Image).Edit()
			published := viewAfter(edit, append(offlineTopic(topic), registration(1, 1), registration(2, 2)))
			r := New(published.Image, time.Minute, nil, new(Access))
			answerWithBrokerIDs(r, published.Image, goals.Partition{Topic: topic})

			elections := r.Round(published)
			leader := records.NoLeader
			for _, record := range elections(viewAfter(edit, test.meanwhile)).Records {
				leader = record.(*records.PartitionChange).Leader
			}
			if leader != test.want {
				t.Errorf("the leader is %d, want %d", leader, test.want)
			}
		})
	}
}

func registration(broker int32, epoch int64) records.Record {
	return &records.RegisterBroker{BrokerID: broker, BrokerEpoch: epoch, IncarnationID: records.UUID{byte(epoch)}}
}

// offlineTopic returns a topic whose only in-sync replica is gone. The brokers 1 and 2 have the others.
func offlineTopic(id records.UUID) []records.Record {
	return []records.Record{
		&records.Topic{Name: "orders", TopicID: id},
		&records.Partition{TopicID: id, Replicas: []int32{1, 2, 3}, ISR: []int32{3}, Leader: records.NoLeader, LeaderEpoch: 1},
	}
}

// viewAfter replays some records, and returns a view with unclean elections in which all brokers run.
func viewAfter(edit *image.Edit, recs []records.Record) *plan.View {
	for _, record := range recs {
		edit.Replay(record, edit.View().EndOffset())
	}
	runs := func(*image.Broker) bestlog.Standing { return bestlog.Standing{Askable: true, Runs: true} }
	return &plan.View{
		Image:    edit.Image(),
		Now:      time.Now(),
		Settings: &plan.Settings{UncleanElection: true},
		Inquiry:  &bestlog.Inquiry{Standing: runs},
	}
}

// answerWithBrokerIDs lets each broker say that its log is as long as its id.
func answerWithBrokerIDs(r *Recovery, img *image.Image, at goals.Partition) {
	_, p := at.Lookup(img)
	for b := range img.Brokers() {
		r.waitOf(at, p).addAnswer(b, p.PartitionEpoch, &brokerinfo.LogAnswer{Log: bestlog.Log{End: int64(b.ID)}})
	}
}
