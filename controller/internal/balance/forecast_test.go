package balance

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/report"
)

// forecast judges the reassignment of the first partitions of the topic t.
func (w *world) forecast(targets ...[]int32) report.Forecast {
	var orders []report.PartitionOrder
	for id, target := range targets {
		orders = append(orders, report.PartitionOrder{Topic: "t", Partition: int32(id), Replicas: target})
	}
	c := w.cluster()
	return c.Forecast(orders, func() *brokerinfo.Sizes { return w.collector.SizesSoFar(w.Context(), c.SizesQuery(tick, true)) })
}

func TestForecastAddsUpWhatABrokerMustCopy(t *testing.T) {
	for name, test := range map[string]struct {
		disks                   []int64
		moves                   int
		oneIsRunning            bool
		exceedsLimit, overflows bool
	}{
		"enough room":               {disks: []int64{150 * mib}, moves: 1},
		"beyond the limit":          {disks: []int64{105 * mib}, moves: 1, exceedsLimit: true},
		"too large together":        {disks: []int64{150 * mib}, moves: 2, exceedsLimit: true, overflows: true},
		"beside a running move":     {disks: []int64{150 * mib}, moves: 1, oneIsRunning: true, exceedsLimit: true, overflows: true},
		"repeats a running move":    {disks: []int64{270 * mib}, moves: 2, oneIsRunning: true},
		"spread over two disks":     {disks: []int64{150 * mib, 150 * mib}, moves: 2},
		"fits only one disk":        {disks: []int64{500 * mib, 60 * mib}, moves: 1, exceedsLimit: true},
		"too large for either disk": {disks: []int64{60 * mib, 60 * mib}, moves: 1, exceedsLimit: true, overflows: true},
	} {
		w := newWorld(t, brokers(2)...)
		w.topic("t", 100*mib, []int32{1}, []int32{1})
		w.disks[2] = test.disks
		if test.oneIsRunning {
			w.reassign("t", 1, 2)
		}
		got := w.forecast(slices.Repeat([][]int32{{2}}, test.moves)...).Receivers[0]
		if got.Overflows != test.overflows || got.ExceedsLimit != test.exceedsLimit || got.WhySpaceUnknown != "" {
			t.Errorf("%s: got %+v, want %+v", name, got, test)
		}
	}
}

func TestForecastJudgesTheOtherDisksWhileABrokerHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, brokers(3)...)
		w.topic("t", 100*mib, []int32{1}, []int32{3})
		w.disks[2] = []int64{50 * mib}
		released := make(chan struct{})
		w.client.Ask = func(ctx context.Context, b *image.Broker) (*kmsg.DescribeLogDirsResponse, error) {
			if b.ID == 3 {
				<-released
			}
			return w.logDirs(ctx, b)
		}

		got := w.forecast([]int32{2, 3}, []int32{2})
		close(released)
		w.settle()
		if !got.Receivers[0].Overflows || got.Receivers[1].WhySpaceUnknown == "" || got.Moves[0].SizeUnknown || !got.Moves[1].SizeUnknown {
			t.Errorf("got %+v, want an overflow of broker 2, and unknown only what broker 3 must tell", got)
		}
	})
}

func TestForecastNamesOnlyTheStallsThatAMoveIsKnownToCause(t *testing.T) {
	w := newWorld(t, brokers(4)...)
	w.topic("t", mib, []int32{1, 2}, []int32{1, 2}, []int32{1, 4})
	w.kill(4)
	targets := [][]int32{{1, 3}, {2, 1}, {1, 3}} // a move, a new order, and a repair

	w.answerMinISR(func(context.Context, *image.Broker) (int, error) { return 0, context.DeadlineExceeded })
	w.settings.MinISR = 3
	if got := w.forecast(targets...).Moves[0]; got.Stalls || got.WhyStallUnknown == "" {
		t.Errorf("got %+v, want an unknown min.insync.replicas", got)
	}
	for minISR, stalls := range map[string]bool{"2": false, "3": true} {
		w.setConfig(image.ConfigTopic, "t", "min.insync.replicas", &minISR)
		if got := w.forecast(targets...).Moves; got[0].Stalls != stalls || got[1].Stalls || got[2].Stalls {
			t.Errorf("min.insync.replicas=%s: got %+v", minISR, got)
		}
	}
}

func TestForecastComparesTheSpreadOverRacks(t *testing.T) {
	w := newWorld(t, "a", "a", "b", "c")
	w.topic("t", mib, []int32{1}, []int32{1, 3, 4}, []int32{1, 3})
	got := w.forecast([]int32{1, 2}, []int32{1, 2, 3}, []int32{2, 4}).Moves
	if got[0].OnlyRack != "a" || !got[1].WorseSpread || got[2].OnlyRack != "" || got[2].WorseSpread {
		t.Errorf("got %+v, want one rack, a worse spread, and a harmless move", got)
	}
}

func TestForecastOmitsTheBalancersTemporaryReplica(t *testing.T) {
	w := newWorld(t, brokers(3)...)
	w.topic("t", 50*mib, []int32{1, 2})
	if got := w.forecast([]int32{2, 1}).Moves[0]; got.Balanced || w.questions > 0 {
		t.Errorf("a new order gives %+v after %d requests to brokers, want no balancer and none", got, w.questions)
	}

	w.store(add(drain(1)))
	w.until("the move has begun", func() bool { return w.reassigning() == 1 })
	w.until("the move has ended", func() bool {
		ended := len(w.partition("t", 0).Replicas) == 2
		if got := w.forecast([]int32{2, 3}).Moves[0]; !ended && (!got.Balanced || !slices.Equal(got.Settled, []int32{1, 2})) {
			t.Fatalf("got %+v, want the balancer's move from 1 and 2", got)
		}
		return ended
	})
}
