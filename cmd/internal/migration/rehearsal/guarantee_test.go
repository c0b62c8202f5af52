package rehearsal

import (
	"strings"
	"testing"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/connect/client"
	"yakt/controller/image"
	"yakt/records"
)

func TestCheckCountsTheTopicsOutsideTheGuarantee(t *testing.T) {
	edit := new(image.Image).Edit()
	for offset, record := range []records.Record{
		&records.FeatureLevel{Name: records.FeatureELRVersion, Level: 1},
		&records.Config{ResourceType: image.ConfigBroker, Name: "min.insync.replicas", Value: new("2")},
		&records.Topic{Name: "replicated", TopicID: records.UUID{1}},
		&records.Partition{TopicID: records.UUID{1}, Replicas: []int32{1, 2, 3}},
		&records.Topic{Name: "single", TopicID: records.UUID{2}},
		&records.Partition{TopicID: records.UUID{2}, Replicas: []int32{1}},
	} {
		edit.Replay(record, int64(offset))
	}
	img := edit.Image()

	for unclean, want := range map[bool]string{false: "1 of 2 topics is outside", true: "2 of 2 topics are outside"} {
		settings := config.Default()
		settings.UncleanElection = unclean
		r := &Report{quorum: new(client.Quorum), image: img, settings: Accepted(settings)}
		r.checkGuarantee()
		if len(r.Notes) != 1 || !strings.Contains(r.Notes[0], want) || !r.Ready() {
			t.Errorf("unclean elections %t: got %q, want a note with %q", unclean, r.Notes, want)
		}
	}
}

func TestCheckSaysIfNewTopicsWillGetMoreReplicas(t *testing.T) {
	for _, test := range []struct {
		brokers        int32
		setting, wants string
	}{
		{1, "", ""},
		{2, "", "gets 2 replicas instead of 1"},
		{5, "", "gets 3 replicas instead of 1"},
		{5, "1", ""},
	} {
		edit := new(image.Image).Edit()
		for id := range test.brokers {
			edit.Replay(&records.RegisterBroker{BrokerID: id, IncarnationID: records.UUID{1}}, int64(id))
		}
		settings := config.Default()
		settings.Properties["default.replication.factor"] = test.setting

		r := &Report{quorum: new(client.Quorum), image: edit.Image(), settings: Accepted(settings)}
		r.checkGuarantee()
		if notes := strings.Join(r.Notes, " "); !strings.Contains(notes, test.wants) || (notes == "") != (test.wants == "") {
			t.Errorf("%+v: got the notes %q", test, notes)
		}
	}
}
