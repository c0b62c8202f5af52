package rehearsal

import (
	"strings"
	"testing"

	"yakt/cmd/internal/connect/client"
	"yakt/controller/image"
	"yakt/records"
)

// reportOf checks a cluster with these records, whose only voter is node 1.
func reportOf(recs ...records.Record) *Report {
	e := new(image.Image).Edit()
	for i, record := range recs {
		e.Replay(record, int64(i))
	}
	r := &Report{image: e.Image(), quorum: &client.Quorum{Members: []client.Member{{ID: 1, Votes: true}}}}
	r.checkImage()
	return r
}

func TestCombinedNodesNeedKafka4(t *testing.T) {
	for _, c := range []struct {
		broker  int32
		highest int16
		ready   bool
	}{{1, 21, false}, {1, 25, true}, {101, 21, true}} {
		features := []records.FeatureRange{{Name: records.FeatureMetadataVersion, Min: 1, Max: c.highest}}
		r := reportOf(&records.RegisterBroker{BrokerID: c.broker, IncarnationID: records.UUID{1}, Features: features})
		if r.Ready() != c.ready {
			t.Errorf("%+v: the problems are %q", c, r.Problems)
		}
	}
}

func TestCheckNamesTheConfigsThatKafka4DoesNotAccept(t *testing.T) {
	set := func(kind int8, owner, key, value string) records.Record {
		return &records.Config{ResourceType: kind, ResourceName: owner, Name: key, Value: &value}
	}
	r := reportOf(
		set(image.ConfigTopic, "old", "message.format.version", "2.8"),
		set(image.ConfigTopic, "small", "segment.bytes", "1048575"),
		set(image.ConfigTopic, "tiny", "segment.bytes", "14"),
		set(image.ConfigTopic, "valid", "segment.bytes", "1048576"),
		set(image.ConfigBroker, "", "log.segment.bytes", "1000"),
		set(image.ConfigBroker, "101", "log.segment.bytes", "1048576"),
	)

	want := []string{"--entity-name old --delete-config message.format.version", "topics: small, tiny.", "brokers <default> "}
	notes := r.Notes[1:] // The first note asks for --config.
	if !r.Ready() || len(notes) != len(want) {
		t.Fatalf("problems: %q, notes: %q", r.Problems, r.Notes)
	}
	for i, note := range notes {
		if !strings.Contains(note, want[i]) {
			t.Errorf("got %q, want %q", note, want[i])
		}
	}
}
