package plan

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/records"
)

// afterFailedDirectory returns a partition without a leader, after broker 1 has assigned its replica to a failed directory.
// The brokers 1 and 2 run, so the election is overdue, as it can be between the steps of a large one.
func afterFailedDirectory(p records.Partition) image.Partition {
	p.TopicID = records.UUID{7}
	p.Leader = records.NoLeader
	p.Replicas = []int32{1, 2}
	p.Directories = []records.UUID{{1}, {2}}

	edit := new(image.Image).Edit()
	replay := func(recs ...records.Record) {
		for _, r := range recs {
			edit.Replay(r, edit.View().EndOffset())
		}
	}
	replay(
		&records.FeatureLevel{Name: records.FeatureMetadataVersion, Level: int16(records.LatestMetadataVersion)},
		&records.FeatureLevel{Name: records.FeatureELRVersion, Level: 1},
		&records.RegisterBroker{BrokerID: 1, BrokerEpoch: 1, IncarnationID: records.UUID{1}, LogDirs: p.Directories[:1]},
		&records.RegisterBroker{BrokerID: 2, BrokerEpoch: 2, IncarnationID: records.UUID{2}, LogDirs: p.Directories[1:]},
		&records.Topic{Name: "orders", TopicID: p.TopicID},
		&p,
	)

	topics := []kmsg.AssignReplicasToDirsRequestDirectoryTopic{
		{TopicID: p.TopicID, Partitions: []kmsg.AssignReplicasToDirsRequestDirectoryTopicPartition{{Partition: 0}}},
	}
	result := AssignReplicasToDirs(&View{Image: edit.Image(), Settings: &Settings{MinISR: 1}}, &kmsg.AssignReplicasToDirsRequest{
		BrokerID: 1, BrokerEpoch: 1, Directories: []kmsg.AssignReplicasToDirsRequestDirectory{{ID: records.DirectoryLost, Topics: topics}},
	})
	replay(result.Records...)

	topic, _ := edit.Image().Topic(p.TopicID)
	after, _ := topic.Partition(0)
	return after
}

func TestReplicaInAFailedDirectoryGainsNoClaim(t *testing.T) {
	p := afterFailedDirectory(records.Partition{LastKnownELR: []int32{1}})
	if p.Directories[0] != records.DirectoryLost || p.HasLeader() || p.LeaderEpoch != 0 || len(p.ELR) > 0 {
		t.Errorf("the partition is %+v, want only the directory of its last known leader to change", p)
	}
}

func TestReplicaInAFailedDirectoryCostsNoOtherItsClaim(t *testing.T) {
	p := afterFailedDirectory(records.Partition{EligibleLeaderReplicas: []int32{1, 2}})
	if p.Leader != 2 || p.RecoveryState == image.Recovering {
		t.Errorf("the partition is %+v, want a clean election of broker 2", p)
	}
}

func TestMoveOffAFailedDirectoryEndsOnceItsTargetLeads(t *testing.T) {
	p := afterFailedDirectory(records.Partition{EligibleLeaderReplicas: []int32{2}, RemovingReplicas: []int32{1}})
	if p.Leader != 2 || p.RecoveryState == image.Recovering || !slices.Equal(p.Replicas, []int32{2}) {
		t.Errorf("the partition is %+v, want a clean election of broker 2, and no other replica", p)
	}
}

func TestOnlyBrokersThatShouldReportAreAskedForDirectories(t *testing.T) {
	process := records.UUID{1}
	dirs := []records.UUID{dirID("a"), dirID("b")}
	running := records.RegisterBroker{IncarnationID: process, LogDirs: dirs}
	for name, test := range map[string]struct {
		broker     records.RegisterBroker
		dir        records.UUID
		diskFailed bool
		want       int
	}{
		"unassigned":                     {running, records.DirectoryUnassigned, false, 1},
		"migrating":                      {running, records.DirectoryMigrating, false, 0},
		"migrating after a disk failure": {running, records.DirectoryMigrating, true, 1},
		"dummy":                          {records.RegisterBroker{LogDirs: dirs}, records.DirectoryUnassigned, false, 0},
		"no directories":                 {records.RegisterBroker{IncarnationID: process}, records.DirectoryUnassigned, false, 0},
	} {
		topic := records.UUID{1}
		v := newStory(t).view().afterRecords([]records.Record{
			&test.broker,
			&records.Topic{Name: "orders", TopicID: topic},
			&records.Partition{TopicID: topic, Replicas: []int32{0}, ISR: []int32{0}, Directories: []records.UUID{test.dir}},
		})
		v.AnyDirectoryFailed = func(int32, int64) bool { return test.diskFailed }
		if got := len(LocateReplicas(v).Records); got != test.want {
			t.Errorf("%s: the plan has %d records, expected %d", name, got, test.want)
		}
	}
}
