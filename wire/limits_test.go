package wire

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestConnectionsBeyondTheRateWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := admission{limits: Limits{Rate: 2}}
		for i := range 20 {
			if wait, _ := a.enter("10.0.0.1", false); wait > 0 {
				t.Fatalf("connection %d waits, although the rate was unused", i)
			}
		}
		if wait, ok := a.enter("10.0.0.1", false); !ok || wait != time.Second/2 {
			t.Errorf("the next one waits %v, admitted: %v", wait, ok)
		}
		if wait, _ := a.enter("10.0.0.1", true); wait > 0 {
			t.Error("a controller waits")
		}
	})
}
