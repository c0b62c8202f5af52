package plan

import (
	"testing"

	"yakt/records"
)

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
