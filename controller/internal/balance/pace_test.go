package balance

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/integration/harness/tier"
	"yakt/records"
	"yakt/records/text/printed"
)

func TestRetentionMakesNoMoveLookSlow(t *testing.T) {
	tier.Gate(t)
	for _, shy := range [][]int32{nil, {1, 2}} {
		w := newWorld(t, brokers(2)...)
		w.topic("orders", 2000*mib, []int32{1}, []int32{1})
		w.shy = shy
		w.store(add(drain(1)))
		w.pass(210 * time.Second)
		w.deleted["orders"] = 1000 * mib
		w.pass(10 * time.Second)
		if left := w.progress().BytesLeft; shy == nil && (left < 1700*mib || left > 1900*mib) {
			t.Errorf("%s are left, expected about 1800 MiB", printed.Bytes(left))
		}
		w.until("both have moved", func() bool {
			if p := w.progress(); w.moves()+w.reassigning() != 2 || p.Blocked.Count+p.Slow().Count > 0 {
				t.Fatalf("%d moves run: %+v", w.reassigning(), p)
			}
			return w.moves() == 2
		})
	}
}

// Retention takes more from the new replica in each window than it gains, so its sizes never show a pace.
func TestMoveThatOnlyKeepsUpIsReportedAlthoughRetentionHidesItsPace(t *testing.T) {
	tier.Gate(t)
	w := newWorld(t, brokers(2)...)
	w.topic("orders", 200*mib, []int32{1})
	w.shy = []int32{1, 2}
	w.store(add(drain(1)))
	w.untilMoving(1)
	w.inflow["orders"] = 10 * mib // That is the rate.

	passWithRetention := func(d time.Duration) {
		const interval = 20 * time.Second
		for range d / interval {
			w.pass(interval)
			w.deleted["orders"] = w.size["orders"] - 250*mib
		}
	}
	passWithRetention(maxTrailTime - time.Minute)
	if p := w.progress(); w.moves() > 0 || p.Slow().Count > 0 {
		t.Fatalf("the move has ended or is reported already: %+v", p)
	}
	passWithRetention(2 * time.Minute)
	if p := w.progress(); p.Slow().Count != 1 || p.RateNeeded > 0 {
		t.Fatalf("expected a slow move, for which the rate is not blamed: %+v", p)
	}

	w.store(report.GoalChange{Rate: 20 * mib})
	w.until("it has moved", func() bool { return w.moves() == 1 })
}

func TestReliefWarnsOfAMoveThatOnlyKeepsUpWithoutOffsets(t *testing.T) {
	tier.Gate(t)
	w := newWorld(t, brokers(2)...)
	w.disks[1], w.otherFiles[1] = []int64{10_000 * mib}, 8500*mib
	w.topic("orders", 250*mib, []int32{1})
	w.shy = []int32{1, 2}
	w.set("relieve.above=85%")
	w.untilMoving(1)
	w.inflow["orders"] = 50 * mib // That is the rate.

	const interval = 4 * time.Second
	for range (maxTrailTime + time.Minute) / interval {
		w.pass(interval)
		w.deleted["orders"] = w.size["orders"] - 250*mib
	}
	if w.moves() > 0 || !w.warns("nearly as large as its leader") {
		t.Errorf("expected a warning about the move: %+v; %+v", *w.watched(), *w.progress())
	}
}

func TestTargetThatGainsNothingIsNotBlamedOnTheRate(t *testing.T) {
	tier.Gate(t)
	for _, shy := range [][]int32{nil, {1, 2}} {
		w := newWorld(t, brokers(2)...)
		w.topic("orders", mib, []int32{1})
		w.slow[2], w.shy = -1, shy
		w.store(add(drain(1)))
		w.wantBlocked("orders", "broker 2 is not catching up with leader 1")
		if w.pass(5 * time.Minute); w.progress().RateNeeded > 0 || w.progress().State != report.GoalsBlocked {
			t.Errorf("the progress is %+v", w.progress())
		}
	}
}

func TestMoveWithoutALeaderDoesNotHideThatAnotherOneCannotCatchUp(t *testing.T) {
	w := newWorld(t, brokers(3)...)
	w.topic("busy", 500*mib, []int32{1})
	w.topic("offline", 500*mib, []int32{2})
	w.store(add(drain(1), drain(2)))
	w.untilMoving(2)
	w.kill(2)
	w.inflow["busy"] = 20 * mib // The rate is 10.
	w.wantBlocked("busy", "cannot catch up at this throttle rate")
}

func TestThrottleOfTheLeaderIsNamed(t *testing.T) {
	for _, inflow := range []int64{0, mib} {
		w := newWorld(t, brokers(2)...)
		w.topic("orders", 20*mib, []int32{1})
		w.inflow["orders"] = inflow
		w.setConfig(image.ConfigTopic, "orders", leaderList, new("0:1"))
		w.setConfig(image.ConfigBroker, "1", leaderRate, new("51200"))
		if notes := strings.Join(w.store(add(drain(1))).Notes, " "); !strings.Contains(notes, leaderList) {
			t.Errorf("the notes are: %s", notes)
		}
		w.pass(3 * time.Minute)
		if p := w.progress(); !strings.Contains(p.Running[0].Problem, leaderRate+"=51200 of broker 1") ||
			!strings.Contains(p.Running[0].Problem, "catching up at only 50") || p.RateNeeded > 0 || (p.State == report.GoalsBlocked) != (inflow > 0) {
			t.Errorf("the progress is %+v", p)
		}
		w.setConfig(image.ConfigTopic, "orders", leaderList, nil)
		w.finish()
	}
}

func TestRateIsNotBlamedBeforeOrAfterAThrottleIsLifted(t *testing.T) {
	w := newWorld(t, brokers(2)...)
	w.topic("orders", 500*mib, []int32{1})
	w.inflow["orders"] = 5 * mib // of a rate of 10
	w.setConfig(image.ConfigTopic, "orders", leaderList, new("*"))
	w.setConfig(image.ConfigBroker, "1", leaderRate, new(fmt.Sprint(4*mib)))
	w.store(add(drain(1)))
	w.wantBlocked("orders", leaderList)
	w.setConfig(image.ConfigTopic, "orders", leaderList, nil)
	w.until("it has moved", func() bool {
		if p := w.progress(); p.RateNeeded > 0 {
			t.Fatalf("the progress is %+v", p)
		}
		return w.moves() == 1 && w.reassigning() == 0
	})
}

func TestBlockedMovesDoNotCountAsCopied(t *testing.T) {
	w := newWorld(t, brokers(2)...)
	w.topic("orders", 100*mib, slices.Repeat([][]int32{{1}}, 8)...)
	w.store(add(drain(1)))
	w.untilMoving(2)
	w.kill(1)
	if w.pass(time.Minute); w.progress().MovesLeft != 8 || w.progress().BytesLeft < 750*mib {
		t.Errorf("the progress is %+v", w.progress())
	}
}

func TestBrokerHoldsWhatItReportsAndACopyCostsWhatTheLeaderHolds(t *testing.T) {
	w := newWorld(t, brokers(3)...)
	w.topic("orders", mib, []int32{1, 2})
	w.extra[2], w.disks[3] = 89*mib, []int64{100 * mib}
	if p := w.store(add(drain(2))); p.Bytes != mib || p.Brokers[0].Now.Bytes != mib || p.Brokers[1].Now.Bytes != 90*mib {
		t.Errorf("the preview is %+v", p)
	}
	w.finish()
}

func TestMoveIsCancelledBeforeItsDiskIsFull(t *testing.T) {
	w := newWorld(t, brokers(2)...)
	w.topic("orders", 500*mib, []int32{1})
	w.disks[2] = []int64{1000 * mib}
	w.store(add(drain(1)))
	w.untilMoving(1)
	w.otherFiles[2] = 450 * mib
	if w.pass(2 * time.Minute); w.moves() > 0 {
		t.Error("the move has left the disk 95 % full")
	}
}

func TestCordonedBrokerGetsNoReplica(t *testing.T) {
	w := newWorld(t, brokers(3)...)
	w.topic("orders", mib, []int32{1}, []int32{1}, []int32{2})
	dirs := []records.UUID{{7, 7}}
	w.write(&records.BrokerRegistrationChange{BrokerID: 3, BrokerEpoch: 1, LogDirs: dirs, CordonedLogDirs: dirs})
	w.wantRefusal(add(factor("orders", 3)), kerr.PolicyViolation, "broker 3", "cordoned.log.dirs")
	w.store(add(drain(1)))
	w.finish()
	w.wantReplicas(0, 3, 0)
}

func TestCompactionMakesNoMoveLookSlow(t *testing.T) {
	for _, shy := range [][]int32{nil, {1, 2}} {
		w := newWorld(t, brokers(2)...)
		w.topic("orders", 10_000*mib, []int32{1})
		w.cleaned["orders"], w.inflow["orders"], w.shy = 9000*mib, 2*mib, shy
		if p := w.store(add(drain(1))); p.Bytes != 1900*mib {
			t.Errorf("the preview has %s", printed.Bytes(p.Bytes))
		}
		w.until("it has moved", func() bool {
			if p := w.progress(); p.Blocked.Count+p.Slow().Count > 0 {
				t.Fatalf("the progress is %+v", p)
			}
			return w.moves() == 1
		})
		w.finish()
	}
}
