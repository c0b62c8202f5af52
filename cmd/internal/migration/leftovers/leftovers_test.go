package leftovers

import (
	"strings"
	"testing"

	"yakt/controller/image"
	"yakt/records"
)

func TestWarnsOfPartitionsThatWouldElectAnEmptyReplica(t *testing.T) {
	kept, gone, replacement := records.UUID{1}, records.UUID{2}, records.UUID{3}
	topic := records.UUID{9}
	partition := func(id, leader, lastInSync int32, dirs ...records.UUID) records.Record {
		return &records.Partition{
			TopicID: topic, PartitionID: id, Leader: leader, ISR: []int32{lastInSync},
			Replicas: []int32{2, 1}[:len(dirs)], Directories: dirs,
		}
	}
	edit := new(image.Image).Edit()
	for offset, r := range []records.Record{
		&records.RegisterBroker{BrokerID: 1, LogDirs: []records.UUID{kept}},
		&records.RegisterBroker{BrokerID: 2, LogDirs: []records.UUID{replacement}},
		&records.Topic{Name: "orders", TopicID: topic},
		partition(0, 1, 1, gone, kept),                       // It has a leader.
		partition(1, records.NoLeader, 2, gone),              // It has no other replica.
		partition(2, records.NoLeader, 1, gone, kept),        // It waits for the other replica.
		partition(3, records.NoLeader, 2, replacement, kept), // Its directory is there.
	} {
		edit.Replay(r, int64(offset))
	}
	img := edit.Image()
	if lines := Warnings(img); lines != nil {
		t.Fatalf("no partition is at risk, but the warnings are %q", lines)
	}

	edit = img.Edit()
	edit.Replay(partition(4, records.NoLeader, 2, gone, kept), img.EndOffset())
	lines := Warnings(edit.Image())
	if len(lines) != 1 || !strings.Contains(lines[0], ": orders-4.") {
		t.Errorf("the warnings are %q, expected one about orders-4 alone", lines)
	}
}
