package progress

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyLongStepsShowProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var printed strings.Builder
		p := New(&printed)
		for step, takes := range map[string]time.Duration{"short": time.Second / 2, "long": 5 * time.Second / 2} {
			done := p.During(step)
			time.Sleep(takes) // virtual
			done()
		}
		if got := printed.String(); got != "long: 1 s\nlong: 2 s\n" {
			t.Errorf("%q", got)
		}
	})
}

func TestOffsetIsNeverBeyondTheEnd(t *testing.T) {
	var line strings.Builder
	(&Reporter{to: &line}).Offset("copied", 632, 629)
	if line.String() != "copied up to offset 632 of 632\n" {
		t.Error(line.String())
	}
}
