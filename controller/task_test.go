package controller

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
)

// TestIdleClusterGetsNoOps moves the clock while nothing changes. Only a living broker needs the
// records.
func TestIdleClusterGetsNoOps(t *testing.T) {
	clock := &testClock{}
	clock.add(1_700_000_000_000)
	c, _ := startWith(t, func(cfg *Config) {
		cfg.Clock, cfg.Settings.MaxIdleInterval = clock.now, 5*time.Second
	})
	// written returns the number of records that the maintenance writes after a time.
	written := func(after time.Duration) int64 {
		t.Helper()
		before := c.Image().EndOffset()
		clock.add(after.Milliseconds())
		onLoop(c, c.maintain)
		registerManually(t, c, 102, 9092) // changes nothing, and runs after the maintenance
		return c.Image().EndOffset() - before
	}
	registerManually(t, c, 102, 9092)
	if n := written(time.Hour); n != 0 {
		t.Errorf("%d records without a living broker", n)
	}
	unfence, _ := beat(t, c, register(t, c, 101), nil)
	unfence()
	for _, step := range []struct {
		after time.Duration
		want  int64
	}{{4 * time.Second, 0}, {1100 * time.Millisecond, 1}, {4 * time.Second, 0}, {1100 * time.Millisecond, 1}} {
		if n := written(step.after); n != step.want {
			t.Errorf("%d records after another %v, want %d", n, step.after, step.want)
		}
	}
}

// TestExpiredTokensAreRemovedAtIntervals creates a token that works for a second. The check comes
// once in a minute, and writes nothing without an expired token.
func TestExpiredTokensAreRemovedAtIntervals(t *testing.T) {
	clock := &testClock{}
	clock.add(1_700_000_000_000)
	c, _ := startWith(t, func(cfg *Config) {
		cfg.Clock = clock.now
		cfg.Settings.TokenKey, cfg.Settings.TokenMaxLifetime = image.Secret("key"), time.Second
		cfg.Settings.TokenExpiry, cfg.Settings.TokenCheckInterval = time.Second, time.Minute
	})
	create := kmsg.NewPtrCreateDelegationTokenRequest()
	create.Version = 3
	resp, err := c.Handle(t.Context(), alice, create)
	if created, ok := resp.(*kmsg.CreateDelegationTokenResponse); err != nil || !ok || created.ErrorCode != 0 {
		t.Fatalf("%+v, %v", resp, err)
	}
	registerManually(t, c, 102, 9092)
	// written returns the number of records that the maintenance writes after a time.
	written := func(after time.Duration) int64 {
		t.Helper()
		before := c.Image().EndOffset()
		clock.add(after.Milliseconds())
		onLoop(c, c.maintain)
		registerManually(t, c, 102, 9092) // changes nothing, and runs after the maintenance
		return c.Image().EndOffset() - before
	}
	for i, step := range []struct {
		after time.Duration
		want  int64
	}{{0, 0}, {59 * time.Second, 0}, {time.Second, 1}, {time.Minute, 0}} {
		if n := written(step.after); n != step.want {
			t.Errorf("step %d: %d records, want %d", i, n, step.want)
		}
	}
}
