package shares

import (
	"context"
	"testing"
	"testing/synctest"
)

// claims starts n claims of a host and returns a function that counts the granted ones.
func claims(ctx context.Context, s *Shares, host string, n int, bytes int64) (granted func() int) {
	done := make(chan bool, n)
	for range n {
		go func() {
			if _, err := s.Claim(ctx, host, bytes); err == nil {
				done <- true
			}
		}()
		synctest.Wait()
	}
	return func() int {
		synctest.Wait()
		return len(done)
	}
}

func TestGreedyHostsLeaveAPart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		s := New(120)
		for i, want := range []int{60, 30, 15} {
			if n := claims(ctx, s, string(rune('a'+i)), 200, 1)(); n != want {
				t.Errorf("greedy host %d got %d bytes, want %d", i, n, want)
			}
		}
		cancel()
		synctest.Wait()
		if len(s.queues) != 0 || s.free != 15 {
			t.Errorf("%d hosts still wait, %d bytes are free", len(s.queues), s.free)
		}
		if n, err := s.Claim(t.Context(), "late", 15); n != 15 || err != nil {
			t.Errorf("a modest host got %d bytes: %v", n, err)
		}
	})
}

func TestWaitingHostsTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		s := New(100)
		greedy := claims(ctx, s, "greedy", 50, 1000) // each takes everything
		modest := claims(ctx, s, "modest", 1, 10)
		s.Release("greedy", 100) // which has the next turn as well, because it was the first to wait
		if greedy() != 2 || modest() != 0 {
			t.Errorf("%d and %d claims were granted", greedy(), modest())
		}
		s.Release("greedy", 100)
		if greedy() != 2 || modest() != 1 {
			t.Errorf("%d and %d claims were granted, the second host had to wait longer", greedy(), modest())
		}
		cancel()
		synctest.Wait()
	})
}
