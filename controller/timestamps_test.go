package controller

import (
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/integration/harness"
	"yakt/records"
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

// ahead returns the milliseconds by which the log is ahead of the clock.
func ahead(c *Controller) int64 { return c.Image().Timestamp() - c.clock().UnixMilli() }

func TestTimestampsReturnToTheClock(t *testing.T) {
	c, l, clock := startClocked(t, func(*Config) {})
	port := uint16(9000)
	write := func(jump int64) int64 {
		clock.add(jump)
		port++
		registerManually(t, c, 11, port)
		return ahead(c)
	}
	for i, step := range []struct{ jump, want int64 }{
		{day, 0}, {-day, 0}, {0, 1},
		{-6000, 6002}, // clocks differ a little, and timestamps still increase
		{-6000, 0},    // the jumps add up
		{day, 0},
	} {
		if got := write(step.jump); got != step.want {
			t.Errorf("step %d: the log is %d ms ahead of the clock, want %d", i, got, step.want)
		}
	}
	clock.add(-day)
	before := c.Image().EndOffset()
	l.lead(2)
	if err := c.WaitFor(t.Context(), before+1); err != nil || ahead(c) != 0 {
		t.Errorf("the next epoch begins %d ms ahead of the clock: %v", ahead(c), err)
	}
}

// TestTimestampsGoBackOnlyAfterACommit loses a batch. Until another one is committed, the log may
// hold back a part of a transaction, whose next timestamp must not be used again.
func TestTimestampsGoBackOnlyAfterACommit(t *testing.T) {
	for name, test := range map[string]struct{ before, after, want int64 }{
		"the lost batch was ahead": {after: -day, want: day + 2},
		"the lost batch went back": {before: -day, want: day + 1},
	} {
		t.Run(name, func(t *testing.T) {
			c, l, clock := startClocked(t, func(*Config) {})
			clock.add(day)
			registerManually(t, c, 11, 9000)
			clock.add(test.before)
			l.hook(func(records.Batch) error { return errors.New("lost") }, nil)
			if code := create(t, c, "lost"); code == 0 {
				t.Fatal("the batch was not lost")
			}
			l.hook(nil, nil)
			clock.add(test.after)
			for i, want := range []int64{test.want, 0} {
				if registerManually(t, c, 11, uint16(9001+i)); ahead(c) != want {
					t.Errorf("batch %d is %d ms ahead of the clock, want %d", i, ahead(c), want)
				}
			}
		})
	}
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
