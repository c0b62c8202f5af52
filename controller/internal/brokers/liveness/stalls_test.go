package liveness

import (
	"testing"
	"time"
)

func TestSessionLastsForEnoughTicks(t *testing.T) {
	const ms = time.Millisecond
	for name, test := range map[string]struct {
		session, gap time.Duration
		sendsAway    bool
		ticks        int // after which the session has ended; 0 is never
	}{
		"timely ticks":                   {session: 2500 * ms, gap: 100 * ms, ticks: 25},
		"timely ticks in a tiny session": {session: 400 * ms, gap: 100 * ms, ticks: 4},
		"short stalls":                   {session: 2500 * ms, gap: 1500 * ms, ticks: 10},
		"stalls without end":             {session: 2500 * ms, gap: time.Minute, ticks: 10},
		"stalls in a long session":       {session: time.Minute, gap: 5000 * ms, ticks: 30},
		"no majority":                    {session: 2500 * ms, gap: 100 * ms, sendsAway: true},
	} {
		now := time.UnixMilli(0)
		tracker := New(Config{SessionTimeout: test.session})
		tracker.lastTick = now
		tracker.ensureSession(1, 1).lastContact = now

		endedAt := 0
		for tick := 1; tick <= 100 && endedAt == 0; tick++ {
			now = now.Add(test.gap)
			tracker.Tick(now, test.sendsAway)
			if !tracker.Alive(1, 1, now) {
				endedAt = tick
			}
		}
		if endedAt != test.ticks {
			t.Errorf("%s: the session ends at tick %d, expected %d", name, endedAt, test.ticks)
		}
	}
}

// Heartbeats arrive before, during and just after a long round of the writer.
func TestStallKeepsTheOrderOfHeartbeats(t *testing.T) {
	const stall = 12 * time.Second
	began := time.UnixMilli(0)
	now := began.Add(stall)
	arrivals := []time.Duration{-time.Second, 0, time.Second, stall - time.Second, stall, stall + time.Second}

	tracker := New(Config{SessionTimeout: 9 * time.Second})
	tracker.lastTick = began
	for id, arrival := range arrivals {
		tracker.ensureSession(int32(id), 1).lastContact = began.Add(arrival)
	}
	tracker.Tick(now, false)

	silences := tracker.Silences(now)
	for id := int32(1); int(id) < len(arrivals); id++ {
		if silences[id] >= silences[id-1] {
			t.Errorf("the silences are %v, expected a shorter one for each later heartbeat", silences)
		}
	}
	if silences[4] != 0 || silences[5] != -time.Second {
		t.Errorf("the silences are %v, expected no extension after the stall", silences)
	}
}
