package elections

import (
	"testing"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/internal/rules/bestlog"
	"yakt/controller/plan"
	"yakt/controller/report"
	"yakt/records"
)

// restoredOrders has the brokers 1 and 2, whose partition awaits their logs. The first one is the backup's leader.
type restoredOrders struct {
	*Recovery
	view *plan.View
}

func newRestoredOrders() restoredOrders {
	restore := &image.Restore{Epoch: 1_000_000, Reviewed: true}
	view := viewAfter(new(image.Image).Edit(), []records.Record{
		registration(1, 1), registration(2, 2), restore.Record(), &records.Topic{Name: "orders", TopicID: askedPartition.Topic},
		&records.Partition{
			TopicID: askedPartition.Topic, Replicas: []int32{1, 2}, ISR: []int32{1}, Leader: records.NoLeader, LeaderEpoch: restore.Epoch,
		},
	})
	return restoredOrders{NewRecovery(withoutRequests, view.Now), view}
}

// answer lets the brokers with some logs answer each request for some time. It returns the number of their requests, and whether
// the partition has got a winner.
func (o restoredOrders) answer(d time.Duration, logs map[int32]bestlog.Log) (requests int, hasWinner bool) {
	for range d / minBackoff {
		o.view.Now = o.view.Now.Add(minBackoff)
		due := dueRequests{}
		if winners, _ := o.judge(o.view, due); len(winners) > 0 {
			return requests, true
		}
		for id, log := range logs {
			b, _ := o.view.Image.Broker(id)
			for _, s := range due[id] {
				s.read(b, &brokerinfo.LogAnswer{Log: log}, o.view.Now)
				requests++
			}
		}
	}
	return requests, false
}

func (o restoredOrders) waits() report.RestoreWaits { return o.Report().Restored }

// Without Read, a broker tells only where its logs end.
func TestAccessThatIsGrantedLaterEndsTheWaitAfterARestore(t *testing.T) {
	o := newRestoredOrders()
	vague := map[int32]bestlog.Log{1: {End: 400, MaxEpoch: 9}, 2: {End: 300, MaxEpoch: 9}}
	o.answer(10*time.Minute, vague)
	if requests, hasWinner := o.answer(10*time.Minute, vague); hasWinner || requests > 2*int(10*time.Minute/maxIdleBackoff) {
		t.Fatalf("%d requests in ten minutes, and a winner: %v; expected the longest backoff, and none", requests, hasWinner)
	}
	if waits := o.waits(); waits.Incomparable != 1 || len(waits.Awaited) > 0 {
		t.Errorf("the report is %+v, expected unknown epochs", waits)
	}

	exact := map[int32]bestlog.Log{1: {End: 400, MinEpoch: 1, MaxEpoch: 1}, 2: {End: 300, MinEpoch: 2, MaxEpoch: 2}}
	if _, hasWinner := o.answer(2*maxIdleBackoff, exact); !hasWinner {
		t.Error("the partition still waits")
	}
}

func TestWaitAfterARestoreNamesItsObstacle(t *testing.T) {
	purged := bestlog.Log{End: 200, MinEpoch: bestlog.NoEpoch, MaxEpoch: 9, AllDeleted: true}
	empty := bestlog.Log{MinEpoch: bestlog.NoEpoch, MaxEpoch: bestlog.NoEpoch}
	for name, test := range map[string]struct {
		logs          map[int32]bestlog.Log
		purged, moved int
	}{
		"a follower's log is purged":          {logs: map[int32]bestlog.Log{1: {End: 100, MaxEpoch: 9}, 2: purged}, purged: 1},
		"a log is empty, and another awaited": {logs: map[int32]bestlog.Log{1: empty}, moved: 1},
		"a log is awaited":                    {logs: map[int32]bestlog.Log{2: purged}},
	} {
		o := newRestoredOrders()
		requests, hasWinner := o.answer(time.Minute, test.logs)
		if hasWinner || requests != len(test.logs) {
			t.Errorf("%s: %d requests, and a winner: %v; expected one for each log, and none", name, requests, hasWinner)
		}
		if waits := o.waits(); waits.Purged != test.purged || waits.MayHaveMoved != test.moved || waits.Incomparable > 0 {
			t.Errorf("%s: the report is %+v", name, waits)
		}
	}
}
