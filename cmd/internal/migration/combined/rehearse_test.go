package combined

import (
	"testing"
	"time"

	"yakt/integration/harness/throttle"
	"yakt/wire/minrate"
)

func TestCommandWaitsBehindARehearsalThatKeepsTheMinimumRate(t *testing.T) {
	throttle.Run(t, func(t *testing.T, rate int) bool {
		n := new(Node)
		n.rehearsing.Lock()
		ended := make(chan struct{})
		defer func() { <-ended }()
		go func() {
			defer close(ended)
			defer n.rehearsing.Unlock()
			for range 100 {
				<-time.After(time.Second)
				n.rehearsedBytes.Add(int64(rate))
			}
		}()

		ctx, cancel := minrate.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		return n.lockRehearsal(ctx) == nil
	})
}
