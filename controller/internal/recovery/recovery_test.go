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
	"yakt/controller/query"
	"yakt/records"
)

// withoutQuestions is the config of a controller that sends no checks, since it has no collector.
var withoutQuestions = Config{
	Limits:    Limits{Timeout: time.Minute},
	Condition: func(*image.Broker, time.Time) query.Condition { return query.Serving },
	CanAsk:    func(*image.Broker) error { return brokerinfo.ErrNotAsked },
}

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
			r := New(withoutQuestions, published.Image, published.Now)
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
		answer := bestlog.Answer{Broker: b.ID, BrokerEpoch: b.Epoch, PartitionEpoch: p.PartitionEpoch}
		answer.SetLog(bestlog.Log{End: int64(b.ID)})
		r.waitOf(outage{at, p.LeaderEpoch}).setAnswer(answer)
	}
}

// These keys and values are as 826f6e6c has stored them. It lists an outage twice only after its clock was wrong.
func TestStoredWaitsOfEarlierReleasesGoOn(t *testing.T) {
	topic := records.UUID{1}
	stored := func(key, value string) records.Record {
		return &records.Config{ResourceType: image.ConfigBroker, ResourceName: goals.Resource, Name: key, Value: &value}
	}
	v := viewAfter(new(image.Image).Edit(), append(offlineTopic(topic), registration(1, 1), registration(2, 2),
		stored("yakt.balance.policy.recovery.1700000000000.0", topic.String()+":0/1,1/1"),
		stored("yakt.balance.policy.recovery.1700000900000.1", topic.String()+":0/1"),
	))
	v.Now = time.UnixMilli(1700000030000)

	r := New(withoutQuestions, v.Image, v.Now)
	for id := range int32(3) {
		r.asking[process{id, int64(id)}] = true // Both brokers have yet to answer.
	}
	r.Round(v)

	want := time.UnixMilli(1700000120000)
	if listed := r.Report(v.Image).Partitions; len(listed) != 1 || !listed[0].Until.Equal(want) {
		t.Errorf("the report has %+v, expected a wait until %v", listed, want)
	}
}
