package controller

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/internal/writer"
	"yakt/controller/report"
)

func (b *brokerProcess) condition() report.Condition { return b.c.BrokerStatuses()[b.id].Condition }

func (b *brokerProcess) wantCondition(want report.Condition) {
	b.t.Helper()
	if got := b.condition(); got != want {
		b.t.Fatalf("broker %d is %s, want %s", b.id, got, want)
	}
}

// habit is how a broker behaves. Its metadata is as old as lag.
type habit struct {
	beats, lag time.Duration // no beats: it sends none
	fetches    bool
}

// behave lets a broker follow a habit while the log grows, and returns its conditions in their order.
func (b *brokerProcess) behave(h habit, d time.Duration) (seen []report.Condition) {
	const step = 500 * time.Millisecond
	var ends []int64
	for at := step; at <= d; at += step {
		ends = append(ends, b.l.EndOffset())
		onLoop(b.c, func() { b.c.writer.Schedule(&writer.Operation{Name: "NoOp", Plan: noOp}) })
		b.pass(step)
		if now := b.condition(); len(seen) == 0 || now != seen[len(seen)-1] {
			seen = append(seen, now)
		}
		has := ends[max(len(ends)-1-int(h.lag/step), 0)]
		if h.fetches {
			b.fetch(has)
		}
		if h.beats > 0 && at%h.beats == 0 {
			b.beat(func(r *kmsg.BrokerHeartbeatRequest) { r.CurrentMetadataOffset = has - 1 })
		}
	}
	return seen
}

func TestAccountOfABrokerChangesOnlyWithItsHabit(t *testing.T) {
	const s = time.Second
	well := habit{2 * s, 0, true}
	for name, test := range map[string]struct {
		habit
		lasts time.Duration
		want  report.Condition
	}{
		"well":                     {well, time.Minute, report.Serving},
		"rare heartbeats":          {habit{6 * s, 0, true}, time.Minute, report.Serving},
		"always a little behind":   {habit{2 * s, 3 * s, true}, time.Minute, report.Serving},
		"always far behind":        {habit{2 * s, 15 * s, true}, time.Minute, report.Lagging},
		"gets no metadata":         {habit{2 * s, time.Hour, true}, time.Minute, report.Lagging},
		"asks for no metadata":     {habit{2 * s, 0, false}, time.Minute, report.Lagging},
		"frozen":                   {habit{}, 6 * s, report.Silent},
		"fetches, but never beats": {habit{0, 0, true}, 6 * s, report.Silent},
	} {
		t.Run(name, func(t *testing.T) {
			inSite(t, nil, func(s *site) {
				a := s.startBroker(11, "")
				if test.beats == 0 {
					a.behave(well, 4*time.Second)
				}
				seen := a.behave(test.habit, test.lasts)
				if seen[0] != report.Serving || len(seen) > 2 || seen[len(seen)-1] != test.want {
					s.t.Errorf("it was %v, want %s in the end", seen, test.want)
				}
				a.behave(well, 6*time.Second)
				a.wantCondition(report.Serving)
			})
		})
	}
}

func TestNewActiveControllerKnowsNoBrokerUntilItFollows(t *testing.T) {
	inSite(t, nil, func(s *site) {
		a := s.startBroker(11, "")
		registerManually(s.t, s.c, 12, 12)
		before := s.l.EndOffset()
		s.l.lead(2)
		s.pass(time.Second)
		a.wantCondition(report.Unheard)
		if manual := s.c.BrokerStatuses()[12]; !manual.Condition.Serves() {
			s.t.Errorf("a broker without a process is %+v", manual)
		}
		a.beat(func(r *kmsg.BrokerHeartbeatRequest) { r.CurrentMetadataOffset = before - 1 })
		a.wantCondition(report.Unheard)
		a.beat(nil)
		a.wantCondition(report.Serving)
	})
}

func TestAccountHasTheSignsOfACrashThatFenceNobody(t *testing.T) {
	inSite(t, nil, func(s *site) {
		a, b, c := s.startBroker(11, ""), s.startBroker(12, ""), s.startBroker(13, "")
		s.run(time.Second, a, b, c)
		a.crash()
		b.crash()
		c.listen(unreachable)
		c.disconnect()
		a.wantCondition(report.Fenced)
		b.wantCondition(report.Crashed)
		c.wantCondition(report.Disconnected)
		c.connect()
		c.wantCondition(report.Serving)
	})
}

func TestFetchesOfTheNextProcessDoNotReviveABroker(t *testing.T) {
	inSite(t, nil, func(s *site) {
		a := s.startBroker(11, "") // then its machine loses power, and starts again
		a.fetches = s.t.Context()
		a.behave(habit{fetches: true}, 5*time.Second)
		a.wantCondition(report.Silent)
	})
}

func TestAccountNamesABrokerWhoseCrashWouldGoUnnoticed(t *testing.T) {
	inSite(t, nil, func(s *site) {
		reached, hidden := s.startBroker(11, ""), s.newBroker(12, "")
		hidden.start()
		s.run(time.Minute, reached, hidden)
		if all := s.c.BrokerStatuses(); all[11].Unreachable || !all[12].Unreachable {
			s.t.Errorf("%+v", all)
		}
	})
}

func TestAccountTellsAStartFromAStop(t *testing.T) {
	inSite(t, nil, func(s *site) {
		a := s.startBroker(11, "")
		a.beat(func(r *kmsg.BrokerHeartbeatRequest) { r.WantFence = true })
		a.wantCondition(report.Starting)
		a.beat(func(r *kmsg.BrokerHeartbeatRequest) { r.Version, r.OfflineLogDirs = 1, a.registration.LogDirs[:1] })
		if got := s.c.BrokerStatuses()[11]; !got.Condition.Serves() || got.FailedDirs != 1 {
			s.t.Errorf("with a failed directory: %+v", got)
		}
		a.beat(func(r *kmsg.BrokerHeartbeatRequest) { r.WantShutdown = true })
		a.wantCondition(report.Fenced)
	})
}
