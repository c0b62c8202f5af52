package combined

import (
	"testing"
	"time"

	"yakt/cmd/internal/datadir"
	"yakt/records"
)

func TestNoLeaderIsAnnouncedToAnotherHistory(t *testing.T) {
	n, _ := elected(t)
	first, err := records.Restoration{
		Time: time.Now(), Level: records.LatestMetadataVersion, LastEpoch: 101,
		Records: func(yield func(records.Record) bool) { yield(&records.RegisterBroker{BrokerID: 1}) },
	}.Batches(4, 10_000_101, 11)
	must(t, err)
	img, err := datadir.Replay(n.localLog.image.Load(), func(yield func(records.Batch, error) bool) {
		_ = yield(first[0], nil) && yield(first[1], nil)
	})
	must(t, err)
	for name, node := range map[string]struct {
		leader, epoch int32
		told          bool
	}{
		"just retired":            {11, 101, true},
		"after a failover":        {12, 10_000_101, true},
		"restarted":               {-1, 10_000_101, true},
		"formatted again":         {-1, 0, false},
		"with a leader of Apache": {1, 200, false},
	} {
		if told := sharesHistory(img, node.leader, node.epoch); told != node.told {
			t.Errorf("%s: it is told the leader: %t", name, told)
		}
	}
}
