package writer

import (
	"reflect"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/records"
)

func TestAuthorOfARegistrationNamesAnUncleanShutdown(t *testing.T) {
	edit := new(image.Image).Edit()
	for i, r := range []records.Record{
		&records.RegisterBroker{BrokerID: 1, BrokerEpoch: 7, IncarnationID: records.UUID{1}},
		&records.RegisterBroker{BrokerID: 2, BrokerEpoch: 8, IncarnationID: records.UUID{1}, InControlledShutdown: true},
		&records.RegisterBroker{BrokerID: 5, BrokerEpoch: 9},
		&records.Topic{Name: "a", TopicID: records.UUID{1}},
		&records.Partition{TopicID: records.UUID{1}, Replicas: []int32{3}, ISR: []int32{3}, Leader: records.NoLeader},
	} {
		edit.Replay(r, int64(i))
	}
	for _, c := range []struct {
		name     string
		version  int16
		broker   int32
		process  byte
		previous int64
		want     bool
	}{
		{"a clean restart", 4, 1, 2, 7, false},
		{"a crash", 4, 1, 2, -1, true},
		{"an old copy of the disk", 4, 1, 2, 5, true},
		{"a repeated request", 4, 1, 1, -1, false},
		{"the first process after a manual registration", 4, 5, 2, -1, false},
		{"a new broker", 4, 4, 2, -1, false},
		{"a new broker with the id of the last member of an ISR", 4, 3, 2, -1, true},
		{"an old release after a crash", 2, 1, 2, -1, true},
		{"an old release after a controlled shutdown", 2, 2, 2, -1, false},
	} {
		op := Operation{Request: &kmsg.BrokerRegistrationRequest{
			Version: c.version, BrokerID: c.broker, IncarnationID: [16]byte{c.process}, PreviousBrokerEpoch: c.previous,
		}}
		step := plan.Result{Records: []records.Record{new(records.RegisterBroker)}}
		got := string(encodeAuthors([]author{op.recordStep(step, edit.Image())}))
		if strings.Contains(got, `"unclean":true`) != c.want {
			t.Errorf("%s: %s", c.name, got)
		}
	}
}

func TestOperationsNameTheirAuthor(t *testing.T) {
	op := Operation{Caller: access.Caller{Principal: "User:script", Host: "192.0.2.1"}, Name: "RegisterManually"}
	want := author{Records: 2, API: "RegisterManually", Principal: "User:script", Host: "192.0.2.1"}
	if a := op.author(2); !reflect.DeepEqual(a, want) {
		t.Errorf("%+v", a)
	}
	if text := op.LogValue().String(); text != "RegisterManually by User:script" {
		t.Error(text)
	}
	if text := (&Operation{Name: "LeaderChange"}).LogValue().String(); text != "LeaderChange" {
		t.Error(text)
	}
}

func TestAuthorNamesAForwarderUnlessNobodyHasLoggedIn(t *testing.T) {
	for want, caller := range map[string]access.Caller{
		"User:broker at b1":    {Principal: access.Anonymous, ForwarderPrincipal: "User:broker", Forwarder: "b1"},
		"User:ANONYMOUS at b1": {Principal: "User:alice", ForwarderPrincipal: access.Anonymous, Forwarder: "b1"},
		"":                     {Principal: access.Anonymous, ForwarderPrincipal: access.Anonymous, Forwarder: "b1"},
	} {
		if got := (&Operation{Caller: caller}).author(1).Via; got != want {
			t.Errorf("%+v comes via %q, expected %q", caller, got, want)
		}
	}
}

func TestRepeatedLeaderIsNotCountedAsANewOne(t *testing.T) {
	f := start(t, nil)
	f.write(ordersOn(1, 1, 2)...)
	for leader, want := range map[int32]partitionCounts{1: {1, 0, 0}, 2: {1, 1, 0}, -1: {1, 0, 1}, -2: {1, 0, 0}} {
		change := records.NewPartitionChange(records.UUID{1}, 0)
		change.Leader, change.Replicas = leader, []int32{2, 1}
		var got partitionCounts
		got.add([]records.Record{change, &records.NoOp{}}, f.writer.Image())
		if got != want {
			t.Errorf("the leader %d is counted as %v, expected %v", leader, got, want)
		}
	}
}

// Before levelKeepsLeader, each record that shrinks an ISR repeats the leader. The history must not report an election then.
func TestShrunkISRIsNoElectionAtAnOldMetadataVersion(t *testing.T) {
	edit := new(image.Image).Edit()
	level := &records.FeatureLevel{Name: records.FeatureMetadataVersion, Level: levelKeepsLeader - 1}
	for i, r := range append(ordersOn(1, 1, 2), level) {
		edit.Replay(r, int64(i))
	}
	change := records.NewPartitionChange(records.UUID{1}, 0)
	change.Leader, change.ISR = 1, []int32{1}

	var got partitionCounts
	got.add([]records.Record{change}, edit.Image())
	if got != (partitionCounts{countAll: 1}) {
		t.Errorf("the change is counted as %v", got)
	}
}
