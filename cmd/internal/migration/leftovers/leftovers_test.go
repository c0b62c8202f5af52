package leftovers

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/plan"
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
	if lines := Warnings(img); lines != nil || MayLoseRecords(img) {
		t.Fatalf("no partition is at risk, but the warnings are %q", lines)
	}

	edit = img.Edit()
	edit.Replay(partition(4, records.NoLeader, 2, gone, kept), img.EndOffset())
	img = edit.Image()
	lines := Warnings(img)
	if len(lines) != 1 || !strings.Contains(lines[0], ": orders-4.") || !MayLoseRecords(img) {
		t.Errorf("the warnings are %q, expected one about orders-4 alone", lines)
	}
}

func TestWarnsOfDeferredAssignments(t *testing.T) {
	kept, gone, replacement := records.UUID{1}, records.UUID{2}, records.UUID{3}
	topic := records.UUID{9}
	img := new(image.Image)
	write := func(recs ...records.Record) {
		edit := img.Edit()
		for i, r := range recs {
			edit.Replay(r, img.EndOffset()+int64(i))
		}
		img = edit.Image()
	}
	write(
		&records.FeatureLevel{Name: records.FeatureMetadataVersion, Level: int16(records.LatestMetadataVersion)},
		&records.RegisterBroker{BrokerID: 1, LogDirs: []records.UUID{kept}, Fenced: true},
		&records.RegisterBroker{BrokerID: 2, LogDirs: []records.UUID{replacement}},
		&records.Topic{Name: "orders", TopicID: topic},
		&records.Partition{
			TopicID: topic, Leader: records.NoLeader, ISR: []int32{1},
			Replicas: []int32{1, 2}, Directories: []records.UUID{kept, gone},
		},
	)

	req := &kmsg.AssignReplicasToDirsRequest{BrokerID: 2, Directories: []kmsg.AssignReplicasToDirsRequestDirectory{{
		ID: replacement, Topics: []kmsg.AssignReplicasToDirsRequestDirectoryTopic{{
			TopicID: topic, Partitions: make([]kmsg.AssignReplicasToDirsRequestDirectoryTopicPartition, 1),
		}},
	}}}
	write(plan.AssignReplicasToDirs(&plan.View{Image: img, Settings: new(plan.Settings)}, req).Records...)
	if lines := Warnings(img); len(lines) != 1 || !strings.Contains(lines[0], "new log directory: [2].") {
		t.Errorf("the warnings are %q, expected one about broker 2", lines)
	}
}
