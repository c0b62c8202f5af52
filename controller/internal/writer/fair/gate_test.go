package fair

import (
	"context"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestAddressesTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var order []string
		var all Gate
		work := func(host string) {
			if err := all.Enter(t.Context(), host); err != nil {
				t.Error(err)
			}
			time.Sleep(time.Second) // virtual time
			order = append(order, host)
			all.Leave()
		}
		for range max(1, runtime.GOMAXPROCS(0)/2) - 1 { // one turn remains
			if err := all.Enter(t.Context(), "other"); err != nil {
				t.Fatal(err)
			}
		}
		for _, host := range []string{"a", "a", "a", "a", "b", "c", "c"} {
			go work(host)
			synctest.Wait()
		}
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		for _, host := range []string{"b", "d"} {
			if all.Enter(ctx, host) == nil {
				t.Errorf("%s has a turn after its context ended", host)
			}
		}
		time.Sleep(10 * time.Second)
		synctest.Wait()
		if got := strings.Join(order, ""); got != "aabcaca" {
			t.Errorf("the order is %s, want aabcaca", got)
		}
		if len(all.waiting) > 0 {
			t.Errorf("%d addresses still wait", len(all.waiting))
		}
	})
}
