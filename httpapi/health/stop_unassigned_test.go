package health

import (
	"fmt"
	"testing"

	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/records"
)

func TestReplicaThatMayBeOnAFailedDiskIsNoSuccessor(t *testing.T) {
	for _, test := range []struct {
		dir        records.UUID
		failedDirs int
		want       Answer
	}{
		{records.DirectoryUnassigned, 1, No},
		{records.DirectoryMigrating, 1, No},
		{records.DirectoryUnassigned, 0, Yes},
		{dirsOf(102)[0], 1, Yes},
	} {
		w := newWorld(true)
		w.setMinISR(image.ConfigBroker, "", 1)
		w.add([]int32{101, 102}, []int32{101, 102})
		change := records.NewPartitionChange(topicID, 0)
		change.Directories = []records.UUID{dirsOf(101)[0], test.dir}
		w.replay(change)
		w.Members[0].Node.Brokers[102] = report.BrokerStatus{Condition: report.Serving, FailedDirs: test.failedDirs}

		stop := w.CanStop(w.img, 101)
		if brief := w.Stops(w.img)[101]; stop.Answer != test.want || brief.Answer != test.want {
			t.Fatalf("with %+v, the answers are %v and %v", test, stop.Answer, brief.Answer)
		}
		if test.want == No {
			if steps := fmt.Sprint(stop.Checks[0].Steps); steps != "[{repair-disk broker [102]}]" {
				t.Errorf("the remedy is %s, expected a repair of the disk", steps)
			}
		}
		if verdict := w.Status(w.img).Verdict; verdict == Failure {
			t.Errorf("with %+v, the status is a failure, although the partition works", test)
		}
	}
}
