package controller

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/integration/harness"
)

const day = 24 * 60 * 60 * 1000

func startClocked(t *testing.T, change func(*Config)) (*Controller, *fakeLog, *testClock) {
	clock := &testClock{}
	clock.add(1_700_000_000_000)
	c, l := startWith(t, func(cfg *Config) {
		cfg.Clock = clock.now
		change(cfg)
	})
	return c, l, clock
}

func TestNoOpsContinueAfterTheClockWentBack(t *testing.T) {
	for _, jump := range []int64{9000, day} {
		c, _, clock := startClocked(t, func(cfg *Config) {
			cfg.Settings.MaxIdleInterval, cfg.Settings.SessionTimeout = time.Second, time.Hour
		})
		registerManually(t, c, 102, 9092)
		unfence, _ := beat(t, c, register(t, c, 101), nil)
		unfence()
		for i, step := range []int64{1000, -jump, 1000, 1000} {
			before := c.Image().EndOffset()
			clock.add(step)
			onLoop(c, c.maintain)
			registerManually(t, c, 102, 9092) // changes nothing, and runs after the maintenance
			if n := c.Image().EndOffset() - before; n != 1 {
				t.Errorf("a jump of %d ms, step %d: %d records, want 1", jump, i, n)
			}
		}
	}
}

// TestNewLeaderKeepsTokensForAnInterval has a controller that leads briefly with a wrong clock.
func TestNewLeaderKeepsTokensForAnInterval(t *testing.T) {
	c, l, clock := startClocked(t, func(cfg *Config) {
		cfg.Settings.TokenKey, cfg.Settings.TokenMaxLifetime = image.Secret("key"), time.Hour
		cfg.Settings.TokenExpiry, cfg.Settings.TokenCheckInterval = time.Hour, time.Hour
	})
	resp, err := c.Handle(t.Context(), alice, &kmsg.CreateDelegationTokenRequest{Version: 3})
	if err != nil {
		t.Fatal(err)
	}
	onLoop(c, func() {
		l.depose()
		c.leadershipChanged()
		clock.add(day)
	})
	l.lead(2)
	wantLeaderless(t, c, 0) // waits for the takeover
	onLoop(c, c.maintain)
	registerManually(t, c, 102, 9092) // runs after the maintenance
	if _, ok := c.Image().DelegationToken(resp.(*kmsg.CreateDelegationTokenResponse).TokenID); !ok {
		t.Error("the token is removed")
	}
}

// TestChangesAreCompleteAcrossAWrongClock has a client for each state of the log. Each one must
// reach the present state, with or without a whole image.
func TestChangesAreCompleteAcrossAWrongClock(t *testing.T) {
	for name, test := range map[string]struct {
		jumps     []int64 // one batch follows each
		compactAt int     // the log is compacted after so many
		whole     int     // clients that need a whole image
	}{
		"ahead":         {jumps: []int64{5, day, 5, 5 - day, 5, 5}},
		"behind":        {jumps: []int64{5, 5, -day, 5, 5, day, 5}},
		"a time recurs": {jumps: []int64{5, 60_000, -60_000, 5, 5}, whole: 2},
		"compacted":     {jumps: []int64{day, -day, 5}, compactAt: 1, whole: 1},
	} {
		t.Run(name, func(t *testing.T) {
			c, l, clock := startClocked(t, func(*Config) {})
			clock.add(1000)
			var states []*image.Image
			for i, jump := range test.jumps {
				clock.add(jump)
				registerManually(t, c, int32(11+i), 9092)
				states = append(states, c.Image())
				if i+1 == test.compactAt {
					compact(t, l)
				}
			}
			whole := 0
			for i, state := range states {
				answer, err := c.ChangesSince(t.Context(), state.Timestamp(), 0)
				if err != nil {
					t.Fatal(err)
				}
				if answer.Image != nil {
					whole++
					continue
				}
				edit := state.Edit()
				changes := collect(t, answer)
				for _, change := range changes {
					edit.Replay(change.Record, change.Offset)
				}
				diff := harness.DiffImages(edit.Image(), c.Image())
				if diff != "" || len(changes) != len(states)-1-i || answer.Next != c.Image().Timestamp() {
					t.Errorf("client %d gets %d changes up to %d: %s", i, len(changes), answer.Next, diff)
				}
			}
			if whole != test.whole {
				t.Errorf("%d clients get a whole image, want %d", whole, test.whole)
			}
		})
	}
}
