package liveness

import (
	"context"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/observers"
	"yakt/controller/report"
)

// A beatingBroker sends heartbeats to a Tracker on a fake clock.
type beatingBroker struct {
	tracker *Tracker
	broker  image.Broker
	now     time.Time
}

func newBeatingBroker() *beatingBroker {
	b := &beatingBroker{now: time.UnixMilli(0)}
	b.tracker = New(Config{SessionTimeout: 10 * time.Second, Observers: observers.New(observers.Config{})})
	b.tracker.lastTick = b.now
	return b
}

// wait lets time pass with timely ticks.
func (b *beatingBroker) wait(d time.Duration) {
	for range d / timelyGap {
		b.now = b.now.Add(timelyGap)
		b.tracker.Tick(b.now, false)
	}
}

// beat sends a heartbeat at once. The committed log ends at offset 100.
func (b *beatingBroker) beat(applied int64) {
	s := b.tracker.ensureSession(b.broker.ID, b.broker.Epoch)
	progress := logProgress{committedEnd: 100, fetchedEnd: 100, applied: applied}
	b.tracker.recordActivity(context.Background(), s, &b.broker, new(kmsg.BrokerHeartbeatRequest), progress, b.now)
	s.lastContact = b.now
}

// beats sends a heartbeat with each offset, at intervals of two seconds.
func (b *beatingBroker) beats(offsets ...int64) {
	for _, applied := range offsets {
		b.wait(2 * time.Second)
		b.beat(applied)
	}
}

func TestPausedFor(t *testing.T) {
	for name, test := range map[string]struct {
		story func(b *beatingBroker)
		want  time.Duration
	}{
		"no heartbeat":     {func(b *beatingBroker) {}, 0},
		"stands still":     {func(b *beatingBroker) { b.beats(50, 50, 50, 50) }, 6 * time.Second},
		"nothing to apply": {func(b *beatingBroker) { b.beats(99, 99, 99) }, 0},
		"advances slowly":  {func(b *beatingBroker) { b.beats(50, 50, 50, 51, 51) }, 2 * time.Second},
		"has caught up":    {func(b *beatingBroker) { b.beats(50, 50, 50, 99) }, 0},
		"is fenced":        {func(b *beatingBroker) { b.beats(50, 50); b.broker.Fenced = true }, 0},
		"is silent":        {func(b *beatingBroker) { b.beats(50, 50); b.wait(6 * time.Second) }, 0},
		"has started slowly": {func(b *beatingBroker) {
			b.broker.Fenced = true
			b.beats(50, 50, 50)
			b.broker.Fenced = false
			b.beats(50, 50)
		}, 2 * time.Second},
		"was silent": {func(b *beatingBroker) {
			b.beats(50, 50)
			b.wait(6 * time.Second)
			b.beats(50, 50)
		}, 4 * time.Second},
		"this node has stalled": {func(b *beatingBroker) {
			b.beats(50, 50)
			b.now = b.now.Add(4 * time.Second)
			b.beat(50)
			b.tracker.Tick(b.now, false)
		}, 3 * time.Second}, // A late tick counts for a tenth of a session.
		"a failover": {func(b *beatingBroker) {
			b.beats(50, 50, 50)
			b.tracker.brokers[b.broker.ID].session = nil // as restartSessions does
			b.beats(50, 50)
		}, 2 * time.Second},
	} {
		b := newBeatingBroker()
		test.story(b)
		if got := b.tracker.pausedFor(&b.broker, b.now); got != test.want {
			t.Errorf("%s: stalled for %v, expected %v", name, got, test.want)
		}
	}
}

func TestMassChangeIsANormalPause(t *testing.T) {
	for name, test := range map[string]struct {
		replicas    int
		createsLogs bool
		seconds     int
		stalled     bool
	}{
		"a short pause":        {seconds: 20},
		"a long pause":         {seconds: 40, stalled: true},
		"many replicas":        {replicas: 2000, seconds: 40},
		"too long for so many": {replicas: 2000, seconds: 60, stalled: true},
		"it creates logs":      {createsLogs: true, seconds: 600},
	} {
		b := newBeatingBroker()
		for range test.seconds / 2 {
			b.beats(50)
		}
		var logsChangedAt time.Time
		if test.createsLogs {
			logsChangedAt = b.now.Add(-10 * time.Second)
		}
		if stall := b.tracker.stalledFor(&b.broker, test.replicas, logsChangedAt, b.now); (stall > 0) != test.stalled {
			t.Errorf("%s: the stall is %v", name, stall)
		}
	}
}

func TestBrokerIsHungAlthoughItAppliesMetadata(t *testing.T) {
	_, b, _, _ := serving(t)
	b.hangs = true
	if condition := b.condition(); condition != report.Hung {
		t.Errorf("the broker is %s", condition)
	}
}
