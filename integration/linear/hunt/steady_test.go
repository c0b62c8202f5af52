//go:build linux

package hunt

import (
	"testing"
	"time"
)

func TestStreakTellsRecoveryFromFlapping(t *testing.T) {
	// Each character is one answer in two seconds: + is good, - is bad, and ! is bad after a stall of the machine.
	for answers, want := range map[string]string{
		"++++++":           "steady",
		"+++++":            "open",
		"---+++++++":       "steady",
		"+++++-+++++":      "open",
		"+-+-+++++++":      "steady",
		"+++++-+++++-+++-": "flaps",
		"+!+!+!+++++++":    "steady",
		"----------":       "open",
	} {
		var s streak
		var now moment
		for _, answer := range answers {
			now.at += 2 * time.Second
			if answer == '!' {
				now.stalls += 2 * longStall
			}
			s.observe(now, answer == '+')
		}

		got := "open"
		if s.flaps() {
			got = "flaps"
		} else if s.isSteady(now) {
			got = "steady"
		}
		if got != want {
			t.Errorf("%s is %s, want %s", answers, got, want)
		}
	}
}
